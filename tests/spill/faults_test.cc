// SPDX-License-Identifier: Apache-2.0
// Each fault of a disk costs what it touched, with its cause, and nothing else: the disk in memory
// fails, is short, full, read-only, removed, flips bits, loses files.
#include <gtest/gtest.h>

#include <random>
#include <set>

#include "spill/disk/local_spill.hh"
#include "tests/seed.hh"
#include "tests/spill/fake_disk.hh"
#include "tests/spill/fake_tier.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::faults_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

bool is_write(const DiskOrder& order) { return order.kind == DiskOrder::Kind::kWrite; }
bool is_read(const DiskOrder& order) { return order.kind == DiskOrder::Kind::kRead; }
bool is_sync(const DiskOrder& order) { return order.kind == DiskOrder::Kind::kSync; }

FakeStorage::File& only_file(FakeStorage& storage, const std::string& path = "/spill") {
  return *storage.directories.at(path)->files.begin()->second;
}

TEST(SpillFaults, short_reads_and_writes_are_continued) {
  FakeStorage storage;
  FakeTier tier(storage);
  uint64_t calls = 0;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    // Not at a block either, every other time.
    if (++calls % 2 == 0 || order.size_bytes <= 4096) return {};
    return {0, order.size_bytes / 2 + 100};
  };
  for (const uint64_t bytes : {uint64_t{20000}, 3 * kMiB + 100}) {
    const auto place = tier.write(bytes, bytes);
    ASSERT_TRUE(place.has_value());
    EXPECT_TRUE(tier.restore(bytes, bytes, *place).has_value());
  }
  EXPECT_GT(calls, 10U);
}

TEST(SpillFaults, a_disk_that_does_nothing_is_an_error_in_the_end) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_write(order) ? FakeDisk::Fate{0, 0} : FakeDisk::Fate{};
  };
  const auto place = tier.write(1, 4096);
  ASSERT_FALSE(place.has_value());
  EXPECT_EQ(place.error().code, ErrorCode::kSystem);
}

TEST(SpillFaults, each_failing_call_costs_what_was_being_written_and_nothing_is_left) {
  // The k-th call fails, for every k.
  bool was_reached = true;
  for (uint64_t k = 0; was_reached; k++) {
    was_reached = false;
    FakeStorage storage;
    FakeTier tier(storage);
    uint64_t calls = 0;
    tier.disk().fault = [&](const DiskOrder&, const std::string&) -> FakeDisk::Fate {
      if (calls++ != k) return {};
      was_reached = true;
      return {EIO, {}};
    };
    std::map<uint64_t, Result<SpillPlace>> places;
    for (uint64_t number = 1; number <= 4; number++) {
      places.emplace(number, tier.write(number, number % 2 == 0 ? 4096 : 100000));
      if (!places.at(number)) {
        EXPECT_EQ(places.at(number).error().code, ErrorCode::kSystem);
        EXPECT_EQ(places.at(number).error().system_errno, EIO);
        EXPECT_FALSE(tier->status().directories[0].failure.empty());
      }
      tier.let_pass(2'000'000'000);  // it is tried again
    }
    uint64_t restored = 0;
    for (const auto& [number, place] : places) {
      if (!place) continue;
      restored += tier.restore(number, number % 2 == 0 ? 4096 : 100000, *place) ? 1U : 0U;
    }
    EXPECT_GE(restored, 2U) << "call " << k;
    tier.disk().fault = nullptr;
    for (const auto& [number, place] : places) {
      if (place) tier->remove(*place);
    }
    tier.settle();
    const SpillLedger ledger = tier->status().directories[0].ledger;
    EXPECT_EQ(ledger.free_bytes + ledger.overhead_bytes, ledger.size_bytes) << "call " << k;
    tier->check_invariants();
    tier.end_life();
    FakeTier next(storage);
    EXPECT_TRUE(next->findings().records.empty()) << "call " << k;
  }
}

// Writes 200 records, ten at a time, while one call in ten of that kind fails.
void expect_no_error_from_a_flaky(DiskOrder::Kind kind, uint64_t large_bytes, uint32_t copies) {
  FakeStorage storage;
  LocalSpillOptions options =
      copies == 1 ? FakeTier::options({"/a"}) : FakeTier::options({"/a", "/b"});
  options.writer.copies = copies;
  FakeTier tier(storage, options);
  std::mt19937_64 random(test_seed());
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) {
    return FakeDisk::Fate{order.kind == kind && random() % 10 == 0 ? EIO : 0, {}};
  };
  const auto bytes_of = [&](uint64_t number) {
    return number == 0 ? large_bytes : number % 2 == 0 ? 100'000 : 1000;
  };
  for (uint64_t first = 0; first < 200; first += 10) {
    std::vector<WriteOrder> orders;
    for (uint64_t i = first; i < first + 10; i++)
      orders.push_back(tier.probe().write_order(i, bytes_of(i)));
    tier->write(orders);
    tier.run();
    for (const WriteOrder& each : orders)
      ASSERT_TRUE(tier.probe().written(each.cookie)->has_value());
  }
  EXPECT_GT(tier->status().directories[0].counts.write_errors, 0U);
  tier.end_life();
  FakeTier next(storage, options);
  EXPECT_EQ(next->findings().records.size(), 200U);
  for (const FoundRecord& each : next->findings().records) {
    const uint64_t number = number_of(each.copy.id);
    EXPECT_TRUE(next.restore(number, bytes_of(number), each.place).has_value());
  }
}

TEST(SpillFaults, a_disk_that_fails_one_write_in_ten_spills_everything) {
  expect_no_error_from_a_flaky(DiskOrder::Kind::kWrite, 40 * kMiB, 1);
  expect_no_error_from_a_flaky(DiskOrder::Kind::kWrite, kMiB, 2);
}

// That is how a failed write shows behind the page cache.
TEST(SpillFaults, a_disk_that_fails_one_sync_in_ten_spills_everything) {
  expect_no_error_from_a_flaky(DiskOrder::Kind::kSync, kMiB, 1);
}

TEST(SpillFaults, an_error_of_one_read_does_not_cost_its_neighbours) {
  FakeStorage storage;
  FakeTier tier(storage);
  std::vector<SpillPlace> places;
  std::vector<WriteOrder> orders;
  for (uint64_t i = 0; i < 20; i++) orders.push_back(tier.probe().write_order(i, 4096));
  tier->write(orders);
  tier.run();
  std::vector<RestoreOrder> restores;
  for (uint64_t i = 0; i < 20; i++) {
    places.push_back(**tier.probe().written(orders[i].cookie));
    restores.push_back(tier.probe().restore_order(i, 4096, places[i]));
  }
  const uint64_t bad = places[7].offset;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    const bool hits = order.offset <= bad && bad < order.offset + order.size_bytes;
    return is_read(order) && hits ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  tier->restore(restores);
  tier.run();
  uint64_t good = 0;
  for (const RestoreOrder& each : restores) {
    good += tier.probe().restored(each.cookie)->has_value() ? 1U : 0U;
  }
  EXPECT_GE(good, 18U);  // a neighbour may share the block
  EXPECT_FALSE(tier.probe().restored(restores[7].cookie)->has_value());
  EXPECT_EQ(tier.probe().restored(restores[7].cookie)->error().system_errno, EIO);
}

// By somebody, with all that is in it.
void remove_directory(FakeStorage& storage, const std::string& path) {
  const auto gone = storage.directories.extract(path).mapped();
  gone->is_linked = false;
  for (const auto& [name, file] : gone->files) file->is_linked = false;
}

TEST(SpillFaults, a_removed_directory_is_left_out_and_made_anew) {
  FakeStorage storage;
  FakeTier tier(storage, {"/a", "/b"});
  std::map<uint64_t, SpillPlace> places;
  for (uint64_t i = 0; i < 8; i++) places[i] = tier.write(i, 100000).value();
  EXPECT_EQ(storage.directories["/a"]->files.size(), 1U);  // both get data
  EXPECT_EQ(storage.directories["/b"]->files.size(), 1U);

  remove_directory(storage, "/a");
  uint64_t failed = 0;
  for (uint64_t i = 10; i < 30; i++) failed += tier.write(i, 100000) ? 0U : 1U;
  EXPECT_EQ(failed, 1U) << "the one that found out";
  EXPECT_FALSE(tier->status().directories[0].is_working);
  EXPECT_FALSE(tier->status().directories[0].failure.empty());
  EXPECT_EQ(tier.probe().stores_lost, std::vector<uint16_t>{0}) << "its records are not durable";
  for (const auto& [number, place] : places) {
    EXPECT_EQ(tier.restore(number, 100000, place).has_value(), place.store == 1);
  }

  tier.let_pass(2'000'000'000);
  for (uint64_t i = 30; i < 40; i++) EXPECT_TRUE(tier.write(i, 100000).has_value());
  EXPECT_GT(tier->status().directories[0].counts.records_written, 0U);
  EXPECT_TRUE(tier->status().directories[0].failure.empty());
  EXPECT_EQ(storage.directories["/a"]->files.size(), 1U);
}

TEST(SpillFaults, the_only_directory_works_again_after_it_was_removed) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 4096).has_value());
  remove_directory(storage, "/spill");
  EXPECT_FALSE(tier.write(2, 4096).has_value());
  tier.step();
  tier.let_pass(2'000'000'000);
  tier.step();
  EXPECT_TRUE(tier.write(2, 4096).has_value());
  tier.end_life();
  FakeTier next(storage);
  EXPECT_EQ(next->findings().records.size(), 1U);
}

// On NFS another machine may have removed it, and every call for what was opened then fails.
TEST(SpillFaults, a_directory_that_its_server_does_not_know_any_more_is_opened_anew) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 4096).has_value());
  remove_directory(storage, "/spill");
  tier.disk().fault = [](const DiskOrder&, const std::string&) {
    return FakeDisk::Fate{ESTALE, {}};
  };
  EXPECT_EQ(tier.write(2, 4096).error().system_errno, ESTALE);
  tier.step();
  EXPECT_EQ(tier.probe().stores_lost.size(), 1U);
  tier.disk().fault = nullptr;
  tier.let_pass(2'000'000'000);
  tier.step();
  EXPECT_TRUE(tier.write(2, 4096).has_value());
  EXPECT_EQ(storage.directories["/spill"]->files.size(), 1U);
}

// The old one is open still, has its name, and answers each call with an error.
TEST(SpillFaults, a_disk_that_failed_and_was_replaced_is_taken_up_again) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 4096).has_value());
  bool is_replaced = false;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    const bool is_of_new = is_replaced && tier.disk().is_in("/spill", order.file);
    const bool works = is_of_new || order.kind == DiskOrder::Kind::kCheckName;
    return works ? FakeDisk::Fate{} : FakeDisk::Fate{EIO, {}};
  };
  for (uint64_t i = 2; i < 5; i++) {
    EXPECT_EQ(tier.write(i, 4096).error().system_errno, EIO);
    tier.let_pass(10'000'000'000);
  }
  EXPECT_TRUE(tier.probe().stores_lost.empty()) << "it may recover";

  storage.directories["/spill"] = std::make_shared<FakeStorage::Directory>();
  is_replaced = true;
  for (int turn = 0; turn < 100; turn++) {
    if (!tier.sleep()) tier.step();
    tier.disk().progress(1);
  }
  EXPECT_EQ(tier.probe().stores_lost.size(), 1U) << "also if nobody writes or reads";
  EXPECT_TRUE(tier.write(5, 4096).has_value());
  EXPECT_EQ(storage.directories["/spill"]->files.size(), 1U);
}

// The commit that finds out goes on for a while; others write meanwhile.
TEST(SpillFaults, all_who_write_to_a_removed_directory_are_told_why_it_fails) {
  using Kind = DiskOrder::Kind;
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 4096).has_value());
  remove_directory(storage, "/spill");
  std::set<Kind> held;
  tier.disk().is_held = [&](const DiskOrder& order) { return held.contains(order.kind); };
  const auto go_on = [&](const std::set<Kind>& without) {
    held = without;
    for (int turn = 0; turn < 30; turn++) {
      tier.step();
      tier.disk().progress(1);
    }
  };
  std::vector<SpillCookie> cookies;
  const auto write = [&](uint64_t number) {
    const WriteOrder order = tier.probe().write_order(number, 4096);
    cookies.push_back(order.cookie);
    tier->write({&order, 1});
  };
  write(2);
  go_on({Kind::kSync, Kind::kCheckName});
  write(3);
  go_on({Kind::kSync, Kind::kCheckName, Kind::kWrite});
  go_on({Kind::kSync, Kind::kWrite});  // now it is known
  go_on({Kind::kSync});
  write(4);
  go_on({Kind::kSync});
  held.clear();
  tier.run();
  for (const SpillCookie cookie : cookies) {
    EXPECT_EQ(tier.probe().written(cookie)->error().system_errno, ENOENT);
  }
}

TEST(SpillFaults, a_removed_directory_is_let_go_though_somebody_always_reads) {
  FakeStorage storage;
  FakeTier tier(storage);
  const SpillPlace place = tier.write(1, 100'000).value();
  remove_directory(storage, "/spill");
  const WriteOrder finds_out = tier.probe().write_order(2, 4096);
  tier->write({&finds_out, 1});
  for (int turn = 0; turn < 1000 && tier.probe().stores_lost.empty(); turn++) {
    const RestoreOrder order = tier.probe().restore_order(1, 100'000, place);
    tier->restore({&order, 1});
    tier.step();
    tier.disk().progress(1);
  }
  EXPECT_EQ(tier.probe().stores_lost.size(), 1U);
  tier.run();
}

// As a mount that came late: what is in it is told.
TEST(SpillFaults, a_directory_that_could_not_be_opened_at_the_start_is_opened_later) {
  FakeStorage storage;
  {
    FakeTier tier(storage, {"/a"});
    ASSERT_TRUE(tier.write(1, 4096).has_value());
  }
  storage.directories["/a"]->is_read_only = true;
  FakeTier tier(storage, {"/a", "/b"});
  tier.step();
  storage.directories["/a"]->is_read_only = false;
  EXPECT_TRUE(tier.probe().found.empty());
  ASSERT_TRUE(tier.sleep()) << "nobody else may wake it";
  ASSERT_EQ(tier.probe().found.size(), 1U);
  EXPECT_TRUE(tier.restore(1, 4096, tier.probe().found[0].place).has_value());
  EXPECT_TRUE(tier->status().directories[0].is_working);
}

TEST(SpillFaults, the_records_of_a_directory_that_opens_late_are_told_in_slices) {
  constexpr uint64_t kCount = 1500;
  FakeStorage storage;
  {
    FakeTier tier(storage, {"/a"});
    for (uint64_t i = 0; i < kCount; i++) ASSERT_TRUE(tier.write(i, 10).has_value());
  }
  storage.directories["/a"]->is_read_only = true;
  FakeTier tier(storage, {"/a", "/b"});
  storage.directories["/a"]->is_read_only = false;
  tier->step(1);
  uint64_t now_ns = 60'000'000'000;
  for (int step = 0; step < 5 && tier.probe().found.empty(); step++) tier->step(now_ns *= 2);
  EXPECT_LT(tier.probe().found.size(), kCount);
  EXPECT_FALSE(tier->are_all_open());
  tier->step(now_ns);
  EXPECT_EQ(tier.probe().found.size(), kCount);
  EXPECT_TRUE(tier->are_all_open());
}

TEST(SpillFaults, a_copy_elsewhere_is_the_record_when_the_first_is_gone) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/a", "/b"});
  options.writer.copies = 2;
  std::map<uint64_t, SpillPlace> places;
  FakeTier tier(storage, options);
  tier.probe().when_moved = [&](uint64_t number, const SpillPlace& from, const SpillPlace& to) {
    EXPECT_EQ(places.at(number), from);
    places.at(number) = to;
  };
  for (uint64_t i = 0; i < 6; i++) places[i] = tier.write(i, 4096).value();
  remove_directory(storage, "/a");
  for (uint64_t i = 10; i < 14; i++) (void)tier.write(i, 4096);
  tier.step();
  EXPECT_EQ(tier.probe().stores_lost.size(), 1U);
  for (const auto& [number, place] : places) {
    EXPECT_EQ(place.store, 1U);
    EXPECT_TRUE(tier.restore(number, 4096, place).has_value());
  }
}

TEST(SpillFaults, restores_that_wait_when_a_directory_is_lost_read_the_copy_elsewhere) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/a", "/b"});
  options.writer.copies = 2;
  FakeTier tier(storage, options);
  std::map<uint64_t, SpillPlace> places;
  for (uint64_t i = 0; i < 6; i++) places[i] = tier.write(i, 4096).value();
  std::erase_if(places, [](const auto& each) { return each.second.store == 1; });
  ASSERT_FALSE(places.empty());
  remove_directory(storage, "/a");
  const WriteOrder finds_out = tier.probe().write_order(10, 4096);
  tier->write({&finds_out, 1});
  std::vector<SpillCookie> cookies;
  for (int turn = 0; turn < 1000 && tier.probe().stores_lost.empty(); turn++) {
    for (const auto& [number, place] : places) {
      const RestoreOrder order = tier.probe().restore_order(number, 4096, place);
      cookies.push_back(order.cookie);
      tier->restore({&order, 1});
    }
    tier.step();
    tier.disk().progress(1);
  }
  ASSERT_EQ(tier.probe().stores_lost.size(), 1U);
  tier.run();
  for (const SpillCookie cookie : cookies) {
    EXPECT_TRUE(tier.probe().restored(cookie)->has_value());
  }
}

// One that is gone would keep objd's thread.
TEST(SpillFaults, no_call_waits_for_a_server_after_the_start) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().may_block = false;
  bool refuses_room = false;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    const bool is_hit = refuses_room && order.kind == DiskOrder::Kind::kAllocate;
    return is_hit ? FakeDisk::Fate{ENOSPC, {}} : FakeDisk::Fate{};
  };
  const auto kept = tier.write(1, 700'000);
  ASSERT_TRUE(kept.has_value());
  refuses_room = true;
  EXPECT_EQ(tier.write(2, 700'000).error().code, ErrorCode::kLimit);
  EXPECT_EQ(storage.directories["/spill"]->files.size(), 1U) << "nothing is left of the second";
  refuses_room = false;
  tier.let_pass(2'000'000'000);
  EXPECT_TRUE(tier.write(2, 700'000).has_value());
  EXPECT_TRUE(tier.restore(1, 700'000, *kept).has_value());
  tier->remove(*kept);
  tier.settle();
}

TEST(SpillFaults, a_full_disk_is_a_limit_and_others_go_on) {
  FakeStorage storage;
  storage.total_bytes = 4 * kMiB;
  FakeTier tier(storage);
  std::vector<SpillPlace> places;
  std::optional<Error> why;
  for (uint64_t i = 0; i < 100 && !why; i++) {
    const auto place = tier.write(i, 200000);
    if (place) {
      places.push_back(*place);
    } else {
      why = place.error();
    }
  }
  ASSERT_TRUE(why.has_value());
  EXPECT_EQ(why->code, ErrorCode::kLimit);
  // The guard: 5% of the file system stay free.
  EXPECT_LE(storage.used_bytes(), storage.total_bytes * 95 / 100);
  EXPECT_GE(storage.used_bytes(), storage.total_bytes / 2);
  EXPECT_TRUE(tier.restore(0, 200000, places[0]).has_value());
  tier->remove(places[0]);
  EXPECT_TRUE(tier.write(200, 200000).has_value()) << "the room of what was removed";
}

TEST(SpillFaults, free_room_is_given_back_when_others_fill_the_disk_and_taken_again) {
  FakeStorage storage;
  storage.total_bytes = 64 * kMiB;
  LocalSpillOptions options = FakeTier::options({"/spill"});
  options.directories[0].segment_bytes = 16 * kMiB;
  FakeTier tier(storage, options);
  const auto kept = tier.write(1, 5 * kMiB);
  const auto removed = tier.write(2, 5 * kMiB);
  ASSERT_TRUE(kept && removed);
  tier->remove(*removed);
  tier.settle();

  auto others = std::make_shared<FakeStorage::File>();
  others->now.resize(47 * kMiB);
  storage.directories["/elsewhere"] = std::make_shared<FakeStorage::Directory>();
  storage.directories["/elsewhere"]->files["x"] = others;
  tier.let_pass(2'000'000'000);
  tier.step();
  tier.settle();
  const auto full = tier->status().directories[0];
  EXPECT_GE(full.punched_bytes, 5 * kMiB);
  EXPECT_LT(full.ledger.free_bytes, kMiB);
  others->now.resize(55 * kMiB);
  EXPECT_EQ(tier.write(3, 2 * kMiB).error().code, ErrorCode::kLimit);
  EXPECT_TRUE(tier.restore(1, 5 * kMiB, *kept).has_value());

  others->now.clear();
  tier.let_pass(2'000'000'000);
  tier.step();
  tier.settle();
  EXPECT_EQ(tier->status().directories[0].ledger.writing_bytes, 0U);
  EXPECT_TRUE(tier.write(4, 2 * kMiB).has_value());
  EXPECT_EQ(tier->status().directories[0].punched_bytes, 0U);
  tier->check_invariants();
}

TEST(SpillFaults, enospc_of_a_write_is_a_limit) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_write(order) ? FakeDisk::Fate{ENOSPC, {}} : FakeDisk::Fate{};
  };
  const auto place = tier.write(1, 4096);
  ASSERT_FALSE(place.has_value());
  EXPECT_EQ(place.error().code, ErrorCode::kLimit);
}

// Copy-on-write needs room to write a page anew, and so may a quota.
TEST(SpillFaults, a_full_disk_that_refuses_index_pages_keeps_nobody_waiting) {
  FakeStorage storage;
  FakeTier tier(storage);
  const auto removed = tier.write(1, 300'000);
  ASSERT_TRUE(removed.has_value());
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_write(order) ? FakeDisk::Fate{ENOSPC, {}} : FakeDisk::Fate{};
  };
  tier->remove(*removed);
  const auto refused = tier.write(2, 900'000);  // could use the room of the first
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::kLimit);

  tier.disk().fault = nullptr;
  tier.let_pass(2'000'000'000);
  EXPECT_TRUE(tier.write(3, 900'000).has_value()) << "it is tried again";
}

TEST(SpillFaults, a_full_disk_that_refuses_index_pages_does_not_keep_a_tier_from_closing) {
  FakeStorage storage;
  FakeTier tier(storage);
  const auto removed = tier.write(1, 300'000);
  ASSERT_TRUE(removed.has_value());
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_write(order) ? FakeDisk::Fate{ENOSPC, {}} : FakeDisk::Fate{};
  };
  tier->remove(*removed);
  EXPECT_TRUE(tier->close(monotonic_ns() + 10'000'000'000));
  tier.let_pass(monotonic_ns() + 2'000'000'000);  // close() has a clock of its own
}

TEST(SpillFaults, a_read_only_directory_is_left_out_or_refused) {
  FakeStorage storage;
  storage.directories["/a"] = std::make_shared<FakeStorage::Directory>();
  storage.directories["/a"]->is_read_only = true;
  {
    FakeTier tier(storage, {"/a", "/b"});
    EXPECT_TRUE(tier.write(1, 4096).has_value());
    EXPECT_FALSE(tier->status().directories[0].is_working);
  }
  const auto refused =
      LocalSpill::open(FakeTier::options({"/a"}), std::make_unique<FakeDisk>(storage, 1));
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().error.system_errno, EROFS);
  EXPECT_NE(refused.error().sentence.find("/a"), std::string::npos);
}

TEST(SpillFaults, too_few_descriptors_for_all_segments_refuse_the_start) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    for (uint64_t i = 0; i < 8; i++) ASSERT_TRUE(tier.write(i, 400'000).has_value());
  }
  ASSERT_GE(storage.directories["/spill"]->files.size(), 4U);
  auto disk = std::make_unique<FakeDisk>(storage, 1);
  disk->open_files_max = 5;  // the directory and its lock are two of them
  const auto refused = LocalSpill::open(FakeTier::options({"/spill"}), std::move(disk));
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().error.system_errno, EMFILE);
  EXPECT_NE(refused.error().sentence.find("LimitNOFILE"), std::string::npos);
  storage.daemon_died();
  FakeTier next(storage);
  EXPECT_EQ(next->findings().records.size(), 8U);
}

TEST(SpillFaults, flipped_bits_of_a_record_are_found_wherever_they_are) {
  for (const uint64_t payload_bytes : {uint64_t{3000}, uint64_t{70000}}) {
    FakeStorage storage;
    FakeTier tier(storage);
    const auto place = tier.write(1, payload_bytes);
    ASSERT_TRUE(place.has_value());
    FakeStorage::File& file = only_file(storage);
    const RecordShape shape = raw_shape(payload_bytes);
    std::vector<uint64_t> offsets;
    for (uint64_t i = 0; i < sizeof(RecordHeader); i++) offsets.push_back(i);
    offsets.push_back(sizeof(RecordHeader) + shape.tail_bytes - 1);
    for (uint64_t i = shape.head_bytes; i < shape.size_bytes(); i += 999) offsets.push_back(i);
    for (const uint64_t offset : offsets) {
      storage.flip_bit(file, place->offset + offset);
      const auto damaged = tier.restore(1, payload_bytes, *place);
      ASSERT_FALSE(damaged.has_value()) << offset;
      EXPECT_EQ(damaged.error().code, ErrorCode::kInvalid) << offset;
      storage.flip_bit(file, place->offset + offset);
    }
    EXPECT_TRUE(tier.restore(1, payload_bytes, *place).has_value());
    EXPECT_EQ(tier->status().directories[0].counts.damaged_records, offsets.size());
  }
}

TEST(SpillFaults, one_damaged_byte_of_an_entry_is_repaired) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    WriteOrder order = tier.probe().write_order(1, 4096);
    order.copy.attributes = AttributesRef({.retention = Retention::kCache});
    tier->write({&order, 1});
    tier.run();
  }
  const FoundRecord intact = FakeTier(storage)->findings().records.at(0);
  ASSERT_TRUE(intact.copy.attributes);
  FakeStorage::File& file = only_file(storage);
  // The record's entry and that of its attributes.
  for (uint64_t offset = kSpillBlock + 64; offset < kSpillBlock + 3 * 64; offset++) {
    const std::byte before = file.now[offset];
    storage.flip_bit(file, offset, 0);
    storage.flip_bit(file, offset, 6);
    FakeTier tier(storage);
    ASSERT_EQ(tier->findings().records.size(), 1U) << offset;
    EXPECT_EQ(tier->findings().records[0].copy, intact.copy) << offset;
    EXPECT_EQ(tier->findings().records[0].place, intact.place) << offset;
    EXPECT_EQ(file.durable[offset], before) << offset;
  }
}

TEST(SpillFaults, flipped_bits_of_an_index_cost_their_entry_alone) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    for (uint64_t i = 0; i < 5; i++) ASSERT_TRUE(tier.write(i, 4096).has_value());
    tier.settle();
  }
  for (const uint64_t byte : {0U, 5U, 20U, 63U}) {
    const FakeStorage before = storage;
    FakeStorage::File& file = only_file(storage);
    const auto copy = file;
    storage.flip_bit(file, kSpillBlock + 64 + 2 * 64 + byte);
    storage.flip_bit(file, kSpillBlock + 64 + 2 * 64 + 30);
    {
      FakeTier tier(storage);
      EXPECT_EQ(tier->findings().damaged_entries, 1U);
      EXPECT_EQ(tier->findings().records.size(), 4U);
      for (const FoundRecord& each : tier->findings().records) {
        EXPECT_TRUE(tier.restore(number_of(each.copy.id), 4096, each.place).has_value());
      }
      tier->check_invariants();
    }
    FakeTier again(storage);
    EXPECT_EQ(again->findings().damaged_entries, 0U) << "it was cleared";
    again.end_life();
    file = copy;
  }
  // The head of a page tells how much is durable; without it more is read, and nothing is lost.
  storage.flip_bit(only_file(storage), kSpillBlock + 24);
  FakeTier tier(storage);
  EXPECT_EQ(tier->findings().records.size(), 5U);
}

TEST(SpillFaults, a_damaged_header_is_rebuilt_and_costs_nothing) {
  for (const uint64_t payload_bytes : {100UL, 1000UL, 5000UL, 70'000UL}) {
    FakeStorage storage;
    uint64_t next = 1;
    const auto write_some = [&](FakeTier& tier) {
      for (int i = 0; i < 3; i++) ASSERT_TRUE(tier.write(next++, payload_bytes).has_value());
    };
    {
      FakeTier tier(storage);
      write_some(tier);
    }
    // The second start finds what the first one rebuilt and went on with; again damaged, too.
    for (int start = 0; start < 3; start++) {
      for (uint64_t byte = 0; byte < sizeof(SegmentHeader) && start < 2; byte += 8) {
        storage.flip_bit(only_file(storage), byte);
      }
      FakeTier tier(storage);
      EXPECT_EQ(tier->findings().damaged_segments, 0U);
      EXPECT_EQ(tier->findings().records.size(), next - 1);
      for (const FoundRecord& each : tier->findings().records) {
        EXPECT_TRUE(tier.restore(number_of(each.copy.id), payload_bytes, each.place).has_value());
      }
      write_some(tier);
      tier->check_invariants();
    }
    EXPECT_EQ(storage.directories["/spill"]->files.size(), 1U);
  }
}

TEST(SpillFaults, a_header_of_zeros_costs_nothing_but_a_segment_that_was_never_used) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    for (uint64_t i = 0; i < 5; i++) ASSERT_TRUE(tier.write(i, 4096).has_value());
  }
  auto& files = storage.directories["/spill"]->files;
  FakeStorage::File& file = *files.begin()->second;
  std::fill_n(file.now.begin(), kSpillBlock, std::byte{});
  file.durable = file.now;
  files[segment_name(7)] = std::make_shared<FakeStorage::File>();
  files[segment_name(7)]->now.resize(kMiB);
  FakeTier tier(storage);
  EXPECT_EQ(tier->findings().records.size(), 5U);
  for (const FoundRecord& each : tier->findings().records) {
    EXPECT_TRUE(tier.restore(number_of(each.copy.id), 4096, each.place).has_value());
  }
  EXPECT_EQ(files.size(), 1U);
}

// Fails all orders of a kind that touch the block of the first segment.
auto bad_block(DiskOrder::Kind kind, uint64_t offset) {
  return [=](const DiskOrder& order, const std::string& name) -> FakeDisk::Fate {
    const bool is_hit = name == segment_name(1) && order.kind == kind && order.offset <= offset &&
                        offset < order.offset + order.size_bytes;
    return is_hit ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
}

TEST(SpillFaults, an_index_block_that_cannot_be_read_costs_its_records_alone) {
  constexpr uint64_t kRecords = 200;
  for (const uint64_t block : {0UL, 1UL, 2UL}) {  // the header, and pages
    FakeStorage storage;
    {
      FakeTier tier(storage);
      std::vector<WriteOrder> orders;
      for (uint64_t i = 0; i < kRecords; i++) orders.push_back(tier.probe().write_order(i, 1000));
      tier->write(orders);
      tier.run();
    }
    const auto restore_all = [](FakeTier& tier) {
      for (const FoundRecord& each : tier->findings().records) {
        EXPECT_TRUE(tier.restore(number_of(each.copy.id), 1000, each.place).has_value());
      }
    };
    {
      FakeTier tier(storage, FakeTier::options({"/spill"}),
                    bad_block(DiskOrder::Kind::kRead, block * kSpillBlock));
      EXPECT_EQ(tier->findings().damaged_segments, 0U);
      ASSERT_EQ(tier->findings().records.size(), kRecords - (block == 0 ? 0 : IndexPage::kEntries));
      restore_all(tier);
      // Where the others lie is not known: nothing may be written over them.
      for (uint64_t i = 1000; i < 1010; i++) EXPECT_TRUE(tier.write(i, 1000).has_value());
      tier->remove(tier->findings().records[0].place);
      tier.settle();
      tier->check_invariants();
    }
    FakeTier next(storage);
    EXPECT_EQ(next->findings().records.size(), kRecords + 10 - 1) << "it can be read again";
    restore_all(next);
  }
}

// A start reads 256 pages at a time.
TEST(SpillFaults, index_blocks_that_cannot_be_read_cost_their_records_alone_also_in_a_long_index) {
  constexpr uint64_t kPages = 300, kRecords = kPages * IndexPage::kEntries;
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/spill"});
  options.directories[0].segment_bytes = uint64_t{16} << 20;
  {
    FakeTier tier(storage, options);
    std::vector<WriteOrder> orders;
    for (uint64_t i = 0; i < kRecords; i++) orders.push_back(tier.probe().write_order(i, 10));
    tier->write(orders);
    tier.run();
    ASSERT_EQ(storage.directories["/spill"]->files.size(), 1U);
  }
  for (const std::set<uint64_t>& bad : {std::set<uint64_t>{}, {0, 255}, {256, 257, 299}}) {
    FakeTier tier(storage, options, [&](const DiskOrder& order, const std::string&) {
      const auto first = bad.lower_bound(order.offset / kSpillBlock - 1);
      const bool is_hit = order.kind == DiskOrder::Kind::kRead && order.offset > 0 &&
                          first != bad.end() &&
                          (1 + *first) * kSpillBlock < order.offset + order.size_bytes;
      return is_hit ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
    });
    EXPECT_EQ(tier->findings().unread_pages, bad.size());
    EXPECT_EQ(tier->findings().records.size(), kRecords - bad.size() * IndexPage::kEntries);
  }
}

// Writes until one succeeds. Returns how many failed.
uint64_t count_failures(FakeTier& tier, uint64_t number, uint64_t payload_bytes) {
  for (uint64_t failed = 0; failed < 10; failed++) {
    if (tier.write(number, payload_bytes)) return failed;
    tier.let_pass(60'000'000'000);
  }
  return UINT64_MAX;
}

TEST(SpillFaults, a_block_that_cannot_be_written_keeps_nobody_from_work) {
  for (const uint64_t payload_bytes : {3000UL, 100'000UL}) {
    FakeStorage storage;
    FakeTier tier(storage);
    const auto first = tier.write(1, payload_bytes);
    ASSERT_TRUE(first.has_value());
    tier->remove(*first);  // the next one would be written there
    tier.settle();
    tier.disk().fault = bad_block(DiskOrder::Kind::kWrite, first->offset);
    EXPECT_LE(count_failures(tier, 2, payload_bytes), 2U);
    for (uint64_t i = 3; i < 20; i++) EXPECT_TRUE(tier.write(i, payload_bytes).has_value());
    EXPECT_TRUE(tier->status().directories[0].failure.empty());

    // It was the disk, perhaps, and not the place.
    tier.disk().fault = nullptr;
    tier.let_pass(2 * 3600'000'000'000);
    tier.step();
    uint64_t next = 20;
    while (tier.write(next, payload_bytes)->offset != first->offset) {
      ASSERT_LE(++next, 20 + SegmentSet::kReservesASearch);
    }
    tier->check_invariants();
  }
}

TEST(SpillFaults, a_disk_that_fails_for_hours_does_not_fill_with_segments_that_were_given_up) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_write(order) ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  for (int i = 0; i < 300; i++) {
    EXPECT_FALSE(tier.write(1, 100'000).has_value());
    tier.let_pass(60'000'000'000);
  }
  EXPECT_LE(storage.directories["/spill"]->files.size(), 5U);
  tier.disk().fault = nullptr;
  EXPECT_TRUE(tier.write(1, 100'000).has_value());
}

TEST(SpillFaults, an_index_block_that_cannot_be_written_costs_nothing) {
  constexpr uint64_t kRecords = 200;
  for (const uint64_t block : {0UL, 1UL, 2UL}) {  // the header, and pages
    FakeStorage storage;
    std::set<uint64_t> kept;
    {
      FakeTier tier(storage);
      tier.disk().fault = bad_block(DiskOrder::Kind::kWrite, block * kSpillBlock);
      if (block > 0) tier.disk().fault = nullptr;
      std::vector<WriteOrder> orders;
      for (uint64_t i = 0; i < kRecords; i++) orders.push_back(tier.probe().write_order(i, 1000));
      tier->write(orders);
      tier.run();
      tier.disk().fault = bad_block(DiskOrder::Kind::kWrite, block * kSpillBlock);
      for (const WriteOrder& each : orders) {
        const auto& place = *tier.probe().written(each.cookie);
        const uint64_t number = number_of(each.copy.id);
        if (place && number % 10 == 0) tier->remove(*place);
        if (place && number % 10 != 0) kept.insert(number);
      }
      EXPECT_LE(count_failures(tier, 1000, 1000), 2U);
      for (uint64_t i = 1000; i < 1100; i++) {
        EXPECT_TRUE(tier.write(i, 1000).has_value());
        kept.insert(i);
      }
      tier->check_invariants();
      tier.kill();
    }
    // What fails to be written may not be there to be read either.
    FakeTier next(storage, FakeTier::options({"/spill"}),
                  bad_block(DiskOrder::Kind::kRead, block * kSpillBlock));
    for (const FoundRecord& each : next->findings().records) {
      kept.erase(number_of(each.copy.id));
      EXPECT_TRUE(next.restore(number_of(each.copy.id), 1000, each.place).has_value());
    }
    EXPECT_TRUE(kept.empty()) << kept.size() << " are lost with block " << block;
  }
}

TEST(SpillFaults, a_segment_under_another_name_is_refused_and_stays) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    ASSERT_TRUE(tier.write(1, 4096).has_value());
  }
  auto& files = storage.directories["/spill"]->files;
  auto renamed = files.extract(files.begin());
  renamed.key() = segment_name(77);
  files.insert(std::move(renamed));
  FakeTier tier(storage);
  EXPECT_EQ(tier->findings().damaged_segments, 1U);
  EXPECT_TRUE(tier->findings().records.empty());
  EXPECT_TRUE(files.contains(segment_name(77)));
}

TEST(SpillFaults, cut_off_and_missing_segments_cost_their_records_alone) {
  FakeStorage storage;
  std::vector<SpillPlace> places;
  {
    FakeTier tier(storage);
    for (uint64_t i = 0; i < 16; i++) {
      const auto place = tier.write(i, 100000);
      ASSERT_TRUE(place.has_value());
      places.push_back(*place);
    }
  }
  auto& files = storage.directories["/spill"]->files;
  ASSERT_GE(files.size(), 2U);
  auto& first = *files.begin()->second;
  first.now.resize(places[2].offset + 50000);
  first.durable = first.now;
  first.unsynced.clear();
  {
    FakeTier tier(storage);
    EXPECT_GT(tier->findings().lost_records, 0U);
    EXPECT_TRUE(tier.restore(0, 100000, places[0]).has_value());
    EXPECT_TRUE(tier.restore(1, 100000, places[1]).has_value());
    const auto lost = tier.restore(2, 100000, places[2]);
    ASSERT_FALSE(lost.has_value());
    EXPECT_EQ(lost.error().code, ErrorCode::kNotFound);
    EXPECT_TRUE(tier.restore(15, 100000, places[15]).has_value());
  }
  files.erase(files.begin());
  FakeTier tier(storage);
  const auto lost = tier.restore(0, 100000, places[0]);
  ASSERT_FALSE(lost.has_value());
  EXPECT_EQ(lost.error().code, ErrorCode::kNotFound);
  EXPECT_TRUE(tier.restore(15, 100000, places[15]).has_value());
}

TEST(SpillFaults, a_file_cut_off_while_it_is_used_is_damage) {
  FakeStorage storage;
  FakeTier tier(storage);
  const auto place = tier.write(1, 100000);
  ASSERT_TRUE(place.has_value());
  only_file(storage).now.resize(place->offset + 5000);
  const auto cut = tier.restore(1, 100000, *place);
  ASSERT_FALSE(cut.has_value());
  EXPECT_EQ(cut.error().code, ErrorCode::kInvalid);
}

TEST(SpillFaults, places_that_cannot_be_are_not_found) {
  FakeStorage storage;
  FakeTier tier(storage);
  const auto place = tier.write(1, 4096);
  ASSERT_TRUE(place.has_value());
  const auto not_found = [&](SpillPlace wrong) {
    const auto result = tier.restore(1, 4096, wrong);
    return !result && result.error().code == ErrorCode::kNotFound;
  };
  EXPECT_TRUE(not_found({7, place->segment, place->offset, place->size}));
  EXPECT_TRUE(not_found({0, place->segment + 1, place->offset, place->size}));
  EXPECT_TRUE(not_found({0, place->segment, place->offset + 32, place->size}));
  EXPECT_TRUE(not_found({0, place->segment, place->offset + 1, place->size}));
  EXPECT_TRUE(not_found({0, place->segment, UINT64_MAX - 31, place->size}));
  EXPECT_TRUE(not_found({0, place->segment, place->offset, UINT64_MAX - 31}));
  EXPECT_TRUE(not_found({0, place->segment, place->offset, 0}));
  for (const SpillPlace& nowhere : {SpillPlace{7, 1, 0, 0}, SpillPlace{0, 9, 0, 0}}) {
    tier->remove(nowhere);  // no effect
  }
  EXPECT_TRUE(tier.restore(1, 4096, *place).has_value());
}

TEST(SpillFaults, a_restore_in_flight_completes_though_its_record_is_removed) {
  FakeStorage storage;
  FakeTier tier(storage);
  const auto place = tier.write(1, 300000);
  ASSERT_TRUE(place.has_value());
  const RestoreOrder order = tier.probe().restore_order(1, 300000, *place);
  tier->restore({&order, 1});
  tier.step();  // posted, not completed
  tier->remove(*place);
  // Others want the room meanwhile; the bytes stay until they were read.
  std::vector<WriteOrder> others;
  for (uint64_t i = 10; i < 14; i++) others.push_back(tier.probe().write_order(i, 300000));
  tier->write(others);
  tier.run();
  EXPECT_TRUE(tier.probe().restored(order.cookie)->has_value());
  EXPECT_EQ(tier.restore(1, 300000, *place).error().code, ErrorCode::kNotFound);
}

TEST(SpillFaults, syncs_that_fail_leave_no_record_behind) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_sync(order) ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  EXPECT_FALSE(tier.write(1, 4096).has_value());
  tier.disk().fault = nullptr;
  tier.let_pass(3'000'000'000);
  ASSERT_TRUE(tier.write(2, 4096).has_value());
  tier.settle();
  tier.end_life();
  FakeTier next(storage);
  ASSERT_EQ(next->findings().records.size(), 1U);
  EXPECT_EQ(number_of(next->findings().records[0].copy.id), 2U);
}

// It was for what the disk had of them, too, and the kernel tells of a loss only once.
// The kernel reports a failed write-back once, so the next sync says nothing of those bytes.
TEST(SpillFaults, a_sync_that_fails_has_the_writes_that_wait_for_the_next_one_repeated) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 4096).has_value());
  bool is_syncing = false;
  int writes = 0;
  int syncs = 0;
  tier.disk().is_held = [&](const DiskOrder& order) {
    is_syncing |= is_sync(order);
    return is_sync(order);
  };
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    writes += is_write(order) && order.size_bytes > 200'000 ? 1 : 0;
    return is_sync(order) && syncs++ == 0 ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  const auto turn = [&] {
    for (int i = 0; i < 100; i++) {
      tier.step();
      tier.disk().progress(1);
    }
  };
  const WriteOrder first = tier.probe().write_order(2, 4096);
  tier->write({&first, 1});
  turn();
  ASSERT_TRUE(is_syncing);
  const WriteOrder second = tier.probe().write_order(3, 300'000);
  tier->write({&second, 1});
  turn();
  ASSERT_EQ(writes, 1);
  tier.disk().is_held = nullptr;
  tier.run();
  EXPECT_EQ(writes, 2);
  EXPECT_TRUE(tier.probe().written(second.cookie)->has_value());
}

TEST(SpillFaults, a_failed_write_of_a_deleted_object_is_not_repeated) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(2, 4096).has_value());
  int writes = 0;
  int syncs = 0;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    writes += is_write(order) && order.size_bytes > 200'000 ? 1 : 0;
    return is_sync(order) && syncs++ == 0 ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  const WriteOrder order = tier.probe().write_order(1, 300'000);
  tier->write({&order, 1});
  tier.probe().deleted.insert(order.cookie);
  tier.run();
  EXPECT_EQ(writes, 1);
  EXPECT_FALSE(tier.probe().written(order.cookie)->has_value());
}

TEST(SpillFaults, a_sync_that_fails_has_the_writes_under_way_repeated) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().is_held = [](const DiskOrder& order) {
    return order.kind == DiskOrder::Kind::kWrite && order.size_bytes > 200'000;
  };
  const WriteOrder slow = tier.probe().write_order(1, 300'000);
  tier->write({&slow, 1});
  tier.disk().fault = [](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    return is_sync(order) ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
  };
  const WriteOrder quick = tier.probe().write_order(2, 4096);
  tier->write({&quick, 1});
  for (int turns = 0; tier.probe().written(quick.cookie) == nullptr; turns++) {
    ASSERT_LT(turns, 10'000);
    tier.step();
    tier.disk().progress(1);
  }
  EXPECT_FALSE(tier.probe().written(quick.cookie)->has_value());
  tier.disk().fault = nullptr;
  tier.let_pass(3'000'000'000);  // the directory is tried again
  tier.disk().is_held = nullptr;
  int slow_writes = 0;
  tier.disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    slow_writes += is_write(order) && order.size_bytes > 200'000 ? 1 : 0;
    return {};
  };
  tier.run();
  EXPECT_EQ(slow_writes, 2);
  EXPECT_TRUE(tier.probe().written(slow.cookie)->has_value());
  EXPECT_TRUE(tier.write(3, 4096).has_value());
}

}  // namespace
}  // namespace obj::faults_test
