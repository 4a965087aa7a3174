// SPDX-License-Identifier: Apache-2.0
// node/serve/record_passes.hh -- verifies large records while they are sent to other nodes. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "base/clock.hh"
#include "spill/record_verifier.hh"

namespace obj {

// A pass collects the sums of all ranges of one record that were sent under its number, to any
// reader. A reader may believe its bytes only if that same pass turns out intact. Numbers are never
// used twice, so forgetting a pass is safe: its readers read again.
//
// Limits: one pass for each record that was asked for in the last two minutes.
class RecordPasses {
 public:
  struct Pass {
    uint64_t number = 0;
    bool is_second = false;  // the first pass failed, so this one prefers the second copy
    RecordVerifier verifier{};
    uint64_t expires_ns = 0;

    bool is_damaged() const { return verifier.verdict() == RecordVerifier::Verdict::kDamaged; }
  };

  // The record's current pass, which is begun if there is none.
  Pass& current(const SpillCopy& copy, uint64_t now_ns) {
    Pass& pass = passes_[{copy.id, copy.origin}];
    if (now_ns >= pass.expires_ns) pass = {.number = ++last_number_};
    if (!pass.is_damaged()) pass.expires_ns = now_ns + kIdleNs;
    return pass;
  }
  void forget(const SpillCopy& copy) { passes_.erase({copy.id, copy.origin}); }

  // A range is sent under pass `number`. True: this shows that the record is damaged.
  bool add(const SpillCopy& copy, uint64_t number, const RangeSums& sums, uint64_t now_ns) {
    Pass& pass = current(copy, now_ns);
    if (pass.number != number || pass.is_damaged()) return false;
    // Block sums have verified these bytes, so the pass need not begin for them.
    if (sums.blocks == RangeSums::Blocks::kIntact && pass.verifier.is_empty()) return false;
    pass.verifier.add(sums);
    if (!pass.is_damaged()) return false;
    if (pass.is_second) {
      pass.expires_ns = now_ns + kDamagedNs;
      return true;
    }
    pass = {.number = ++last_number_, .is_second = true, .expires_ns = now_ns + kIdleNs};
    return false;
  }

  void step(uint64_t now_ns) {
    if (now_ns < sweep_at_ns_) return;
    sweep_at_ns_ = now_ns + kIdleNs;
    std::erase_if(passes_, [&](const auto& entry) { return now_ns >= entry.second.expires_ns; });
  }
  uint64_t next_deadline_ns() const { return passes_.empty() ? kForeverNs : sweep_at_ns_; }

 private:
  static constexpr uint64_t kIdleNs = 60'000'000'000;
  // After that a damaged record is read again, because the error may have been in the transfer.
  static constexpr uint64_t kDamagedNs = 10'000'000'000;

  std::map<std::pair<ObjectId, uint32_t>, Pass> passes_;
  uint64_t last_number_ = 0;
  uint64_t sweep_at_ns_ = 0;
};

}  // namespace obj
