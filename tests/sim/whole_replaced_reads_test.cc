// SPDX-License-Identifier: Apache-2.0
// A read that has begun finishes with its value if that is replaced, and no later call gets that
// value. Whole nodes run in one thread. The reader's bandwidth is limited, so a read meets several
// replaces.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <memory>
#include <span>
#include <tuple>
#include <vector>

#include "base/log.hh"
#include "client/calls/range_batch.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_replaced_reads_test {
namespace {

using client::RangeBatch;
using session::Outcome;

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kBytes = 6 * kMiB;
constexpr uint64_t kBytesPerS = 4 * kMiB;
constexpr int32_t kTimeoutMs = 6000;
constexpr uint32_t kHolder = 1;
constexpr uint32_t kReader = 2;
constexpr uint32_t kThird = 3;
constexpr uint32_t kLanes = 2;
constexpr uint32_t kNoValue = 0;

// Each byte is the value's number, except that each page ends with its place.
std::vector<std::byte> content(uint32_t value, uint64_t bytes) {
  constexpr uint64_t kPageBytes = 4096;
  std::vector<std::byte> all(bytes);
  std::memset(all.data(), static_cast<int>(value), bytes);
  for (uint64_t end = kPageBytes; end <= bytes; end += kPageBytes) {
    std::memcpy(&all[end - sizeof end], &end, sizeof end);
  }
  return all;
}

uint32_t value_of(std::span<const std::byte> bytes) {
  const auto value = std::to_integer<uint32_t>(bytes.front());
  EXPECT_EQ(std::memcmp(bytes.data(), content(value, bytes.size()).data(), bytes.size()), 0)
      << "wrong bytes";
  return value;
}

// The parameters: whether the holder's process answers reads, and the node that replaces.
class ReplacedReads : public ::testing::TestWithParam<std::tuple<bool, uint32_t>> {
 protected:
  void start(uint64_t arena_bytes = 48 * kMiB) {
    log::open(log::Level::kError, "/dev/null");
    cluster_.step_ns = kMs;
    cluster_.fabric.proves = std::get<0>(GetParam());
    cluster_.start_node(kHolder, {.arena_bytes = arena_bytes, .disk = holder_disk_.get()});
    cluster_.start_node(kReader, {.arena_bytes = 32 * kMiB});
    cluster_.start_node(kThird, {.arena_bytes = arena_bytes});
    ASSERT_TRUE(cluster_.settle());
    reader().range_lanes = std::make_shared<session::RangeLane[]>(kLanes);
    reader().objects.driver.manager().set_pull_bandwidth(kBytesPerS, cluster_.now_ns());
    put(kHolder, 1, 1);
  }
  WholeNode& reader() { return cluster_.node(kReader); }
  static uint32_t writer() { return std::get<1>(GetParam()); }

  session::Completion await(WholeNode& node, uint32_t tag) {
    EXPECT_TRUE(cluster_.run_until([&] { return node.answer(tag) != nullptr; }));
    return node.answer(tag) != nullptr ? node.answer(tag)->completion : session::Completion{};
  }
  // Returns the tag of the seal.
  uint32_t start_put(WholeNode& node, uint32_t id, uint32_t value, uint64_t bytes) {
    Attributes attributes;
    attributes.retention = Retention::kKeep;
    attributes.is_replacing = true;
    const session::Completion created = await(
        node, node.ask(op::Create{whole_id(id), bytes, 0, kTimeoutMs, AttributesRef(attributes)}));
    EXPECT_EQ(created.outcome, Outcome::kOk);
    node.fill(created.offset, content(value, bytes));
    return node.ask(op::Seal{{created.slot, created.generation}, kTimeoutMs, {}});
  }
  void put(uint32_t at, uint32_t id, uint32_t value, uint64_t bytes = kBytes) {
    WholeNode& node = cluster_.node(at);
    const uint64_t began_ns = cluster_.now_ns();
    ASSERT_EQ(await(node, start_put(node, id, value, bytes)).outcome, Outcome::kOk);
    EXPECT_LT(cluster_.now_ns() - began_ns, 200 * kMs) << "the replace has waited";
  }
  void replace() { put(writer(), 1, ++latest_); }
  // Replaces the object every 400 ms until the reader has the answer.
  session::Completion await_while_replacing(uint32_t tag) {
    while (reader().answer(tag) == nullptr) {
      if (cluster_.now_ns() >= replace_at_ns_) {
        if (replace_at_ns_ != 0) replace();
        replace_at_ns_ = cluster_.now_ns() + 400 * kMs;
      }
      cluster_.run_ms(1);
    }
    return reader().answer(tag)->completion;
  }

  uint32_t get(uint32_t pin_cell = 0, uint32_t id = 1, bool more = false) {
    op::Get get{.id = whole_id(id), .timeout_ms = kTimeoutMs, .pin_cell = pin_cell};
    get.more = more;
    return reader().ask(get);
  }
  uint32_t value_for(uint32_t tag) {
    if (await(reader(), tag).outcome != Outcome::kOk) return kNoValue;
    return value_of(reader().bytes(*reader().answer(tag)));
  }

  // What obj_read_ranges() does, for one clipped range that is longer than the object.
  uint32_t read_range(bool is_registered) {
    std::vector<std::byte> bytes(kBytes + kMiB / 2);
    obj_range range{{}, 0, bytes.size(), bytes.data(), 0, 0, 0};
    std::memcpy(range.id.bytes, whole_id(1).bytes.data(), OBJ_ID_BYTES);
    RangeBatch batch(deadline_after_ms(cluster_.now_ns(), kTimeoutMs), false, OBJ_RANGE_CLIP);
    const uint32_t buffer =
        is_registered
            ? reader().buffers.add(1, std::make_shared<RegisteredBuffer>(std::span(bytes)))
            : 0;
    batch.add(range, {buffer, 0});
    for (run_round(batch); batch.has_open(); run_round(batch)) {
      cluster_.run_ms(4);
      if (cluster_.now_ns() >= batch.deadline_ns()) break;
      batch.next_round(cluster_.now_ns());
    }
    return range.status == OBJ_OK ? value_of(std::span(bytes).first(range.object_bytes)) : kNoValue;
  }
  void run_round(RangeBatch& batch) {
    struct Flight {
      uint32_t lane = 0;
      uint32_t tag = 0;
      std::vector<RangeBatch::Piece> pieces;
    };
    std::deque<Flight> flights;
    for (uint32_t sent = 0; batch.has_unsent() || !flights.empty();) {
      if (batch.has_unsent() && flights.size() < kLanes) {
        Flight& flight = flights.emplace_back();
        flight.lane = sent++ % kLanes;
        batch.fill(reader().range_lanes[flight.lane], flight.pieces);
        const auto count = static_cast<uint32_t>(flight.pieces.size());
        flight.tag = reader().ask(op::ReadRanges{flight.lane, count, kTimeoutMs});
        continue;
      }
      const Flight& first = flights.front();
      ASSERT_EQ(await_while_replacing(first.tag).outcome, Outcome::kOk);
      batch.copy(reader().range_lanes[first.lane], first.pieces);
      batch.take(reader().range_lanes[first.lane].results, first.pieces);
      flights.pop_front();
    }
  }

  void expect_that_the_memory_returns() {
    reader().release(0);
    reader().release(1);
    cluster_.run_ms(3500);  // a lease lasts for up to 2 s, and the copy for one more
    for (const uint32_t number : {kHolder, kReader, kThird}) {
      ObjectStore& store = cluster_.node(number).store;
      store.reaper().reap();
      store.check_invariants();
      EXPECT_EQ(store.ledger().withdrawn.objects + store.ledger().unsealed.objects, 0U) << number;
    }
  }

  std::unique_ptr<FakeTierDisk> holder_disk_;
  WholeCluster cluster_;
  uint32_t latest_ = 1;
  uint64_t replace_at_ns_ = 0;
};

INSTANTIATE_TEST_SUITE_P(All, ReplacedReads,
                         ::testing::Combine(::testing::Bool(), ::testing::Values(kHolder, kThird)));

TEST_P(ReplacedReads, a_get_finishes_with_its_value_and_leaves_no_copy) {
  start();
  const uint32_t tag = get();
  await_while_replacing(tag);
  EXPECT_EQ(value_for(tag), 1U);
  EXPECT_GT(latest_, 2U);
  EXPECT_LT(reader().objects.pulled_bytes(), 2 * kBytes);
  EXPECT_FALSE(reader().store.look_up(whole_id(1)));
  EXPECT_EQ(value_for(get(1)), latest_);
  EXPECT_EQ(value_for(tag), 1U);
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_holder_with_storage_keeps_what_it_has_in_memory) {
  holder_disk_ = std::make_unique<FakeTierDisk>();
  start();
  WholeNode& holder = cluster_.node(kHolder);
  ASSERT_EQ(await(holder, holder.ask(op::Spill{whole_id(1)})).outcome, Outcome::kOk);
  const uint32_t tag = get();
  await_while_replacing(tag);
  EXPECT_EQ(value_for(tag), 1U);
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_get_of_a_value_that_is_only_in_storage_finishes_with_its_successor) {
  holder_disk_ = std::make_unique<FakeTierDisk>();
  start();
  WholeNode& holder = cluster_.node(kHolder);
  ASSERT_EQ(await(holder, holder.ask(op::Spill{whole_id(1)})).outcome, Outcome::kOk);
  ASSERT_EQ(holder.store.room().evict_coldest(1), 1U);
  cluster_.run_ms(100);
  const uint32_t tag = get();
  await_while_replacing(tag);
  EXPECT_NE(value_for(tag), kNoValue);
  EXPECT_LT(reader().objects.pulled_bytes(), 2 * kBytes);
}

TEST_P(ReplacedReads, a_get_that_joins_before_the_replace_finishes_too_and_a_later_one_does_not) {
  start();
  const uint32_t first = get(0);
  cluster_.run_ms(100);
  const uint32_t second = get(1);
  cluster_.run_ms(600);
  replace();
  const uint32_t late = get(2);
  EXPECT_EQ(value_for(first), 1U);
  EXPECT_EQ(value_for(second), 1U);
  EXPECT_EQ(value_for(late), 2U);
}

TEST_P(ReplacedReads, the_replace_waits_for_a_node_that_hears_late_of_it) {
  start();
  const uint32_t first = get(0);
  cluster_.run_ms(400);
  reader().freeze_directory_link(true);
  WholeNode& replacer = cluster_.node(writer());
  const uint32_t replacing = start_put(replacer, 1, 2, kBytes);
  cluster_.run_ms(50);
  const uint32_t overlapping = get(1);
  cluster_.run_ms(300);
  EXPECT_EQ(replacer.answer(replacing), nullptr);
  reader().freeze_directory_link(false);
  ASSERT_EQ(await(replacer, replacing).outcome, Outcome::kOk);
  const uint32_t late = get(2);
  EXPECT_EQ(value_for(first), 1U);
  EXPECT_NE(value_for(overlapping), kNoValue);
  EXPECT_EQ(value_for(late), 2U);
}

// The delete reaches the holder of the replaced value only if that has put the new one too.
TEST_P(ReplacedReads, a_delete_ends_the_get_or_lets_it_finish_alone) {
  start();
  const uint32_t tag = get();
  cluster_.run_ms(400);
  replace();
  cluster_.run_ms(300);
  WholeNode& deleter = cluster_.node(kThird);
  ASSERT_EQ(await(deleter, deleter.ask(op::Delete{whole_id(1)})).outcome, Outcome::kOk);
  const uint32_t late = get(1);
  if (writer() == kHolder) {
    EXPECT_EQ(await(reader(), tag).outcome, Outcome::kNotFound);
  } else {
    EXPECT_EQ(value_for(tag), 1U);
  }
  EXPECT_EQ(value_for(late), kNoValue);
  EXPECT_FALSE(reader().holds(whole_id(1)));
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_multi_get_keeps_what_it_has_read) {
  start();
  put(kHolder, 2, 1, 1000);
  const uint32_t small = get(0, 2, true);
  const uint32_t large = get(1, 1);
  cluster_.run_ms(600);
  put(writer(), 2, 2, 1000);
  await_while_replacing(large);
  EXPECT_EQ(value_for(small), 1U);
  EXPECT_EQ(value_for(large), 1U);
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_long_multi_get_finishes) {
  start();
  put(kHolder, 2, 1, 1000);
  for (const uint32_t id : {1U, 2U}) {
    reader().ask(op::CallAdd{.call = 1, .id = whole_id(id), .ids_max = 2});
  }
  ASSERT_EQ(await_while_replacing(reader().ask(op::CallWait{1, kTimeoutMs})).outcome, Outcome::kOk);
  op::Get view{.id = whole_id(1), .timeout_ms = 0, .pin_cell = 0};
  view.call = 1;
  EXPECT_EQ(value_for(reader().ask(view)), 1U);
  reader().ask(op::CallEnd{1});
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_replace_that_needs_the_memory_takes_it_and_the_get_starts_again) {
  start(2 * kBytes + kMiB);
  const uint32_t tag = get();
  cluster_.run_ms(400);
  put(kHolder, 1, 2);
  put(kHolder, 1, 3);
  EXPECT_EQ(value_for(tag), 3U);
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_get_turns_to_the_new_value_when_the_old_holder_dies) {
  start();
  const uint32_t tag = get();
  cluster_.run_ms(400);
  put(kThird, 1, 2);
  cluster_.run_ms(300);
  cluster_.kill_node(kHolder);
  EXPECT_EQ(value_for(tag), 2U);
}

TEST_P(ReplacedReads, a_range_finishes_with_its_value) {
  start();
  EXPECT_EQ(read_range(false), 1U);
  EXPECT_GT(latest_, 2U);
  EXPECT_LT(reader().objects.pulled_bytes(), 2 * kBytes);
  const uint32_t current = latest_;
  EXPECT_GE(read_range(false), current);
  expect_that_the_memory_returns();
}

TEST_P(ReplacedReads, a_range_into_a_registered_buffer_finishes_with_its_value) {
  start();
  EXPECT_EQ(read_range(true), 1U);
  EXPECT_GT(latest_, 2U);
}

TEST_P(ReplacedReads, a_range_begins_although_each_turn_takes_longer_than_a_value_lasts) {
  start();
  reader().objects.driver.manager().set_pull_bandwidth(2 * kMiB, cluster_.now_ns());
  put(kHolder, 2, 1, 2 * kMiB);
  ASSERT_EQ(value_for(get(0, 2)), 1U);
  EXPECT_NE(read_range(false), kNoValue);
  EXPECT_NE(read_range(true), kNoValue);
}

// Each chunk takes longer than a value lasts, so no check ever sees its slot linked.
TEST_P(ReplacedReads, reads_over_a_slow_link_finish_after_one_transfer) {
  start();
  reader().objects.driver.manager().set_pull_bandwidth(0, cluster_.now_ns());
  cluster_.fabric.slow_steps[kReader] = 450;
  const uint32_t tag = get();
  await_while_replacing(tag);
  EXPECT_EQ(value_for(tag), 1U);
  EXPECT_EQ(reader().objects.pulled_bytes(), kBytes);
  replace_at_ns_ = 0;
  const uint32_t current = latest_;
  EXPECT_EQ(read_range(false), current);
  expect_that_the_memory_returns();
}

TEST(ReplacedRange, does_not_begin_with_a_replaced_value) {
  std::vector<std::byte> bytes(16);
  obj_range range{{}, 0, bytes.size(), bytes.data(), 0, 0, 0};
  RangeBatch batch(kForeverNs, false, 0);
  batch.add(range);
  const auto lane = std::make_unique<session::RangeLane>();
  std::vector<RangeBatch::Piece> pieces;
  batch.fill(*lane, pieces);
  lane->results[0] = {bytes.size(), 1, 1, session::RangeVerdict::kReplaced, {}};
  batch.take(lane->results, pieces);
  EXPECT_EQ(range.status, OBJ_ETIMEOUT);
  EXPECT_TRUE(batch.has_open());
}

}  // namespace
}  // namespace obj::sim::whole_replaced_reads_test
