// SPDX-License-Identifier: Apache-2.0
// directory/server/table/spare_copies.hh -- the secondary copies of a widely read object that its
// record does not list. See "Spare copies" in docs/internals/directory.md.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "directory/location.hh"
#include "directory/server/table/object_record.hh"

namespace obj::directory {

// All spare copies of a record are of the put that it shows. No call takes longer for many of them.
//
// Threads: the reactor thread.
class SpareCopies {
 public:
  struct Spare {
    NodeId node;
    CopyEntry entry;
  };

  explicit SpareCopies(uint64_t seed) : objects_(0, SeededIdHash{seed}) {}

  // In no order. The span is valid until add() or take().
  std::span<const Spare> of(const ObjectRecord& record) const {
    if (record.more == 0 || objects_.empty()) return {};
    const auto found = objects_.find(record.id);
    return found == objects_.end() ? std::span<const Spare>() : found->second.copies;
  }

  // REQUIRES: the node has no spare copy of it, and the record lists several copies.
  void add(const ObjectRecord& record, const Spare& spare) {
    Object& object = objects_[record.id];
    object.places[spare.node] = object.copies.size();
    object.copies.push_back(spare);
    count_++;
  }

  // Removes the node's copy, if it has one. The last copy of of() takes its place.
  std::optional<CopyEntry> take(const ObjectRecord& record, NodeId node) {
    if (of(record).empty()) return std::nullopt;
    auto& [copies, places] = objects_.at(record.id);
    const auto place = places.find(node);
    if (place == places.end()) return std::nullopt;
    const CopyEntry entry = copies[place->second].entry;
    copies[place->second] = copies.back();
    places.at(copies.back().node) = place->second;
    copies.pop_back();
    places.erase(place);
    if (copies.empty()) objects_.erase(record.id);
    count_--;
    return entry;
  }

  // An estimate.
  uint64_t bytes() const { return count_ * 2 * sizeof(Spare); }

 private:
  struct Object {
    std::vector<Spare> copies;
    std::unordered_map<NodeId, size_t> places;  // in `copies`
  };

  std::unordered_map<ObjectId, Object, SeededIdHash> objects_;
  uint64_t count_ = 0;
};

}  // namespace obj::directory
