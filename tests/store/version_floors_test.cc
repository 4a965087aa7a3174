// SPDX-License-Identifier: Apache-2.0
#include "store/version_floors.hh"

#include <gtest/gtest.h>

#include <string>

namespace obj::version_floors_test {
namespace {

ObjectId id_of(size_t number) { return object_id_from_name(std::to_string(number)); }

TEST(VersionFloors, a_hidden_put_is_refused_until_the_leader_shows_no_other) {
  VersionFloors floors;
  floors.hide(id_of(0), 30);
  floors.on_shown(id_of(0), 0, 20);
  EXPECT_TRUE(floors.refuses(id_of(0), 30));
  EXPECT_FALSE(floors.refuses(id_of(0), 20));
  floors.on_shown(id_of(0), 0, 0);
  EXPECT_FALSE(floors.refuses(id_of(0), 30));
}

TEST(VersionFloors, an_answer_does_not_lower_a_floor_that_has_risen_since_the_question) {
  VersionFloors floors;
  floors.raise(id_of(0), 20);
  floors.raise(id_of(0), 30);
  floors.on_shown(id_of(0), 20, 10);
  EXPECT_TRUE(floors.refuses(id_of(0), 29));
  floors.on_shown(id_of(0), 30, 10);
  EXPECT_FALSE(floors.refuses(id_of(0), 10));
}

TEST(VersionFloors, only_the_ids_that_were_raised_longest_ago_are_forgotten) {
  constexpr size_t kIds = 2 * VersionFloors::kIdsMin + 10;
  VersionFloors floors;
  floors.raise(id_of(0), 30);
  for (size_t number = 1; number <= kIds; number++) {
    floors.raise(id_of(number), 20);
    if (number % 1000 == 0) floors.raise(id_of(0), 20);
  }
  EXPECT_TRUE(floors.refuses(id_of(0), 29));
  EXPECT_FALSE(floors.refuses(id_of(1), 10));
  EXPECT_TRUE(floors.refuses(id_of(kIds - VersionFloors::kIdsMin + 2), 10));
}

}  // namespace
}  // namespace obj::version_floors_test
