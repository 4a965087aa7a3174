// SPDX-License-Identifier: Apache-2.0
// tests/directory/directory_model.hh -- what a directory should say, in the simplest way to say it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "tests/directory/test_directory.hh"

namespace obj::directory {

// No packing, no sweeps, no tenures: a list of copies for each id, and which put is the object.
class DirectoryModel {
 public:
  struct Entry {
    NodeRef node;
    ObjectShape shape;
    Copy copy;
    bool freeing = false;  // it is deleted, or has given way to a newer put
  };

  void hold(const NodeRef& node, const CopyReport& report) {
    Object& object = objects_[report.id];
    const auto own = find(object, node.node);
    if (own != object.copies.end()) {
      const bool same =
          own->copy.slot == report.copy.slot && own->copy.generation == report.copy.generation;
      if (same || (is_shown(object, *own) && own->shape == report.shape)) {
        own->copy = report.copy;
        own->freeing = own->freeing && same;
        return;
      }
      erase(object, own);
    }
    // On its way when its put was freed.
    const bool is_deleted = report.shape.version <= deleted_[report.id];
    const bool freeing = is_deleted || std::ranges::any_of(object.copies, [&](const Entry& other) {
                           return !other.freeing && other.shape.version > report.shape.version;
                         });
    object.copies.push_back({node, report.shape, report.copy, freeing});
    choose(object);
  }

  void remove(NodeId node, const ObjectId& id) {
    Object& object = objects_[id];
    const auto own = find(object, node);
    if (own != object.copies.end()) erase(object, own);
  }

  void kill(NodeId node) {
    for (auto& [id, object] : objects_) {
      // Those that are not shown first: a dead copy does not come forward.
      std::erase_if(object.copies, [&](const Entry& entry) { return entry.node.node == node; });
      choose(object);
    }
  }

  // The nodes that must be ordered to delete it.
  std::set<NodeId> free(const ObjectId& id, Version version) {
    std::set<NodeId> holders;
    deleted_[id] = version;
    for (Entry& entry : objects_[id].copies) {
      if (!entry.freeing) holders.insert(entry.node.node);
      entry.freeing = true;
    }
    return holders;
  }

  std::map<NodeId, Entry> shown(const ObjectId& id) const {
    std::map<NodeId, Entry> result;
    const auto object = objects_.find(id);
    if (object == objects_.end()) return result;
    for (const Entry& entry : object->second.copies) {
      if (is_shown(object->second, entry)) result[entry.node.node] = entry;
    }
    return result;
  }
  bool has_copies(const ObjectId& id) const {
    const auto object = objects_.find(id);
    return object != objects_.end() && !object->second.copies.empty();
  }

 private:
  struct Object {
    std::vector<Entry> copies;  // in the order in which they became known
    uint32_t origin = 0;        // of those that are shown
  };
  using Position = std::vector<Entry>::iterator;

  static Position find(Object& object, NodeId node) {
    return std::ranges::find(object.copies, node, [](const Entry& e) { return e.node.node; });
  }
  static bool is_shown(const Object& object, const Entry& entry) {
    return !entry.freeing && entry.shape.origin == object.origin;
  }
  static void erase(Object& object, Position position) {
    object.copies.erase(position);
    choose(object);
  }
  // The put with the highest version.
  static void choose(Object& object) {
    const auto highest = std::ranges::max_element(object.copies, {}, [](const Entry& entry) {
      return std::pair(!entry.freeing, entry.shape.version);
    });
    if (highest != object.copies.end()) object.origin = highest->shape.origin;
  }

  std::map<ObjectId, Object> objects_;
  std::map<ObjectId, Version> deleted_;
};

// What a subscriber knows from snapshots and changes. Each change must be one.
class ModelReplica {
 public:
  void apply(const LocationChange& change) {
    if (change.first) copies_.clear();
    const NodeId node = change.location.node.node;
    switch (change.kind) {
      case ChangeKind::kAdded:
        // A node's next put is told before the end of its last one.
        if (copies_.contains(node)) {
          EXPECT_NE(copies_[node].shape, change.shape) << "told twice of node " << node;
          EXPECT_FALSE(leaving_.has_value());
          leaving_ = copies_[node];
        }
        copies_[node] = change;
        break;
      case ChangeKind::kChanged:
        ASSERT_TRUE(copies_.contains(node));
        EXPECT_NE(copies_[node].location, change.location) << "a change that is none";
        copies_[node] = change;
        break;
      case ChangeKind::kRemoved:
        if (leaving_ && leaving_->location == change.location && leaving_->shape == change.shape) {
          leaving_.reset();
        } else {
          EXPECT_EQ(copies_.erase(node), 1u);
        }
        break;
      case ChangeKind::kHidden: ADD_FAILURE() << "only a holder is told that"; break;
      case ChangeKind::kNothing: EXPECT_TRUE(copies_.empty()); break;
    }
  }

  void expect_equal(const std::map<NodeId, DirectoryModel::Entry>& expected) const {
    // The end of a copy is not told if the next put lies in its place.
    ASSERT_TRUE(!leaving_ ||
                leaving_->location == copies_.at(leaving_->location.node.node).location);
    leaving_.reset();
    ASSERT_GE(copies_.size(), std::min<size_t>(expected.size(), kCopiesShownMax));
    for (const auto& [node, entry] : expected) {
      if (entry.copy.role == CopyRole::kPrimary) {
        ASSERT_TRUE(copies_.contains(node));
      }
    }
    for (const auto& [node, change] : copies_) {
      ASSERT_TRUE(expected.contains(node));
      const DirectoryModel::Entry& entry = expected.at(node);
      EXPECT_EQ(change.location, (Location{entry.node, entry.copy}));
      EXPECT_EQ(change.shape, entry.shape);
    }
  }

 private:
  std::map<NodeId, LocationChange> copies_;
  mutable std::optional<LocationChange> leaving_;
};

}  // namespace obj::directory
