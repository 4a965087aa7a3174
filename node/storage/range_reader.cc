// SPDX-License-Identifier: Apache-2.0
#include "node/storage/range_reader.hh"

#include <cerrno>

#include "spill/segment_format.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

constexpr Error kRecordRemoved{ErrorCode::kStale, 0, "the record was removed"};

uint64_t payload_bytes_of(const SpillCopy& copy) {
  return transfer_bytes(copy.data_bytes, copy.metadata_bytes);
}

}  // namespace

void RangeReader::read(RangeRead read) {
  unposted_.push_back(next_cookie_);
  reads_.emplace(next_cookie_++, Read{std::move(read)});
}

void RangeReader::step() {
  std::vector<RangeOrder> orders;
  for (const SpillCookie cookie : std::exchange(unposted_, {})) {
    Read& read = reads_.at(cookie);
    const SpilledObject* const record = record_of(read);
    const RangeRead& what = read.what;
    if (record == nullptr && !what.foreign_place) {
      end(cookie, std::unexpected(kRecordRemoved));
      continue;
    }
    read.place = what.foreign_place ? *what.foreign_place : record->place;
    orders.push_back({{cookie, read.place, what.copy, what.destination},
                      payload_bytes_of(what.copy),
                      what.offset,
                      what.prefers_second,
                      what.sums,
                      what.is_exposed});
  }
  if (!orders.empty()) tier_.read_ranges(orders);
}

void RangeReader::on_read(SpillCookie cookie, const Result<void>& result) {
  Read& read = reads_.at(cookie);
  // Only its writer knows whether a foreign record was moved or is lost.
  if (read.what.foreign_place) return end(cookie, result);
  if (result) {
    const RangeRead& what = read.what;
    const bool is_last = what.offset + what.destination.size() == payload_bytes_of(what.copy);
    if (is_last && what.offset % kPieceBytes == 0) on_outcome_(what.copy, result);
    return end(cookie, result);
  }
  const SpilledObject* const record = record_of(read);
  if (record == nullptr) return end(cookie, std::unexpected(kRecordRemoved));
  Error error = result.error();
  const bool may_pass = error.system_errno == EIO && !std::exchange(read.is_repeated, true);
  if (may_pass || record->place != read.place) return unposted_.push_back(cookie);
  // The fault may lie in memory that another process controls.
  if (!read.what.is_exposed) on_outcome_(read.what.copy, result);
  if (error.code == ErrorCode::kNotFound) error.code = ErrorCode::kInvalid;
  end(cookie, std::unexpected(error));
}

const SpilledObject* RangeReader::record_of(const Read& read) const {
  const SpilledObject* const record = spilled_.find(read.what.copy.id);
  return record != nullptr && is_same_put(record->copy, read.what.copy) ? record : nullptr;
}

void RangeReader::end(SpillCookie cookie, const Result<void>& result) {
  reads_.extract(cookie).mapped().what.done(result);
}

}  // namespace obj
