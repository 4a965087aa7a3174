// SPDX-License-Identifier: Apache-2.0
// Goal: what is copied out of the fallback file is what lies there, a bounded amount at a time;
// what was cut off is an error. Method: a real file, cut by who may write to it.
#include "node/storage/file_copies.hh"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <vector>

#include "tests/base/fake_workers.hh"
#include "tests/temp_dir.hh"

namespace obj::file_copies_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

class CopiesOfFile : public testing::Test {
 protected:
  void fill(uint64_t offset, uint64_t size_bytes, char letter) {
    const std::string bytes(size_bytes, letter);
    ASSERT_EQ(::pwrite(file_.read_write_file().get(), bytes.data(), bytes.size(),
                       static_cast<off_t>(offset)),
              static_cast<ssize_t>(size_bytes));
  }
  // Steps until there is nothing to do.
  void settle() {
    for (workers_.finish(); copies_.is_busy(); workers_.finish()) {
      for (const auto& [cookie, payload] : copies_.step()) {
        outcomes_[cookie] = payload ? payload->size() : 0;
        errors_[cookie] = payload ? std::nullopt : std::optional(payload.error().code);
        if (payload) {
          EXPECT_TRUE(std::ranges::all_of(
              *payload, [&](std::byte byte) { return byte == std::byte('a' + cookie); }));
        }
      }
    }
  }

  TempDir directory_;
  FallbackFile file_ = FallbackFile::create(directory_.path(), 160 * kMiB).value();
  FakeWorkers workers_;
  FileCopies copies_{&file_, workers_};
  std::map<SpillCookie, uint64_t> outcomes_;
  std::map<SpillCookie, std::optional<ErrorCode>> errors_;
};

TEST_F(CopiesOfFile, are_made_by_jobs) {
  fill(0, 4096, 'a');
  fill(4096, 4096, 'b');
  fill(8192, 10 * kMiB, 'c');
  copies_.begin(0, 0, 100);
  copies_.begin(1, 4096, 4096);
  copies_.begin(2, 8192, 10 * kMiB);
  EXPECT_TRUE(copies_.step().empty());
  EXPECT_FALSE(copies_.is_busy()) << "the loop may sleep";
  settle();
  EXPECT_EQ(outcomes_, (std::map<SpillCookie, uint64_t>{{0, 100}, {1, 4096}, {2, 10 * kMiB}}));
}

TEST_F(CopiesOfFile, wait_while_too_many_are_held_but_one_that_is_larger_comes_alone) {
  copies_.begin(0, 0, FileCopies::kHeldBytes + kMiB);
  copies_.begin(1, 0, kMiB);
  fill(0, FileCopies::kHeldBytes + kMiB, 'a');
  settle();
  EXPECT_EQ(outcomes_.size(), 1u);
  fill(0, kMiB, 'b');
  copies_.end(0);
  settle();
  EXPECT_EQ(outcomes_.at(1), kMiB);
}

TEST_F(CopiesOfFile, of_what_was_cut_off_are_an_error) {
  ASSERT_EQ(::ftruncate(file_.read_write_file().get(), kMiB / 2), 0);
  copies_.begin(0, 0, kMiB);
  copies_.begin(1, 4 * kMiB, 100);
  settle();
  EXPECT_EQ(errors_.at(0), ErrorCode::kNotFound);
  EXPECT_EQ(errors_.at(1), ErrorCode::kNotFound);
  EXPECT_EQ(file_.whole_bytes(), kMiB / 2);
  ASSERT_TRUE(file_.make_whole());
  EXPECT_EQ(file_.whole_bytes(), file_.size_bytes());
  std::vector<std::byte> bytes(4096, std::byte{1});
  ASSERT_TRUE(file_.read(4 * kMiB, bytes));
  EXPECT_EQ(bytes, std::vector<std::byte>(4096));
}

TEST_F(CopiesOfFile, one_that_is_held_for_ever_keeps_no_other_from_being_copied) {
  fill(0, 60 * kMiB, 'a');
  fill(60 * kMiB, 60 * kMiB, 'b');
  copies_.begin(0, 0, 60 * kMiB);
  copies_.begin(1, 60 * kMiB, 60 * kMiB);
  settle();
  EXPECT_EQ(outcomes_.size(), 1U);
  copies_.on_delayed(0);
  settle();
  EXPECT_EQ(outcomes_.size(), 2U);
  copies_.end(0);
  copies_.end(1);
}

}  // namespace
}  // namespace obj::file_copies_test
