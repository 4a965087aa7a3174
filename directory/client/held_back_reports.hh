// SPDX-License-Identifier: Apache-2.0
// directory/client/held_back_reports.hh -- what a node put under ids whose delete is still under
// way.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"
#include "directory/location.hh"

namespace obj::directory {

// A client may delete an object and put its successor without waiting for the first. The directory
// frees all copies that it knows of until it answers, so it must not know of the new one yet.
//
// Threads: the reactor thread.
class HeldBackReports {
 public:
  // `hash_seed`: random; ids are the users' choice.
  explicit HeldBackReports(uint64_t hash_seed) : by_id_(16, SeededIdHash{hash_seed}) {}

  bool empty() const { return by_id_.empty(); }
  // The last state counts, of the node's own copy and of its record on shared storage.
  // REQUIRES: report.kind is kHeld.
  void put(const CopyReport& report) {
    forget(report);
    by_id_[report.id].push_back(report);
  }
  // What `report` says, or that it is gone, replaces what is held back.
  void forget(const CopyReport& report) {
    const auto held = by_id_.find(report.id);
    if (held == by_id_.end()) return;
    std::erase_if(held->second, [&](const CopyReport& old) { return old.writer == report.writer; });
    if (held->second.empty()) by_id_.erase(held);
  }
  // The delete of `id` has ended.
  void release(const ObjectId& id) {
    if (by_id_.contains(id)) released_.push_back(id);
  }
  // Takes out what was released, but for ids that are deleted again by now: is_deleted(id). Called
  // all the time, while very many may be held back: it looks at no others.
  template <class IsDeleted>
  std::vector<CopyReport> take(IsDeleted&& is_deleted) {
    std::vector<CopyReport> reports;
    for (const ObjectId& id : std::exchange(released_, {})) {
      if (is_deleted(id)) continue;
      const auto held = by_id_.extract(id);
      if (held.empty()) continue;
      reports.insert(reports.end(), held.mapped().begin(), held.mapped().end());
    }
    return reports;
  }

 private:
  std::unordered_map<ObjectId, std::vector<CopyReport>, SeededIdHash> by_id_;
  std::vector<ObjectId> released_;
};

}  // namespace obj::directory
