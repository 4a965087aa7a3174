// SPDX-License-Identifier: Apache-2.0
// node/members/saved_clock.hh -- carries the cluster's version clock over a restart.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/byte_codec.hh"
#include "base/version_clock.hh"
#include "node/base/journal.hh"

namespace obj {

// The cluster may follow the fast clock of a node that is absent after the restart. A delete must
// still be newer than that node's puts. So the journal holds a pair of readings, of this machine's
// clock and of the cluster's, and a start adds the time that has passed since.
//
// Threads: the reactor thread.  Lifetime: `clock` and `journal`, which may be null, must outlive
// it.
class SavedClock {
 public:
  // `machine`: a clock that has observed nothing.
  SavedClock(VersionClock& clock, const VersionClock& machine, Journal* journal)
      : clock_(clock), machine_(machine), journal_(journal) {
    if (journal == nullptr) return;
    for (const JournalEntry& entry : journal->load(JournalTable::kClock)) {
      ByteReader in(entry.value);
      const Version machine_then = in.u64();
      const Version cluster_then = in.u64();
      if (!in.is_complete()) continue;
      const bool is_set_back = machine.now() < machine_then;
      clock.observe(cluster_then + (is_set_back
                                        ? kSaveEveryNs
                                        : std::min(machine.now() - machine_then, kGapMaxNs)));
    }
  }

  void step(uint64_t now_ns) {
    if (journal_ == nullptr) return;
    machine_.advance(now_ns);
    const uint64_t lead_ns = clock_.now() - std::min(clock_.now(), machine_.now());
    if (now_ns < save_ns_ && lead_ns < saved_lead_ns_ + kToleranceNs) return;
    save_ns_ = now_ns + kSaveEveryNs;
    saved_lead_ns_ = lead_ns;
    ByteWriter value;
    journal_->put(JournalTable::kClock, {}, value.u64(machine_.now()).u64(clock_.now()).bytes());
  }

 private:
  static constexpr uint64_t kSaveEveryNs = 60'000'000'000;
  static constexpr uint64_t kToleranceNs = 10'000'000;
  // A longer gap may be a correction of the machine's clock, which the cluster must not follow.
  static constexpr uint64_t kGapMaxNs = 10 * kSaveEveryNs;

  VersionClock& clock_;
  VersionClock machine_;
  Journal* const journal_;
  uint64_t save_ns_ = 0;
  uint64_t saved_lead_ns_ = 0;
};

}  // namespace obj
