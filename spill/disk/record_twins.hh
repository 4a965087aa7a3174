// SPDX-License-Identifier: Apache-2.0
// spill/disk/record_twins.hh -- which records have a second copy, and where.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "spill/spill_tier.hh"

namespace obj {

struct SpillPlaceHash {
  size_t operator()(const SpillPlace& place) const {
    // Offsets differ in their middle bits, segments and stores in few: spread by a product.
    const uint64_t mixed = place.offset ^ place.segment << 40 ^ uint64_t { place.store } << 56;
    return static_cast<size_t>((mixed * 0x9e3779b97f4a7c15U) >> 16);
  }
};

class RecordTwins {
 public:
  void add(const SpillPlace& first, const SpillPlace& second) {
    seconds_[first] = second;
    firsts_[second] = first;
  }
  // True: it is a second copy, whose place nobody else knows.
  bool move(const SpillPlace& from, const SpillPlace& to) {
    const auto first = firsts_.find(from);
    if (first != firsts_.end()) {
      const SpillPlace stays = first->second;
      firsts_.erase(first);
      add(stays, to);
      return true;
    }
    if (const auto second = take(from)) add(to, *second);
    return false;
  }
  // All that have a copy in that store lose it. Returns {first, second} of those whose second is
  // left, and is the record from now on.
  std::vector<std::pair<SpillPlace, SpillPlace>> lose(uint16_t store) {
    std::vector<std::pair<SpillPlace, SpillPlace>> left;
    std::erase_if(seconds_, [&](const auto& pair) {
      if (pair.first.store == store) left.push_back(pair);
      const bool is_parted = pair.first.store == store || pair.second.store == store;
      if (is_parted) firsts_.erase(pair.second);
      return is_parted;
    });
    return left;
  }
  std::optional<SpillPlace> find(const SpillPlace& first) const {
    const auto at = seconds_.find(first);
    return at == seconds_.end() ? std::nullopt : std::optional(at->second);
  }
  bool has(const SpillPlace& place) const {
    return seconds_.contains(place) || firsts_.contains(place);
  }
  std::optional<SpillPlace> take(const SpillPlace& first) {
    const auto second = find(first);
    if (!second) return std::nullopt;
    seconds_.erase(first);
    firsts_.erase(*second);
    return second;
  }
  size_t count() const { return seconds_.size(); }

 private:
  std::unordered_map<SpillPlace, SpillPlace, SpillPlaceHash> seconds_;  // by the first
  std::unordered_map<SpillPlace, SpillPlace, SpillPlaceHash> firsts_;   // by the second
};

}  // namespace obj
