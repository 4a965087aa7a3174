// SPDX-License-Identifier: Apache-2.0
// node/lookup/hints.hh -- fills the node's table of hints from the directory's answers, and says
// which hints the daemon itself may follow. See docs/internals/hints.md.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "directory/location.hh"
#include "node/base/node_parts.hh"
#include "node/serve/direct_rules.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Hints {
 public:
  Hints(NodeParts& parts, const DirectRules& rules) : parts_(parts), rules_(rules) {}

  // The directory shows these copies. Returns the node of the id's hint if that is new, and else 0.
  uint32_t learn(const ObjectId& id, std::span<const directory::Location> copies);
  // The node to ask in place of the directory, or 0.
  uint32_t holder_of(const ObjectId& id);

  void count(bool is_right) { (is_right ? right_ : wrong_)++; }
  // It has not answered in time, so its next hints are passed over.
  void on_slow(uint32_t node) { trust_of(node).skips = kSkips; }

  [[nodiscard]] uint64_t capacity() const { return parts_.hints.capacity(); }
  // Without the direct reads of clients.
  [[nodiscard]] uint64_t right() const { return right_; }
  [[nodiscard]] uint64_t wrong() const { return wrong_; }

 private:
  // A slow node then delays fewer reads than with a guess, which returns after three.
  static constexpr uint32_t kSkips = 7;

  // Like a direct connection, a hint counts only until its holder's epoch moves. The holder may
  // then have missed a delete, so the directory must name it again.
  struct Trust {
    uint32_t node = 0;
    uint32_t epoch = 0;
    uint32_t skips = 0;
  };

  Trust& trust_of(uint32_t node) { return trusts_[node % trusts_.size()]; }
  bool is_trusted(uint32_t node) {
    return trust_of(node).node == node && trust_of(node).epoch == rules_.epoch_of(node);
  }

  NodeParts& parts_;
  const DirectRules& rules_;
  std::array<Trust, 4096> trusts_{};
  uint64_t right_ = 0;
  uint64_t wrong_ = 0;
};

}  // namespace obj
