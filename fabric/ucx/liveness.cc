// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/liveness.hh"

#include <algorithm>
#include <utility>

namespace obj::ucx {

bool Liveness::on_peer_beat(const Beat& beat) {
  peer_ = beat;
  peer_.ticks = std::max(beat.ticks, kPeriodTicks);
  if (!beat.is_long) peer_short_ticks_ = peer_.ticks;
  return own_.is_long && !beat.rests;
}

Liveness::Beat Liveness::beat(uint32_t beat_ticks) {
  const bool is_long = rests() && peer_.rests;
  return own_ = {is_long ? std::max(long_ticks_, beat_ticks) : beat_ticks, rests(), is_long};
}

Liveness::Verdict Liveness::tick(uint32_t beat_ticks, uint32_t patience_ticks) {
  if (idle_ticks_ < UINT32_MAX) idle_ticks_++;
  const bool has_woken = std::exchange(has_rested_, rests()) && !rests();
  if (has_woken && peer_.is_long) silent_ticks_ = 0;
  silent_ticks_ = heard_ ? 0 : silent_ticks_ + 1;
  quiet_ticks_ = sent_ ? 0 : quiet_ticks_ + 1;
  heard_ = sent_ = false;
  const uint64_t promised_ticks = rests() ? peer_.ticks : peer_short_ticks_;
  if (silent_ticks_ > (misses_max_ * promised_ticks) + patience_ticks) return Verdict::kDead;
  const bool has_news = own_.rests != rests() || own_.is_long != (rests() && peer_.rests);
  const uint32_t due_ticks = own_.is_long ? own_.ticks : std::min(beat_ticks, own_.ticks);
  return has_news || quiet_ticks_ + 1 >= due_ticks ? Verdict::kBeat : Verdict::kFine;
}

// A peer that was dead when the work ended is given up first, also with slow heartbeats.
bool Liveness::rests() const {
  return long_ticks_ > 0 && idle_ticks_ >= rest_after_ticks_ &&
         idle_ticks_ / 2 > uint64_t{misses_max_} * peer_short_ticks_;
}

}  // namespace obj::ucx
