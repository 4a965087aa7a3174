// SPDX-License-Identifier: Apache-2.0
// tests/store/file_room_test.cc -- room in the fallback file: given once, and only when clean.
#include "store/file/file_room.hh"

#include <gtest/gtest.h>

#include <random>
#include <span>
#include <vector>

#include "tests/seed.hh"

namespace obj::file_room_test {
namespace {

constexpr uint64_t kGranule = FileRoom::kGranuleBytes;

void clean_all(FileRoom& room) {
  while (const auto range = room.next_dirty(3 * kGranule)) room.cleaned(*range);
}

TEST(FileRoom, gives_whole_granules_even_for_nothing) {
  FileRoom room(4 * kGranule + 17);
  EXPECT_EQ(room.capacity_bytes(), 4 * kGranule);
  EXPECT_EQ(room.allocate(0), (FileRange{0, kGranule}));
  EXPECT_EQ(room.allocate(kGranule + 1), (FileRange{kGranule, 2 * kGranule}));
  EXPECT_EQ(room.allocate(kGranule + 1), std::nullopt);
  EXPECT_EQ(room.free_bytes(), kGranule);
}

TEST(FileRoom, gives_nothing_that_is_not_clean) {
  FileRoom room(4 * kGranule);
  const FileRange all = room.allocate(4 * kGranule).value();
  room.give_back(all);
  EXPECT_EQ(room.allocate(1), std::nullopt);
  EXPECT_EQ(room.next_dirty(kGranule), (FileRange{0, kGranule}));
  room.cleaned({0, kGranule});
  EXPECT_EQ(room.allocate(1), (FileRange{0, kGranule}));
  EXPECT_EQ(room.allocate(1), std::nullopt);
  clean_all(room);
  EXPECT_EQ(room.allocate(3 * kGranule), (FileRange{kGranule, 3 * kGranule}));
}

TEST(FileRoom, gives_nothing_beyond_the_end_that_is_named) {
  FileRoom room(8 * kGranule);
  EXPECT_EQ(room.allocate(6 * kGranule, 5 * kGranule), std::nullopt);
  const FileRange first = room.allocate(4 * kGranule, 5 * kGranule).value();
  EXPECT_EQ(room.allocate(2 * kGranule, 5 * kGranule), std::nullopt);
  EXPECT_EQ(room.allocatable_with(6 * kGranule, std::span(&first, 1), 5 * kGranule), std::nullopt);
  EXPECT_EQ(room.allocatable_with(5 * kGranule, std::span(&first, 1), 5 * kGranule),
            (FileRange{0, 5 * kGranule}));
  EXPECT_EQ(room.allocate(4 * kGranule), (FileRange{4 * kGranule, 4 * kGranule}));
}

TEST(FileRoom, is_whole_again_after_any_mix) {
  std::mt19937_64 random(test_seed());
  FileRoom room(256 * kGranule);
  std::vector<FileRange> held;
  uint64_t held_bytes = 0;
  for (int step = 0; step < 20'000; step++) {
    switch (random() % 3) {
      case 0:
        if (const auto range = room.allocate(random() % (20 * kGranule))) {
          for (const FileRange& other : held) {
            ASSERT_TRUE(range->offset + range->size_bytes <= other.offset ||
                        other.offset + other.size_bytes <= range->offset);
          }
          held.push_back(*range);
          held_bytes += range->size_bytes;
        }
        break;
      case 1:
        if (held.empty()) break;
        std::swap(held[random() % held.size()], held.back());
        room.give_back(held.back());
        held_bytes -= held.back().size_bytes;
        held.pop_back();
        break;
      case 2:
        if (const auto range = room.next_dirty(8 * kGranule)) room.cleaned(*range);
        break;
    }
    ASSERT_EQ(room.free_bytes() + room.dirty_bytes() + held_bytes, room.capacity_bytes());
    if (step % 64 == 0) room.check_invariants();
  }
  for (const FileRange& range : held) room.give_back(range);
  clean_all(room);
  EXPECT_EQ(room.allocate(room.capacity_bytes()), (FileRange{0, room.capacity_bytes()}));
}

}  // namespace
}  // namespace obj::file_room_test
