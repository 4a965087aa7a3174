// SPDX-License-Identifier: Apache-2.0
// directory/server/table/tenures.hh -- whose copies count: one node, from one inventory to the
// next.
//
// A copy belongs to a tenure and is as good as gone once that is retired, which is one store
// however many copies there are. Records are cleaned when somebody looks at them, or by the sweep.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "directory/location.hh"
#include "directory/server/table/object_record.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

// Threads: the reactor thread.
class Tenures {
 public:
  Tenures() : tenures_(1) {}

  TenureNumber open(const NodeRef& node) {
    TenureNumber number = static_cast<TenureNumber>(tenures_.size());
    if (unused_.empty()) {
      tenures_.emplace_back();
    } else {
      number = unused_.back();
      unused_.pop_back();
    }
    tenures_[number] = {.node = node, .live = true};
    return number;
  }

  // Its number is given out again when its last copy has been taken out.
  // REQUIRES: live. Nobody but copies names it any more.
  void retire(TenureNumber number) {
    OBJ_CHECK(is_live(number));
    tenures_[number].live = false;
    retired_copies_ += tenures_[number].copies;
    if (tenures_[number].copies == 0) unused_.push_back(number);
  }

  bool is_live(TenureNumber number) const { return tenures_[number].live; }
  const NodeRef& node(TenureNumber number) const { return tenures_[number].node; }
  uint32_t copies(TenureNumber number) const { return tenures_[number].copies; }
  // Of its copies, those whose holder was told something that it has not done yet.
  uint32_t ordered(TenureNumber number) const { return tenures_[number].ordered; }
  // Of those, the copies that it was told to keep as primaries.
  uint32_t promoting(TenureNumber number) const { return tenures_[number].promoting; }
  // How to reach the node, if it is connected.
  std::optional<PeerId> peer(TenureNumber number) const { return tenures_[number].peer; }
  void set_peer(TenureNumber number, std::optional<PeerId> peer) { tenures_[number].peer = peer; }

  // Copies that are as good as gone and still in their records.
  uint64_t retired_copies() const { return retired_copies_; }

  void count(const CopyEntry& entry) {
    Tenure& tenure = tenures_[entry.tenure];
    tenure.copies++;
    if (entry.is_ordered()) tenure.ordered++;
    if (entry.promoting()) tenure.promoting++;
  }
  void discount(const CopyEntry& entry) {
    Tenure& tenure = tenures_[entry.tenure];
    tenure.copies--;
    if (entry.is_ordered()) tenure.ordered--;
    if (entry.promoting()) tenure.promoting--;
    if (tenure.live) return;
    retired_copies_--;
    if (tenure.copies == 0) unused_.push_back(entry.tenure);
  }

 private:
  struct Tenure {
    NodeRef node{};
    std::optional<PeerId> peer{};
    uint32_t copies = 0;
    uint32_t ordered = 0;    // of them
    uint32_t promoting = 0;  // of those
    bool live = false;
  };

  std::vector<Tenure> tenures_;
  std::vector<TenureNumber> unused_;
  uint64_t retired_copies_ = 0;
};

// The tenures of records on shared storage, by who wrote them. They outlive their writer. Only its
// next whole inventory ends them: what that does not name is gone.
//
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
