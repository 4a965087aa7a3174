// SPDX-License-Identifier: Apache-2.0
// Records on storage that all nodes share: they outlive who wrote them, until he or a deputy says
// that they are gone. The node of a connection has its number.
#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory::shared_storage_test {
namespace {

constexpr uint32_t kStore = 99;

CopyReport record(uint64_t id, NodeId writer, uint32_t offset = 4,
                  const ObjectShape& shape = kShape) {
  return stored(id_of(id), shape, shared_copy(kStore, 1, offset, 300), writer);
}
CopyReport spilled(uint64_t id) { return held(id_of(id), kShape, spilled_copy(kShape.origin)); }
CopyReport withdrawn(uint64_t id, NodeId writer) { return unstored(id_of(id), writer); }

// What an answer shows when the record is all there is.
Location location_of(const CopyReport& report) { return {{report.writer, 0}, report.copy}; }

std::vector<Location> locations(TestDirectory& directory, uint64_t id) {
  const Answer answer = directory.lookup(id);
  return {answer.shown().begin(), answer.shown().end()};
}

using Locations = std::vector<Location>;

TEST(SharedStorage, record_lies_beside_the_writers_own_copy) {
  TestDirectory directory;
  directory.join(1, {sealed(5), record(5, 1)});
  EXPECT_EQ(directory.lookup(5).copies_known, 2u);
  directory.report(1, {spilled(5)});
  EXPECT_EQ(locations(directory, 5),
            (Locations{{{1, 1}, spilled(5).copy}, location_of(record(5, 1))}));
  directory.report(1, {gone(5)});
  EXPECT_EQ(locations(directory, 5), Locations{location_of(record(5, 1))});
}

TEST(SharedStorage, record_stays_when_its_writer_dies_and_local_copies_vanish) {
  TestDirectory directory;
  directory.join(1, {spilled(5), record(5, 1), spilled(6)});
  directory.subscribe(9, 5);
  directory.take_told();
  directory.wait_ms(1100);
  directory.settle();
  EXPECT_EQ(locations(directory, 5), Locations{location_of(record(5, 1))});
  EXPECT_EQ(directory.lookup(6).status, LookupStatus::kUnknown);
  EXPECT_EQ(directory.take_told(), std::vector{lost(9, 1, spilled(5))});
}

TEST(SharedStorage, subscribers_hear_of_records_as_of_copies) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.subscribe(9, 5);
  directory.take_told();
  directory.report(1, {record(5, 1)});
  directory.report(1, {record(5, 1)});
  directory.report(1, {withdrawn(5, 1)});
  const auto told = directory.take_told();
  ASSERT_EQ(told.size(), 2u);
  EXPECT_EQ(told[0].change.kind, ChangeKind::kAdded);
  EXPECT_EQ(told[0].change.location, location_of(record(5, 1)));
  EXPECT_EQ(told[1].change.kind, ChangeKind::kRemoved);
  EXPECT_EQ(directory.holders(5), std::vector<NodeId>{1});
}

TEST(SharedStorage, writer_that_returns_says_what_is_left) {
  TestDirectory directory;
  directory.join(1, {record(5, 1), record(6, 1)});
  directory.wait_ms(1100);
  directory.join(1, {record(6, 1)}, 2);
  directory.settle();
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  EXPECT_EQ(locations(directory, 6), Locations{location_of(record(6, 1))});
}

TEST(SharedStorage, inventory_that_stops_in_the_middle_loses_nothing) {
  TestDirectory directory;
  directory.join(1, {record(5, 1), record(6, 1)});
  for (uint64_t life = 2; life < 20; life++) {
    directory.wait_ms(1100);
    directory.enroll(1, 1, life);
    directory.begin_inventory(1);
    if (life % 2 == 0) directory.report(1, {record(6, 1)});
  }
  directory.wait_ms(1100);
  directory.settle();
  EXPECT_EQ(directory.lookup(5).copies_known, 1u);
  EXPECT_EQ(directory.lookup(6).copies_known, 1u);
}

// A directory that was started again knows nothing of nodes that died before.
TEST(SharedStorage, of_a_dead_node_others_may_speak_and_of_a_living_one_only_itself) {
  TestDirectory directory;
  directory.join(2, {record(5, 1)});
  EXPECT_EQ(locations(directory, 5), Locations{location_of(record(5, 1))});
  directory.join(1, {record(6, 1)});
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  directory.report(2, {record(7, 1)});
  EXPECT_EQ(directory.lookup(6).copies_known, 1u);
  EXPECT_EQ(directory.lookup(7).status, LookupStatus::kUnknown);
}

// The leader has ordered it, to which the writer is dead.
TEST(SharedStorage, another_node_may_withdraw_the_record_of_a_living_one) {
  TestDirectory directory;
  directory.join(1, {record(6, 1)});
  directory.join(2);
  directory.report(2, {withdrawn(6, 1)});
  EXPECT_EQ(directory.lookup(6).copies_known, 0u);
}

TEST(SharedStorage, free_is_for_the_writer_to_carry_out) {
  TestDirectory directory;
  directory.join(1, {spilled(5), record(5, 1)});
  directory.join(2);
  EXPECT_EQ(directory.free(5, 2), 2u);
  const auto orders = directory.take_orders();
  ASSERT_EQ(orders.size(), 2u);
  EXPECT_EQ(orders[0].peer, 1u);
  EXPECT_EQ(orders[0].order.writer, kNoNode);
  EXPECT_EQ(orders[1].peer, 1u);
  EXPECT_EQ(orders[1].order,
            (FreeOrder{Tombstone::of_put(id_of(5), kShape.version, kShape.origin)}));
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  directory.report(1, {gone(5), withdrawn(5, 1)});
  EXPECT_EQ(directory.state.counts().objects, 0u);
}

TEST(SharedStorage, free_of_a_dead_nodes_record_is_for_who_asks) {
  TestDirectory directory;
  directory.join(1, {record(5, 1)});
  directory.join(2);
  directory.wait_ms(1100, {2});
  EXPECT_EQ(directory.free(5, 2), 1u);
  const auto orders = directory.take_orders();
  ASSERT_EQ(orders.size(), 1u);
  EXPECT_EQ(orders[0].peer, 2u);
  EXPECT_EQ(orders[0].order.writer, 1u);
  EXPECT_EQ(orders[0].order.origin, kShape.origin);
  EXPECT_EQ(orders[0].order.record.offset, record(5, 1).copy.offset);
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  directory.report(2, {withdrawn(5, 1)});
  EXPECT_EQ(directory.state.counts().objects, 0u);
}

// Nobody could carry the order out: the writer does when it is back, and nobody sees the object.
TEST(SharedStorage, freed_record_does_not_return_with_its_writer) {
  TestDirectory directory;
  directory.join(1, {record(5, 1)});
  directory.wait_ms(1100);
  directory.free(5);
  EXPECT_TRUE(directory.take_orders().empty());
  directory.enroll(1, 1, 2);
  directory.begin_inventory(1);
  directory.report(1, {record(5, 1)});
  const auto orders = directory.take_orders();
  ASSERT_EQ(orders.size(), 1u);
  EXPECT_EQ(orders[0].order,
            (FreeOrder{Tombstone::of_put(id_of(5), kShape.version, kShape.origin)}));
  EXPECT_EQ(directory.lookup(5).copies_known, 0u);
  directory.end_inventory(1);
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
}

// The new record may lie where the old one was, and be as large.
TEST(SharedStorage, id_that_was_put_again_is_another_object_also_in_the_same_room) {
  TestDirectory directory;
  const ObjectShape again{.data_bytes = 4096, .metadata_bytes = 16, .origin = 78, .version = 20};
  directory.join(1, {record(5, 1)});
  directory.free(5);
  directory.report(1, {record(5, 1, 4, again)});
  EXPECT_EQ(directory.lookup(5).shape, again);
  EXPECT_EQ(directory.lookup(5).copies_known, 1u);
}

TEST(SharedStorage, object_with_one_copy_takes_no_more_memory_for_it) {
  TestDirectory directory;
  directory.join(1);
  constexpr uint64_t kObjects = 250'000;  // nearly fills two chunks of the table
  std::vector<CopyReport> reports;
  for (uint64_t id = 0; id < kObjects; id++) reports.push_back(record(id, 1));
  directory.report(1, reports);
  EXPECT_EQ(directory.state.counts().objects, kObjects);
  EXPECT_LE(directory.state.counts().bytes / kObjects, 120u);
}

}  // namespace
}  // namespace obj::directory::shared_storage_test
