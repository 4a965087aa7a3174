// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/queue_pairs.hh"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "fabric/verbs/device/status.hh"
#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {
namespace {

constexpr uint8_t kHopsMax = 64;
constexpr uint8_t kReceiverNotReadyTimer = 12;  // 0.64 ms; only SENDs would need it
constexpr uint32_t kCommandsAtOnce = 4;         // the card's firmware serializes them anyway
constexpr uint32_t kConnectsAtOnce = 512;       // these only wait

// A job may hold the last reference to its pair, and its thread then destroys the pair itself.
thread_local bool is_in_pair_job = false;

ibv_mtu mtu_code(uint32_t bytes) {
  switch (bytes) {
    case 256: return IBV_MTU_256;
    case 512: return IBV_MTU_512;
    case 1024: return IBV_MTU_1024;
    case 2048: return IBV_MTU_2048;
    default: return IBV_MTU_4096;
  }
}

Result<void> modify(ibv_qp* handle, ibv_qp_attr& attributes, int mask, const char* where) {
  if (const int error = ::ibv_modify_qp(handle, &attributes, IBV_QP_STATE | mask); error != 0) {
    return std::unexpected(verbs_error(error, where));
  }
  return {};
}

Result<void> make_pair_handle(ibv_pd& domain, QueuePairs::Pair& pair, unsigned access) {
  ibv_qp_init_attr init{};
  init.send_cq = init.recv_cq = pair.completions->handle.get();
  init.qp_type = IBV_QPT_RC;
  init.cap = {.max_send_wr = std::max(pair.works_max, 1u),
              .max_recv_wr = 1,
              .max_send_sge = 1,
              .max_recv_sge = 1,
              .max_inline_data = 0};
  pair.handle = ::ibv_create_qp(&domain, &init);
  if (pair.handle == nullptr) {
    const ErrorCode code = errno == ENOMEM ? ErrorCode::kLimit : ErrorCode::kSystem;
    const char* const where = errno == ENOMEM ? "ibv_create_qp: the device has no more queue "
                                                "pairs, or locked memory (ulimit -l) is used up"
                                              : "ibv_create_qp";
    return std::unexpected(Error{code, errno, where});
  }
  pair.address.queue_number = pair.handle->qp_num;
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_INIT;
  attributes.pkey_index = pair.path.pkey_index;
  attributes.port_num = pair.path.port;
  attributes.qp_access_flags = access;
  return modify(pair.handle, attributes, IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS,
                "ibv_modify_qp(INIT)");
}

Result<void> ready_to_receive(const QueuePairs::Pair& pair, const QueueAddress& partner,
                              const PairTerms& terms) {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTR;
  attributes.path_mtu = mtu_code(terms.mtu_bytes);
  attributes.dest_qp_num = partner.queue_number;
  attributes.rq_psn = partner.packet_number;
  attributes.max_dest_rd_atomic = terms.reads_max;
  attributes.min_rnr_timer = kReceiverNotReadyTimer;
  ibv_ah_attr& path = attributes.ah_attr;
  path.port_num = pair.path.port;
  path.dlid = partner.lid;
  path.sl = pair.path.service_level;
  // A global route header also on InfiniBand: some fabrics require it (IBV_QPF_GRH_REQUIRED), and
  // it is one hundredth of a packet.
  path.is_global = 1;
  std::memcpy(path.grh.dgid.raw, partner.gid.data(), partner.gid.size());
  path.grh.sgid_index = pair.path.gid_index;
  path.grh.hop_limit = kHopsMax;
  path.grh.traffic_class = pair.path.traffic_class;
  return modify(pair.handle, attributes,
                IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN |
                    IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER,
                "ibv_modify_qp(RTR)");
}

Result<void> ready_to_send(const QueuePairs::Pair& pair, uint8_t reads_max) {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTS;
  attributes.timeout = pair.path.timeout_exponent;
  attributes.retry_cnt = pair.path.retries;
  attributes.rnr_retry = pair.path.retries;
  attributes.sq_psn = pair.address.packet_number;
  attributes.max_rd_atomic = reads_max;
  return modify(pair.handle, attributes,
                IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY | IBV_QP_SQ_PSN |
                    IBV_QP_MAX_QP_RD_ATOMIC,
                "ibv_modify_qp(RTS)");
}

}  // namespace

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
    const PairTerms terms = agree(own.address, partner);
    // Nobody reads from this end, but devices want room for one READ.
    const auto receiving = ready_to_receive(own, partner, {terms.mtu_bytes, 1});
    return receiving ? ready_to_send(own, terms.reads_max) : receiving;
  });
}

// It gets no send side, so it can answer READs and do nothing else.
QueuePairs::Outcome QueuePairs::make_serving(const std::shared_ptr<Pair>& pair,
                                             const QueueAddress& partner) {
  const PairTerms terms = agree(pair->address, partner);
  pair->address.reads_max = terms.reads_max;
  return start(
      pair, [this](Pair& own) { return make_pair_handle(domain_, own, IBV_ACCESS_REMOTE_READ); },
      [partner, terms](Pair& own) { return ready_to_receive(own, partner, terms); });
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
  int error = 0;
  if (pair.handle != nullptr) {
    // The error state stops the card's work on the pair, whatever becomes of the destruction.
    ibv_qp_attr attributes{};
    attributes.qp_state = IBV_QPS_ERR;
    if (pair.works_max > 0) ::ibv_modify_qp(pair.handle, &attributes, IBV_QP_STATE);
    error = ::ibv_destroy_qp(pair.handle);
  }
  if (error == 0) {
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
