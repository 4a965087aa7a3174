// SPDX-License-Identifier: Apache-2.0
// Tombstones and member records merge exactly and in any order, and survive their encoding.
#include <gtest/gtest.h>

#include <random>
#include <vector>

#include "directory/barrier.hh"
#include "directory/server/tombstones.hh"
#include "directory/topic.hh"
#include "tests/directory/test_directory.hh"
#include "tests/seed.hh"

namespace obj::directory::tombstones_test {
namespace {

TEST(Tombstone, merged_covers_exactly_what_either_covered) {
  std::vector<Tombstone> all;
  for (Version version = 1; version <= 4; version++) {
    for (Version spared = 0; spared <= version; spared++) all.push_back({{}, version, spared});
  }
  for (const Tombstone& one : all) {
    for (const Tombstone& other : all) {
      Tombstone merged = one;
      merged.merge(other);
      for (Version put = 0; put <= 5; put++) {
        EXPECT_EQ(merged.covers(put), one.covers(put) || other.covers(put))
            << one.version << "/" << one.spared << " " << other.version << "/" << other.spared;
      }
      EXPECT_FALSE(merged.merge(other));
    }
  }
}

TEST(Member, merges_alike_in_both_orders_and_only_once) {
  std::mt19937_64 random(test_seed());
  const auto any = [&] {
    Member member{.node = 1};
    member.merge({1, static_cast<Presence>(random() % 3), random() % 2 == 0, random() % 3,
                  random() % 3, random() % 4, random() % 4, random() % 4});
    return member;
  };
  for (int round = 0; round < 2000; round++) {
    const Member one = any();
    const Member other = any();
    Member first = one;
    Member second = other;
    first.merge(other);
    second.merge(one);
    ASSERT_EQ(first, second);
    ASSERT_FALSE(first.merge(one) || first.merge(other));
  }
}

TEST(Tombstones, lists_each_once_in_the_order_of_its_last_change) {
  Tombstones tombstones(1);
  for (Version version = 1; version <= 5000; version++) {
    EXPECT_TRUE(tombstones.add({id_of(version % 3), version}, 0));
  }
  EXPECT_FALSE(tombstones.add({id_of(0), 7}, 0));
  std::vector<Tombstone> listed;
  const uint64_t cursor = tombstones.list_to_keep(0, 5000, 2, listed);
  EXPECT_EQ(tombstones.list_to_keep(cursor, 5000, 9, listed), 5000U);
  EXPECT_EQ(listed, (std::vector<Tombstone>{{id_of(0), 4998}, {id_of(1), 4999}, {id_of(2), 5000}}));
}

TEST(Barrier, the_largest_fits_a_message_and_every_prefix_is_refused) {
  Barrier barrier{.number = 3, .has_all = true};
  barrier.members.assign(kBarrierMembersMax, {1, Presence::kLeft, true, 2, 3, 4, 5, 6});
  barrier.keep.assign(kBarrierTombstonesMax, {id_of(1), 9, 8});
  barrier.release.assign(kBarrierTombstonesMax, {id_of(2), 7});
  EXPECT_LE(encode(barrier).size(), kTopicMessageBytesMax);
  EXPECT_EQ(decode_barrier(encode(barrier).bytes()), barrier);

  const BarrierAck ack{.number = 3,
                       .clock = 4,
                       .is_stored = true,
                       .is_witness = true,
                       .members = {barrier.members[0]},
                       .tombstones = {barrier.keep[0]}};
  const ByteWriter bytes = encode(ack);
  EXPECT_EQ(decode_barrier_ack(bytes.bytes()), ack);
  for (size_t size = 0; size < bytes.size(); size++) {
    EXPECT_FALSE(decode_barrier_ack(bytes.bytes().first(size)));
  }
}

}  // namespace
}  // namespace obj::directory::tombstones_test
