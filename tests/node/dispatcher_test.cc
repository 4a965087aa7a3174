// SPDX-License-Identifier: Apache-2.0
// tests/node/dispatcher_test.cc -- what clients are answered, with a fake clock and fake
// sessions.
//
// The store, the table and the admission queue are real, over a small arena; the test is the client
// and the clock.
#include "node/wiring/dispatcher.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "directory/location.hh"
#include "node/scope/lifetimes.hh"
#include "store/object_table.hh"
#include "store/shared/pin_cell.hh"
#include "tests/base/fake_workers.hh"
#include "tests/node/fake_tier.hh"
#include "tests/node/idle_cluster.hh"

namespace obj::dispatcher_test {
namespace {

using session::Completion;
using session::Outcome;

constexpr uint64_t kArenaBytes = 64 * 1024;
constexpr uint64_t kMs = 1'000'000;

// Keeps what is answered; its pins are what tests put there or the service sets.
class FakeSessions : public Readers, public Answers {
 public:
  void collect_pins(std::vector<HeldPin>& out) override {
    for (const auto& [cell, pin] : pins) out.push_back(pin);
  }
  void collect_touches(std::vector<uint32_t>& out) override {
    out.insert(out.end(), touches.begin(), touches.end());
    touches.clear();
  }
  void want_releases(bool wanted) override { releases_wanted = wanted; }

  void complete(SessionId session, const Completion& completion,
                const std::string& detail) override {
    answers.push_back({session, completion, detail});
  }
  void set_pin(SessionId session, uint32_t pin_cell, ObjectRef ref) override {
    pins[{session, pin_cell}] = {make_pin(ref.slot, ref.generation), session};
  }
  std::string describe(SessionId session) const override {
    return "pid " + std::to_string(100 + session);
  }
  int32_t pid(SessionId session) const override {
    return session == 0 ? 0 : 100 + static_cast<int32_t>(session);
  }

  struct Answer {
    SessionId session;
    Completion completion;
    std::string detail;
  };
  std::deque<Answer> answers;
  std::map<std::pair<SessionId, uint32_t>, HeldPin> pins;
  std::vector<uint32_t> touches;  // slots that clients read without a word
  bool releases_wanted = false;
};

class DispatcherTest : public ::testing::Test {
 protected:
  explicit DispatcherTest(uint32_t slot_count = 64, uint64_t arena_bytes = kArenaBytes)
      : table_(ObjectTable::create(
                   {.slot_count = slot_count, .incarnation = 1, .arena_bytes = arena_bytes})
                   .value()),
        arena_(arena_bytes),
        staging_(session::kStagingBlockBytes),
        store_(table_, arena_bytes, sessions_),
        admission_(store_),
        parts_(store_, admission_, sessions_, arena_, timers_, workers_),
        service_(parts_, sessions_) {
    parts_.lifetimes = &lifetimes_;
  }

  void step() {
    service_.set_time(now_ns_);
    timers_.run(now_ns_);
    service_.advance(now_ns_);
    if (!storage_) return;
    storage_->step(now_ns_);
    service_.advance(now_ns_);
  }
  uint64_t next_deadline_ns() {
    service_.set_alarm();
    return timers_.next_ns();
  }
  void ask(SessionId session, uint32_t tag, const Operation& operation, bool read_only = false) {
    service_.handle({session, read_only, staging_}, tag, operation, now_ns_);
    step();
  }
  void pass(uint64_t ns) {
    now_ns_ += ns;
    step();
  }

  // The oldest answer, which must be for this session and tag.
  FakeSessions::Answer answer(SessionId session, uint32_t tag) {
    EXPECT_FALSE(sessions_.answers.empty()) << "no answer for tag " << tag;
    if (sessions_.answers.empty()) return {};
    const auto first = sessions_.answers.front();
    sessions_.answers.pop_front();
    EXPECT_EQ(first.session, session);
    EXPECT_EQ(first.completion.tag, tag);
    return first;
  }
  Outcome outcome(SessionId session, uint32_t tag) {
    return answer(session, tag).completion.outcome;
  }
  bool silent() const { return sessions_.answers.empty(); }

  static ObjectId id_of(uint8_t n) {
    ObjectId id;
    id.bytes[0] = n;
    return id;
  }
  static CreateSpec cache_spec(const ObjectId& id, uint64_t data_bytes,
                               CopyRole role = CopyRole::kPrimary) {
    CreateSpec spec{id, data_bytes, 0, 9, role};
    spec.attributes = AttributesRef({.retention = Retention::kCache});
    return spec;
  }
  // A cache object, so that it makes way once nobody holds it.
  void put(uint8_t id, uint64_t data_bytes) {
    const auto created = store_.create(cache_spec(id_of(id), data_bytes));
    ASSERT_TRUE(created.has_value());
    ASSERT_TRUE(store_.seal(created->ref, 9).has_value());
  }
  // Views object `id` in session 8, cell `id`.
  void view(uint8_t id) {
    ask(8, id, op::Get{id_of(id), 0, id});
    ASSERT_EQ(outcome(8, id), Outcome::kOk);
  }

  void start_storage() {
    tier_.attach(storage_.emplace(parts_, tier_, StorageOptions{}));
    parts_.attach(*storage_);
  }
  // A record of an object that is not in memory turns up.
  void add_record(const ObjectId& id, uint64_t data_bytes) {
    const uint64_t offset = disk_.next_offset++;
    FakeTierDisk::Record& record = disk_.records[offset];
    record.copy = {.id = id, .origin = 1, .data_bytes = data_bytes, .version = 1};
    record.payload.resize(transfer_bytes(data_bytes, 0));
    storage_->on_found({record.copy, {0, 0, offset, record.payload.size()}});
  }
  bool is_restoring(const ObjectId& id) const { return storage_->restorer().is_wanted(id); }
  void finish_restores() {
    do {
      step();
    } while (tier_.complete() > 0);
  }

  FakeSessions sessions_;
  ObjectTable table_;
  std::vector<std::byte> arena_;
  std::vector<std::byte> staging_;
  ObjectStore store_;
  Admission admission_;
  TimerQueue timers_;
  FakeWorkers workers_;
  NodeParts parts_;
  Dispatcher service_;
  Lifetimes lifetimes_{parts_};
  FakeTierDisk disk_;
  FakeTier tier_{disk_};
  std::optional<Storage> storage_;
  uint64_t now_ns_ = 1'000 * kMs;
};

TEST_F(DispatcherTest, puts_inline_bytes_where_it_says) {
  std::memcpy(staging_.data(), "hello", 5);
  std::memcpy(staging_.data() + 8, "meta", 4);
  ask(1, 3, op::PutInline{id_of(1), 5, 4, 0});
  const auto sealed = answer(1, 3).completion;
  ASSERT_EQ(sealed.outcome, Outcome::kOk);
  EXPECT_EQ(std::memcmp(arena_.data() + sealed.offset, "hello", 5), 0);
  EXPECT_EQ(std::memcmp(arena_.data() + sealed.offset + 8, "meta", 4), 0);
  EXPECT_TRUE(store_.find_sealed(id_of(1)).has_value());
}

TEST_F(DispatcherTest, answers_a_get_that_waits_when_the_object_is_sealed_and_pins_it_first) {
  ask(2, 7, op::Get{id_of(1), -1, 5});
  EXPECT_TRUE(silent());
  ask(1, 1, op::Create{id_of(1), 100, 0, 0});
  const auto created = answer(1, 1).completion;
  EXPECT_TRUE(silent());  // not sealed: the get goes on waiting
  ask(1, 2, op::Seal{{created.slot, created.generation}});
  const auto got = answer(2, 7).completion;
  EXPECT_EQ(got.outcome, Outcome::kOk);
  EXPECT_EQ(got.offset, created.offset);
  EXPECT_EQ((sessions_.pins[{2, 5}].word), make_pin(created.slot, created.generation));
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
}

TEST_F(DispatcherTest, tells_absent_from_late_when_a_get_runs_out_of_time) {
  ask(1, 1, op::Create{id_of(1), 100, 0, 0});
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  ask(2, 1, op::Get{id_of(1), 5, 0});
  ask(2, 2, op::Get{id_of(2), 5, 1});
  pass(5 * kMs - 1);
  EXPECT_TRUE(silent());
  EXPECT_EQ(next_deadline_ns(), now_ns_ + 1);
  pass(1);
  EXPECT_EQ(outcome(2, 1), Outcome::kTimeout);
  EXPECT_EQ(outcome(2, 2), Outcome::kNotFound);
}

TEST_F(DispatcherTest, answers_a_timeout_of_zero_at_once) {
  ask(1, 1, op::Get{id_of(1), 0, 0});
  EXPECT_EQ(outcome(1, 1), Outcome::kNotFound);
  ask(1, 2, op::Wait{id_of(1), 0});
  EXPECT_EQ(outcome(1, 2), Outcome::kNotFound);
}

TEST_F(DispatcherTest, grants_a_waiting_create_when_a_view_is_released) {
  put(1, kArenaBytes - 4096);
  view(1);
  ask(1, 1, op::Create{id_of(2), kArenaBytes - 8192, 0, 1000});
  EXPECT_TRUE(silent());
  EXPECT_TRUE(sessions_.releases_wanted);
  sessions_.pins.clear();
  service_.on_bell();
  pass(0);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  EXPECT_FALSE(sessions_.releases_wanted);
}

TEST_F(DispatcherTest, notices_a_release_without_a_bell_within_10_ms) {
  put(1, kArenaBytes - 4096);
  view(1);
  ask(1, 1, op::Create{id_of(2), kArenaBytes - 8192, 0, -1});
  sessions_.pins.clear();
  EXPECT_LE(next_deadline_ns(), now_ns_ + 10 * kMs);
  pass(10 * kMs);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
}

TEST_F(DispatcherTest, names_who_holds_the_memory_when_a_create_runs_out_of_time) {
  put(1, kArenaBytes - 4096);
  view(1);
  ask(1, 1, op::Create{id_of(2), kArenaBytes - 8192, 0, 20});
  pass(20 * kMs);
  const auto failed = answer(1, 1);
  EXPECT_EQ(failed.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_NE(failed.detail.find("60 KiB in 1 viewed by pid 108"), std::string::npos)
      << failed.detail;
  EXPECT_FALSE(sessions_.releases_wanted);
  EXPECT_EQ(next_deadline_ns(), kForeverNs);
}

TEST_F(DispatcherTest, keeps_creates_in_order_and_sends_small_puts_behind_them) {
  put(1, kArenaBytes - 4096);
  view(1);
  ask(1, 1, op::Create{id_of(2), kArenaBytes - 8192, 0, -1});
  ask(1, 2, op::Create{id_of(3), 64, 0, -1});  // would fit
  EXPECT_TRUE(silent());
  ask(1, 3, op::PutInline{id_of(4), 10, 0, 0});
  EXPECT_EQ(outcome(1, 3), Outcome::kNoRoom);
  sessions_.pins.clear();
  service_.on_bell();
  pass(0);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
}

TEST_F(DispatcherTest, ends_what_a_session_waited_for_when_it_goes) {
  put(1, kArenaBytes - 4096);
  view(1);
  ask(1, 1, op::Create{id_of(2), kArenaBytes - 8192, 0, -1});
  ask(1, 2, op::Get{id_of(5), -1, 0});
  service_.end_session(1);
  EXPECT_EQ(service_.parts().admission.waiting(), 0u);
  EXPECT_EQ(service_.gets().calls().requests(), 0u);
  sessions_.pins.clear();
  service_.on_bell();
  pass(100 * kMs);
  EXPECT_TRUE(silent());
}

TEST_F(DispatcherTest, cancels_waiting_operations_and_ignores_cancels_of_others) {
  ask(1, 2, op::Get{id_of(5), -1, 0});
  ask(1, 0, op::Cancel{2});
  EXPECT_EQ(outcome(1, 2), Outcome::kCancelled);
  ask(1, 0, op::Cancel{2});
  EXPECT_TRUE(silent());
}

TEST_F(DispatcherTest, refuses_writes_of_read_only_sessions) {
  put(1, 10);
  uint32_t tag = 0;
  for (const Operation& operation :
       {Operation(op::Create{id_of(2), 1, 0, 0}), Operation(op::PutInline{id_of(2), 1, 0, 0}),
        Operation(op::Delete{id_of(1)}), Operation(op::Pin{id_of(1), "me"}),
        Operation(op::Unpin{id_of(1), "me"})}) {
    ask(1, tag, operation, true);
    EXPECT_EQ(outcome(1, tag), Outcome::kReadOnly) << tag;
    tag++;
  }
  ask(1, tag, op::Get{id_of(1), 0, 0}, true);
  EXPECT_EQ(outcome(1, tag), Outcome::kOk);
}

TEST_F(DispatcherTest, refuses_to_seal_or_abort_what_another_creates) {
  ask(1, 1, op::Create{id_of(1), 10, 0, 0});
  const auto created = answer(1, 1).completion;
  const ObjectRef ref{created.slot, created.generation};
  ask(2, 1, op::Seal{ref});
  EXPECT_EQ(outcome(2, 1), Outcome::kNotOwner);
  ask(2, 2, op::Abort{ref});
  EXPECT_EQ(outcome(2, 2), Outcome::kNotOwner);
  ask(1, 2, op::Seal{{63, 12345}});
  EXPECT_EQ(outcome(1, 2), Outcome::kNotFound);
  ask(1, 3, op::Seal{{UINT32_MAX, 1}});
  EXPECT_EQ(outcome(1, 3), Outcome::kNotFound);
  ask(1, 4, op::Abort{ref});
  EXPECT_EQ(outcome(1, 4), Outcome::kOk);
  ask(1, 5, op::Abort{ref});
  EXPECT_EQ(outcome(1, 5), Outcome::kNotFound);
}

TEST_F(DispatcherTest, refuses_duplicates_and_what_can_never_fit) {
  put(1, 10);
  ask(1, 1, op::Create{id_of(1), 10, 0, -1});
  EXPECT_EQ(outcome(1, 1), Outcome::kExists);
  ask(1, 2, op::Create{id_of(2), kArenaBytes + 1, 0, -1});
  const auto too_large = answer(1, 2);
  EXPECT_EQ(too_large.completion.outcome, Outcome::kTooLarge);
  EXPECT_NE(too_large.detail.find("object_store_memory"), std::string::npos) << too_large.detail;
  ask(1, 3, op::Create{id_of(2), UINT64_MAX - 3, UINT32_MAX, -1});
  EXPECT_EQ(outcome(1, 3), Outcome::kTooLarge);
}

TEST_F(DispatcherTest, describes_an_object_with_its_pins) {
  put(1, 10);
  view(1);
  ask(1, 1, op::Pin{id_of(1), "job-7"});
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  ask(1, 2, op::Stat{id_of(1)});
  const auto stat = answer(1, 2).completion;
  EXPECT_EQ(stat.views, 1u);
  EXPECT_EQ(stat.owner_pins, 1u);
  EXPECT_EQ(stat.data_bytes, 10u);
  EXPECT_EQ(stat.creator_pid, 0);
  ask(1, 3, op::Unpin{id_of(1), "another"});
  EXPECT_EQ(outcome(1, 3), Outcome::kNotOwner);
  ask(1, 4, op::Stat{id_of(9)});
  EXPECT_EQ(outcome(1, 4), Outcome::kNotFound);
}

TEST_F(DispatcherTest, pins_what_is_in_storage_in_the_turn_in_which_it_arrives) {
  start_storage();
  add_record(id_of(1), 100);
  ask(1, 1, op::Unpin{id_of(1), "job-7"});
  EXPECT_EQ(outcome(1, 1), Outcome::kNotOwner);
  ask(1, 2, op::Pin{id_of(1), "job-7", 1000});
  EXPECT_TRUE(silent());
  EXPECT_TRUE(is_restoring(id_of(1)));

  finish_restores();
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
  EXPECT_EQ(store_.ledger().owner_pinned.objects, 1u);
  ask(1, 3, op::Unpin{id_of(1), "job-7"});
  EXPECT_EQ(outcome(1, 3), Outcome::kOk);
}

TEST_F(DispatcherTest, a_restore_that_waits_for_memory_has_the_deadline_of_its_pin) {
  put(2, kArenaBytes);
  view(2);
  start_storage();
  add_record(id_of(1), 100);
  ask(1, 1, op::Pin{id_of(1), "job-7", 1000});
  EXPECT_TRUE(is_restoring(id_of(1)));
  EXPECT_EQ(storage_->restorer().next_deadline_ns(), now_ns_ + 1000 * kMs);
}

TEST_F(DispatcherTest, a_get_that_waits_has_what_turns_up_in_storage) {
  start_storage();
  ask(1, 1, op::Get{id_of(1), 1000, 0});
  EXPECT_FALSE(is_restoring(id_of(1)));
  add_record(id_of(1), 100);
  pass(0);
  EXPECT_TRUE(is_restoring(id_of(1)));
}

TEST_F(DispatcherTest, a_call_that_needs_unresponsive_storage_gives_way_to_others) {
  start_storage();
  add_record(id_of(1), kArenaBytes);
  add_record(id_of(2), kArenaBytes);
  ask(1, 1, op::Get{id_of(1), -1, 0});
  ask(2, 1, op::Get{id_of(2), -1, 0});
  pass(200 * kMs);
  EXPECT_FALSE(is_restoring(id_of(2)));
  tier_.silent_offset = storage_->find(id_of(1))->place.offset;
  pass(200 * kMs);
  EXPECT_TRUE(is_restoring(id_of(2)));
}

TEST_F(DispatcherTest, pins_nothing_that_storage_does_not_bring_in_time) {
  start_storage();
  add_record(id_of(1), 100);
  ask(1, 1, op::Pin{id_of(1), "late", 20});
  ask(1, 2, op::Pin{id_of(1), "cancelled", -1});
  ask(2, 3, op::Pin{id_of(1), "gone", -1});
  pass(20 * kMs);
  EXPECT_EQ(outcome(1, 1), Outcome::kTimeout);
  ask(1, 9, op::Cancel{2});
  EXPECT_EQ(outcome(1, 2), Outcome::kCancelled);
  service_.end_session(2);

  finish_restores();
  EXPECT_TRUE(silent());
  EXPECT_EQ(store_.ledger().owner_pinned.objects, 0u);
}

TEST_F(DispatcherTest, gives_a_deleted_objects_memory_back_when_its_last_view_goes) {
  put(1, 4096);
  view(1);
  ask(1, 1, op::Delete{id_of(1)});
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  EXPECT_EQ(store_.ledger().withdrawn.objects, 1u);
  EXPECT_FALSE(sessions_.releases_wanted);  // it would slow down the releases of all clients
  ask(1, 2, op::Get{id_of(1), 0, 9});
  EXPECT_EQ(outcome(1, 2), Outcome::kNotFound);
  put(1, 100);  // the id is free at once
  pass(10 * kMs);
  EXPECT_EQ(store_.ledger().withdrawn.objects, 1u);
  sessions_.pins.clear();
  EXPECT_LE(next_deadline_ns(), now_ns_ + 10 * kMs);
  pass(10 * kMs);
  EXPECT_EQ(store_.ledger().withdrawn.objects, 0u);
  EXPECT_EQ(store_.ledger().sealed.objects, 1u);
  EXPECT_EQ(next_deadline_ns(), kForeverNs);
}

TEST_F(DispatcherTest, gives_a_deleted_objects_memory_to_a_create_that_cannot_wait) {
  put(1, kArenaBytes - 4096);
  put(2, 64);
  view(1);
  ask(1, 1, op::Delete{id_of(1)});
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  sessions_.pins.clear();
  ask(1, 2, op::Create{id_of(3), kArenaBytes - 8192, 0, 0});
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
  EXPECT_TRUE(store_.find_sealed(id_of(2)));  // nothing was evicted for it
}

// Each look reads every pin cell of every client: a client that asks for many must not hold up the
// others.
TEST_F(DispatcherTest, looks_at_the_pins_once_for_all_deletes_and_once_for_all_stats_of_a_turn) {
  for (uint8_t id = 1; id <= 40; id++) put(id, 64);
  const uint64_t scans = store_.counters().pin_scans;
  for (uint8_t id = 1; id <= 20; id++) {
    service_.handle({1, false, staging_}, id, op::Delete{id_of(id)}, now_ns_);
    service_.handle({2, false, staging_}, id, op::Stat{id_of(static_cast<uint8_t>(id + 20))},
                    now_ns_);
  }
  pass(0);
  EXPECT_LE(store_.counters().pin_scans, scans + 2);
  EXPECT_EQ(sessions_.answers.size(), 40u);
  for (const auto& answer : sessions_.answers) {
    EXPECT_EQ(answer.completion.outcome, Outcome::kOk);
  }
  EXPECT_EQ(store_.ledger().sealed.objects, 20u);
  EXPECT_EQ(store_.ledger().withdrawn.objects, 0u);
}

TEST_F(DispatcherTest, counts_a_view_that_is_older_than_the_stat_whoever_asked_before) {
  put(1, 10);
  service_.handle({1, false, staging_}, 1, op::Stat{id_of(1)}, now_ns_);
  sessions_.set_pin(2, 0, store_.find_sealed(id_of(1))->ref);  // on the hit path
  service_.handle({2, false, staging_}, 1, op::Stat{id_of(1)}, now_ns_);
  pass(0);
  ASSERT_EQ(sessions_.answers.size(), 2u);
  EXPECT_EQ(sessions_.answers.back().session, 2u);
  EXPECT_EQ(sessions_.answers.back().completion.views, 1u);
}

TEST_F(DispatcherTest, gives_a_create_the_memory_that_was_deleted_in_the_same_turn) {
  put(1, kArenaBytes / 2);
  put(2, kArenaBytes / 2);
  service_.handle({1, false, staging_}, 1, op::Delete{id_of(2)}, now_ns_);
  service_.handle({1, false, staging_}, 2, op::Create{id_of(3), kArenaBytes / 2, 0, 0}, now_ns_);
  pass(0);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
  EXPECT_TRUE(store_.find_sealed(id_of(1)).has_value()) << "evicted in vain";
}

// Each object fills the arena, so each put evicts the object before it.
class EvictedTest : public DispatcherTest {
 protected:
  static ObjectId numbered(uint64_t number) {
    ObjectId id;
    std::memcpy(id.bytes.data(), &number, sizeof number);
    return id;
  }
  void put_next(CopyRole role = CopyRole::kPrimary) {
    const ObjectRef ref =
        store_.create(cache_spec(numbered(++last_), kArenaBytes, role)).value().ref;
    ASSERT_TRUE(store_.seal(ref, 9).has_value());
  }
  std::string why_missing(uint64_t number) {
    ask(1, 1, op::Get{numbered(number), 0, 0});
    const auto missing = answer(1, 1);
    EXPECT_EQ(missing.completion.outcome, Outcome::kNotFound);
    return missing.detail;
  }

  uint64_t last_ = 0;
};

TEST_F(EvictedTest, a_get_says_when_the_object_was_evicted_until_it_is_deleted) {
  pass(0);
  put_next();
  put_next();
  pass(3000 * kMs);
  EXPECT_TRUE(why_missing(1).starts_with("this node evicted it 3 s ago"));
  EXPECT_EQ(why_missing(7), "");
  ask(1, 2, op::Delete{numbered(1)});
  EXPECT_EQ(outcome(1, 2), Outcome::kOk);
  EXPECT_EQ(why_missing(1), "");
}

TEST_F(EvictedTest, the_eviction_of_a_secondary_copy_is_no_loss) {
  put_next(CopyRole::kSecondary);
  put_next();
  EXPECT_EQ(why_missing(1), "");
}

TEST_F(EvictedTest, only_the_last_evictions_are_remembered) {
  constexpr uint64_t kKept = EvictionLog::kEntriesMax;
  // The third round rebuilds the index.
  for (const uint64_t puts : {kKept + 2, uint64_t{5}, kKept}) {
    for (uint64_t i = 0; i < puts; i++) put_next();
    EXPECT_NE(why_missing(last_ - 1), "");
    EXPECT_NE(why_missing(last_ - kKept), "");
    EXPECT_EQ(why_missing(last_ - kKept - 1), "");
  }
}

// Calls for objects of other nodes. A get's tag is also its object's number.
class RemoteCalls : public DispatcherTest {
 protected:
  using Numbers = std::vector<uint8_t>;
  using Tags = std::vector<uint32_t>;

  void multi_get(SessionId session, const std::vector<uint8_t>& ids) {
    for (const uint8_t id : ids) {
      service_.handle({session, false, staging_}, id, op::Get{id_of(id), -1, id, id != ids.back()},
                      now_ns_);
    }
  }
  void cancel(SessionId session, uint8_t tag) {
    ask(session, 0, op::Cancel{tag});
    EXPECT_EQ(outcome(session, tag), Outcome::kCancelled);
  }
  void locate(uint8_t id, uint64_t bytes = 128) { cluster_.locate(id_of(id), bytes, now_ns_); }
  void pull(uint8_t id) {
    put(id, 128);
    cluster_.arrive(id_of(id));
    service_.gets().on_sealed(store_.look_up(id_of(id))->placement);
  }
  template <class Predicate>
  static Numbers objects_for_which(Predicate holds) {
    Numbers numbers;
    for (uint8_t id = 1; id <= 20; id++) {
      if (holds(id_of(id))) numbers.push_back(id);
    }
    return numbers;
  }
  Numbers wanted() {
    return objects_for_which([this](const ObjectId& id) { return cluster_.is_wanted(id); });
  }
  Numbers claimed() {
    return objects_for_which([this](const ObjectId& id) { return cluster_.is_claimed(id); });
  }
  // Fails the object, and returns the requests that this answers.
  Tags fail(uint8_t id) {
    cluster_.fail(id_of(id));
    pass(0);
    Tags tags;
    for (const auto& each : std::exchange(sessions_.answers, {})) {
      EXPECT_EQ(each.completion.outcome, Outcome::kUnavailable);
      tags.push_back(each.completion.tag);
    }
    return tags;
  }

  IdleCluster cluster_{parts_, now_ns_};
};

TEST_F(RemoteCalls, an_object_is_wanted_until_its_last_request_leaves) {
  multi_get(1, {10, 11});
  multi_get(2, {10});
  cancel(1, 10);
  EXPECT_EQ(wanted(), (Numbers{10, 11}));
  cancel(1, 11);
  cancel(2, 10);
  EXPECT_EQ(wanted(), Numbers{});
}

TEST_F(RemoteCalls, a_session_that_ends_cancels_only_its_own) {
  multi_get(1, {10, 11});
  multi_get(2, {10});
  multi_get(1, {12});
  service_.end_session(1);
  EXPECT_EQ(wanted(), Numbers{10});
  EXPECT_EQ(fail(10), Tags{10});
}

TEST_F(RemoteCalls, a_call_is_answered_as_a_whole) {
  multi_get(1, {10, 11, 12});
  EXPECT_EQ(fail(10), Tags{});
  EXPECT_EQ(fail(12), Tags{});
  EXPECT_EQ(fail(11), (Tags{10, 11, 12}));
}

TEST_F(RemoteCalls, a_reused_tag_has_nothing_to_do_with_its_former_call) {
  multi_get(1, {10, 11});
  cancel(1, 10);
  multi_get(1, {10});
  EXPECT_EQ(fail(11), Tags{11});
  EXPECT_EQ(fail(10), Tags{10});
}

TEST_F(RemoteCalls, an_arrival_that_only_the_cluster_saw_is_looked_for_and_wanted_again_if_gone) {
  multi_get(1, {10, 11});
  put(10, 100);
  cluster_.arrive(id_of(10));
  cluster_.arrive(id_of(11));
  pass(0);
  EXPECT_TRUE(silent());
  EXPECT_EQ(wanted(), Numbers{11});
  pull(11);
  EXPECT_EQ(outcome(1, 10), Outcome::kOk);
  EXPECT_EQ(outcome(1, 11), Outcome::kOk);
}

TEST_F(RemoteCalls, pulls_once_all_sizes_are_known_and_fit_beside_admitted_calls) {
  multi_get(1, {10, 11});
  multi_get(2, {12});
  locate(10, kArenaBytes / 2);
  EXPECT_FALSE(cluster_.is_pulling(id_of(10)));
  locate(11, kArenaBytes / 2);
  locate(12, kArenaBytes / 2);
  multi_get(3, {11});
  pass(kMs);
  EXPECT_TRUE(cluster_.is_pulling(id_of(10)));
  EXPECT_FALSE(cluster_.is_pulling(id_of(12)));
  EXPECT_EQ(service_.gets().admission().waiting(), 1U) << "a shared object counts once";
  service_.end_session(1);
  pass(kMs);
  EXPECT_TRUE(cluster_.is_pulling(id_of(12)));
}

TEST_F(RemoteCalls, a_wait_that_shares_a_pull_takes_no_room_until_the_other_call_has_left) {
  ask(1, 1, op::Wait{id_of(1), -1});
  locate(1, kArenaBytes / 4 * 3);
  ask(2, 1, op::Wait{id_of(1), -1});
  pass(2000 * kMs);
  ask(3, 1, op::Wait{id_of(2), -1});
  locate(2);
  EXPECT_TRUE(cluster_.is_pulling(id_of(2)));
  service_.end_session(1);
  pass(0);
  EXPECT_TRUE(cluster_.is_pulling(id_of(1)));
  multi_get(4, {3});
  locate(3, kArenaBytes / 2);
  EXPECT_FALSE(cluster_.is_pulling(id_of(1))) << "the get needs its room";
}

TEST_F(RemoteCalls, prefetches_of_two_clients_keep_their_own_deadlines) {
  // One client's requests end amid a call.
  service_.handle({1, false, staging_}, 1, op::Prefetch{id_of(1), 20, true}, now_ns_);
  ask(2, 1, op::Prefetch{id_of(2), -1, false});
  pass(0);
  EXPECT_EQ(wanted(), (Numbers{1, 2}));
  pass(20 * kMs);
  EXPECT_EQ(wanted(), Numbers{2});
}

TEST_F(RemoteCalls, a_transfer_goes_on_for_a_second_after_its_get_timed_out) {
  ask(1, 1, op::Get{id_of(1), 20, 0, false});
  locate(1);
  pass(20 * kMs);
  EXPECT_EQ(outcome(1, 1), Outcome::kTimeout);
  EXPECT_TRUE(cluster_.is_pulling(id_of(1)));
  ask(1, 2, op::Get{id_of(1), 20, 0, false});
  pass(1000 * kMs);
  EXPECT_TRUE(cluster_.is_pulling(id_of(1)));
  EXPECT_EQ(wanted(), Numbers{1});
  pass(1000 * kMs);
  EXPECT_EQ(wanted(), Numbers{});
}

TEST_F(RemoteCalls, a_transfer_goes_on_after_a_cancelled_wait_but_not_after_a_cancelled_get) {
  ask(1, 1, op::Wait{id_of(1), 300});
  ask(1, 2, op::Get{id_of(2), 300, 0, false});
  locate(1);
  locate(2);
  cancel(1, 1);
  cancel(1, 2);
  EXPECT_TRUE(cluster_.is_pulling(id_of(1)));
  EXPECT_EQ(wanted(), Numbers{1});
  pass(300 * kMs);
  EXPECT_EQ(wanted(), Numbers{});
}

TEST_F(RemoteCalls, only_the_object_that_exceeds_the_arena_fails_of_waits_prefetches_and_replicas) {
  ask(1, 1, op::Prefetch{id_of(1), -1, true});
  ask(1, 1, op::Prefetch{id_of(2), -1, false});
  sessions_.answers.clear();
  ask(1, 2, op::Wait{id_of(1), -1});
  Replication& replication = cluster_.objects().replication;
  replication.keeper().on_order(
      replication::Order{id_of(1), 1, 1, replication::Action::kKeepForPut});
  EXPECT_TRUE(replication.keeper().is_fetching());
  pass(0);
  locate(1, 2 * kArenaBytes);
  locate(2);
  EXPECT_EQ(outcome(1, 2), Outcome::kTooLarge);
  EXPECT_FALSE(replication.keeper().is_fetching());
  ASSERT_EQ(replication.outbox().size(), 1U);
  const auto& ended = std::get<replication::OrderEnded>(replication.outbox().front());
  EXPECT_EQ(ended.id, id_of(1));
  EXPECT_EQ(ended.reply, replication::Reply::kNoRoom);
  EXPECT_EQ(wanted(), Numbers{2});
  EXPECT_TRUE(cluster_.is_pulling(id_of(2)));
}

TEST_F(RemoteCalls, what_waits_for_its_admission_is_claimed_and_a_prefetch_is_not) {
  multi_get(1, {1, 2});
  ask(2, 1, op::Prefetch{id_of(3), -1, false});
  locate(1);
  locate(3);
  pass(kMs);
  EXPECT_TRUE(claimed().empty());
  pass(2 * kMs);
  EXPECT_EQ(claimed(), Numbers{1});
  locate(2);
  pass(3 * kMs);
  EXPECT_EQ(claimed(), (Numbers{1, 2}));
}

TEST_F(RemoteCalls, small_objects_are_claimed_only_once_they_stop_arriving) {
  std::vector<uint8_t> ids;
  for (uint8_t id = 1; id <= 20; id++) ids.push_back(id);
  multi_get(1, ids);
  for (const uint8_t id : ids) locate(id);
  for (uint8_t id = 1; id <= 10; id++) {
    pull(id);
    pass(kMs);
  }
  EXPECT_TRUE(claimed().empty());
  for (int ms = 0; ms < 6; ms++) pass(kMs);
  EXPECT_EQ(claimed().size(), 10U);
}

TEST_F(RemoteCalls, a_single_read_is_claimed_only_after_it_has_failed) {
  multi_get(1, {1});
  locate(1);
  cluster_.run(now_ns_);
  pass(10 * kMs);
  EXPECT_TRUE(claimed().empty());
  // The read fails, since the directory does not say where its holder is.
  now_ns_ += directory::kQueryTimeoutNs;
  cluster_.run(now_ns_);
  pass(3 * kMs);
  EXPECT_EQ(claimed(), Numbers{1});
}

TEST_F(DispatcherTest, a_long_get_holds_its_objects_until_it_ends) {
  put(1, kArenaBytes);
  for (const uint8_t id : {uint8_t{1}, uint8_t{2}}) {
    ask(1, 1, op::CallAdd{7, id_of(id), 2});
    EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  }
  ask(1, 1, op::CallAdd{9, id_of(3), 2});
  EXPECT_EQ(outcome(1, 1), Outcome::kLimit);
  ask(1, 1, op::CallWait{7, 20});
  ask(1, 2, op::Get{id_of(1), 0, 0, false, 7, 0});
  EXPECT_EQ(outcome(1, 2), Outcome::kNotFound) << "it has not ended";
  pass(20 * kMs);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  ask(1, 1, op::Get{id_of(2), 0, 0, false, 7, 1});
  EXPECT_EQ(outcome(1, 1), Outcome::kNotFound);
  ask(1, 1, op::Get{id_of(2), 0, 0, false, 7, 2});
  EXPECT_EQ(outcome(1, 1), Outcome::kNotFound) << "there is no such member";
  ask(2, 1, op::Create{id_of(3), 64, 0, -1});
  EXPECT_TRUE(silent());
  service_.end_session(1);
  pass(0);
  EXPECT_EQ(outcome(2, 1), Outcome::kOk);
  EXPECT_EQ(store_.held(), Holding{});
}

// What clients name ahead of time: ids by the ten thousand.
class PrefetchTest : public DispatcherTest {
 protected:
  static constexpr size_t kWantedMax = directory::kSubscriptionsMax / 2;

  static ObjectId numbered(uint32_t number) {
    ObjectId id;
    std::memcpy(id.bytes.data(), &number, sizeof number);
    return id;
  }
  void prefetch(SessionId session, uint32_t first, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
      const op::Prefetch one{numbered(first + i), -1, i + 1 < count};
      service_.handle({session, false, staging_}, i, one, now_ns_);
      EXPECT_EQ(outcome(session, i), Outcome::kOk);
    }
    run_turns();
  }
  // Runs the turns in which the queue hands out its ids.
  void run_turns() {
    for (int turn = 0; turn < 1000 && next_deadline_ns() <= now_ns_ + 1; turn++) pass(1);
  }
  // How many of these objects are wanted.
  size_t wanted(uint32_t first, uint32_t count) const {
    size_t found = 0;
    for (uint32_t i = 0; i < count; i++) found += cluster_.is_wanted(numbered(first + i)) ? 1U : 0U;
    return found;
  }
  ObjectRef bring(uint32_t number, uint64_t bytes) {
    const auto created = store_.create({.id = numbered(number),
                                        .data_bytes = bytes,
                                        .metadata_bytes = 0,
                                        .creator = kPullSession,
                                        .role = CopyRole::kSecondary});
    const Placement copy = store_.seal(created.value().ref, kPullSession).value();
    cluster_.arrive(copy.id);
    service_.gets().on_sealed(copy);
    return copy.ref;
  }
  // Prefetches object 0, which nobody reads and which leaves later prefetches no turn.
  ObjectRef fill_window() {
    prefetch(1, 0, 1);
    cluster_.locate(numbered(0), kArenaBytes / 4 * 3, now_ns_);
    return bring(0, kArenaBytes / 4 * 3);
  }
  void read(ObjectRef copy) {
    sessions_.touches = {copy.slot};
    pass(10 * kMs);
  }

  IdleCluster cluster_{parts_, now_ns_};
};

TEST_F(PrefetchTest, wants_a_long_epoch_little_by_little_and_in_its_order) {
  prefetch(1, 0, 2 * kWantedMax);
  EXPECT_EQ(wanted(0, kWantedMax), kWantedMax);
  EXPECT_EQ(wanted(kWantedMax, kWantedMax), 0U);
  for (uint32_t number = 0; number < kWantedMax / 2; number++) cluster_.fail(numbered(number));
  run_turns();
  EXPECT_EQ(wanted(kWantedMax / 2, kWantedMax), kWantedMax);
  EXPECT_EQ(wanted(0, 2 * kWantedMax), kWantedMax);
}

TEST_F(PrefetchTest, clients_have_turns) {
  prefetch(1, 0, 2 * kWantedMax);
  prefetch(2, 1'000'000, 10);
  cluster_.fail(numbered(0));
  run_turns();
  EXPECT_TRUE(cluster_.is_wanted(numbered(1'000'000)));
}

// A get overtook the prefetch and was answered: nobody will read the object again.
TEST_F(PrefetchTest, what_a_get_brought_is_not_prefetched_again) {
  const ObjectRef unread = fill_window();
  prefetch(1, 1, 2);
  for (const uint32_t number : {1U, 2U}) cluster_.locate(numbered(number), 4096, now_ns_);
  EXPECT_FALSE(cluster_.is_pulling(numbered(1)));
  ask(1, 7, op::Get{numbered(1), -1, 0});
  bring(1, 4096);
  EXPECT_EQ(outcome(1, 7), Outcome::kOk);
  read(unread);
  EXPECT_EQ(store_.uses().unread_bytes(), 0U);
  EXPECT_TRUE(cluster_.is_pulling(numbered(2)));
}

// What the last epoch left behind is not what this one has read.
TEST_F(PrefetchTest, what_is_here_when_it_is_named_has_its_turn_and_is_fetched_if_it_has_left) {
  const ObjectRef unread = fill_window();
  const ObjectRef staying = bring(1, 4096);
  bring(2, 4096);
  prefetch(1, 1, 2);
  EXPECT_FALSE(store_.uses().is_unread(staying));
  store_.withdraw(numbered(2));
  read(unread);
  EXPECT_TRUE(store_.uses().is_unread(staying));
  EXPECT_TRUE(cluster_.is_wanted(numbered(2)));
}

// They take all that the directory lets this node ask for.
TEST_F(PrefetchTest, objects_that_never_come_make_way_for_others_in_the_end) {
  prefetch(1, 0, kWantedMax);
  prefetch(1, 1'000'000, 10);
  pass(ReadAhead::kUnreadTimeoutNs - 20 * kMs);
  EXPECT_EQ(wanted(0, kWantedMax), kWantedMax);
  EXPECT_EQ(wanted(1'000'000, 10), 0U);
  EXPECT_LE(next_deadline_ns(), now_ns_ + 10 * kMs);
  pass(20 * kMs);
  EXPECT_FALSE(cluster_.is_wanted(numbered(0)));
  EXPECT_GE(wanted(0, kWantedMax), kWantedMax - 4096);
  EXPECT_TRUE(cluster_.is_wanted(numbered(1'000'000)));
}

// A training run was killed; another one pauses.
TEST_F(PrefetchTest, what_is_left_of_a_client_that_ended_goes_when_nobody_reads_what_came) {
  fill_window();
  prefetch(1, 1, kWantedMax + 100);
  prefetch(2, 1'000'000, 50);
  service_.end_session(1);
  pass(ReadAhead::kUnreadTimeoutNs);
  EXPECT_EQ(store_.uses().unread_bytes(), 0u);
  run_turns();
  EXPECT_EQ(wanted(1 + kWantedMax, 100), 0U);
  EXPECT_EQ(wanted(1'000'000, 50), 50U);
}

TEST_F(PrefetchTest, what_storage_has_comes_as_fast_as_others_are_read) {
  parts_.cluster = nullptr;
  constexpr uint32_t kObjects = 64;
  constexpr uint64_t kBytes = 4096;
  start_storage();
  for (uint32_t i = 0; i < kObjects; i++) add_record(numbered(i), kBytes);
  prefetch(1, 0, kObjects);
  std::vector<uint32_t> read;
  for (uint32_t next = 0; next < kObjects; next++) {
    finish_restores();
    const auto reads = static_cast<uint64_t>(tier_.reads);
    EXPECT_LE(reads, next + kArenaBytes / kBytes * 3 / 4);
    EXPECT_GT(reads, next) << "its reader waits";
    const auto sight = store_.look_up(numbered(next));
    ASSERT_TRUE(sight.has_value()) << next << " was pushed out unread";
    sessions_.touches = {sight->placement.ref.slot};
    pass(10 * kMs);
  }
  EXPECT_EQ(store_.uses().unread_bytes(), 0u);
}

TEST_F(PrefetchTest, what_a_get_waits_for_in_storage_has_had_its_reader) {
  parts_.cluster = nullptr;
  start_storage();
  add_record(numbered(1), 4096);
  prefetch(1, 1, 1);
  ask(1, 7, op::Get{numbered(1), -1, 0});
  finish_restores();
  EXPECT_EQ(outcome(1, 7), Outcome::kOk);
  EXPECT_EQ(store_.uses().unread_bytes(), 0u);
}

// Full of small objects, more than one turn evicts.
class CrowdedServiceTest : public DispatcherTest {
 protected:
  static constexpr uint32_t kObjects = 4 * Admission::kEvictionsMax;
  CrowdedServiceTest() : DispatcherTest(2 * kObjects, uint64_t{kObjects} * 64) {
    for (uint32_t number = 1; number <= kObjects; number++) {
      ObjectId id;
      std::memcpy(id.bytes.data() + 8, &number, sizeof number);
      const ObjectRef ref = store_.create(cache_spec(id, 64)).value().ref;
      store_.seal(ref, 9).value();
    }
  }
};

TEST_F(CrowdedServiceTest, serves_others_while_it_makes_room_for_a_huge_object) {
  ask(1, 1, op::Create{id_of(1), uint64_t{kObjects} * 64, 0, 0});
  EXPECT_TRUE(silent());
  EXPECT_LE(next_deadline_ns(), now_ns_);  // not to sleep now
  ask(2, 7, op::Stat{id_of(2)});
  EXPECT_EQ(outcome(2, 7), Outcome::kNotFound);
  EXPECT_TRUE(silent());
  for (int turns = 0; turns < 10 && silent(); turns++) pass(0);
  EXPECT_EQ(outcome(1, 1), Outcome::kOk);
  EXPECT_GT(next_deadline_ns(), now_ns_);
}

TEST_F(CrowdedServiceTest, evicts_no_more_in_a_turn_for_many_creates_than_for_one) {
  constexpr uint8_t kCreates = 8;
  for (uint8_t tag = 1; tag <= kCreates; tag++) {
    const uint64_t bytes = uint64_t{kObjects} * 64 / kCreates;
    service_.handle({1, false, staging_}, tag, op::Create{id_of(tag), bytes, 0, -1}, now_ns_);
  }
  EXPECT_LE(store_.counters().evicted.objects, Admission::kEvictionsMax);
  for (int turns = 0; turns < 10; turns++) pass(kMs);
  for (uint8_t tag = 1; tag <= kCreates; tag++) EXPECT_EQ(outcome(1, tag), Outcome::kOk) << tag;
}

TEST_F(CrowdedServiceTest, forgets_the_huge_object_of_a_session_that_ends) {
  ask(1, 1, op::Create{id_of(1), uint64_t{kObjects} * 64, 0, -1});
  EXPECT_TRUE(silent());
  service_.end_session(1);
  pass(0);
  EXPECT_TRUE(silent());
  EXPECT_GT(next_deadline_ns(), now_ns_);
  const uint64_t evicted = store_.counters().evicted.objects;
  pass(kMs);
  EXPECT_EQ(store_.counters().evicted.objects, evicted);
}

}  // namespace
}  // namespace obj::dispatcher_test
