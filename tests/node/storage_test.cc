// SPDX-License-Identifier: Apache-2.0
// Goal: what is spilled, restored, deleted, evicted and put again is always the right bytes, once
// each, and all books agree; storage that is slow, full, broken or damaged costs what it must and
// no more. Method: the real store, admission queue, spiller and restorer on a fake tier; scripts,
// then random operations against a model.
#include "node/storage/storage.hh"

#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <random>
#include <set>
#include <vector>

#include "tests/base/fake_workers.hh"
#include "tests/node/fake_tier.hh"
#include "tests/node/storage_parts.hh"
#include "tests/seed.hh"
#include "tests/store/test_store.hh"
#include "tests/temp_dir.hh"

namespace obj::storage_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kSecond = 1'000'000'000;

class News : public RestoreListener {
 public:
  struct Failure {
    ErrorCode code;
    std::string why;
  };
  void on_restored(const Placement& placement) override { restored[placement.id]++; }
  void on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) override {
    failed[id] = {error.code, why};
  }
  void on_record_dropped(const ObjectId& id) override { left_to_others.insert(id); }
  void on_record_found(const ObjectId& id) override { turned_up.insert(id); }
  // Records the end of a spill in `answers`.
  DoneCallback answer(uint64_t tag) {
    return [this, tag](const Result<void>& result, const std::string&) {
      const auto code = result ? std::nullopt : std::optional(result.error().code);
      EXPECT_TRUE(answers.emplace(tag, code).second) << "answered twice";
    };
  }

  std::map<ObjectId, int> restored;
  std::map<ObjectId, Failure> failed;
  std::set<ObjectId> left_to_others;
  std::set<ObjectId> turned_up;
  std::map<uint64_t, std::optional<ErrorCode>> answers;
};

// A store with its storage, whose pins are the fake readers' and the spiller's.
class SpillReaders : public Readers {
 public:
  explicit SpillReaders(const DaemonPins& spills) : spills_(spills) {}
  void collect_pins(std::vector<HeldPin>& out) override {
    clients.collect_pins(out);
    spills_.collect(out);
  }
  void collect_touches(std::vector<uint32_t>& out) override { clients.collect_touches(out); }
  void want_releases(bool) override {}
  FakeReaders clients;

 private:
  const DaemonPins& spills_;
};

struct SpillingStore {
  explicit SpillingStore(FakeTierDisk& on, uint64_t arena_bytes = 64 * kKiB,
                         StorageOptions with = {}, uint32_t slots = 512, uint64_t reserve_bytes = 0,
                         const FallbackFile* file = nullptr)
      : disk(on),
        segment(slots),
        table(ObjectTable::over(segment.bytes(), {.slot_count = slots}, 4711)),
        arena(arena_bytes),
        parts(
            store, admission, arena, timers, workers, news,
            [this](const Placement& placement) { return origin(placement); }, file),
        readers(pins),
        store(table, arena_bytes, readers, reserve_bytes),
        admission(store),
        tier(disk),
        fallback(file),
        storage(parts, tier, with) {
    store.mover().set_arena(arena);
    store.mover().set_origin_of([this](const Placement& placement) { return origin(placement); });
    if (fallback != nullptr) store.file().set_capacity(fallback->size_bytes());
    tier.attach(storage);
    for (const FoundRecord& record : disk.found()) storage.found(record);
  }

  uint32_t origin(const Placement& placement) {
    if (placement.origin != 0) return placement.origin;
    return static_cast<uint32_t>(placement.ref.slot * 1000 + placement.ref.generation + 1);
  }
  static std::vector<std::byte> content(uint64_t number, uint64_t version, size_t bytes) {
    std::vector<std::byte> content(bytes);
    uint64_t state = number * 0x9e3779b97f4a7c15 + version + 1;
    for (std::byte& byte : content) {
      state = state * 6364136223846793005 + 1442695040888963407;
      byte = static_cast<std::byte>(state >> 56);
    }
    return content;
  }
  void fill(const Placement& placement, uint64_t number, uint64_t version) {
    std::ranges::copy(content(number, version, placement.data_bytes),
                      arena.begin() + static_cast<ptrdiff_t>(placement.offset));
  }
  // The code of why not.
  std::optional<ErrorCode> put(uint64_t number, uint64_t bytes, uint64_t version = 0,
                               Retention retention = Retention::kKeep) {
    CreateSpec spec{numbered_id(number), bytes, 0, 1};
    spec.attributes = AttributesRef({.retention = retention});
    const auto made = store.create(spec);
    if (!made) return made.error().code;
    fill(*made, number, version);
    EXPECT_TRUE(store.seal(made->ref, 1).has_value());
    return std::nullopt;
  }
  uint64_t next_step_ns() {
    storage.set_alarm();
    return timers.next_ns();
  }
  void step(uint64_t by_ns = 0) {
    now_ns += by_ns;
    storage.step(now_ns);
    workers.finish();
    store.reaper().reap();
    std::vector<CreateOutcome> outcomes;
    admission.retry(now_ns, outcomes);
    if (fallback != nullptr) {
      while (const auto range = store.file().next_dirty(FileRoom::kGranuleBytes))
        store.file().cleaned(*range);
      admission.use_fallback(0, outcomes);
    }
    for (const CreateOutcome& outcome : outcomes) {
      if (outcome.ticket.listener != nullptr) {
        outcome.ticket.listener->on_admission(outcome, now_ns);
      } else {
        created.push_back(outcome);
      }
    }
    storage.step(now_ns);
    workers.finish();
  }
  // Until nothing more happens, also after a while: readers do not tell when they let go, so that
  // what they held is looked for again every 10 ms.
  void settle() {
    constexpr uint64_t kWhileNs = 10'000'000;
    int idle_turns = 0;
    for (int turn = 0; turn < 2000; turn++) {
      step(idle_turns == 0 ? 20 : kWhileNs);
      idle_turns = tier.complete() == 0 && storage.in_flight() == 0 ? idle_turns + 1 : 0;
      if (idle_turns > 5) return;
    }
    ADD_FAILURE() << "it does not settle";
  }
  // Object 1 has a record, and those from 2 on have driven it out of memory.
  void leave_first_in_storage() {
    ASSERT_FALSE(put(1, kKiB));
    storage.spiller().request(numbered_id(1), news.answer(1));
    settle();
    for (uint64_t number = 2; in_memory(1); number++) (void)put(number, kKiB);
  }
  void remove(uint64_t number) {
    store.remove(numbered_id(number));
    storage.remove(numbered_id(number));
  }
  bool in_memory(uint64_t number) {
    const auto sight = store.look_up(numbered_id(number));
    return sight && sight->sealed;
  }
  bool has_content(uint64_t number, uint64_t version = 0) {
    const auto placement = store.find_sealed(numbered_id(number));
    if (!placement) return false;
    const auto expected = content(number, version, placement->data_bytes);
    if (placement->offset >= arena.size()) {
      std::vector<std::byte> bytes(placement->data_bytes);
      return fallback->read(placement->offset - arena.size(), bytes) && bytes == expected;
    }
    return std::ranges::equal(std::span(arena).subspan(placement->offset, placement->data_bytes),
                              expected);
  }
  void restore(uint64_t number, uint64_t deadline_ns = kForeverNs) {
    storage.restore(numbered_id(number), deadline_ns, now_ns);
  }
  void check() {
    store.check_invariants();
    EXPECT_EQ(store.ledger(), store.inventory().recount());
    EXPECT_EQ(storage.spilled().totals(), storage.spilled().recount());
  }

  FakeTierDisk& disk;
  TestSegment segment;
  ObjectTable table;
  std::vector<std::byte> arena;
  News news;
  TimerQueue timers;
  FakeWorkers workers;
  StorageParts parts;
  DaemonPins& pins = parts.spill_pins;
  SpillReaders readers;
  ObjectStore store;
  Admission admission;
  FakeTier tier;
  const FallbackFile* fallback;
  Storage storage;
  std::vector<CreateOutcome> created;
  uint64_t now_ns = kSecond;
};

TEST(Storage, spills_from_the_high_watermark_to_the_low_one) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  for (uint64_t number = 1; number <= 51; number++) EXPECT_FALSE(test.put(number, kKiB));
  test.settle();
  EXPECT_EQ(test.tier.writes, 0);  // 51 of 64 is less than 80%
  EXPECT_FALSE(test.put(52, kKiB));
  test.settle();
  EXPECT_EQ(test.store.ledger().spilled.objects, 7u);  // 45 of 64 are left: 70%
  for (uint64_t number = 1; number <= 7; number++) {
    EXPECT_NE(test.storage.find(numbered_id(number)), nullptr) << number;  // the coldest
  }
  test.check();
}

TEST(Storage, a_stream_of_small_puts_is_spilled_in_batches_and_to_its_end) {
  FakeTierDisk disk;
  StorageOptions options;
  options.spiller.high = options.spiller.low = 0.25;
  options.spiller.batch_bytes_min = 8 * kKiB;
  SpillingStore test(disk, 64 * kKiB, options);
  for (uint64_t number = 1; number <= 36; number++) {
    ASSERT_FALSE(test.put(number, kKiB));
    test.step(1000);
  }
  EXPECT_EQ(test.tier.write_batches, 3);  // of 1, 8 and 8 objects
  EXPECT_EQ(test.tier.writes, 17);
  test.settle();
  EXPECT_EQ(test.store.ledger().spilled.objects, 20U);
  test.check();
}

TEST(Storage, three_times_the_arena_goes_in_and_comes_back_byte_exact) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  constexpr uint64_t kObjects = 192;
  for (uint64_t number = 1; number <= kObjects; number++) {
    while (test.put(number, kKiB)) test.settle();
  }
  for (int round = 0; round < 2; round++) {
    for (uint64_t number = 1; number <= kObjects; number++) {
      if (!test.in_memory(number)) test.restore(number);
      test.settle();
      ASSERT_TRUE(test.has_content(number)) << number;
    }
  }
  EXPECT_LE(test.tier.writes, static_cast<int>(kObjects));  // none twice
  test.check();
}

TEST(Storage, a_create_that_waits_has_a_stretch_spilled_for_it) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  for (uint64_t number = 1; number <= 64; number++) ASSERT_FALSE(test.put(number, kKiB));
  EXPECT_FALSE(test.admission.submit({numbered_id(100), 40 * kKiB, 0, 1}, {nullptr, 1}, test.now_ns,
                                     kForeverNs));
  test.settle();
  ASSERT_EQ(test.created.size(), 1u);
  EXPECT_TRUE(test.created[0].result.has_value());
  test.check();
}

TEST(Storage, a_table_that_fills_is_spilled_ahead_and_in_batches) {
  FakeTierDisk disk;
  SpillingStore test(disk, 1024 * kKiB, {}, 100);
  int batches = 0;
  for (uint64_t number = 1; number <= 500; number++) {
    ASSERT_FALSE(test.put(number, 64)) << "put " << number << " found no free slot";
    test.step();
    const size_t written = test.tier.complete();
    if (written == 0) continue;
    batches++;
    EXPECT_GT(number, 80u);
    EXPECT_GE(written, 10u);
  }
  EXPECT_GT(batches, 30);
  test.check();
}

TEST(Storage, ten_restores_of_one_object_are_one_read) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_NO_FATAL_FAILURE(test.leave_first_in_storage());
  for (int i = 0; i < 10; i++) test.restore(1);
  test.settle();
  EXPECT_EQ(test.tier.reads, 1);
  EXPECT_EQ(test.news.restored[numbered_id(1)], 1);
  EXPECT_TRUE(test.has_content(1));
  test.restore(1);  // it is here
  test.settle();
  EXPECT_EQ(test.tier.reads, 1);
}

TEST(Storage, what_the_disk_could_not_read_once_is_read_again) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_NO_FATAL_FAILURE(test.leave_first_in_storage());
  for (uint64_t number = 2; number < 40; number++) test.remove(number);
  test.settle();  // there is room, and nothing else to do
  test.restore(1);
  test.step(1);
  test.tier.restore_error = Error{ErrorCode::kSystem, EIO, "fake"};
  EXPECT_EQ(test.tier.complete(), 1u);
  test.tier.restore_error.reset();
  EXPECT_EQ(test.next_step_ns(), 0u);
  test.settle();
  EXPECT_TRUE(test.has_content(1));
  EXPECT_TRUE(test.news.failed.empty());
  EXPECT_EQ(test.tier.reads, 2);
  test.check();
}

TEST(Storage, a_spill_by_name_is_told_when_it_is_durable_and_done_once) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_FALSE(test.put(1, kKiB));
  test.storage.spiller().request(numbered_id(1), test.news.answer(1));
  test.storage.spiller().request(numbered_id(1), test.news.answer(2));
  test.storage.spiller().request(numbered_id(9), test.news.answer(3));
  test.step(1);
  test.step(1);
  EXPECT_EQ(test.news.answers.size(), 1u);
  EXPECT_EQ(test.news.answers.at(3), ErrorCode::kNotFound);
  EXPECT_EQ(test.store.ledger().being_spilled.objects, 1u);
  test.settle();
  test.storage.spiller().request(numbered_id(1), test.news.answer(4));
  test.settle();
  for (const uint64_t tag : {1u, 2u, 4u}) EXPECT_EQ(test.news.answers.at(tag), std::nullopt);
  EXPECT_EQ(test.tier.writes, 1);
  EXPECT_EQ(test.store.ledger().spilled.objects, 1u);
}

TEST(Storage, what_a_client_reads_is_not_chosen_and_is_a_candidate_again_on_release) {
  FakeTierDisk disk;
  SpillingStore test(disk, 4 * kKiB);
  for (uint64_t number = 1; number <= 4; number++) ASSERT_FALSE(test.put(number, kKiB));
  for (uint64_t number = 1; number <= 4; number++) {
    test.readers.clients.pin(1, test.store.find_sealed(numbered_id(number))->ref);
  }
  test.settle();
  EXPECT_EQ(test.tier.writes, 0);
  test.readers.clients.release_all(1);
  EXPECT_LT(test.next_step_ns(), kForeverNs);  // nobody tells: it looks again by itself
  test.step(kSecond);
  test.settle();
  EXPECT_GT(test.tier.writes, 0);
}

// Others create with what that frees, and would all stand still without it.
TEST(Storage, a_create_that_waits_for_a_reader_does_not_stop_the_watermark) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  for (uint64_t number = 1; number <= 60; number++) ASSERT_FALSE(test.put(number, kKiB));
  test.readers.clients.pin(1, test.store.find_sealed(numbered_id(30))->ref);
  ASSERT_FALSE(test.admission.submit({numbered_id(100), 60 * kKiB, 0, 1}, {nullptr, 1}, test.now_ns,
                                     kForeverNs));
  for (int turn = 0; turn < 10; turn++) {
    test.step(20'000'000);
    test.tier.complete();
  }
  EXPECT_GE(test.store.ledger().spilled.objects, 15u);
  EXPECT_EQ(test.admission.waiting(), 1u);
}

TEST(Storage, a_failed_write_leaves_the_object_and_is_tried_again_later) {
  FakeTierDisk disk;
  SpillingStore test(disk, 4 * kKiB);
  for (uint64_t number = 1; number <= 4; number++) ASSERT_FALSE(test.put(number, kKiB));
  test.tier.write_error = Error{ErrorCode::kSystem, 5, "fake"};
  test.storage.spiller().request(numbered_id(1), test.news.answer(1));
  test.settle();
  EXPECT_EQ(test.news.answers.at(1), ErrorCode::kSystem);
  EXPECT_EQ(test.store.ledger().being_spilled.objects, 0u);
  for (uint64_t number = 1; number <= 4; number++) EXPECT_TRUE(test.has_content(number));
  const int writes = test.tier.writes;
  test.settle();
  EXPECT_EQ(test.tier.writes, writes);  // not at once
  test.tier.write_error.reset();
  test.step(2 * kSecond);
  test.settle();
  EXPECT_GT(test.store.ledger().spilled.objects, 0u);
  test.check();
}

TEST(Storage, errors_of_some_writes_of_a_batch_leave_the_others_safe) {
  FakeTierDisk disk;
  disk.capacity_bytes = 2 * kKiB;
  SpillingStore test(disk, 10 * kKiB);
  for (uint64_t number = 1; number <= 10; number++) ASSERT_FALSE(test.put(number, kKiB));
  test.settle();
  EXPECT_EQ(test.store.ledger().spilled.objects, 2u);
  EXPECT_EQ(test.store.ledger().sealed.objects, 10u);
  test.check();
}

TEST(Storage, a_full_disk_is_a_sentence_after_the_grace_and_over_once_there_is_room) {
  FakeTierDisk disk;
  disk.capacity_bytes = 0;
  SpillingStore test(disk, 4 * kKiB);
  for (uint64_t number = 1; number <= 4; number++) ASSERT_FALSE(test.put(number, kKiB));
  EXPECT_FALSE(
      test.admission.submit({numbered_id(5), kKiB, 0, 1}, {nullptr, 1}, test.now_ns, kForeverNs));
  test.settle();
  EXPECT_EQ(test.storage.why_hopeless(test.now_ns), "");
  test.step(3 * kSecond);
  test.settle();
  EXPECT_NE(test.storage.why_hopeless(test.now_ns), "");
  disk.capacity_bytes = UINT64_MAX;
  test.step(2 * kSecond);
  test.settle();
  EXPECT_EQ(test.storage.why_hopeless(test.now_ns), "");
  EXPECT_EQ(test.created.size(), 1u);
}

TEST(Storage, an_old_error_is_not_why_a_create_waits_for_what_others_hold) {
  FakeTierDisk disk;
  disk.capacity_bytes = 0;
  SpillingStore test(disk, 4 * kKiB);
  for (uint64_t number = 1; number <= 4; number++) ASSERT_FALSE(test.put(number, kKiB));
  EXPECT_FALSE(
      test.admission.submit({numbered_id(5), kKiB, 0, 1}, {nullptr, 5}, test.now_ns, kForeverNs));
  test.settle();
  for (uint64_t number = 1; number <= 4; number++) test.store.withdraw(numbered_id(number));
  test.settle();
  ASSERT_EQ(test.created.size(), 1u);
  for (uint32_t tag = 6; tag <= 8; tag++) {
    ASSERT_TRUE(test.admission.submit({numbered_id(tag), kKiB, 0, 1}, {nullptr, tag}, test.now_ns,
                                      kForeverNs));
  }
  EXPECT_FALSE(
      test.admission.submit({numbered_id(9), kKiB, 0, 1}, {nullptr, 9}, test.now_ns, kForeverNs));
  test.step(3 * kSecond);
  test.settle();
  test.step(3 * kSecond);
  test.settle();
  EXPECT_EQ(test.storage.why_hopeless(test.now_ns), "");
}

TEST(Storage, an_object_deleted_while_it_is_spilled_leaves_nothing_behind) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_FALSE(test.put(1, kKiB, 1));
  test.storage.spiller().request(numbered_id(1), test.news.answer(1));
  test.step(1);
  EXPECT_EQ(test.pins.size(), 0u);  // every eviction reads them all
  const Blocker spilling{Blocker::Why::kSpilling, kSpillSession, "", {1, kKiB}};
  EXPECT_EQ(test.store.room().blockers(10), std::vector{spilling});
  test.remove(1);
  EXPECT_EQ(test.store.ledger().withdrawn.objects, 1u);  // its memory is the tier's
  EXPECT_EQ(test.store.room().blockers(10), std::vector{spilling});
  ASSERT_FALSE(test.put(1, 2 * kKiB, 2));  // the id is free
  test.storage.spiller().request(numbered_id(1), test.news.answer(2));
  test.settle();
  EXPECT_EQ(test.news.answers.at(1), ErrorCode::kCancelled);
  EXPECT_EQ(test.news.answers.at(2), std::nullopt);
  EXPECT_EQ(disk.records.size(), 1u);
  EXPECT_EQ(test.store.ledger().withdrawn.objects, 0u);
  for (uint64_t number = 2; test.in_memory(1); number++) {
    while (test.put(number, kKiB)) test.settle();
  }
  test.restore(1);
  test.settle();
  EXPECT_TRUE(test.has_content(1, 2));
  test.check();
}

TEST(Storage, an_object_deleted_while_it_is_restored_is_gone_and_its_id_free) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  disk.records[5] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB)};
  test.storage.found({{numbered_id(1), 7, kKiB, 0}, {0, 0, 5, kKiB}});
  test.restore(1);
  test.step(1);
  ASSERT_EQ(test.tier.pending(), 1u);
  test.remove(1);
  ASSERT_FALSE(test.put(1, kKiB, 9));
  test.settle();
  EXPECT_TRUE(test.has_content(1, 9));
  EXPECT_TRUE(disk.records.empty());
  EXPECT_TRUE(test.news.restored.empty());
  EXPECT_EQ(test.store.ledger().unsealed.objects, 0u);
  test.check();
}

TEST(Storage, a_damaged_or_lost_record_is_a_distinct_error_and_costs_no_memory) {
  FakeTierDisk disk;
  disk.records[1] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB), true};
  disk.records[2] = {{numbered_id(2), 7, kKiB, 0}, SpillingStore::content(2, 0, kKiB)};
  SpillingStore test(disk);
  disk.records.erase(2);
  test.restore(1);
  test.restore(2);
  test.settle();
  EXPECT_EQ(test.news.failed.at(numbered_id(1)).code, ErrorCode::kInvalid);
  EXPECT_EQ(test.news.failed.at(numbered_id(2)).code, ErrorCode::kNotFound);
  EXPECT_NE(test.news.failed.at(numbered_id(1)).why.find("file:///fake/0?offset=1"),
            std::string::npos);
  EXPECT_EQ(test.store.ledger().free_bytes, 64 * kKiB);
  test.check();
}

TEST(Storage, records_found_at_the_start_are_taken_ids_that_come_back) {
  FakeTierDisk disk;
  {
    SpillingStore before(disk);
    for (uint64_t number = 1; number <= 3; number++) {
      ASSERT_FALSE(before.put(number, kKiB));
      before.storage.spiller().request(numbered_id(number), before.news.answer(number));
    }
    before.settle();
    ASSERT_FALSE(before.put(4, kKiB));  // was never spilled
  }
  disk.records[100] = disk.records.begin()->second;  // a second record of one id
  SpillingStore after(disk);
  EXPECT_EQ(after.storage.spilled().totals().only_objects, 3u);
  EXPECT_EQ(disk.records.size(), 3u);
  EXPECT_EQ(after.put(1, kKiB), ErrorCode::kExists);
  for (uint64_t number = 1; number <= 3; number++) after.restore(number);
  after.settle();
  for (uint64_t number = 1; number <= 3; number++) EXPECT_TRUE(after.has_content(number));
  after.check();
}

TEST(Storage, a_restore_that_finds_no_room_ends_at_its_deadline) {
  FakeTierDisk disk;
  disk.records[1] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB)};
  SpillingStore test(disk, 4 * kKiB);
  const auto unsealed = test.store.create({numbered_id(2), 4 * kKiB, 0, 1});
  ASSERT_TRUE(unsealed.has_value());
  test.restore(1, test.now_ns + kSecond);
  test.settle();
  EXPECT_EQ(test.admission.waiting(), 1u);
  test.step(2 * kSecond);
  EXPECT_EQ(test.admission.waiting(), 0u);
  EXPECT_EQ(test.news.failed.at(numbered_id(1)).code, ErrorCode::kOutOfMemory);
  ASSERT_TRUE(test.store.abort(unsealed->ref, 1).has_value());
  test.restore(1, test.now_ns + kSecond);
  test.settle();
  EXPECT_TRUE(test.has_content(1));
}

TEST(Storage, a_restore_that_has_ended_leaves_nothing_until_its_deadline) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_NO_FATAL_FAILURE(test.leave_first_in_storage());
  for (uint64_t number = 2; number < 80; number++) test.remove(number);
  test.restore(1, test.now_ns + 1000 * kSecond);
  test.restore(1, test.now_ns + 2000 * kSecond);  // somebody else wants it for longer
  test.settle();
  EXPECT_TRUE(test.has_content(1));
  EXPECT_EQ(test.next_step_ns(), kForeverNs);
}

TEST(Storage, a_record_that_is_moved_while_its_restore_waits_is_found) {
  FakeTierDisk disk;
  disk.records[1] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB)};
  disk.next_offset = 2;
  SpillingStore test(disk, 4 * kKiB);
  const auto unsealed = test.store.create({numbered_id(2), 4 * kKiB, 0, 1});
  ASSERT_TRUE(unsealed.has_value());
  test.restore(1);
  test.settle();
  test.tier.move_records();
  ASSERT_TRUE(test.store.abort(unsealed->ref, 1).has_value());
  test.settle();
  EXPECT_TRUE(test.has_content(1));
  test.remove(1);
  EXPECT_TRUE(disk.records.empty());
}

// As when the disk fails a read of several, and one is moved before it is read by itself.
TEST(Storage, a_record_that_is_moved_while_it_is_read_is_read_where_it_is_now) {
  FakeTierDisk disk;
  disk.records[1] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB)};
  disk.next_offset = 2;
  SpillingStore test(disk);
  test.restore(1);
  test.step(1);
  ASSERT_EQ(test.tier.pending(), 1u);
  test.tier.move_records(true);
  test.settle();
  EXPECT_TRUE(test.has_content(1));
  EXPECT_TRUE(test.news.failed.empty());
  test.check();
}

// Somebody removed the directory.
TEST(Storage, what_was_in_a_lost_store_is_spilled_anew_or_gone) {
  FakeTierDisk disk;
  disk.records[1] = {{numbered_id(1), 7, kKiB, 0}, SpillingStore::content(1, 0, kKiB)};
  disk.next_offset = 2;
  SpillingStore test(disk);
  ASSERT_FALSE(test.put(2, kKiB));
  test.storage.spiller().request(numbered_id(2), test.news.answer(1));
  test.settle();
  EXPECT_EQ(test.storage.spiller().count_unsafe(), 0U);

  disk.records.clear();
  test.storage.on_store_lost(0);
  EXPECT_EQ(test.storage.find(numbered_id(1)), nullptr);
  EXPECT_FALSE(test.put(1, kKiB, 5)) << "its id is free";
  EXPECT_EQ(test.storage.spiller().count_unsafe(), 2U);
  EXPECT_EQ(test.storage.spiller().request_all(), 2U);
  test.settle();
  EXPECT_EQ(disk.records.size(), 2U);
  test.check();
}

TEST(Storage, records_of_a_store_that_works_late_are_taken_but_not_over_newer_objects) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_FALSE(test.put(2, kKiB, 5));
  for (const uint64_t n : {1UL, 2UL}) {
    disk.records[n] = {{numbered_id(n), 7, kKiB, 0}, SpillingStore::content(n, 0, kKiB)};
  }
  for (const FoundRecord& each : disk.found()) test.storage.on_found(each);
  EXPECT_EQ(test.news.turned_up, std::set<ObjectId>{numbered_id(1)});
  test.restore(1);
  test.settle();
  EXPECT_TRUE(test.has_content(1));
  EXPECT_TRUE(test.has_content(2, 5));
  EXPECT_EQ(test.storage.find(numbered_id(2)), nullptr);
  EXPECT_FALSE(disk.records.contains(2)) << "the next start would find it";
  test.check();
}

TEST(Storage, a_record_that_is_found_again_makes_what_memory_has_of_that_put_safe) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  ASSERT_FALSE(test.put(1, kKiB, 3));
  test.storage.spiller().request(numbered_id(1), test.news.answer(1));
  test.settle();
  test.storage.on_store_lost(0);
  EXPECT_EQ(test.storage.spiller().count_unsafe(), 1U);
  for (const FoundRecord& each : disk.found()) test.storage.on_found(each);
  EXPECT_EQ(test.storage.spiller().count_unsafe(), 0U);
  EXPECT_EQ(test.tier.writes, 1);
  test.check();
  test.remove(1);
  EXPECT_TRUE(disk.records.empty());
}

// A restore must never wait for a spill that waits for it: here all memory is only copies, storage
// is slow, creates and restores wait, and everything ends.
TEST(Storage, restores_and_spills_do_not_wait_for_each_other) {
  FakeTierDisk disk;
  for (uint64_t n = 1000; n < 1032; n++) {
    disk.records[n] = {{numbered_id(n), 7, kKiB, 0}, SpillingStore::content(n, 0, kKiB)};
  }
  disk.next_offset = 5000;
  SpillingStore test(disk, 16 * kKiB);
  for (uint64_t number = 1; number <= 16; number++) ASSERT_FALSE(test.put(number, kKiB));
  EXPECT_FALSE(test.admission.submit({numbered_id(99), 8 * kKiB, 0, 1}, {nullptr, 1}, test.now_ns,
                                     kForeverNs));
  for (uint64_t n = 1000; n < 1032; n++) test.restore(n);
  for (int turn = 0; turn < 10'000 && test.news.restored.size() < 32; turn++) {
    test.step(1);
    test.tier.complete(1);
  }
  EXPECT_EQ(test.news.restored.size(), 32u);
  test.settle();
  EXPECT_EQ(test.created.size(), 1u);
  test.check();
}

// ---- storage is full, and memory has nothing but only copies ------------------------------------

// A disk that has objects 1000, 1001, ... of this size, and no room for anything else.
FakeTierDisk full_disk(uint64_t objects, uint64_t bytes) {
  FakeTierDisk disk;
  for (uint64_t n = 1000; n < 1000 + objects; n++) {
    disk.records[n] = {{numbered_id(n), 7, bytes, 0}, SpillingStore::content(n, 0, bytes)};
  }
  disk.next_offset = 5000;
  disk.capacity_bytes = disk.used_bytes();
  return disk;
}

// How many objects of this size that took. They are numbered from 1 on.
uint64_t fill_with_only_copies(SpillingStore& test, uint64_t bytes = kKiB) {
  uint64_t number = 1;
  while (!test.put(number, bytes)) number++;
  test.settle();
  return number - 1;
}

// Objects 1000, 1001, ... come back, one after the other.
void restore_each(SpillingStore& test, uint64_t objects) {
  for (uint64_t n = 1000; n < 1000 + objects; n++) {
    test.restore(n, test.now_ns + kSecond);
    test.settle();
    EXPECT_TRUE(test.has_content(n)) << n;
    test.check();
  }
}

TEST(Storage, restores_find_room_though_nothing_can_be_spilled) {
  FakeTierDisk disk = full_disk(32, kKiB);
  SpillingStore test(disk, 64 * kKiB, {}, 512, 4 * kKiB);
  const uint64_t only_copies = fill_with_only_copies(test);
  EXPECT_EQ(only_copies, 60u);
  restore_each(test, 32);
  // Nor do they wait for each other when all are asked for at once.
  for (uint64_t n = 1000; n < 1028; n++) test.restore(n, test.now_ns + kSecond);
  test.settle();
  EXPECT_EQ(test.news.restored.size(), 32u);
  EXPECT_TRUE(test.news.failed.empty());
  for (uint64_t number = 1; number <= only_copies; number++) EXPECT_TRUE(test.has_content(number));
  EXPECT_EQ(test.put(only_copies + 1, kKiB), ErrorCode::kOutOfMemory) << "that room is not its";
  test.check();
}

TEST(Storage, restores_find_a_slot_though_only_copies_fill_the_table) {
  FakeTierDisk disk = full_disk(8, kKiB);
  SpillingStore test(disk, 64 * kKiB, {}, 128, 8 * kKiB);
  EXPECT_EQ(fill_with_only_copies(test, 1), 126u);
  restore_each(test, 8);
}

TEST(Storage, a_restore_that_is_too_large_for_the_reserve_keeps_no_other_from_it) {
  FakeTierDisk disk = full_disk(8, kKiB);
  disk.records[999] = {{numbered_id(999), 7, 8 * kKiB, 0},
                       SpillingStore::content(999, 0, 8 * kKiB)};
  disk.capacity_bytes = disk.used_bytes();
  StorageOptions options;
  options.restorer.in_flight_bytes_max = 4 * kKiB;
  SpillingStore test(disk, 64 * kKiB, options, 512, 4 * kKiB);
  fill_with_only_copies(test);
  test.restore(999);
  test.settle();
  for (uint64_t n = 1000; n < 1008; n++) test.restore(n, test.now_ns + kSecond);
  test.settle();
  EXPECT_EQ(test.news.restored.size(), 8u);
  disk.capacity_bytes = UINT64_MAX;
  test.step(2 * kSecond);
  test.settle();
  EXPECT_TRUE(test.has_content(999));
  test.check();
}

class RestoredToFile : public testing::Test {
 protected:
  RestoredToFile() { fill_with_only_copies(test_); }
  // Until so many restores have their room in the file.
  void step_until_placed(size_t restores) {
    const auto placed = [this] { return test_.storage.restorer().reads_in_flight(); };
    for (int turn = 0; placed() < restores && turn < 1000; turn++) test_.step(kSecond / 100);
  }
  static constexpr uint64_t kObjectBytes = 8 * kKiB;  // twice the reserve
  TempDir directory_;
  FallbackFile file_ = FallbackFile::create(directory_.path(), 20 * kKiB).value();
  FakeTierDisk disk_ = full_disk(6, kObjectBytes);
  SpillingStore test_{disk_, 64 * kKiB, {}, 512, 4 * kKiB, &file_};
};

TEST_F(RestoredToFile, what_is_larger_than_the_reserve_comes_back_though_nothing_can_be_spilled) {
  restore_each(test_, 6);
  for (uint64_t n = 1000; n < 1006; n++) test_.restore(n, test_.now_ns + kSecond);
  test_.settle();
  EXPECT_EQ(test_.news.restored.size(), 6u);
  EXPECT_TRUE(test_.news.failed.empty());
  EXPECT_LE(test_.store.ledger().fallback.objects, 2u);
  EXPECT_EQ(disk_.records.size(), 6u);
  test_.check();
}

TEST_F(RestoredToFile, what_comes_back_there_is_counted) {
  test_.restore(1000);
  test_.settle();
  EXPECT_EQ(test_.storage.restorer().counters().read, (Holding{1, kObjectBytes}));
}

TEST_F(RestoredToFile, what_is_deleted_on_its_way_there_leaves_no_room_taken) {
  test_.restore(1000);
  test_.restore(1001);
  step_until_placed(2);
  ASSERT_EQ(test_.tier.pending(), 1u) << "one of them has yet to begin";
  test_.remove(1000);
  test_.remove(1001);
  test_.settle();
  EXPECT_TRUE(test_.news.restored.empty());
  EXPECT_EQ(test_.store.ledger().fallback.objects, 0u);
  test_.restore(1002);
  test_.settle();
  EXPECT_TRUE(test_.has_content(1002));
  test_.check();
}

TEST_F(RestoredToFile, what_has_been_read_when_its_storage_is_lost_does_not_arrive) {
  test_.restore(1000);
  step_until_placed(1);
  ASSERT_EQ(test_.tier.complete(), 1u);
  disk_.records.clear();
  test_.storage.on_store_lost(0);
  test_.settle();
  EXPECT_EQ(test_.news.failed[numbered_id(1000)].code, ErrorCode::kNotFound);
  EXPECT_EQ(test_.store.ledger().fallback.objects, 0u);
  EXPECT_FALSE(test_.store.look_up(numbered_id(1000))) << "its id is free";
  test_.check();
}

TEST_F(RestoredToFile, a_damaged_record_costs_no_room_there) {
  disk_.records.begin()->second.is_damaged = true;
  test_.restore(1000);
  test_.restore(1001);
  test_.settle();
  EXPECT_EQ(test_.news.failed[numbered_id(1000)].code, ErrorCode::kInvalid);
  EXPECT_TRUE(test_.has_content(1001));
  EXPECT_EQ(test_.store.ledger().fallback.objects, 1u);
  test_.check();
}

TEST(Storage, a_restore_that_waits_for_a_full_disk_keeps_no_create_waiting) {
  FakeTierDisk disk = full_disk(1, 8 * kKiB);
  SpillingStore test(disk);
  fill_with_only_copies(test);
  for (uint64_t number = 1; number <= 4; number++) test.remove(number);
  test.restore(1000);
  test.settle();
  const auto created = test.admission.submit({numbered_id(500), kKiB, 0, 1}, {nullptr, 1},
                                             test.now_ns, test.now_ns + kSecond);
  ASSERT_TRUE(created.has_value());
  EXPECT_TRUE(created->result.has_value());
  for (uint64_t number = 5; number <= 16; number++) test.remove(number);
  test.settle();
  EXPECT_TRUE(test.has_content(1000));
  test.check();
}

TEST(Storage, a_restore_that_waits_for_a_full_disk_keeps_nobody_awake) {
  FakeTierDisk disk = full_disk(1, 8 * kKiB);
  SpillingStore test(disk);
  fill_with_only_copies(test);
  test.restore(1000);
  test.settle();
  test.step(3 * kSecond);
  test.settle();
  EXPECT_NE(test.storage.why_hopeless(test.now_ns), "");
  EXPECT_GT(test.next_step_ns(), test.now_ns);
}

TEST(Storage, what_is_held_in_the_reserve_stays_and_makes_room_when_let_go) {
  FakeTierDisk disk = full_disk(4, 2 * kKiB);
  SpillingStore test(disk, 64 * kKiB, {}, 512, 4 * kKiB);
  fill_with_only_copies(test);
  for (const uint64_t n : {1000UL, 1001UL}) {
    test.restore(n);
    test.settle();
    test.readers.clients.pin(1, test.store.find_sealed(numbered_id(n))->ref);
  }
  test.restore(1002);
  test.settle();
  EXPECT_FALSE(test.in_memory(1002));
  EXPECT_TRUE(test.has_content(1000) && test.has_content(1001));
  test.readers.clients.release_all(1);
  ASSERT_TRUE(test.store.pin(numbered_id(1000), "job").has_value());
  test.settle();
  EXPECT_TRUE(test.has_content(1000) && test.has_content(1002));
  test.remove(1000);
  test.restore(1003);
  test.settle();
  EXPECT_TRUE(test.has_content(1003));
  test.check();
}

TEST(Storage, a_clean_end_writes_all_that_could_be_lost) {
  FakeTierDisk disk;
  SpillingStore test(disk);
  for (uint64_t number = 1; number <= 30; number++) ASSERT_FALSE(test.put(number, kKiB));
  test.readers.clients.pin(1, test.store.find_sealed(numbered_id(3))->ref);
  ASSERT_TRUE(test.store.pin(numbered_id(4), "job").has_value());
  EXPECT_EQ(test.storage.spiller().request_all(), 30u);
  test.settle();
  EXPECT_EQ(disk.records.size(), 30u);
  EXPECT_EQ(test.storage.spiller().request_all(), 0u);
  test.check();
}

// Anything at any time, against a model of which ids exist with which content.
TEST(Storage, random_operations_keep_every_byte_and_every_book) {
  std::mt19937_64 random(test_seed());
  const TempDir directory;
  const FallbackFile file = FallbackFile::create(directory.path(), 12 * kKiB).value();
  for (int round = 0; round < 20; round++) {
    FakeTierDisk disk;
    disk.capacity_bytes = round % 4 == 0 ? 40 * kKiB : UINT64_MAX;
    StorageOptions options;
    options.spiller.retry_ns = 50;
    options.spiller.in_flight_bytes_max = 1 + random() % (16 * kKiB);
    options.restorer.in_flight_bytes_max = 1 + random() % (16 * kKiB);
    const uint64_t reserve_bytes = round % 2 == 0 ? 0 : 8 * kKiB;
    auto test = std::make_unique<SpillingStore>(disk, 32 * kKiB, options, 512, reserve_bytes,
                                                round % 8 < 2 ? &file : nullptr);
    test->tier.random = &random;
    std::map<uint64_t, uint64_t> versions;  // of the ids that exist
    std::set<uint64_t> pinned;
    uint64_t next_version = 1;
    uint64_t next_tag = 1;
    for (int i = 0; i < 3000; i++) {
      const uint64_t number = 1 + random() % 60;
      const ObjectId id = numbered_id(number);
      switch (random() % 12) {
        case 0:
        case 1:
        case 2: {
          const auto code = test->put(number, 1 + random() % (3 * kKiB), next_version);
          if (versions.contains(number)) {
            ASSERT_EQ(code, ErrorCode::kExists);
          } else if (!code) {
            versions[number] = next_version++;
          }
          break;
        }
        case 3: test->storage.spiller().request(id, test->news.answer(next_tag++)); break;
        case 4:
        case 5: {
          if (test->in_memory(number)) {
            ASSERT_TRUE(versions.contains(number));
            ASSERT_TRUE(test->has_content(number, versions[number])) << number;
          } else if (versions.contains(number)) {
            ASSERT_NE(test->storage.find(id), nullptr) << number << " is lost";
          }
          test->restore(number, test->now_ns + 1 + random() % 1000);
          break;
        }
        case 6:
          if (random() % 3 == 0) {
            test->remove(number);
            versions.erase(number);
          }
          break;
        case 7:
          if (const auto placement = test->store.find_sealed(id); placement && pinned.size() < 4) {
            test->readers.clients.pin(1, placement->ref);
            pinned.insert(number);
          }
          break;
        case 8:
          test->readers.clients.release_all(1);
          pinned.clear();
          break;
        case 9:
          test->tier.complete(random() % 4);
          if (random() % 4 == 0) test->tier.move_records();
          break;
        case 10:
          test->tier.write_error = random() % 4 == 0
                                       ? std::optional(Error{ErrorCode::kSystem, 5, "fake"})
                                       : std::nullopt;
          test->tier.restore_error = random() % 8 == 0
                                         ? std::optional(Error{ErrorCode::kSystem, 5, "fake"})
                                         : std::nullopt;
          break;
        default: test->step(random() % 100);
      }
      if (i % 100 == 0) test->check();
    }
    test->readers.clients.release_all(1);
    disk.capacity_bytes = UINT64_MAX;
    test->tier.write_error.reset();
    test->tier.restore_error.reset();
    test->settle();
    test->check();
    EXPECT_EQ(test->pins.size(), 0u);
    EXPECT_EQ(test->storage.restorer().wanted(), 0u);
    EXPECT_EQ(disk.records.size(), test->storage.spilled().totals().objects);
    EXPECT_EQ(test->news.answers.size(), next_tag - 1);
    for (const auto& [number, version] : versions) {
      if (!test->in_memory(number)) {
        test->restore(number);
        test->settle();
      }
      ASSERT_TRUE(test->has_content(number, version)) << number;
    }
  }
}

TEST(StorageRemovalSync, ends_with_the_next_step_when_nothing_was_removed) {
  FakeTierDisk disk;
  SpillingStore node(disk);
  node.storage.sync_removals(node.news.answer(1));
  EXPECT_TRUE(node.news.answers.empty());
  EXPECT_EQ(node.next_step_ns(), 0U);
  node.step();
  EXPECT_EQ(node.news.answers.at(1), std::nullopt);
}

TEST(StorageRemovalSync, waits_for_the_write_of_a_deleted_object_and_serves_many_callers) {
  FakeTierDisk disk;
  disk.has_lazy_removals = true;
  SpillingStore node(disk);
  ASSERT_FALSE(node.put(1, kKiB));
  node.storage.spiller().request(numbered_id(1), node.news.answer(0));
  node.step();
  node.remove(1);
  for (uint64_t tag = 1; tag <= 10; tag++) node.storage.sync_removals(node.news.answer(tag));
  node.step();
  node.tier.complete();
  node.step();
  EXPECT_FALSE(node.news.answers.contains(1));
  node.tier.complete();
  node.step();
  for (uint64_t tag = 1; tag <= 10; tag++) EXPECT_EQ(node.news.answers.at(tag), std::nullopt);
  EXPECT_EQ(node.tier.removal_syncs, 1);
  EXPECT_TRUE(FakeTier(disk).found().empty());
}

TEST(StorageRemovalSync, fails_in_time_and_then_at_once_until_storage_answers) {
  FakeTierDisk disk;
  disk.has_lazy_removals = true;
  SpillingStore node(disk);
  node.leave_first_in_storage();
  node.tier.refuses_removals = true;
  node.remove(1);
  node.storage.sync_removals(node.news.answer(2));
  node.settle();
  EXPECT_FALSE(node.news.answers.contains(2));
  node.step(StorageOptions{}.removal_timeout_ns);
  EXPECT_EQ(node.news.answers.at(2), ErrorCode::kTimeout);
  node.storage.sync_removals(node.news.answer(3));
  node.step();
  EXPECT_EQ(node.news.answers.at(3), ErrorCode::kTimeout);

  node.tier.refuses_removals = false;
  node.tier.complete();
  node.storage.sync_removals(node.news.answer(4));
  node.step();
  EXPECT_EQ(node.news.answers.at(4), std::nullopt);
}

TEST(StorageRemovalSync, fails_for_as_long_as_an_index_has_a_bad_block) {
  FakeTierDisk disk;
  SpillingStore node(disk);
  node.leave_first_in_storage();
  node.remove(1);
  for (const uint64_t tag : {2U, 3U, 4U}) {
    node.tier.has_bad_index = tag < 4;
    node.storage.sync_removals(node.news.answer(tag));
    node.settle();
    EXPECT_EQ(node.news.answers.at(tag).has_value(), tag < 4);
  }
}

TEST(StorageVersions, of_found_records_advance_the_clock_and_the_later_put_wins) {
  FakeTierDisk disk;
  const auto add = [&](uint32_t origin, Version version) {
    const SpillCopy copy{numbered_id(1), origin, kKiB, 0, version};
    disk.records[disk.next_offset] = {copy, std::vector<std::byte>(kKiB)};
    return FoundRecord{copy, {0, 0, disk.next_offset++, kKiB}};
  };
  add(1, 5000);
  SpillingStore node(disk);
  EXPECT_GT(node.store.clock().stamp(), 5000U);
  node.storage.on_found(add(2, 9000));
  node.storage.on_found(add(3, 7000));
  EXPECT_GT(node.store.clock().stamp(), 9000U);
  EXPECT_EQ(node.storage.find(numbered_id(1))->copy.version, 9000U);
  node.settle();
  EXPECT_EQ(disk.records.size(), 1U);
  node.storage.remove(numbered_id(1));
  node.settle();
  EXPECT_TRUE(disk.records.empty());
}

TEST(StorageVersions, a_put_in_memory_replaces_a_withheld_record_and_the_one_behind_it) {
  FakeTierDisk disk;
  for (const uint32_t put : {1U, 2U}) {
    const SpillCopy copy{numbered_id(1), 70 + put, kKiB, 0, put};
    disk.records[disk.next_offset++] = {copy, std::vector<std::byte>(kKiB)};
  }
  SpillingStore node(disk);
  node.storage.withhold_all();
  ASSERT_TRUE(node.store.seal(node.store.create({numbered_id(1), kKiB, 0, 1}).value().ref, 1));
  node.storage.release_withheld(numbered_id(1));
  node.settle();
  for (const auto& [offset, record] : disk.records) EXPECT_GT(record.copy.version, 2U);
}

TEST(StorageVersions, a_later_put_replaces_one_that_is_being_restored_or_in_memory) {
  for (const bool is_restored : {false, true}) {
    FakeTierDisk disk;
    const auto add = [&](uint32_t put) {
      const SpillCopy copy{numbered_id(1), put, kKiB, 0, put};
      disk.records[disk.next_offset] = {copy, SpillingStore::content(1, put, kKiB)};
      return FoundRecord{copy, {0, 0, disk.next_offset++, kKiB}};
    };
    add(1);
    SpillingStore node(disk);
    node.restore(1);
    is_restored ? node.settle() : node.step();
    node.storage.on_found(add(2));
    EXPECT_TRUE(node.news.turned_up.contains(numbered_id(1)));
    node.restore(1);
    node.settle();
    EXPECT_TRUE(node.has_content(1, 2)) << is_restored;
    EXPECT_EQ(disk.records.size(), 1U);
    node.check();
  }
}

// A disk for six objects, and memory for two.
class CacheOnDisk : public testing::Test {
 protected:
  static constexpr uint64_t kBytes = 8 * kKiB;

  CacheOnDisk() { disk_.capacity_bytes = 6 * kBytes; }

  // The error of its spill.
  std::optional<ErrorCode> store(uint64_t number, Retention retention, uint64_t bytes = kBytes) {
    EXPECT_FALSE(node_.put(number, bytes, 0, retention));
    node_.storage.spiller().request(numbered_id(number), node_.news.answer(number));
    node_.settle();
    node_.check();
    return node_.news.answers.at(number);
  }
  std::set<uint64_t> stored() const {
    std::set<uint64_t> numbers;
    for (uint64_t number = 0; number < 100; number++) {
      if (node_.storage.find(numbered_id(number)) != nullptr) numbers.insert(number);
    }
    EXPECT_EQ(numbers.size(), disk_.records.size());
    return numbers;
  }

  FakeTierDisk disk_;
  SpillingStore node_{disk_, 2 * kBytes};
};

TEST_F(CacheOnDisk, yields_least_recently_used_first_and_other_objects_never) {
  ASSERT_FALSE(store(1, Retention::kKeep));
  ASSERT_FALSE(store(2, Retention::kKeep));
  for (uint64_t number = 3; number <= 6; number++) ASSERT_FALSE(store(number, Retention::kCache));
  node_.restore(3);
  node_.settle();

  ASSERT_FALSE(store(7, Retention::kCache));
  EXPECT_EQ(stored(), (std::set<uint64_t>{1, 2, 3, 5, 6, 7}));
  EXPECT_EQ(node_.news.left_to_others, std::set{numbered_id(4)});
  for (uint64_t number = 8; number <= 11; number++) ASSERT_FALSE(store(number, Retention::kKeep));
  EXPECT_EQ(stored(), (std::set<uint64_t>{1, 2, 8, 9, 10, 11}));
  EXPECT_EQ(node_.storage.evicted().objects, 5U);
  EXPECT_EQ(node_.storage.spiller().counters().failed_writes, 0U);

  EXPECT_EQ(store(12, Retention::kKeep), ErrorCode::kLimit);
  EXPECT_EQ(stored().size(), 6U);
}

TEST_F(CacheOnDisk, stays_when_the_waiting_object_could_not_fit_anyway) {
  ASSERT_FALSE(store(1, Retention::kCache));
  for (uint64_t number = 2; number <= 6; number++) ASSERT_FALSE(store(number, Retention::kKeep));
  EXPECT_EQ(store(7, Retention::kKeep, 2 * kBytes), ErrorCode::kLimit);
  EXPECT_TRUE(stored().contains(1));
}

TEST_F(CacheOnDisk, loses_only_its_record_while_it_is_in_memory) {
  disk_.capacity_bytes = kBytes;
  ASSERT_FALSE(store(1, Retention::kCache));
  ASSERT_FALSE(store(2, Retention::kKeep));
  EXPECT_EQ(stored(), std::set<uint64_t>{2});
  EXPECT_TRUE(node_.has_content(1));
  EXPECT_TRUE(node_.news.left_to_others.empty());
}

TEST_F(CacheOnDisk, makes_room_for_a_write_that_is_deleted_while_it_waits) {
  disk_.has_lazy_removals = true;
  for (uint64_t number = 1; number <= 6; number++) ASSERT_FALSE(store(number, Retention::kCache));
  node_.tier.refuses_removals = true;
  ASSERT_FALSE(node_.put(7, kBytes));
  node_.storage.spiller().request(numbered_id(7), node_.news.answer(7));
  node_.step();
  node_.tier.complete();
  node_.step();
  EXPECT_EQ(node_.tier.pending(), 0U);
  node_.remove(7);
  node_.step(kSecond);
  EXPECT_EQ(node_.storage.in_flight(), 0U);
  EXPECT_EQ(stored(), (std::set<uint64_t>{2, 3, 4, 5, 6}));
  node_.check();
}

// ---- scrubbing

class EveryObjectIsElsewhere : public RecordRecovery {
 public:
  bool find_elsewhere(const ObjectId&, bool, std::function<void(bool)> done) override {
    waiting.push_back(std::move(done));
    return true;
  }
  bool on_unreadable(const ObjectId&) override { return false; }
  std::vector<std::function<void(bool)>> waiting;
};

class Scrubbing : public testing::Test {
 protected:
  static constexpr uint64_t kPeriodNs = 1000 * kSecond;
  static constexpr uint64_t kLargeBytes = 2500 * kKiB;

  void store_cold(uint64_t number, uint64_t bytes, bool is_damaged, bool has_second = false) {
    disk.records[disk.next_offset++] = {{numbered_id(number), 1, bytes, 0, 1},
                                        SpillingStore::content(number, 0, bytes),
                                        is_damaged,
                                        0,
                                        has_second};
  }
  void start(ScrubOptions scrub = {.period_ns = kPeriodNs}) {
    StorageOptions options;
    options.scrub = scrub;
    node.emplace(disk, 64 * kKiB, options);
    node->storage.set_recovery(&others);
    node->step(1);
  }
  // Wakes only when storage asks for it.
  void run_for(uint64_t ns) {
    const uint64_t until_ns = node->now_ns + ns;
    while (node->next_step_ns() <= until_ns) {
      node->step(std::max(node->next_step_ns(), node->now_ns + 1) - node->now_ns);
      node->tier.complete();
      for (const auto& done : std::exchange(others.waiting, {})) done(true);
    }
  }

  FakeTierDisk disk;
  EveryObjectIsElsewhere others;
  std::optional<SpillingStore> node;
};

TEST_F(Scrubbing, drops_damaged_records_that_other_nodes_have_and_no_others) {
  store_cold(1, kKiB, false);
  store_cold(2, kKiB, true);
  store_cold(3, kLargeBytes, false);
  store_cold(4, kLargeBytes, true);
  store_cold(5, kLargeBytes, true, /*has_second=*/true);
  start();
  run_for(3 * kPeriodNs);
  EXPECT_EQ(node->news.left_to_others, (std::set{numbered_id(2), numbered_id(4)}));
  EXPECT_EQ(disk.records.size(), 3U);
  EXPECT_EQ(node->storage.restorer().counters().damaged, 2U);
  EXPECT_EQ(node->storage.restorer().counters().read.objects, 0U);
}

TEST_F(Scrubbing, keeps_and_reports_a_damaged_record_that_no_other_node_has) {
  store_cold(1, kLargeBytes, true);
  start();
  node->storage.set_recovery(nullptr);
  run_for(3 * kPeriodNs);
  EXPECT_TRUE(node->news.failed.contains(numbered_id(1)));
  EXPECT_EQ(disk.records.size(), 1U);
}

TEST_F(Scrubbing, writes_a_damaged_record_again_from_memory) {
  start();
  ASSERT_FALSE(node->put(1, kKiB));
  node->storage.spiller().request(numbered_id(1), node->news.answer(1));
  node->settle();
  disk.records.begin()->second.is_damaged = true;
  run_for(2 * kPeriodNs);
  ASSERT_EQ(disk.records.size(), 1U);
  EXPECT_FALSE(disk.records.begin()->second.is_damaged);
  EXPECT_NE(node->storage.find(numbered_id(1)), nullptr);
  node->check();
}

TEST_F(Scrubbing, spreads_one_read_of_each_record_over_the_period) {
  for (uint64_t number = 0; number < 100; number++) store_cold(number, 512 * kKiB, false);
  start();
  run_for(kPeriodNs / 2);
  EXPECT_NEAR(node->tier.reads, 50, 2);
}

TEST_F(Scrubbing, reads_nothing_if_it_is_off_or_the_store_is_a_bucket) {
  store_cold(1, kKiB, true);
  for (const ScrubOptions& scrub : {ScrubOptions{}, {.period_ns = kPeriodNs, .stores = 0}}) {
    start(scrub);
    run_for(3 * kPeriodNs);
    EXPECT_EQ(node->tier.reads, 0);
  }
}

}  // namespace
}  // namespace obj::storage_test
