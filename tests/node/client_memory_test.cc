// SPDX-License-Identifier: Apache-2.0
// A client's file as objd maps it, and what becomes of the mapping when the file loses pages.
#include "node/session/client_memory.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstring>
#include <memory>
#include <thread>

namespace obj::client_memory_test {
namespace {

constexpr size_t kBytes = size_t{4} << 20;

struct MappedFile {
  explicit MappedFile(bool seals = false) {
    EXPECT_EQ(::fallocate(file.get(), 0, 0, kBytes), 0);
    memory = ClientMemory::map(UniqueFd(::dup(file.get())), {0, kBytes}, seals).value();
  }
  int punch() const {
    return ::fallocate(file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, kBytes / 2);
  }

  const UniqueFd file{::memfd_create("client", MFD_CLOEXEC | MFD_ALLOW_SEALING)};
  std::unique_ptr<ClientMemory> memory;
};

TEST(ClientMemory, lets_threads_write_on_when_its_file_shrinks_and_spares_other_files) {
  const MappedFile shrunk;
  const MappedFile other;
  ASSERT_EQ(::ftruncate(shrunk.file.get(), 4096), 0);
  std::byte* const start = shrunk.memory->bytes().data();
  {
    const std::jthread helper([start] { std::memset(start, 1, kBytes / 2); });
    std::memset(start + kBytes / 2, 1, kBytes / 2);
  }
  // The file looks as before, so only the fault tells.
  ASSERT_EQ(::fallocate(shrunk.file.get(), 0, 0, kBytes), 0);
  EXPECT_FALSE(shrunk.memory->is_intact());
  other.memory->bytes()[5] = std::byte{'x'};
  char seen = 0;
  EXPECT_EQ(::pread(other.file.get(), &seen, 1, 5), 1);
  EXPECT_EQ(seen, 'x');
  EXPECT_TRUE(other.memory->is_intact());
}

TEST(ClientMemory, is_broken_for_good_by_a_hole_that_nobody_touches) {
  const MappedFile mapped;
  ASSERT_EQ(mapped.punch(), 0);
  EXPECT_FALSE(mapped.memory->is_intact());
  ASSERT_EQ(::fallocate(mapped.file.get(), 0, 0, kBytes), 0);
  EXPECT_FALSE(mapped.memory->is_intact());
}

TEST(ClientMemory, that_is_sealed_cannot_shrink_and_can_be_mapped_by_a_successor) {
  const MappedFile mapped(true);
  EXPECT_NE(::ftruncate(mapped.file.get(), 0), 0);
  const auto again = ClientMemory::map(UniqueFd(::dup(mapped.memory->file().get())),
                                       mapped.memory->extent(), true, false);
  ASSERT_TRUE(again.has_value());
  EXPECT_TRUE((*again)->is_sealed());
  EXPECT_TRUE(mapped.memory->is_intact());
}

TEST(ClientMemoryDeathTest, leaves_a_bus_error_elsewhere_fatal) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const MappedFile mapped;
  const UniqueFd empty(::memfd_create("empty", MFD_CLOEXEC));
  void* const page = ::mmap(nullptr, 1, PROT_READ | PROT_WRITE, MAP_SHARED, empty.get(), 0);
  EXPECT_DEATH(*static_cast<volatile char*>(page) = 1, "");
  ::munmap(page, 1);
}

}  // namespace
}  // namespace obj::client_memory_test
