// SPDX-License-Identifier: Apache-2.0
#include "directory/client/report_queue.hh"

#include "directory/wire/messages.hh"

namespace obj::directory {

void ReportQueue::put(const CopyReport& report) {
  const auto [known, is_new] =
      ordinals_of(report).try_emplace(report.id, first_ordinal_ + waiting_.size());
  if (is_new)
    waiting_.push_back(report);
  else
    waiting_[known->second - first_ordinal_] = report;
}

void ReportQueue::take(size_t count_max) {
  size_t bytes = sizeof(wire::Header);
  for (const CopyReport& report : in_flight_) bytes += wire::wire_bytes(report);
  for (; count_max > 0 && !waiting_.empty(); count_max--) {
    bytes += wire::wire_bytes(waiting_.front());
    if (bytes > wire::kMessageBytesMax) return;
    in_flight_.push_back(waiting_.front());
    ordinals_of(waiting_.front()).erase(waiting_.front().id);
    waiting_.pop_front();
    first_ordinal_++;
  }
}

void ReportQueue::forget_waiting() {
  first_ordinal_ += waiting_.size();
  waiting_.clear();
  copies_.clear();
  records_.clear();
}

void ReportQueue::forget_all() {
  forget_waiting();
  in_flight_.clear();
}

}  // namespace obj::directory
