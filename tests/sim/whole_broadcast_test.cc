// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_broadcast_test.cc -- whole nodes get one object at once, and some of them fail.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>

#include "base/attributes.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_broadcast_test {
namespace {

constexpr uint32_t kChunkBytes = 1024;
constexpr size_t kBytes = size_t{64} * kChunkBytes;
constexpr uint32_t kHolder = 1;
constexpr uint32_t kLast = 7;
constexpr uint32_t kMiddle = 4;
constexpr int32_t kPatienceMs = 60'000;
// Less than a reader waits before it turns to the holder by itself.
constexpr uint64_t kRepairMs = 2'500;

class WholeBroadcast : public ::testing::Test {
 protected:
  explicit WholeBroadcast(size_t directories = 1, uint64_t round = 0)
      : cluster_(test_seed() + round, directories) {
    cluster_.step_ns = 2'000'000;
    for (size_t index = 0; index < directories; index++) {
      cluster_.kill_directory(index);
      cluster_.start_directory(index, {.rebuild_grace_ms = 0, .chunk_bytes = kChunkBytes});
    }
  }

  void start(FakeTierDisk* holders_disk = nullptr) {
    for (uint32_t number = kHolder; number <= last_; number++) {
      WholeNodeOptions options{.arena_bytes = bytes_ * objects_ + bytes_ / 2};
      options.pull.object_chunk_size = kChunkBytes;
      options.pull.first_window_bytes = 4 * kChunkBytes;
      options.disk = number == kHolder ? holders_disk : nullptr;
      cluster_.start_node(number, options);
    }
    ASSERT_TRUE(cluster_.settle());
  }
  void put() {
    ASSERT_TRUE(cluster_.node(kHolder).put(id_, whole_content(1, bytes_)));
    ASSERT_TRUE(cluster_.settle());
  }
  // Node 2 has finished its get afterwards.
  void put_in_scope_and_get() {
    WholeNode& holder = cluster_.node(kHolder);
    const AttributesRef attributes({.scope = scope_id_of("job")});
    const uint32_t create = holder.ask(op::Create{id_, bytes_, 0, kPatienceMs, attributes, "job"});
    ASSERT_TRUE(cluster_.run_until([&] { return holder.answer(create) != nullptr; }));
    const auto created = holder.answer(create)->completion;
    holder.fill(created.offset, whole_content(1, bytes_));
    holder.ask(op::Seal{{created.slot, created.generation}});
    ASSERT_TRUE(cluster_.settle());
    get(2);
    expect_all_get_it(kRepairMs);
  }
  // The holder has it only in storage afterwards.
  void put_and_spill() {
    put();
    WholeNode& holder = cluster_.node(kHolder);
    const uint32_t create = holder.ask(op::Create{whole_id(2), bytes_, 0, kPatienceMs});
    ASSERT_TRUE(cluster_.run_until([&] { return holder.answer(create) != nullptr; }));
    ASSERT_TRUE(cluster_.settle());
    ASSERT_FALSE(holder.store.describe(id_));
  }
  void limit(uint32_t reader, uint64_t bytes_per_s) {
    cluster_.node(reader).objects.driver.manager().set_pull_bandwidth(bytes_per_s,
                                                                      cluster_.now_ns());
  }
  void get(uint32_t reader) {
    gets_[reader] = cluster_.node(reader).ask(op::Get{id_, kPatienceMs, 0});
  }
  void get_all() {
    for (uint32_t reader = kHolder + 1; reader <= last_; reader++) get(reader);
  }
  // The readers form a chain in the order of their numbers, and the middle has a few chunks.
  void start_chain() {
    start();
    put();
    for (uint32_t reader = kHolder + 1; reader <= kLast; reader++) {
      limit(reader, 4 * bytes_);
      get(reader);
      cluster_.run_ms(10);
      ASSERT_TRUE(
          cluster_.run_until([&] { return cluster_.node(reader).store.look_up(id_).has_value(); }));
    }
    ASSERT_TRUE(cluster_.run_until([&] { return received(kLast, kLast - 1) > 0; }));
    ASSERT_FALSE(cluster_.node(kMiddle).holds(id_));
  }

  const FakeClients::Answer* answer(uint32_t reader) {
    return cluster_.node(reader).answer(gets_.at(reader));
  }
  bool all_are_answered() {
    return std::ranges::all_of(gets_,
                               [&](const auto& get) { return answer(get.first) != nullptr; });
  }
  void expect_all_get_it(uint64_t within_ms) {
    ASSERT_TRUE(cluster_.run_until([&] { return all_are_answered(); }, within_ms));
    for (const auto& [reader, tag] : gets_) {
      ASSERT_EQ(answer(reader)->completion.outcome, session::Outcome::kOk)
          << answer(reader)->detail;
      EXPECT_TRUE(std::ranges::equal(cluster_.node(reader).bytes(*answer(reader)),
                                     whole_content(1, bytes_)));
    }
  }
  uint64_t received(uint32_t reader, uint32_t from) {
    const auto& holders = cluster_.node(reader).objects.received_bytes().by_holder(ReadVia::kVerbs);
    return holders.contains(from) ? holders.at(from) : 0;
  }
  // To the nodes that still run.
  uint64_t sent_by(uint32_t holder) {
    uint64_t bytes = 0;
    for (uint32_t reader = kHolder; reader <= last_; reader++) {
      if (cluster_.has(reader)) bytes += received(reader, holder);
    }
    return bytes;
  }
  void expect_repair() {
    expect_all_get_it(kRepairMs);
    EXPECT_LE(sent_by(kHolder), bytes_ * 5 / 4);
  }

  ObjectId id_ = whole_id(1);
  uint32_t last_ = kLast;
  size_t bytes_ = kBytes;
  size_t objects_ = 1;  // that an arena holds
  FakeTierDisk disk_;
  WholeCluster cluster_;
  std::map<uint32_t, uint32_t> gets_;  // the tag of each reader
};

TEST_F(WholeBroadcast, the_holder_sends_the_object_once) {
  start();
  put();
  get_all();
  expect_repair();
}

TEST_F(WholeBroadcast, no_node_sends_much_to_a_hundred_readers) {
  last_ = kHolder + 100;
  start();
  put();
  get_all();
  expect_repair();
  for (uint32_t node = kHolder; node <= last_; node++) EXPECT_LE(sent_by(node), 3 * bytes_) << node;
}

TEST_F(WholeBroadcast, a_hundred_readers_finish_while_some_of_them_die) {
  last_ = kHolder + 100;
  start();
  put();
  get_all();
  ASSERT_TRUE(cluster_.run_until([&] { return sent_by(kHolder) >= bytes_ / 2; }));
  for (uint32_t reader = 10; reader < last_; reader += 10) {
    cluster_.kill_node(reader);
    gets_.erase(reader);
  }
  expect_all_get_it(30'000);
}

TEST_F(WholeBroadcast, readers_that_wait_for_the_put_form_a_tree) {
  cluster_.fabric.proves = false;
  start();
  get_all();
  cluster_.run_ms(50);
  put();
  expect_repair();
}

TEST_F(WholeBroadcast, readers_soon_after_a_broadcast_spare_the_holder) {
  start();
  put();
  get(2);
  get(3);
  for (uint32_t reader = 4; reader <= kLast; reader++) {
    expect_all_get_it(kRepairMs);
    cluster_.run_ms(20);
    get(reader);
  }
  expect_repair();
}

TEST_F(WholeBroadcast, a_series_of_single_readers_spares_the_holder) {
  start();
  put();
  for (uint32_t reader = kHolder + 1; reader <= kLast; reader++) {
    get(reader);
    expect_all_get_it(kRepairMs);
    cluster_.run_ms(20);
  }
  for (uint32_t reader = 5; reader <= kLast; reader++) EXPECT_EQ(received(reader, kHolder), 0U);
  EXPECT_GT(received(kLast, 2), 0U);
  EXPECT_GT(received(kLast, 3), 0U);
}

TEST_F(WholeBroadcast, a_single_reader_stripes_over_the_whole_copies) {
  start();
  put();
  get(2);
  expect_all_get_it(kRepairMs);
  cluster_.run_ms(20);
  get(3);
  expect_all_get_it(kRepairMs);
  EXPECT_GT(received(3, kHolder), kBytes / 16);
  EXPECT_GT(received(3, 2), kBytes / 16);
}

TEST_F(WholeBroadcast, ranks_that_follow_each_other_spare_the_holder_of_a_scopes_object) {
  start();
  put_in_scope_and_get();
  for (uint32_t reader = 3; reader <= kLast; reader++) {
    cluster_.run_ms(300);
    get(reader);
    expect_all_get_it(kRepairMs);
  }
  EXPECT_EQ(sent_by(kHolder), bytes_);
}

TEST_F(WholeBroadcast, a_much_later_reader_of_a_scopes_object_stripes) {
  start();
  put_in_scope_and_get();
  cluster_.run_ms(2'000);
  get(3);
  expect_all_get_it(kRepairMs);
  EXPECT_GT(received(3, kHolder), kBytes / 16);
  EXPECT_GT(received(3, 2), kBytes / 16);
}

TEST_F(WholeBroadcast, a_rank_does_not_wait_for_the_dead_node_that_it_follows) {
  start();
  put_in_scope_and_get();
  cluster_.run_ms(300);
  cluster_.kill_node(2);
  gets_.erase(2);
  get(3);
  expect_all_get_it(kRepairMs);
}

TEST_F(WholeBroadcast, a_spilled_object_is_read_from_storage_once) {
  start(&disk_);
  put_and_spill();
  get_all();
  expect_repair();
}

// Its first reader takes 6 s.
TEST_F(WholeBroadcast, a_record_that_takes_long_to_read_is_read_once) {
  bytes_ = kPieceBytes + kBytes;
  start(&disk_);
  put_and_spill();
  for (uint32_t reader = 2; reader <= 4; reader++) {
    limit(reader, bytes_ / 6);
    get(reader);
  }
  expect_all_get_it(30'000);
  EXPECT_LE(sent_by(kHolder), bytes_ * 5 / 4);
}

// Each object gains a chunk only every 4 s.
TEST_F(WholeBroadcast, many_objects_over_slow_links_are_sent_about_once) {
  constexpr uint32_t kObjects = 16;
  constexpr size_t kEachBytes = kBytes / kObjects;
  start();
  for (uint32_t id = 1; id <= kObjects; id++) {
    ASSERT_TRUE(cluster_.node(kHolder).put(whole_id(id), whole_content(id, kEachBytes)));
  }
  ASSERT_TRUE(cluster_.settle());
  for (uint32_t reader = kHolder + 1; reader <= kLast; reader++) {
    limit(reader, kObjects * kChunkBytes / 4);
    for (uint32_t id = 1; id <= kObjects; id++) {
      gets_[reader] = cluster_.node(reader).ask(op::Get{whole_id(id), -1, id, id < kObjects});
    }
  }
  ASSERT_TRUE(cluster_.run_until([&] { return all_are_answered(); }, 60'000));
  for (const auto& [reader, tag] : gets_) {
    for (uint32_t id = 1; id <= kObjects; id++) {
      EXPECT_TRUE(cluster_.node(reader).holds(whole_id(id))) << reader << " " << id;
    }
  }
  EXPECT_LE(sent_by(kHolder), kBytes * 5 / 4);
}

// It answers the probes, and no directory replaces it.
TEST_F(WholeBroadcast, readers_turn_to_the_holder_if_their_sender_only_answers) {
  start_chain();
  cluster_.kill_directory();
  limit(kMiddle, 1);
  gets_.erase(kMiddle);
  expect_all_get_it(20'000);
}

TEST_F(WholeBroadcast, a_reader_does_not_wait_again_for_a_sender_that_it_cannot_reach) {
  cluster_.fabric.silent_steps_max = 1'500;  // 3 s
  cluster_.fabric.dropping = {{3, 2}};
  objects_ = 3;
  start();
  for (uint32_t round = 0; round < 3; round++) {
    put();
    for (const uint32_t reader : {2U, 3U}) {
      limit(reader, 4 * bytes_);
      get(reader);
      cluster_.run_ms(40);  // the next reader becomes this one's child
    }
    SCOPED_TRACE(round);
    expect_all_get_it(round == 0 ? 10'000 : 600);
    cluster_.run_ms(4'000);
    id_ = whole_id(10 + round);
  }
}

TEST_F(WholeBroadcast, a_reader_does_not_wait_again_for_a_sender_that_only_answers) {
  objects_ = 3;
  start();
  for (uint32_t round = 0; round < 2; round++) {
    put();
    limit(2, 1);
    get(2);
    gets_.clear();
    cluster_.run_ms(40);
    get(3);
    cluster_.run_ms(100);
    cluster_.freeze_directory(true);  // or it would replace that sender
    SCOPED_TRACE(round);
    expect_all_get_it(round == 0 ? 20'000 : 500);
    cluster_.freeze_directory(false);
    limit(2, 0);
    cluster_.run_ms(5'000);
    id_ = whole_id(10);
  }
}

TEST_F(WholeBroadcast, survives_the_death_of_a_node_in_the_middle) {
  start_chain();
  cluster_.kill_node(kMiddle);
  gets_.erase(kMiddle);
  expect_repair();
}

TEST_F(WholeBroadcast, survives_the_death_of_the_first_reader) {
  start_chain();
  cluster_.kill_node(2);
  gets_.erase(2);
  expect_repair();
}

TEST_F(WholeBroadcast, passes_a_frozen_node_which_finishes_later) {
  cluster_.fabric.proves = false;
  start_chain();
  cluster_.node(kMiddle).freeze(true);
  const auto frozen = gets_.extract(kMiddle);
  expect_repair();
  cluster_.node(kMiddle).freeze(false);
  gets_[kMiddle] = frozen.mapped();
  expect_all_get_it(kRepairMs);
}

TEST_F(WholeBroadcast, passes_a_node_that_answers_the_directory_but_no_reads) {
  start_chain();
  cluster_.node(kMiddle).freeze_reads(true);
  expect_all_get_it(6'000);
  EXPECT_LE(sent_by(kHolder), 2 * kBytes);
}

TEST_F(WholeBroadcast, passes_a_node_that_gives_up) {
  start_chain();
  cluster_.node(kMiddle).objects.stop(cluster_.now_ns());
  gets_.erase(kMiddle);
  expect_all_get_it(1'000);
  EXPECT_LE(sent_by(kHolder), kBytes * 5 / 4);
}

TEST_F(WholeBroadcast, nobody_waits_for_a_node_that_waits_for_memory) {
  start();
  put();
  WholeNode& full = cluster_.node(2);
  full.ask(op::Create{whole_id(2), kBytes, 0, kPatienceMs}, /*session=*/2);
  cluster_.run_ms(20);  // the create claims its name before it takes memory
  get(2);
  cluster_.run_ms(20);
  const auto waiting = gets_.extract(2);
  for (uint32_t reader = 3; reader <= kLast; reader++) get(reader);
  expect_all_get_it(1'000);
  EXPECT_FALSE(full.holds(id_));
  full.store.reaper().end_session(2);
  full.service.on_bell();
  gets_[2] = waiting.mapped();
  expect_repair();
}

TEST_F(WholeBroadcast, readers_turn_to_the_holder_if_the_directory_dies_with_their_sender) {
  start_chain();
  cluster_.kill_directory();
  cluster_.kill_node(kMiddle);
  gets_.erase(kMiddle);
  expect_all_get_it(5'000);
}

TEST_F(WholeBroadcast, a_restarted_directory_builds_the_tree_again) {
  start_chain();
  cluster_.kill_directory();
  cluster_.start_directory(0, {.chunk_bytes = kChunkBytes});
  expect_all_get_it(kRepairMs);
  EXPECT_LE(sent_by(kHolder), 2 * kBytes);
}

// Many seeds: only in some is a partial copy the last source that a reader hears of.
class WholeBroadcastInRounds : public WholeBroadcast,
                               public ::testing::WithParamInterface<uint64_t> {
 protected:
  WholeBroadcastInRounds() : WholeBroadcast(1, GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(Seeds, WholeBroadcastInRounds, ::testing::Range<uint64_t>(0, 100));

TEST_P(WholeBroadcastInRounds, gets_fail_when_the_only_whole_copy_dies) {
  start_chain();
  cluster_.kill_node(kHolder);
  ASSERT_TRUE(cluster_.run_until([&] { return all_are_answered(); },
                                 directory::DirectoryOptions().loss_timeout_ms + 8'000));
  for (const auto& [reader, tag] : gets_) {
    EXPECT_EQ(answer(reader)->completion.outcome, session::Outcome::kLost) << reader;
  }
}

TEST_F(WholeBroadcast, a_delete_leaves_no_copy_and_a_new_put_is_broadcast) {
  start_chain();
  const uint32_t tag = cluster_.node(kHolder).ask(op::Delete{id_});
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(kHolder).answer(tag) != nullptr; }));
  cluster_.run_ms(100);
  for (const auto& [reader, unused] : gets_) EXPECT_FALSE(cluster_.node(reader).store.look_up(id_));
  const uint64_t earlier_bytes = sent_by(kHolder);
  put();
  expect_all_get_it(kRepairMs);
  EXPECT_LE(sent_by(kHolder) - earlier_bytes, kBytes * 5 / 4);
}

class WholeBroadcastWithTwoDirectories : public WholeBroadcast {
 protected:
  WholeBroadcastWithTwoDirectories() : WholeBroadcast(2) {}
};

TEST_F(WholeBroadcastWithTwoDirectories, the_second_directory_repairs_the_tree_for_stale_reads) {
  start_chain();
  for (uint32_t number = kHolder; number <= kLast; number++)
    cluster_.node(number).objects.membership.allow_stale_reads(true);
  cluster_.kill_directory(0);
  cluster_.kill_node(kMiddle);
  gets_.erase(kMiddle);
  expect_all_get_it(kRepairMs);
  EXPECT_LE(sent_by(kHolder), 2 * kBytes);
}

}  // namespace
}  // namespace obj::sim::whole_broadcast_test
