// SPDX-License-Identifier: Apache-2.0
// The mover empties the fallback file, whatever part of it cannot be read or is gone.
#include "node/storage/fallback_mover.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <vector>

#include "spill/io/aligned_buffer.hh"
#include "tests/base/fake_workers.hh"
#include "tests/store/test_store.hh"
#include "tests/temp_dir.hh"

namespace obj::fallback_mover_test {
namespace {

constexpr uint64_t kArenaBytes = 64 << 10;
constexpr uint64_t kFileBytes = 2 << 20;
constexpr uint64_t kGranule = FileRoom::kGranuleBytes;
constexpr uint64_t kSecond = 1'000'000'000;

// Reads of `file` fail while this exists: another one, of its size, stands in its place.
class UnreadableFile {
 public:
  explicit UnreadableFile(const FallbackFile& file)
      : descriptor_(file.read_write_file().get()), readable_(::dup(descriptor_)) {
    const UniqueFd other(::open(folder_.path().c_str(), O_TMPFILE | O_WRONLY, 0600));
    EXPECT_EQ(::ftruncate(other.get(), static_cast<off_t>(file.size_bytes())), 0);
    EXPECT_GE(::dup2(other.get(), descriptor_), 0);
  }
  ~UnreadableFile() { EXPECT_GE(::dup2(readable_.get(), descriptor_), 0); }
  UnreadableFile(const UnreadableFile&) = delete;
  UnreadableFile& operator=(const UnreadableFile&) = delete;

 private:
  TempDir folder_;
  int descriptor_;
  UniqueFd readable_;
};

class FallbackMoverTest : public ::testing::Test {
 protected:
  FallbackMoverTest() { memory.store.file().set_capacity(kFileBytes); }

  void put_in_file(uint64_t number) {
    const auto created = memory.store.create_in_file({numbered_id(number), kGranule, 0, 1});
    ASSERT_TRUE(created && memory.store.seal(created->ref, 1));
  }
  void cut_file(uint64_t size_bytes) {
    ASSERT_EQ(::ftruncate(file.read_write_file().get(), static_cast<off_t>(size_bytes)), 0);
  }
  bool is_in_arena(uint64_t number) {
    return memory.store.find_sealed(numbered_id(number))->offset < kArenaBytes;
  }
  void run(uint64_t for_ns) {
    for (const uint64_t end_ns = now_ns + for_ns; now_ns < end_ns; now_ns += kSecond / 10) {
      mover.step(now_ns);
      workers.step();
    }
  }

  TempDir directory;
  FallbackFile file = FallbackFile::create(directory.path(), kFileBytes).value();
  AlignedBuffer arena{kArenaBytes};
  TestStore memory{64, kArenaBytes};
  Admission admission{memory.store};
  DaemonPins pins{kSpillSession};
  FakeWorkers workers;
  TimerQueue timers;
  FallbackMover mover{
      file,          memory.store, admission, pins,
      arena.bytes(), timers,       workers,   [](const Placement&) {
        return false; }};
  uint64_t now_ns = kSecond;
};

TEST_F(FallbackMoverTest, moves_the_others_when_one_object_cannot_be_read) {
  put_in_file(1);
  {
    const UnreadableFile file_fails(file);
    run(2 * kSecond);
  }
  EXPECT_FALSE(is_in_arena(1));
  EXPECT_EQ(memory.store.ledger().unsealed.objects, 0U) << "it holds no memory meanwhile";
  put_in_file(2);
  run(10 * kSecond);
  EXPECT_TRUE(is_in_arena(2));
  EXPECT_FALSE(is_in_arena(1));

  run(60 * kSecond);
  EXPECT_TRUE(is_in_arena(1)) << "it is tried again";
}

TEST_F(FallbackMoverTest, leaves_its_memory_to_a_copy_of_an_object_that_is_deleted_meanwhile) {
  put_in_file(1);
  workers.is_stalled = true;
  run(kSecond);
  memory.store.remove(numbered_id(1));
  run(kSecond);
  EXPECT_EQ(memory.store.ledger().unsealed.objects, 1U);
  workers.is_stalled = false;
  run(2 * kSecond);
  EXPECT_EQ(memory.store.ledger().unsealed.objects, 0U);
  EXPECT_EQ(mover.counters().vain_moves, 1U);
}

TEST_F(FallbackMoverTest, zeroes_room_whose_neighbours_are_freed_meanwhile) {
  workers.is_stalled = true;
  memory.put(9, kArenaBytes);  // so that nothing moves
  for (uint64_t number = 1; number <= 3; number++) put_in_file(number);
  memory.store.remove(numbered_id(2));
  run(kSecond);
  memory.store.remove(numbered_id(1));
  memory.store.remove(numbered_id(3));
  const std::vector<std::byte> ones(3 * kGranule, std::byte{1});
  ASSERT_TRUE(file.write(0, ones));
  workers.is_stalled = false;
  run(5 * kSecond);
  EXPECT_FALSE(memory.store.file().next_dirty(kFileBytes).has_value());
  std::vector<std::byte> bytes = ones;
  ASSERT_TRUE(file.read(0, bytes));
  EXPECT_EQ(bytes, std::vector<std::byte>(3 * kGranule));
}

TEST_F(FallbackMoverTest, moves_the_others_when_a_client_has_cut_the_file_short) {
  put_in_file(1);
  put_in_file(2);
  cut_file(kGranule);
  run(10 * kSecond);
  EXPECT_TRUE(is_in_arena(1));
  EXPECT_FALSE(memory.store.find_sealed(numbered_id(2)).has_value());
  EXPECT_EQ(file.whole_bytes(), kFileBytes);
}

// tmpfs cannot zero a range, so the zeros are written.
TEST(FallbackZeroing, does_not_hide_that_a_client_has_cut_the_file_short) {
  const FallbackFile file = FallbackFile::create("/dev/shm", 4 * kGranule).value();
  std::vector<std::byte> bytes(2 * kGranule, std::byte{1});
  ASSERT_TRUE(file.write(0, bytes));
  ASSERT_EQ(::ftruncate(file.read_write_file().get(), 2 * kGranule), 0);
  EXPECT_TRUE(file.zero({3 * kGranule, kGranule}));
  EXPECT_TRUE(file.zero({0, 3 * kGranule}));
  EXPECT_EQ(file.whole_bytes(), 2 * kGranule);
  ASSERT_TRUE(file.read(0, bytes));
  EXPECT_EQ(bytes, std::vector<std::byte>(2 * kGranule));
}

TEST_F(FallbackMoverTest, moves_the_others_when_owners_keep_many_that_storage_has) {
  for (uint64_t number = 1; number <= 20; number++) {
    put_in_file(number);
    ASSERT_TRUE(memory.store.pin(numbered_id(number), "owner"));
    ASSERT_TRUE(memory.store.set_safety(memory.store.find_sealed(numbered_id(number))->ref,
                                        Safety::kSpilled));
  }
  put_in_file(100);
  run(2 * kSecond);
  EXPECT_TRUE(is_in_arena(100));
  EXPECT_FALSE(is_in_arena(1));
}

}  // namespace
}  // namespace obj::fallback_mover_test
