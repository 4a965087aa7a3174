// SPDX-License-Identifier: Apache-2.0
// Free: who is ordered to delete what, what is seen meanwhile, and orders that get lost.
#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory::free_test {
namespace {

using Holders = std::vector<NodeId>;
using Orders = std::vector<Ordered>;
using Tolds = std::vector<Told>;

Ordered order(PeerId peer, uint64_t id) {
  return {peer, {Tombstone::of_put(id_of(id), kShape.version, kShape.origin)}};
}

// Behaviour 42.
TEST(Free, goes_to_the_holders_and_only_to_those) {
  TestDirectory directory;
  directory.join(1, {sealed(5, 3, 30)});
  directory.join(2, {sealed(6, 1, 1)});
  directory.join(3, {partial(5, 4, 40)});
  directory.join(4);
  EXPECT_EQ(directory.free(5), 2u);
  EXPECT_EQ(directory.take_orders(), (Orders{order(1, 5), order(3, 5)}));
}

TEST(Free, hides_the_object_at_once_and_ends_it_when_the_holders_say_so) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.subscribe(9, 5);
  directory.take_told();
  directory.free(5);
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  EXPECT_EQ(directory.take_told(), Tolds{lost(9, 1, sealed(5))});
  directory.report(1, {gone(5)});
  EXPECT_TRUE(directory.take_told().empty());
  directory.unsubscribe(9, 5);
  EXPECT_EQ(directory.state.counts().objects, 0u);
}

// The changes may travel in different messages, and a get must not end between them.
TEST(Free, subscribers_hear_of_the_next_put_before_the_end_of_the_shown_one) {
  const CopyReport next = sealed(5, 2, 2, kLaterShape);
  for (const NodeId heir : {1U, 2U}) {
    TestDirectory directory;
    directory.join(1, {sealed(5)});
    directory.join(2);
    directory.subscribe(9, 5);
    directory.take_told();
    directory.report(heir, {next});
    EXPECT_EQ(directory.take_told(), (Tolds{added(9, heir, next), lost(9, 1, sealed(5))}));
  }
}

TEST(Free, of_what_nobody_holds_is_a_success_without_holders) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  EXPECT_EQ(directory.free(6), 0u);
  directory.free(5);
  directory.take_orders();
  directory.free(5);
  EXPECT_TRUE(directory.take_orders().empty());
}

TEST(Free, reaches_copies_of_every_put_of_the_id) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(
      2, {sealed(5, 2, 20, {.data_bytes = 1, .metadata_bytes = 0, .origin = 1, .version = 6})});
  EXPECT_EQ(directory.state.delete_up_to({id_of(5), kDeleted}), 2u);
  EXPECT_EQ(directory.take_orders(),
            (Orders{{2, {Tombstone::of_put(id_of(5), 6, 1)}}, order(1, 5)}));
  EXPECT_EQ(directory.holders(5), Holders{});
  directory.report(1, {gone(5)});
  EXPECT_EQ(directory.holders(5), Holders{});
}

// A pull that ends after the free brings a copy that nobody may see.
TEST(Free, reaches_a_copy_that_is_reported_later) {
  TestDirectory directory;
  directory.join(1, {sealed(5, 3, 30)});
  directory.join(2);
  EXPECT_EQ(directory.free(5), 1u);
  directory.report(1, {gone(5)});
  directory.take_orders();
  directory.report(2, {sealed(5, 4, 40)});
  EXPECT_EQ(directory.take_orders(), (Orders{order(2, 5)}));
  EXPECT_EQ(directory.holders(5), Holders{});
  directory.report(2, {gone(5)});
  EXPECT_EQ(directory.state.counts().objects, 0u);
}

TEST(Free, id_can_be_put_again_while_old_copies_are_still_there) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {sealed(5)});
  directory.join(3);
  directory.free(5);
  directory.report(3, {sealed(5, 1, 1, kLaterShape)});
  EXPECT_EQ(directory.holders(5), Holders{3});
  EXPECT_EQ(directory.lookup(5).shape, kLaterShape);
  // One of the old holders deletes, another replaces its copy.
  directory.report(1, {gone(5)});
  directory.report(2, {sealed(5, 2, 2, kLaterShape)});
  EXPECT_EQ(directory.holders(5), (Holders{2, 3}));
  directory.report(3, {gone(5)});
  EXPECT_EQ(directory.holders(5), Holders{2});
}

TEST(Free, report_that_crossed_the_order_does_not_bring_the_copy_back) {
  TestDirectory directory;
  directory.join(1, {partial(5)});
  directory.free(5);
  directory.take_orders();
  directory.report(1, {sealed(5)});
  EXPECT_EQ(directory.lookup(5).status, LookupStatus::kUnknown);
  EXPECT_TRUE(directory.take_orders().empty());
}

TEST(Free, order_that_may_be_lost_is_given_again_by_the_inventory) {
  TestDirectory directory;
  directory.join(1, {sealed(5), sealed(6, 2)});
  directory.state.peer_gone(1);
  EXPECT_EQ(directory.free(5), 1u);
  EXPECT_TRUE(directory.take_orders().empty());  // nobody to tell
  EXPECT_TRUE(directory.enroll(2, 1).inventory_needed);
  directory.begin_inventory(2);
  directory.report(2, {sealed(5), sealed(6, 2)});
  EXPECT_EQ(directory.take_orders(), Orders{order(2, 5)});
  EXPECT_EQ(directory.lookup(5).copies_known, 0u);
  directory.end_inventory(2);
  EXPECT_EQ(directory.holders(6), Holders{1});
  directory.report(2, {gone(5)});
  directory.state.peer_gone(2);
  EXPECT_FALSE(directory.enroll(3, 1).inventory_needed);
}

TEST(Free, reaches_a_copy_that_was_moved_before_the_order_came) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2);
  directory.state.peer_gone(1);
  EXPECT_EQ(directory.free(5), 1u);
  directory.state.removals().forget_before(kForeverNs);
  directory.take_orders();
  directory.enroll(3, 1);
  directory.begin_inventory(3);
  directory.report(3, {sealed(5, 7, 9)});
  EXPECT_EQ(directory.take_orders(), Orders{order(3, 5)});
  EXPECT_EQ(directory.lookup(5).copies_known, 0u);
}

TEST(Free, spares_a_later_put) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {sealed(5, 2, 20, kLaterShape)});
  directory.subscribe(9, 5);
  directory.take_told();
  EXPECT_EQ(directory.free(5), 1U);
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
  EXPECT_TRUE(directory.take_told().empty());
  EXPECT_EQ(directory.holders(5), Holders{2});
}

TEST(Free, spares_a_later_put_whose_version_is_lower) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.free(5);
  directory.join(2, {sealed(5, 2, 20, {.data_bytes = 9, .origin = 99, .version = 1})});
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
  EXPECT_EQ(directory.holders(5), Holders{2});
}

TEST(Free, dead_holder_is_not_waited_for) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.free(5);
  directory.wait_ms(1100);
  directory.settle();
  EXPECT_EQ(directory.state.counts().objects, 0u);
}

// ---- nodes that return --------------------------------------------------------------------------

CopyReport spilled(uint64_t id) { return held(id_of(id), kShape, spilled_copy(kShape.origin)); }

// Node 1 holds objects 5 and 6, and is taken for dead.
void lose_node(TestDirectory& directory, const CopyReport& five) {
  directory.join(1, {five, sealed(6, 2)});
  directory.join(2);
  directory.wait_ms(1100, {2});
}

TEST(Free, reaches_what_a_dead_node_finds_on_its_disk_when_it_returns) {
  for (const bool was_swept : {false, true}) {
    TestDirectory directory;
    lose_node(directory, spilled(5));
    if (was_swept) directory.settle();
    EXPECT_EQ(directory.free(5), 0u);
    EXPECT_TRUE(directory.take_orders().empty()) << "there is nobody to tell";
    directory.join(1, {spilled(5), spilled(6)}, 2);
    EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
    EXPECT_EQ(directory.holders(5), Holders{});
    EXPECT_EQ(directory.holders(6), Holders{1}) << "nobody deleted that one";
  }
}

// It was in memory when the node died, and had a record as well.
TEST(Free, reaches_the_record_of_what_a_dead_node_had_in_memory) {
  TestDirectory directory;
  lose_node(directory, sealed(5));
  directory.free(5);
  directory.join(1, {spilled(5)}, 2);
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
}

TEST(Free, reaches_the_memory_of_a_node_that_was_only_cut_off) {
  TestDirectory directory;
  lose_node(directory, pulled(5, 3, 30));
  directory.free(5);
  directory.join(1, {pulled(5, 3, 30)});
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
  EXPECT_EQ(directory.holders(5), Holders{});
}

// Before it was known to be dead.
TEST(Free, reaches_a_node_that_died_with_the_order_and_returns_late) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2);
  EXPECT_EQ(directory.free(5), 1u);
  directory.wait_ms(1100, {2});
  directory.settle();
  directory.take_orders();
  directory.join(1, {spilled(5)}, 2);
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
}

TEST(Free, spares_what_is_put_anew_while_a_holder_is_dead) {
  TestDirectory directory;
  lose_node(directory, spilled(5));
  directory.free(5);
  directory.report(2, {sealed(5, 1, 1, kLaterShape)});
  directory.join(1, {spilled(5)}, 2);
  EXPECT_EQ(directory.take_orders(), Orders{order(1, 5)});
  EXPECT_EQ(directory.holders(5), Holders{2});
  EXPECT_EQ(directory.lookup(5).shape, kLaterShape);
}

}  // namespace
}  // namespace obj::directory::free_test
