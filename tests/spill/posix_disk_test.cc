// SPDX-License-Identifier: Apache-2.0
// What a file system cannot do is made up for on real files.
#include "spill/io/posix_disk.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <array>
#include <filesystem>
#include <optional>
#include <string>

#include "base/clock.hh"
#include "spill/io/open_disk.hh"
#include "tests/temp_dir.hh"

namespace obj::posix_disk_test {
namespace {

class LastOutcome : public DiskCompletions {
 public:
  void on_disk_done(uint64_t, const Result<uint64_t>& bytes) override { outcome = bytes; }
  std::optional<Result<uint64_t>> outcome;
};

TEST(PosixDisk, uses_the_page_cache_only_if_direct_io_needs_more_than_a_block) {
  const TempDir folder;
  const UniqueFd file(::open(folder.file("segment").c_str(), O_RDWR | O_CREAT, 0600));
  // This fails on tmpfs before Linux 6.6, where the flag then has to stay off.
  const bool has_direct_io = ::fcntl(file.get(), F_SETFL, O_DIRECT) == 0;
  const auto is_direct_with = [&](uint32_t alignment_bytes) {
    fit_direct_io(file.get(), "segment", alignment_bytes);
    return (::fcntl(file.get(), F_GETFL) & O_DIRECT) != 0;
  };
  EXPECT_EQ(is_direct_with(0), has_direct_io);
  EXPECT_EQ(is_direct_with(4096), has_direct_io);
  EXPECT_FALSE(is_direct_with(16384));
}

// As after a mount on its path: what is written to the old one is not there after a restart.
TEST(PosixDisk, notices_that_the_path_of_a_directory_leads_elsewhere) {
  const TempDir folder;
  const std::string path = folder.file("disk");
  for (const DiskDriver driver : {DiskDriver::kThreads, DiskDriver::kUring}) {
    std::filesystem::create_directory(path);
    const auto disk = open_disk(driver);
    if (!disk) continue;  // io_uring may be forbidden
    LastOutcome last;
    const DiskFile directory = (*disk)->open_directory(path).value();
    const auto check = [&] {
      last.outcome.reset();
      (*disk)->post({.kind = DiskOrder::Kind::kCheckName,
                     .file = directory,
                     .name = path.c_str(),
                     .poster = &last});
      (*disk)->submit();
      while (!last.outcome) (*disk)->progress(1);
      return last.outcome->has_value();
    };
    EXPECT_TRUE(check());
    std::filesystem::rename(path, folder.file("old " + std::string((*disk)->name())));
    EXPECT_FALSE(check()) << "nothing is there";
    std::filesystem::create_directory(path);
    EXPECT_FALSE(check()) << "something else is there";
    std::filesystem::remove(path);
    (*disk)->close_file(directory);
  }
}

// As when the server of one directory is gone. Method: whoever opens a FIFO waits until somebody
// writes to it.
TEST(PosixDisk, calls_of_one_poster_that_wait_for_ever_keep_no_other_waiting) {
  const TempDir folder;
  ASSERT_EQ(::mkfifo(folder.file("segment").c_str(), 0600), 0);
  const auto disk = open_disk(DiskDriver::kThreads).value();
  const DiskFile directory = disk->open_directory(folder.path()).value();
  LastOutcome stuck;
  std::array<DiskFile, 20> opened{};
  for (DiskFile& each : opened) {
    disk->post({.kind = DiskOrder::Kind::kOpen,
                .file = directory,
                .name = "segment",
                .opened = &each,
                .poster = &stuck});
  }
  LastOutcome other;
  disk->post({.kind = DiskOrder::Kind::kCheckName, .file = directory, .poster = &other});
  disk->submit();
  const uint64_t deadline_ns = monotonic_ns() + 20'000'000'000;
  while (!other.outcome && monotonic_ns() < deadline_ns) disk->progress(1);
  EXPECT_TRUE(other.outcome.has_value());
  EXPECT_FALSE(stuck.outcome.has_value()) << "the case would show nothing";
  const UniqueFd writer(::open(folder.file("segment").c_str(), O_RDWR));
  for (size_t ended = 0; ended < opened.size();) ended += disk->progress(1);
}

}  // namespace
}  // namespace obj::posix_disk_test
