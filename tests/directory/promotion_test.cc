// SPDX-License-Identifier: Apache-2.0
// A put whose last primary is gone gets another one: which holder is told so, when, and what
// becomes of an order that is lost.
#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory::promotion_test {
namespace {

using Promotions = std::vector<Promoted>;

Promoted order(PeerId peer, uint64_t id, uint32_t slot, uint64_t generation) {
  return {peer, {id_of(id), generation, slot}};
}

TEST(Promotion, follows_the_death_of_the_node_with_the_primary) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30)});
  directory.join(3, {pulled(5, 4, 40)});
  EXPECT_TRUE(directory.take_promotions().empty());
  directory.wait_ms(1100, {2, 3});
  directory.settle();
  EXPECT_EQ(directory.take_promotions(), Promotions{order(2, 5, 3, 30)});
}

TEST(Promotion, follows_an_eviction_without_a_record) {
  TestDirectory directory;
  directory.join(1, {sealed(5), sealed(6, 2)});
  directory.join(2, {pulled(5, 3, 30), pulled(6, 4, 40)});
  directory.report(1, {gone(5), held(id_of(6), kShape, spilled_copy(kShape.origin))});
  EXPECT_EQ(directory.take_promotions(), Promotions{order(2, 5, 3, 30)});
}

TEST(Promotion, is_ordered_once_and_ends_with_the_report) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30)});
  directory.join(3, {pulled(5, 4, 40)});
  directory.report(1, {gone(5)});
  EXPECT_EQ(directory.take_promotions(), Promotions{order(2, 5, 3, 30)});
  directory.report(2, {pulled(5, 3, 30)});  // crossed the order
  directory.report(3, {gone(5)});
  directory.report(2, {sealed(5, 3, 30)});
  EXPECT_TRUE(directory.take_promotions().empty());
  directory.state.peer_gone(2);
  EXPECT_FALSE(directory.enroll(20, 2).inventory_needed) << "nothing is owed";
}

TEST(Promotion, goes_on_to_the_next_holder_if_the_first_has_evicted_its_copy) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30)});
  directory.join(3, {pulled(5, 4, 40)});
  directory.report(1, {gone(5)});
  directory.take_promotions();
  directory.report(2, {gone(5)});
  EXPECT_EQ(directory.take_promotions(), Promotions{order(3, 5, 4, 40)});
}

TEST(Promotion, order_that_may_be_lost_is_given_again_by_the_inventory) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30)});
  directory.state.peer_gone(2);
  directory.report(1, {gone(5)});
  EXPECT_TRUE(directory.take_promotions().empty());  // nobody to tell
  EXPECT_TRUE(directory.enroll(20, 2).inventory_needed);
  directory.begin_inventory(20);
  directory.report(20, {pulled(5, 3, 30)});
  EXPECT_EQ(directory.take_promotions(), Promotions{order(20, 5, 3, 30)});
}

TEST(Promotion, waits_for_a_copy_to_be_whole) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30, CopyState::kPartial)});
  directory.report(1, {gone(5)});
  EXPECT_TRUE(directory.take_promotions().empty());
  directory.report(2, {pulled(5, 3, 30)});
  EXPECT_EQ(directory.take_promotions(), Promotions{order(2, 5, 3, 30)});
}

// Nodes tell a new directory in any order: a secondary that comes first is no orphan.
TEST(Promotion, waits_until_a_new_directory_has_heard_everybody) {
  TestDirectory directory({.rebuild_grace_ms = 500});
  directory.join(2, {pulled(5, 3, 30), pulled(6, 4, 40)});
  directory.wait_ms(200, {2});
  directory.join(1, {sealed(5)});
  directory.settle();
  EXPECT_TRUE(directory.take_promotions().empty());
  directory.wait_ms(500, {1, 2});
  directory.settle();
  EXPECT_EQ(directory.take_promotions(), Promotions{order(2, 6, 4, 40)});
}

TEST(Promotion, of_very_many_goes_on_when_the_heir_has_followed) {
  constexpr size_t kObjects = Holdings::kPromotionsMax + 10'000;
  std::vector<CopyReport> primaries;
  std::vector<CopyReport> secondaries;
  for (size_t id = 0; id < kObjects; id++) {
    primaries.push_back(sealed(id));
    secondaries.push_back(pulled(id));
  }
  TestDirectory directory;
  directory.join(1);
  directory.join(2);
  directory.report(1, primaries);
  directory.report(2, secondaries);
  directory.wait_ms(1100, {2});
  directory.settle();
  const Promotions first = directory.take_promotions();
  EXPECT_EQ(first.size(), Holdings::kPromotionsMax);
  std::vector<CopyReport> followed;
  for (const Promoted& promoted : first) {
    followed.push_back(held(promoted.order.id, kShape, sealed(0).copy));
  }
  directory.report(2, followed);
  directory.settle();
  EXPECT_EQ(first.size() + directory.take_promotions().size(), kObjects);
}

TEST(Promotion, never_saves_what_is_deleted) {
  TestDirectory directory;
  directory.join(1, {sealed(5)});
  directory.join(2, {pulled(5, 3, 30)});
  directory.free(5);
  directory.report(1, {gone(5)});
  EXPECT_TRUE(directory.take_promotions().empty());
}

}  // namespace
}  // namespace obj::directory::promotion_test
