// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/liveness.hh -- decides when to send a heartbeat, and when to give up a silent peer.
// Pure. See "Heartbeats" and "Idle connections" in docs/internals/ucx.md.
#pragma once

#include <cstdint>

namespace obj::ucx {

// Ticks come twice each heartbeat period. Each side promises how long it will be silent at most,
// and sends a heartbeat when it has nothing else to say for that long.
//
// Silence is counted in ticks, not in time: a process that was stopped itself counts one tick when
// it runs again, reads what came meanwhile, and does not take all its peers for dead.
class Liveness {
 public:
  enum class Verdict : uint8_t { kFine, kBeat, kDead };
  // What a heartbeat says. The ticks are ours.
  struct Beat {
    uint32_t ticks;
    bool rests = false;    // the sender has no work
    bool is_long = false;  // the promise holds only while the receiver rests too
  };

  static constexpr uint32_t kPeriodTicks = 2;  // what holds until something else is promised

  // `misses_max` promises broken in a row are too many. REQUIRES: misses_max > 0.
  explicit Liveness(uint32_t misses_max) : misses_max_(misses_max) {}

  // From now on this end rests after `after_ticks` without work. While both rest, it promises
  // `long_ticks`.
  void allow_rest(uint32_t after_ticks, uint32_t long_ticks) {
    rest_after_ticks_ = after_ticks;
    long_ticks_ = long_ticks;
  }

  void on_heard() { heard_ = true; }
  void on_sent() { sent_ = true; }
  void on_work() { idle_ticks_ = 0; }
  // Returns true if the peer needs an answer at once.
  bool on_peer_beat(const Beat& beat);
  // Returns the heartbeat that the caller sends now.
  Beat beat(uint32_t beat_ticks);

  [[nodiscard]] uint32_t idle_ticks() const { return idle_ticks_; }
  // Both ends have promised a long silence, and this one has had no work since.
  [[nodiscard]] bool is_silent() const { return own_.is_long && peer_.is_long && rests(); }

  // `beat_ticks`: what we would promise now. `patience_ticks`: how much longer than usual the peer
  // may be silent, for something large is on its way, and whatever else it says waits behind that.
  Verdict tick(uint32_t beat_ticks = kPeriodTicks, uint32_t patience_ticks = 0);

 private:
  [[nodiscard]] bool rests() const;

  uint32_t misses_max_;
  uint32_t rest_after_ticks_ = 0;
  uint32_t long_ticks_ = 0;  // 0: this end never rests
  Beat peer_{kPeriodTicks};
  Beat own_{kPeriodTicks};
  uint32_t peer_short_ticks_ = kPeriodTicks;
  uint32_t silent_ticks_ = 0;
  uint32_t quiet_ticks_ = 0;
  uint32_t idle_ticks_ = 0;
  bool has_rested_ = false;  // at the last tick
  bool heard_ = true;
  bool sent_ = true;
};

}  // namespace obj::ucx
