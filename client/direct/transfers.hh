// SPDX-License-Identifier: Apache-2.0
// client/direct/transfers.hh -- runs the direct reads of one call at all their holders together.
#pragma once

#include <poll.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/loop/adaptive_spin.hh"
#include "client/direct/connections.hh"
#include "fabric/direct/channel.hh"

namespace obj::client {

// Tells when a holder is frozen or behind a bad link. The daemon knows its other copies. Pure.
class Pace {
 public:
  Pace() = default;
  // `resend_ns`: see Channel::resend_ns(). A silent holder gets at most half of the call's time.
  Pace(uint64_t now_ns, uint64_t deadline_ns, uint64_t resend_ns)
      : period_ns_(
            std::min(kPeriodNs + resend_ns, (deadline_ns - std::min(now_ns, deadline_ns)) / 2)),
        end_ns_(now_ns + period_ns_) {}

  void on_received(uint64_t bytes) { bytes_ += bytes; }
  // How long the call may wait for the holder now. 0: it must give it up.
  uint64_t wait_ns(uint64_t now_ns) {
    if (now_ns < end_ns_) return end_ns_ - now_ns;
    if (bytes_ < kPeriodBytesMin) return 0;
    bytes_ = 0;
    end_ns_ = now_ns + period_ns_;
    return period_ns_;
  }

 private:
  // That is 10 Mbit/s.
  static constexpr uint64_t kPeriodNs = 200'000'000;
  static constexpr uint64_t kPeriodBytesMin = 256 << 10;

  uint64_t period_ns_ = 0;
  uint64_t end_ns_ = 0;
  uint64_t bytes_ = 0;
};

// The reads of one call from one holder. The loan ends with them.
struct Transfer {
  DirectConnections::Loan loan;
  std::span<direct::Read> reads;
  uint64_t holder_incarnation = 0;
  bool is_started = false;
  bool is_over_verbs = false;
  bool is_quiet = false;  // the last sleep has shown that nothing has come
  Pace pace{};
};

// Threads: one.
class Transfers {
 public:
  // `is_cancelled` may be null.
  Transfers(uint64_t now_ns, uint64_t deadline_ns, int (*is_cancelled)(void*), void* context)
      : clock_{now_ns, deadline_ns},
        look_ns_(now_ns + direct::Channel::kBlockNs),
        is_cancelled_(is_cancelled),
        context_(context) {}

  void set_time(uint64_t now_ns) { clock_.now_ns = now_ns; }
  direct::CallClock& clock() { return clock_; }
  // Sends the first asks. It ends the loan if that fails, or if objd reads so much faster.
  void start(Transfer& transfer);
  // Returns when all have ended, at `until_ns`, or at a cancel. One that still has its loan may
  // write to its destinations. REQUIRES: `all` are those that were started.
  void run(std::span<Transfer> all, uint64_t until_ns);
  [[nodiscard]] bool has_open() const { return open_ > 0; }
  [[nodiscard]] bool was_cancelled() const { return was_cancelled_; }

 private:
  uint64_t next_wait_ns(std::span<Transfer> all, uint64_t until_ns);
  static void sleep(std::span<Transfer> all, uint64_t wait_ns);

  direct::CallClock clock_;
  uint64_t look_ns_;  // for a cancel
  int (*const is_cancelled_)(void*);
  void* const context_;
  bool was_cancelled_ = false;
  size_t open_ = 0;
};

}  // namespace obj::client
