// SPDX-License-Identifier: Apache-2.0
// node/serve/record_verdicts.hh -- what is known of records that only their whole checksum can
// verify: those that have no block sums, and those that differ from them. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "node/serve/record_window.hh"
#include "spill/record_verifier.hh"

namespace obj {

// An entry keeps the sums of the record's pieces, so it also verifies a piece that is read again.
// Forgetting one is safe: the record is then read whole once more.
//
// Limits: one entry for each such record that was read in the last two minutes.
class RecordVerdicts {
 public:
  using From = RecordWindow::Range::From;
  using Verdict = RecordVerifier::Verdict;

  struct Entry {
    From from = From::kRecord;  // the copy that `verifier` is about
    RecordVerifier verifier{};
    uint64_t expires_ns = 0;
  };

  // Null: nothing is known. It keeps the entry for longer, unless the record is damaged.
  Entry* use(const SpillCopy& copy, uint64_t now_ns) {
    const auto found = entries_.find({copy.id, copy.origin});
    if (found == entries_.end() || now_ns >= found->second.expires_ns) return nullptr;
    Entry& entry = found->second;
    if (entry.verifier.verdict() != Verdict::kDamaged) entry.expires_ns = now_ns + kIdleNs;
    return &entry;
  }

  // Pieces were read. If they show that the first copy is damaged, the entry turns to the second.
  // True: they show that both are.
  bool add(const SpillCopy& copy, From from, const RangeSums& sums, uint64_t now_ns) {
    Entry& entry = entries_[{copy.id, copy.origin}];
    if (use(copy, now_ns) == nullptr) entry = {.expires_ns = now_ns + kIdleNs};
    if (entry.verifier.verdict() == Verdict::kDamaged) return false;
    if (from == entry.from) entry.verifier.add(sums);
    if (entry.verifier.verdict() != Verdict::kDamaged) return false;
    if (std::exchange(entry.from, From::kSecondCopy) == From::kRecord) {
      entry.verifier = {};
      return false;
    }
    entry.expires_ns = now_ns + kDamagedNs;
    return true;
  }

  void step(uint64_t now_ns) {
    if (now_ns < sweep_at_ns_) return;
    sweep_at_ns_ = now_ns + kIdleNs;
    std::erase_if(entries_, [&](const auto& entry) { return now_ns >= entry.second.expires_ns; });
  }
  uint64_t next_deadline_ns() const { return entries_.empty() ? kForeverNs : sweep_at_ns_; }

 private:
  static constexpr uint64_t kIdleNs = 60'000'000'000;
  // After that a damaged record is read again, because the error may have been in the transfer.
  static constexpr uint64_t kDamagedNs = 10'000'000'000;

  std::map<std::pair<ObjectId, uint32_t>, Entry> entries_;
  uint64_t sweep_at_ns_ = 0;
};

}  // namespace obj
