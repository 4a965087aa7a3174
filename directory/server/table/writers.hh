// SPDX-License-Identifier: Apache-2.0
// directory/server/table/writers.hh -- the tenures of records on shared storage, by who wrote them.
//
// They outlive their writer. Only its next whole inventory ends them: what that does not name is
// gone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "directory/server/table/tenures.hh"

namespace obj::directory {

// Threads: the reactor thread.  Limits: one entry for each writer of a record that is known.
class Writers {
 public:
  explicit Writers(Tenures& tenures) : tenures_(tenures) {}

  // Where a record of `writer` that is reported now belongs.
  TenureNumber tenure(NodeId writer) {
    TenureNumber& current = writers_[writer].current;
    if (current == kNoTenure) current = tenures_.open({writer, 0});
    return current;
  }

  // What is named from now on is told apart from what was known.
  void begin_inventory(NodeId writer) {
    const auto found = writers_.find(writer);
    if (found == writers_.end()) return;
    const TenureNumber before = std::exchange(found->second.current, kNoTenure);
    if (before != kNoTenure) found->second.earlier.push_back(before);
    // An inventory that does not come to its end leaves one behind: those without records go.
    std::erase_if(found->second.earlier, [this](TenureNumber tenure) {
      if (tenures_.copies(tenure) > 0) return false;
      tenures_.retire(tenure);
      return true;
    });
  }
  // The tenures that are over: to be retired.
  std::vector<TenureNumber> end_inventory(NodeId writer) {
    const auto found = writers_.find(writer);
    if (found == writers_.end()) return {};
    std::vector<TenureNumber> over = std::exchange(found->second.earlier, {});
    if (found->second.current == kNoTenure) writers_.erase(found);
    return over;
  }

  // Whether a record is to be deleted and was not yet.
  bool owes_frees(NodeId writer) const {
    const auto found = writers_.find(writer);
    if (found == writers_.end()) return false;
    const auto owes = [this](TenureNumber tenure) { return tenures_.ordered(tenure) > 0; };
    const auto& [current, earlier] = found->second;
    return (current != kNoTenure && owes(current)) || std::ranges::any_of(earlier, owes);
  }

 private:
  struct Writer {
    TenureNumber current = kNoTenure;
    std::vector<TenureNumber> earlier;  // live as well, until an inventory has ended
  };

  Tenures& tenures_;
  std::unordered_map<NodeId, Writer> writers_;
};

}  // namespace obj::directory
