// SPDX-License-Identifier: Apache-2.0
// Goal: what the tier has read lies in the fallback file where it should, one object at a time.
// Method: a real file.
#include "node/storage/file_arrivals.hh"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "tests/base/fake_workers.hh"
#include "tests/temp_dir.hh"

namespace obj::file_arrivals_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

class ArrivalsInFile : public testing::Test {
 protected:
  void arrive(SpillCookie cookie, size_t size_bytes, std::byte content) {
    EXPECT_EQ(arrivals_.begin_next(), cookie);
    EXPECT_FALSE(arrivals_.is_busy());
    EXPECT_FALSE(arrivals_.begin_next()) << "one at a time";
    EXPECT_FALSE(arrivals_.write()) << "nothing is read yet";
    EXPECT_EQ(arrivals_.copy().size(), size_bytes);
    std::ranges::fill(arrivals_.copy(), content);
    arrivals_.on_read();
    EXPECT_TRUE(arrivals_.is_busy());
    EXPECT_FALSE(arrivals_.write()) << "a job writes it";
    EXPECT_FALSE(arrivals_.is_busy());
    workers_.finish();
    EXPECT_TRUE(arrivals_.is_busy());
    const auto arrival = arrivals_.write();
    ASSERT_TRUE(arrival);
    EXPECT_EQ(arrival->cookie, cookie);
    EXPECT_TRUE(arrival->result.has_value());
    arrivals_.end(cookie);
  }
  bool has(uint64_t offset, size_t size_bytes, std::byte content) {
    std::vector<std::byte> bytes(size_bytes);
    return file_.read(offset, bytes) && std::ranges::count(bytes, content) == std::ssize(bytes);
  }

  TempDir directory_;
  FallbackFile file_ = FallbackFile::create(directory_.path(), 16 * kMiB).value();
  FakeWorkers workers_;
  FileArrivals arrivals_{&file_, workers_};
};

TEST_F(ArrivalsInFile, come_one_after_the_other) {
  arrivals_.add(1, 4096, 10 * kMiB + 1);
  arrivals_.add(2, 0, 100);
  EXPECT_TRUE(arrivals_.is_busy());
  arrive(1, 10 * kMiB + 1, std::byte{'a'});
  arrive(2, 100, std::byte{'b'});
  EXPECT_FALSE(arrivals_.is_busy());
  EXPECT_TRUE(has(4096, 10 * kMiB + 1, std::byte{'a'}));
  EXPECT_TRUE(has(0, 100, std::byte{'b'}));
  EXPECT_TRUE(has(100, 3996, std::byte{0}));
}

TEST_F(ArrivalsInFile, make_way_when_they_are_not_wanted_any_more) {
  for (SpillCookie cookie = 1; cookie <= 3; cookie++) arrivals_.add(cookie, cookie * 4096, 4096);
  EXPECT_EQ(arrivals_.begin_next(), 1u);
  arrivals_.end(2);
  arrivals_.end(1);
  arrivals_.end(4);
  arrive(3, 4096, std::byte{'c'});
  EXPECT_FALSE(arrivals_.is_busy());
  EXPECT_TRUE(has(4096, 8192, std::byte{0}));
}

TEST_F(ArrivalsInFile, begin_anew_when_a_client_has_cut_off_what_was_written) {
  arrivals_.add(1, 0, 6 * kMiB);
  EXPECT_EQ(arrivals_.begin_next(), 1u);
  std::ranges::fill(arrivals_.copy(), std::byte{'a'});
  arrivals_.on_read();
  EXPECT_FALSE(arrivals_.write());
  workers_.finish();
  ASSERT_EQ(::ftruncate(file_.read_write_file().get(), 0), 0);
  EXPECT_FALSE(arrivals_.write());
  EXPECT_EQ(file_.whole_bytes(), 0u) << "or nobody would see that it was cut";
  ASSERT_TRUE(file_.make_whole());
  EXPECT_FALSE(arrivals_.write());
  workers_.finish();
  EXPECT_TRUE(arrivals_.write());
  EXPECT_TRUE(has(0, 6 * kMiB, std::byte{'a'}));
}

}  // namespace
}  // namespace obj::file_arrivals_test
