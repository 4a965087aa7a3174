// SPDX-License-Identifier: Apache-2.0
// Goal: what clients see of storage: objects that were spilled are got like any others, byte-exact;
// storage that is full or damaged is an error with a cause; nothing hangs. Method: whole nodes in
// one thread, on a fake network, fake disks and a fake clock.
#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <random>
#include <ranges>
#include <set>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_storage_test {
namespace {

using session::Outcome;

constexpr size_t kKiB = 1024;
constexpr uint32_t kNode = 1;

class WholeStorage : public ::testing::Test {
 protected:
  WholeNode& start(uint64_t arena_bytes = 64 * kKiB, uint64_t reserve_bytes = 0) {
    WholeNodeOptions options;
    options.arena_bytes = arena_bytes;
    options.reserve_bytes = reserve_bytes;
    options.disk = &disk;
    WholeNode& started = cluster.start_node(kNode, options);
    EXPECT_TRUE(cluster.settle());
    return started;
  }
  WholeNode& node() { return cluster.node(kNode); }
  // As a client does it: a create that waits for room, and a seal.
  void put(uint32_t id, size_t bytes) {
    const auto& created = await(node().ask(op::Create{whole_id(id), bytes, 0, 10'000}));
    ASSERT_EQ(created.completion.outcome, Outcome::kOk) << id << " " << created.detail;
    const ObjectRef ref{created.completion.slot, created.completion.generation};
    node().fill(created.completion.offset, whole_content(id, bytes));
    const auto& sealed = await(node().ask(op::Seal{ref}));
    ASSERT_EQ(sealed.completion.outcome, Outcome::kOk) << id;
  }
  const FakeClients::Answer& await(uint32_t tag, uint64_t limit_ms = 60'000) {
    EXPECT_TRUE(cluster.run_until([&] { return node().answer(tag) != nullptr; }, limit_ms));
    static const FakeClients::Answer kNone{};
    return node().answer(tag) != nullptr ? *node().answer(tag) : kNone;
  }
  const FakeClients::Answer& get(uint32_t id, uint32_t cell = 0, int32_t timeout_ms = 30'000) {
    return await(node().ask(op::Get{whole_id(id), timeout_ms, cell}));
  }
  void expect_content(uint32_t id, size_t bytes) {
    const FakeClients::Answer& answer = get(id);
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << id << " " << answer.detail;
    EXPECT_TRUE(std::ranges::equal(node().bytes(answer), whole_content(id, bytes))) << id;
    node().release(0);
  }
  // One call for the objects from `first` on, to be viewed in cells of the same numbers. Its tags.
  std::vector<uint32_t> ask_many(uint32_t first, uint32_t count) {
    std::vector<uint32_t> tags;
    for (uint32_t id = first; id < first + count; id++) {
      tags.push_back(node().ask(op::Get{whole_id(id), -1, id, id + 1 < first + count}));
    }
    return tags;
  }
  // How it ends, within `limit_ms`. What was got is released.
  std::vector<Outcome> end_many(uint32_t first, const std::vector<uint32_t>& tags,
                                uint64_t limit_ms = 60'000) {
    std::vector<Outcome> outcomes;
    for (const uint32_t tag : tags) outcomes.push_back(await(tag, limit_ms).completion.outcome);
    for (uint32_t i = 0; i < tags.size(); i++) node().release(first + i);
    return outcomes;
  }
  // Until `id` is in storage only.
  void push_out(uint32_t id, uint32_t fillers_from = 10'000) {
    await(node().ask(op::Spill{whole_id(id)}));
    for (uint32_t filler = fillers_from; node().store.look_up(whole_id(id)); filler++) {
      put(filler, kKiB);
    }
  }
  void check() {
    node().store.check_invariants();
    EXPECT_EQ(node().store.ledger(), node().store.inventory().recount());
    EXPECT_EQ(node().storage->spilled().totals(), node().storage->spilled().recount());
  }

  FakeTierDisk disk;
  WholeCluster cluster;
};

// A client that guessed would read another node's put in place of its own node's.
class PutThatLeavesMemory : public WholeStorage {
 protected:
  void SetUp() override {
    start();
    cluster.start_node(2);
    ASSERT_TRUE(cluster.settle());
  }
  void put_unheard() {
    put(1, 40 * kKiB);
    cluster.freeze_directory(true);
  }
  // A replace takes its memory without the leader.
  void leave_memory() {
    ASSERT_TRUE(may_guess());
    await(node().ask(
        op::Create{whole_id(3), 40 * kKiB, 0, 10'000, AttributesRef({.is_replacing = true})}));
    ASSERT_FALSE(node().store.look_up(whole_id(1)));
    ASSERT_TRUE(node().holds(whole_id(1)));
  }
  void hear_leader() {
    cluster.freeze_directory(false);
    cluster.run_ms(500);
  }
  bool may_guess() { return node().store.control_header().direct_mode.load() == DirectMode::kOn; }
};

TEST_F(PutThatLeavesMemory, stops_guesses_until_the_leader_shows_it) {
  put_unheard();
  leave_memory();
  EXPECT_FALSE(may_guess());
  hear_leader();
  EXPECT_TRUE(may_guess());
}

TEST_F(PutThatLeavesMemory, leaves_guesses_on_if_it_is_shown) {
  put(1, 40 * kKiB);
  cluster.run_ms(500);
  cluster.freeze_directory(true);
  leave_memory();
  EXPECT_TRUE(may_guess());
}

TEST_F(WholeStorage, ten_times_the_arena_is_got_at_random_byte_exact) {
  start();
  std::mt19937_64 random(test_seed());
  std::map<uint32_t, size_t> sizes;
  size_t total = 0;
  for (uint32_t id = 1; total < 640 * kKiB; id++) {
    sizes[id] = 1 + random() % (6 * kKiB);
    total += sizes[id];
    put(id, sizes[id]);
  }
  for (int i = 0; i < 500; i++) {
    const auto at = std::next(sizes.begin(), static_cast<long>(random() % sizes.size()));
    expect_content(at->first, at->second);
  }
  EXPECT_LE(node().tier->writes, static_cast<int>(sizes.size()));
  check();
}

TEST_F(WholeStorage, a_multi_get_of_what_fits_is_answered_as_a_whole) {
  start();
  for (uint32_t id = 1; id <= 120; id++) put(id, 2 * kKiB);
  std::vector<uint32_t> tags;
  for (uint32_t id = 1; id <= 20; id++) {
    tags.push_back(node().ask(op::Get{whole_id(id), 10'000, id, id < 20}));
  }
  for (uint32_t i = 0; i < 20; i++) {
    const auto& answer = await(tags[i]);
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
    EXPECT_TRUE(std::ranges::equal(node().bytes(answer), whole_content(i + 1, 2 * kKiB)));
  }
  check();
}

// Each holds what is in memory of its objects while it waits for the rest.
// Views hold so many clean objects that the rest stays below the watermark.
TEST_F(WholeStorage, restores_that_need_room_have_it_spilled_in_batches) {
  constexpr uint32_t kCount = 64;
  start(2 * kCount * 4 * kKiB);
  for (uint32_t id = 0; id < 2 * kCount; id++) {
    put(id, 4 * kKiB);
    await(node().ask(op::Spill{whole_id(id)}));
  }
  for (uint32_t id = 0; id < kCount; id++) ASSERT_EQ(get(id, id).completion.outcome, Outcome::kOk);
  for (uint32_t id = 1000; id < 1000 + kCount; id++) put(id, 4 * kKiB);
  const int batches_before = node().tier->write_batches;
  for (uint32_t id = kCount; id < 2 * kCount; id++) {
    ASSERT_EQ(get(id, id).completion.outcome, Outcome::kOk);
  }
  EXPECT_LE(node().tier->write_batches - batches_before, int{kCount} / 8);
}

TEST_F(WholeStorage, ten_multi_gets_at_once_end_though_memory_holds_one_and_a_half) {
  start(15 * kKiB);
  for (uint32_t id = 1; id <= 100; id++) put(id, kKiB);
  std::map<uint32_t, std::vector<uint32_t>> calls;
  for (uint32_t call = 0; call < 10; call++) {
    for (uint32_t i = 0; i < 10; i++) {
      const op::Get get{whole_id(i * 10 + call + 1), -1, call * 10 + i, i < 9};
      calls[call].push_back(node().ask(get));
    }
  }
  const auto take_answered = [&] {
    std::erase_if(calls, [&](const auto& entry) {
      const auto& [call, tags] = entry;
      const auto is_here = [&](uint32_t tag) { return node().answer(tag) != nullptr; };
      if (!std::ranges::all_of(tags, is_here)) return false;
      for (uint32_t i = 0; i < 10; i++) {
        const auto& answer = *node().answer(tags[i]);
        EXPECT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
        EXPECT_TRUE(
            std::ranges::equal(node().bytes(answer), whole_content(i * 10 + call + 1, kKiB)));
        node().release(call * 10 + i);
      }
      return true;
    });
    return calls.empty();
  };
  EXPECT_TRUE(cluster.run_until(take_answered, 60'000)) << calls.size() << " calls are left";
  check();
}

// Nothing comes from storage meanwhile, so the first call keeps its turn.
TEST_F(WholeStorage, a_delete_is_told_to_a_multi_get_that_has_no_turn_and_keeps_no_other_waiting) {
  start(15 * kKiB);
  for (uint32_t id = 1; id <= 45; id++) put(id, kKiB);
  ASSERT_FALSE(node().store.find_sealed(whole_id(30)));
  ASSERT_TRUE(node().store.find_sealed(whole_id(45)));
  node().disk_completions_max = 0;
  const auto first = ask_many(1, 10);
  const auto second = ask_many(11, 10);
  const auto third = ask_many(21, 10);
  const uint32_t cold = node().ask(op::Get{whole_id(12), -1, 100, true});
  const uint32_t here = node().ask(op::Get{whole_id(45), -1, 101});
  EXPECT_EQ(node().answer(here), nullptr);
  for (const uint32_t id : {11u, 45u}) await(node().ask(op::Delete{whole_id(id)}));

  node().disk_completions_max = SIZE_MAX;
  const std::vector<Outcome> all(10, Outcome::kOk);
  EXPECT_EQ(end_many(1, first), all);
  std::vector<Outcome> all_but_one = all;
  all_but_one.front() = Outcome::kNotFound;
  EXPECT_EQ(end_many(11, second), all_but_one);
  EXPECT_EQ(end_many(21, third), all);
  EXPECT_EQ(await(cold).completion.outcome, Outcome::kOk);
  EXPECT_EQ(await(here).completion.outcome, Outcome::kNotFound);
  check();
}

// Its directory was removed. Who asked may wait for a new put of the same ids.
TEST_F(WholeStorage, a_multi_get_whose_objects_are_lost_before_its_turn_keeps_no_other_waiting) {
  start(15 * kKiB);
  for (uint32_t id = 1; id <= 45; id++) put(id, kKiB);
  node().disk_completions_max = 0;
  const auto first = ask_many(1, 8);  // is admitted, and waits for the disk
  const auto lost = ask_many(9, 8);
  cluster.run_ms(10);
  disk.records.clear();
  node().storage->on_store_lost(0);
  node().disk_completions_max = SIZE_MAX;
  EXPECT_EQ(end_many(1, first, 100), std::vector(8, Outcome::kDamaged));

  for (uint32_t id = 101; id <= 145; id++) put(id, kKiB);
  EXPECT_EQ(end_many(101, ask_many(101, 10)), std::vector(10, Outcome::kOk));
  EXPECT_EQ(node().answer(lost.front()), nullptr);
}

// Objects go and are put anew meanwhile: calls lose members before their turns, and in them.
TEST_F(WholeStorage, random_multi_gets_end_whatever_is_deleted_meanwhile) {
  constexpr uint32_t kObjects = 60;
  constexpr uint32_t kCallsAtOnce = 6;
  std::mt19937_64 random(test_seed());
  start(15 * kKiB);
  for (uint32_t id = 1; id <= kObjects; id++) put(id, kKiB);
  std::vector<std::map<uint32_t, uint32_t>> calls;  // pin cells, by tag
  uint32_t next_cell = 0;
  uint32_t ended = 0;
  const auto ask = [&] {
    std::map<uint32_t, uint32_t>& call = calls.emplace_back();
    for (size_t left = 2 + random() % 9; left > 0; left--) {
      ObjectId id;
      do {
        id = whole_id(static_cast<uint32_t>(1 + random() % kObjects));
      } while (!node().holds(id));
      call.emplace(node().ask(op::Get{id, -1, next_cell, left > 1}), next_cell);
      next_cell++;
    }
  };
  const auto release_ended = [&] {
    ended += static_cast<uint32_t>(std::erase_if(calls, [&](const auto& call) {
      const auto is_answered = [&](uint32_t tag) { return node().answer(tag) != nullptr; };
      if (!std::ranges::all_of(call | std::views::keys, is_answered)) return false;
      for (const auto& [tag, cell] : call) node().release(cell);
      return true;
    }));
  };
  std::vector<uint32_t> creates;
  const auto seal_created = [&] {
    std::erase_if(creates, [&](uint32_t tag) {
      const FakeClients::Answer* const answer = node().answer(tag);
      if (answer == nullptr) return false;
      const session::Completion& created = answer->completion;
      if (created.outcome == Outcome::kOk) node().ask(op::Seal{{created.slot, created.generation}});
      return true;
    });
  };
  for (int step = 0; step < 20'000; step++) {
    if (calls.size() < kCallsAtOnce && random() % 4 == 0) ask();
    if (random() % 16 == 0) {
      const ObjectId id = whole_id(static_cast<uint32_t>(1 + random() % kObjects));
      if (node().holds(id)) {
        node().ask(op::Delete{id});
      } else {
        creates.push_back(node().ask(op::Create{id, kKiB, 0, -1}));
      }
    }
    cluster.step();
    release_ended();
    seal_created();
  }
  const auto all_ended = [&] {
    release_ended();
    seal_created();
    return calls.empty();
  };
  EXPECT_TRUE(cluster.run_until(all_ended, 10'000)) << calls.size() << " calls are left";
  EXPECT_GT(ended, 1000u);
  check();
}

TEST_F(WholeStorage, a_get_that_finds_no_room_keeps_no_create_waiting) {
  start();
  put(1, 30 * kKiB);
  push_out(1);
  for (uint32_t id = 10'000; id < 10'064; id++) await(node().ask(op::Delete{whole_id(id)}));
  put(2, 40 * kKiB);
  ASSERT_EQ(get(2, 7).completion.outcome, Outcome::kOk);  // viewed from now on
  const uint32_t large = node().ask(op::Get{whole_id(1), -1, 8});
  cluster.run_ms(50);
  for (uint32_t id = 3; id < 200; id++) put(id, kKiB);  // more than there is room: some are spilled
  EXPECT_EQ(node().answer(large), nullptr);
  node().release(7);
  EXPECT_EQ(await(large).completion.outcome, Outcome::kOk);
  check();
}

TEST_F(WholeStorage, a_multi_get_of_more_than_fits_says_so_at_once) {
  start();
  for (uint32_t id = 1; id <= 120; id++) put(id, 2 * kKiB);
  std::vector<uint32_t> tags;
  for (uint32_t id = 1; id <= 60; id++) {
    tags.push_back(node().ask(op::Get{whole_id(id), 10'000, id, id < 60}));
  }
  for (const uint32_t tag : tags) {
    EXPECT_EQ(await(tag, 100).completion.outcome, Outcome::kTooLarge);
  }
  expect_content(1, 2 * kKiB);
}

TEST_F(WholeStorage, a_multi_get_of_more_than_fits_says_so_though_some_of_it_is_in_memory) {
  start(16 * kKiB);
  for (uint32_t id = 1; id <= 20; id++) put(id, kKiB);
  std::vector<Outcome> expected;
  for (uint32_t id = 1; id <= 20; id++) {
    const bool is_here = node().store.find_sealed(whole_id(id)).has_value();
    expected.push_back(is_here ? Outcome::kOk : Outcome::kTooLarge);
  }
  EXPECT_EQ(std::set(expected.begin(), expected.end()).size(), 2u) << "some are here, some are not";
  EXPECT_EQ(end_many(1, ask_many(1, 20), 100), expected);
}

TEST_F(WholeStorage, what_lies_in_the_fallback_file_needs_no_room_in_memory) {
  start(16 * kKiB);
  put(1, 10 * kKiB);
  push_out(1);
  node().store.file().set_capacity(64 * kKiB);
  const auto created = node().store.create_in_file(
      {.id = whole_id(2), .data_bytes = 10 * kKiB, .metadata_bytes = 0, .creator = 1});
  ASSERT_TRUE(created && node().store.seal(created->ref, 1));
  EXPECT_EQ(end_many(1, ask_many(1, 2)), std::vector(2, Outcome::kOk));
}

TEST_F(WholeStorage, a_multi_get_that_names_an_object_twice_needs_room_for_one) {
  start();
  put(1, 40 * kKiB);
  push_out(1);
  const uint32_t first = node().ask(op::Get{whole_id(1), 10'000, 0, true});
  const uint32_t second = node().ask(op::Get{whole_id(1), 10'000, 1});
  EXPECT_EQ(await(first).completion.outcome, Outcome::kOk) << await(first).detail;
  EXPECT_EQ(await(second).completion.outcome, Outcome::kOk);
}

TEST_F(WholeStorage, a_poll_of_a_spilled_object_brings_it_for_the_next_one) {
  start();
  put(1, kKiB);
  push_out(1);
  EXPECT_EQ(get(1, 0, 0).completion.outcome, Outcome::kTimeout);
  EXPECT_TRUE(
      cluster.run_until([&] { return node().store.look_up(whole_id(1)).has_value(); }, 100));
  cluster.run_ms(1);
  EXPECT_EQ(get(1, 0, 0).completion.outcome, Outcome::kOk);
}

TEST_F(WholeStorage, stat_wait_create_and_delete_know_spilled_objects) {
  start();
  put(1, kKiB);
  push_out(1);
  const auto& stat = await(node().ask(op::Stat{whole_id(1)}));
  EXPECT_EQ(stat.completion.outcome, Outcome::kOk);
  EXPECT_EQ(stat.completion.state, session::kStateSpilled);
  EXPECT_EQ(stat.completion.data_bytes, kKiB);
  EXPECT_EQ(await(node().ask(op::Wait{whole_id(1), 0})).completion.outcome, Outcome::kOk);
  const auto& create = await(node().ask(op::Create{whole_id(1), kKiB, 0, 0}));
  EXPECT_EQ(create.completion.outcome, Outcome::kExists);
  EXPECT_EQ(await(node().ask(op::Delete{whole_id(1)})).completion.outcome, Outcome::kOk);
  EXPECT_EQ(await(node().ask(op::Stat{whole_id(1)})).completion.outcome, Outcome::kNotFound);
  EXPECT_EQ(get(1, 0, 10).completion.outcome, Outcome::kNotFound);
  put(1, 2 * kKiB);
  expect_content(1, 2 * kKiB);
  check();
}

// Its successor is put at once, as by who replaces an object again and again.
TEST_F(WholeStorage, a_get_brings_the_successor_of_what_is_deleted_while_it_is_read_back) {
  start();
  put(1, kKiB);
  push_out(1);
  node().disk_completions_max = 0;
  const uint32_t get = node().ask(op::Get{whole_id(1), 10'000, 0});
  const uint32_t restore = node().ask(op::Restore{whole_id(1), 10'000});
  cluster.run_ms(5);
  EXPECT_EQ(node().answer(get), nullptr);
  await(node().ask(op::Delete{whole_id(1)}));
  EXPECT_EQ(await(restore, 10).completion.outcome, Outcome::kNotFound);
  EXPECT_EQ(node().answer(get), nullptr);
  node().disk_completions_max = SIZE_MAX;
  put(1, 2 * kKiB);
  const auto answer = await(get, 10);
  EXPECT_EQ(answer.completion.outcome, Outcome::kOk);
  EXPECT_EQ(answer.completion.data_bytes, 2 * kKiB);
  node().release(0);
  cluster.run_ms(10);
  EXPECT_EQ(node().store.ledger().unsealed.objects, 0u);
  check();
}

TEST_F(WholeStorage, a_get_of_what_was_deleted_while_it_is_read_back_says_so_when_its_time_is_up) {
  start();
  put(1, kKiB);
  push_out(1);
  node().disk_completions_max = 0;
  const uint32_t get = node().ask(op::Get{whole_id(1), 100, 0});
  cluster.run_ms(5);
  const uint32_t erase = node().ask(op::Delete{whole_id(1)});
  cluster.run_ms(20);
  node().disk_completions_max = SIZE_MAX;  // the delete ends when its removal is durable
  EXPECT_EQ(await(erase, 30).completion.outcome, Outcome::kOk);
  EXPECT_EQ(node().answer(get), nullptr);
  EXPECT_EQ(await(get, 100).completion.outcome, Outcome::kNotFound);
}

// A producer that makes sure, before its put, that nothing is in the way.
TEST_F(WholeStorage, a_delete_of_what_does_not_exist_ends_nobodys_wait) {
  start();
  const uint32_t get = node().ask(op::Get{whole_id(1), 10'000, 0});
  const uint32_t wait = node().ask(op::Wait{whole_id(1), 10'000});
  EXPECT_EQ(await(node().ask(op::Delete{whole_id(1)})).completion.outcome, Outcome::kOk);
  put(1, kKiB);
  EXPECT_EQ(await(get).completion.outcome, Outcome::kOk);
  EXPECT_EQ(await(wait).completion.outcome, Outcome::kOk);
}

TEST_F(WholeStorage, a_damaged_record_is_an_error_of_its_own) {
  start();
  put(1, kKiB);
  push_out(1);
  for (auto& [offset, record] : disk.records) record.is_damaged |= record.copy.id == whole_id(1);
  std::vector<uint32_t> tags;
  for (uint32_t i = 0; i < 3; i++) tags.push_back(node().ask(op::Get{whole_id(1), -1, i}));
  for (const uint32_t tag : tags) {
    EXPECT_EQ(await(tag, 100).completion.outcome, Outcome::kDamaged);
    EXPECT_NE(node().answer(tag)->detail.find("damaged"), std::string::npos);
  }
  EXPECT_EQ(await(node().ask(op::Restore{whole_id(1), 1000})).completion.outcome,
            Outcome::kDamaged);
}

// The reserve holds one of them at a time, and each reader needs some moments to come.
TEST_F(WholeStorage, other_nodes_get_what_a_full_node_has_in_storage_only) {
  constexpr uint32_t kReader = 2;
  constexpr size_t kBytes = 4 * kKiB;
  for (const bool proves : {true, false}) {
    cluster.fabric.proves = proves;
    disk = {};
    for (uint32_t id = 1; id <= 6; id++) {
      disk.records[id] = {{whole_id(id), 7, kBytes, 0}, whole_content(id, kBytes)};
    }
    disk.next_offset = 100;
    disk.capacity_bytes = disk.used_bytes();
    start(64 * kKiB, kBytes);
    for (uint32_t id = 100; node().put(whole_id(id), whole_content(id, kKiB)); id++) continue;
    WholeNodeOptions options;
    options.pull.object_chunk_size = kKiB;
    WholeNode& reader = cluster.start_node(kReader, options);
    ASSERT_TRUE(cluster.settle());
    std::map<uint32_t, uint32_t> tags;
    for (uint32_t id = 1; id <= 6; id++) {
      tags[id] = reader.ask(op::Get{whole_id(id), 30'000, id});
    }
    for (const auto& [id, tag] : tags) {
      ASSERT_TRUE(cluster.run_until([&] { return reader.answer(tag) != nullptr; })) << id;
      const auto& answer = *reader.answer(tag);
      ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << id << " " << answer.detail;
      EXPECT_TRUE(std::ranges::equal(reader.bytes(answer), whole_content(id, kBytes))) << id;
    }
    EXPECT_EQ(node().tier->reads, 6) << "none was pushed out before it was read";
    check();
    cluster.kill_node(kReader);
    cluster.kill_node(kNode);
    cluster.run_ms(3000);
  }
}

TEST_F(WholeStorage, a_full_disk_fails_the_create_that_needs_it_and_nothing_else) {
  disk.capacity_bytes = 0;
  start();
  for (uint32_t id = 1; id <= 64; id++)
    ASSERT_TRUE(node().put(whole_id(id), whole_content(id, kKiB)));
  const auto& create = await(node().ask(op::Create{whole_id(100), kKiB, 0, -1}), 10'000);
  EXPECT_EQ(create.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_NE(create.detail.find("full"), std::string::npos) << create.detail;
  for (uint32_t id = 1; id <= 64; id++) expect_content(id, kKiB);
  disk.capacity_bytes = UINT64_MAX;
  const auto& again = await(node().ask(op::Create{whole_id(100), kKiB, 0, -1}), 10'000);
  EXPECT_EQ(again.completion.outcome, Outcome::kOk);
  check();
}

TEST_F(WholeStorage, restore_brings_it_to_memory_and_spill_without_storage_says_so) {
  start();
  put(1, kKiB);
  push_out(1);
  EXPECT_EQ(await(node().ask(op::Restore{whole_id(1), 1000})).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(node().store.look_up(whole_id(1)).has_value());
  EXPECT_EQ(await(node().ask(op::Restore{whole_id(99), 1000})).completion.outcome,
            Outcome::kNotFound);
  cluster.start_node(2);
  WholeNode& other = cluster.node(2);
  const uint32_t tag = other.ask(op::Spill{whole_id(1)});
  ASSERT_TRUE(cluster.run_until([&] { return other.answer(tag) != nullptr; }, 100));
  EXPECT_EQ(other.answer(tag)->completion.outcome, Outcome::kUnavailable);
}

TEST_F(WholeStorage, what_was_spilled_is_there_after_the_node_was_killed) {
  start();
  std::set<uint32_t> safe;
  for (uint32_t id = 1; id <= 100; id++) {
    put(id, kKiB);
    if (id % 3 == 0 &&
        await(node().ask(op::Spill{whole_id(id)})).completion.outcome == Outcome::kOk) {
      safe.insert(id);
    }
  }
  cluster.kill_node(kNode);
  start();
  for (const uint32_t id : safe) expect_content(id, kKiB);
  check();
}

// Behaviour 45: a node that can hold one and a half bundles runs ten bundles of ten objects.
TEST_F(WholeStorage, ten_bundles_on_a_node_that_holds_one_and_a_half) {
  start(15 * kKiB);
  for (uint32_t id = 1; id <= 100; id++) put(id, kKiB);
  uint32_t done = 0;
  std::vector<std::vector<uint32_t>> tags(10);
  for (uint32_t bundle = 0; bundle < 10; bundle++) {
    for (uint32_t i = 0; i < 10; i++) {
      const uint32_t number = bundle * 10 + i;
      tags[bundle].push_back(node().ask(op::Get{whole_id(number + 1), -1, number, i < 9}));
    }
  }
  // Each client lets go of a bundle once it has all of it.
  const bool all = cluster.run_until(
      [&] {
        for (uint32_t bundle = 0; bundle < 10; bundle++) {
          if (tags[bundle].empty()) continue;
          const auto here = [&](uint32_t tag) { return node().answer(tag) != nullptr; };
          if (!std::ranges::all_of(tags[bundle], here)) continue;
          for (uint32_t i = 0; i < 10; i++) {
            const auto& answer = *node().answer(tags[bundle][i]);
            EXPECT_EQ(answer.completion.outcome, Outcome::kOk);
            EXPECT_TRUE(
                std::ranges::equal(node().bytes(answer), whole_content(bundle * 10 + i + 1, kKiB)));
            node().release(bundle * 10 + i);
          }
          tags[bundle].clear();
          done++;
        }
        return done == 10;
      },
      30'000);
  EXPECT_TRUE(all) << done << " of 10 bundles";
  check();
}

// ---- several nodes ------------------------------------------------------------------------------

class SpilledElsewhere : public WholeStorage {
 protected:
  static constexpr uint32_t kReader = 2;
  // On a node that has no storage of its own.
  WholeNode& start_reader(uint64_t arena_bytes = 64 * kKiB) {
    WholeNodeOptions options;
    options.arena_bytes = arena_bytes;
    WholeNode& reader = cluster.start_node(kReader, options);
    EXPECT_TRUE(cluster.settle());
    return reader;
  }
  WholeNode& reader() { return cluster.node(kReader); }
  const FakeClients::Answer& read(uint32_t id, uint32_t cell = 0, int32_t timeout_ms = 30'000) {
    const uint32_t tag = reader().ask(op::Get{whole_id(id), timeout_ms, cell});
    EXPECT_TRUE(cluster.run_until([&] { return reader().answer(tag) != nullptr; }));
    return *reader().answer(tag);
  }
  void expect_read(uint32_t id, size_t bytes) {
    const auto& answer = read(id);
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << id << " " << answer.detail;
    EXPECT_TRUE(std::ranges::equal(reader().bytes(answer), whole_content(id, bytes))) << id;
    reader().release(0);
  }
  static void damage(FakeTierDisk& of, uint32_t id) {
    for (auto& [offset, record] : of.records) record.is_damaged |= record.copy.id == whole_id(id);
  }
  static bool is_primary(WholeNode& at, uint32_t id) {
    const auto placement = at.store.find_sealed(whole_id(id));
    return placement && placement->role == CopyRole::kPrimary;
  }
};

TEST_F(SpilledElsewhere, an_object_that_another_node_spilled_is_pulled) {
  start();
  start_reader();
  put(1, 3 * kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, 3 * kKiB);
  EXPECT_EQ(node().tier->reads, 1);
}

TEST_F(SpilledElsewhere, what_finds_no_room_on_a_full_node_still_reaches_another) {
  start(64 * kKiB, 4 * kKiB);
  start_reader();
  put(1, 8 * kKiB);  // more than the reserve
  push_out(1);
  disk.capacity_bytes = disk.used_bytes();
  for (uint32_t id = 100; node().put(whole_id(id), whole_content(id, kKiB));) id++;
  const auto& here = get(1, 0, 3000);
  EXPECT_EQ(here.completion.outcome, Outcome::kTimeout);
  EXPECT_NE(here.detail.find("or set fallback_directory"), std::string::npos) << here.detail;
  expect_read(1, 8 * kKiB);
  for (uint32_t i = 0; i < 100; i++) {
    await(node().ask(op::Delete{whole_id(100 + i)}));
    await(node().ask(op::Delete{whole_id(10'000 + i)}));  // what push_out() put
  }
  expect_content(1, 8 * kKiB);
  expect_read(1, 8 * kKiB);
  check();
}

TEST_F(SpilledElsewhere, all_of_three_arenas_is_read_from_another_node) {
  start();
  start_reader();
  for (uint32_t id = 1; id <= 96; id++) put(id, 2 * kKiB);
  ASSERT_TRUE(cluster.settle());
  for (uint32_t id = 1; id <= 96; id++) expect_read(id, 2 * kKiB);
  check();
}

TEST_F(SpilledElsewhere, what_a_killed_node_had_spilled_is_found_when_it_is_back) {
  start();
  start_reader();
  put(1, kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(kNode);
  const uint32_t tag = reader().ask(op::Get{whole_id(1), 30'000, 0});
  cluster.run_ms(50);
  EXPECT_EQ(reader().answer(tag), nullptr);
  start();
  ASSERT_TRUE(cluster.run_until([&] { return reader().answer(tag) != nullptr; }, 30'000));
  const auto& answer = *reader().answer(tag);
  ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
  EXPECT_TRUE(std::ranges::equal(reader().bytes(answer), whole_content(1, kKiB)));
}

// At once, while it is not known to be dead, and later.
TEST_F(SpilledElsewhere, what_is_deleted_while_its_node_is_dead_is_gone_when_that_is_back) {
  start();
  start_reader();
  for (uint32_t id = 1; id <= 3; id++) {
    put(id, kKiB);
    push_out(id, id * 10'000);
  }
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(kNode);
  for (const uint32_t id : {1u, 2u}) {
    const uint32_t tag = reader().ask(op::Delete{whole_id(id)});
    ASSERT_TRUE(cluster.run_until([&] { return reader().answer(tag) != nullptr; }));
    EXPECT_EQ(reader().answer(tag)->completion.outcome, Outcome::kOk);
    cluster.run_ms(3000);
  }
  start();
  cluster.run_ms(10);
  for (const uint32_t id : {1u, 2u}) {
    EXPECT_EQ(get(id, 0, 50).completion.outcome, Outcome::kNotFound) << id;
    EXPECT_EQ(read(id, 0, 50).completion.outcome, Outcome::kNotFound) << id;
  }
  expect_read(3, kKiB);
  check();
}

TEST_F(SpilledElsewhere, a_directory_that_starts_again_learns_what_is_spilled) {
  start();
  start_reader();
  put(1, kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  cluster.kill_directory();
  cluster.run_ms(10);
  cluster.start_directory();
  cluster.run_ms(5000);
  expect_read(1, kKiB);
}

TEST_F(SpilledElsewhere, a_delete_from_another_node_removes_the_record) {
  start();
  start_reader();
  put(1, kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  const size_t records = disk.records.size();
  const uint32_t tag = reader().ask(op::Delete{whole_id(1)});
  ASSERT_TRUE(cluster.run_until([&] { return reader().answer(tag) != nullptr; }));
  cluster.run_ms(10);
  EXPECT_EQ(disk.records.size(), records - 1);
  EXPECT_EQ(read(1, 0, 50).completion.outcome, Outcome::kNotFound);
  put(1, 2 * kKiB);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, 2 * kKiB);
  check();
}

TEST_F(SpilledElsewhere, a_get_that_waits_for_storage_brings_what_another_node_replaced_it_with) {
  start();
  start_reader();
  put(1, kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  node().disk_completions_max = 0;
  const uint32_t get = node().ask(op::Get{whole_id(1), -1, 0});
  const uint32_t restore = node().ask(op::Restore{whole_id(1), -1});
  cluster.run_ms(5);
  const uint32_t freed = reader().ask(op::Delete{whole_id(1)});
  EXPECT_EQ(await(restore, 100).completion.outcome, Outcome::kNotFound);
  node().disk_completions_max = SIZE_MAX;
  ASSERT_TRUE(cluster.run_until([&] { return reader().answer(freed) != nullptr; }));
  EXPECT_EQ(node().answer(get), nullptr);
  ASSERT_TRUE(reader().put(whole_id(1), whole_content(1, 2 * kKiB)));
  const auto answer = await(get, 1000);
  EXPECT_EQ(answer.completion.outcome, Outcome::kOk);
  EXPECT_EQ(answer.completion.data_bytes, 2 * kKiB);
  node().release(0);
  check();
}

// As when somebody cut the fallback file short: see Storage::outlives().
TEST_F(SpilledElsewhere, an_object_that_memory_lost_is_found_by_its_record) {
  start();
  start_reader();
  put(1, kKiB);
  ASSERT_EQ(await(node().ask(op::Spill{whole_id(1)})).completion.outcome, Outcome::kOk);
  ASSERT_TRUE(cluster.settle());
  ASSERT_TRUE(node().storage->outlives(*node().store.find_sealed(whole_id(1))));
  node().store.remove(whole_id(1));
  ASSERT_TRUE(cluster.settle());
  expect_read(1, kKiB);
}

TEST_F(SpilledElsewhere, a_damaged_record_ends_the_get_of_another_node) {
  start();
  start_reader();
  put(1, kKiB);
  push_out(1);
  ASSERT_TRUE(cluster.settle());
  for (auto& [offset, record] : disk.records) record.is_damaged |= record.copy.id == whole_id(1);
  for (int attempt = 0; attempt < 2; attempt++) {
    const auto& answer = read(1, 0, 40'000);
    EXPECT_EQ(answer.completion.outcome, Outcome::kDamaged);
    EXPECT_NE(answer.detail.find("node 1"), std::string::npos) << answer.detail;
  }
}

TEST_F(SpilledElsewhere, a_damaged_record_matters_to_nobody_while_another_node_has_a_copy) {
  start();
  start_reader();
  cluster.start_node(3);
  ASSERT_TRUE(cluster.settle());
  put(1, kKiB);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, kKiB);
  push_out(1);
  for (auto& [offset, record] : disk.records) record.is_damaged = true;
  ASSERT_TRUE(cluster.settle());
  const uint32_t tag = cluster.node(3).ask(op::Get{whole_id(1), 30'000, 0});
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(3).answer(tag) != nullptr; }));
  EXPECT_EQ(cluster.node(3).answer(tag)->completion.outcome, Outcome::kOk);
}

// The bad record must not hide that copy from its own node, nor let it be evicted as one of two.
TEST_F(SpilledElsewhere, a_node_whose_record_is_damaged_gets_the_copy_of_another_one) {
  start();
  start_reader();
  put(1, kKiB);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, kKiB);
  push_out(1);
  damage(disk, 1);
  ASSERT_TRUE(cluster.settle());
  EXPECT_FALSE(is_primary(reader(), 1));
  std::vector<uint32_t> tags;
  for (uint32_t cell = 0; cell < 3; cell++) {
    tags.push_back(node().ask(op::Get{whole_id(1), -1, cell}));
  }
  for (const uint32_t tag : tags) {
    const auto& answer = await(tag, 1000);
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
    EXPECT_TRUE(std::ranges::equal(node().bytes(answer), whole_content(1, kKiB)));
  }
  cluster.run_ms(10);
  EXPECT_TRUE(is_primary(node(), 1) || is_primary(reader(), 1));
  EXPECT_EQ(node().storage->find(whole_id(1)), nullptr);
  check();
}

// Also if nobody waits here, so that nothing is pulled.
TEST_F(SpilledElsewhere, a_copy_is_the_primary_as_soon_as_the_record_is_known_to_be_damaged) {
  start();
  start_reader();
  put(1, kKiB);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, kKiB);
  push_out(1);
  damage(disk, 1);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(get(1, 0, 0).completion.outcome, Outcome::kTimeout) << "a poll";
  EXPECT_TRUE(cluster.run_until([&] { return is_primary(reader(), 1); }, 1000));
}

TEST_F(SpilledElsewhere, a_disk_that_fails_for_a_while_costs_no_only_copy) {
  start();
  start_reader();
  for (uint32_t id = 1; id <= 2; id++) {
    put(id, kKiB);
    ASSERT_TRUE(cluster.settle());
    if (id == 1) expect_read(id, kKiB);
    push_out(id, id * 10'000);
  }
  ASSERT_TRUE(cluster.settle());
  node().tier->restore_error = Error{ErrorCode::kSystem, EIO, "fake"};
  expect_content(1, kKiB);  // from the other node
  EXPECT_EQ(get(2).completion.outcome, Outcome::kUnavailable);
  node().tier->restore_error.reset();
  expect_content(2, kKiB);
  check();
}

// A server that does not answer has its records still, and they outlive every memory.
TEST_F(SpilledElsewhere, a_record_that_is_out_of_reach_stays_though_another_node_has_a_copy) {
  start();
  start_reader();
  put(1, kKiB);
  ASSERT_TRUE(cluster.settle());
  expect_read(1, kKiB);
  push_out(1);
  node().tier->restore_error = Error{ErrorCode::kTimeout, 0, "fake"};
  EXPECT_EQ(get(1).completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(node().storage->find(whole_id(1)), nullptr);
}

// The copies of the second node became the primaries when the first one died, and were spilled too.
TEST_F(SpilledElsewhere, of_two_records_the_one_that_is_not_damaged_is_read) {
  FakeTierDisk second_disk;
  WholeNodeOptions second;
  second.disk = &second_disk;
  start();
  cluster.start_node(kReader, second);
  ASSERT_TRUE(cluster.settle());
  for (uint32_t id = 1; id <= 4; id++) {
    put(id, kKiB);
    ASSERT_TRUE(cluster.settle());
    expect_read(id, kKiB);
    push_out(id, id * 10'000);
  }
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(kNode);
  ASSERT_TRUE(cluster.run_until([&] { return reader().store.ledger().secondary.objects == 0; }));
  for (uint32_t id = 1; id <= 4; id++) reader().ask(op::Spill{whole_id(id)});
  ASSERT_TRUE(cluster.run_until([&] { return second_disk.records.size() == 4; }));
  cluster.kill_node(kReader);
  cluster.run_ms(3000);

  damage(disk, 1);
  damage(second_disk, 2);
  damage(disk, 3);
  damage(second_disk, 3);
  damage(disk, 4);
  start();
  cluster.start_node(kReader, second);
  WholeNode& third = cluster.start_node(3);
  ASSERT_TRUE(cluster.settle());
  for (uint32_t id = 1; id <= 3; id++) {
    const uint32_t tag = third.ask(op::Get{whole_id(id), 30'000, id});
    ASSERT_TRUE(cluster.run_until([&] { return third.answer(tag) != nullptr; }));
    EXPECT_EQ(third.answer(tag)->completion.outcome, id < 3 ? Outcome::kOk : Outcome::kDamaged)
        << id << " " << third.answer(tag)->detail;
  }
  expect_content(4, kKiB);  // on the node whose own is damaged
}

// Behaviour 44, in small: a node whose arena of 75 holds a primary of 40 gets one of 40.
TEST_F(SpilledElsewhere, a_primary_makes_room_for_a_pull_of_its_size) {
  WholeNodeOptions options;
  options.arena_bytes = 75 * kKiB;
  FakeTierDisk reader_disk;
  options.disk = &reader_disk;
  start(75 * kKiB);
  cluster.start_node(kReader, options);
  ASSERT_TRUE(cluster.settle());
  put(1, 40 * kKiB);
  ASSERT_TRUE(reader().put(whole_id(2), whole_content(2, 40 * kKiB)));
  ASSERT_TRUE(cluster.settle());
  expect_read(1, 40 * kKiB);
  expect_read(2, 40 * kKiB);
  expect_read(1, 40 * kKiB);
  cluster.kill_node(kReader);
}

}  // namespace
}  // namespace obj::sim::whole_storage_test
