// SPDX-License-Identifier: Apache-2.0
#include "node/storage/scrubber.hh"

#include <algorithm>

#include "base/clock.hh"
#include "store/shared/slot.hh"

namespace obj {

uint64_t Scrubber::next_deadline_ns() const {
  const uint64_t all_bytes = spilled_.totals().bytes;
  if (options_.period_ns == 0 || is_reading_ || all_bytes == 0) return kForeverNs;
  const double share = static_cast<double>(last_bytes_) / static_cast<double>(all_bytes);
  const double pause_ns = std::min(share, 1.0) * static_cast<double>(options_.period_ns);
  return last_ns_ + static_cast<uint64_t>(pause_ns);
}

void Scrubber::step(uint64_t now_ns) {
  if (last_ns_ == 0) last_ns_ = now_ns;
  if (now_ns < next_deadline_ns()) return;
  last_ns_ = now_ns;
  if (!scrub_) take_next_record(now_ns);
  if (!scrub_) return;
  const uint64_t payload_bytes =
      transfer_bytes(scrub_->copy.data_bytes, scrub_->copy.metadata_bytes);
  const uint64_t piece_bytes = std::min(kPieceBytes, payload_bytes - scrub_->offset);
  if (piece_bytes < payload_bytes) last_bytes_ = piece_bytes;
  if (!buffer_) buffer_.emplace(kPieceBytes);
  sums_ = {};
  is_reading_ = true;
  ranges_.read({.copy = scrub_->copy,
                .offset = scrub_->offset,
                .destination = buffer_->bytes().first(piece_bytes),
                .prefers_second = scrub_->prefers_second,
                .sums = &sums_,
                .done = [this](const Result<void>& result) { on_read(result); }});
}

// The first pass begins anywhere, or a node that restarts often would never reach the last records.
void Scrubber::take_next_record(uint64_t now_ns) {
  const SpilledObject* next = nullptr;
  cursor_ = spilled_.walk(cursor_.value_or(now_ns % spilled_.totals().objects),
                          [&](const SpilledObject& object) {
                            if (next != nullptr) return false;
                            next = &object;
                            return true;
                          });
  last_bytes_ = next != nullptr ? next->place.size : 0;
  if (next != nullptr && next->place.store < options_.stores) scrub_ = Scrub{.copy = next->copy};
}

void Scrubber::on_read(const Result<void>& result) {
  is_reading_ = false;
  // The tier verifies a payload of one piece itself, and yields no sums for it.
  if (!result || sums_.sums.empty()) return scrub_.reset();
  scrub_->verifier.add(sums_);
  scrub_->offset += kPieceBytes;
  const SpillCopy copy = scrub_->copy;
  if (scrub_->offset < transfer_bytes(copy.data_bytes, copy.metadata_bytes)) return;
  if (scrub_->verifier.verdict() != RecordVerifier::Verdict::kDamaged) return scrub_.reset();
  if (!scrub_->prefers_second) {
    scrub_ = Scrub{.copy = copy, .prefers_second = true};
    return;
  }
  scrub_.reset();
  on_damage_(copy);
}

}  // namespace obj
