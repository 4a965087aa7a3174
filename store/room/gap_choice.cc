// SPDX-License-Identifier: Apache-2.0
#include "store/room/gap_choice.hh"

#include <algorithm>

namespace obj {

std::optional<bool> GapChoice::can_make_room(uint64_t extent_bytes, WorkBudget& budget) {
  if (gaps_.unheld_bytes(going_) < extent_bytes || !gaps_.has_one_for(extent_bytes)) return false;
  // Some gap has at least the average room.
  const uint64_t room_bytes =
      gaps_.bytes() - std::min(gaps_.staying_bytes_max(going_), gaps_.bytes());
  if (room_bytes / gaps_.all().size() >= extent_bytes + Footprint::kPageBytes) return true;
  const std::optional<Choice> choice = choose(extent_bytes, budget);
  if (!choice) return std::nullopt;
  return choice->gap.has_value();
}

std::optional<GapChoice::Choice> GapChoice::choose(uint64_t extent_bytes, WorkBudget& budget) {
  if (!has_begun()) {
    gaps_number_ = gaps_.number();
    answer_.reset();
    stage_ = Stage::kNone;
  }
  if (answer_) return answer_;
  const Gaps::Gap& largest = gaps_.largest();
  const uint64_t sure_bytes =
      gaps_.largest_bytes() - std::min(gaps_.staying_bytes_max(going_), gaps_.largest_bytes());
  if (ExtentAllocator::fits_between(largest.start, largest.start + sure_bytes, extent_bytes)) {
    return Choice{largest};
  }
  if (stage_ == Stage::kNone) begin(extent_bytes);
  answer_ = search(budget);
  return answer_;
}

void GapChoice::begin(uint64_t extent_bytes) {
  stage_ = Stage::kLoads;
  extent_bytes_ = extent_bytes;
  next_slot_ = 0;
  next_gap_ = 0;
  loads_.clear();
  loads_.reserve(gaps_.all().size());
  candidates_.clear();
  holes_.clear();
  holes_left_.reset();
  const Ledger& ledger = inventory_.ledger();
  const uint64_t objects = ledger.unsealed.objects + ledger.sealed.objects +
                           ledger.withdrawn.objects + ledger.withheld.objects;
  steps_ += inventory_.extents().free_extents() + objects -
            std::min<uint64_t>(gaps_.fixed_objects(), objects);
}

std::optional<GapChoice::Choice> GapChoice::search(WorkBudget& budget) {
  if (stage_ == Stage::kLoads && measure_loads(budget)) stage_ = Stage::kRanking;
  if (stage_ == Stage::kRanking && rank(budget)) {
    if (candidates_.empty()) return Choice{};
    const Candidate& first = candidates_.front();
    if (first.room_bytes >= extent_bytes_) return Choice{gaps_.all()[first.gap]};
    if (loads_.size() == 1) return Choice{};
    stage_ = Stage::kSizes;
    next_slot_ = 0;
  }
  if (stage_ == Stage::kSizes && collect_sizes(budget)) stage_ = Stage::kMoves;
  return stage_ == Stage::kMoves ? try_candidates(budget) : std::nullopt;
}

// Calls visit(entry) for the objects that stay, which returns what that cost in half looks.
template <class Visit>
bool GapChoice::visit_staying(WorkBudget& budget, Visit visit) {
  const ObjectTable& table = inventory_.table();
  while (next_slot_ < table.first_unused()) {
    if (!budget.look()) return false;
    const uint32_t end = std::min(next_slot_ + WorkBudget::kSlotsALook, table.first_unused());
    uint64_t looks = 0;
    for (; next_slot_ < end; next_slot_++) {
      if (table.state(next_slot_) == SlotState::kFree) continue;
      const ObjectEntry& entry = inventory_.entry(next_slot_);
      if (!is_going(entry, going_)) looks += visit(entry);
    }
    if (!budget.look(looks / 2)) return false;
  }
  return true;
}

bool GapChoice::measure_loads(WorkBudget& budget) {
  const std::vector<Gaps::Gap>& gaps = gaps_.all();
  while (loads_.size() < gaps.size()) {
    if (!budget.look()) return false;
    loads_.resize(std::min(loads_.size() + WorkBudget::kSlotsALook, gaps.size()));
  }
  return visit_staying(budget, [&](const ObjectEntry& entry) {
    if (const Gaps::Gap* const gap = gaps_.around(entry.offset)) {
      loads_[static_cast<size_t>(gap - gaps.data())].add(entry.size_bytes);
    }
    return gaps.size() > kFewGaps ? 2U : 0U;
  });
}

bool GapChoice::rank(WorkBudget& budget) {
  for (; next_gap_ < loads_.size(); next_gap_++) {
    if (!budget.look()) return false;
    const uint64_t hole_bytes = room_in(next_gap_, loads_[next_gap_], ExtentAllocator::kAlign);
    if (hole_bytes > 0) holes_[hole_bytes]++;
    const Gaps::Gap& gap = gaps_.all()[next_gap_];
    if (!ExtentAllocator::fits_between(gap.start, gap.end, extent_bytes_)) continue;
    const uint64_t room_bytes = room_in(next_gap_, loads_[next_gap_], extent_bytes_);
    const auto place =
        std::ranges::upper_bound(candidates_, room_bytes, std::greater(), &Candidate::room_bytes);
    candidates_.insert(place, {next_gap_, room_bytes, {}, {}});
    if (candidates_.size() > kCandidatesMax) candidates_.pop_back();
  }
  return true;
}

// It measures them again, so that their sizes add up to their footprint whatever has changed.
bool GapChoice::collect_sizes(WorkBudget& budget) {
  return visit_staying(budget, [this](const ObjectEntry& entry) {
    for (Candidate& candidate : candidates_) {
      const Gaps::Gap& gap = gaps_.all()[candidate.gap];
      if (entry.offset < gap.start || entry.offset >= gap.end) continue;
      candidate.staying.add(entry.size_bytes);
      candidate.sizes[entry.size_bytes]++;
      break;
    }
    return 1U;
  });
}

std::optional<GapChoice::Choice> GapChoice::try_candidates(WorkBudget& budget) {
  for (; !candidates_.empty(); candidates_.erase(candidates_.begin())) {
    Candidate& candidate = candidates_.front();
    if (!plan_moves(candidate, budget)) return std::nullopt;
    holes_left_.reset();
    const uint64_t room_bytes = room_in(candidate.gap, candidate.staying, extent_bytes_);
    if (room_bytes >= extent_bytes_) return Choice{gaps_.all()[candidate.gap]};
  }
  return Choice{};
}

// Plans moves from this gap to the others, the largest object first and by best fit, until the
// extent fits.
bool GapChoice::plan_moves(Candidate& candidate, WorkBudget& budget) {
  const auto take_one = [](auto& sizes, auto size) {
    if (--size->second == 0) sizes.erase(size);
  };
  if (!holes_left_) {
    if (!budget.look(holes_.size())) return false;
    holes_left_ = holes_;
    const auto own =
        holes_left_->find(room_in(candidate.gap, loads_[candidate.gap], ExtentAllocator::kAlign));
    if (own != holes_left_->end()) take_one(*holes_left_, own);
  }
  auto& holes = *holes_left_;
  while (!candidate.sizes.empty() &&
         room_in(candidate.gap, candidate.staying, extent_bytes_) < extent_bytes_) {
    if (!budget.look()) return false;
    const auto largest = candidate.sizes.begin();
    const uint64_t size_bytes = largest->first;
    const auto hole = holes.lower_bound(size_bytes);
    if (hole == holes.end()) {
      candidate.sizes.erase(largest);
      continue;
    }
    const uint64_t rest_bytes = hole->first - std::min(Footprint::padded(size_bytes), hole->first);
    take_one(holes, hole);
    if (rest_bytes > 0) holes[rest_bytes]++;
    take_one(candidate.sizes, largest);
    candidate.staying.remove(size_bytes);
  }
  return true;
}

uint64_t GapChoice::room_in(size_t gap, const Footprint& staying, uint64_t extent_bytes) const {
  return staying.room_in(gaps_.all()[gap].start, gaps_.all()[gap].end, extent_bytes);
}

}  // namespace obj
