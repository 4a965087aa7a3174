// SPDX-License-Identifier: Apache-2.0
// fabric/direct/channel.hh -- seam: a client's direct connection to one holder. libobj has the one
// for TCP, and a plug-in of the same release the one for verbs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "base/os/unique_fd.hh"
#include "fabric/direct/wire.hh"

namespace obj::direct {

// Decides when a call gives up its direct reads, and leaves the rest of its time to the daemon.
class ReadLimits {
 public:
  // A channel looks at the limits at least this often.
  static constexpr uint64_t kLookNs = 50'000'000;

  // `is_cancelled` may be null.
  ReadLimits(uint64_t now_ns, uint64_t deadline_ns, int (*is_cancelled)(void*), void* context)
      : deadline_ns_(deadline_ns),
        period_ns_(std::min(kPeriodNs, (deadline_ns - std::min(now_ns, deadline_ns)) / 2)),
        period_end_ns_(now_ns + period_ns_),
        look_ns_(now_ns + kLookNs),
        is_cancelled_(is_cancelled),
        context_(context) {}

  // The wait for another holder begins.
  void restart(uint64_t now_ns) {
    period_end_ns_ = now_ns + period_ns_;
    period_bytes_ = 0;
  }
  void on_received(uint64_t bytes) { period_bytes_ += bytes; }
  // How long the channel may wait now. 0: it must give up.
  uint64_t wait_ns(uint64_t now_ns) {
    if (now_ns >= look_ns_ && is_cancelled_ != nullptr && !was_cancelled_) {
      look_ns_ = now_ns + kLookNs;
      was_cancelled_ = is_cancelled_(context_) != 0;
    }
    if (now_ns >= period_end_ns_ && period_bytes_ >= kPeriodBytesMin) restart(now_ns);
    const uint64_t until_ns = was_cancelled_ ? 0 : std::min(deadline_ns_, period_end_ns_);
    return std::min(until_ns - std::min(until_ns, now_ns), kLookNs);
  }
  [[nodiscard]] bool was_cancelled() const { return was_cancelled_; }

 private:
  // A holder that delivers less, which is 10 Mbit/s, is frozen or behind a bad link. The daemon
  // knows its other copies.
  static constexpr uint64_t kPeriodNs = 200'000'000;
  static constexpr uint64_t kPeriodBytesMin = 256 << 10;

  const uint64_t deadline_ns_;
  const uint64_t period_ns_;
  uint64_t period_end_ns_;
  uint64_t period_bytes_ = 0;
  uint64_t look_ns_;
  int (*const is_cancelled_)(void*);
  void* const context_;
  bool was_cancelled_ = false;
};

// A channel that has failed is only destroyed.
//
// Threads: one at a time.
class Channel {
 public:
  enum class State : uint8_t { kConnecting, kReady, kFailed };

  virtual ~Channel() = default;

  // Goes on with the set-up, and waits for no other process.
  virtual State connect() { return State::kReady; }
  // Sends the first asks, so that several holders work at the same time. It writes to no
  // destination. `reads` must stay until finish(). False: it has failed.
  virtual bool start(std::span<Read> reads) = 0;
  // Sets the head of each read. The bytes of a hit are those of the generation in its head.
  // False: it has failed, and no head counts. Either way nothing is written afterwards.
  virtual bool finish(ReadLimits& limits) = 0;
  // Closes a forked child's copies of the descriptors, and does nothing else.
  virtual void leave_in_child() = 0;
};

// The RDMA devices that one client has opened.
//
// Lifetime: it must outlive its channels.  Threads: any; not in a forked child.
class Cards {
 public:
  virtual ~Cards() = default;

  // `path`: session::DirectGrant::path. Null: this process cannot use that device.
  virtual std::unique_ptr<Channel> open(UniqueFd socket, std::span<const std::byte> path,
                                        uint64_t spin_ns) = 0;
  // The buffer that begins there is no longer registered, and no read uses it.
  virtual void forget(const void* buffer) = 0;
};

// The plug-in's only symbol. It returns null unless `version` is its own.
inline constexpr const char* kOpenCardsSymbol = "obj_open_cards";
using OpenCards = Cards*(const char* version);

}  // namespace obj::direct
