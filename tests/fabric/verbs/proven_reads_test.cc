// SPDX-License-Identifier: Apache-2.0
// Reads that include their check, on a fake device that reorders whatever no fence holds back.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "tests/fabric/verbs/fake_node.hh"
#include "tests/seed.hh"

namespace obj::verbs::proven_reads_test {

using namespace fake_node;

constexpr uint32_t kObjectBytes = 2000;

// A reader with all lanes up to an owner.
struct TwoNodes {
  explicit TwoNodes(const FakeWire& devices = {}, uint32_t checks_max = 1024)
      : wire(devices), reader(wire, kReader, {}, checks_max) {
    wire.random.seed(test_seed());
    reader.messages.know("owner:1", owner.messages);
    reader.transport().connect(kOwner, "owner:1");
    EXPECT_TRUE(run_until([&] { return reader.reads->reader().paths().front().lanes_up == 3; }));
  }

  bool run_until(const std::function<bool()>& done, int turns = 20'000) {
    for (int i = 0; i < turns && !done(); i++) {
      now_ns += kMs;
      reader.turn(now_ns);
      owner.turn(now_ns);
    }
    return done();
  }
  bool completes(size_t count) {
    return run_until([&] { return reader.completions.done() == count; });
  }
  // All of an object at the start of the owner's arena.
  ReadOrder order(ReadCookie cookie, ObjectRef ref, const ObjectId& id = {}) {
    return {.cookie = cookie,
            .copy = {kOwner, id, ref.slot, ref.generation},
            .size_bytes = kObjectBytes,
            .destination = destination(cookie).data(),
            .data_bytes = kObjectBytes};
  }
  std::span<std::byte> destination(ReadCookie cookie) {
    return (buffer.empty() ? reader.landing() : std::span(buffer))
        .subspan(cookie * kObjectBytes, kObjectBytes);
  }
  // From now on reads go to a registered buffer.
  void add_buffer() {
    buffer.resize(kObjectBytes * 16);
    reader.destinations().add(buffer, [] {});
  }
  void fill_extent(std::byte content) const {
    std::ranges::fill(owner.table.arena().first(kObjectBytes), content);
  }
  bool has_content(ReadCookie cookie, std::byte content) {
    return std::ranges::count(destination(cookie), content) == kObjectBytes;
  }
  // "proven", "unproven" or the error.
  std::string outcome(ReadCookie cookie) const {
    const Result<ReadProof>& result = reader.completions.reads.at(cookie);
    if (!result) return to_string(result.error().code);
    return *result == ReadProof::kSameGeneration ? "proven" : "unproven";
  }

  FakeWire wire;
  uint64_t now_ns = 0;
  std::vector<std::byte> buffer;
  FakeNode owner{wire, kOwner};
  FakeNode reader;
};

TEST(ProvenReads, are_stale_unless_the_slot_shows_all_that_the_order_says) {
  TwoNodes nodes;
  const ObjectRef ref = nodes.owner.table.add({}, 0, kObjectBytes);
  const std::vector<std::function<void(ReadOrder&)>> lies = {
      [](ReadOrder& order) { order.copy.generation++; },
      [](ReadOrder& order) { order.copy.slot++; },
      [](ReadOrder& order) { order.copy.id = object_id_from_name("other"); },
      [](ReadOrder& order) { order.copy.offset = 64; },
      [](ReadOrder& order) { order.object_offset = 1; },
      [](ReadOrder& order) { order.data_bytes = order.size_bytes = 100; },
      [](ReadOrder& order) { order.metadata_bytes = 1; }};
  for (ReadCookie i = 0; i < lies.size(); i++) {
    ReadOrder order = nodes.order(i, ref);
    lies[i](order);
    nodes.reader.transport().post_read(order);
  }
  ReadOrder range = nodes.order(lies.size(), ref);
  range.object_offset = kObjectBytes - 7;
  range.size_bytes = 7;
  nodes.reader.transport().post_read(range);
  ASSERT_TRUE(nodes.completes(lies.size() + 1));
  for (ReadCookie i = 0; i < lies.size(); i++) {
    EXPECT_EQ(nodes.outcome(i), to_string(ErrorCode::kStale)) << i;
  }
  EXPECT_EQ(nodes.outcome(range.cookie), "proven");
  EXPECT_EQ(range.destination[0], arena_byte(kObjectBytes - 7));
}

struct ReuseTally {
  uint32_t proven = 0;
  uint32_t proven_wrong = 0;
  uint32_t stale = 0;
};

// The owner gives the extent to another object between any two READs.
ReuseTally read_under_reuse(const FakeWire& devices, bool has_buffer = false) {
  constexpr ReadCookie kReads = 6;
  TwoNodes nodes(devices);
  if (has_buffer) nodes.add_buffer();
  ObjectRef ref = nodes.owner.table.add({}, 0, kObjectBytes);
  const auto content = [&] { return static_cast<std::byte>(ref.generation); };
  nodes.fill_extent(content());
  nodes.wire.after_work = [&] {
    if (!nodes.wire.happens(0.1)) return;
    nodes.owner.table.remove(ref);
    ref = nodes.owner.table.add({}, 0, kObjectBytes);
    nodes.fill_extent(content());
  };
  ReuseTally tally;
  for (int round = 0; round < 400; round++) {
    const std::byte expected = content();
    for (ReadCookie i = 0; i < kReads; i++) nodes.reader.transport().post_read(nodes.order(i, ref));
    EXPECT_TRUE(nodes.completes(kReads));
    for (ReadCookie i = 0; i < kReads; i++) {
      const bool is_proven = nodes.outcome(i) == "proven";
      tally.proven += is_proven;
      tally.proven_wrong += is_proven && !nodes.has_content(i, expected);
      tally.stale += nodes.outcome(i) == to_string(ErrorCode::kStale);
    }
    nodes.reader.completions.reads.clear();
  }
  return tally;
}

TEST(ProvenReads, bring_no_byte_of_reused_memory_with_fences_or_without) {
  for (const bool has_fences : {true, false}) {
    const ReuseTally tally = read_under_reuse({.has_fences = has_fences});
    EXPECT_EQ(tally.proven_wrong, 0u) << has_fences;
    EXPECT_GT(tally.proven, 400u);
    EXPECT_GT(tally.stale, 400u);
  }
}

// The negative control of the test above.
TEST(ProvenReads, bring_wrong_bytes_from_a_device_that_claims_fences_and_ignores_them) {
  EXPECT_GT(read_under_reuse({.ignores_fences = true}).proven_wrong, 0u);
}

TEST(ProvenReads, into_a_registered_buffer_bring_wrong_bytes_only_if_fences_are_ignored) {
  const ReuseTally tally = read_under_reuse({}, true);
  EXPECT_EQ(tally.proven_wrong, 0U);
  EXPECT_GT(tally.proven, 400U);
  EXPECT_GT(tally.stale, 400U);
  EXPECT_GT(read_under_reuse({.ignores_fences = true}, true).proven_wrong, 0U);
}

TEST(ProvenReads, of_one_turn_share_a_doorbell_and_a_fence) {
  TwoNodes nodes({.works_max = 128});
  const ObjectRef ref = nodes.owner.table.add({}, 0, kObjectBytes);
  std::vector<std::vector<ReadWork>> doorbells;
  nodes.wire.doorbells = &doorbells;
  for (ReadCookie i = 0; i < 50; i++) nodes.reader.transport().post_read(nodes.order(i, ref));
  ASSERT_TRUE(nodes.completes(50));
  ASSERT_EQ(doorbells.size(), 1u);
  EXPECT_EQ(std::ranges::count(doorbells[0], true, &ReadWork::is_fenced), 1);
  EXPECT_LE(std::ranges::count(doorbells[0], true, &ReadWork::is_signalled), 5);
}

TEST(ProvenReads, and_checks_pass_a_large_pull) {
  constexpr ReadCookie kParts = 200;
  TwoNodes nodes;
  const ObjectRef ref = nodes.owner.table.add({}, 0, kObjectBytes);
  for (ReadCookie i = 2; i < 2 + kParts; i++)
    nodes.reader.read(i, 0, nodes.reader.landing().last(30'000));
  nodes.reader.reads->flush();
  nodes.reader.transport().post_read(nodes.order(0, ref));
  nodes.reader.transport().post_check({1, {kOwner, {}, ref.slot}});
  const OnceCompletions& done = nodes.reader.completions;
  ASSERT_TRUE(nodes.run_until([&] { return done.reads.contains(0) && done.checks.contains(1); }));
  EXPECT_EQ(nodes.outcome(0), "proven");
  EXPECT_LT(done.done(), kParts / 10);
}

TEST(ProvenReads, wait_for_a_cell_if_all_are_taken) {
  constexpr ReadCookie kReads = 200;
  TwoNodes nodes({}, 1);
  const ObjectRef ref = nodes.owner.table.add({}, 0, 100'000);
  for (ReadCookie i = 0; i < kReads; i++) {
    ReadOrder order = nodes.order(i, ref);
    order.data_bytes = 0;
    if (i % 20 == 0) order.size_bytes = 100'000;  // on another lane
    nodes.reader.transport().post_read(order);
  }
  ASSERT_TRUE(nodes.completes(kReads));
  for (ReadCookie i = 0; i < kReads; i++) EXPECT_EQ(nodes.outcome(i), "proven") << i;
}

struct NotedFailover final : ReadFailover {
  bool take_over(const ReadOrder& order, const Error&) override { return note(order.cookie); }
  bool take_over(const CheckOrder& order, const Error&) override { return note(order.cookie); }
  void on_answered(SourceNode) override { answers++; }
  bool note(ReadCookie cookie) {
    taken.push_back(cookie);
    return true;
  }

  std::vector<ReadCookie> taken;
  uint32_t answers = 0;
};

TEST(ProvenReads, that_break_go_to_the_failover_once_the_device_has_let_go_unless_hurried) {
  TwoNodes nodes;
  NotedFailover failover;
  nodes.reader.reads->set_failover(failover);
  const ObjectRef ref = nodes.owner.table.add({}, 0, kObjectBytes);
  ReadOrder outside = nodes.order(0, ref);
  outside.copy.slot = TestTable::kSlots;
  nodes.reader.transport().post_read(outside);
  nodes.reader.transport().post_read(nodes.order(1, ref));
  ASSERT_TRUE(nodes.completes(2));
  EXPECT_EQ(nodes.outcome(0), to_string(ErrorCode::kInvalid));
  EXPECT_EQ(failover.answers, 1u);

  nodes.wire.fail_works = nodes.wire.delay_releases = 1;
  nodes.reader.transport().post_read(nodes.order(2, ref));
  nodes.reader.transport().post_read(nodes.order(3, ref));
  nodes.reader.transport().post_check({4, {kOwner, {}, ref.slot}});
  EXPECT_FALSE(nodes.run_until([&] { return !failover.taken.empty(); }, 40));
  nodes.reader.transport().hurry(3);
  nodes.wire.delay_releases = 0;
  ASSERT_TRUE(nodes.completes(3));
  EXPECT_EQ(nodes.outcome(3), to_string(ErrorCode::kDisconnected));
  EXPECT_EQ(failover.taken, (std::vector<ReadCookie>{2, 4}));
}

// The device takes 3000 bytes in a READ, so these reads last for many turns.
TEST(ProvenReads, a_slow_read_outlasts_a_replace_unless_that_came_first) {
  constexpr uint32_t kBytes = 500'000;
  for (const bool is_part : {false, true}) {
    TwoNodes nodes;
    const ObjectRef ref = nodes.owner.table.add({}, 0, kBytes);
    ReadOrder order = nodes.order(0, ref);
    order.data_bytes = order.size_bytes = kBytes;
    order.is_part = is_part;
    nodes.reader.transport().post_read(order);
    ASSERT_FALSE(nodes.run_until([&] { return nodes.reader.completions.done() > 0; }, 18));
    EXPECT_EQ(nodes.owner.leases.told, (std::vector<LeasedCopy>{{ref.slot, ref.generation}}));
    nodes.owner.table.withdraw(ref);
    nodes.now_ns += LeaseNotices::kRenewNs;
    ASSERT_TRUE(nodes.completes(1));
    EXPECT_EQ(nodes.owner.leases.told.size(), 2U);
    const auto& reads = nodes.reader.completions.reads;
    EXPECT_EQ(reads.at(0), is_part ? ReadProof::kAccepted : ReadProof::kSameGeneration);

    order.cookie = 1;
    nodes.reader.transport().post_read(order);
    ASSERT_TRUE(nodes.completes(2));
    EXPECT_EQ(reads.at(1).value_or(ReadProof::kNone), ReadProof::kNone);
  }
}

}  // namespace obj::verbs::proven_reads_test
