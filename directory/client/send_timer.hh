// SPDX-License-Identifier: Apache-2.0
// directory/client/send_timer.hh -- decides when a batch that is being gathered must be sent. Pure.
// See "When reports are sent" in docs/internals/directory.md.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.hh"
#include "directory/location.hh"

namespace obj::directory {

// How long an item may wait for others.
struct SendDelay {
  uint64_t quiet_ns;  // after the batch's last item
  uint64_t most_ns;   // in all
};

// A put in a stream of puts. A reader may be waiting for it.
inline constexpr SendDelay kPutDelay{10'000, 250'000};
// What nobody waits for.
inline constexpr SendDelay kShortDelay{1'000'000, 1'000'000};
// What is left to say after the get of a small object. Its messages would cost as much as the get.
inline constexpr SendDelay kLongDelay{5'000'000, 50'000'000};
// The same in a stream of small gets, where a short pause should not cost messages either.
inline constexpr SendDelay kStreamDelay{50'000'000, 500'000'000};
inline constexpr uint32_t kStreamGets = 16;
// The puts of a batch of cache objects, and the evictions that make room for them.
inline constexpr SendDelay kCacheDelay{20'000'000, 20'000'000};
// What is left to say after the get of a cache object, unless another message takes it along.
inline constexpr SendDelay kRiderDelay{450'000'000, 450'000'000};

// The item with the shortest delay decides for the whole batch.
class SendTimer {
 public:
  void add(SendDelay delay, uint64_t now_ns) {
    quiet_ns_ = std::min(quiet_ns_, delay.quiet_ns);
    latest_ns_ = std::min(latest_ns_, now_ns + delay.most_ns);
    due_ns_ = std::min(latest_ns_, now_ns + quiet_ns_);
  }
  // The end of a get. A batch of kStreamGets small gets and nothing else is a stream.
  void add_get(const ObjectShape& shape, uint64_t now_ns) {
    if (shape.data_bytes > kSmallBytes) return add(kShortDelay, now_ns);
    if (++small_gets_ < kStreamGets) return add(kLongDelay, now_ns);
    if (quiet_ns_ == kLongDelay.quiet_ns) {
      quiet_ns_ = kStreamDelay.quiet_ns;
      latest_ns_ += kStreamDelay.most_ns - kLongDelay.most_ns;
    }
    due_ns_ = std::min(latest_ns_, now_ns + quiet_ns_);
  }
  void expire() { due_ns_ = latest_ns_ = quiet_ns_ = 0; }
  void reset() { *this = {}; }

  // kForeverNs: nothing was added since the last reset().
  uint64_t due_ns() const { return due_ns_; }
  // The batch has an item whose delay is at most this one.
  bool has(SendDelay delay) const { return quiet_ns_ <= delay.quiet_ns; }

 private:
  static constexpr uint64_t kSmallBytes = uint64_t{64} << 10;

  uint64_t small_gets_ = 0;
  uint64_t quiet_ns_ = kForeverNs;
  uint64_t latest_ns_ = kForeverNs;
  uint64_t due_ns_ = kForeverNs;
};

}  // namespace obj::directory
