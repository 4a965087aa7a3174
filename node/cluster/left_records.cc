// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/left_records.hh"

#include "base/clock.hh"
#include "node/cluster/locations.hh"

namespace obj {
namespace {

// There may be more than the client keeps.
constexpr size_t kAtOnce = 1000;
constexpr size_t kRemovedMax = 1 << 16;
// Longer than a directory takes to notice a death and a node to list what it has.
constexpr uint64_t kAgainNs = 10'000'000'000;

}  // namespace

void LeftRecords::on_found(const std::vector<LeftRecord>& records) {
  found_.insert(found_.end(), records.begin(), records.end());
}

void LeftRecords::on_removed(const LeftRecord& record, uint64_t now_ns) {
  const Removed removed{record.copy.id, record.place.writer(), now_ns + kAgainNs};
  directory_.withdraw_stored(removed.id, removed.writer);
  if (removed_.size() == kRemovedMax) removed_.pop_front();
  removed_.push_back(removed);
}

void LeftRecords::step(uint64_t now_ns) {
  for (size_t said = 0; said < kAtOnce && directory_.may_report_much(); said++) {
    if (!found_.empty()) {
      const auto& [copy, place] = found_.back();
      directory_.report_stored(copy.id, shape_of(copy), copy_of(place), place.writer());
      found_.pop_back();
    } else if (!removed_.empty() && removed_.front().again_ns <= now_ns) {
      directory_.withdraw_stored(removed_.front().id, removed_.front().writer);
      removed_.pop_front();
    } else {
      return;
    }
  }
}

uint64_t LeftRecords::next_step_ns() const {
  if (!directory_.may_report_much()) return kForeverNs;
  if (!found_.empty()) return 0;
  return removed_.empty() ? kForeverNs : removed_.front().again_ns;
}

}  // namespace obj
