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
// It also keeps back this node's own put while the leader shows another one.
//
// Threads: the reactor thread.
// Limits:  a floor lasts until at least kIdsMin other ids have been raised.
class VersionFloors {
 public:
  static constexpr size_t kIdsMin = 65'536;
  // It must find out which put the leader shows, and call on_shown() later.
  using OnRefused = std::function<void(const ObjectId& id, Version floor)>;

  void set_on_refused(OnRefused on_refused) { on_refused_ = std::move(on_refused); }

  void raise(const ObjectId& id, Version version) {
    Floor& floor = make_recent(id);
    floor.version = std::max(floor.version, version);
  }
  void hide(const ObjectId& id, Version own) { make_recent(id).hidden = own; }
  // The object has version `shown`, or none if that is 0. The leader was asked when the floor was
  // `from`. A floor falls only if its put is gone with all its holders.
  void on_shown(const ObjectId& id, Version from, Version shown) {
    Floor* const floor = find(id);
    if (floor == nullptr) return;
    if (floor->version == from) floor->version = std::min(from, shown);
    if (shown == 0 || shown == floor->hidden) floor->hidden = 0;
  }
  void show_hidden() {
    for (auto* const floors : {&recent_, &older_}) {
      for (auto& [id, floor] : *floors) floor.hidden = 0;
    }
  }

  // True: the put must not become readable on this node yet.
  bool refuses(const ObjectId& id, Version version) {
    const Floor* const floor = recent_.empty() ? nullptr : find(id);
    if (floor == nullptr || (version >= floor->version && version != floor->hidden)) return false;
    if (on_refused_) on_refused_(id, floor->version);
    return true;
  }

 private:
  struct Floor {
    Version version = 0;
    Version hidden = 0;
  };

  Floor& make_recent(const ObjectId& id) {
    if (recent_.size() >= kIdsMin) older_ = std::exchange(recent_, {});
    recent_.insert(older_.extract(id));
    return recent_[id];
  }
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
