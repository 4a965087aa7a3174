// SPDX-License-Identifier: Apache-2.0
#include "directory/server/dead_copies.hh"

#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory {
namespace {

TEST(DeadCopies, forgets_the_oldest_beyond_its_limit) {
  DeadCopies copies(42, 3);
  for (uint32_t id = 1; id <= 4; id++) copies.add(id_of(id), 7, false);
  copies.add(id_of(4), 7, false);  // known
  for (uint32_t id = 1; id <= 4; id++) copies.free(id_of(id));
  EXPECT_FALSE(copies.is_freed(id_of(1), 7));
  for (uint32_t id = 2; id <= 4; id++) EXPECT_TRUE(copies.is_freed(id_of(id), 7)) << id;
  EXPECT_FALSE(copies.is_freed(id_of(2), 8)) << "another put";
  for (uint32_t id = 5; id <= 7; id++) copies.add(id_of(id), 7, id == 6);
  for (uint32_t id = 1; id <= 7; id++) EXPECT_EQ(copies.is_freed(id_of(id), 7), id == 6) << id;
}

}  // namespace
}  // namespace obj::directory
