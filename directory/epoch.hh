// SPDX-License-Identifier: Apache-2.0
// directory/epoch.hh -- names one period in which one directory leads, and one of its commits.
#pragma once

#include <cstdint>
#include <tuple>

namespace obj::directory {

struct Epoch {
  uint64_t store = 0;  // the random identity of the decision store; never 0 in a real epoch
  uint64_t term = 0;   // grows with each leader of that store

  friend bool operator==(const Epoch&, const Epoch&) = default;
};

// A durable commit. A store that is restored from a backup repeats terms, so the mark has none.
struct StoreMark {
  uint64_t store = 0;   // as in Epoch; 0: there is no mark
  uint64_t began = 0;   // the leader's clock at the first commit of the epoch
  uint64_t change = 0;  // grows with each commit of the epoch

  static auto fields(auto& m) { return std::tie(m.store, m.began, m.change); }
  friend bool operator==(const StoreMark&, const StoreMark&) = default;
};

// The latest state of a decision store that a node has seen.
struct SeenStoreState {
  Epoch newest{};  // of the elected leaders
  StoreMark mark{};

  static auto fields(auto& m) { return std::tie(m.newest.store, m.newest.term, m.mark); }
};

}  // namespace obj::directory
