// SPDX-License-Identifier: Apache-2.0
// A directory that nodes share: each writes segments of its own, any restores from any.
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <thread>
#include <vector>

#include "spill/io/open_disk.hh"
#include "tests/spill/fake_tier.hh"
#include "tests/temp_dir.hh"

namespace obj {
namespace {

TEST(SharedDirectory, serves_what_other_nodes_wrote) {
  FakeStorage storage;
  FakeTier one(storage, FakeTier::shared_options(1));
  FakeTier two(storage, FakeTier::shared_options(2));
  for (const uint64_t bytes : {3000UL, 200000UL}) {
    const auto place = one.write(bytes, bytes);
    ASSERT_TRUE(place.has_value());
    EXPECT_EQ(place->segment >> 32, 1U);
    // As the other learns it: from a URL.
    const auto there = two->place(one->url(*place));
    ASSERT_TRUE(there.has_value());
    EXPECT_EQ(*there, *place);
    EXPECT_TRUE(two.restore(bytes, bytes, *there).has_value());
    // Only who wrote it removes it.
    two->remove(*there);
    EXPECT_TRUE(one.restore(bytes, bytes, *place).has_value());
  }
}

// The same directory, mounted elsewhere.
TEST(SharedDirectory, has_one_name_on_all_nodes_under_whatever_path) {
  FakeStorage storage;
  FakeTier one(storage, FakeTier::shared_options(1));
  const auto written = one.write(1, 200000);
  ASSERT_TRUE(written.has_value());
  const auto shared = one->shared_place(*written);
  ASSERT_TRUE(shared.has_value());
  EXPECT_EQ(shared->writer(), 1U);

  storage.directories["/elsewhere"] = storage.directories["/shared"];
  LocalSpillOptions options = FakeTier::options({"/own", "/elsewhere"});
  options.directories[1].is_shared = true;
  options.directories[1].owner = 2;
  FakeTier two(storage, options);
  const auto there = two->place(*shared);
  ASSERT_TRUE(there.has_value());
  EXPECT_EQ(there->store, 1U);
  EXPECT_TRUE(two.restore(1, 200000, *there).has_value());
  EXPECT_EQ(two->shared_place(*there), shared);
}

TEST(SharedDirectory, that_a_node_does_not_have_is_not_found_there) {
  FakeStorage storage;
  FakeTier one(storage, FakeTier::shared_options(1));
  const auto written = one.write(1, 3000);
  ASSERT_TRUE(written.has_value());
  FakeTier other(storage, {"/own"});
  const auto there = other->place(*one->shared_place(*written));
  ASSERT_FALSE(there.has_value());
  EXPECT_EQ(there.error().code, ErrorCode::kNotFound);
  const auto own = other.write(2, 3000);
  ASSERT_TRUE(own.has_value());
  EXPECT_FALSE(other->shared_place(*own).has_value()) << "a directory of one machine";
}

TEST(SharedDirectory, shows_a_second_copy_there_of_a_record_that_lies_on_this_machine) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/own", "/shared"});
  options.directories[1].is_shared = true;
  options.directories[1].owner = 1;
  options.writer.copies = 2;
  FakeTier one(storage, options);
  FakeTier two(storage, FakeTier::shared_options(2));
  for (uint64_t number = 1; number <= 4; number++) {
    const auto written = one.write(number, 200000);
    ASSERT_TRUE(written.has_value());
    const auto shared = one->shared_place(*written);
    ASSERT_TRUE(shared.has_value()) << "first copy in store " << written->store;
    EXPECT_TRUE(two.restore(number, 200000, *two->place(*shared)).has_value());
  }
}

TEST(SharedDirectory, of_a_node_that_is_gone_is_still_read_and_not_taken_over) {
  FakeStorage storage;
  std::optional<SpillPlace> place;
  {
    FakeTier one(storage, FakeTier::shared_options(1));
    const auto written = one.write(1, 200000);
    ASSERT_TRUE(written.has_value());
    place = *written;
  }
  FakeTier two(storage, FakeTier::shared_options(2));
  EXPECT_TRUE(two->findings().records.empty());
  EXPECT_TRUE(two.restore(1, 200000, *place).has_value());
  storage.directories["/shared"]->files.clear();
  FakeTier three(storage, FakeTier::shared_options(3));
  const auto lost = three.restore(1, 200000, *place);
  ASSERT_FALSE(lost.has_value());
  EXPECT_EQ(lost.error().code, ErrorCode::kNotFound);
}

TEST(SharedDirectory, a_record_that_was_replaced_is_not_found_and_never_another_ones_bytes) {
  FakeStorage storage;
  FakeTier one(storage, FakeTier::shared_options(1));
  FakeTier two(storage, FakeTier::shared_options(2));
  const auto first = one.write(1, 200000);
  ASSERT_TRUE(first.has_value());
  EXPECT_TRUE(two.restore(1, 200000, *first).has_value());
  one->remove(*first);
  one.settle();
  const auto second = one.write(2, 200000);
  ASSERT_TRUE(second.has_value());
  ASSERT_EQ(*second, *first) << "the room was reused";
  const auto stale = two.restore(1, 200000, *first);
  ASSERT_FALSE(stale.has_value());
  EXPECT_EQ(stale.error().code, ErrorCode::kNotFound);
}

TEST(SharedDirectory, one_owner_has_one_daemon) {
  FakeStorage storage;
  FakeTier one(storage, FakeTier::shared_options(1));
  const auto again =
      LocalSpill::open(FakeTier::shared_options(1), std::make_unique<FakeDisk>(storage, 1));
  ASSERT_FALSE(again.has_value());
  EXPECT_EQ(again.error().error.code, ErrorCode::kExists);
}

// ---- what dead nodes left, on a real file system ------------------------------------------------

std::unique_ptr<LiveTier> daemon_in(const TempDir& directory, uint32_t owner) {
  SpillDirectoryOptions options;
  options.path = directory.path();
  options.is_shared = true;
  options.owner = owner;
  options.segment_bytes = uint64_t{16} << 20;
  auto disk = open_disk(DiskDriver::kThreads);
  EXPECT_TRUE(disk.has_value());
  auto spill = LocalSpill::open({{options}, {}}, std::move(*disk));
  EXPECT_TRUE(spill.has_value());
  return std::make_unique<LiveTier>(std::move(*spill));
}

TEST(SharedDirectory, record_of_a_dead_node_is_removed_in_its_name) {
  const TempDir directory;
  auto one = daemon_in(directory, 1);
  const auto first = one->write(1, 3000);
  const auto second = one->write(2, 200000);
  ASSERT_TRUE(first.has_value() && second.has_value());
  const LeftRecord left{copy_of(1, 3000), *(**one).shared_place(*first)};

  auto two = daemon_in(directory, 2);
  // The writer lives: it is for that one to do.
  (**two).remove_left(left);
  EXPECT_TRUE(two->run_until([&] { return (**two).due_ns() == kForeverNs; }));
  EXPECT_TRUE(two->probe().left_removed.empty());
  one.reset();
  (**two).remove_left(left);
  EXPECT_TRUE(two->run_until([&] { return !two->probe().left_removed.empty(); }));
  EXPECT_EQ(two->probe().left_removed, std::vector{left});

  one = daemon_in(directory, 1);
  ASSERT_EQ((**one).findings().records.size(), 1U);
  EXPECT_EQ((**one).findings().records[0].copy, copy_of(2, 200000));
  EXPECT_TRUE(one->restore(2, 200000, *second).has_value());
}

// 1 and 3 are dead, 2 and 4 live: 2 speaks for 1, and 4 for 3.
TEST(SharedDirectory, of_each_dead_node_one_living_node_tells) {
  const TempDir directory;
  for (const uint32_t owner : {1U, 3U}) {
    ASSERT_TRUE(daemon_in(directory, owner)->write(owner, 3000).has_value());
  }
  auto two = daemon_in(directory, 2);
  auto four = daemon_in(directory, 4);
  ASSERT_TRUE(four->write(4, 3000).has_value());
  for (LiveTier* const teller : {two.get(), four.get()}) {
    (**teller).look_for_left();
    EXPECT_TRUE((**teller).is_looking_for_left());
    EXPECT_TRUE(teller->run_until([&] { return !(**teller).is_looking_for_left(); }));
    ASSERT_EQ(teller->probe().left_found.size(), 1U);
  }
  EXPECT_EQ(two->probe().left_found[0].copy, copy_of(1, 3000));
  const LeftRecord& third = four->probe().left_found[0];
  EXPECT_EQ(third.copy, copy_of(3, 3000));
  EXPECT_TRUE(two->restore(3, 3000, *(**two).place(third.place)).has_value());
}

// On a real file system: whoever of many comes first, all of them agree.
TEST(SharedDirectory, gets_its_name_from_exactly_one_of_many_that_open_it_at_once) {
  const TempDir directory;
  constexpr size_t kNodes = 8;
  std::array<std::string, kNodes> names;
  std::vector<std::thread> nodes;
  for (size_t i = 0; i < kNodes; i++) {
    nodes.emplace_back([&, i] {
      const auto files = open_disk(DiskDriver::kThreads);
      ASSERT_TRUE(files.has_value());
      const auto opened = (*files)->open_directory(directory.path());
      ASSERT_TRUE(opened.has_value());
      const auto name = (*files)->settle_text(*opened, "identity", "node " + std::to_string(i));
      ASSERT_TRUE(name.has_value());
      names[i] = *name;
    });
  }
  for (std::thread& node : nodes) node.join();
  EXPECT_TRUE(names[0].starts_with("node "));
  for (const std::string& name : names) EXPECT_EQ(name, names[0]);
}

}  // namespace
}  // namespace obj
