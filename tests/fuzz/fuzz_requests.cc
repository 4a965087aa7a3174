// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_requests.cc -- requests of several sessions, decoded and carried out.
//
// The store, its table and the service are real, over an arena of 64 KiB and a clock of the
// input's. The sessions are fakes, which check what is promised of answers: each operation gets
// one, and only while its session lives. The cluster reaches nobody, and the input ends what is
// wanted of it in any way, at any time. Storage is real, on a fake disk. After the last session has
// ended nothing may be left, and the ledger must equal its recount.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/operation.hh"
#include "node/ranges/range_service.hh"
#include "node/scope/lifetimes.hh"
#include "node/storage/storage.hh"
#include "node/wiring/dispatcher.hh"
#include "node/wiring/request_pump.hh"
#include "store/object_table.hh"
#include "store/shared/pin_cell.hh"
#include "tests/base/fake_workers.hh"
#include "tests/fuzz/fuzz_request_input.hh"
#include "tests/node/fake_tier.hh"
#include "tests/node/idle_cluster.hh"

namespace {

using namespace obj;

constexpr uint64_t kArenaBytes = 64 * 1024;
constexpr uint32_t kSlots = 32;
constexpr uint32_t kSessions = 3;
constexpr session::Layout kLayout = session::Layout::of(session::kRequestsMin, 16);

struct FakeSession {
  std::vector<bool> is_open = std::vector<bool>(kLayout.requests_max);
  std::vector<uint64_t> pins = std::vector<uint64_t>(kLayout.pins_max);
};

class FakeSessions : public Readers, public Answers {
 public:
  void collect_pins(std::vector<HeldPin>& pins) override {
    for (const auto& [id, session] : sessions) {
      for (const uint64_t word : session.pins) {
        if ((word & 0xffffffff) != 0) pins.push_back({word, id});
      }
    }
    if (spills != nullptr) spills->collect(pins);
  }
  void collect_touches(std::vector<uint32_t>& slots) override {
    slots.insert(slots.end(), touches.begin(), touches.end());
    touches.clear();
  }
  void want_releases(bool) override {}

  void complete(SessionId id, const session::Completion& completion, const std::string&) override {
    const auto found = sessions.find(id);
    if (found == sessions.end() && may_be_gone) return;
    OBJ_CHECK(found != sessions.end());
    OBJ_CHECK(completion.tag < kLayout.requests_max);
    OBJ_CHECK(found->second.is_open[completion.tag]);
    OBJ_CHECK(completion.offset <= kArenaBytes);
    found->second.is_open[completion.tag] = false;
  }
  void set_pin(SessionId id, uint32_t pin_cell, ObjectRef ref) override {
    OBJ_CHECK(pin_cell < kLayout.pins_max);
    sessions.at(id).pins[pin_cell] = make_pin(ref.slot, ref.generation);
  }
  std::string describe(SessionId id) const override { return "session " + std::to_string(id); }
  int32_t pid(SessionId id) const override { return static_cast<int32_t>(id); }

  std::map<SessionId, FakeSession> sessions;
  std::vector<uint32_t> touches;
  const DaemonPins* spills = nullptr;
  bool may_be_gone = false;  // storage and the cluster also answer sessions that have ended
};

class Play {
 public:
  explicit Play(FuzzInput input)
      : input_(input),
        segment_(ObjectTable::segment_bytes_for(kSlots) / sizeof(Line)),
        table_(ObjectTable::over(std::as_writable_bytes(std::span(segment_)),
                                 {.slot_count = kSlots, .arena_bytes = kArenaBytes}, 1)),
        arena_(kArenaBytes),
        staging_(kLayout.staging_blocks * session::kStagingBlockBytes),
        options_(kLayout.requests_max * session::kOptionsBlockBytes),
        store_(table_, kArenaBytes, sessions_),
        admission_(store_),
        parts_(store_, admission_, sessions_, arena_, timers_, workers_),
        service_(parts_, sessions_) {
    parts_.ranges = &ranges_;
    parts_.lifetimes = &lifetimes_;
    sessions_.spills = &parts_.spill_pins;
    if (input_.below(2) == 1) start_cluster();
    if (input_.below(2) == 1) start_storage();
  }

  void run() {
    for (uint32_t place = 0; place < kSessions; place++) open(place);
    while (!input_.is_empty()) step();
    store_.check_invariants();
    OBJ_CHECK(store_.inventory().recount() == store_.ledger());
    for (const SessionId id : ids_) end(id);
    advance(1'000);
    // What was prefetched is wanted until its time is over, perhaps for ever; nothing else is.
    while (next_wanted()) end_want();
    // The reads of those pulls end when the directory has failed to name their holder.
    run_cluster();
    advance(directory::kQueryTimeoutNs / 1'000'000);
    run_cluster();
    advance(0);
    while (storage_ && storage_->in_flight() > 0) {
      tier_.complete();
      advance(1'000);
    }
    expect_nothing_left();
  }

 private:
  // What ObjectTable::over() wants to be aligned to.
  struct alignas(64) Line {
    std::byte bytes[64];
  };

  void start_cluster() {
    cluster_.emplace(parts_, now_ns_);
    sessions_.may_be_gone = true;
  }

  void start_storage() {
    parts_.puts.set_origin_of([](const Placement&) { return 1; });
    storage_.emplace(parts_, tier_, StorageOptions{});
    tier_.attach(*storage_);
    parts_.attach(*storage_);
    sessions_.may_be_gone = true;
  }

  // All sessions and inputs share them, because they are large.
  static const SharedLanes& lanes() {
    static const SharedLanes kLanes = std::make_shared<session::RangeLane[]>(kLayout.range_lanes);
    return kLanes;
  }

  void step() {
    const uint32_t place = input_.below(kSessions);
    FakeSession& session = sessions_.sessions.at(ids_[place]);
    switch (input_.below(15)) {
      case 0: return advance(input_.below(40));
      case 1: end(ids_[place]); return open(place);
      case 2: session.pins[input_.below(kLayout.pins_max)] = 0; return service_.on_bell();
      case 3:
        session.pins[input_.below(kLayout.pins_max)] = make_pin(input_.below(40), input_.below(8));
        return;
      case 4: session.pins[input_.below(kLayout.pins_max)] = input_.take<uint64_t>(); return;
      case 5:
        sessions_.touches.push_back(static_cast<uint32_t>(input_.pick({0, 1, 2, 31, 32})));
        return;
      case 12: return end_want();
      case 13: return run_cluster();
      case 14:
        if (storage_) tier_.complete(input_.below(4));
        return;
      default: return request(ids_[place], session, place == 2);
    }
  }

  std::optional<ObjectId> next_wanted() const {
    for (const ObjectId& id : named_) {
      if (cluster_ && cluster_->is_wanted(id)) return id;
    }
    return std::nullopt;
  }

  void end_want() {
    const std::optional<ObjectId> wanted = next_wanted();
    if (!wanted) return;
    const ObjectId id = *wanted;
    if (!input_.is_empty() && input_.below(2) == 0) {
      return cluster_->locate(id, input_.pick({0, 64, kArenaBytes / 2, 2 * kArenaBytes}), now_ns_);
    }
    if (!input_.is_empty() && input_.below(2) == 0) return cluster_->arrive(id);
    cluster_->fail(id, input_.below(2) == 0 ? ErrorCode::kTooLarge : ErrorCode::kDisconnected);
    service_.advance(now_ns_);
  }

  // Pulls begin, and deletes, pushes and claims time out.
  void run_cluster() {
    if (cluster_) cluster_->run(now_ns_);
  }

  // As Session and RequestPump do it: a breach ends the session.
  void request(SessionId id, FakeSession& session, bool is_read_only) {
    session::Request request = take_request_from(input_, kArenaBytes);
    take_options_from(input_, request, options_);
    const bool opens = request.op != session::RequestOp::kCancel;
    const auto operation = decode(request, kLayout, options_);
    if (!operation || (opens && session.is_open[request.tag])) return;
    if (opens) session.is_open[request.tag] = true;
    if (const auto* const read = std::get_if<op::ReadRanges>(&*operation)) {
      std::ranges::fill(lanes()[read->lane].requests, session::RangeRequest{});
      take_ranges_from(input_, lanes()[read->lane]);
    }
    std::visit(
        [this](const auto& each) {
          if constexpr (requires { named_.insert(each.id); }) named_.insert(each.id);
        },
        *operation);
    service_.handle({id, is_read_only, staging_, &lanes()}, request.tag, *operation, now_ns_);
    if (input_.below(2) == 0) advance(0);
  }

  void advance(uint64_t ms) {
    now_ns_ += ms * 1'000'000;
    if (storage_) storage_->step(now_ns_);
    service_.set_time(now_ns_);
    timers_.run(now_ns_);
    service_.advance(now_ns_);
  }

  void open(uint32_t place) {
    ids_[place] = ++last_id_;
    sessions_.sessions.emplace(last_id_, FakeSession{});
  }

  void end(SessionId id) {
    sessions_.sessions.erase(id);
    service_.end_session(id);
  }

  void expect_nothing_left() {
    const Ledger& ledger = store_.ledger();
    OBJ_CHECK(ledger.unsealed.objects == 0);
    OBJ_CHECK(ledger.withdrawn.objects == 0);
    OBJ_CHECK(service_.parts().admission.waiting() == 0);
    OBJ_CHECK(service_.gets().calls().requests() == 0);
    OBJ_CHECK(service_.gets().watch().size() == 0);
    OBJ_CHECK(store_.inventory().recount() == ledger);
    store_.check_invariants();
  }

  FuzzInput input_;
  FakeSessions sessions_;
  std::vector<Line> segment_;
  ObjectTable table_;
  std::vector<std::byte> arena_;
  std::vector<std::byte> staging_;
  std::vector<std::byte> options_;
  TimerQueue timers_;
  FakeWorkers workers_;
  ObjectStore store_;
  Admission admission_;
  NodeParts parts_;
  Dispatcher service_;
  BufferTable buffers_;
  RangeService ranges_{sessions_, buffers_, parts_};
  FakeTierDisk disk_;
  FakeTier tier_{disk_};
  std::optional<Storage> storage_;
  std::optional<IdleCluster> cluster_;
  Lifetimes lifetimes_{parts_};
  std::set<ObjectId> named_;  // by the requests so far
  uint64_t now_ns_ = 1'000'000'000;
  SessionId ids_[kSessions] = {};
  SessionId last_id_ = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  testing::FLAGS_gtest_break_on_failure = true;  // of the fake disk
  Play({data, size_bytes}).run();
  return 0;
}
