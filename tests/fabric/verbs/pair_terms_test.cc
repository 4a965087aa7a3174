// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/adapter.hh"

#include <gtest/gtest.h>

namespace obj::verbs {
namespace {

TEST(PairTerms, of_unequal_devices_are_the_lesser_of_each_at_both_ends) {
  QueueAddress one;
  one.mtu_bytes = 4096;
  one.reads_max = 1;
  QueueAddress other;
  other.mtu_bytes = 1024;
  other.reads_max = 16;
  for (const PairTerms& terms : {agree(one, other), agree(other, one)}) {
    EXPECT_EQ(terms.mtu_bytes, 1024u);
    EXPECT_EQ(terms.reads_max, 1);
  }
}

}  // namespace
}  // namespace obj::verbs
