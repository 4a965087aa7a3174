// SPDX-License-Identifier: Apache-2.0
// What lies in registered memory, outside of it or across its end is written and read alike, also
// where the limit of locked memory forbids to register it.
#include "spill/io/uring_disk.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <optional>
#include <span>
#include <utility>

#include "base/clock.hh"
#include "tests/temp_dir.hh"

namespace obj::uring_disk_test {
namespace {

int submits_to_refuse = 0;

constexpr uint64_t kSliceBytes = uint64_t{1} << 20;

class LastOutcome : public DiskCompletions {
 public:
  void on_disk_done(uint64_t, const Result<uint64_t>& bytes) override { outcome = bytes; }
  std::optional<Result<uint64_t>> outcome;
};

TEST(UringDisk, moves_bytes_in_and_across_registered_memory) {
  alignas(4096) static std::array<std::byte, 2 * kSliceBytes> all_bytes;
  const TempDir folder;
  auto disk = UringDisk::create();
  if (!disk) GTEST_SKIP() << "io_uring is forbidden here";
  LastOutcome last;
  const std::span<std::byte> all = all_bytes;
  const std::span<std::byte> registered = all.first(kSliceBytes);
  (*disk)->register_memory({&registered, 1});
  const DiskFile directory = (*disk)->open_directory(folder.path()).value();
  const DiskFile file = (*disk)->open_file(directory, "segment", DiskIo::Open::kCreate).value();
  const auto move = [&](DiskOrder::Kind kind, std::byte* at, uint64_t size_bytes) {
    last.outcome.reset();
    (*disk)->post(
        {.kind = kind, .file = file, .size_bytes = size_bytes, .memory = at, .poster = &last});
    (*disk)->submit();
    while (!last.outcome) (*disk)->progress(1);
    return *last.outcome;
  };

  constexpr uint64_t kOrderBytes = 16384;
  const uint64_t starts[] = {0, kSliceBytes - kOrderBytes, kSliceBytes - kOrderBytes / 2,
                             kSliceBytes, all.size() - kOrderBytes};
  for (size_t i = 0; i < std::size(starts); i++) {
    const auto bytes = all.subspan(starts[i], kOrderBytes);
    std::memset(bytes.data(), static_cast<int>(i + 1), bytes.size());
    EXPECT_EQ(move(DiskOrder::Kind::kWrite, bytes.data(), kOrderBytes).value(), kOrderBytes);
    std::memset(bytes.data(), 0, bytes.size());
    EXPECT_EQ(move(DiskOrder::Kind::kRead, bytes.data(), kOrderBytes).value(), kOrderBytes);
    const auto is_right = [&](std::byte byte) { return byte == static_cast<std::byte>(i + 1); };
    EXPECT_TRUE(std::ranges::all_of(bytes, is_right)) << starts[i];
  }
  (*disk)->close_file(file);
}

TEST(UringDisk, submits_again_by_itself_after_the_kernel_refused) {
  const TempDir folder;
  LastOutcome last;
  auto disk = UringDisk::create();
  if (!disk) GTEST_SKIP() << "io_uring is forbidden here";
  const DiskFile directory = (*disk)->open_directory(folder.path()).value();
  submits_to_refuse = 3;
  (*disk)->post({.kind = DiskOrder::Kind::kCheckName, .file = directory, .poster = &last});
  (*disk)->submit();
  EXPECT_FALSE((*disk)->arm()) << "no event would wake the reactor";
  const uint64_t deadline_ns = monotonic_ns() + 10'000'000'000;
  while (!last.outcome && monotonic_ns() < deadline_ns) (*disk)->progress(1);
  EXPECT_EQ(std::exchange(submits_to_refuse, 0), 0);
  EXPECT_TRUE(last.outcome.has_value());
  EXPECT_TRUE((*disk)->arm());
}

}  // namespace

// Replaces liburing's function in this program, to fail as a kernel does that is short of memory.
extern "C" int io_uring_submit(io_uring* ring) {
  if (submits_to_refuse == 0) return ::io_uring_submit_and_wait(ring, 0);
  submits_to_refuse--;
  return -EAGAIN;
}

}  // namespace obj::uring_disk_test
