// SPDX-License-Identifier: Apache-2.0
// base/containers/name_index.hh -- the names of objects, in the order of their bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/attributes.hh"

namespace obj {

// Sorted arrays under a tree. An entry shares the attributes of its object, so no name is copied.
// A name may be in it several times.
//
// Limits: about 16 bytes a name. A change takes O(log n), and moves at most 1 KiB.
class NameIndex {
  using Leaf = std::vector<AttributesRef>;
  // A leaf has the names from its key up to the next key. The first key is empty.
  using Leaves = std::map<std::string, Leaf, std::less<>>;

 public:
  // Finds names in ascending order, most of them without a search. The index may change between
  // two calls.
  //
  // Lifetime: the index must outlive it.
  class Walk {
   public:
    explicit Walk(const NameIndex& index) : index_(&index) {}

    // The least name that is not less than `from`, valid until the index changes. Empty: none.
    // REQUIRES: `from` is not less than in the call before.
    [[nodiscard]] std::string_view first_from(std::string_view from);

   private:
    const NameIndex* index_;
    uint64_t changes_ = UINT64_MAX;  // of the index when the position was found
    Leaves::const_iterator leaf_{};
    size_t at_ = 0;
  };

  NameIndex() { leaves_[""]; }

  // These two ignore attributes without a name.
  void insert(const AttributesRef& attributes);
  // Removes one entry of that name and returns it, if there is one.
  AttributesRef erase(const AttributesRef& attributes);
  // Returns the entry of that name if there is one, and otherwise inserts.
  AttributesRef insert_unless_known(const AttributesRef& attributes);
  // Calls `visit` with each entry from that name on, until it returns false. It must not change the
  // index.
  template <class Visit>
  void visit_from(std::string_view from, Visit&& visit) const {
    for (auto leaf = std::prev(leaves_.upper_bound(from)); leaf != leaves_.end(); ++leaf) {
      const Leaf& names = leaf->second;
      for (auto each = lower_bound(names, from); each != names.end(); ++each) {
        if (!visit(*each)) return;
      }
    }
  }
  [[nodiscard]] bool contains(std::string_view name) const {
    return Walk(*this).first_from(name) == name;
  }

  [[nodiscard]] uint64_t size() const { return size_; }
  // Of all entries together.
  [[nodiscard]] uint64_t name_bytes() const { return name_bytes_; }

 private:
  static constexpr size_t kLeafNamesMax = 128;

  static Leaf::const_iterator lower_bound(const Leaf& names, std::string_view name);
  void insert_at(Leaves::iterator leaf, Leaf::const_iterator place,
                 const AttributesRef& attributes);
  void split(Leaves::iterator leaf);
  void merge_if_sparse(Leaves::iterator leaf);

  Leaves leaves_;
  uint64_t size_ = 0;
  uint64_t name_bytes_ = 0;
  uint64_t changes_ = 0;
};

}  // namespace obj
