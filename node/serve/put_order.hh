// SPDX-License-Identifier: Apache-2.0
// node/serve/put_order.hh -- this node's shown primaries in the order of their puts, for other
// nodes that read ahead. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "store/shared/slot.hh"

namespace obj {

// A ring of slots, because their numbers lose the order of the puts after deletes. A delete costs
// nothing here: a slot leaves the ring when it is reused, or when a walk finds its mark changed.
class PutOrder {
 public:
  // The same put keeps its place.
  void add(uint32_t slot, uint64_t version) {
    const uint32_t at = slot + 1;
    while (links_.size() <= at) {
      const auto next = static_cast<uint32_t>(links_.size());
      links_.push_back({next, next, 0});
    }
    if (links_[at].next != at && links_[at].version == static_cast<uint32_t>(version)) return;
    unlink(at);
    links_[at] = {std::exchange(links_[0].previous, at), 0, static_cast<uint32_t>(version)};
    links_[links_[at].previous].next = at;
  }

  // Calls `visit(slot)` for up to `count` shown puts on each side of that slot.
  template <class Visit>
  void around(uint32_t slot, size_t count, std::span<const ShownMark> marks, Visit visit) {
    const uint32_t from = slot + 1;
    if (from >= links_.size() || links_[from].next == from) return;
    for (const auto onward : {&Link::previous, &Link::next}) {
      size_t gone_left = 8 * count;  // bounds the time of a walk
      size_t left = count;
      for (uint32_t at = links_[from].*onward; at != 0 && left > 0;) {
        const uint32_t here = std::exchange(at, links_[at].*onward);
        if (links_[here].version ==
            static_cast<uint32_t>(marks[here - 1].load(std::memory_order_relaxed))) {
          visit(here - 1);
          left--;
        } else {
          unlink(here);
          if (--gone_left == 0) break;
        }
      }
    }
  }

 private:
  // Slot + 1; 0 is the ring's head. A slot outside the ring links to itself.
  struct Link {
    uint32_t previous;
    uint32_t next;
    uint32_t version;  // its lower half
  };

  void unlink(uint32_t at) {
    const Link link = std::exchange(links_[at], {at, at, 0});
    links_[link.previous].next = link.next;
    links_[link.next].previous = link.previous;
  }

  std::vector<Link> links_;
};

}  // namespace obj
