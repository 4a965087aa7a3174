// SPDX-License-Identifier: Apache-2.0
// A daemon is killed, or the power fails, after each single event of a disk; then a new one opens
// the directory. What was acknowledged and not removed must be there and restore; all that is found
// must restore; room adds up, and comes back when everything is removed. Of an object that was
// deleted and put again the new bytes are found first, wherever both lie.
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <set>

#include "spill/disk/local_spill.hh"
#include "tests/seed.hh"
#include "tests/spill/fake_disk.hh"
#include "tests/spill/fake_tier.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::crash_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

enum class End : uint8_t { kKilled, kPowerLost };

using Paths = std::vector<std::string>;

// One life of a daemon on the storage.
class Life {
 public:
  // `fault`: of its start, too.
  Life(FakeStorage& storage, uint64_t seed, const Paths& paths = {"/spill"},
       decltype(FakeDisk::fault) fault = nullptr)
      : random_(seed) {
    auto disk = std::make_unique<FakeDisk>(storage, seed);
    disk_ = disk.get();
    disk_->fault = std::move(fault);
    auto spill = LocalSpill::open(FakeTier::options(paths), std::move(disk));
    OBJ_CHECK(spill.has_value());
    spill_ = std::move(*spill);
    spill_->set_completions(probe_);
  }
  // The daemon is simply no more.
  void end(End how) {
    how == End::kPowerLost ? disk_->lose_power() : disk_->kill();
    spill_->close(0);
    spill_.reset();
  }
  void close() {
    now_ns_ += 1'000'000'000;
    while (!spill_->is_idle() || spill_->due_ns() != kForeverNs) turn();
  }

  void turn() {
    now_ns_ += 1'000'000;
    spill_->step(now_ns_);
    disk_->progress(1);
  }
  bool run_until_events(uint64_t events_max, const std::function<bool()>& is_done) {
    while (!is_done()) {
      if (disk_->events() >= events_max) return false;
      turn();
    }
    return true;
  }

  // True: there was nothing left to do before so many events.
  bool run_events(uint64_t events) {
    const uint64_t end = disk_->events() + events;
    while (disk_->events() < end) {
      if (spill_->is_idle() && spill_->due_ns() == kForeverNs) return true;
      turn();
    }
    return false;
  }

  SpillPlace write(uint64_t number, uint64_t payload_bytes) {
    const WriteOrder order = probe_.write_order(number, payload_bytes);
    spill_->write({&order, 1});
    run_until_events(UINT64_MAX, [&] { return probe_.under_way() == 0; });
    return probe_.written(order.cookie)->value();
  }

  LocalSpill& spill() { return *spill_; }
  TierProbe& probe() { return probe_; }
  std::mt19937_64& random() { return random_; }

 private:
  std::mt19937_64 random_;
  TierProbe probe_;
  FakeDisk* disk_ = nullptr;
  std::unique_ptr<LocalSpill> spill_;
  uint64_t now_ns_ = 1;
};

// What the user of the tier knows.
struct Known {
  uint64_t payload_bytes = 0;
  std::optional<SpillPlace> place;  // acknowledged
  bool is_removed = false;
};
using Book = std::map<uint64_t, Known>;

void follow_moves(Life& life, Book& book) {
  life.probe().when_moved = [&](uint64_t number, const SpillPlace&, const SpillPlace& to) {
    book[number].place = to;
  };
}

// At once, so that they are packed.
void write_all(Life& life, Book& book) {
  std::map<SpillCookie, uint64_t> asked;
  std::vector<WriteOrder> orders;
  for (const auto& [number, known] : book) {
    orders.push_back(life.probe().write_order(number, known.payload_bytes));
    asked[orders.back().cookie] = number;
  }
  life.spill().write(orders);
  life.run_until_events(UINT64_MAX, [&] { return life.probe().under_way() == 0; });
  for (const auto& [cookie, number] : asked) book[number].place = **life.probe().written(cookie);
}

uint64_t some_size(std::mt19937_64& random) {
  switch (random() % 4) {
    case 0: return 1 + random() % 300;
    case 1: return 4096;
    case 2: return 1 + random() % 20000;
    default: return 65536 + random() % 100000;
  }
}

// Writes, removes and restores until it is done, or the events are used up.
bool live(Life& life, Book& book, uint64_t first_number, uint64_t events_max) {
  for (int round = 0; round < 4; round++) {
    std::map<SpillCookie, uint64_t> asked;
    std::vector<WriteOrder> orders;
    for (int i = 0; i < 5; i++) {
      const uint64_t number = first_number++;
      const uint64_t payload_bytes = some_size(life.random());
      book[number].payload_bytes = payload_bytes;
      orders.push_back(life.probe().write_order(number, payload_bytes));
      asked[orders.back().cookie] = number;
    }
    life.spill().write(orders);
    const bool is_done =
        life.run_until_events(events_max, [&] { return life.probe().under_way() == 0; });
    for (const auto& [cookie, number] : asked) {
      const auto* const place = life.probe().written(cookie);
      if (place == nullptr) continue;
      EXPECT_TRUE(place->has_value());
      if (place->has_value()) book[number].place = **place;
    }
    if (!is_done) return false;
    for (auto& [number, known] : book) {
      if (!known.place || known.is_removed || life.random()() % 3 > 0) continue;
      life.spill().remove(*known.place);
      known.is_removed = true;
    }
    life.spill().check_invariants();
  }
  return true;
}

// What counts of what is found: the first record of each object. Another is there only if the crash
// came while it was moved.
std::map<uint64_t, SpillPlace> take_found(Life& life, std::set<uint64_t>* twice = nullptr) {
  std::map<uint64_t, SpillPlace> found;
  for (const FoundRecord& each : life.spill().findings().records) {
    const uint64_t number = number_of(each.copy.id);
    if (found.emplace(number, each.place).second) continue;
    if (twice != nullptr) twice->insert(number);
    life.spill().remove(each.place);
  }
  return found;
}

void check(FakeStorage& storage, Book& book, uint64_t seed) {
  Life life(storage, seed);
  life.spill().check_invariants();
  std::set<uint64_t> twice;
  std::map<uint64_t, SpillPlace> found = take_found(life, &twice);
  life.probe().when_moved = [&](uint64_t number, const SpillPlace&, const SpillPlace& to) {
    found[number] = to;
  };
  for (const FoundRecord& each : life.spill().findings().records) {
    const uint64_t number = number_of(each.copy.id);
    ASSERT_TRUE(book.contains(number));
    EXPECT_EQ(each.copy, copy_of(number, book[number].payload_bytes));
  }
  EXPECT_EQ(life.spill().findings().damaged_segments, 0U);
  EXPECT_EQ(life.spill().findings().damaged_entries, 0U);
  EXPECT_EQ(life.spill().findings().lost_records, 0U);
  for (const auto& [number, known] : book) {
    if (!known.place || known.is_removed) continue;
    ASSERT_TRUE(found.contains(number)) << number << " was acknowledged and is lost";
    EXPECT_TRUE(found.at(number) == *known.place || twice.contains(number));
  }
  std::vector<RestoreOrder> orders;
  for (const auto& [number, place] : found) {
    orders.push_back(life.probe().restore_order(number, book[number].payload_bytes, place));
  }
  life.spill().restore(orders);
  life.run_until_events(UINT64_MAX, [&] { return life.probe().under_way() == 0; });
  for (const RestoreOrder& each : orders) {
    EXPECT_TRUE(life.probe().restored(each.cookie)->has_value());
  }
  // Nothing is leaked: with every record removed, all but the overhead is free.
  for (const auto& [number, place] : found) life.spill().remove(place);
  life.close();
  const SpillLedger ledger = life.spill().status().directories[0].ledger;
  EXPECT_EQ(ledger.free_bytes + ledger.overhead_bytes, ledger.size_bytes);
  EXPECT_EQ(ledger.records, 0U);
  book.clear();
}

class Crash : public testing::TestWithParam<End> {};

TEST_P(Crash, after_every_event_leaves_what_was_acknowledged) {
  const uint64_t seed = test_seed();
  bool is_complete = false;
  for (uint64_t events = 0; !is_complete && !testing::Test::HasFailure(); events++) {
    FakeStorage storage;
    Book book;
    Life life(storage, seed);
    is_complete = live(life, book, 1, events);
    life.end(GetParam());
    check(storage, book, seed + events);
    if (testing::Test::HasFailure()) ADD_FAILURE() << "after event " << events;
  }
}

TEST_P(Crash, again_and_again_on_one_directory_leaves_what_was_acknowledged) {
  const uint64_t seed = test_seed();
  for (uint64_t run = 0; run < 60 && !testing::Test::HasFailure(); run++) {
    std::mt19937_64 random(seed + run);
    FakeStorage storage;
    Book book;
    for (int lives = 0; lives < 6; lives++) {
      Life life(storage, random());
      follow_moves(life, book);
      const std::map<uint64_t, SpillPlace> found = take_found(life);
      for (auto& [number, known] : book) {
        // Both are right for what was under way; from now on it is what was found.
        if (known.place && !known.is_removed) {
          ASSERT_TRUE(found.contains(number)) << "run " << run << " number " << number;
        }
        if (found.contains(number)) {
          known.place = found.at(number);
          known.is_removed = false;
        } else {
          known.place.reset();
        }
      }
      live(life, book, 1 + static_cast<uint64_t>(lives) * 1000, random() % 150);
      life.end(GetParam());
    }
    check(storage, book, random());
    if (testing::Test::HasFailure()) ADD_FAILURE() << "run " << run;
  }
}

TEST_P(Crash, then_records_that_the_next_start_fails_to_read_are_kept) {
  FakeStorage storage;
  Book book;
  Life life(storage, 1);
  ASSERT_TRUE(live(life, book, 1, UINT64_MAX));
  life.end(GetParam());
  const uint64_t records_begin =
      SegmentShape::with(kMiB, SegmentSet::kDenseBytesARecord).records_begin();
  uint64_t refused = 0;
  const auto fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    if (order.kind != DiskOrder::Kind::kRead || order.offset < records_begin) return {};
    refused++;
    return {ENOMEM, {}};
  };
  Life unlucky(storage, 2, {"/spill"}, fault);
  EXPECT_GT(refused, 0U);
  EXPECT_EQ(unlucky.spill().findings().unfinished_records, 0U);
  unlucky.end(GetParam());
  check(storage, book, 3);
}

// So many of them are removed that the others are moved.
void begin_moves(Life& life, Book& book) {
  follow_moves(life, book);
  for (uint64_t number = 1; number <= 400; number++) {
    book[number] = {.payload_bytes = 1000, .place = {}, .is_removed = number % 4 > 0};
  }
  write_all(life, book);
  for (const auto& [number, known] : book) {
    if (known.is_removed) life.spill().remove(*known.place);
  }
}

TEST_P(Crash, while_records_are_moved_leaves_one_good_copy_of_each) {
  const uint64_t seed = test_seed();
  bool is_complete = false;
  uint64_t moves = 0;
  for (uint64_t events = 1; !is_complete && !testing::Test::HasFailure(); events++) {
    FakeStorage storage;
    Book book;
    Life life(storage, seed);
    begin_moves(life, book);
    is_complete = life.run_events(events);
    moves = life.probe().moves;
    life.end(GetParam());
    check(storage, book, seed + events);
    if (testing::Test::HasFailure()) ADD_FAILURE() << "after event " << events;
  }
  EXPECT_GE(moves, 100U) << "the case is not met";
}

// The new place may be in an index though its bytes never came, and who cannot read does not know.
TEST_P(Crash, while_records_are_moved_leaves_a_good_copy_to_a_start_that_cannot_read_them) {
  const uint64_t seed = test_seed();
  bool is_complete = false;
  for (uint64_t events = 1; !is_complete && !testing::Test::HasFailure(); events++) {
    FakeStorage storage;
    Book book;
    uint64_t records_begin = UINT64_MAX;
    {
      Life life(storage, seed);
      begin_moves(life, book);
      for (const auto& [number, known] : book) {
        records_begin = std::min(records_begin, known.place->offset);
      }
      is_complete = life.run_events(events);
      life.end(GetParam());
    }
    const auto fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
      const bool is_hit = order.kind == DiskOrder::Kind::kRead && order.offset >= records_begin;
      return is_hit ? FakeDisk::Fate{EIO, {}} : FakeDisk::Fate{};
    };
    {
      Life unlucky(storage, seed, {"/spill"}, fault);
      for (const auto& [number, place] : take_found(unlucky)) book[number].place = place;
      unlucky.close();
      unlucky.end(GetParam());
    }
    check(storage, book, seed + events);
    if (testing::Test::HasFailure()) ADD_FAILURE() << "after event " << events;
  }
}

SpillCopy first_found(Life& life, uint64_t number) {
  for (const FoundRecord& each : life.spill().findings().records) {
    if (number_of(each.copy.id) == number) return each.copy;
  }
  return {};
}

// The new record is acknowledged before the old one's removal is durable in its directory.
TEST_P(Crash, after_an_id_was_written_anew_elsewhere_finds_the_new_bytes_first) {
  const Paths both{"/a", "/b"};
  for (const uint64_t written_before : {0UL, 1UL}) {
    FakeStorage storage;
    {
      Life life(storage, test_seed(), both);
      for (uint64_t i = 0; i < written_before; i++) life.write(100, 3000);
      const SpillPlace old = life.write(1, 3000);
      life.run_until_events(UINT64_MAX, [&] {
        const auto directories = life.spill().status().directories;
        return directories[0].segments > 0 && directories[1].segments > 0;
      });
      life.spill().remove(old);
      ASSERT_NE(life.write(1, 5000).store, old.store);
      life.end(GetParam());
    }
    Life life(storage, test_seed(), both);
    EXPECT_EQ(life.spill().findings().records.size(), 2 + written_before) << "the case is not met";
    EXPECT_EQ(first_found(life, 1), copy_of(1, 5000));
    life.close();
  }
}

// A directory that could not be opened for one life of the daemon, in which the id was free.
TEST_P(Crash, after_a_directory_was_away_finds_the_new_bytes_first) {
  FakeStorage storage;
  const auto live_with = [&](const Paths& paths, uint64_t payload_bytes) {
    Life life(storage, test_seed(), paths);
    // The directories have seen a different number of records.
    for (uint64_t i = 0; i < 10 && payload_bytes == 3000; i++) life.write(100 + i, 3000);
    life.write(1, payload_bytes);
    life.end(GetParam());
  };
  live_with({"/a"}, 3000);
  live_with({"/b"}, 5000);
  Life life(storage, test_seed(), {"/a", "/b"});
  EXPECT_EQ(first_found(life, 1), copy_of(1, 5000));
  life.close();
}

INSTANTIATE_TEST_SUITE_P(Ends, Crash, testing::Values(End::kKilled, End::kPowerLost),
                         [](const auto& end) {
                           return end.param == End::kKilled ? "killed" : "power_lost";
                         });

}  // namespace
}  // namespace obj::crash_test
