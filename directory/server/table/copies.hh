// SPDX-License-Identifier: Apache-2.0
// directory/server/table/copies.hh -- the copies of one object, and which of them are shown.
//
// The first copy decides what the object is: its shape is the record's. Shown are the copies of the
// same origin that are not being freed, unless the first one is held back. When the first copy
// goes, the next one of its put takes its place; or else one of the put that outranks the others;
// or else one that is being freed, and then nothing is shown.
#pragma once

#include <cstdint>

#include "base/containers/slab.hh"
#include "directory/server/table/object_record.hh"

namespace obj::directory {

// Which of two puts of one id is the object, in every directory: the one that was granted last.
inline bool outranks(const ObjectShape& put, const ObjectShape& other) {
  return put.version == other.version ? put.origin < other.origin : put.version > other.version;
}

// `older` is about to be removed for `put`.
inline bool replaces(const ObjectShape& put, Version older) {
  return put.attributes.is_replacing() && older < put.version;
}

// Threads: the reactor thread.
class Copies {
 public:
  // Where a copy is: in the record itself, or a MoreCopy's number. Valid until erase() or add().
  struct Position {
    bool found = false;
    uint32_t more = 0;
  };

  // Calls visit(CopyEntry&, shape) for each copy. `visit` must not add or erase.
  template <class Visit>
  void for_each(ObjectRecord& record, Visit&& visit) {
    if (!record.has_copies()) return;
    visit(record.first, record.shape());
    for (uint32_t at = record.more; at != 0; at = more_[at].next) {
      visit(more_[at].entry, more_[at].shape);
    }
  }
  // The same for the copies that are shown.
  template <class Visit>
  void for_each_shown(ObjectRecord& record, Visit&& visit) {
    if (!shows_any(record)) return;
    visit(record.first);
    for (uint32_t at = record.more; at != 0; at = more_[at].next) {
      if (is_shown(record, more_[at])) visit(more_[at].entry);
    }
  }

  // The first copy for which wanted(CopyEntry) is true.
  template <class Wanted>
  Position find(const ObjectRecord& record, Wanted&& wanted) const {
    return find_at(record, [&](Position position) { return wanted(entry(record, position)); });
  }
  // The same with wanted(Position).
  template <class Wanted>
  Position find_at(const ObjectRecord& record, Wanted&& wanted) const {
    if (!record.has_copies()) return {};
    if (wanted(Position{true, 0})) return {true, 0};
    for (uint32_t at = record.more; at != 0; at = more_[at].next) {
      if (wanted(Position{true, at})) return {true, at};
    }
    return {};
  }

  CopyEntry& entry(ObjectRecord& record, Position position) {
    return position.more == 0 ? record.first : more_[position.more].entry;
  }
  const CopyEntry& entry(const ObjectRecord& record, Position position) const {
    return position.more == 0 ? record.first : more_[position.more].entry;
  }
  ObjectShape shape(const ObjectRecord& record, Position position) const {
    return position.more == 0 ? record.shape() : more_[position.more].shape;
  }
  bool is_shown(const ObjectRecord& record, Position position) const {
    return shows_any(record) && (position.more == 0 || is_shown(record, more_[position.more]));
  }
  static bool shows_any(const ObjectRecord& record) {
    constexpr uint64_t kHidden = CopyEntry::kFreeing | CopyEntry::kHeldBack;
    return record.has_copies() && (record.first.generation_and_flags & kHidden) == 0;
  }

  // As the last one; or as the first, if there is none or that one is being freed.
  Position add(ObjectRecord& record, const CopyEntry& entry, const ObjectShape& shape);
  // Adds a copy of the first one's put behind it, without a walk. REQUIRES: there is a first one.
  void add_second(ObjectRecord& record, const CopyEntry& entry) {
    const uint32_t number = more_.allocate();
    more_[number] = {record.more, 0, record.shape(), entry};
    record.more = number;
  }
  // If another put comes forward, it is held back.
  void erase(ObjectRecord& record, Position position);
  // The first copy has been marked as being freed: another put, if there is one, comes forward.
  void replace_freed_first(ObjectRecord& record);

  // A copy of the put that outranks the others; the first one if that is such a copy. Copies that
  // are being freed do not count.
  Position best(const ObjectRecord& record) const;
  void bring_forward(ObjectRecord& record, Position position);
  static void hold_back(ObjectRecord& record, bool is_held_back) {
    record.first.generation_and_flags &= ~CopyEntry::kHeldBack;
    if (is_held_back) record.first.generation_and_flags |= CopyEntry::kHeldBack;
  }

  uint64_t bytes() const { return more_.bytes(); }

 private:
  static bool is_shown(const ObjectRecord& record, const MoreCopy& copy) {
    return copy.shape.origin == record.origin && !copy.entry.freeing();
  }
  uint32_t successor(const ObjectRecord& record) const;
  void unlink(ObjectRecord& record, uint32_t number);

  Slab<MoreCopy, 1024> more_;
};

}  // namespace obj::directory
