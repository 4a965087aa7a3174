// SPDX-License-Identifier: Apache-2.0
#include "directory/server/missing_objects.hh"

#include <algorithm>

namespace obj::directory {

MissingObjects::MissingObjects(DirectoryState& state, HasEnded has_ended)
    : state_(state), has_ended_(std::move(has_ended)) {
  state_.add_observer(*this);
  state_.add_delete_observer([this](const Tombstone& tombstone) {
    const auto found = entries_.find(tombstone.id);
    if (found != entries_.end() && tombstone.covers(found->second.version)) erase(tombstone.id);
  });
}

void MissingObjects::on_copy_changed(const LocationChange& change, ChangeCause cause) {
  const AttributesRef& attributes = change.shape.attributes;
  // A standby directory hears no deletes, so it cannot tell what a withdrawal means.
  const bool is_withdrawn =
      cause == ChangeCause::kReport && state_.is_querying(change.location.node.node);
  const bool is_retired = cause == ChangeCause::kRetired;
  // Only a silent node can return with an object that is not kept.
  const bool matters =
      attributes.is_kept() ? is_retired || is_withdrawn : attributes->is_exclusive && is_retired;
  const bool may_be_last = matters && change.kind == ChangeKind::kRemoved &&
                           change.location.copy.role == CopyRole::kPrimary;
  if (may_be_last && entries_.size() < kObjectsMax) {
    const Entry entry{change.shape.version, attributes, change.location.node.node, state_.now_ns()};
    if (is_freed(entry)) return;
    erase(change.id);
    entries_.emplace(change.id, entry);
    waiting_.push_back({change.id, entry.since_ns});
    // A plain put of the id ends the loss as well.
    state_.observe_plain_objects(this);
  } else if (!entries_.contains(change.id)) {
    return;
  }
  noted_.push_back(change.id);
}

bool MissingObjects::is_freed(const Entry& entry) const {
  const Attributes& attributes = *entry.attributes;
  const Version now = state_.clock().now();
  const bool has_expired = attributes.ttl_ms != 0 && now >= entry.version &&
                           (now - entry.version) / 1'000'000 >= attributes.ttl_ms;
  return has_expired ||
         (attributes.scope != kNoScope && has_ended_(attributes.scope, entry.version));
}

const MissingObjects::Entry* MissingObjects::find(const ObjectId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return nullptr;
  if (!is_freed(found->second)) return &found->second;
  erase(id);
  return nullptr;
}

void MissingObjects::step(std::vector<ObjectId>& changed) {
  for (size_t done = 0; done < kSlice && !noted_.empty(); done++) {
    const ObjectId id = noted_.front();
    noted_.pop_front();
    examine(id);
  }
  declare_overdue();
  forget_freed();
  if (entries_.empty()) state_.observe_plain_objects(nullptr);
  changed.insert(changed.end(), changed_.begin(), changed_.end());
  changed_.clear();
}

void MissingObjects::examine(const ObjectId& id) {
  const Located located = state_.describe(id);
  const Entry* const entry = find(id);
  if (entry == nullptr) return;
  const bool has_primary = std::ranges::any_of(
      located.copies, [](const Location& each) { return each.copy.role == CopyRole::kPrimary; });
  if (!has_primary) return changed_.push_back(id);
  const Tombstone replaced{id, entry->version};
  const bool is_replaced = entry->loss_number != 0 && !replaced.covers(located.shape.version);
  erase(id);
  // Its holder may still return, and must not serve the old bytes beside the new ones.
  if (is_replaced) state_.delete_up_to(replaced);
}

void MissingObjects::declare_overdue() {
  is_behind_ = false;
  if (!state_.is_settled()) return;
  const DirectoryOptions& options = state_.options();
  // The holder was silent for a lease before its copies went.
  const uint64_t patience_ns =
      uint64_t{options.loss_timeout_ms - std::min(options.lease_ms, options.loss_timeout_ms)} *
      1'000'000;
  for (size_t done = 0; !waiting_.empty(); done++) {
    const auto [id, since_ns] = waiting_.front();
    if (state_.now_ns() < since_ns + patience_ns) return;
    is_behind_ = done == kSlice;
    if (is_behind_) return;
    const bool has_copies = entries_.contains(id) && !state_.describe(id).copies.empty();
    const Entry* const entry = find(id);
    const bool is_current =
        entry != nullptr && entry->since_ns == since_ns && entry->loss_number == 0;
    // Time in which this directory stood still does not count towards the holder's loss.
    if (is_current && state_.node(entry->node).status == NodeStatus::kDead &&
        !state_.is_lost(entry->node)) {
      return;
    }
    waiting_.pop_front();
    if (!is_current) continue;
    if (!entry->attributes.is_kept()) {
      erase(id);
    } else if (has_copies) {
      // A reader's copy is left. Its promotion or its eviction decides.
      entries_.at(id).since_ns = state_.now_ns() + 1;
      waiting_.push_back({id, state_.now_ns() + 1});
    } else {
      entries_.at(id).loss_number = ++last_loss_number_;
      losses_.emplace(std::pair(entry->attributes->scope, last_loss_number_), id);
      changed_.push_back(id);
    }
  }
}

// Goes round the losses, so that those of ended scopes take no memory.
void MissingObjects::forget_freed() {
  constexpr size_t kChecksMax = 64;
  for (size_t done = 0; done < std::min(kChecksMax, losses_.size()); done++) {
    auto next = losses_.upper_bound(next_to_check_);
    if (next == losses_.end()) next = losses_.begin();
    next_to_check_ = next->first;
    find(ObjectId(next->second));
  }
}

void MissingObjects::erase(const ObjectId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  changed_.push_back(id);
  losses_.erase({found->second.attributes->scope, found->second.loss_number});
  entries_.erase(found);
}

}  // namespace obj::directory
