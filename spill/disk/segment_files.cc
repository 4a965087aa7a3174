// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/segment_files.hh"

#include <utility>

#include "base/clock.hh"

namespace obj {
namespace {

constexpr uint64_t kSweepIntervalNs = 3'000'000'000;
constexpr uint32_t kSweepClosesMax = 32;  // each takes a thread

}  // namespace

std::optional<DiskFile> ForeignSegments::find(SegmentNumber segment) const {
  const auto found = open_.find(segment);
  return found == open_.end() ? std::nullopt : std::optional(found->second.file);
}

void ForeignSegments::unpin(SegmentNumber segment) {
  Entry& entry = open_.at(segment);
  entry.readers--;
  entry.was_used = true;
}

void ForeignSegments::step(uint64_t now_ns) {
  if (now_ns < next_deadline_ns()) return;
  next_sweep_ns_ = now_ns + kSweepIntervalNs;
  uint32_t closes = 0;
  for (auto at = open_.begin(); at != open_.end();) {
    Entry& entry = at->second;
    if (std::exchange(entry.was_used, false) || entry.readers > 0 || closes++ >= kSweepClosesMax) {
      ++at;
    } else {
      io_.close_in_background(entry.file);
      at = open_.erase(at);
    }
  }
}

uint64_t ForeignSegments::next_deadline_ns() const {
  return open_.empty() ? kForeverNs : next_sweep_ns_;
}

void ForeignSegments::close_all() {
  for (const auto& [segment, entry] : std::exchange(open_, {})) io_.close_file(entry.file);
}

}  // namespace obj
