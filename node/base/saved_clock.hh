// SPDX-License-Identifier: Apache-2.0
// node/base/saved_clock.hh -- carries the version clock and the ages of versions over a restart.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <tuple>

#include "base/version_ages.hh"
#include "base/version_clock.hh"
#include "spill/journal/journal.hh"

namespace obj {

struct MachineClock {
  std::function<uint64_t()> wall_ns;
  std::string boot;  // the monotonic clock runs on while this is the same; empty: unknown
};

// The cluster may follow the fast clock of a node that is absent after the restart. A delete must
// still be newer than that node's puts, and a TTL must keep its remainder. So the journal holds a
// reading of the version clock, and a start adds the time that has passed since. The monotonic
// clock tells that time, and the wall clock only after a reboot.
//
// Threads: the reactor thread.
class SavedClock {
 public:
  // Moves on `clock`, which has observed nothing yet. `journal` must outlive this object.
  void attach(Journal& journal, MachineClock machine, VersionClock& clock);

  // Notes whether the clock has jumped. Call it now and then.
  const VersionAges& read(const VersionClock& clock) {
    record_.ages.read(clock.now(), clock.now_ns());
    return record_.ages;
  }
  // As read(), and writes to the journal if a start would otherwise misjudge the time.
  const VersionAges& save(const VersionClock& clock);
  // Writes in any case, so that no start finds an age below the present one.
  void save_now(const VersionClock& clock) {
    save_ns_ = 0;
    save(clock);
  }

 private:
  struct Record {
    std::string boot;
    VersionAges ages;

    static auto fields(auto& m) { return std::tie(m.boot, m.ages); }
  };

  Journal* journal_ = nullptr;
  MachineClock machine_;
  Record record_;
  uint64_t save_ns_ = 0;
  uint64_t saved_lead_ns_ = 0;  // of the version clock over the monotonic clock
};

}  // namespace obj
