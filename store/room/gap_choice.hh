// SPDX-License-Identifier: Apache-2.0
// store/room/gap_choice.hh -- finds the gap that can be emptied for a new object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "store/inventory.hh"
#include "store/room/gaps.hh"
#include "store/room/work_budget.hh"

namespace obj {

// Where the totals do not tell, it looks at all objects. It takes them in the order of their slots,
// in which it can pause anywhere, whatever happens to the store meanwhile.
//
// A function that returns nothing goes on when it is called again. An answer stands until the gaps
// are learnt anew, so a caller that needs several can simply ask again for all.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class GapChoice {
 public:
  struct Choice {
    std::optional<Gaps::Gap> gap;  // empty if none can be emptied far enough
  };

  // `going`: the objects that need no place afterwards.
  GapChoice(const Inventory& inventory, const Gaps& gaps, Going going)
      : inventory_(inventory), gaps_(gaps), going_(going) {}

  // A gap in which the extent fits, once the objects that stay are packed or moved to other gaps.
  // REQUIRES: the gaps are learnt; one snapshot serves one size.
  std::optional<Choice> choose(uint64_t extent_bytes, WorkBudget& budget);
  // Whether choose() would find a gap. Faster where the totals show that.
  std::optional<bool> can_make_room(uint64_t extent_bytes, WorkBudget& budget);
  // Whether choose() was called for this snapshot.
  bool has_begun() const { return gaps_number_ == gaps_.number(); }

  // The extents that lay in the gaps of all searches since the start.
  uint64_t steps() const { return steps_; }

 private:
  static constexpr size_t kCandidatesMax = 8;
  // A look-up among more gaps than this costs a look of its own.
  static constexpr size_t kFewGaps = 64;

  // How many there are of each size. There are few sizes even among a million objects.
  template <class Order>
  using Sizes = std::map<uint64_t, uint64_t, Order>;
  struct Candidate {
    size_t gap;
    uint64_t room_bytes;  // before any object leaves it
    Footprint staying;
    Sizes<std::greater<>> sizes;  // of those that stay and were not tried yet
  };
  enum class Stage : uint8_t { kNone, kLoads, kRanking, kSizes, kMoves };

  void begin(uint64_t extent_bytes);
  std::optional<Choice> search(WorkBudget& budget);
  template <class Visit>
  bool visit_staying(WorkBudget& budget, Visit visit);
  bool measure_loads(WorkBudget& budget);
  bool rank(WorkBudget& budget);
  bool collect_sizes(WorkBudget& budget);
  std::optional<Choice> try_candidates(WorkBudget& budget);
  bool plan_moves(Candidate& candidate, WorkBudget& budget);
  uint64_t room_in(size_t gap, const Footprint& staying, uint64_t extent_bytes) const;

  const Inventory& inventory_;
  const Gaps& gaps_;
  const Going going_;
  uint64_t gaps_number_ = 0;
  std::optional<Choice> answer_;
  uint64_t steps_ = 0;

  Stage stage_ = Stage::kNone;
  uint64_t extent_bytes_ = 0;
  uint32_t next_slot_ = 0;
  size_t next_gap_ = 0;
  std::vector<Footprint> loads_;       // for each gap, what stays in it
  std::vector<Candidate> candidates_;  // the most room first; those that failed are removed
  Sizes<std::less<>> holes_;           // one for each gap, once it is packed
  std::optional<Sizes<std::less<>>> holes_left_;  // by the moves out of the first candidate
};

}  // namespace obj
