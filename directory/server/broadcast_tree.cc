// SPDX-License-Identifier: Apache-2.0
#include "directory/server/broadcast_tree.hh"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

namespace obj::directory {
namespace {

// A chain of n readers takes one transfer and n hops of about four chunks, and a binary tree takes
// two transfers. The upper limit bounds the depth that the chain adds to a large tree.
uint32_t longest_chain(uint64_t chunks) {
  return static_cast<uint32_t>(std::clamp<uint64_t>(chunks / 4, 4, 8));
}

// A node has one copy, and has written one record to shared storage.
auto origin_key(const Location& location) {
  return std::pair(location.node.node, location.copy.state == CopyState::kShared);
}

bool is_in_memory(const Location& location) { return location.copy.state == CopyState::kSealed; }

bool is_same_memory(const Location& left, const Location& right) {
  return left.copy.slot == right.copy.slot && left.copy.generation == right.copy.generation;
}

}  // namespace

BroadcastTree::BroadcastTree(uint64_t size_bytes, uint64_t chunk_bytes)
    : size_bytes_(size_bytes), chain_max_(longest_chain(size_bytes / chunk_bytes)) {}

// ---- copies and subscribers ---------------------------------------------------------------------

BroadcastTree::Member& BroadcastTree::member(NodeId node) {
  return members_.try_emplace(node, Member{.node = node}).first->second;
}

void BroadcastTree::on_copy(const Location& location) {
  if (!update_origin(location)) update_member(location);
  keep_origin_in_memory();
}

void BroadcastTree::update_member(const Location& location) {
  Member& holder = member(location.node.node);
  if (holder.copy == location) return;
  // A reader that has begun again has lost its bytes.
  const bool is_anew =
      holder.copy && (holder.is_whole() || !is_same_memory(*holder.copy, location));
  if (is_anew && !is_in_memory(location)) drop_copy(holder);
  const bool was_whole = holder.is_whole();
  holder.copy = location;
  for (Member* const child : holder.children) mark(*child);
  if (!holder.is_whole()) {
    if (holder.is_subscribed && !holder.is_reader()) attach(holder);
  } else if (was_whole) {
    mark_unassigned();
  } else {
    finish(holder);
  }
}

// False: the copy is a member's. A reader's copy stays one when it becomes a primary.
bool BroadcastTree::update_origin(const Location& location) {
  const auto known = std::ranges::find(origins_, origin_key(location), origin_key);
  const bool is_reading =
      location.copy.state == CopyState::kPartial && location.copy.role == CopyRole::kSecondary;
  if (known != origins_.end() && !is_reading) {
    if (std::exchange(*known, location) != location) mark_all();
    return true;
  }
  if (known != origins_.end()) on_copy_gone(Location(*known));
  const auto holder = members_.find(location.node.node);
  const bool is_members = holder != members_.end() && holder->second.copy.has_value();
  const CopyState state = location.copy.state;
  const bool is_record = state == CopyState::kSpilled || state == CopyState::kShared;
  if (!is_record && (is_members || location.copy.role == CopyRole::kSecondary)) return false;
  origins_.push_back(location);
  if (is_members && state == CopyState::kSpilled) on_copy_gone(Location(*holder->second.copy));
  if (origins_.size() <= kSourcesMax) mark_all();
  return true;
}

void BroadcastTree::on_copy_gone(const Location& location) {
  const auto holder = members_.find(location.node.node);
  if (holder != members_.end() && holder->second.copy == location) {
    drop_copy(holder->second);
    forget_if_unused(holder->second);
    return;
  }
  const auto known = std::ranges::find(origins_, origin_key(location), origin_key);
  if (known == origins_.end()) return;
  if (static_cast<size_t>(known - origins_.begin()) < kSourcesMax) mark_all();
  origins_.erase(known);
  keep_origin_in_memory();
}

void BroadcastTree::finish(Member& member) {
  if (member.is_reader()) {
    member.pace_bytes = std::max(member.pace_bytes, size_bytes_ - member.ready_bytes);
    detach(member);
    member.was_head = false;
  }
  member.ready_bytes = size_bytes_;
  mark_unassigned();
}

void BroadcastTree::drop_copy(Member& member) {
  if (member.is_whole()) mark_unassigned();
  detach(member);
  member.copy.reset();
  member.ready_bytes = member.earlier_ready_bytes = 0;
  reassign_children(member);
  mark(member);
}

// Every subscriber needs a whole copy to fall back to, and may not reach a record in storage.
void BroadcastTree::keep_origin_in_memory() {
  const auto told = origins_ | std::views::take(kSourcesMax);
  if (std::ranges::any_of(told, is_in_memory)) return;
  if (const auto later = std::ranges::find_if(origins_, is_in_memory); later != origins_.end()) {
    std::swap(origins_.front(), *later);
    return mark_all();
  }
  const auto heir =
      std::ranges::find_if(members_, [](const auto& entry) { return entry.second.is_whole(); });
  if (heir == members_.end()) return;
  origins_.insert(origins_.begin(), *heir->second.copy);
  drop_copy(heir->second);
  forget_if_unused(heir->second);
  mark_all();
}

void BroadcastTree::forget_if_unused(const Member& member) {
  if (!member.copy && !member.is_subscribed) members_.erase(NodeId{member.node});
}

// At most kSourcesMax of the members that a head can read from.
std::vector<const BroadcastTree::Member*> BroadcastTree::finished() const {
  std::vector<const Member*> found;
  for (const auto& [node, member] : members_) {
    if (member.is_whole() && !member.is_slow) found.push_back(&member);
    if (found.size() == kSourcesMax) break;
  }
  return found;
}

void BroadcastTree::on_subscribed(NodeId node) {
  Member& subscriber = member(node);
  idle_rounds_ = 0;
  subscriber.unsubscribed_rounds = 0;
  // The first subscriber had the object to itself.
  if (!std::exchange(subscriber.is_subscribed, true) && ++subscribers_ == 2) mark_unassigned();
  mark(subscriber);
  if (subscriber.copy && !subscriber.is_whole() && !subscriber.is_reader()) attach(subscriber);
}

// A reader keeps its place for now: its next report says whether it has finished or given up.
void BroadcastTree::on_unsubscribed(NodeId node) {
  const auto found = members_.find(node);
  if (found == members_.end() || !std::exchange(found->second.is_subscribed, false)) return;
  subscribers_--;
  forget_if_unused(found->second);
}

// ---- places -------------------------------------------------------------------------------------

// REQUIRES: the reader has no place. Its children stay with it.
void BroadcastTree::attach(Member& reader, Member* avoided) {
  Member* sender = best_sender(reader, avoided);
  const bool is_poor = sender != nullptr && (sender == avoided || sender->is_slow);
  const bool inherits_head = avoided != nullptr && std::exchange(avoided->was_head, false);
  if (is_poor && inherits_head) {
    sender = nullptr;
  } else if (is_poor && !std::exchange(has_added_head_, true)) {
    sender->is_slow = true;
    sender = nullptr;
  }
  reader.was_head = false;
  const bool is_alone = subscribers_ == 1 && readers_ == 0;
  readers_++;
  reader.late_rounds = 0;
  if (sender == nullptr || is_alone) {
    reader.is_head = true;
    heads_++;
  } else {
    reader.sender = sender;
    sender->children.push_back(&reader);
  }
  mark(reader);
}

// The nearest member with room for a child, if possible not a round behind the reader. Null: no
// member can send.
BroadcastTree::Member* BroadcastTree::best_sender(const Member& reader, const Member* avoided) {
  const size_t children_max = readers_ < chain_max_ ? 1 : 2;
  const size_t head_load = heads_ > 0 && finished().size() < kSourcesMax ? 1 : 0;
  // A slow child takes little of its sender's bandwidth.
  const auto counts = [&](const Member* child) { return reader.is_slow || !child->is_slow; };
  Member* best = nullptr;
  std::tuple<bool, bool, size_t, uint32_t, size_t> best_rank;
  for (auto& [node, member] : members_) {
    if (!member.is_whole() && !member.is_reader()) continue;
    const size_t load = static_cast<size_t>(std::ranges::count_if(member.children, counts)) +
                        (member.is_whole() ? head_load : 0);
    const size_t excess = load + 1 - std::min(load + 1, children_max);
    const bool is_behind = member.ready_bytes + reader.pace_bytes < reader.ready_bytes;
    auto rank =
        std::tuple(member.is_slow || &member == avoided, is_behind, excess, uint32_t{0}, load);
    if (best != nullptr && rank >= best_rank) continue;
    const std::optional<uint32_t> depth = depth_of(member);
    std::get<uint32_t>(rank) = depth.value_or(0);
    if (!depth || (best != nullptr && rank >= best_rank)) continue;
    best = &member;
    best_rank = rank;
  }
  return best;
}

// Nothing: no whole copy feeds the member. That is so below a reader that is being attached, and
// therefore no cycle can form.
std::optional<uint32_t> BroadcastTree::depth_of(const Member& member) {
  uint32_t depth = 0;
  const Member* top = &member;
  for (; top->sender != nullptr; top = top->sender) depth++;
  if (top->is_head) return depth + 1;
  return top->is_whole() ? std::optional(depth) : std::nullopt;
}

void BroadcastTree::detach(Member& reader) {
  if (!reader.is_reader()) return;
  readers_--;
  reader.was_head = std::exchange(reader.is_head, false);
  if (reader.was_head) heads_--;
  if (Member* const sender = std::exchange(reader.sender, nullptr)) {
    std::erase(sender->children, &reader);
  }
}

void BroadcastTree::reassign_children(Member& sender) {
  std::vector<Member*> children = sender.children;
  for (Member* const child : children) detach(*child);
  std::ranges::stable_sort(children, {}, &Member::is_slow);
  for (Member* const child : children) attach(*child, &sender);
}

// ---- repair -------------------------------------------------------------------------------------

void BroadcastTree::on_progress(NodeId node, uint64_t ready_bytes) {
  const auto found = members_.find(node);
  if (found == members_.end() || !found->second.is_reader()) return;
  Member& reader = found->second;
  reader.ready_bytes = std::min(ready_bytes, size_bytes_);
  reader.earlier_ready_bytes = std::min(reader.earlier_ready_bytes, reader.ready_bytes);
}

void BroadcastTree::end_round() {
  if (subscribers_ == 0) idle_rounds_++;
  if (readers_ == 0) return;
  for (auto& [node, member] : members_) {
    if (member.is_reader()) member.pace_bytes = member.ready_bytes - member.earlier_ready_bytes;
  }
  for (auto& [node, member] : members_) {
    if (!member.is_reader()) continue;
    member.late_rounds = is_late(member) ? member.late_rounds + 1 : 0;
    if (!member.is_subscribed && ++member.unsubscribed_rounds > 1) {
      detach(member);
      reassign_children(member);
    } else if (member.late_rounds >= member.grace_rounds) {
      move_late(member);
    }
  }
  if (++busy_rounds_ > rotation_rounds_) rotate_leaders();
  for (auto& [node, member] : members_) member.earlier_ready_bytes = member.ready_bytes;
}

// The reader is a round behind its sender, and gains less than half of its share. Load that slows
// all nodes alike makes no reader late.
bool BroadcastTree::is_late(const Member& reader) {
  const Member* const sender = reader.sender;
  return sender != nullptr && reader.ready_bytes < sender->earlier_ready_bytes &&
         reader.pace_bytes * 2 * sender->children.size() < sender->pace_bytes;
}

// Either end may be at fault. The reader is blamed first, and the sender when a second one is late.
void BroadcastTree::move_late(Member& reader) {
  Member& sender = *reader.sender;
  const NodeId earlier = reader.is_slow ? kNoNode : std::exchange(sender.late_child, reader.node);
  reader.grace_rounds *= 2;
  if (earlier != kNoNode && earlier != reader.node) {
    sender.is_slow = true;
    if (const auto blamed = members_.find(earlier); blamed != members_.end()) {
      blamed->second.is_slow = false;
    }
    mark_unassigned();
    return make_leaf(sender);
  }
  reader.is_slow = true;
  make_leaf(reader, &sender);
}

void BroadcastTree::make_leaf(Member& member, Member* avoided) {
  const bool is_reader = member.is_reader();
  detach(member);
  reassign_children(member);
  if (is_reader) attach(member, avoided);
}

// A reader of whole copies has no pace to be compared with. Only an exchange with its child shows
// whether it is slow. The bytes of a record are verified at the end, so its reader shows no
// progress.
bool BroadcastTree::may_hold_others_up(const Member& reader) const {
  const bool reads_memory = reader.is_head ? std::ranges::any_of(origins_, is_in_memory)
                                           : reader.sender != nullptr && reader.sender->is_whole();
  const bool ends_soon = size_bytes_ - reader.ready_bytes <= reader.pace_bytes * kGraceRounds;
  return reads_memory && !ends_soon &&
         std::ranges::any_of(reader.children, [&](const Member* child) {
           return !child->is_slow && child->ready_bytes >= reader.earlier_ready_bytes;
         });
}

void BroadcastTree::rotate_leaders() {
  std::vector<Member*> leaders;
  for (auto& [node, member] : members_) {
    if (may_hold_others_up(member)) leaders.push_back(&member);
  }
  if (leaders.empty()) return;
  busy_rounds_ = 0;
  rotation_rounds_ *= 2;
  for (Member* const leader : leaders) make_leaf(*leader);
}

std::vector<NodeId> BroadcastTree::readers_to_poll() const {
  std::vector<NodeId> readers;
  if (readers_ == heads_) return readers;
  for (const auto& [node, member] : members_) {
    if (member.is_reader()) readers.push_back(node);
  }
  return readers;
}

// ---- notifications ------------------------------------------------------------------------------

void BroadcastTree::mark(Member& member) {
  if (member.is_subscribed && !std::exchange(member.is_changed, true)) {
    changed_.push_back(member.node);
  }
}

// The nodes that may read from the finished members: the heads, and a single subscriber.
void BroadcastTree::mark_unassigned() {
  if (subscribers_ == 0) return;
  for (auto& [node, member] : members_) {
    if (member.is_head || (subscribers_ <= 2 && !member.is_reader())) mark(member);
  }
}

void BroadcastTree::mark_all() {
  for (auto& [node, member] : members_) mark(member);
}

std::vector<NodeId> BroadcastTree::take_changed() {
  std::erase_if(changed_, [this](NodeId node) {
    const auto found = members_.find(node);
    return found == members_.end() || !std::exchange(found->second.is_changed, false) ||
           !found->second.is_subscribed;
  });
  return std::exchange(changed_, {});
}

std::vector<Location> BroadcastTree::sources_of(NodeId node) const {
  const Member& reader = members_.at(node);
  const bool is_head = reader.is_head || (subscribers_ == 1 && readers_ == 0);
  std::vector<const Member*> senders;
  if (is_head) senders = finished();
  if (reader.sender != nullptr) senders = {reader.sender};
  std::erase(senders, &reader);

  std::vector<Location> sources = origins_;
  sources.resize(std::min(sources.size(), kSourcesMax));
  for (Location& origin : sources) {
    origin.copy.use = is_head && senders.empty() ? SourceUse::kSender : SourceUse::kStandby;
  }
  for (const Member* const sender : senders) {
    sources.emplace_back(*sender->copy).copy.use = SourceUse::kSender;
  }
  return sources;
}

}  // namespace obj::directory
