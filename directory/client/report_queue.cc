// SPDX-License-Identifier: Apache-2.0
#include "directory/client/report_queue.hh"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "directory/wire/messages.hh"

namespace obj::directory {

// What is said of a record on shared storage does not replace what is said of the node's own copy,
// so the two have different slots.
void ReportQueue::put(const CopyReport& report) {
  const bool is_record = report.writer != kNoNode;
  uint64_t& ordinal = ordinals_[(hash_(report.id) + (is_record ? 1 : 0)) % kIndexSlots];
  if (ordinal >= taken() && ordinal < put_so_far()) {
    CopyReport& earlier = queue_[ordinal - first_ordinal_];
    if (earlier.id == report.id && earlier.writer == report.writer) {
      earlier = report;
      return;
    }
  }
  ordinal = put_so_far();
  queue_.push_back(report);
}

void ReportQueue::take(size_t count_max) {
  size_t bytes = sizeof(wire::Header);
  for (const CopyReport& report : in_flight_) bytes += wire::wire_bytes(report);
  const size_t end_max = head_ + std::min(count_max, waiting());
  size_t end = head_;
  for (; end < end_max; end++) {
    bytes += wire::wire_bytes(queue_[end]);
    if (bytes > wire::kMessageBytesMax) break;
  }
  if (in_flight_.empty() && head_ == 0 && end == queue_.size()) {
    first_ordinal_ += end;
    return in_flight_.swap(queue_);
  }
  for (; head_ < end; head_++) in_flight_.push_back(std::move(queue_[head_]));
  if (head_ < waiting()) return;
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(head_));
  first_ordinal_ += std::exchange(head_, 0);
}

void ReportQueue::forget_waiting() {
  first_ordinal_ += queue_.size();
  head_ = 0;
  queue_ = std::vector<CopyReport>();
}

void ReportQueue::forget_all() {
  forget_waiting();
  in_flight_.clear();
}

}  // namespace obj::directory
