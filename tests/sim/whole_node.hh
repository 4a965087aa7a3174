// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_node.hh -- the daemon's NodeCore on a fake network, disk, clock and clients.
#pragma once

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/session/hello.hh"
#include "node/write/writes.hh"
#include "node/replicas/node_stop.hh"
#include "node/replicas/stop_losses.hh"
#include "node/wiring/node_core.hh"
#include "store/object_table.hh"
#include "store/shared/pin_cell.hh"
#include "tests/base/fake_workers.hh"
#include "tests/directory/fake_network.hh"
#include "tests/node/fake_journal.hh"
#include "tests/node/fake_tier.hh"
#include "tests/sim/fake_reads.hh"

namespace obj::sim {

// What clients are answered, and what they pin.
class FakeClients : public Readers, public Answers {
 public:
  struct Answer {
    session::Completion completion;
    std::string detail;
  };

  void collect_pins(std::vector<HeldPin>& out) override {
    for (const auto& [cell, pin] : pins) out.push_back(pin);
  }
  void collect_touches(std::vector<uint32_t>&) override {}
  void want_releases(bool) override {}

  void complete(SessionId session, const session::Completion& completion,
                const std::string& detail) override {
    const bool is_first =
        answers.emplace(std::pair(session, completion.tag), Answer{completion, detail}).second;
    EXPECT_TRUE(is_first) << "answered twice";
  }
  void flush() override {
    if (on_flush) on_flush();
  }
  void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) override {
    pins[{session, pin_cell}] = {make_pin(ref.slot, ref.generation), session};
  }
  void set_results(SessionId session, uint32_t tag, std::span<const std::byte> bytes) override {
    results[{session, tag}].assign(bytes.begin(), bytes.end());
  }
  std::string describe(SessionId session) const override { return std::to_string(session); }
  int32_t pid(SessionId) const override { return 1; }

  std::map<std::pair<SessionId, uint32_t>, Answer> answers;
  std::map<std::pair<SessionId, uint32_t>, HeldPin> pins;
  std::map<std::pair<SessionId, uint32_t>, std::vector<std::byte>> results;
  std::function<void()> on_flush;
};

struct WholeNodeOptions {
  uint64_t arena_bytes = 64 * 1024;
  uint64_t reserve_bytes = 0;  // of these
  uint32_t slots = 256;
  PullOptions pull{};
  uint32_t warm_connections = 0;
  uint32_t hints_max = 4096;
  std::vector<std::string> directories = {"directory:1"};
  // Its storage, which outlives it; null: it has none.
  FakeTierDisk* disk = nullptr;
  StorageOptions storage{};
  FakeJournalDisk* journal_disk = nullptr;  // null: its journal does not outlive it
  UnconfirmedPolicy unconfirmed = UnconfirmedPolicy::kWithhold;
  bool allows_stale_reads = false;
  int64_t clock_skew_ns = 0;   // of its wall clock in this life, beside WholeCluster's steps
  uint64_t clock_lag_ppm = 0;  // of its monotonic clock
  uint64_t scope_grace_ms = 30'000;
  std::string failure_domain{};
  PoolMode pool = PoolMode::kOff;
  FallbackFile* file = nullptr;  // for guests; null: it has none
  // Fills the store before the node joins the cluster, as in a handover. `storage` may be null.
  std::function<void(ObjectTable&, NodeCore&, std::span<std::byte> arena, Storage* storage)>
      adopt{};
};

// The wall clock when the simulator's monotonic clock shows 0.
inline constexpr uint64_t kWallClockStartNs = 1'700'000'000'000'000'000;

inline FallbackFile new_guest_file() {
  return {UniqueFd(::memfd_create("guests", MFD_CLOEXEC)), UniqueFd(-1), 2 << 20, true};
}

// Of the write of a file. `mark` is the version of the mark that it depends on.
inline session::PutTerms file_terms(Version mark = 0, std::optional<Version> if_version = {}) {
  using session::PutTerms;
  return {if_version.value_or(0), PutTerms::kFile | (if_version ? PutTerms::kIfVersion : 0) |
                                      (mark != 0 ? guard_of(mark) << PutTerms::kGuardShift : 0)};
}

inline std::string address_of(uint32_t node) { return "node:" + std::to_string(node); }

class WholeNode {
 public:
  static constexpr int32_t kPutTimeoutMs = 30'000;

  WholeNode(directory::FakeNetwork& network, FakeFabric& fabric, SourceNode self,
            const WholeNodeOptions& options, const MachineClock& machine, uint64_t seed,
            uint64_t now_ns)
      : self_(self),
        started_ns_(now_ns),
        lag_ppm_(options.clock_lag_ppm),
        wall_ns_(machine.wall_ns),
        table_(ObjectTable::create({.slot_count = options.slots,
                                    .incarnation = self.incarnation,
                                    .arena_bytes = options.arena_bytes})
                   .value()),
        arena_(options.arena_bytes),
        staging_(session::kStagingBlockBytes),
        to_directory_(network, address_of(self.node) + "/directory"),
        to_nodes_(network, address_of(self.node)),
        reads_(fabric, self),
        workers(seed),
        journal(options.journal_disk),
        core_({.self = self,
               .table = table_,
               .arena = arena_,
               .reserve_bytes = options.reserve_bytes,
               .clients = clients,
               .answers = clients,
               .timers = timers_,
               .workers = workers,
               .clock = {machine.wall_ns(), now_ns},
               .machine = machine,
               .journal = &journal,
               .scope_grace_ms = options.scope_grace_ms}),
        tier(options.disk != nullptr ? std::make_unique<FakeTier>(*options.disk, self.node)
                                     : nullptr),
        storage(start_storage(options.storage)),
        objects(adopt(options), to_directory_, to_nodes_, remote_options(self, options, seed),
                now_ns) {
    to_directory_.set_handler(objects.directory_handler());
    to_nodes_.set_handler(objects.node_handler());
    reads_.attach(objects.read_completions(), objects.held, arena_);
    objects.attach(reads_);
    objects.direct_rules.allow_clients(true);
    core_.attach(objects, network_);
    now_ns_ = now_ns;
  }

  SourceNode self() const { return self_; }
  void load_returned_journal() { core_.load_returned_journal(); }
  NodeParts& parts() { return core_.parts(); }
  ObjectTable& table() { return table_; }
  NodeCore& core() { return core_; }
  std::span<const std::byte> arena() const { return arena_; }
  void freeze(bool frozen) {
    frozen_ = frozen;
    to_directory_.frozen = to_nodes_.frozen = frozen;
    reads_.set_frozen(frozen);
  }

  // A partition: the node runs, but reaches nobody.
  void cut_off(bool is_cut_off) {
    to_directory_.is_cut_off = to_nodes_.is_cut_off = is_cut_off;
    reads_.set_cut_off(is_cut_off);
  }
  // It exchanges nothing with the directory, but answers reads.
  void freeze_directory_link(bool frozen) { to_directory_.frozen = frozen; }
  // It answers no reads, but the directory still hears from it.
  void freeze_reads(bool frozen) { reads_.set_frozen(frozen); }

  uint64_t directory_messages() const { return to_directory_.messages_sent; }
  bool is_frozen() const { return frozen_; }
  // Reads of that life of a node need not wait for a connection.
  bool is_connected(SourceNode node) const { return reads_.is_connected(node); }

  // With `may_sleep`, the core runs only after an event or at its deadline, as in the daemon.
  void step(uint64_t now_ns, bool may_sleep = false) {
    now_ns_ = now_ns = own_time(now_ns);
    if (frozen_) return;
    bool has_event = !workers.is_idle() || journal.has_work() || reads_.in_flight() > 0;
    if (tier && tier->complete(disk_completions_max) > 0) has_event = true;
    workers.step();
    journal.step();
    for (bool* const flag :
         {&has_request_, &to_directory_.has_event, &to_nodes_.has_event, &reads_.has_event}) {
      if (std::exchange(*flag, false)) has_event = true;
    }
    if (!serves_clients) return core_.step_cluster(now_ns);
    if (!may_sleep || has_event || core_.next_deadline_ns() <= now_ns) core_.step(now_ns);
    if (stop) step_stop();
  }
  uint64_t next_deadline_ns() { return core_.next_deadline_ns(); }

  // As SIGTERM. The process would end when has_stopped(), so the test must kill the node then.
  void begin_stop(uint64_t timeout_ms = 20'000, StoredAtStop stored = {}) {
    stored_at_stop_ = stored;
    stop.emplace(core_.parts(), objects, stored, timeout_ms, now_ns_);
    has_request_ = true;
  }
  bool has_ended_connections() const { return stop && stop_stage_ != StopStage::kHandingOn; }
  bool has_stopped() const { return stop_stage_ == StopStage::kStopped; }

  // ---- a client, by default of session 1 --------------------------------------------------------

  // Ends with answer(tag).
  uint32_t ask(const Operation& operation, SessionId session = 1) {
    const uint32_t tag = next_tag_++;
    has_request_ = true;
    service.handle({session, false, staging_, &range_lanes, client_access}, tag, operation,
                   now_ns_);
    return tag;
  }
  // Null: not yet.
  const FakeClients::Answer* answer(uint32_t tag, SessionId session = 1) const {
    const auto found = clients.answers.find({session, tag});
    return found == clients.answers.end() ? nullptr : &found->second;
  }
  // Steps the cluster until the answer has come. REQUIRES: the node outlives that.
  const FakeClients::Answer& await(uint32_t tag, SessionId session = 1) {
    OBJ_CHECK(run_until([&] { return answer(tag, session) != nullptr; }));
    return *answer(tag, session);
  }
  // As an inline put of any size, which waits for no room. Ends with answer(tag).
  uint32_t begin_put(const ObjectId& id, std::span<const std::byte> data,
                     const Attributes& attributes = {}, int32_t timeout_ms = kPutTimeoutMs,
                     session::PutTerms terms = {}) {
    const Result<ObjectRef> filled = create_filled(id, data, attributes);
    if (filled) return ask(op::Seal{*filled, timeout_ms, terms});
    parts().answer({1, next_tag_}, outcome_of(filled.error()));
    return next_tag_++;
  }
  // The same, and then await(). False: no room, it exists, or the leader has not decided in time.
  bool put(const ObjectId& id, std::span<const std::byte> data, const Attributes& attributes = {}) {
    return await(begin_put(id, data, attributes)).completion.outcome == session::Outcome::kOk;
  }
  // Seals an object at once and without a claim, as if a put had been granted the name just now.
  // False: no room, or this node has it.
  bool plant(const ObjectId& id, std::span<const std::byte> data,
             const Attributes& attributes = {}) {
    const Result<ObjectRef> filled = create_filled(id, data, attributes);
    if (filled) service.gets().on_sealed(store.seal(*filled, 1).value());
    return filled.has_value();
  }
  // What libobj finds in the table at that time.
  std::optional<Placement> hit(const ObjectId& id, uint64_t now_ns) {
    if (!store.control_header().lease.allows_reads(own_time(now_ns), wall_ns_()))
      return std::nullopt;
    const std::optional<ObjectInfo> found = store.look_up(id);
    const bool is_hit = found && found->sealed && !found->placement.is_moving &&
                        found->placement.offset < arena_.size();
    return is_hit ? std::optional(found->placement) : std::nullopt;
  }
  // Sealed in memory, or in storage.
  bool holds(const ObjectId& id) {
    const auto here = store.describe(id);
    return (here && here->sealed) || (storage && storage->find(id) != nullptr);
  }
  // The bytes of the next op::PutInline.
  void stage(std::span<const std::byte> data) { std::ranges::copy(data, staging_.begin()); }
  // What a client writes into what it created.
  void fill(uint64_t offset, std::span<const std::byte> data) {
    std::ranges::copy(data, arena_.begin() + static_cast<ptrdiff_t>(offset));
  }
  // The bytes of a get that was answered with kOk; the view is released with its cell.
  std::span<const std::byte> bytes(const FakeClients::Answer& answer) const {
    return bytes_at(answer.completion.offset, answer.completion.data_bytes);
  }
  std::span<const std::byte> bytes(const Placement& object) const {
    return bytes_at(object.offset, object.data_bytes);
  }
  void release(uint32_t pin_cell) {
    clients.pins.erase({1, pin_cell});
    service.on_bell();
  }
  uint64_t messages_to_nodes() const { return to_nodes_.messages_sent; }

 private:
  struct Network : IoDriver {
    explicit Network(FakeReads& with) : reads(with) {}
    void step(uint64_t now_ns) override { reads.step(now_ns); }
    FakeReads& reads;
  };

  enum class StopStage : uint8_t { kHandingOn, kStoring, kFindingLosses, kLeaving, kStopped };

  Result<ObjectRef> create_filled(const ObjectId& id, std::span<const std::byte> data,
                                  const Attributes& attributes) {
    const AttributesRef shared(attributes);
    parts().writes->expect(shared);
    OBJ_TRY(const auto created, store.create({.id = id,
                                              .data_bytes = data.size(),
                                              .metadata_bytes = 0,
                                              .creator = 1,
                                              .attributes = shared}));
    fill(created.offset, data);
    return created.ref;
  }

  // Bytes of the file are valid until the next call.
  std::span<const std::byte> bytes_at(uint64_t offset, uint64_t size_bytes) const {
    if (offset + size_bytes <= arena_.size()) return std::span(arena_).subspan(offset, size_bytes);
    from_file_.resize(size_bytes);
    EXPECT_TRUE(service.parts().fallback->read(offset - arena_.size(), from_file_));
    return from_file_;
  }

  // The order of Node::shut_down().
  void step_stop() {
    constexpr uint64_t kPatienceNs = 3'000'000'000;
    const bool is_late = now_ns_ >= stop_stage_ns_ + kPatienceNs;
    const auto enter = [this](StopStage stage) {
      stop_stage_ = stage;
      stop_stage_ns_ = now_ns_;
      has_request_ = true;
    };
    if (stop_stage_ == StopStage::kHandingOn && !stop->is_handing_on(now_ns_)) {
      stop->end_handing_on();
      const bool writes_all = stored_at_stop_.others && !stop->is_after_drain();
      if (storage && stored_at_stop_.kept)
        storage->spiller().request_all(writes_all ? Unsafe::kAll : Unsafe::kKept);
      enter(StopStage::kStoring);
    } else if (stop_stage_ == StopStage::kStoring &&
               (is_late || store.ledger().being_spilled.objects == 0)) {
      losses.emplace(core_.parts(), &*stop, stored_at_stop_);
      enter(StopStage::kFindingLosses);
    } else if (stop_stage_ == StopStage::kFindingLosses && (is_late || !losses->is_asking())) {
      stop->say_goodbye(!losses->lost().empty());
      enter(StopStage::kLeaving);
    } else if (stop_stage_ == StopStage::kLeaving &&
               (is_late || !objects.membership.is_saying_goodbye())) {
      enter(StopStage::kStopped);
    }
  }

  std::unique_ptr<Storage> start_storage(const StorageOptions& options) {
    if (!tier) return nullptr;
    auto started = std::make_unique<Storage>(core_.parts(), *tier, options);
    tier->attach(*started);
    for (const FoundRecord& record : tier->found()) started->found(record);
    core_.attach(*started, disks_);
    return started;
  }
  NodeParts& adopt(const WholeNodeOptions& options) {
    if (options.file != nullptr) core_.attach(*options.file, kForeverNs);
    if (options.adopt) options.adopt(table_, core_, arena_, storage.get());
    hint_memory_.resize(HintTable::bytes_for(options.hints_max) / sizeof(CacheLine));
    core_.parts().hints =
        HintTable::create(std::as_writable_bytes(std::span(hint_memory_)), options.hints_max);
    return core_.parts();
  }
  static RemoteOptions remote_options(SourceNode self, const WholeNodeOptions& options,
                                      uint64_t seed) {
    RemoteOptions result;
    result.pull = options.pull;
    result.warm_connections = options.warm_connections;
    result.failure_domain = options.failure_domain;
    result.pool = options.pool;
    result.seed = seed;
    result.unconfirmed = options.unconfirmed;
    result.allows_stale_reads = options.allows_stale_reads;
    result.directory.addresses = options.directories;
    result.directory.node = {
        .node = self, .address = address_of(self.node), .arena_bytes = options.arena_bytes};
    return result;
  }

  uint64_t own_time(uint64_t now_ns) const {
    return now_ns - ((now_ns - started_ns_) / 1'000'000 * lag_ppm_);
  }

  const SourceNode self_;
  const uint64_t started_ns_;
  const uint64_t lag_ppm_;
  const std::function<uint64_t()> wall_ns_;
  ObjectTable table_;
  std::vector<std::byte> arena_;
  struct alignas(64) CacheLine {
    std::array<std::byte, 64> bytes;
  };
  std::vector<CacheLine> hint_memory_;
  std::vector<std::byte> staging_;
  mutable std::vector<std::byte> from_file_;
  directory::FakeEndpoint to_directory_;
  directory::FakeEndpoint to_nodes_;
  FakeReads reads_;
  Network network_{reads_};
  IoDriver disks_;  // the fake tier has nothing to submit

 public:
  FakeClients clients;
  FakeWorkers workers;
  FakeJournal journal;

 private:
  TimerQueue timers_;
  NodeCore core_;

 public:
  ObjectStore& store = core_.store();
  Dispatcher& service = core_.service();
  Lifetimes& lifetimes = core_.lifetimes();
  RangeService& ranges = core_.ranges();
  BufferTable& buffers = core_.buffers();
  SharedLanes range_lanes;  // of the session that asks; null until a test makes them
  Access client_access;
  std::unique_ptr<FakeTier> tier;
  std::unique_ptr<Storage> storage;  // ends after `objects`, which watches it
  RemoteObjects objects;
  std::optional<NodeStop> stop;  // from begin_stop() on
  std::optional<StopLosses> losses;
  size_t disk_completions_max = SIZE_MAX;                       // in one step
  bool serves_clients = true;                                   // not amid a handover
  std::function<bool(const std::function<bool()>&)> run_until;  // of its cluster

 private:
  uint64_t now_ns_ = 0;
  uint32_t next_tag_ = 1;
  bool has_request_ = false;
  bool frozen_ = false;
  StoredAtStop stored_at_stop_;
  StopStage stop_stage_ = StopStage::kHandingOn;
  uint64_t stop_stage_ns_ = 0;
};

}  // namespace obj::sim
