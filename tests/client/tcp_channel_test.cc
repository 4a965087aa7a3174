// SPDX-License-Identifier: Apache-2.0
// Goal: a direct read over TCP that has begun outlasts a replace, and is done only when it is
// proven. Method: a client's channel and a holder's connection on a pair of sockets, turn by turn.
#include "client/direct/tcp_channel.hh"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "fabric/direct/served_connection.hh"
#include "tests/fabric/direct/holder.hh"

namespace obj::client::tcp_channel_test {

using direct::Read;
using direct::TestHolder;
using State = direct::Channel::State;
constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kSecondNs = 1'000'000'000;

std::array<int, 2> socket_pair() {
  std::array<int, 2> ends{};
  EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
  return ends;
}

struct Shape {
  uint64_t objects;
  uint64_t ranges;  // of each
  uint64_t range_bytes;
};

// The holder keeps a replaced copy for a second after its last lease, and then reuses its memory.
class SlowLink {
 public:
  explicit SlowLink(Shape shape)
      : object_bytes_(shape.ranges * shape.range_bytes), bytes_(shape.objects * object_bytes_) {
    memory_.lease = [this](uint32_t slot, uint64_t) { leased_ns_[slot] = clock_.now_ns; };
    memory_.is_kept = [this](uint32_t slot, uint64_t) { return kept_.contains(slot); };
    for (uint64_t number = 0; number < shape.objects; number++) {
      refs_.push_back(holder_.put(number, number * object_bytes_, object_bytes_));
      for (uint64_t at = 0; at < object_bytes_; at += shape.range_bytes) {
        reads.push_back(
            {{numbered_id(number), at, shape.range_bytes}, &bytes_[number * object_bytes_ + at]});
      }
    }
    EXPECT_TRUE(channel_.start(reads, clock_));
    serve();  // it only makes room for a long batch
    serve();
  }

  void replace(uint64_t number) {
    holder_.table.begin_eviction(refs_[number].slot);
    holder_.table.unlink(refs_[number].slot);
    kept_[refs_[number].slot] = number;
    holder_.put(number, bytes_.size(), 100, TestHolder::kVersion + 1);
  }
  void end_leases() { leased_ns_.clear(); }
  bool turn() {
    clock_.now_ns += kSecondNs / 10;
    std::erase_if(kept_, [this](const auto& copy) {
      if (clock_.now_ns < leased_ns_[copy.first] + kSecondNs) return false;
      holder_.table.release(copy.first);
      std::fill_n(&holder_.arena[copy.second * object_bytes_], object_bytes_, std::byte{0});
      return true;
    });
    direct::Channel::Progress progress{State::kBusy, 1};
    while (progress.state == State::kBusy && progress.bytes > 0)
      progress = channel_.advance(clock_, false);
    return progress.state == State::kBusy && serve();
  }
  // The reads that are done. Each must have the bytes that were put first.
  size_t done() {
    size_t count = 0;
    for (const Read& read : reads) {
      if (!read.is_done) continue;
      const auto number = static_cast<uint64_t>(read.destination - bytes_.data()) / object_bytes_;
      EXPECT_EQ(read.head.slot, refs_[number].slot);
      EXPECT_TRUE(
          TestHolder::is_of(number, read.ask.offset, {read.destination, read.ask.size_bytes}));
      count++;
    }
    return count;
  }

  std::vector<Read> reads;

 private:
  bool serve() {
    return connection_.serve(reader_, clock_.now_ns).needs != direct::ServedConnection::Needs::kEnd;
  }

  const uint64_t object_bytes_;
  std::vector<std::byte> bytes_;
  TestHolder holder_{bytes_.size() + 100};
  std::vector<ObjectRef> refs_;
  std::map<uint32_t, uint64_t> leased_ns_;  // by slot
  std::map<uint32_t, uint64_t> kept_;       // the object's number, by slot
  direct::ServedMemory memory_ = holder_.memory;
  direct::ServingReader reader_{memory_};
  const std::array<int, 2> ends_ = socket_pair();
  direct::ServedConnection connection_{UniqueFd(ends_[0]), direct::Role::kClient};
  TcpChannel channel_{UniqueFd(ends_[1])};
  direct::CallClock clock_{10 * kSecondNs, UINT64_MAX};
};

// The shape of a call, and an object whose ask the holder has accepted before the first turn.
const std::array<std::pair<Shape, uint64_t>, 7> kCases{{
    {{1, 1, 12 * kMiB}, 0},  // checked
    {{1, 1, 3 * kMiB}, 0},   // pinned
    {{200, 1, 30'000}, 199},
    {{1, 2000, 4096}, 0},
    {{1, 2000, 100}, 0},
    {{1, 12, kMiB}, 0},
    {{2, 1, 8 * kMiB}, 0},  // its check waits behind the other one
}};

TEST(TcpChannel, finishes_with_the_old_value_of_an_object_that_is_replaced) {
  for (const auto& [shape, number] : kCases) {
    SlowLink link(shape);
    link.replace(number);
    while (link.turn()) {
    }
    EXPECT_EQ(link.done(), link.reads.size()) << shape.objects << " of " << shape.ranges;
  }
}

TEST(TcpChannel, proves_no_byte_of_a_copy_that_the_holder_has_not_kept) {
  for (const auto& [shape, number] : kCases) {
    SlowLink link(shape);
    link.replace(number);
    link.end_leases();
    while (link.turn()) {
    }
    EXPECT_LT(link.done(), link.reads.size()) << shape.objects << " of " << shape.ranges;
    EXPECT_EQ(link.reads[number * shape.ranges].head.version, TestHolder::kVersion);
  }
}

TEST(TcpChannel, has_its_first_objects_done_while_later_ones_arrive) {
  for (const Shape shape : {Shape{16, 1, kMiB}, Shape{200, 1, 30'000}}) {
    SlowLink link(shape);
    while (!link.reads.front().is_done) ASSERT_TRUE(link.turn());
    EXPECT_LE(link.done(), link.reads.size() / 2);
  }
}

}  // namespace obj::client::tcp_channel_test
