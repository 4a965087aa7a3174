// SPDX-License-Identifier: Apache-2.0
// Memory of a read that failed is its poster's again at that moment, although bytes for it are
// still under way: over a wire that delays them, since soft-RoCE on one processor is done with a
// READ before anybody else has a turn.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <utility>

#include "tests/verbs/verbs_peer.hh"
#include "tests/verbs/wire.hh"

namespace obj {
namespace {

constexpr SourceNode kOwner{1, 10};
constexpr SourceNode kReader{2, 20};

// Large reads whose destinations their poster uses again the moment that they fail.
class ReusedDestinations {
 public:
  static constexpr uint32_t kReads = 8;  // at a time
  static constexpr uint32_t kBytes = 1 << 20;

  explicit ReusedDestinations(VerbsPeer& reader) : reader_(reader) {
    reader.completions.on_read = [this](ReadCookie cookie, bool is_good) {
      busy_[cookie % kReads] = false;
      if (!is_good) use_again(cookie);
    };
  }
  ~ReusedDestinations() { reader_.completions.on_read = nullptr; }

  // Wherever none is under way. With the device when this returns, as far as it takes them.
  void post() {
    for (uint32_t i = 0; i < kReads; i++) {
      if (std::exchange(busy_[i], true)) continue;
      const ReadCookie cookie = ++round_ * kReads + i;
      std::ranges::fill(destination(cookie), kEmpty);
      reader_.read(kOwner, cookie, 0, destination(cookie));
      last_[i] = cookie;
    }
    reader_.reads->progress(64);
  }
  void hurry() {
    for (const ReadCookie cookie : last_) reader_.transport().hurry(cookie);
  }
  bool has_any_begun() {
    return std::ranges::any_of(last_, [this](ReadCookie cookie) { return has_begun(cookie); });
  }
  bool is_any_busy() const { return std::ranges::count(busy_, true) > 0; }
  // Reads that failed when some of their bytes had arrived: the device was at work on them.
  uint32_t interrupted() const { return interrupted_; }

  // Nothing was written to what is used again, for a while in which the device could have.
  void expect_untouched() {
    run_until({&reader_}, [] { return false; }, 100);
    for (const std::span<const std::byte> each : reused_) {
      EXPECT_EQ(std::ranges::count(each, kOurs), kBytes) << "the device wrote to it";
    }
    reused_.clear();
  }

 private:
  static constexpr std::byte kEmpty{0xee};
  static constexpr std::byte kOurs{0x55};

  std::span<std::byte> destination(ReadCookie cookie) {
    return reader_.landing().subspan(cookie % kReads * kBytes, kBytes);
  }
  bool has_begun(ReadCookie cookie) { return destination(cookie).front() == arena_byte(0); }
  void use_again(ReadCookie cookie) {
    const std::span<std::byte> memory = destination(cookie);
    const bool is_whole = memory.back() == arena_byte(kBytes - 1);
    interrupted_ += has_begun(cookie) && !is_whole;
    std::ranges::fill(memory, kOurs);
    reused_.push_back(memory);
  }

  VerbsPeer& reader_;
  std::array<bool, kReads> busy_{};
  std::array<ReadCookie, kReads> last_{};
  std::vector<std::span<const std::byte>> reused_;
  uint64_t round_ = 0;
  uint32_t interrupted_ = 0;
};

class LateBytes : public testing::Test {
 protected:
  static VerbsPeer::Options on(const char* device, uint64_t arena_bytes, uint64_t hurry_ns) {
    VerbsPeer::Options options;
    options.arena_bytes = arena_bytes;
    options.verbs.devices = device;
    options.verbs.reader.cancel_timeout_ns = hurry_ns;
    return options;
  }
  void connect(VerbsPeer& reader) {
    reader.connect(owner_);
    ASSERT_TRUE(run_until({&owner_, &reader}, [&] { return reader.path().lanes_up == 3; }));
  }

  static constexpr uint64_t kReaderBytes =
      2 * ReusedDestinations::kReads * ReusedDestinations::kBytes;

  // What is posted takes more than a second.
  const Impairment slow_{"delay 5ms rate 50mbit"};
  VerbsPeer owner_{kOwner, on("rxa", 2 << 20, 1)};
};

TEST_F(LateBytes, of_hurried_reads_are_written_nowhere) {
  VerbsPeer reader(kReader, on("rxb", kReaderBytes, 1));
  ReusedDestinations reads(reader);
  for (int i = 0; i < 10; i++) {
    connect(reader);
    reads.post();
    ASSERT_TRUE(run_until({&reader}, [&] { return reads.has_any_begun(); }));
    reads.hurry();
    ASSERT_TRUE(run_until({&owner_, &reader}, [&] { return !reads.is_any_busy(); }));
    reads.expect_untouched();
  }
  EXPECT_GT(reads.interrupted(), 0u) << "the device was never in the middle of one";
}

// As one is whose process is stopped: its device goes on to answer.
TEST_F(LateBytes, of_an_owner_that_fell_silent_are_written_nowhere_after_two_seconds) {
  VerbsPeer reader(kReader, on("rxb", kReaderBytes, 200'000'000));
  connect(reader);
  ReusedDestinations reads(reader);
  const auto is_left = [&] {
    if (reader.path().state == verbs::PathState::kUp) reads.post();
    return reader.path().state == verbs::PathState::kDown && !reads.is_any_busy();
  };
  ASSERT_TRUE(run_until({&reader}, is_left, 2000));
  EXPECT_GT(reads.interrupted(), 0u) << "the device was not in the middle of one";
  reads.expect_untouched();
  connect(reader);
}

}  // namespace
}  // namespace obj
