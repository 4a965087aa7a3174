// SPDX-License-Identifier: Apache-2.0
// node/get/read_ahead.hh -- what prefetches brought, until it is read or given up. Pure.
#pragma once

#include <cstdint>
#include <deque>

#include "base/clock.hh"
#include "store/object_store.hh"

namespace obj {

// Threads: the reactor thread.  Lifetime: `store` must outlive it.
class ReadAhead : private ChangeListener {
 public:
  // For so long nobody has read any of it: a program has ended, or skips what it asked for. Long,
  // since a training run may take a minute to warm up.
  static constexpr uint64_t kPatienceNs = 120'000'000'000;

  explicit ReadAhead(ObjectStore& store) : store_(store) { store_.listeners().add(*this); }
  ~ReadAhead() override { store_.listeners().remove(*this); }

  // A copy that is here has a reader who has yet to come. Told already: no effect.
  void add(ObjectRef copy, uint64_t now_ns);
  // Clients read without a word: finds out what they have read. REQUIRES: called at
  // next_deadline_ns(); sooner, it has no effect. True: nobody has read any of it for kPatienceNs.
  bool look(uint64_t now_ns);
  bool is_empty() const { return copies_.empty(); }
  uint64_t next_deadline_ns() const {
    return copies_.empty() ? kForeverNs : looked_at_ns_ + kLookEveryNs;
  }

 private:
  static constexpr uint64_t kLookEveryNs = 10'000'000;
  // Of one look(): the reactor has other things to do.
  static constexpr int kGivenUpMax = 4096;

  struct Copy {
    ObjectRef ref;
    uint64_t added_bytes;  // of all that were added before it, and its own
  };

  void on_gone(const Placement&, Departure) override {}
  void on_relocated(const Placement& from, const Placement& to) override;
  bool is_passed_by(const Copy& copy) const;

  ObjectStore& store_;
  std::deque<Copy> copies_;  // as they came; some may have been read, or be gone
  uint64_t added_bytes_ = 0;
  uint64_t unread_bytes_ = 0;  // when look() or add() was called last
  uint64_t read_at_ns_ = 0;    // when some of it was read, or the first came
  uint64_t looked_at_ns_ = 0;
};

}  // namespace obj
