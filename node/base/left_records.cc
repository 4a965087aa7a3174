// SPDX-License-Identifier: Apache-2.0
#include "node/base/left_records.hh"

#include "node/base/location_reporter.hh"

namespace obj {
namespace {

// There may be more than the client keeps.
constexpr size_t kAtOnce = 1000;
// How often it looks whether the directories take more.
constexpr uint64_t kLeftRecordsLookNs = 100'000'000;

}  // namespace

void LeftRecords::on_found(const std::vector<LeftRecord>& records) {
  found_.insert(found_.end(), records.begin(), records.end());
  timer_.wake();
}

size_t LeftRecords::take(std::span<directory::CopyReport> chunk) {
  size_t count = 0;
  for (; count < chunk.size() && !found_.empty(); found_.pop_back()) {
    const auto& [copy, place] = found_.back();
    chunk[count++] = directory::stored(copy.id, shape_of(copy), copy_of(place), place.writer());
  }
  return count;
}

void LeftRecords::report(uint64_t now_ns) {
  for (size_t said = 0; said < kAtOnce && !found_.empty() && directory_.may_report_much(); said++) {
    const auto& [copy, place] = found_.back();
    directory_.report_stored(copy.id, shape_of(copy), copy_of(place), place.writer());
    found_.pop_back();
  }
  if (found_.empty()) return;
  timer_.watch();
  timer_.fire_by(directory_.may_report_much() ? 0 : now_ns + kLeftRecordsLookNs);
}

}  // namespace obj
