// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/queue_pairs.hh"

#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "fabric/verbs/device/queue_states.hh"
#include "fabric/verbs/device/register_region.hh"
#include "fabric/verbs/device/status.hh"

namespace obj::verbs {
namespace {

constexpr uint32_t kCommandsAtOnce = 4;    // the card's firmware serializes them anyway
constexpr uint32_t kConnectsAtOnce = 512;  // these only wait

// A job may hold the last reference to its pair, and its thread then destroys the pair itself.
thread_local bool is_in_pair_job = false;

Result<void> make_pair_handle(ibv_pd& domain, QueuePairs::Pair& pair, unsigned access) {
  const Result<void> made =
      make_queue_pair(domain, *pair.completions->handle, pair.works_max, access, pair.path,
                      pair.handle, pair.slots != nullptr ? SendingQueue::kSlots : 1);
  if (made) pair.address.queue_number = pair.handle->qp_num;
  return made;
}

Result<void> make_sending_handle(ibv_pd& domain, QueuePairs::Pair& pair, uint64_t receive_tag) {
  void* const memory = ::mmap(nullptr, SendingQueue::kBytes, PROT_READ | PROT_WRITE,
                              MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return std::unexpected(Error{ErrorCode::kLimit, errno, "mmap"});
  pair.slots = static_cast<std::byte*>(memory);
  pair.region = register_region(domain, {pair.slots, SendingQueue::kBytes}, IBV_ACCESS_LOCAL_WRITE);
  if (pair.region == nullptr) {
    return std::unexpected(Error{ErrorCode::kLimit, errno,
                                 "ibv_reg_mr: a lane takes 128 KiB of locked memory (ulimit -l)"});
  }
  const Result<void> made = make_pair_handle(domain, pair, 0);
  for (uint32_t slot = 0; made && slot < SendingQueue::kSlots; slot++) {
    if (const int error = pair.post_receive(slot, receive_tag)) {
      return std::unexpected(verbs_error(error, "ibv_post_recv"));
    }
  }
  return made;
}

}  // namespace

int QueuePairs::Pair::post_receive(uint32_t index, uint64_t tag) const {
  ibv_sge piece{reinterpret_cast<uintptr_t>(slot(index)), SendingQueue::kSlotBytes, region->lkey};
  ibv_recv_wr request{.wr_id = tag, .next = nullptr, .sg_list = &piece, .num_sge = 1};
  ibv_recv_wr* failed = nullptr;
  return ::ibv_post_recv(handle, &request, &failed);
}

QueuePairs::QueuePairs(ibv_pd& domain, Workers& workers)
    : domain_(domain),
      doorbell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      commands_(workers.open(JobKind::kBlocking, kCommandsAtOnce)),
      connects_(workers.open(JobKind::kBlocking, kConnectsAtOnce)) {}

std::shared_ptr<QueuePairs::Pair> QueuePairs::adopt(Pair pair) {
  return {new Pair(std::move(pair)), [this](const Pair* dropped) { drop(dropped); }};
}

// The job owns the pair, so the pair is destroyed also if wait() drops the job.
void QueuePairs::drop(const Pair* pair) {
  const auto end = [this](const Pair* last) {
    destroy(*last);
    delete last;
  };
  std::unique_ptr<const Pair, decltype(end)> owned(pair, end);
  if (is_in_pair_job || commands_ == nullptr) return;
  commands_->post([own = std::move(owned)]() mutable { own.reset(); }, nullptr);
}

QueuePairs::Outcome QueuePairs::make_reading(const std::shared_ptr<Pair>& pair) {
  return start(pair, [this](Pair& own) { return make_pair_handle(domain_, own, 0); }, nullptr);
}

QueuePairs::Outcome QueuePairs::connect_reading(const std::shared_ptr<Pair>& pair,
                                                const QueueAddress& partner) {
  return start(pair, nullptr, [partner](Pair& own) {
    return connect_for_reading(*own.handle, own.path, own.address, partner);
  });
}

QueuePairs::Outcome QueuePairs::make_sending(const std::shared_ptr<Pair>& pair,
                                             uint64_t receive_tag) {
  return start(
      pair, [=, this](Pair& own) { return make_sending_handle(domain_, own, receive_tag); },
      nullptr);
}

// It gets no send side, so it can answer READs and do nothing else.
QueuePairs::Outcome QueuePairs::make_serving(const std::shared_ptr<Pair>& pair,
                                             const QueueAddress& partner) {
  const PairTerms terms = agree(pair->address, partner);
  pair->address.reads_max = terms.reads_max;
  return start(
      pair, [this](Pair& own) { return make_pair_handle(domain_, own, IBV_ACCESS_REMOTE_READ); },
      [partner, terms](Pair& own) {
        return ready_to_receive(*own.handle, own.path, partner, terms);
      });
}

QueuePairs::Outcome QueuePairs::start(const std::shared_ptr<Pair>& pair, const Step& make,
                                      const Step& connect) {
  const auto promise = std::make_shared<std::promise<Result<void>>>();
  Outcome outcome = promise->get_future();
  run(pair, make, connect, promise);
  return outcome;
}

void QueuePairs::run(const std::weak_ptr<Pair>& pair, const Step& make, const Step& connect,
                     const Promise& promise) {
  const auto work = [=, this] {
    const std::shared_ptr<Pair> own = pair.lock();
    if (own == nullptr) return;
    const Result<void> result = make ? make(*own) : connect(*own);
    if (result && make && connect) return run(pair, nullptr, connect, promise);
    promise->set_value(result);
    ring();
  };
  JobQueue& queue = make ? *commands_ : *connects_;
  queue.post(
      [work] {
        is_in_pair_job = true;
        work();
        is_in_pair_job = false;
      },
      nullptr);  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the job owns the closure
}

void QueuePairs::destroy(const Pair& pair) {
  const int error =
      pair.handle != nullptr ? destroy_queue_pair(*pair.handle, pair.works_max > 0) : 0;
  // A card that keeps the registration may still write the slots.
  const bool is_deregistered = pair.region == nullptr || ibv().dereg_mr(pair.region) == 0;
  if (pair.slots != nullptr && (error == 0 || is_deregistered))
    ::munmap(pair.slots, SendingQueue::kBytes);
  if (error == 0 && is_deregistered) {
    // Release; pair with the acquires in CompletionQueues::poll() and Reader::end_released().
    pair.completions->retired.fetch_add(pair.works_max, std::memory_order_release);
    pair.is_released->store(true, std::memory_order_release);
  } else {
    const std::lock_guard lock(mutex_);
    undestroyed_.push_back(pair.is_released);
    has_undestroyed_.store(true, std::memory_order_relaxed);
  }
  ring();
}

void QueuePairs::release_undestroyed() {
  const std::lock_guard lock(mutex_);
  for (const auto& is_released : undestroyed_) is_released->store(true, std::memory_order_release);
  undestroyed_.clear();
  ring();
}

// In this order, because a job that has made a pair posts its connection.
void QueuePairs::wait() {
  commands_.reset();
  connects_.reset();
}

void QueuePairs::on_ready() {
  eventfd_t rings = 0;
  ::eventfd_read(doorbell_.get(), &rings);
}

void QueuePairs::ring() const { ::eventfd_write(doorbell_.get(), 1); }

}  // namespace obj::verbs
