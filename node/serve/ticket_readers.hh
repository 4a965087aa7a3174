// SPDX-License-Identifier: Apache-2.0
// node/serve/ticket_readers.hh -- the nodes that have lately asked this one for an object by
// ticket. The leader does not know their copies yet, so a holder names them to a delete. Pure.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>

#include "base/object_id.hh"

namespace obj {

// It may name a node that has not asked, which costs that node one order.
//
// Limits: 16 KiB for each reader.
class TicketReaders {
 public:
  void add(uint32_t node, const ObjectId& id) { readers_[node].front().set(bit_of(id)); }
  bool empty() const { return readers_.empty(); }

  template <class Visit>
  void for_each(const ObjectId& id, Visit&& visit) const {
    for (const auto& [node, periods] : readers_) {
      if (periods.front().test(bit_of(id)) || periods.back().test(bit_of(id))) visit(node);
    }
  }

  void step(uint64_t now_ns) {
    if (now_ns < period_end_ns_) return;
    period_end_ns_ = now_ns + kPeriodNs;
    std::erase_if(readers_, [](const auto& each) { return each.second.front().none(); });
    for (auto& [node, periods] : readers_) periods = {Ids(), periods.front()};
  }

 private:
  // A reader reports its copy within half a second, or misses its lease.
  static constexpr uint64_t kPeriodNs = 3'000'000'000;
  static constexpr size_t kBits = 65'536;
  using Ids = std::bitset<kBits>;

  static size_t bit_of(const ObjectId& id) { return hash(id, 0) % kBits; }

  std::map<uint32_t, std::array<Ids, 2>> readers_;  // this period and the last
  uint64_t period_end_ns_ = 0;
};

}  // namespace obj
