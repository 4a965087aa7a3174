// SPDX-License-Identifier: Apache-2.0
// Goal: a read of byte ranges returns exactly the bytes of one put, from wherever the object is,
// and leaves no copy; otherwise it ends in time with a status for each range. Method: libobj's
// RangeBatch and whole nodes in one thread, on a fake network, fake disks and a fake clock.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "client/calls/range_batch.hh"
#include "node/ranges/range_task.hh"
#include "spill/io/aligned_buffer.hh"
#include "store/shared/slot.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_ranges_test {
namespace {

using client::RangeBatch;
using session::Outcome;
using session::RangeVerdict;

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = kKiB * kKiB;
constexpr uint64_t kMs = 1'000'000;
constexpr uint32_t kHolder = 1;
constexpr uint32_t kReader = 2;
constexpr uint32_t kThird = 3;
constexpr uint32_t kLanes = 2;

// Cheap to make also when it is large: a block that repeats, with each block's offset in front.
std::vector<std::byte> content(uint32_t id, uint64_t bytes, uint32_t version = 0) {
  constexpr uint64_t kBlockBytes = 4099;
  const std::vector<std::byte> block = whole_content(id, kBlockBytes, version);
  std::vector<std::byte> all(bytes);
  for (uint64_t at = 0; at < bytes; at += kBlockBytes) {
    std::memcpy(&all[at], block.data(), std::min(kBlockBytes, bytes - at));
    if (at > 0) std::memcpy(&all[at], &at, std::min<uint64_t>(sizeof at, bytes - at));
  }
  return all;
}

struct Wanted {
  uint32_t id;
  uint64_t offset;
  uint64_t size_bytes;
};
struct Got {
  int status;
  uint64_t object_bytes;
  std::vector<std::byte> bytes;
  uint32_t blamed_node;

  bool is_part_of(const std::vector<std::byte>& whole, uint64_t offset) const {
    return object_bytes == whole.size() &&
           (bytes.empty() || std::memcmp(bytes.data(), &whole[offset], bytes.size()) == 0);
  }
};

class Ranges : public ::testing::Test {
 protected:
  Ranges() { cluster.step_ns = kMs; }

  WholeNode& start(uint32_t number, uint64_t arena_bytes = 64 * kKiB,
                   FakeTierDisk* disk = nullptr) {
    WholeNode& node =
        cluster.start_node(number, {.arena_bytes = arena_bytes, .slots = 1024, .disk = disk});
    node.range_lanes = std::make_shared<session::RangeLane[]>(kLanes);
    EXPECT_TRUE(cluster.settle());
    return node;
  }
  WholeNode& holder() { return cluster.node(kHolder); }
  WholeNode& reader() { return cluster.node(kReader); }

  void put(uint32_t node, uint32_t id, uint64_t bytes, uint32_t version = 0,
           const Attributes& attributes = {}) {
    objects[id] = content(id, bytes, version);
    ASSERT_TRUE(cluster.node(node).put(whole_id(id), objects[id], attributes));
  }
  // A record that its writer finds when it starts.
  FakeTierDisk::Record& store(FakeTierDisk& disk, uint32_t id, uint64_t bytes) {
    std::vector<std::byte> payload = objects[id] = content(id, bytes);
    payload.resize(transfer_bytes(bytes, 0));
    return disk.records[disk.next_offset++] = {
               .copy = {.id = whole_id(id), .origin = id, .data_bytes = bytes, .version = id},
               .payload = std::move(payload),
               .writer = disk.mark != 0 ? kHolder : 0};
  }
  session::Completion await(WholeNode& node, uint32_t tag) {
    EXPECT_TRUE(cluster.run_until([&] { return node.answer(tag) != nullptr; }));
    return node.answer(tag) != nullptr ? node.answer(tag)->completion : session::Completion{};
  }

  virtual bool is_registered() const { return false; }
  uint32_t register_buffer(std::span<std::byte> bytes) {
    return reader().buffers.add(1, std::make_shared<RegisteredBuffer>(bytes));
  }

  // What obj_read_ranges() does, on the simulator's clock.
  std::vector<Got> read(const std::vector<Wanted>& wanted, int32_t timeout_ms = 5000,
                        bool waits = true) {
    std::vector<Got> got(wanted.size());
    std::vector<obj_range> ranges(wanted.size());
    RangeBatch batch(deadline_after_ms(cluster.now_ns(), timeout_ms), timeout_ms == 0,
                     flags | (waits ? 0 : OBJ_RANGE_NO_WAIT));
    for (size_t i = 0; i < wanted.size(); i++) {
      got[i].bytes.resize(std::min(wanted[i].size_bytes, 16 * kMiB));
      ranges[i] = {{}, wanted[i].offset, wanted[i].size_bytes, got[i].bytes.data(), 0, 0, 0};
      std::memcpy(ranges[i].id.bytes, whole_id(wanted[i].id).bytes.data(), OBJ_ID_BYTES);
    }
    for (obj_range* const range : client::grouped_by_id(ranges)) {
      const std::span bytes(got[static_cast<size_t>(range - ranges.data())].bytes);
      const bool is_direct = is_registered() && !bytes.empty() && bytes.size() == range->size_bytes;
      batch.add(*range, {is_direct ? register_buffer(bytes) : 0, 0});
    }
    for (run_round(batch); batch.has_open(); run_round(batch)) {
      cluster.run_ms(4);
      if (cluster.now_ns() >= batch.deadline_ns()) break;
      batch.next_round(cluster.now_ns());
    }
    for (size_t i = 0; i < wanted.size(); i++) {
      got[i].status = ranges[i].status;
      got[i].object_bytes = ranges[i].object_bytes;
      if (ranges[i].status == OBJ_OK) got[i].bytes.resize(obj_range_bytes(&ranges[i]));
      got[i].blamed_node = batch.failure_of(ranges[i]).node;
    }
    return got;
  }
  void run_round(RangeBatch& batch) {
    struct Flight {
      uint32_t lane;
      uint32_t tag;
      std::vector<RangeBatch::Piece> pieces;
    };
    std::deque<Flight> flights;
    for (uint32_t sent = 0; batch.has_unsent() || !flights.empty();) {
      if (batch.has_unsent() && flights.size() < kLanes) {
        Flight& flight = flights.emplace_back(sent++ % kLanes, 0, std::vector<RangeBatch::Piece>());
        batch.fill(reader().range_lanes[flight.lane], flight.pieces);
        const uint64_t left_ns =
            batch.deadline_ns() - std::min(batch.deadline_ns(), cluster.now_ns());
        flight.tag = reader().ask(op::ReadRanges{
            flight.lane, static_cast<uint32_t>(flight.pieces.size()),
            static_cast<int32_t>(left_ns / kMs), 0, (flags & OBJ_RANGE_MISS_FAST) != 0,
            session::kRangeLanesMax, batch.request_flags()});
        continue;
      }
      const Flight& first = flights.front();
      const bool is_ok = await(reader(), first.tag).outcome == Outcome::kOk;
      if (is_ok) batch.copy(reader().range_lanes[first.lane], first.pieces);
      batch.take(is_ok ? reader().range_lanes[first.lane].results : nullptr, first.pieces);
      flights.pop_front();
      if (after_lane) after_lane();
    }
  }

  void expect_read(const std::vector<Wanted>& wanted, int32_t timeout_ms = 5000) {
    const std::vector<Got> got = read(wanted, timeout_ms);
    for (size_t i = 0; i < wanted.size(); i++) {
      ASSERT_EQ(got[i].status, OBJ_OK) << "range " << i;
      EXPECT_TRUE(got[i].is_part_of(objects.at(wanted[i].id), wanted[i].offset)) << "range " << i;
    }
  }
  int status_of(Wanted wanted, int32_t timeout_ms = 5000, bool waits = true) {
    return read({wanted}, timeout_ms, waits).front().status;
  }
  // One request of one range, as a client may write it.
  uint32_t ask(uint32_t id, uint32_t size_bytes, int32_t timeout_ms, uint32_t at = 0,
               uint64_t in_buffer = 0) {
    session::RangeRequest& request = reader().range_lanes[0].requests[0];
    request = {{}, 0, size_bytes, at, {}, in_buffer};
    reader().range_lanes[0].results[0] = {};
    std::memcpy(request.id, whole_id(id).bytes.data(), sizeof request.id);
    return reader().ask(op::ReadRanges{0, 1, timeout_ms});
  }
  RangeVerdict verdict() { return reader().range_lanes[0].results[0].verdict; }
  void expect_empty_reader() {
    const Ledger& ledger = reader().store.ledger();
    EXPECT_EQ(ledger.free_bytes, ledger.capacity_bytes);
  }

  std::map<uint32_t, FakeTierDisk> disks;
  WholeCluster cluster;
  std::map<uint32_t, std::vector<std::byte>> objects;
  std::function<void()> after_lane;
  uint32_t flags = 0;  // of obj_range_options
};

TEST_F(Ranges, only_the_ranges_travel_and_no_copy_stays) {
  start(kHolder, 8 * kMiB);
  start(kReader);
  put(kHolder, 1, 5 * kMiB);
  put(kHolder, 2, 0);
  ASSERT_TRUE(cluster.settle());
  for (const bool proves : {true, false}) {
    cluster.fabric.proves = proves;
    const uint64_t before = reader().objects.pulled_bytes();
    expect_read({{1, 7, 100}, {1, 7, 100}, {1, 11, 3 * kMiB}, {1, 5 * kMiB - 1, 1}, {2, 0, 0}});
    EXPECT_EQ(reader().objects.pulled_bytes() - before, 3 * kMiB + 201);
  }
  expect_empty_reader();
}

TEST_F(Ranges, a_long_batch_is_read_into_a_full_node_from_several_places) {
  store(disks[kReader], 1000, 3000);
  start(kHolder, kMiB);
  start(kThird, kMiB);
  start(kReader, 64 * kKiB, &disks[kReader]);
  put(kReader, 1001, 64 * kKiB);
  ASSERT_TRUE(reader().store.pin(whole_id(1001), "test"));
  std::vector<Wanted> wanted = {{1000, 1, 2999}, {1001, 5, 9}};
  for (uint32_t id = 1; id <= 700; id++) {
    put(id % 2 == 0 ? kHolder : kThird, id, 1000);
    wanted.push_back({id, id, 300});
  }
  expect_read(wanted);
  EXPECT_FALSE(reader().store.look_up(whole_id(1000)));
}

TEST_F(Ranges, a_range_outside_its_object_fails_alone_and_tells_the_size) {
  store(disks[kReader], 3, 1000);
  start(kHolder);
  start(kReader, 64 * kKiB, &disks[kReader]);
  put(kHolder, 1, 1000);
  put(kReader, 2, 1000);
  for (const uint32_t id : {1U, 2U, 3U}) {
    const std::vector<Got> got = read({{id, 1000, 0},
                                       {id, 1001, 0},
                                       {id, 999, 2},
                                       {id, UINT64_MAX, 2},
                                       {id, 2, UINT64_MAX},
                                       {id, 0, UINT64_MAX},
                                       {id, 0, 1000}});
    for (size_t i = 0; i < got.size(); i++) {
      EXPECT_EQ(got[i].status, i == 0 || i == 6 ? OBJ_OK : OBJ_ERANGE) << id << " " << i;
      EXPECT_EQ(got[i].object_bytes, 1000U);
    }
  }
  await(reader(), ask(2, 1000, 100, session::kLaneDataBytes - 999));
  EXPECT_EQ(verdict(), RangeVerdict::kOutside);
}

TEST_F(Ranges, an_object_that_does_not_exist_is_waited_for) {
  start(kHolder);
  start(kReader);
  const uint64_t begin_ns = cluster.now_ns();
  EXPECT_EQ(status_of({1, 0, 10}, 5000, false), OBJ_ENOTFOUND);
  EXPECT_LT(cluster.now_ns(), begin_ns + 100 * kMs);
  for (int32_t timeout_ms = 150; timeout_ms < 170; timeout_ms++) {
    EXPECT_EQ(status_of({1, 0, 10}, timeout_ms), OBJ_ENOTFOUND) << timeout_ms;
  }
  cluster.after_step = [&, at_ns = cluster.now_ns() + 300 * kMs] {
    if (cluster.now_ns() == at_ns) put(kHolder, 1, 100);
  };
  expect_read({{1, 0, 10}});
  EXPECT_EQ(status_of({1, 0, 10}, 0), OBJ_ENOTFOUND) << "a timeout of 0 asks only this node";
}

TEST_F(Ranges, a_long_range_that_runs_out_of_time_has_timed_out) {
  start(kHolder, 16 * kMiB);
  start(kReader);
  put(kHolder, 1, 12 * kMiB);
  expect_read({{1, 0, 1}});
  for (int32_t timeout_ms = 1; timeout_ms < 12; timeout_ms++) {
    EXPECT_EQ(status_of({1, 0, 12 * kMiB}, timeout_ms), OBJ_ETIMEOUT) << timeout_ms;
    cluster.run_ms(10);
  }
}

TEST_F(Ranges, a_silent_directory_is_a_timeout_and_its_successor_answers) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 100);
  cluster.freeze_directory(true);
  EXPECT_EQ(status_of({1, 0, 10}, 200), OBJ_ETIMEOUT);
  const uint32_t tag = ask(1, 10, 9000);
  cluster.run_ms(10);
  cluster.kill_directory();
  cluster.start_directory();
  await(reader(), tag);
  expect_read({{1, 0, 10}});
}

TEST_F(Ranges, may_count_from_the_end_and_be_clipped) {
  constexpr uint64_t kSize = 3 * kMiB + 5;
  start(kHolder, 8 * kMiB);
  start(kReader);
  put(kHolder, 1, kSize);
  ASSERT_TRUE(cluster.settle());
  const auto expect = [&](Wanted wanted, uint64_t offset, uint64_t size_bytes) {
    const Got got = read({wanted}).front();
    ASSERT_EQ(got.status, OBJ_OK) << wanted.offset;
    EXPECT_EQ(got.bytes.size(), size_bytes) << wanted.offset;
    EXPECT_TRUE(got.is_part_of(objects.at(1), offset)) << wanted.offset;
  };
  const auto last = [](uint64_t bytes) { return -bytes; };
  EXPECT_EQ(status_of({1, last(8), 8}), OBJ_ERANGE);
  flags = OBJ_RANGE_FROM_END;
  expect({1, last(8), 8}, kSize - 8, 8);
  expect({1, last(kSize), 2 * kMiB}, 0, 2 * kMiB);
  EXPECT_EQ(status_of({1, last(8), 9}), OBJ_ERANGE);
  EXPECT_EQ(status_of({1, last(kSize + 1), 1}), OBJ_ERANGE);
  flags = OBJ_RANGE_CLIP;
  expect({1, 7, 10 * kMiB}, 7, kSize - 7);
  expect({1, 5, 10 * kMiB}, 5, 3 * kMiB);
  expect({1, kSize - 1, UINT64_MAX}, kSize - 1, 1);
  expect({1, kSize + 1, 10}, kSize, 0);
  EXPECT_EQ(status_of({1, last(8), 8}), OBJ_ERANGE);
  flags = OBJ_RANGE_FROM_END | OBJ_RANGE_CLIP;
  expect({1, last(8), 100}, kSize - 8, 8);
  expect({1, last(2 * kSize), 100}, 0, 100);
}

TEST_F(Ranges, a_round_waits_for_puts_once_however_many_requests_it_has) {
  start(kHolder, 8 * kMiB);
  start(kReader);
  std::vector<Wanted> wanted;
  for (uint32_t id = 1; id <= 64; id++) wanted.push_back({id, 0, kMiB});
  int lanes = 0;
  after_lane = [&] {
    if (++lanes == 64) put(kHolder, 64, kMiB);
  };
  EXPECT_EQ(read(wanted, 800).back().status, OBJ_OK);
}

TEST_F(Ranges, from_the_end_follow_a_new_put_of_another_size) {
  start(kHolder, 8 * kMiB);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  flags = OBJ_RANGE_FROM_END | OBJ_RANGE_CLIP;
  bool is_replaced = false;
  after_lane = [&] {
    if (std::exchange(is_replaced, true)) return;
    await(holder(), holder().ask(op::Delete{whole_id(1)}));
    put(kHolder, 1, 3000, 1);
    cluster.settle();
  };
  const std::vector<Got> got = read({{1, -uint64_t{8}, 2 * kMiB}, {1, 0, 2000}});
  ASSERT_EQ(got[0].bytes.size(), 8U);
  ASSERT_EQ(got[1].bytes.size(), 2000U);
  EXPECT_TRUE(got[0].is_part_of(objects.at(1), 2992));
  EXPECT_TRUE(got[1].is_part_of(objects.at(1), 0));
}

TEST_F(Ranges, records_are_read_here_from_their_holder_and_from_shared_storage) {
  FakeTierDisk& shared = disks[0];
  shared.mark = 7;
  uint32_t id = 1;
  for (FakeTierDisk* const disk : {&disks[kReader], &disks[kThird], &shared}) {
    store(*disk, id++, 10'000);
    store(*disk, id++, 3 * kMiB + 5);
  }
  const auto read_both = [&](uint32_t small) {
    expect_read({{small, 17, 5000}, {small + 1, kMiB - 3, 10}, {small + 1, 9, 3 * kMiB - 4}});
    expect_empty_reader();
  };
  start(kThird, 64 * kKiB, &disks[kThird]);
  start(kReader, 64 * kKiB, &disks[kReader]);
  read_both(1);
  EXPECT_EQ(status_of({1, 0, 10}, 0), OBJ_ETIMEOUT);
  read_both(3);
  start(kHolder, 64 * kKiB, &shared);
  cluster.kill_node(kHolder);
  start(kReader, 64 * kKiB, &shared);
  read_both(5);
  EXPECT_EQ(reader().objects.pulled_bytes(), 0U);
}

TEST_F(Ranges, a_large_record_is_read_whole_once_and_then_piece_by_piece) {
  store(disks[kHolder], 1, 12 * kMiB);
  start(kHolder, 64 * kKiB, &disks[kHolder]);
  start(kReader);
  expect_read({{1, 5000, 100}});
  cluster.run_ms(7000);  // the window forgets its buffers
  const auto before = holder().tier->reads;
  expect_read({{1, 2 * kMiB + 5000, 100}});
  EXPECT_EQ(holder().tier->reads - before, 1U);
}

TEST_F(Ranges, wait_for_a_slow_verification) {
  for (const uint32_t node : {kHolder, kReader}) {
    store(disks[node], node, 20 * kMiB);
    start(node, 64 * kKiB, &disks[node]);
  }
  // A piece in 50 ms, so that each attempt is told several times that the holder verifies.
  uint64_t steps = 0;
  cluster.after_step = [&] {
    holder().disk_completions_max = reader().disk_completions_max = ++steps % 50 == 0 ? 1 : 0;
  };
  for (const uint32_t node : {kHolder, kReader}) expect_read({{node, 5000, 100}});
}

TEST_F(Ranges, of_a_record_with_block_sums_only_the_blocks_are_read) {
  uint32_t id = 0;
  for (const uint32_t node : {kHolder, kReader}) {
    store(disks[node], ++id, 10 * kMiB + 5).has_block_sums = true;
    store(disks[node], ++id, 512 * kKiB).has_block_sums = true;
    start(node, 64 * kKiB, &disks[node]);
  }
  for (const uint32_t node : {kHolder, kReader}) {
    const uint32_t large = 2 * node - 1;
    expect_read({{large, kMiB, 4096}, {large, 3 * kMiB - 10, 20}, {large, 10 * kMiB, 5}});
    expect_read({{large + 1, 300'000, 100}});
    EXPECT_EQ(cluster.node(node).tier->range_bytes, 4 * 4096 + 8U);
  }
}

TEST_F(Ranges, a_damaged_block_gives_no_bytes_and_other_blocks_do) {
  uint32_t id = 0;
  for (const uint32_t node : {kHolder, kReader}) {
    for (const uint64_t bytes : {512 * kKiB, 10 * kMiB}) {
      FakeTierDisk::Record& record = store(disks[node], ++id, bytes);
      record.has_block_sums = record.is_damaged = true;
    }
    start(node, 64 * kKiB, &disks[node]);
  }
  for (; id > 0; id--) {
    expect_read({{id, 9000, 10}});
    EXPECT_EQ(status_of({id, 0, 10}), OBJ_EDAMAGED) << id;
  }
}

TEST_F(Ranges, damaged_block_sums_or_a_damaged_first_copy_lose_nothing) {
  uint32_t id = 0;
  for (const uint32_t node : {kHolder, kReader}) {
    for (const uint64_t bytes : {512 * kKiB, 10 * kMiB}) {
      FakeTierDisk::Record& record = store(disks[node], ++id, bytes);
      record.has_block_sums = record.are_block_sums_damaged = true;
    }
    FakeTierDisk::Record& record = store(disks[node], ++id, 10 * kMiB);
    record.has_block_sums = record.is_damaged = record.has_second_copy = true;
    start(node, 64 * kKiB, &disks[node]);
  }
  for (; id > 0; id--) expect_read({{id, 0, 10}, {id, 9000, 10}});
}

TEST_F(Ranges, damaged_records_give_no_bytes) {
  uint32_t id = 1;
  for (const uint32_t node : {kHolder, kReader}) {
    store(disks[node], id++, 10'000).is_damaged = true;
    store(disks[node], id++, 10 * kMiB).is_damaged = true;
    start(node, 64 * kKiB, &disks[node]);
  }
  while (--id > 0) EXPECT_EQ(status_of({id, 9000, 10}), OBJ_EDAMAGED) << id;
}

TEST_F(Ranges, a_silent_holder_is_given_up_after_the_configured_time) {
  store(disks[kHolder], 1, 512 * kKiB);
  start(kHolder, 64 * kKiB, &disks[kHolder]);
  cluster.start_node(kReader, {.pull = {.pull_timeout_ms = 500}});
  ASSERT_TRUE(cluster.settle());
  reader().range_lanes = std::make_shared<session::RangeLane[]>(1);
  cluster.fabric.dropping.emplace(kReader, kHolder);
  const uint32_t tag = ask(1, 4096, -1);
  cluster.run_ms(400);
  EXPECT_EQ(reader().answer(tag), nullptr);
  cluster.run_ms(200);
  EXPECT_NE(reader().answer(tag), nullptr);
}

TEST_F(Ranges, a_request_without_a_deadline_leaves_its_lane_to_a_silent_disk) {
  store(disks[kReader], 1, 512 * kKiB).has_block_sums = true;
  start(kReader, 64 * kKiB, &disks[kReader]);
  // Aligned as in a session's segment, so that the disk reads into it.
  const auto memory = std::make_shared<AlignedBuffer>(sizeof(session::RangeLane));
  reader().range_lanes = {memory, new (memory->bytes().data()) session::RangeLane{}};
  reader().disk_completions_max = 0;
  const uint32_t tag = ask(1, 4096, -1);
  cluster.run_ms(PullOptions().pull_timeout_ms + 100);
  ASSERT_NE(reader().answer(tag), nullptr);
  EXPECT_EQ(reader().answer(tag)->completion.state, session::kLaneIsBusy);
  EXPECT_EQ(verdict(), RangeVerdict::kUnreadable);
  reader().disk_completions_max = 8;
  EXPECT_EQ(await(reader(), ask(1, 4096, -1)).state, 0);
  EXPECT_EQ(verdict(), RangeVerdict::kOk);
}

TEST_F(Ranges, another_node_replaces_a_damaged_record) {
  store(disks[kHolder], 1, 3 * kMiB);
  store(disks[kReader], 1, 3 * kMiB).is_damaged = true;
  start(kHolder, 64 * kKiB, &disks[kHolder]);
  start(kReader, 64 * kKiB, &disks[kReader]);
  expect_read({{1, 9000, 10}});
}

TEST_F(Ranges, a_range_starts_again_when_its_object_is_put_again) {
  start(kHolder, 8 * kMiB);
  start(kReader);
  put(kHolder, 1, 6 * kMiB);
  after_lane = [&, lanes = 0]() mutable {
    if (++lanes != 3) return;
    await(holder(), holder().ask(op::Delete{whole_id(1)}));
    put(kHolder, 1, 6 * kMiB, 1);
    cluster.settle();
  };
  ASSERT_TRUE(cluster.settle());
  expect_read({{1, 1, 6 * kMiB - 1}});
}

// The ranges of the id are in different lanes, and other ids stand between them.
TEST_F(Ranges, all_ranges_of_an_id_are_from_one_put) {
  start(kHolder, 8 * kMiB);
  start(kReader);
  put(kHolder, 2, 1000);
  const std::vector<Wanted> wanted = {{1, 0, 100},  {2, 0, 10}, {1, 4 * kMiB, 1}, {1, 0, kMiB},
                                      {1, 1, kMiB}, {2, 5, 10}, {1, 2, kMiB}};
  for (const bool is_put_again : {true, false}) {
    await(holder(), holder().ask(op::Delete{whole_id(1)}));
    put(kHolder, 1, 2 * kMiB);
    ASSERT_TRUE(cluster.settle());
    after_lane = [&, lanes = 0]() mutable {
      if (++lanes != 1) return;
      await(holder(), holder().ask(op::Delete{whole_id(1)}));
      if (is_put_again) put(kHolder, 1, 5 * kMiB, 1);
      cluster.settle();
    };
    const std::vector<Got> got = read(wanted, 5000, false);
    for (size_t i = 0; i < wanted.size(); i++) {
      const bool exists = is_put_again || wanted[i].id == 2;
      ASSERT_EQ(got[i].status, exists ? OBJ_OK : OBJ_ENOTFOUND) << i;
      EXPECT_TRUE(!exists || got[i].is_part_of(objects.at(wanted[i].id), wanted[i].offset)) << i;
    }
  }
}

// The first range overlaps the delete, and may leave a location behind.
TEST_F(Ranges, a_range_finds_nothing_once_a_delete_on_its_node_has_returned) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  const uint32_t deleting = reader().ask(op::Delete{whole_id(1)});
  const uint32_t reading = ask(1, 0, 5000);
  cluster.run_ms(5);
  cluster.freeze_directory(false);
  await(reader(), reading);
  EXPECT_EQ(await(reader(), deleting).outcome, Outcome::kOk);
  EXPECT_EQ(status_of({1, 0, 10}, 5000, false), OBJ_ENOTFOUND);
}

class LimitedRanges : public Ranges {
 protected:
  LimitedRanges() {
    store(disks[kReader], 3, 3 * kMiB);
    start(kHolder, 32 * kMiB);
    start(kReader, 24 * kMiB, &disks[kReader]);
    put(kHolder, 1, 8 * kMiB);
    EXPECT_TRUE(cluster.settle());
  }
  PullManager& pulls() { return reader().objects.driver.manager(); }
  uint64_t ms_to_read(const std::vector<Wanted>& wanted) {
    const uint64_t begin_ns = cluster.now_ns();
    expect_read(wanted, 60'000);
    return (cluster.now_ns() - begin_ns) / kMs;
  }
};

// The last lane is not waited for.
TEST_F(LimitedRanges, the_limits_of_the_node_and_of_gets_hold_for_remote_ranges) {
  pulls().set_pull_bandwidth(PullClass::kPrefetch, 1, cluster.now_ns());
  EXPECT_LT(ms_to_read({{1, 0, 8 * kMiB}}), 100U);
  pulls().set_pull_bandwidth(10 * kMiB, cluster.now_ns());
  EXPECT_NEAR(static_cast<double>(ms_to_read({{1, 0, 8 * kMiB}})), 710, 30);
  pulls().set_pull_bandwidth(0, cluster.now_ns());
  pulls().set_pull_bandwidth(PullClass::kGet, 10 * kMiB, cluster.now_ns());
  EXPECT_NEAR(static_cast<double>(ms_to_read(std::vector<Wanted>(1024, {1, 0, 4096}))), 310, 30);
  EXPECT_LT(ms_to_read({{3, 0, 3 * kMiB}}), 80U) << "this node's storage is free";
}

TEST_F(LimitedRanges, a_wait_for_tokens_is_no_stall_and_ends_with_the_limit) {
  cluster.step_ns = 10 * kMs;
  pulls().set_pull_bandwidth(kMiB / 32, cluster.now_ns());
  EXPECT_GT(ms_to_read({{1, 0, kMiB + 1000}}), 31'000U);
  pulls().set_pull_bandwidth(1000, cluster.now_ns());
  EXPECT_EQ(status_of({1, 0, 2 * kMiB}, 3000), OBJ_ETIMEOUT);
  const uint32_t tag = ask(1, 1000, -1);
  cluster.run_ms(500);
  ASSERT_EQ(reader().answer(tag), nullptr);
  pulls().set_pull_bandwidth(0, cluster.now_ns());
  EXPECT_TRUE(cluster.run_until([&] { return reader().answer(tag) != nullptr; }, 200));
  EXPECT_EQ(verdict(), RangeVerdict::kOk);
}

TEST_F(LimitedRanges, a_range_goes_on_as_soon_as_the_limit_is_lifted) {
  pulls().set_pull_bandwidth(1000, cluster.now_ns());
  EXPECT_EQ(status_of({1, 0, 2 * kMiB}, 100), OBJ_ETIMEOUT);
  const uint32_t tag = ask(1, 1000, -1);
  cluster.run_ms(60);
  ASSERT_EQ(reader().answer(tag), nullptr);
  pulls().set_pull_bandwidth(0, cluster.now_ns());
  cluster.step();
  EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 1U);
}

TEST_F(LimitedRanges, ranges_and_a_get_share_the_limit) {
  put(kHolder, 2, 16 * kMiB);
  ASSERT_TRUE(cluster.settle());
  pulls().set_pull_bandwidth(10 * kMiB, cluster.now_ns());
  reader().ask(op::Get{whole_id(2), 60'000, 0});
  cluster.run_ms(50);
  const uint64_t before = reader().objects.pulled_bytes();
  EXPECT_NEAR(static_cast<double>(ms_to_read({{1, 0, 8 * kMiB}})), 1450, 150);
  EXPECT_NEAR(static_cast<double>(reader().objects.pulled_bytes() - before) / kMiB, 15, 1);
}

// A get and a range begin together, and their object's only holder fails before they have it.
class RangeBesideGet : public Ranges {
 protected:
  static constexpr int32_t kTimeoutMs = 8000;

  RangeBesideGet() {
    start(kHolder, 8 * kMiB);
    start(kReader);
    start(kThird, 8 * kMiB);
    put(kHolder, 1, 6 * kMiB, 0, {.retention = Retention::kCache});
    EXPECT_TRUE(cluster.settle());
    cluster.node(kThird).objects.driver.manager().set_pull_bandwidth(kMiB, cluster.now_ns());
  }
  // `fault` runs after the range's first lane. No read of the range is in flight if `is_idle`.
  void expect_same_end(const std::function<void()>& fault, bool is_idle, int status,
                       double earlier_ms = 0) {
    WholeNode& getter = cluster.node(kThird);
    const uint32_t tag = getter.ask(op::Get{whole_id(1), kTimeoutMs, 0});
    uint64_t get_ended_ns = 0;
    cluster.after_step = [&] {
      if (get_ended_ns == 0 && getter.answer(tag) != nullptr) get_ended_ns = cluster.now_ns();
    };
    after_lane = [&, lanes = 0]() mutable {
      if (++lanes != 1) return;
      cluster.run_ms(20);
      fault();
      if (is_idle) cluster.run_ms(1200);
    };
    const Got got = read({{1, 0, 6 * kMiB}}, kTimeoutMs).front();
    const uint64_t ended_ns = cluster.now_ns();
    const Outcome outcome = await(getter, tag).outcome;
    cluster.after_step = nullptr;
    EXPECT_EQ(got.status, status);
    EXPECT_EQ(got.blamed_node, status == OBJ_EUNAVAILABLE ? kHolder : 0);
    EXPECT_EQ(outcome, status == OBJ_EUNAVAILABLE ? Outcome::kUnavailable : Outcome::kNotFound);
    EXPECT_NEAR(static_cast<double>(ended_ns) / kMs + earlier_ms,
                static_cast<double>(get_ended_ns) / kMs, 500);
  }
};

// The range hears at once that the holder is absent. The running pull waits for its lease to end.
TEST_F(RangeBesideGet, both_fail_when_the_holder_dies) {
  expect_same_end([&] { cluster.kill_node(kHolder); }, false, OBJ_EUNAVAILABLE, 1000);
}

TEST_F(RangeBesideGet, both_fail_when_the_holder_dies_between_two_reads) {
  expect_same_end([&] { cluster.kill_node(kHolder); }, true, OBJ_EUNAVAILABLE);
}

TEST_F(RangeBesideGet, both_wait_for_a_holder_that_has_announced_a_restart) {
  WholeNode& getter = cluster.node(kThird);
  const uint32_t tag = getter.ask(op::Get{whole_id(1), -1, 0});
  uint64_t announced_ns = 0;
  uint64_t get_ended_ns = 0;
  cluster.after_step = [&] {
    if (get_ended_ns == 0 && getter.answer(tag) != nullptr) get_ended_ns = cluster.now_ns();
  };
  after_lane = [&] {
    if (announced_ns != 0) return;
    announced_ns = cluster.now_ns();
    holder().objects.membership.announce_restart();
    cluster.run_ms(20);
    EXPECT_FALSE(holder().objects.membership.is_announcing());
    cluster.kill_node(kHolder);
  };
  EXPECT_EQ(read({{1, 0, 6 * kMiB}}, kTimeoutMs).front().status, OBJ_ETIMEOUT);
  EXPECT_EQ(get_ended_ns, 0U);
  // It never returns, so the wait has its bound.
  cluster.run_ms(FailedPaths::kRestartNsMax / kMs);
  cluster.after_step = nullptr;
  EXPECT_EQ(await(getter, tag).outcome, Outcome::kUnavailable);
  EXPECT_NEAR(static_cast<double>(get_ended_ns - announced_ns), FailedPaths::kRestartNsMax, 2e9);
}

TEST_F(RangeBesideGet, both_wait_for_a_new_put_after_a_delete) {
  expect_same_end([&] { holder().ask(op::Delete{whole_id(1)}); }, false, OBJ_ENOTFOUND);
}

TEST_F(Ranges, a_holder_that_only_the_directory_reaches_costs_as_much_as_for_a_get) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  cluster.fabric.failures_per_1000 = 1000;
  const uint64_t begin_ns = cluster.now_ns();
  EXPECT_EQ(status_of({1, 0, 10}, 40'000), OBJ_EUNAVAILABLE);
  EXPECT_NEAR(static_cast<double>(cluster.now_ns() - begin_ns) / kMs, 1500, 100);
}

TEST_F(Ranges, a_silent_holders_object_is_absent_only_when_that_node_is_lost) {
  start(kReader);
  start(kHolder);
  put(kHolder, 1, 1000, 0, {.retention = Retention::kCache});
  put(kHolder, 2, 1000, 0, {.retention = Retention::kKeep});
  ASSERT_TRUE(cluster.settle());
  holder().freeze(true);
  cluster.run_ms(1300);
  for (const bool waits : {false, true}) {
    for (const Got& got : read({{1, 0, 10}, {2, 0, 10}}, 300, waits)) {
      EXPECT_EQ(got.status, OBJ_ETIMEOUT);
      EXPECT_EQ(got.blamed_node, kHolder);
    }
  }
  EXPECT_EQ(status_of({1, 0, 10}, 20'000, false), OBJ_ENOTFOUND);
}

TEST_F(Ranges, a_client_hears_that_the_last_holder_is_silent) {
  start(kReader);
  start(kHolder);
  put(kHolder, 1, 1000, 0, {.retention = Retention::kCache});
  put(kHolder, 2, 1000, 0, {.retention = Retention::kKeep});
  ASSERT_TRUE(cluster.settle());
  holder().freeze(true);
  cluster.run_ms(1300);
  for (const uint32_t id : {1U, 2U}) {
    await(reader(), ask(id, 10, 300));
    EXPECT_EQ(verdict(), RangeVerdict::kSilent);
  }
}

TEST_F(Ranges, a_holder_that_dies_is_replaced_or_named) {
  start(kHolder);
  start(kThird);
  start(kReader);
  put(kHolder, 1, 1000);
  put(kHolder, 2, 1000, 0, {.retention = Retention::kCache});
  WholeNode& third = cluster.node(kThird);
  await(third, third.ask(op::Get{whole_id(1), 1000, 0}));
  cluster.run_ms(100);
  cluster.kill_node(kHolder);
  expect_read(std::vector<Wanted>(20, {1, 0, 1000}), 200);
  EXPECT_EQ(status_of({2, 0, 1000}, 20'000), OBJ_EUNAVAILABLE);
}

// The holder keeps the objects 1 and 2, the latter in a scope.
class KeptRanges : public Ranges {
 protected:
  static constexpr uint64_t kLossMs = 2000;
  static constexpr ScopeId kScope = 9;

  KeptRanges() {
    cluster.kill_directory();
    cluster.start_directory(0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
    for (const uint32_t node : {kHolder, kReader, kThird}) start(node);
    cluster.run_ms(kLossMs + 500);
    put(kHolder, 1, 1000, 0, {.retention = Retention::kKeep});
    put(kHolder, 2, 1000, 0, {.retention = Retention::kKeep, .scope = kScope});
    EXPECT_TRUE(cluster.settle());
  }
  void in_ms(uint64_t delay_ms, std::function<void()> action) {
    cluster.after_step = [this, action = std::move(action),
                          at_ns = cluster.now_ns() + delay_ms * kMs] {
      if (cluster.now_ns() == at_ns) action();
    };
  }
};

TEST_F(KeptRanges, a_range_of_a_lost_object_fails_when_a_get_does_and_names_the_node) {
  cluster.kill_node(kHolder);
  const uint64_t killed_ns = cluster.now_ns();
  for (int call = 0; call < 2; call++) {
    const Got got = read({{1, 0, 10}}).front();
    EXPECT_EQ(got.status, OBJ_ELOST);
    EXPECT_EQ(got.blamed_node, kHolder);
    EXPECT_GE(cluster.now_ns(), killed_ns + (kLossMs - 300) * kMs);
    EXPECT_LE(cluster.now_ns(), killed_ns + (kLossMs + 600) * kMs);
  }
  EXPECT_EQ(status_of({1, 0, 10}, 5000, false), OBJ_ELOST);
  EXPECT_EQ(status_of({99, 0, 10}, 5000, false), OBJ_ENOTFOUND);
  in_ms(20, [this] { put(kThird, 1, 500, 1); });
  expect_read({{1, 0, 500}});
  await(reader(), reader().ask(op::Delete{whole_id(2)}));
  EXPECT_EQ(status_of({2, 0, 10}, 300), OBJ_ENOTFOUND);
}

TEST_F(KeptRanges, a_range_waits_for_a_holder_that_may_return) {
  holder().freeze(true);
  cluster.run_ms(1300);
  const Got early = read({{1, 0, 10}}, 150).front();
  EXPECT_EQ(early.status, OBJ_ETIMEOUT);
  EXPECT_EQ(early.blamed_node, kHolder);
  in_ms(100, [this] { holder().freeze(false); });
  expect_read({{1, 0, 1000}});
}

TEST_F(KeptRanges, a_range_waits_for_a_subscriber_to_put_a_lost_object_again) {
  reader().objects.losses.subscribe(kScope, [](const directory::Loss&) { return true; });
  cluster.kill_node(kHolder);
  in_ms(kLossMs + 1000, [this] { put(kThird, 2, 500, 1); });
  const std::vector<Got> got = read({{1, 0, 10}, {2, 0, 500}});
  EXPECT_EQ(got[0].status, OBJ_ELOST);
  ASSERT_EQ(got[1].status, OBJ_OK);
  EXPECT_TRUE(got[1].is_part_of(objects.at(2), 0));
}

TEST_F(Ranges, a_damaged_record_is_reported_without_a_directory) {
  store(disks[kReader], 1, 10'000).is_damaged = true;
  start(kReader, 64 * kKiB, &disks[kReader]);
  cluster.kill_directory();
  cluster.step_ns = 10 * kMs;
  EXPECT_EQ(status_of({1, 0, 10}, 15'000), OBJ_EDAMAGED);
}

// The status with which a range without a deadline ends, if its rounds are a second apart, have
// these verdicts, and then repeat the last one. Nothing: it does not end.
std::optional<int> end_after(const std::vector<RangeVerdict>& verdicts) {
  const auto lane = std::make_unique<session::RangeLane>();
  obj_range range{};
  RangeBatch batch(kForeverNs, false, 0);
  batch.add(range);
  std::vector<RangeBatch::Piece> pieces;
  for (size_t round = 0; round < 100; round++) {
    const uint64_t now_ns = (round + 1) * 1000 * kMs;
    batch.fill(*lane, pieces);
    session::RangeResult attempt{};
    attempt.verdict = verdicts[std::min(round, verdicts.size() - 1)];
    lane->results[0] = std::bit_cast<session::RangeResult>(
        judge_range(std::bit_cast<session::RangeFailure>(lane->results[0]), attempt, now_ns));
    batch.take(lane->results, pieces);
    if (!batch.has_open()) return range.status;
    batch.next_round(now_ns);
  }
  return std::nullopt;
}

TEST_F(Ranges, a_range_that_has_lost_its_source_ends_unless_the_object_was_deleted) {
  using enum RangeVerdict;
  for (const RangeVerdict fault : {kUnreachable, kStalled, kUnreadable}) {
    for (const RangeVerdict next : {kNotReady, kNoDirectory, kLate}) {
      EXPECT_EQ(end_after({fault, next}), OBJ_EUNAVAILABLE);
      EXPECT_EQ(end_after({fault, next, kHolderDied}), OBJ_EUNAVAILABLE);
      EXPECT_EQ(end_after({next}), std::nullopt);
    }
    EXPECT_EQ(end_after({fault, kAbsent}), std::nullopt) << "it was deleted";
    EXPECT_EQ(end_after({fault, kMissing, kAbsent}), std::nullopt) << "it was deleted";
  }
  std::vector<RangeVerdict> changing;
  for (int round = 0; round < 40; round++)
    changing.push_back(round % 2 == 0 ? kUnreachable : kMoved);
  changing.push_back(kAbsent);
  EXPECT_EQ(end_after(changing), OBJ_EUNAVAILABLE);
}

TEST_F(Ranges, a_frozen_holder_costs_only_its_ranges_and_only_until_the_deadline) {
  start(kHolder);
  start(kThird);
  start(kReader);
  put(kHolder, 1, 1000);
  put(kThird, 2, 1000);
  ASSERT_TRUE(cluster.settle());
  holder().freeze_reads(true);
  const uint64_t begin_ns = cluster.now_ns();
  const std::vector<Got> got = read({{1, 0, 1000}, {2, 0, 1000}}, 300);
  EXPECT_LE(cluster.now_ns(), begin_ns + 310 * kMs);
  EXPECT_EQ(got[0].status, OBJ_ETIMEOUT);
  EXPECT_EQ(got[1].status, OBJ_OK);
  EXPECT_EQ(status_of({1, 0, 1000}, 55'000), OBJ_EUNAVAILABLE);
}

TEST_F(Ranges, a_transfer_that_makes_progress_is_never_cut_off) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  cluster.fabric.slow_steps[kHolder] = 2 * PullOptions().pull_timeout_ms;
  const uint64_t reads_before = cluster.fabric.posted_reads;
  expect_read({{1, 0, 1000}}, 50'000);
  EXPECT_EQ(await(reader(), reader().ask(op::Get{whole_id(1), 50'000, 0})).outcome, Outcome::kOk);
  EXPECT_EQ(cluster.fabric.posted_reads, reads_before + 2);
}

TEST_F(Ranges, a_timeout_at_a_slow_holder_cancels_nothing_until_that_falls_silent) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  cluster.fabric.slow_steps[kHolder] = 100'000;
  EXPECT_EQ(status_of({1, 0, 1000}, 200), OBJ_ETIMEOUT);
  cluster.run_ms(3000);
  EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 1U);
  holder().freeze_reads(true);
  cluster.run_ms(1100);
  EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 0U);
}

TEST_F(Ranges, a_location_that_stays_out_of_date_fails_as_soon_as_for_a_get) {
  session::RangeFailure failure{};
  const session::RangeResult moved{0, 0, 0, RangeVerdict::kMoved, {kHolder, 1}};
  for (const uint64_t ms : {1U, 1000U, 1600U}) {
    EXPECT_EQ(failure.flags, 0U);
    failure = judge_range(failure, moved, ms * kMs);
  }
  EXPECT_EQ(failure.flags, session::kRangeIsFinal);
}

// Callers that each read one object again and again, and queue for lanes as in libobj.
class SharedLanesTest : public Ranges {
 protected:
  struct Caller {
    uint32_t id;
    uint32_t reads = 0;
    session::RangeResult last{};
  };

  SharedLanesTest() {
    start(kHolder);
    start(kThird);
    start(kReader).range_lanes = std::make_shared<session::RangeLane[]>(session::kRangeLanesMax);
    put(kHolder, 1, 1000);
    put(kThird, 2, 1000);
    EXPECT_TRUE(cluster.settle());
  }
  void run(std::vector<Caller>& callers, uint64_t ms) {
    std::deque<Caller*> queue;
    for (Caller& caller : callers) queue.push_back(&caller);
    std::vector<std::pair<Caller*, uint32_t>> open(session::kRangeLanesMax);  // with its tag
    for (const uint64_t end_ns = cluster.now_ns() + ms * kMs; cluster.now_ns() < end_ns;) {
      for (uint32_t number = 0; number < open.size(); number++) {
        auto& [caller, tag] = open[number];
        session::RangeLane& lane = reader().range_lanes[number];
        if (caller != nullptr && reader().answer(tag) == nullptr) continue;
        if (caller != nullptr) {
          const bool is_read = lane.results[0].verdict == RangeVerdict::kOk;
          caller->reads += is_read ? 1 : 0;
          caller->last = is_read ? session::RangeResult{} : lane.results[0];
          queue.push_back(caller);
        }
        caller = queue.front();
        queue.pop_front();
        lane.requests[0] = {{}, 0, 1000, 0, {}, 0};
        std::memcpy(lane.requests[0].id, whole_id(caller->id).bytes.data(), OBJ_ID_BYTES);
        lane.results[0] = caller->last;
        tag = reader().ask(op::ReadRanges{number, 1, -1});
      }
      cluster.step();
    }
  }
};

TEST_F(SharedLanesTest, a_frozen_holder_leaves_lanes_to_the_reads_from_another) {
  holder().freeze_reads(true);
  std::vector<Caller> callers(40, {1});
  callers.push_back({2});
  run(callers, 1000);
  EXPECT_GE(callers.back().reads, 20U);
}

TEST_F(SharedLanesTest, a_slow_holder_leaves_lanes_too_and_serves_each_of_its_callers) {
  cluster.fabric.slow_steps[kHolder] = 40;
  std::vector<Caller> callers(24, {1});
  callers.push_back({2});
  run(callers, 2500);
  EXPECT_GE(callers.back().reads, 100U);
  for (const Caller& caller : callers) EXPECT_GE(caller.reads, 1U);
}

TEST_F(SharedLanesTest, a_fast_holder_makes_nobody_ask_twice) {
  std::vector<Caller> callers(20, {1});
  cluster.after_step = [&] {
    for (const Caller& caller : callers) ASSERT_EQ(caller.last.verdict, RangeVerdict::kOk);
  };
  run(callers, 300);
  cluster.after_step = nullptr;
  for (const Caller& caller : callers) EXPECT_GE(caller.reads, 10U);
}

// Object 1 is a cache object, and 2 is kept.
class FastMisses : public Ranges {
 protected:
  FastMisses() {
    start(kReader);
    start(kHolder);
    put(kHolder, 1, 1000, 0, kCache);
    put(kHolder, 2, 1000, 0, {.retention = Retention::kKeep});
    EXPECT_TRUE(cluster.settle());
    flags = OBJ_RANGE_MISS_FAST | OBJ_RANGE_NO_WAIT;
    expect_read({{1, 0, 1000}, {2, 0, 1000}});
  }
  session::Place place_of(uint32_t id, bool misses_fast = true) {
    const uint32_t tag = reader().ask(op::Lookup{{whole_id(id)}, 100, 0, false, misses_fast});
    await(reader(), tag);
    session::Presence found;
    std::memcpy(static_cast<void*>(&found), reader().clients.results[{1, tag}].data(),
                sizeof found);
    return found.place;
  }
  void expect_miss(uint32_t id) {
    EXPECT_EQ(place_of(id), session::Place::kNowhere);
    EXPECT_EQ(place_of(id, false), session::Place::kUnknown);
    EXPECT_EQ(status_of({id, 0, 10}, 100), OBJ_ENOTFOUND);
  }
  void expect_wait(uint32_t id) {
    EXPECT_NE(place_of(id), session::Place::kNowhere);
    EXPECT_EQ(status_of({id, 0, 10}, 300), OBJ_ETIMEOUT);
  }

  const Attributes kCache{.retention = Retention::kCache};
};

TEST_F(FastMisses, a_dead_holders_cache_object_is_absent_at_once_and_a_kept_one_is_not) {
  cluster.kill_node(kHolder);
  EXPECT_EQ(status_of({1, 0, 10}, 100), OBJ_ENOTFOUND) << "before the directory knows";
  cluster.run_ms(1300);
  expect_miss(1);
  expect_wait(2);
}

TEST_F(FastMisses, the_next_put_of_a_dead_holders_cache_object_is_found_also_without_a_majority) {
  start(kThird);
  for (const uint32_t number : {4U, 5U, 6U}) start(number);
  for (const uint32_t number : {kHolder, 4U, 5U, 6U}) cluster.kill_node(number);
  cluster.run_ms(1300);
  expect_miss(1);
  put(kThird, 1, 1000, 1, kCache);
  cluster.run_ms(10'000);
  expect_wait(2);
  expect_read({{1, 0, 1000}}, 100);
}

TEST_F(FastMisses, a_holder_that_does_not_answer_costs_only_the_first_read) {
  holder().freeze_reads(true);
  EXPECT_EQ(status_of({1, 0, 10}, 200), OBJ_ETIMEOUT);
  EXPECT_EQ(status_of({1, 0, 10}, 100), OBJ_ENOTFOUND);
  EXPECT_EQ(place_of(1), session::Place::kNowhere);
  EXPECT_EQ(place_of(2), session::Place::kRemoteMemory);
  holder().freeze_reads(false);
  EXPECT_TRUE(cluster.run_until([&] { return place_of(1) != session::Place::kNowhere; }, 5000));
  expect_read({{1, 0, 1000}}, 100);
}

TEST_F(FastMisses, all_is_absent_without_a_directory_also_for_a_call_that_is_under_way) {
  cluster.freeze_directory(true);
  const uint32_t lookup = reader().ask(op::Lookup{{whole_id(1)}, -1, 0, false, true});
  cluster.after_step = [&, at_ns = cluster.now_ns() + 30 * kMs] {
    if (cluster.now_ns() == at_ns) cluster.kill_directory();
  };
  EXPECT_EQ(status_of({1, 0, 10}, 199), OBJ_ENOTFOUND);  // too short to follow its hint
  cluster.after_step = nullptr;
  cluster.run_ms(30);
  EXPECT_NE(reader().answer(lookup), nullptr);
  expect_miss(1);
}

TEST_F(FastMisses, a_holder_that_has_announced_a_restart_is_waited_for) {
  holder().objects.membership.announce_restart();
  cluster.run_ms(20);
  cluster.kill_node(kHolder);
  expect_wait(1);
  cluster.run_ms(1300);
  expect_wait(1);
}

TEST_F(Ranges, a_lane_stays_mapped_until_its_reads_have_completed) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  holder().freeze_reads(true);
  const uint32_t tag = ask(1, 1000, -1);
  ASSERT_TRUE(cluster.run_until([&] { return reader().ranges.remote_reads_in_flight() == 1; }));
  cluster.run_ms(50);
  const std::weak_ptr<session::RangeLane[]> lanes = std::exchange(reader().range_lanes, nullptr);
  reader().service.end_session(1);
  EXPECT_FALSE(lanes.expired());
  EXPECT_TRUE(cluster.run_until([&] { return lanes.expired(); }, 100));
  EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 0U);
  EXPECT_EQ(reader().answer(tag), nullptr);
}

TEST_F(Ranges, a_request_waits_for_the_reads_of_the_one_that_it_replaces) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  put(kReader, 2, 1000);
  ASSERT_TRUE(cluster.settle());
  holder().freeze_reads(true);
  const uint32_t first = ask(1, 1000, -1);
  cluster.run_ms(50);
  const uint32_t second = ask(2, 1000, 1000);
  EXPECT_EQ(reader().answer(second), nullptr);
  EXPECT_EQ(await(reader(), first).outcome, Outcome::kCancelled);
  EXPECT_EQ(await(reader(), first).state, session::kLaneIsBusy);
  EXPECT_EQ(await(reader(), second).outcome, Outcome::kOk);
  EXPECT_EQ(verdict(), RangeVerdict::kOk);
  const uint32_t third = ask(1, 1000, -1);
  reader().ask(op::Cancel{third});
  EXPECT_EQ(await(reader(), third).outcome, Outcome::kCancelled);
}

class RegisteredRanges : public Ranges {
 protected:
  bool is_registered() const override { return true; }
  void expect_untouched_lanes() {
    for (uint32_t lane = 0; lane < kLanes; lane++) {
      EXPECT_TRUE(std::ranges::all_of(reader().range_lanes[lane].data,
                                      [](std::byte each) { return each == std::byte{0}; }));
    }
  }
};

TEST_F(RegisteredRanges, land_in_the_buffer_from_all_places_without_passing_a_lane) {
  store(disks[kReader], 3, 3 * kMiB + 5);
  store(disks[kHolder], 4, 2 * kMiB + 5);
  start(kHolder, 16 * kMiB, &disks[kHolder]);
  start(kReader, 4 * kMiB, &disks[kReader]);
  put(kHolder, 1, 10 * kMiB);
  put(kReader, 2, 3 * kMiB);
  ASSERT_TRUE(cluster.settle());
  for (const bool proves : {true, false}) {
    cluster.fabric.proves = proves;
    expect_read({{1, 3, 9 * kMiB},
                 {2, 1, 3 * kMiB - 1},
                 {3, 2, 3 * kMiB},
                 {4, 0, 2 * kMiB + 5},
                 {1, 0, 10 * kMiB},
                 {1, 77, 1}});
  }
  expect_untouched_lanes();
}

TEST_F(RegisteredRanges, a_long_range_is_read_from_all_holders) {
  start(kHolder, 8 * kMiB);
  start(kThird, 8 * kMiB);
  start(kReader);
  put(kHolder, 1, 6 * kMiB);
  await(cluster.node(kThird), cluster.node(kThird).ask(op::Get{whole_id(1), 5000, 0}));
  ASSERT_TRUE(cluster.settle());
  expect_read({{1, 0, 6 * kMiB}});
  const auto& received = reader().objects.received_bytes().by_holder(ReadVia::kVerbs);
  ASSERT_EQ(received.size(), 2U);
  EXPECT_EQ(received.at(kHolder), 3 * kMiB);
  EXPECT_EQ(received.at(kThird), 3 * kMiB);
}

TEST_F(RegisteredRanges, keep_to_the_bandwidth_limit) {
  start(kHolder, 16 * kMiB);
  start(kReader);
  put(kHolder, 1, 8 * kMiB);
  ASSERT_TRUE(cluster.settle());
  reader().objects.driver.manager().set_pull_bandwidth(10 * kMiB, cluster.now_ns());
  const uint64_t begin_ns = cluster.now_ns();
  expect_read({{1, 0, 8 * kMiB}});
  EXPECT_NEAR(static_cast<double>(cluster.now_ns() - begin_ns) / kMs, 710, 30);
}

TEST_F(RegisteredRanges, a_request_outlasts_its_deadline_a_cancel_or_a_stop_until_its_reads_end) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  holder().freeze_reads(true);
  std::vector<std::byte> bytes(1000);
  const uint32_t number = register_buffer(bytes);
  for (const Outcome outcome : {Outcome::kOk, Outcome::kCancelled, Outcome::kUnavailable}) {
    const uint32_t tag =
        ask(1, 1000, outcome == Outcome::kOk ? 40 : -1, number, session::kInBuffer);
    cluster.run_ms(30);
    ASSERT_EQ(reader().ranges.remote_reads_in_flight(), 1U);
    if (outcome == Outcome::kCancelled) reader().ask(op::Cancel{tag});
    if (outcome == Outcome::kUnavailable) reader().ranges.stop();
    ASSERT_EQ(reader().answer(tag), nullptr);
    EXPECT_TRUE(reader().ranges.fills_buffers());
    const session::Completion completion = await(reader(), tag);
    EXPECT_EQ(completion.outcome, outcome);
    EXPECT_NE(completion.state, session::kLaneIsBusy);
    EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 0U);
    EXPECT_FALSE(reader().ranges.fills_buffers());
  }
}

TEST_F(RegisteredRanges, a_buffer_outlives_its_session_until_its_reads_end) {
  start(kHolder);
  start(kReader);
  put(kHolder, 1, 1000);
  ASSERT_TRUE(cluster.settle());
  holder().freeze_reads(true);
  std::vector<std::byte> bytes(1000);
  const uint32_t number = register_buffer(bytes);
  const std::weak_ptr<RegisteredBuffer> buffer = reader().buffers.find(1, number);
  ask(1, 1000, -1, number, session::kInBuffer);
  cluster.run_ms(30);
  reader().buffers.end_session(1);
  reader().service.end_session(1);
  EXPECT_FALSE(buffer.expired());
  EXPECT_TRUE(cluster.run_until([&] { return buffer.expired(); }, 100));
  EXPECT_EQ(reader().ranges.remote_reads_in_flight(), 0U);
}

TEST_F(RegisteredRanges, a_buffer_that_is_unknown_foreign_short_or_broken_fails_the_range) {
  struct Broken : RegisteredBuffer {
    using RegisteredBuffer::RegisteredBuffer;
    bool is_intact() const override { return false; }
  };
  start(kReader);
  put(kReader, 1, 1000);
  std::vector<std::byte> bytes(1000);
  const auto verdict_with = [&](uint32_t number, uint64_t offset) {
    await(reader(), ask(1, 100, 100, number, session::kInBuffer | offset));
    return verdict();
  };
  const uint32_t own = register_buffer(bytes);
  const uint32_t foreign = reader().buffers.add(2, std::make_shared<RegisteredBuffer>(bytes));
  EXPECT_EQ(verdict_with(own + 100, 0), RangeVerdict::kBadBuffer);
  EXPECT_EQ(verdict_with(foreign, 0), RangeVerdict::kBadBuffer);
  EXPECT_EQ(verdict_with(own, 901), RangeVerdict::kBadBuffer);
  EXPECT_EQ(verdict_with(own, UINT64_MAX), RangeVerdict::kBadBuffer);
  EXPECT_EQ(bytes, std::vector<std::byte>(1000));
  EXPECT_EQ(verdict_with(own, 900), RangeVerdict::kOk);
  EXPECT_EQ(verdict_with(reader().buffers.add(1, std::make_shared<Broken>(bytes)), 0),
            RangeVerdict::kBadBuffer);
}

class ReusedRanges : public Ranges, public ::testing::WithParamInterface<bool> {
 protected:
  bool is_registered() const override { return GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Buffers, ReusedRanges, ::testing::Bool());

// The holder deletes, puts again, spills and evicts all the time, and reads prove nothing.
TEST_P(ReusedRanges, bytes_are_of_one_put_while_the_holder_reuses_its_memory) {
  constexpr uint32_t kIds = 6;
  constexpr uint64_t kBytes = 20'000;
  std::mt19937_64 random(test_seed());
  cluster.fabric.proves = false;
  cluster.fabric.steps_max = 8;
  start(kHolder, 64 * kKiB, &disks[kHolder]);
  start(kReader);
  std::map<uint32_t, std::vector<std::vector<std::byte>>> puts;
  cluster.after_step = [&] {
    const auto id = static_cast<uint32_t>(1 + random() % kIds);
    if (random() % 6 == 0) holder().ask(op::Delete{whole_id(id)});
    if (holder().holds(whole_id(id))) return;
    auto bytes = content(id, kBytes, static_cast<uint32_t>(puts[id].size()));
    if (holder().plant(whole_id(id), bytes)) puts[id].push_back(std::move(bytes));
  };
  for (uint32_t round = 0; round < 100; round++) {
    std::vector<Wanted> wanted;
    for (uint32_t id = 1; id <= kIds; id++) wanted.push_back({id, round, kBytes - round});
    const std::vector<Got> got = read(wanted, 30'000);
    for (uint32_t id = 1; id <= kIds; id++) {
      const Got& one = got[id - 1];
      ASSERT_EQ(one.status, OBJ_OK);
      ASSERT_TRUE(std::ranges::any_of(puts[id].rbegin(), puts[id].rend(), [&](const auto& whole) {
        return one.is_part_of(whole, round);
      }));
    }
  }
  cluster.after_step = nullptr;
}

}  // namespace
}  // namespace obj::sim::whole_ranges_test
