// SPDX-License-Identifier: Apache-2.0
// Remote objects of 4 KiB a second that one daemon thread could ask of an RDMA card. The reader is
// the daemon's own NodeCore, RemoteObjects, ReadRouter and VerbsReads, over a device that completes
// at once. Only the reader's turns are timed, with its lookups and reports. The session's rings,
// UCX and libibverbs are left out.
#include <benchmark/benchmark.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/loop/worker_pool.hh"
#include "bench/node/instant_adapter.hh"
#include "bench/node/local_messages.hh"
#include "bench/release_only.hh"
#include "directory/server/directory_server.hh"
#include "fabric/read_router.hh"
#include "fabric/verbs/verbs_reads.hh"
#include "node/serve/readable_memory.hh"
#include "node/wiring/node_core.hh"

namespace obj {
namespace {

constexpr SourceNode kHolder{1, 1};
constexpr SourceNode kReader{2, 2};
constexpr uint32_t kObjectBytes = 4096;
constexpr uint32_t kRoundObjects = 1024;
constexpr uint64_t kArenaBytes = 64 << 20;
constexpr uint64_t kStartNs = 1'000'000'000;
constexpr uint64_t kWallClockNs = 1'700'000'000'000'000'000;

// A client that releases each view at once.
struct CountingClient final : Readers, Answers {
  void collect_pins(std::vector<HeldPin>&) override {}
  void collect_touches(std::vector<uint32_t>&) override {}
  void want_releases(bool) override {}
  void complete(SessionId, const session::Completion& completion, const std::string&) override {
    OBJ_CHECK(completion.outcome == session::Outcome::kOk);
    answered++;
  }
  void set_pin(SessionId, uint32_t, ObjectRef) override {}
  std::string describe(SessionId) const override { return "the benchmark"; }
  int32_t pid(SessionId) const override { return 1; }

  uint64_t answered = 0;
};

class Daemon final : IoDriver {
 public:
  Daemon(SourceNode self, SourceNode other, LocalMessages& directory)
      : table_(ObjectTable::create({.slot_count = 16 * kRoundObjects,
                                    .incarnation = self.incarnation,
                                    .arena_bytes = kArenaBytes})
                   .value()),
        core_({.self = self,
               .table = table_,
               .arena = arena_,
               .reserve_bytes = 0,
               .clients = client_,
               .answers = client_,
               .timers = timers_,
               .workers = *workers_,
               .clock = {kWallClockNs, kStartNs},
               .machine = {[] { return kWallClockNs; }, ""}}),
        objects_(core_.parts(), to_directory_, to_nodes_, options_of(self), kStartNs) {
    const auto open = [this](uint8_t, std::span<std::byte>, verbs::AdapterEvents& events) {
      return verbs::OpenedAdapter(std::make_unique<InstantAdapter>(memory_, events));
    };
    verbs_ = VerbsReads::create_over(
                 {.devices = {}, .address = {}}, verbs::Rails(1), open, to_verbs_,
                 [other](PeerId) { return other; }, memory_, objects_.read_completions(), *workers_)
                 .value();
    router_.add({.transport = &verbs_->transport()});
    objects_.attach(router_);
    core_.attach(objects_, *this);
    to_directory_.know("directory", directory);
    to_directory_.attach(objects_.directory_handler());
    to_nodes_.attach(objects_.node_handler());
    to_verbs_.attach(*verbs_);
  }

  void know(SourceNode node, Daemon& other) {
    to_nodes_.know(address_of(node), other.to_nodes_);
    to_verbs_.know(address_of(node), other.to_verbs_);
  }
  void turn(uint64_t now_ns) {
    for (LocalMessages* const each : {&to_directory_, &to_nodes_, &to_verbs_}) each->deliver();
    verbs_->progress(64);
    core_.step(now_ns);
  }
  void ask(uint32_t tag, const Operation& operation, uint64_t now_ns) {
    core_.service().handle({1, false, staging_}, tag, operation, now_ns);
  }
  uint64_t answered() const { return client_.answered; }
  uint64_t pulled_bytes() const { return objects_.pulled_bytes(); }

 private:
  static std::string address_of(SourceNode node) { return "node:" + std::to_string(node.node); }
  static RemoteOptions options_of(SourceNode self) {
    RemoteOptions options;
    options.seed = self.node;
    options.directory.addresses = {"directory"};
    options.directory.node = {
        .node = self, .address = address_of(self), .arena_bytes = kArenaBytes};
    return options;
  }

  // IoDriver.
  void step(uint64_t now_ns) override { verbs_->step(now_ns); }
  void flush() override { verbs_->flush(); }

  ObjectTable table_;
  std::vector<std::byte> arena_ = std::vector<std::byte>(kArenaBytes);
  std::vector<std::byte> staging_ = std::vector<std::byte>(session::kStagingBlockBytes);
  ReadableMemory memory_{arena_, table_};
  LocalMessages to_directory_;
  LocalMessages to_nodes_;
  LocalMessages to_verbs_;
  CountingClient client_;
  std::unique_ptr<WorkerPool> workers_ = WorkerPool::create(0).value();
  TimerQueue timers_;
  NodeCore core_;
  ReadRouter router_;
  RemoteObjects objects_;
  std::unique_ptr<VerbsReads> verbs_;
};

// A directory, a holder and a reader, on a simulated clock.
class FeedCluster {
 public:
  FeedCluster() {
    directory_.clock() = VersionClock(kWallClockNs, kStartNs);
    to_directory_.attach(directory_);
    reader_.know(kHolder, holder_);
    holder_.know(kReader, reader_);
    settle();
  }

  // The reader's seconds for kRoundObjects new objects, in calls of `call_objects`.
  double round(uint32_t call_objects) {
    first_ += kRoundObjects;
    ask_holder([](const ObjectId& id) { return op::PutInline{id, kObjectBytes, 0, 0}; });
    reader_ns_ = 0;
    for (uint32_t i = 0; i < kRoundObjects; i += call_objects) get(i, call_objects);
    settle();
    const double seconds = static_cast<double>(reader_ns_) / 1e9;
    OBJ_CHECK(reader_.pulled_bytes() == first_ * kObjectBytes);
    ask_holder([](const ObjectId& id) { return op::Delete{id}; });
    return seconds;
  }

 private:
  ObjectId id_of(uint32_t index) const {
    ObjectId id;
    const uint64_t number = first_ + index;
    std::memcpy(id.bytes.data(), &number, sizeof number);
    return id;
  }

  template <class MakeRequest>
  void ask_holder(const MakeRequest& request) {
    const uint64_t goal = holder_.answered() + kRoundObjects;
    for (uint32_t i = 0; i < kRoundObjects; i++) holder_.ask(i, request(id_of(i)), now_ns_);
    while (holder_.answered() < goal) turn(1'000);
    settle();
  }

  void get(uint32_t first, uint32_t count) {
    const uint64_t goal = reader_.answered() + count;
    const uint64_t started_ns = monotonic_ns();
    for (uint32_t i = 0; i < count; i++) {
      reader_.ask(i, op::Get{id_of(first + i), 1000, i, i + 1 < count}, now_ns_);
    }
    reader_ns_ += monotonic_ns() - started_ns;
    while (reader_.answered() < goal) turn(1'000);
  }

  // Lets the nodes send what they have deferred.
  void settle() {
    for (int i = 0; i < 16; i++) turn(1'000'000);
  }

  void turn(uint64_t elapsed_ns) {
    now_ns_ += elapsed_ns;
    const uint64_t started_ns = monotonic_ns();
    reader_.turn(now_ns_);
    reader_ns_ += monotonic_ns() - started_ns;
    holder_.turn(now_ns_);
    to_directory_.deliver();
    directory_.step(now_ns_);
  }

  LocalMessages to_directory_;
  directory::DirectoryServer directory_{to_directory_, {.rebuild_grace_ms = 0}, 1, 1, kStartNs};
  Daemon holder_{kHolder, kReader, to_directory_};
  Daemon reader_{kReader, kHolder, to_directory_};
  uint64_t now_ns_ = kStartNs;
  uint64_t reader_ns_ = 0;
  uint64_t first_ = 0;  // number of the round's first object
};

void verbs_feed_4k(benchmark::State& state) {
  const auto cluster = std::make_unique<FeedCluster>();
  const auto call_objects = static_cast<uint32_t>(state.range(0));
  cluster->round(call_objects);  // connects, and grows the tables
  for ([[maybe_unused]] auto _ : state) state.SetIterationTime(cluster->round(call_objects));
  state.SetItemsProcessed(state.iterations() * kRoundObjects);
}
BENCHMARK(verbs_feed_4k)->ArgName("ids_a_call")->Arg(1)->Arg(256)->UseManualTime();

}  // namespace
}  // namespace obj

OBJ_BENCHMARK_MAIN()
