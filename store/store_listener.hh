// SPDX-License-Identifier: Apache-2.0
// store/store_listener.hh -- seam: who is told what other nodes may find here, and what no longer.
#pragma once

#include <cstdint>
#include <vector>

#include "store/object_ref.hh"

namespace obj {

// Why an object is not here any more.
enum class Departure : uint8_t {
  kEvicted,   // its memory was wanted
  kRemoved,   // it is not wanted
  kAborted,   // it was never sealed
  kWithheld,  // on_sealed() or on_withheld_removed() follows
};

// Threads: called on the reactor thread, inside calls of the store. It must not change the store.
class ChangeListener {
 public:
  virtual ~ChangeListener() = default;

  // A sealed copy became a primary, or a secondary copy.
  virtual void on_role_changed(const Placement& /*placement*/) {}
  // A sealed object, or an unsealed one of which something was shown ready, has left the index:
  // evicted, removed, aborted, or its creator ended. Exactly once for each, before its generation
  // moves on. Removed: a pin added here still keeps its memory (docs/internals/spill.md).
  virtual void on_gone(const Placement& placement, Departure why) = 0;
  // An object with a record in storage is about to be evicted. Clients still find it.
  virtual void on_leaving_for_storage(const Placement& /*placement*/) {}
  // A withheld object is being removed. A pin added here still keeps its memory.
  virtual void on_withheld_removed(ObjectRef /*ref*/) {}
  // A sealed object has another offset and generation. If `to.is_moving`, a second call follows
  // when its bytes have arrived, unless it is removed first.
  virtual void on_relocated(const Placement& /*from*/, const Placement& /*to*/) {}
};

// One that also hears of new objects, which costs each put and pull a call.
class StoreListener : public ChangeListener {
 public:
  // It was sealed just now, or is no longer withheld.
  virtual void on_sealed(const Placement& placement) = 0;
};

// A store's listeners, which it calls in the order in which they were added.
//
// Lifetime: a listener must live until it is removed, or the store is gone.
class StoreListeners {
 public:
  // REQUIRES of all three: the caller is not a listener that is being called.
  void add(ChangeListener& listener) { all_.push_back(&listener); }
  void add(StoreListener& listener) {
    all_.push_back(&listener);
    of_seals_.push_back(&listener);
  }
  void remove(ChangeListener& listener) {
    std::erase(all_, &listener);
    std::erase(of_seals_, &listener);
  }

  const std::vector<ChangeListener*>& all() const { return all_; }
  const std::vector<StoreListener*>& of_seals() const { return of_seals_; }

 private:
  std::vector<ChangeListener*> all_;
  std::vector<StoreListener*> of_seals_;  // are among them
};

}  // namespace obj
