// SPDX-License-Identifier: Apache-2.0
// fabric/direct/channel.hh -- seam: a client's direct connection to one holder. libobj has the one
// for TCP, and a plug-in of the same release the one for verbs.
#pragma once

#include <poll.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "base/os/unique_fd.hh"
#include "fabric/direct/wire.hh"

namespace obj::direct {

// The times of one call, which its channels share.
struct CallClock {
  uint64_t now_ns;
  uint64_t deadline_ns;
  // Spent on registering memory and on making queue pairs, which counts against no holder.
  uint64_t preparing_ns = 0;

  // A card takes up to 20 ms for either, so a call does little of them, and none near its deadline.
  [[nodiscard]] bool may_prepare() const {
    constexpr uint64_t kPreparingNsMax = 2'000'000;
    constexpr uint64_t kMarginNs = 20'000'000;
    return preparing_ns < kPreparingNsMax && now_ns + kMarginNs < deadline_ns;
  }
};

// A channel that has failed, or whose reads are given up, is only destroyed. It writes to no
// destination afterwards.
//
// Threads: one at a time.
class Channel {
 public:
  static constexpr uint64_t kBlockNs = 50'000'000;

  enum class State : uint8_t { kBusy, kReady, kFailed };
  struct Progress {
    State state;
    uint64_t bytes;  // that have just arrived
  };

  virtual ~Channel() = default;

  // Goes on with the set-up, and waits for no other process.
  virtual State connect() = 0;
  // For how long one lost packet can silence a sound connection, beyond what the caller allows.
  [[nodiscard]] virtual uint64_t resend_ns() const { return 0; }

  // Sends the first asks. `reads` must stay until the channel is ready again, and those of one id
  // must be neighbours. The first of them gets its head when the read has begun. False: it has
  // failed.
  virtual bool start(std::span<Read> reads, CallClock& clock) = 0;
  // Takes what has arrived, and sends further asks. Reads that are done stay so after a failure.
  // With `blocks`, a TCP channel waits for up to kBlockNs, which saves the call of poll(2).
  virtual Progress advance(CallClock& clock, bool blocks) = 0;
  // Before a poll(2): says what to wait for. False: advance() has work already.
  virtual bool arm(std::span<pollfd, 2> waits) = 0;
  // After it. False: advance() has no work.
  virtual bool wake(std::span<const pollfd, 2> waits) = 0;

  // Now and then, between calls. False: its device is gone.
  virtual bool keep_house(uint64_t /*now_ns*/) { return true; }
  // Closes a forked child's copies of the descriptors, and does nothing else.
  virtual void leave_in_child() = 0;
};

// The RDMA devices that one client has open. Each closes with its last channel.
//
// Threads: any; not in a forked child.
class Cards {
 public:
  virtual ~Cards() = default;

  // `path`: session::DirectGrant::path. Null: this process cannot use that device.
  virtual std::unique_ptr<Channel> open(UniqueFd socket, std::span<const std::byte> path,
                                        bool has_relaxed_ordering) = 0;
  // The buffer that begins there is no longer registered, and no read uses it.
  virtual void forget(const void* buffer) = 0;
};

// The plug-in's only symbol. It returns null unless `version` is its own.
inline constexpr const char* kOpenCardsSymbol = "obj_open_cards";
using OpenCards = Cards*(const char* version);

}  // namespace obj::direct
