// SPDX-License-Identifier: Apache-2.0
// store/reaper.hh -- frees the objects that were deleted, or whose creator has gone.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"

namespace obj {

// Lifetime: both must outlive it.  Threads: the reactor thread.
class Reaper {
 public:
  // One call frees at most so many objects. A step of the core may make several calls.
  static constexpr size_t kFreedMax = 2048;

  Reaper(Inventory& inventory, PinScan& pins) : inventory_(inventory), pins_(pins) {}

  // Frees withdrawn objects that nobody reads, and what end_session() has left. Returns how many.
  // Call it when a client rang after a release, when a session ended, and now and then while
  // has_work().
  uint32_t reap();
  void reap_if_due() {
    if (is_due_) reap();
  }
  // Aborts what the session has not sealed, now or in the next calls of reap(). Returns how many.
  // REQUIRES: Readers no longer shows the session's pin cells.
  uint32_t end_session(SessionId session);
  bool has_ended(SessionId session) const {
    return std::ranges::find(ended_, session) != ended_.end();
  }

  void on_withdrawn() { is_due_ = true; }
  // Whether reap() may free something although no reader has let go.
  bool is_due() const { return is_due_; }
  bool has_work() const { return !inventory_.lists().withdrawn.empty() || !ended_.empty(); }

 private:
  size_t abort_ended();

  Inventory& inventory_;
  PinScan& pins_;
  bool is_due_ = false;
  std::vector<SessionId> ended_;  // that still have unsealed objects
  std::vector<uint32_t> unread_;  // scratch
  std::vector<uint32_t> pinned_;  // of the last call
};

}  // namespace obj
