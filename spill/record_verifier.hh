// SPDX-License-Identifier: Apache-2.0
// spill/record_verifier.hh -- verifies a record that is read in ranges, in any order. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "spill/block_sums.hh"
#include "spill/checksum.hh"
#include "spill/segment_format.hh"
#include "spill/spill_tier.hh"

namespace obj {

constexpr uint64_t pieces_in(uint64_t bytes) { return (bytes + kPieceBytes - 1) / kPieceBytes; }

// Whether `order` keeps the rules of RangeOrder, for a range that is cut at multiples of `unit`.
inline bool is_aligned(const RangeOrder& order, uint64_t unit = kPieceBytes) {
  const uint64_t size_bytes = order.destination.size();
  if (order.is_whole()) return order.offset == 0;
  return order.sums != nullptr && size_bytes > 0 && size_bytes < order.payload_bytes &&
         order.offset <= order.payload_bytes - size_bytes && order.offset % unit == 0 &&
         (order.is_last() || size_bytes % unit == 0);
}

// Whether the read yields the sums of its pieces, for the record's checksum. Otherwise only block
// sums can verify it.
inline bool has_pieces(const RangeOrder& order) { return is_aligned(order) && !order.is_exposed; }

// Whether the `size_bytes` from `at` on of the order's destination fit their block sums. `entries`
// begins with that of the destination's first block. Also sets their pieces in `sums`, if given.
[[nodiscard]] inline bool has_intact_blocks(const RangeOrder& order, uint64_t at,
                                            uint64_t size_bytes, const std::byte* entries,
                                            PieceSums* sums = nullptr) {
  const BlockSums blocks(order.copy, order.payload_bytes, order.place.segment, order.place.offset);
  bool is_intact = true;
  for (const uint64_t end = at + size_bytes; at < end; at += kPieceBytes) {
    const auto piece = order.destination.subspan(at, std::min(kPieceBytes, end - at));
    const uint64_t sum =
        blocks.check(piece, order.offset + at, entries + BlockSums::entry_at(at), is_intact);
    if (sums != nullptr) sums->set(at / kPieceBytes, sum);
  }
  return is_intact;
}

// Its verdict covers every range that was added, also those that were read twice.
class RecordVerifier {
 public:
  enum class Verdict : uint8_t { kIncomplete, kIntact, kDamaged };

  void add(const RangeSums& range) {
    if (sums_.empty()) sums_.resize(range.piece_count);
    if (range.piece_count != sums_.size() || range.first_piece + range.sums.size() > sums_.size()) {
      is_contradicted_ = true;
      return;
    }
    if (range.record_checksum) set(checksum_, *range.record_checksum);
    uint64_t piece = range.first_piece;
    for (const uint64_t sum : range.sums) known_ += set(sums_[piece++], sum) ? 1U : 0U;
    if (known_ == sums_.size() && checksum_ && !is_intact_) {
      is_intact_ = total() == *checksum_;
      is_contradicted_ |= !is_intact_;
    }
  }

  Verdict verdict() const {
    if (is_contradicted_) return Verdict::kDamaged;
    return is_intact_ ? Verdict::kIntact : Verdict::kIncomplete;
  }
  bool is_empty() const { return sums_.empty(); }

  // The offset of a piece's worth of payload that is yet to be read.
  // REQUIRES: kIncomplete, and not empty.
  uint64_t missing_offset(uint64_t payload_bytes) {
    while (hint_ < sums_.size() && sums_[hint_]) hint_++;
    // A segment file sums the payload's tail as one more piece, which comes with the last range.
    return std::min(hint_, (payload_bytes - 1) / kPieceBytes) * kPieceBytes;
  }

 private:
  // Returns true if the value was not known before.
  bool set(std::optional<uint64_t>& known, uint64_t value) {
    const bool is_new = !known;
    is_contradicted_ |= known && *known != value;
    known = value;
    return is_new;
  }
  uint64_t total() const {
    PieceSums all(sums_.size());
    for (size_t piece = 0; piece < sums_.size(); piece++) all.set(piece, *sums_[piece]);
    return all.total();
  }

  std::vector<std::optional<uint64_t>> sums_;
  std::optional<uint64_t> checksum_;
  uint64_t known_ = 0;
  uint64_t hint_ = 0;  // all pieces below it are known
  bool is_intact_ = false;
  bool is_contradicted_ = false;
};

}  // namespace obj
