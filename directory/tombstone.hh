// SPDX-License-Identifier: Apache-2.0
// directory/tombstone.hh -- what a delete leaves behind. See docs/internals/deletes.md.
#pragma once

#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj::directory {

// Removes every copy of `id` that it covers, wherever and whenever that copy shows up.
struct Tombstone {
  ObjectId id;
  Version version = 0;
  // A put that the deleting node made without waiting for the delete. 0: none.
  Version spared = 0;

  bool covers(Version put) const { return put <= version && (spared == 0 || put != spared); }

  // Afterwards it covers what either covered. True: it has changed. REQUIRES: the same id.
  bool merge(const Tombstone& other) {
    const Tombstone before = *this;
    if (other.version > version) *this = other;
    if (before.covers(spared) || other.covers(spared) || spared > version) spared = 0;
    return *this != before;
  }

  friend bool operator==(const Tombstone&, const Tombstone&) = default;
};

}  // namespace obj::directory
