// SPDX-License-Identifier: Apache-2.0
#include "base/memory_limit.hh"

#include <algorithm>

#include "base/check.hh"

namespace obj {
namespace {

// The margin is a quarter of the room. It must take the index of a new spill segment.
constexpr uint64_t kMarginBytesMin = uint64_t{8} << 20;
constexpr uint64_t kMarginBytesMax = uint64_t{1} << 30;
// So few objects are not what fills the memory.
constexpr uint64_t kFittedMin = 4096;
// So many more may come above the mark, so that nobody is refused while others drop what they can.
constexpr uint64_t kSlackShare = 16;
constexpr uint64_t kSlackObjectsMax = 1 << 18;
// The next measurement comes before the room can be used up at a byte a nanosecond, or by objects
// with the longest names and their reserve.
constexpr uint64_t kMeasureNsMin = 1'000'000;
constexpr uint64_t kMeasureNsMax = 1'000'000'000;
constexpr uint64_t kBookkeepingBytesMax = 16384;
constexpr uint64_t kMeasureObjectsMin = 256;
constexpr uint64_t kTrimEveryNs = 1'000'000'000;

}  // namespace

MemoryLimit::MemoryLimit(MemoryGauge& gauge, uint64_t limit_bytes, uint64_t fixed_bytes)
    : gauge_(gauge),
      limit_bytes_(limit_bytes),
      fixed_bytes_(fixed_bytes),
      margin_bytes_(std::clamp((limit_bytes - fixed_bytes) / 4, kMarginBytesMin, kMarginBytesMax)) {
  OBJ_CHECK(limit_bytes >= fixed_bytes + kRoomBytesMin);
}

uint64_t MemoryLimit::used_bytes() const {
  return fixed_bytes_ + gauge_.private_bytes() + reserved_bytes_.load(std::memory_order_relaxed);
}

void Headroom::measure(uint64_t objects, uint64_t now_ns) {
  const uint64_t mark = limit_->mark_bytes();
  uint64_t used = limit_->used_bytes();
  if (used > mark && now_ns >= trim_at_ns_) {
    trim_at_ns_ = now_ns + kTrimEveryNs;
    limit_->trim();
    used = limit_->used_bytes();
  }
  const uint64_t room = mark - std::min(used, mark);
  due_ns_ = now_ns + std::clamp(room, kMeasureNsMin, kMeasureNsMax);
  due_objects_ = objects + std::max(room / kBookkeepingBytesMax, kMeasureObjectsMin);
  if (used <= mark) {
    fitted_ = 0;
    high_from_ = full_from_ = UINT64_MAX;
    return;
  }
  if (fitted_ == 0) fitted_ = std::max(objects, kFittedMin);
  const uint64_t ceiling = limit_->ceiling_bytes();
  high_from_ = fitted_ * (ceiling - std::min(used, ceiling)) / (ceiling - mark);
  // It does not fall before the ceiling, so that each object that goes makes room for another.
  full_from_ = used >= ceiling ? 0 : fitted_ + std::min(fitted_ / kSlackShare, kSlackObjectsMax);
}

}  // namespace obj
