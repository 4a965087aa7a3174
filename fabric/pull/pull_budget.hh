// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_budget.hh -- how much of the node's memory the running bundles take. Pure.
#pragma once

#include <cstdint>
#include <utility>

#include "fabric/pull/bundle.hh"

namespace obj {

// An object counts while an active bundle wants it, whether it has arrived (it is pinned then) or
// not, and on until its pull has given the memory back. Each counts once, however many want it.
// Controlled bundles do not count.
class PullBudget {
 public:
  // limit_bytes: what pulls may hold in all just now: the arena less everything that others hold,
  // pinned by pulls as well or not. capacity_bytes: the most that can ever be had; 0: not known.
  void set(uint64_t limit_bytes, uint64_t capacity_bytes);

  // Whether the limit also holds for a bundle that would run alone.
  void set_strict(bool is_strict) { changed_ |= std::exchange(is_strict_, is_strict) != is_strict; }
  bool is_strict() const { return is_strict_; }

  // What prefetches brought and nobody has read yet. Others hold none of it, so it is not taken off
  // the limit; but prefetches leave room for it, within the `room_bytes` that copies have.
  void set_unread(uint64_t unread_bytes, uint64_t room_bytes);

  // Counts the object anew, after anything about it changed.
  void update(WantedObject& object) {
    const std::optional<PullClass> active = object.budget_class();
    const uint64_t weight = object.weight_bytes();
    const bool drains = object.charged_bytes > 0 && (object.pull != kNoPull || object.sealing);
    const uint64_t charge = active || drains ? weight : 0;
    const bool is_same = charge == object.charged_bytes && weight == object.weighed_bytes &&
                         active == object.charged_class;
    if (!is_same) recharge(object, active, charge);
  }

  // What would be added to active_bytes() if the bundle started ...
  uint64_t need(const Bundle& bundle) const { return needs(bundle).added_bytes; }
  // ... and how much of that is draining now, so that held_bytes() would not grow by it.
  uint64_t draining_of(const Bundle& bundle) const { return needs(bundle).draining_bytes; }
  // The same if no bundle of a less urgent class than its own were active.
  uint64_t need_beside_urgent(const Bundle& bundle) const {
    return needs(bundle).beside_urgent_bytes;
  }

  uint64_t limit_bytes() const { return limit_bytes_; }
  uint64_t capacity_bytes() const { return capacity_bytes_; }
  uint64_t unread_bytes() const { return unread_bytes_; }
  uint64_t copies_room_bytes() const { return copies_room_bytes_; }
  // Of objects that active bundles of this class or a more urgent one want.
  uint64_t active_bytes(PullClass least = PullClass::kPrefetch) const;
  // Of objects that nobody active wants, but whose reads are not over.
  uint64_t draining_bytes() const { return draining_bytes_; }
  uint64_t held_bytes() const { return active_bytes() + draining_bytes_; }

  // Whether something else may fit, or no longer fit, than when this was asked last.
  bool take_changed() { return std::exchange(changed_, false); }
  bool has_changed() const { return changed_; }

 private:
  static const BundleNeeds& needs(const Bundle& bundle);
  void recharge(WantedObject& object, std::optional<PullClass> active, uint64_t charge);
  uint64_t& account(const WantedObject& object);

  uint64_t limit_bytes_ = 0;
  uint64_t capacity_bytes_ = 0;
  uint64_t unread_bytes_ = 0;
  uint64_t copies_room_bytes_ = UINT64_MAX;
  PerClass<uint64_t> active_bytes_;  // by the object's most urgent active class
  uint64_t draining_bytes_ = 0;
  bool is_strict_ = false;
  bool changed_ = false;
};

}  // namespace obj
