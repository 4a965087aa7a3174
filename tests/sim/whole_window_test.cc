// SPDX-License-Identifier: Apache-2.0
// Goal: a node serves objects in its storage to other nodes without any memory of its arena, byte-
// exact, whatever happens to the record or to other readers meanwhile. A source that cannot deliver
// costs the reader no memory, and a node without storage keeps what others wait for. Method: whole
// nodes in one thread, on a fake network, fake disks and a fake clock.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstring>
#include <map>
#include <random>
#include <vector>

#include "store/shared/slot.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_window_test {
namespace {

using session::Outcome;

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = kKiB * kKiB;
constexpr uint32_t kHolder = 1;
constexpr uint32_t kReader = 2;

// Cheap to make also when it is large: a block that repeats, with each block's number in front.
std::vector<std::byte> content(uint32_t id, uint64_t bytes) {
  constexpr uint64_t kBlockBytes = 4099;
  const std::vector<std::byte> block = whole_content(id, kBlockBytes);
  std::vector<std::byte> all(bytes);
  for (uint64_t at = 0; at < bytes; at += kBlockBytes) {
    std::memcpy(&all[at], block.data(), std::min(kBlockBytes, bytes - at));
    std::memcpy(&all[at], &at, std::min<uint64_t>(sizeof at, bytes - at));
  }
  return all;
}

class Window : public ::testing::Test {
 protected:
  struct Asked {
    uint32_t node;
    uint32_t id;
    uint32_t tag;
  };

  Window() { cluster.step_ns = 1'000'000; }

  // A record that the node finds when it starts.
  FakeTierDisk::Record& store(uint32_t id, uint64_t bytes, uint32_t node = kHolder) {
    sizes[id] = bytes;
    FakeTierDisk& disk = disks[node];
    std::vector<std::byte> payload = content(id, bytes);
    payload.resize(transfer_bytes(bytes, 0));
    return disk.records[disk.next_offset++] = {
               {.id = whole_id(id), .origin = id, .data_bytes = bytes, .version = id},
               std::move(payload)};
  }
  WholeNode& start(uint32_t number, uint64_t arena_bytes, uint32_t chunk_bytes = kMiB) {
    WholeNodeOptions options;
    options.arena_bytes = arena_bytes;
    options.slots = 1024;
    options.pull.object_chunk_size = chunk_bytes;
    if (disks.contains(number)) options.disk = &disks[number];
    WholeNode& started = cluster.start_node(number, options);
    EXPECT_TRUE(cluster.settle());
    return started;
  }
  // Any object can leave memory: for storage, or else because it is a cache object.
  Attributes kind_on(uint32_t node) const {
    return {.retention = disks.contains(node) ? Retention::kKeep : Retention::kCache};
  }
  void put(uint32_t node, uint32_t id, uint64_t bytes) {
    sizes[id] = bytes;
    ASSERT_TRUE(cluster.node(node).put(whole_id(id), content(id, bytes), kind_on(node)));
    ASSERT_TRUE(cluster.settle());
  }
  WholeNode& holder() { return cluster.node(kHolder); }
  WholeNode& reader() { return cluster.node(kReader); }

  Asked ask(uint32_t node, uint32_t id, int32_t timeout_ms = -1, bool has_more = false) {
    return {node, id, cluster.node(node).ask(op::Get{whole_id(id), timeout_ms, id, has_more})};
  }
  FakeClients::Answer await(const Asked& asked, uint64_t limit_ms = 5000) {
    WholeNode& node = cluster.node(asked.node);
    if (cluster.run_until([&] { return node.answer(asked.tag) != nullptr; }, limit_ms)) {
      return *node.answer(asked.tag);
    }
    FakeClients::Answer none{{}, "no answer"};
    none.completion.outcome = Outcome::kCancelled;
    return none;
  }
  void expect_got(const Asked& asked, uint64_t limit_ms = 5000) {
    const FakeClients::Answer answer = await(asked, limit_ms);
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << asked.id << " " << answer.detail;
    const auto bytes = cluster.node(asked.node).bytes(answer);
    ASSERT_EQ(bytes.size(), sizes.at(asked.id));
    EXPECT_TRUE(bytes.empty() || std::memcmp(bytes.data(), content(asked.id, bytes.size()).data(),
                                             bytes.size()) == 0)
        << asked.id;
    cluster.node(asked.node).release(asked.id);
  }
  void run_until_pulled(uint32_t node, uint64_t bytes) {
    ASSERT_TRUE(
        cluster.run_until([&] { return cluster.node(node).objects.pulled_bytes() >= bytes; }));
  }
  // The outcome of a create, which is sealed if it succeeds.
  Outcome create(uint32_t node, uint32_t id, uint64_t bytes, int32_t timeout_ms) {
    const uint32_t tag = cluster.node(node).ask(
        op::Create{whole_id(id), bytes, 0, timeout_ms, AttributesRef(kind_on(node))});
    const session::Completion created = await({node, id, tag}).completion;
    if (created.outcome == Outcome::kOk) {
      await({node, id, cluster.node(node).ask(op::Seal{{created.slot, created.generation}})});
    }
    return created.outcome;
  }
  void expect_empty_window() {
    EXPECT_TRUE(cluster.run_until([&] { return holder().objects.window_bytes() == 0; }, 10'000));
  }

  std::map<uint32_t, FakeTierDisk> disks;
  std::map<uint32_t, uint64_t> sizes;
  WholeCluster cluster{test_seed()};
};

TEST_F(Window, two_nodes_get_each_others_object_of_over_half_an_arena) {
  for (const bool proves : {true, false}) {
    cluster.fabric.proves = proves;
    const uint32_t first = proves ? 1 : 3;
    for (const uint32_t number : {first, first + 1}) {
      disks[number] = {};
      start(number, 5 * kMiB);
      put(number, number, 3 * kMiB);
    }
    const Asked one = ask(first, first + 1);
    const Asked other = ask(first + 1, first);
    expect_got(one);
    expect_got(other);
  }
}

TEST_F(Window, objects_of_any_size_pass_in_chunks_of_any_size_and_each_byte_is_read_once) {
  const std::vector<uint64_t> all = {0, 1, 70 * kKiB, kMiB, kMiB + 1, 4 * kMiB, 5 * kMiB + 77};
  for (uint32_t id = 1; id <= all.size(); id++) store(id, all[id - 1]);
  for (const uint64_t chunk_bytes : {64 * kKiB, kMiB, 1500 * kKiB, 4 * kMiB}) {
    start(kHolder, 64 * kKiB);
    start(kReader, 6 * kMiB, static_cast<uint32_t>(chunk_bytes));
    for (uint32_t id = 1; id <= all.size(); id++) expect_got(ask(kReader, id));
    if (chunk_bytes <= kMiB) {
      EXPECT_EQ(holder().tier->reads, 0 + 1 + 1 + 1 + 2 + 4 + 6);
    }
    cluster.kill_node(kReader);
  }
}

TEST_F(Window, stays_bounded_for_objects_far_larger_than_it_and_serves_all_readers_alike) {
  constexpr uint32_t kReaders = 6;
  constexpr uint64_t kBytes = 40 * kMiB;
  for (uint32_t id = 0; id < kReaders; id++) store(kReader + id, kBytes);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  std::vector<Asked> gets;
  for (uint32_t id = kReader; id < kReader + kReaders; id++) start(id, kBytes + kMiB);
  for (uint32_t id = kReader; id < kReader + kReaders; id++) gets.push_back(ask(id, id));
  cluster.run_ms(200);  // all have asked
  holder().disk_completions_max = 2;
  cluster.after_step = [&] { ASSERT_LE(holder().objects.window_bytes(), RecordWindow::kBytes); };
  const uint64_t began_ns = cluster.now_ns();
  const auto has_ended = [&](const Asked& get) { return cluster.node(get.node).answer(get.tag); };
  ASSERT_TRUE(cluster.run_until([&] { return std::ranges::any_of(gets, has_ended); }));
  const uint64_t first_ns = cluster.now_ns() - began_ns;
  for (const Asked& get : gets) expect_got(get);
  EXPECT_LT(cluster.now_ns() - began_ns, 2 * first_ns) << "one after another would take six times";
  expect_empty_window();
}

TEST_F(Window, many_small_objects_are_read_in_few_batches) {
  constexpr uint32_t kObjects = 500;
  for (uint32_t id = 1; id <= kObjects; id++) store(id, 200);
  start(kHolder, 64 * kKiB);
  start(kReader, kMiB);
  std::vector<Asked> gets;
  for (uint32_t id = 1; id <= kObjects; id++) gets.push_back(ask(kReader, id, -1, id < kObjects));
  for (const Asked& get : gets) expect_got(get);
  EXPECT_EQ(holder().tier->reads, kObjects);
  EXPECT_LT(holder().tier->range_batches, kObjects / 20);
}

TEST_F(Window, a_frozen_reader_holds_only_its_share_and_a_dead_one_nothing) {
  store(1, 64 * kMiB);
  store(2, 8 * kMiB);
  start(kHolder, 64 * kKiB);
  start(kReader, 65 * kMiB);
  start(3, 9 * kMiB);
  cluster.fabric.steps_max = 2;
  ask(kReader, 1);
  run_until_pulled(kReader, 28 * kMiB);
  holder().disk_completions_max = 0;
  cluster.run_ms(10);
  reader().freeze(true);
  holder().disk_completions_max = SIZE_MAX;
  expect_got(ask(3, 2), 200);
  cluster.run_ms(7000);
  EXPECT_GT(holder().objects.window_bytes(), 0U);
  EXPECT_LE(holder().objects.window_bytes(), RecordServer::kShareBytes);
  cluster.kill_node(kReader);
  expect_empty_window();
}

TEST_F(Window, a_pull_goes_on_from_the_record_when_its_source_leaves_memory) {
  constexpr uint64_t kBytes = 12 * kMiB;
  disks[kHolder] = {};
  start(kHolder, kBytes + kMiB);
  start(kReader, kBytes + kMiB);
  put(kHolder, 1, kBytes);
  holder().ask(op::Spill{whole_id(1)});
  cluster.run_ms(10);
  const Asked get = ask(kReader, 1);
  run_until_pulled(kReader, 2 * kMiB);
  ASSERT_TRUE(holder().put(whole_id(2), content(2, kBytes)));
  expect_got(get);
  EXPECT_GT(holder().tier->reads, 0);
  EXPECT_EQ(reader().objects.pulled_bytes(), kBytes);
}

TEST_F(Window, the_record_may_be_moved_or_restored_meanwhile) {
  store(1, 12 * kMiB).has_block_sums = true;
  store(2, 12 * kMiB).has_block_sums = true;
  start(kHolder, 13 * kMiB).disk_completions_max = 1;
  start(kReader, 13 * kMiB);
  const Asked moved = ask(kReader, 1);
  for (uint64_t pulled = kMiB; pulled < 6 * kMiB; pulled += 2 * kMiB) {
    run_until_pulled(kReader, pulled);
    holder().tier->move_records(true);
  }
  expect_got(moved);
  const Asked restored = ask(kReader, 2);
  run_until_pulled(kReader, 13 * kMiB);
  holder().disk_completions_max = SIZE_MAX;
  expect_got(ask(kHolder, 2));
  expect_got(restored);
  EXPECT_EQ(holder().storage->restorer().counters().damaged, 0U);
}

TEST_F(Window, a_get_brings_the_next_put_when_the_record_is_deleted_meanwhile) {
  store(1, 12 * kMiB).has_block_sums = true;
  start(kHolder, 64 * kKiB).disk_completions_max = 1;
  start(kReader, 13 * kMiB);
  const Asked get = ask(kReader, 1);
  run_until_pulled(kReader, 2 * kMiB);
  holder().ask(op::Delete{whole_id(1)});
  cluster.run_ms(100);
  EXPECT_EQ(reader().answer(get.tag), nullptr);
  EXPECT_TRUE(disks[kHolder].records.empty());
  put(kHolder, 1, kKiB);
  expect_got(get);
  expect_empty_window();
}

TEST_F(Window, a_record_may_be_restored_or_deleted_during_its_verification) {
  store(1, 20 * kMiB);
  store(2, 20 * kMiB);
  start(kHolder, 21 * kMiB).disk_completions_max = 1;
  start(kReader, 21 * kMiB);
  const Asked restored = ask(kReader, 1);
  ASSERT_TRUE(cluster.run_until([&] { return holder().tier->reads > 0; }));
  expect_got(ask(kHolder, 1));
  expect_got(restored);
  const auto reads = holder().tier->reads;
  const Asked deleted = ask(kReader, 2);
  ASSERT_TRUE(cluster.run_until([&] { return holder().tier->reads > reads; }));
  cluster.run_ms(3);
  holder().ask(op::Delete{whole_id(2)});
  cluster.run_ms(100);
  put(kHolder, 2, kKiB);
  expect_got(deleted);
  expect_empty_window();
}

TEST_F(Window, no_byte_of_a_damaged_record_is_sealed_or_offered) {
  store(1, 6 * kMiB).is_damaged = true;
  start(kHolder, 64 * kKiB);
  start(kReader, 7 * kMiB);
  cluster.after_step = [&] {
    const auto copy = reader().store.look_up(whole_id(1));
    ASSERT_TRUE(!copy || copy->ready_bytes == 0);
  };
  for (int attempt = 0; attempt < 2; attempt++) {
    const FakeClients::Answer answer = await(ask(kReader, 1), 1000);
    EXPECT_EQ(answer.completion.outcome, Outcome::kDamaged);
    EXPECT_NE(answer.detail.find("node 1"), std::string::npos) << answer.detail;
  }
  EXPECT_EQ(holder().storage->restorer().counters().damaged, 1U);
}

TEST_F(Window, a_damaged_record_is_replaced_by_its_second_copy_or_another_nodes) {
  FakeTierDisk::Record& mirrored = store(1, 3 * kMiB);
  mirrored.is_damaged = mirrored.has_second_copy = true;
  for (const uint32_t id : {2U, 3U}) {
    store(id, 3 * kMiB).is_damaged = id == 2;
    store(id, 3 * kMiB, 3).is_damaged = id == 3;
  }
  start(kHolder, 64 * kKiB);
  start(3, 64 * kKiB);
  start(kReader, 4 * kMiB);
  for (uint32_t id = 1; id <= 3; id++) expect_got(ask(kReader, id));
}

// It takes longer than any of the reader's limits.
TEST_F(Window, a_get_outlasts_the_verification_of_a_record_without_block_sums) {
  cluster.step_ns = 10'000'000;
  store(1, 60 * kMiB);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  start(kReader, 61 * kMiB);
  const Asked get = ask(kReader, 1);
  for (int piece = 0; piece < 55; piece++) {
    cluster.run_ms(800);
    holder().tier->complete(1);
  }
  EXPECT_EQ(reader().objects.pulled_bytes(), 0U);
  holder().disk_completions_max = SIZE_MAX;
  expect_got(get, 30'000);
}

TEST_F(Window, a_record_that_is_damaged_after_its_verification_gives_no_wrong_byte) {
  for (const uint32_t id : {1U, 2U}) store(id, 3 * kMiB).has_second_copy = id == 2;
  start(kHolder, 64 * kKiB);
  start(kReader, 7 * kMiB);
  for (const uint32_t id : {1U, 2U}) expect_got(ask(kReader, id));
  cluster.kill_node(kReader);
  expect_empty_window();
  for (auto& [offset, record] : disks[kHolder].records) record.is_damaged = true;
  start(3, 7 * kMiB);
  EXPECT_EQ(await(ask(3, 1)).completion.outcome, Outcome::kDamaged);
  expect_got(ask(3, 2));
}

TEST_F(Window, storage_that_is_slow_or_fails_for_a_while_delays_the_get) {
  store(1, 3 * kMiB);
  store(2, kKiB);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  start(kReader, 4 * kMiB);
  const Asked slow = ask(kReader, 1);
  for (int round = 0; round < 4; round++) {
    cluster.run_ms(2500);
    holder().tier->complete(1);
  }
  holder().disk_completions_max = SIZE_MAX;
  expect_got(slow, 10'000);

  holder().tier->restore_error = Error{ErrorCode::kSystem, EIO, "fake"};
  const Asked failing = ask(kReader, 2);
  cluster.run_ms(500);
  holder().tier->restore_error.reset();
  expect_got(failing);
}

TEST_F(Window, stays_bounded_when_storage_completes_a_read_now_and_then) {
  cluster.step_ns = 50'000'000;
  store(1, 8 * kMiB);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  RecordSource& records = *holder().objects.held.records();
  const RecordRequest request{.id = whole_id(1), .origin = 1, .size_bytes = kMiB};
  for (int round = 0; round < 40; round++) {
    const RecordSource::Ticket ticket = records.request(request, [](const auto&) {});
    cluster.run_ms(9000);
    records.release(ticket);
    ASSERT_LT(holder().tier->pending() * kMiB, 2 * RecordWindow::kBytes) << round;
    holder().tier->complete(1);
  }
  holder().disk_completions_max = SIZE_MAX;
  cluster.step_ns = 1'000'000;
  start(kReader, 9 * kMiB);
  expect_got(ask(kReader, 1));
}

TEST_F(Window, a_waiting_multi_get_follows_a_late_record_that_replaces_its_object) {
  store(1, kKiB);
  start(kHolder, 64 * kKiB);
  expect_got(ask(kHolder, 1));
  const Asked first = ask(kHolder, 1, -1, true);
  const Asked second = ask(kHolder, 2);
  cluster.run_ms(10);
  SpillCopy& later = store(1, 2 * kKiB).copy;
  later.origin = 7;
  later.version = 1000;
  holder().storage->on_found(disks[kHolder].found().front());
  put(kHolder, 2, kKiB);
  expect_got(first);
  expect_got(second);
}

TEST_F(Window, storage_that_never_answers_ends_the_get_with_the_holders_name) {
  cluster.step_ns = 10'000'000;
  store(1, 3 * kMiB);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  start(kReader, 4 * kMiB);
  const FakeClients::Answer answer = await(ask(kReader, 1), 60'000);
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(answer.detail.find("node 1"), std::string::npos) << answer.detail;
}

TEST_F(Window, answers_any_request_once_and_only_with_the_objects_bytes) {
  const std::vector<std::byte> payload = store(1, 2 * kMiB + 100).payload;
  start(kHolder, 64 * kKiB);
  RecordSource& records = *holder().objects.held.records();
  std::mt19937_64 random(test_seed());
  const auto any_of = [&](std::initializer_list<uint64_t> values) {
    return values.begin()[random() % values.size()];
  };
  std::map<int, RecordSource::Ticket> open;
  int served = 0;
  for (int number = 0; number < 2000; number++) {
    const RecordRequest request{
        .reader = static_cast<uint32_t>(random() % 5),
        .id = whole_id(static_cast<uint32_t>(any_of({1, 1, 1, 2}))),
        .origin = any_of({1, 1, 1, 0, (uint64_t{1} << 32) + 1}),
        .offset = any_of({0, kMiB - 1, payload.size() - 1, payload.size(), UINT64_MAX}),
        .size_bytes = static_cast<uint32_t>(any_of({0, 1, 2, kMiB, UINT32_MAX}))};
    open[number] = records.request(request, [&, request, number](const Result<RecordReply>& reply) {
      ASSERT_TRUE(open.contains(number));
      if (!reply || request.size_bytes == 0) return;
      served++;
      ASSERT_EQ(reply->bytes.size(), request.size_bytes);
      ASSERT_LE(request.offset, payload.size() - request.size_bytes);
      ASSERT_EQ(std::memcmp(reply->bytes.data(), &payload[request.offset], request.size_bytes), 0);
    });
    if (random() % 4 == 0) cluster.step();
    if (open.size() < 20) continue;
    const auto ended = std::next(open.begin(), static_cast<ptrdiff_t>(random() % open.size()));
    records.release(open.extract(ended).mapped());
  }
  for (const auto& [number, ticket] : open) records.release(ticket);
  EXPECT_GT(served, 50);
  expect_empty_window();
}

// ---- sources that cannot deliver ----------------------------------------------------------------

using StalledSource = Window;

TEST_F(StalledSource, whose_storage_hangs_holds_no_memory_and_is_read_when_it_answers) {
  store(1, 3 * kMiB);
  store(2, 900 * kKiB);
  start(kHolder, 64 * kKiB).disk_completions_max = 0;
  start(kReader, 4 * kMiB);
  const std::vector<Asked> gets = {ask(kReader, 1), ask(kReader, 2)};
  cluster.run_ms(1750);
  EXPECT_EQ(reader().store.ledger().unsealed.objects, 0U);
  EXPECT_EQ(create(kReader, 3, 4 * kMiB, 0), Outcome::kOk);
  cluster.run_ms(3000);
  EXPECT_TRUE(reader().holds(whole_id(3)));
  holder().disk_completions_max = SIZE_MAX;
  for (const Asked& get : gets) expect_got(get, 6000);
}

TEST_F(StalledSource, that_freezes_keeps_no_get_or_create_waiting) {
  start(kHolder, 64 * kKiB);
  start(3, 64 * kKiB);
  start(kReader, 64 * kKiB, 1000);
  put(kHolder, 1, 40 * kKiB);
  put(3, 2, 40 * kKiB);
  const Asked stalled = ask(kReader, 1);
  run_until_pulled(kReader, 3000);
  holder().freeze_reads(true);
  cluster.run_ms(3000);
  EXPECT_EQ(reader().store.ledger().unsealed.objects, 1U) << "nobody needs its memory";
  expect_got(ask(kReader, 2), 500);
  EXPECT_EQ(create(kReader, 3, 60 * kKiB, 100), Outcome::kOk);
  EXPECT_EQ(reader().answer(stalled.tag), nullptr);
  holder().freeze_reads(false);
  expect_got(stalled);
}

TEST_F(StalledSource, keeps_its_first_reads_while_nobody_needs_the_memory) {
  start(kHolder, 64 * kKiB);
  start(kReader, 64 * kKiB);
  put(kHolder, 1, 40 * kKiB);
  holder().freeze_reads(true);
  const Asked get = ask(kReader, 1);
  cluster.run_ms(3000);
  EXPECT_EQ(reader().store.ledger().unsealed.objects, 1U);
  holder().freeze_reads(false);
  expect_got(get, 10);
}

TEST_F(StalledSource, gives_up_the_memory_of_a_whole_multi_get_at_once) {
  constexpr uint32_t kObjects = 20;
  start(kHolder, 128 * kKiB);
  start(kReader, 64 * kKiB, 1000);
  for (uint32_t id = 1; id <= kObjects; id++) put(kHolder, id, 3000);
  holder().freeze_reads(true);
  std::vector<Asked> gets;
  for (uint32_t id = 1; id <= kObjects; id++) gets.push_back(ask(kReader, id, -1, id < kObjects));
  cluster.run_ms(50);
  EXPECT_EQ(create(kReader, 100, 60 * kKiB, 2000), Outcome::kOk);
  holder().freeze_reads(false);
  for (const Asked& get : gets) expect_got(get);
}

TEST_F(StalledSource, that_is_a_partial_copy_keeps_no_create_waiting) {
  start(kHolder, 64 * kKiB);
  start(3, 64 * kKiB, 1000);
  start(kReader, 64 * kKiB, 1000);
  put(kHolder, 1, 40 * kKiB);
  const Asked first = ask(3, 1);
  run_until_pulled(3, 8000);
  holder().freeze_reads(true);
  const Asked second = ask(kReader, 1);
  run_until_pulled(kReader, 1000);
  EXPECT_EQ(create(kReader, 2, 60 * kKiB, 3000), Outcome::kOk);
  holder().freeze_reads(false);
  expect_got(first);
  expect_got(second);
}

TEST_F(StalledSource, that_is_only_slow_delivers_although_memory_is_always_wanted) {
  start(kHolder, 64 * kKiB);
  start(kReader, 64 * kKiB, 8000);
  put(kHolder, 1, 40 * kKiB);
  cluster.step_ns = 10'000'000;
  const Asked slow = ask(kReader, 1);
  for (uint32_t round = 0; round < 40 && reader().answer(slow.tag) == nullptr; round++) {
    const uint64_t pulled = reader().objects.pulled_bytes();
    holder().freeze_reads(false);
    run_until_pulled(kReader, pulled + 1);
    holder().freeze_reads(true);
    reader().ask(op::Create{whole_id(2), 100 * kKiB / 2, 0, 2500});
    cluster.run_ms(2500);
    reader().ask(op::Delete{whole_id(2)});
    reader().store.reaper().end_session(1);
    reader().service.on_bell();
  }
  expect_got(slow, 1);
}

// ---- claims -------------------------------------------------------------------------------------

// The holder has no storage. The reader asks for object 1, but has no room for it yet.
class Claims : public Window, public ::testing::WithParamInterface<bool> {
 protected:
  Claims() {
    cluster.fabric.proves = GetParam();
    start(kHolder, 64 * kKiB);
    start(kReader, 64 * kKiB);
  }
  Asked ask_without_room(uint64_t bytes) {
    put(kHolder, 1, bytes);
    put(kReader, 50, 60 * kKiB);
    EXPECT_EQ(await(ask(kReader, 50)).completion.outcome, Outcome::kOk);
    const Asked get = ask(kReader, 1);
    cluster.run_ms(50);
    return get;
  }
};
INSTANTIATE_TEST_SUITE_P(OneOrTwoSided, Claims, ::testing::Bool());

TEST_P(Claims, other_objects_are_evicted_for_as_long_as_the_reader_waits) {
  const Asked get = ask_without_room(8 * kKiB);
  for (uint32_t id = 100; id < 140; id++) {
    ASSERT_EQ(create(kHolder, id, 8 * kKiB, 0), Outcome::kOk);
    cluster.run_ms(100);
  }
  reader().release(50);
  expect_got(get);
}

TEST_P(Claims, a_create_waits_until_the_reader_has_the_object_and_no_longer) {
  const Asked get = ask_without_room(40 * kKiB);
  const Asked created{kHolder, 2, holder().ask(op::Create{whole_id(2), 40 * kKiB, 0, 10'000})};
  cluster.run_ms(500);
  EXPECT_EQ(holder().answer(created.tag), nullptr);
  reader().release(50);
  expect_got(get);
  EXPECT_EQ(await(created, 50).completion.outcome, Outcome::kOk);
}

TEST_P(Claims, a_create_waits_a_bounded_time_and_never_fails_for_a_claim) {
  for (const int32_t timeout_ms : {0, 5, 300, 60'000}) {
    put(kHolder, 1, 40 * kKiB);
    if (timeout_ms == 0) {
      holder().store.remove(whole_id(1));
      ask_without_room(40 * kKiB);
    }
    cluster.run_ms(50);
    const uint64_t began_ns = cluster.now_ns();
    EXPECT_EQ(create(kHolder, 2, 40 * kKiB, timeout_ms), Outcome::kOk) << timeout_ms;
    const uint64_t waited_ms = (cluster.now_ns() - began_ns) / 1'000'000;
    EXPECT_NEAR(static_cast<double>(waited_ms), std::min(timeout_ms, 1000), 30) << timeout_ms;
    cluster.run_ms(50);
  }
}

TEST_P(Claims, end_with_their_reader) {
  ask_without_room(40 * kKiB);
  cluster.kill_node(kReader);
  cluster.run_ms(2000);
  EXPECT_TRUE(holder().put(whole_id(2), content(2, 40 * kKiB)));
}

TEST_P(Claims, of_two_nodes_that_need_each_others_room_one_gets_its_object) {
  for (uint32_t round = 0; round < 10; round++) {
    const uint32_t id = 10 + 2 * round;
    put(kHolder, id, 40 * kKiB);
    put(kReader, id + 1, 40 * kKiB);
    // A pull evicts a cache object at once, so views keep both until the claims have arrived.
    const std::vector<Asked> views = {ask(kHolder, id), ask(kReader, id + 1)};
    for (const Asked& view : views) ASSERT_EQ(await(view).completion.outcome, Outcome::kOk);
    const std::vector<Asked> gets = {ask(kHolder, id + 1, 3000), ask(kReader, id, 3000)};
    cluster.run_ms(50);
    for (const Asked& view : views) cluster.node(view.node).release(view.id);
    int got = 0;
    for (const Asked& get : gets) got += await(get).completion.outcome == Outcome::kOk ? 1 : 0;
    for (const Asked& get : gets) cluster.node(get.node).release(get.id);
    EXPECT_EQ(got, 1) << round;
    cluster.run_ms(2000);
  }
}

}  // namespace
}  // namespace obj::sim::whole_window_test
