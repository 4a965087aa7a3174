// SPDX-License-Identifier: Apache-2.0
// What was put while its id is being deleted: told once that has ended, and found without a walk.
#include "directory/client/held_back_reports.hh"

#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory {
namespace {

TEST(HeldBackReports, only_those_whose_delete_has_ended_are_looked_at) {
  HeldBackReports held_back(1);
  for (uint64_t id = 0; id < 1000; id++) held_back.put(sealed(id));
  std::vector<ObjectId> looked_at;
  const auto is_deleted = [&](const ObjectId& id) {
    looked_at.push_back(id);
    return false;
  };
  EXPECT_TRUE(held_back.take(is_deleted).empty());
  held_back.release(id_of(7));
  held_back.release(id_of(1000));
  EXPECT_EQ(held_back.take(is_deleted), std::vector{sealed(7)});
  EXPECT_TRUE(held_back.take(is_deleted).empty());
  EXPECT_EQ(looked_at, std::vector{id_of(7)});
}

TEST(HeldBackReports, what_is_deleted_again_waits_for_the_end_of_that) {
  HeldBackReports held_back(1);
  held_back.put(sealed(7));
  held_back.release(id_of(7));
  EXPECT_TRUE(held_back.take([](const ObjectId&) { return true; }).empty());
  EXPECT_TRUE(held_back.take([](const ObjectId&) { return false; }).empty());
  held_back.release(id_of(7));
  EXPECT_EQ(held_back.take([](const ObjectId&) { return false; }), std::vector{sealed(7)});
  EXPECT_TRUE(held_back.empty());
}

}  // namespace
}  // namespace obj::directory
