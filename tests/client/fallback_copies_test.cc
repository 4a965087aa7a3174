// SPDX-License-Identifier: Apache-2.0
// Goal: views and buffers in the fallback file are memory that nobody can take away, and what is
// not in the file any more is an error. Method: a file in memory, which the test cuts short.
#include "client/local/fallback_copies.hh"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <string>

namespace obj::client {
namespace {

constexpr uint64_t kArena = 1 << 20;

class CopiesInClient : public testing::Test {
 protected:
  CopiesInClient() { EXPECT_EQ(::ftruncate(file_, 1 << 20), 0); }

  std::string in_file(uint64_t offset, size_t size) const {
    std::string bytes(size, '?');
    EXPECT_EQ(::pread(file_, bytes.data(), size, static_cast<off_t>(offset)),
              static_cast<ssize_t>(size));
    return bytes;
  }

  const int file_ = ::memfd_create("fallback", MFD_CLOEXEC);
  FallbackCopies copies_{UniqueFd(file_), kArena};
};

TEST_F(CopiesInClient, buffer_reaches_the_file_when_it_is_saved_and_can_be_loaded) {
  const auto buffer = copies_.create(FallbackCopies::of_buffer(3), kArena + 4096, 5);
  ASSERT_TRUE(buffer.has_value());
  std::string("hello").copy(reinterpret_cast<char*>(*buffer), 5);
  EXPECT_EQ(in_file(4096, 5), std::string(5, '\0'));
  ASSERT_TRUE(copies_.save(FallbackCopies::of_buffer(3), *buffer));
  EXPECT_EQ(in_file(4096, 5), "hello");
  const auto view = copies_.load(FallbackCopies::of_view(3), kArena + 4096, 5);
  ASSERT_TRUE(view.has_value());
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(*view), 5), "hello");
  EXPECT_EQ(::pread(file_, *view, 1, 0), -1) << "the kernel can write to what is only for reading";
  EXPECT_TRUE(copies_.drop(FallbackCopies::of_buffer(3), *buffer));
  EXPECT_FALSE(copies_.drop(FallbackCopies::of_buffer(3), *buffer));
  EXPECT_TRUE(copies_.drop(FallbackCopies::of_view(3), *view));
}

TEST_F(CopiesInClient, what_was_cut_off_is_an_error_and_leaves_no_copy) {
  const auto view = copies_.load(FallbackCopies::of_view(0), kArena, 8192);
  ASSERT_TRUE(view.has_value());
  ASSERT_EQ(::ftruncate(file_, 4096), 0);
  EXPECT_EQ(std::to_integer<int>((*view)[8191]), 0);
  const auto lost = copies_.load(FallbackCopies::of_view(1), kArena, 8192);
  ASSERT_FALSE(lost.has_value());
  EXPECT_EQ(lost.error().code, ErrorCode::kInvalid);
}

}  // namespace
}  // namespace obj::client
