// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/ibv_adapter.hh"

#include <fcntl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/log.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/device_info.hh"
#include "fabric/verbs/device/locked_memory.hh"
#include "fabric/verbs/device/queue_states.hh"
#include "fabric/verbs/device/site_settings.hh"
#include "fabric/verbs/device/status.hh"
#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {
namespace {

constexpr Error kDeviceLost{ErrorCode::kDisconnected, ENODEV, "verbs: device"};

Result<void> make_nonblocking(int fd) {
  const int flags = ::fcntl(fd, F_GETFL);
  if (flags < 0 || ::fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "fcntl"});
  }
  return {};
}

bool changes_port(ibv_event_type type) {
  return type == IBV_EVENT_PORT_ACTIVE || type == IBV_EVENT_PORT_ERR ||
         type == IBV_EVENT_GID_CHANGE || type == IBV_EVENT_LID_CHANGE ||
         type == IBV_EVENT_PKEY_CHANGE;
}

std::optional<Result<void>> take_outcome(QueuePairs::Outcome& outcome) {
  if (outcome.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
  return outcome.get();
}

}  // namespace

AdapterOptions adapter_options(const PortSettings& settings) {
  const SiteSettings site = SiteSettings::read();
  return {.timeout_exponent = static_cast<uint8_t>(settings.timeout_exponent),
          .retries = static_cast<uint8_t>(settings.retries),
          .mtu_bytes_max = settings.mtu_bytes_max,
          .traffic_class = settings.traffic_class,
          .site_traffic_class = site.traffic_class.value_or(0),
          .service_level = settings.service_level.value_or(site.service_level.value_or(0))};
}

// ---- queues -------------------------------------------------------------------------------------

class IbvAdapter::Reading final : public ReadingQueue {
 public:
  Reading(IbvAdapter& adapter, std::shared_ptr<QueuePairs::Pair> pair)
      : adapter_(adapter), pair_(std::move(pair)), outcome_(adapter.pairs_->make_reading(pair_)) {}

  std::optional<Result<void>> created() override { return take_outcome(outcome_); }
  QueueReleased released() const override { return pair_->is_released; }
  QueueAddress address() const override { return pair_->address; }
  PathSettings path() const override { return pair_->path; }
  Result<void> connect(const QueueAddress& partner) override {
    outcome_ = adapter_.pairs_->connect_reading(pair_, partner);
    return {};
  }
  std::optional<Result<void>> connected() override { return take_outcome(outcome_); }

  Result<void> post(std::span<const ReadWork> works) override {
    if (requests_.size() < works.size()) {
      requests_.resize(works.size());
      pieces_.resize(works.size());
    }
    for (size_t i = 0; i < works.size(); i++) {
      const ReadWork& work = works[i];
      const auto key = adapter_.local_key(work);
      OBJ_CHECK(key.has_value());
      pieces_[i] = {reinterpret_cast<uintptr_t>(work.local), work.size_bytes, *key};
      ibv_send_wr& request = requests_[i];
      request.wr_id = work.tag;
      request.next = i + 1 < works.size() ? &requests_[i + 1] : nullptr;
      request.sg_list = &pieces_[i];
      request.num_sge = 1;
      request.opcode = IBV_WR_RDMA_READ;
      request.send_flags = (work.is_signalled ? unsigned{IBV_SEND_SIGNALED} : 0u) |
                           (work.is_fenced ? unsigned{IBV_SEND_FENCE} : 0u);
      request.wr.rdma.remote_addr = work.remote_address;
      request.wr.rdma.rkey = work.key;
    }
    ibv_send_wr* failed = nullptr;
    if (const int error = ::ibv_post_send(pair_->handle, requests_.data(), &failed); error != 0) {
      return std::unexpected(verbs_error(error, "ibv_post_send"));
    }
    return {};
  }

 private:
  IbvAdapter& adapter_;
  std::shared_ptr<QueuePairs::Pair> pair_;
  QueuePairs::Outcome outcome_;
  std::vector<ibv_send_wr> requests_;  // scratch
  std::vector<ibv_sge> pieces_;        // scratch
};

class IbvAdapter::Serving final : public ServingQueue {
 public:
  Serving(QueuePairs& pairs, std::shared_ptr<QueuePairs::Pair> pair, const QueueAddress& partner)
      : pair_(std::move(pair)), outcome_(pairs.make_serving(pair_, partner)) {}
  QueueAddress address() const override { return pair_->address; }
  std::optional<Result<void>> connected() override { return take_outcome(outcome_); }

 private:
  std::shared_ptr<QueuePairs::Pair> pair_;
  QueuePairs::Outcome outcome_;
};

class IbvAdapter::Sending final : public SendingQueue {
 public:
  Sending(QueuePairs& pairs, std::shared_ptr<QueuePairs::Pair> pair, uint64_t tag)
      : pairs_(pairs),
        pair_(std::move(pair)),
        tag_(tag),
        outcome_(pairs.make_sending(pair_, tag + 1)) {}

  std::optional<Result<void>> created() override { return take_outcome(outcome_); }
  [[nodiscard]] QueueAddress address() const override { return pair_->address; }
  void connect(const QueueAddress& partner) override {
    outcome_ = pairs_.connect_reading(pair_, partner);
  }
  std::optional<Result<void>> connected() override { return take_outcome(outcome_); }

  [[nodiscard]] const std::byte* incoming(uint32_t slot) const override {
    return pair_->slot(slot);
  }
  [[nodiscard]] std::byte* outgoing(uint32_t slot) override { return pair_->slot(kSlots + slot); }
  bool send(uint32_t slot, uint32_t size_bytes, bool is_signalled) override {
    ibv_sge piece{reinterpret_cast<uintptr_t>(outgoing(slot)), size_bytes, pair_->region->lkey};
    ibv_send_wr request{};
    request.wr_id = tag_;
    request.sg_list = &piece;
    request.num_sge = 1;
    request.opcode = IBV_WR_SEND;
    request.send_flags = is_signalled ? unsigned{IBV_SEND_SIGNALED} : 0U;
    ibv_send_wr* failed = nullptr;
    return ::ibv_post_send(pair_->handle, &request, &failed) == 0;
  }
  bool receive(uint32_t slot) override { return pair_->post_receive(slot, tag_ + 1) == 0; }

 private:
  QueuePairs& pairs_;
  std::shared_ptr<QueuePairs::Pair> pair_;
  const uint64_t tag_;
  QueuePairs::Outcome outcome_;
};

Result<std::unique_ptr<SendingQueue>> IbvAdapter::make_sending(const GidEntry& gid, uint64_t tag) {
  constexpr uint32_t kWorks = 2 * SendingQueue::kSlots;
  if (is_lost_ || facts_.works_max < kWorks) return std::unexpected(kDeviceLost);
  OBJ_TRY(CompletionQueues::Queue* const completions, completions_->reserve(kWorks));
  return std::make_unique<Sending>(pairs_.value(), new_pair(gid, 1, *completions, kWorks), tag);
}

Result<std::unique_ptr<ReadingQueue>> IbvAdapter::make_reading(const GidEntry& gid) {
  if (is_lost_) return std::unexpected(kDeviceLost);
  OBJ_TRY(CompletionQueues::Queue* const completions, completions_->reserve(facts_.works_max));
  return std::unique_ptr<ReadingQueue>(
      new Reading(*this, new_pair(gid, reads_out_max_, *completions, facts_.works_max)));
}

Result<std::unique_ptr<ServingQueue>> IbvAdapter::make_serving(const GidEntry& gid,
                                                               const QueueAddress& partner) {
  if (is_lost_) return std::unexpected(kDeviceLost);
  return std::unique_ptr<ServingQueue>(
      new Serving(*pairs_, new_pair(gid, reads_in_max_, completions_->any(), 0), partner));
}

std::shared_ptr<QueuePairs::Pair> IbvAdapter::new_pair(const GidEntry& gid, uint8_t reads_max,
                                                       CompletionQueues::Queue& completions,
                                                       uint32_t works_max) {
  return pairs_->adopt({.path = {.port = chosen_.port,
                                 .gid_index = static_cast<uint8_t>(gid.index),
                                 .pkey_index = pkey_index_,
                                 .service_level = options_.service_level,
                                 .traffic_class = traffic_class_,
                                 .timeout_exponent = options_.timeout_exponent,
                                 .retries = options_.retries},
                        .address = {.gid = gid.gid,
                                    .kind = gid.kind,
                                    .lid = lid_,
                                    .packet_number = random_packet_number(),
                                    .mtu_bytes = mtu_bytes_,
                                    .reads_max = reads_max},
                        .completions = &completions,
                        .works_max = works_max});
}

std::optional<uint32_t> IbvAdapter::local_key(const ReadWork& work) const {
  const std::byte* const address = work.local;
  if (work.region != nullptr) {
    const MemoryLayout& layout = work.region->layout();
    return layout.key_at(reinterpret_cast<uintptr_t>(address) - layout.address);
  }
  if (arena_->holds(address)) return arena_->local_key(address);
  if (scratch_->holds(address)) return scratch_->local_key(address);
  return std::nullopt;
}

Registrar IbvAdapter::registrar() const {
  return [regions = regions_](std::span<std::byte> memory) { return regions->add(memory); };
}

// ---- completions --------------------------------------------------------------------------------

uint32_t IbvAdapter::progress(uint32_t events_max) {
  // Only closing the port makes sure that such a queue pair writes no more.
  if (pairs_->has_undestroyed()) {
    lose({ErrorCode::kDisconnected, 0, "verbs: the device failed to destroy a queue pair"});
    return 1;
  }
  const Result<uint32_t> count = completions_->poll(events_max, events_);
  if (!count) lose(count.error());
  return count.value_or(1);
}

bool IbvAdapter::arm() { return completions_->arm(); }

// ---- the device's own events --------------------------------------------------------------------

Result<void> IbvAdapter::wake(Reactor& reactor) {
  const std::array<std::pair<int, FdHandler*>, 3> bells{{{completions_->fd(), completions_.get()},
                                                         {context_->async_fd, this},
                                                         {pairs_->fd(), &*pairs_}}};
  for (size_t i = 0; i < bells.size(); i++) {
    const auto watched = reactor.watch(bells[i].first, *bells[i].second);
    if (watched) continue;
    while (i-- > 0) reactor.unwatch(bells[i].first, *bells[i].second);
    return watched;
  }
  reactor_ = &reactor;
  return {};
}

bool IbvAdapter::is_removed() const {
  ibv_port_attr attributes{};
  const int error = query_port(*context_, chosen_.port, attributes);
  return error == EIO || error == ENODEV;
}

bool IbvAdapter::is_present() const {
  return context_ != nullptr && ::access(context_->device->dev_path, F_OK) == 0;
}

void IbvAdapter::on_ready() {
  ibv_async_event event;
  while (!is_lost_ && ibv().get_async_event(context_.get(), &event) == 0) {
    // Acknowledged first: what it is about may be destroyed by whoever hears of it.
    ibv().ack_async_event(&event);
    on_event(event);
  }
}

void IbvAdapter::on_event(const ibv_async_event& event) {
  const bool is_of_port = changes_port(event.event_type);
  if (is_of_port && event.element.port_num != chosen_.port) return;
  // Routine: the first packet at a serving queue pair, and each pod that comes or goes on the host.
  const bool is_usual =
      event.event_type == IBV_EVENT_COMM_EST || event.event_type == IBV_EVENT_GID_CHANGE;
  log::write(is_usual ? log::Level::kDebug : log::Level::kWarn, "rdma_event",
             {{"device", facts_.name}, {"what", ibv().event_type_str(event.event_type)}});
  if (is_of_port) {
    const auto seen = [this] {
      return std::tuple(facts_.obstacle, facts_.gids, lid_, pkey_index_);
    };
    const auto before = seen();
    look_at_port();
    if (seen() != before) events_.on_port_changed();
  } else if (event.event_type == IBV_EVENT_CQ_ERR) {
    lose({ErrorCode::kDisconnected, 0, "verbs: a completion queue is in error"});
  } else if (event.event_type == IBV_EVENT_DEVICE_FATAL) {
    lose({ErrorCode::kDisconnected, ENODEV, "verbs: the device was removed"});
  }
}

void IbvAdapter::lose(const Error& why) {
  if (!std::exchange(is_lost_, true)) events_.on_lost(why);
}

// An address that was taken away and given again has another index, and the old one leads nowhere.
void IbvAdapter::look_at_port() {
  const PortInfo port = describe_port(*context_, chosen_.port);
  const PortWishes& wishes = chosen_.wishes;
  facts_.obstacle = obstacle(port, wishes);
  if (!facts_.obstacle.empty()) return;
  lid_ = port.lid;
  mtu_bytes_ = std::min(port.mtu_bytes, options_.mtu_bytes_max);
  facts_.gids = ranked(port.gids, wishes.address, wishes.within);
  facts_.subnets = port.subnets;
  facts_.read_bytes_max = std::min(port.message_bytes_max, uint32_t{1} << 30);
  traffic_class_ = options_.traffic_class.value_or(
      port.traffic_class.value_or(port.is_ethernet ? options_.site_traffic_class : 0));
  const auto index = pkey_index(port.pkeys, wishes.pkey);
  pkey_index_ = index.value_or(0);
  facts_.settings = (index ? "partition " + pkey_text(port.pkeys[*index])
                           : "traffic class " + std::to_string(traffic_class_)) +
                    ", service level " + std::to_string(options_.service_level) +
                    (facts_.has_fences ? "" : ", no fences");
}

// ---- start and end ------------------------------------------------------------------------------

std::expected<std::unique_ptr<IbvAdapter>, std::string> IbvAdapter::open(
    const ChosenPort& chosen, const AdapterMemory& memory, const AdapterOptions& options,
    AdapterEvents& events, Workers& workers) {
  std::unique_ptr<IbvAdapter> adapter(new IbvAdapter(chosen, options, events));
  const auto started = adapter->start(memory, workers);
  if (started) return adapter;
  const std::string port = "RDMA port " + chosen.name() + ": ";
  if (!adapter->facts_.obstacle.empty()) return std::unexpected(port + adapter->facts_.obstacle);
  std::string sentence = port + log::Field("", started.error()).value;
  if (started.error().code == ErrorCode::kOutOfMemory) {
    if (!memory.shortage.empty()) return std::unexpected(memory.shortage);
    sentence += "; the usual cause is the limit of locked memory; raise it: ";
    sentence += kLockedMemoryAdvice;
  }
  return std::unexpected(sentence);
}

Result<void> IbvAdapter::start(const AdapterMemory& memory, Workers& workers) {
  OBJ_TRY(context_, open_device(chosen_.device));
  ibv_device_attr device{};
  if (const int error = ibv().query_device(context_.get(), &device)) {
    return std::unexpected(verbs_error(error, "ibv_query_device"));
  }
  facts_.name = chosen_.name();
  facts_.has_relaxed_ordering = options_.has_relaxed_ordering;
  facts_.numa_node = numa_node_of(*context_->device);
  utsname system{};
  ::uname(&system);
  facts_.has_fences = honours_fences(device.vendor_id, system.release);
  look_at_port();
  if (!facts_.obstacle.empty()) return std::unexpected(kDeviceLost);
  const auto reads = [&](int limit) {
    return static_cast<uint8_t>(std::clamp<int>(limit, 1, options_.reads_max));
  };
  reads_out_max_ = reads(device.max_qp_init_rd_atom);
  reads_in_max_ = reads(device.max_qp_rd_atom);
  const auto completions_max =
      std::min(static_cast<uint32_t>(std::max(device.max_cqe, 1)), options_.completions_max);
  facts_.works_max = std::min(
      {static_cast<uint32_t>(std::max(device.max_qp_wr, 1)), options_.works_max, completions_max});

  domain_.reset(ibv().alloc_pd(context_.get()));
  if (domain_ == nullptr) return std::unexpected(verbs_error(errno, "ibv_alloc_pd"));
  const auto registered =
      register_all(memory, std::min<uint64_t>(device.max_mr_size, options_.piece_bytes_max));
  if (!registered) return registered;

  OBJ_TRY(completions_, CompletionQueues::create(*context_, completions_max));
  if (pairs_.emplace(*domain_, workers).fd() < 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "eventfd"});
  }
  const auto quiet = make_nonblocking(completions_->fd());
  return quiet ? make_nonblocking(context_->async_fd) : quiet;
}

Result<void> IbvAdapter::register_all(const AdapterMemory& memory, uint64_t piece_bytes_max) {
  if (memory.arena.empty()) return {};
  // The table and the checks keep strict ordering: see "The check" in docs/internals/verbs.md.
  const int access = IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ |
                     (options_.has_relaxed_ordering ? IBV_ACCESS_RELAXED_ORDERING : 0);
  OBJ_TRY(arena_, Registration::create(*domain_, memory.arena, access, piece_bytes_max));
  // Nobody writes by this registration; libibverbs takes addresses of no other kind.
  const std::span<std::byte> table(const_cast<std::byte*>(memory.table.data()),
                                   memory.table.size());
  OBJ_TRY(table_, Registration::create(*domain_, table, IBV_ACCESS_REMOTE_READ, piece_bytes_max));
  if (!memory.marks.empty()) {
    // Without write access the kernel may pin its page of zeros for those that are still unused.
    OBJ_TRY(marks_,
            Registration::create(*domain_, memory.marks,
                                 IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_READ, piece_bytes_max));
  }
  if (!memory.window.empty()) {
    OBJ_TRY(window_, Registration::create(*domain_, memory.window, access, piece_bytes_max));
  }
  OBJ_TRY(scratch_,
          Registration::create(*domain_, memory.scratch, IBV_ACCESS_LOCAL_WRITE, piece_bytes_max));
  regions_ =
      std::make_shared<LocalRegions>(*domain_, access & ~IBV_ACCESS_REMOTE_READ, piece_bytes_max);
  memory_ = {arena_->layout(), table_->layout(), window_ ? window_->layout() : MemoryLayout{}};
  return {};
}

// The doorbell of the queue pairs stays watched: it tells when they are released.
void IbvAdapter::leave() {
  is_lost_ = true;
  if (std::exchange(has_left_, true) || reactor_ == nullptr) return;
  reactor_->unwatch(context_->async_fd, *this);
  reactor_->unwatch(completions_->fd(), *completions_);
}

void IbvAdapter::close() {
  if (context_ == nullptr) return;
  if (pairs_) pairs_->wait();
  const bool are_regions_safe = regions_ == nullptr || regions_->close();
  if (pairs_ && pairs_->has_undestroyed()) {
    // Without a registration the device cannot write, whatever its queue pairs still want to do.
    const bool is_arena_safe = !arena_ || arena_->deregister();
    const bool is_scratch_safe = !scratch_ || scratch_->deregister();
    if ((is_arena_safe && is_scratch_safe && are_regions_safe) || is_removed()) {
      pairs_->release_undestroyed();
    } else {
      log::error("verbs_memory_held",
                 {{"port", facts_.name},
                  {"why",
                   "the device neither destroys a queue pair nor gives up our memory, so "
                   "the destinations of its reads stay in use; restart objd"}});
    }
    completions_->abandon();
    std::ignore = domain_.release();
  }
  completions_.reset();
  scratch_.reset();
  window_.reset();
  marks_.reset();
  table_.reset();
  arena_.reset();
  domain_.reset();
  context_.reset();
}

IbvAdapter::~IbvAdapter() {
  leave();
  close();
  if (reactor_ != nullptr) reactor_->unwatch(pairs_->fd(), *pairs_);
}

}  // namespace obj::verbs
