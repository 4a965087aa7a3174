// SPDX-License-Identifier: Apache-2.0
#include "directory/server/missing_objects.hh"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "base/fields.hh"
#include "base/log.hh"
#include "directory/server/table/copies.hh"

namespace obj::directory {
namespace {

// An entry of DecisionTable::kLosses.
struct StoredLoss {
  ObjectId id{};
  NodeId node = kNoNode;
  ObjectShape put{};

  static auto fields(auto& m) {
    return std::tie(m.id, m.node, m.put.data_bytes, m.put.metadata_bytes, m.put.origin,
                    m.put.version, m.put.attributes);
  }
  bool is_valid() const { return put.attributes.is_kept(); }
  uint16_t bytes() const { return static_cast<uint16_t>(encode_record(*this).size()); }
};

}  // namespace

MissingObjects::MissingObjects(DirectoryState& state, Folders& folders, HasEnded has_ended,
                               OnMissing on_missing)
    : state_(state),
      folders_(folders),
      has_ended_(std::move(has_ended)),
      on_missing_(std::move(on_missing)) {
  state_.holdings().add_observer(*this);
  state_.holdings().set_missing_puts(*this);
  state_.add_delete_observer([this](const Tombstone& tombstone) {
    const auto found = entries_.find(tombstone.id);
    if (found != entries_.end() && tombstone.covers(found->second.version, found->second.origin))
      erase(tombstone.id);
  });
}

// ---- what the table tells -----------------------------------------------------------------------

void MissingObjects::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (entries_.contains(change.id)) noted_.push_back(change.id);
}

void MissingObjects::on_retiring(const ObjectId& id, const ObjectShape& put, NodeId holder) {
  if (put.attributes.is_kept() || !state_.has_reported(holder)) record(id, put, holder);
}

// A standby directory hears no deletes, so it cannot tell what a withdrawal means.
void MissingObjects::on_withdrawn(const ObjectId& id, const ObjectShape& put, NodeId holder) {
  if (put.attributes.is_kept() && state_.is_querying(holder)) record(id, put, holder);
}

bool MissingObjects::holds_back(const ObjectId& id, const ObjectShape& put) {
  const Entry* const entry = find(id);
  if (entry == nullptr || entry->loss_number != 0 || !outranks(*entry, put)) return false;
  const auto holder = holders_.find(entry->node);
  if (holder == holders_.end() || !holder->second.is_silent) return false;
  // Without a majority no node is ever lost, and a cache could never replace what it misses.
  if (holder->second.is_overdue && entry->attributes.is_cache()) return false;
  if (!std::exchange(entries_.at(id).holds_back, true)) holder->second.holding_back.push_back(id);
  return true;
}

// A lost name is missing again meanwhile. It stays kept, and is lost again if no put comes.
void MissingObjects::note_unreported(const ObjectId& id, ObjectShape claimed, NodeId writer) {
  if (const Entry* const earlier = find(id); earlier != nullptr && earlier->attributes.is_kept()) {
    if (earlier->loss_number == 0) return;
    claimed.attributes = earlier->attributes;
    claimed.origin = std::max(earlier->origin, 1U);
  }
  record(id, claimed, writer);
}

// An entry without an origin stands for nothing but the claimed put.
void MissingObjects::forget_unreported(const ObjectId& id, NodeId writer) {
  const Entry* const entry = find(id);
  if (entry != nullptr && entry->origin == 0 && entry->node == writer) erase(id);
}

void MissingObjects::record(const ObjectId& id, const ObjectShape& put, NodeId node) {
  if (is_freed_at(node, put)) return;
  LastHolder& holder = holders_[node];
  if (!holder.is_silent && !is_heard(node)) {
    holder.is_silent = true;
    holder.is_overdue = false;
    holder.since_ns = state_.now_ns();
    skipped_.erase(node);
  }
  const bool is_kept = put.attributes.is_kept();
  if ((is_kept ? kept_ : entries_.size() - kept_) < state_.options().missing_objects_max) {
    const Entry& entry = insert(id, put, node);
    (is_kept ? holder.lasting : holder.droppable).push_back({id, entry.since_ns});
  } else {
    if (is_kept) folders_.on_doubt(put.attributes, true);
    if (is_kept) skipped_.insert(node);
    if (holder.is_silent) unrecorded_holder_ = node;
    if (holder.is_silent && !std::exchange(holder.has_unrecorded, true)) {
      log::warn("too_many_missing_objects",
                {{"node", node}, {"note", "further losses are neither counted nor listed"}});
    }
  }
  on_missing_(id);
}

MissingObjects::Entry& MissingObjects::insert(const ObjectId& id, const ObjectShape& put,
                                              NodeId node) {
  erase(id);
  if (put.attributes.is_kept()) {
    kept_++;
    if (!put.attributes->name.empty()) folders_.on_put(put, kNoNode);
  }
  // A plain put of the id may be held back, or end the loss.
  state_.holdings().observe_plain_objects(this);
  return entries_.emplace(id, Entry{put, node, false, 0, state_.now_ns(), 0}).first->second;
}

bool MissingObjects::is_freed(const ObjectShape& put) const {
  return state_.has_expired(put.version, put.attributes->ttl_ms) || has_ended(put);
}

// A frozen daemon frees nothing, and its clients read on until its lease ends.
bool MissingObjects::is_freed_at(NodeId holder, const ObjectShape& put) const {
  if (!is_freed(put)) return false;
  const auto known = holders_.find(holder);
  return has_ended(put) || put.attributes.is_cache() || is_heard(holder) ||
         !state_.members().is_member(holder) || state_.is_lost(holder) ||
         (known != holders_.end() && known->second.is_overdue);
}

const MissingObjects::Entry* MissingObjects::find(const ObjectId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return nullptr;
  if (!is_freed_at(found->second.node, found->second)) return &found->second;
  erase(id);
  return nullptr;
}

void MissingObjects::uncover(std::span<const ObjectId> ids) {
  if (entries_.empty() && released_.empty()) return;
  for (const ObjectId& id : ids) {
    if (find(id) == nullptr && !released_.empty()) state_.holdings().choose_put(id);
  }
}

// ---- time passes --------------------------------------------------------------------------------

void MissingObjects::step(std::vector<ObjectId>& changed) {
  for (size_t done = 0; done < kSlice && !noted_.empty(); done++) {
    const ObjectId id = noted_.front();
    noted_.pop_front();
    examine(id);
  }
  if (is_behind_ || state_.now_ns() >= check_holders_ns_) check_holders();
  for (size_t done = 0; done < kSlice && !released_.empty(); done++) {
    const ObjectId id = released_.front();
    released_.pop_front();
    state_.holdings().choose_put(id);
  }
  if (entries_.empty()) state_.holdings().observe_plain_objects(nullptr);
  // Waiters hear of a put that was held back before they hear that the other one is gone.
  if (!released_.empty()) return;
  // A name that is being replaced is not absent, so that news waits for the end of the turn.
  const Turns& turns = state_.holdings().turns();
  untold_.insert(untold_.end(), changed_.begin(), changed_.end());
  changed_.clear();
  std::erase_if(untold_, [&](const ObjectId& id) {
    if (turns.is_removing(id)) return false;
    changed.push_back(id);
    return true;
  });
}

bool MissingObjects::may_tell_any() const {
  const Turns& turns = state_.holdings().turns();
  return !std::ranges::all_of(untold_, [&](const ObjectId& id) { return turns.is_removing(id); });
}

// Other nodes may drop their copies of an object that is not kept, so these do not end its entry.
void MissingObjects::examine(const ObjectId& id) {
  const Located located = state_.describe(id);
  const Entry* const entry = find(id);
  if (entry == nullptr) return;
  const bool is_back = std::ranges::any_of(located.copies, [&](const Location& each) {
    return each.copy.role == CopyRole::kPrimary &&
           (entry->attributes.is_kept() || each.node.node == entry->node);
  });
  if (!is_back) return changed_.push_back(id);
  erase(id);
}

void MissingObjects::check_holders() {
  constexpr uint64_t kCheckEveryNs = 10'000'000;
  check_holders_ns_ = state_.now_ns() + kCheckEveryNs;
  unrecorded_holder_ = kNoNode;
  size_t work = 0;
  bool is_any_silent = false;
  for (auto each = holders_.begin(); each != holders_.end();) {
    auto& [node, holder] = *each;
    holder.is_silent = holder.is_silent && is_still_silent(node, holder);
    const bool is_overdue = state_.now_ns() >= holder.since_ns + loss_delay_ns();
    if (is_overdue && !std::exchange(holder.is_overdue, true)) {
      released_.insert(released_.end(), holder.holding_back.begin(), holder.holding_back.end());
    }
    // What its TTL or its scope has freed meanwhile must not count as missing.
    for (; work < kSlice && !holder.lasting.empty() && !is_current(holder.lasting.front()); work++)
      holder.lasting.pop_front();
    if (!holder.is_silent) end_waits(node, holder, work);
    is_any_silent = is_any_silent || holder.is_silent;
    if (holder.has_unrecorded) unrecorded_holder_ = node;
    const bool is_done = !holder.is_silent && holder.droppable.empty() && holder.lasting.empty();
    each = is_done ? holders_.erase(each) : std::next(each);
  }
  is_behind_ = work == kSlice;
  if (state_.nodes_alive() >= usual_nodes_ ||
      (!is_any_silent && state_.now_ns() >= usual_until_ns_)) {
    usual_nodes_ = state_.nodes_alive();
    usual_until_ns_ = state_.now_ns() + loss_delay_ns();
  }
  if (state_.is_leading() && state_.decisions().is_stored(last_change_)) {
    stored_through_ = last_loss_number_;
  }
  forget_freed();
}

// The table keeps a node's copies for a lease after its connection has ended.
bool MissingObjects::is_heard(NodeId node) const {
  return state_.has_reported(node) && state_.peer_of(node).has_value();
}

// A standby knows no members. It must stop waiting too, or it would hide new puts for good.
bool MissingObjects::is_still_silent(NodeId node, const LastHolder& holder) const {
  if (is_heard(node)) return false;
  const bool is_overdue = state_.now_ns() >= holder.since_ns + loss_delay_ns();
  if (!state_.is_leading()) return !is_overdue || 2 * state_.nodes_alive() < usual_nodes_;
  if (!state_.is_alive(node)) return state_.members().is_member(node) && !state_.is_lost(node);
  // Its heartbeats pass, but it may never complete its inventory.
  return !is_overdue || !state_.is_settled();
}

// The holder was silent for a lease before its copies went.
uint64_t MissingObjects::loss_delay_ns() const {
  const DirectoryOptions& options = state_.options();
  return uint64_t{options.loss_timeout_ms - std::min(options.lease_ms, options.loss_timeout_ms)} *
         1'000'000;
}

bool MissingObjects::is_current(const Waiting& waiting) {
  const Entry* const entry = find(waiting.id);
  return entry != nullptr && entry->since_ns == waiting.since_ns && entry->loss_number == 0;
}

bool MissingObjects::has_silent_rival(const ObjectId& id, const ObjectShape& put) const {
  return std::ranges::any_of(state_.members().holders_away(id), [&](const auto& each) {
    const auto& [node, held] = each;
    return held.put != 0 && held.put != put.version && !state_.is_lost(node);
  });
}

// REQUIRES: the holder has reported, or is lost.
void MissingObjects::end_waits(NodeId node, LastHolder& holder, size_t& work) {
  holder.has_unrecorded = false;
  for (const ObjectId& id : std::exchange(holder.holding_back, {})) {
    const auto found = entries_.find(id);
    if (found != entries_.end() && std::exchange(found->second.holds_back, false)) {
      released_.push_back(id);
    }
  }
  for (; work < kSlice && !holder.droppable.empty(); work++, holder.droppable.pop_front()) {
    if (is_current(holder.droppable.front())) erase(holder.droppable.front().id);
  }
  // A standby would not hear of the delete of what a live node has lost.
  const bool is_leading = state_.is_leading();
  if (is_leading ? !state_.is_settled() : !state_.has_reported(node)) return;
  for (; work < kSlice && !holder.lasting.empty(); work++) {
    const Waiting waiting = holder.lasting.front();
    if (state_.now_ns() < waiting.since_ns + loss_delay_ns()) return;
    holder.lasting.pop_front();
    const ObjectId& id = waiting.id;
    if (entries_.contains(id)) state_.holdings().choose_put(id);
    const bool has_copies = entries_.contains(id) && !state_.describe(id).copies.empty();
    if (!is_current(waiting)) continue;
    Entry& entry = entries_.at(id);
    if (!is_leading) {
      erase(id);
    } else if (has_copies || has_silent_rival(id, entry)) {
      // A reader's copy is left, whose promotion or eviction decides; or another put may return.
      entry.since_ns = state_.now_ns() + 1;
      holder.lasting.push_back({id, entry.since_ns});
    } else {
      declare(id, entry);
      store(id, entry);
      declared_[node]++;
    }
  }
}

bool MissingObjects::is_declaring() const {
  constexpr uint64_t kSoonNs = 200'000'000;
  return std::ranges::any_of(declared_, [this](const auto& declared) {
    const auto holder = holders_.find(declared.first);
    if (holder == holders_.end() || holder->second.lasting.empty()) return false;
    return holder->second.lasting.front().since_ns + loss_delay_ns() <= state_.now_ns() + kSoonNs;
  });
}

void MissingObjects::declare(const ObjectId& id, Entry& entry) {
  entry.loss_number = ++last_loss_number_;
  losses_.emplace(std::pair(entry.attributes->scope, entry.loss_number), id);
  losses_in_order_.emplace(entry.loss_number, id);
  changed_.push_back(id);
}

// Nodes hear of the loss before it is stored, because declaring it destroys nothing.
void MissingObjects::store(const ObjectId& id, Entry& entry) {
  if (stored_bytes_ >= kStoredBytesMax) return;
  const StoredLoss loss{id, entry.node, entry};
  last_change_ = state_.decisions().put(DecisionTable::kLosses, id, loss);
  stored_bytes_ += entry.stored_bytes = loss.bytes();
  if (stored_bytes_ < kStoredBytesMax) return;
  log::warn("too_many_losses",
            {{"note", "after a restart of the directory, further lost objects are not found"},
             {"mend", "delete what `objctl ls --lost` lists"}});
}

// Between two epochs the lost objects stay lost.
void MissingObjects::on_epoch() {
  last_change_ = 0;
  if (!state_.decisions().epoch()) return;
  stored_bytes_ = 0;
  for (const auto& [number, id] : std::exchange(losses_in_order_, {})) {
    Entry& entry = entries_.at(id);
    const bool is_stored = std::exchange(entry.stored_bytes, 0) != 0 && number <= stored_through_;
    const Entry former = entry;
    erase(id);
    if (!is_stored) record(id, former, former.node);
  }
  drop_outdated();
  for (const StoredLoss& loss : state_.decisions().load<StoredLoss>(DecisionTable::kLosses)) {
    Entry& entry = insert(loss.id, loss.put, loss.node);
    declare(loss.id, entry);
    stored_bytes_ += entry.stored_bytes = loss.bytes();
    noted_.push_back(loss.id);
  }
}

// No removals are stored for these nodes, so their objects may have been deleted meanwhile.
void MissingObjects::drop_outdated() {
  for (auto& [node, holder] : holders_) {
    const Members::Entry* const member = state_.members().find(node);
    if (member != nullptr && !member->record.is_written_off) continue;
    for (const Waiting& waiting : std::exchange(holder.lasting, {})) {
      if (is_current(waiting)) erase(waiting.id);
    }
  }
}

// Goes round the losses, so that those of ended scopes take no memory and are not counted.
void MissingObjects::forget_freed() {
  constexpr size_t kChecksMax = 256;
  for (size_t left = std::min(kChecksMax, losses_.size()); left > 0; left--) {
    auto next = losses_in_order_.upper_bound(next_to_check_);
    if (next == losses_in_order_.end()) next = losses_in_order_.begin();
    next_to_check_ = next->first;
    // Where one is freed, many are.
    if (find(ObjectId(next->second)) == nullptr) is_behind_ = true;
  }
}

void MissingObjects::erase(const ObjectId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  const Entry& entry = found->second;
  changed_.push_back(id);
  if (entry.holds_back) released_.push_back(id);
  if (entry.attributes.is_kept()) {
    kept_--;
    folders_.on_doubt(entry.attributes, false);
  }
  stored_bytes_ -= entry.stored_bytes;
  if (entry.stored_bytes != 0 && state_.decisions().epoch()) {
    state_.decisions().erase(DecisionTable::kLosses, id);
  }
  losses_.erase({entry.attributes->scope, entry.loss_number});
  losses_in_order_.erase(entry.loss_number);
  entries_.erase(found);
}

}  // namespace obj::directory
