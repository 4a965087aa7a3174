// SPDX-License-Identifier: Apache-2.0
// store/version_floors.hh -- keeps a get from returning an older put than a lookup has shown. See
// "Versions" in docs/internals/replace.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <utility>

#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj {

// The floor of an id is the highest version of a replace that a lookup on this node has returned.
//
// Threads: the reactor thread.
// Limits:  a floor lasts until at least kIdsMin other ids have been raised.
class VersionFloors {
 public:
  static constexpr size_t kIdsMin = 65'536;
  // It must find out whether the put of that floor still stands, and may call lower() later.
  using OnRefused = std::function<void(const ObjectId& id, Version floor)>;

  void set_on_refused(OnRefused on_refused) { on_refused_ = std::move(on_refused); }

  void raise(const ObjectId& id, Version version) {
    if (recent_.size() >= kIdsMin) older_ = std::exchange(recent_, {});
    recent_.insert(older_.extract(id));
    Floor& floor = recent_[id];
    if (version == floor.version) return;
    floor.before = std::max(floor.before, std::min(floor.version, version));
    floor.version = std::max(floor.version, version);
  }
  // The leader has said that the object has version `to`. It was asked when the floor was `from`.
  void lower(const ObjectId& id, Version from, Version to) {
    Floor* const floor = find(id);
    if (floor != nullptr && floor->version == from && to < from) *floor = {to, to};
  }
  // The replace with this version has failed.
  void undo(const ObjectId& id, Version version) {
    if (const Floor* const floor = find(id)) lower(id, version, floor->before);
  }

  // True: the put must not become readable on this node yet.
  bool refuses(const ObjectId& id, Version version) {
    const Floor* const floor = recent_.empty() ? nullptr : find(id);
    if (floor == nullptr || version >= floor->version) return false;
    if (on_refused_) on_refused_(id, floor->version);
    return true;
  }

 private:
  struct Floor {
    Version version = 0;
    Version before = 0;  // the next lower one that was returned
  };

  Floor* find(const ObjectId& id) {
    for (auto* const floors : {&recent_, &older_}) {
      if (const auto found = floors->find(id); found != floors->end()) return &found->second;
    }
    return nullptr;
  }

  std::map<ObjectId, Floor> recent_;  // empty only if older_ is
  std::map<ObjectId, Floor> older_;
  OnRefused on_refused_;
};

}  // namespace obj
