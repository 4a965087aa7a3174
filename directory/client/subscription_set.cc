// SPDX-License-Identifier: Apache-2.0
#include "directory/client/subscription_set.hh"

#include <algorithm>
#include <utility>

namespace obj::directory {
namespace {

// A node has one copy, and has written one record to shared storage.
auto find_same(std::vector<Location>& copies, const Location& location) {
  const auto key = [](const Location& each) {
    return std::pair(each.node.node, each.copy.state == CopyState::kShared);
  };
  return std::ranges::find(copies, key(location), key);
}

// Snapshots come in the directory's order, changes in that of events.
bool same_copies(std::vector<Location> left, std::vector<Location> right) {
  const auto by_node = [](const Location& a, const Location& b) { return a.node < b.node; };
  std::sort(left.begin(), left.end(), by_node);
  std::sort(right.begin(), right.end(), by_node);
  return left == right;
}

}  // namespace

// Who was about to leave stays, and asks what it has missed. The directory must not take a node for
// one that does not subscribe while that pulls by what it heard before: a delete would pass it by.
void SubscriptionSet::add(const ObjectId& id) {
  Entry& entry = index_.find_or_insert(id, [this]() -> Entry& { return take_spare(); });
  if (entry.stage != kSpare && entry.stage != kLeaving) return;
  entry.id = id;
  entry.located.shape = {};
  entry.located.copies_known = 0;
  entry.located.copies.clear();
  entry.in_snapshot = entry.told = entry.answered = entry.outdated = false;
  move_before(entry, kJoining, entry.counted ? *heads_[kJoining].next : heads_[kJoining]);
}

const Located* SubscriptionSet::remove(const ObjectId& id) {
  Entry* const entry = find(id);
  if (entry == nullptr) return nullptr;
  if (!entry->counted) {
    release(*entry);
    return nullptr;
  }
  move(*entry, kLeaving);
  return &entry->located;
}

void SubscriptionSet::forget(const ObjectId& id) {
  Entry* const entry = find(id);
  if (entry == nullptr) return;
  entry->located = {};
  entry->in_snapshot = entry->told = entry->answered = false;
}

// REQUIRES: `place` is another entry, or the head, of the ring of that stage.
inline void SubscriptionSet::move_before(Entry& entry, Stage to, Entry& place) {
  entry.previous->next = entry.next;
  entry.next->previous = entry.previous;
  entry.next = &place;
  entry.previous = std::exchange(place.previous, &entry);
  entry.previous->next = &entry;
  sizes_[std::exchange(entry.stage, to)]--;
  sizes_[to]++;
}

inline SubscriptionSet::Entry& SubscriptionSet::take_spare() {
  if (sizes_[kSpare] > 0) return *heads_[kSpare].previous;
  sizes_[kSpare]++;
  return entries_.emplace_back();  // a ring of its own, until the caller moves it
}

inline void SubscriptionSet::release(Entry& entry) {
  index_.erase(entry);
  entry.counted = entry.is_owed = false;
  move(entry, kSpare);
}

bool SubscriptionSet::is_nowhere(const ObjectId& id) const {
  const Entry* const entry = find(id);
  return entry != nullptr && entry->answered && entry->located.copies.empty();
}

// A broadcast tree names only some copies, and does so also while the directory rebuilds. A
// snapshot that comes before the question was sent answers an earlier one, and may be old. So may
// one that the directory had put off, and if that denies the object, the node asks once more.
inline void SubscriptionSet::note_snapshot(Entry& entry, const LocationChange& last) {
  entry.told = true;
  entry.outdated = entry.is_owed = false;
  if (std::exchange(entry.may_be_early, false) && entry.located.copies.empty() &&
      entry.stage == kAsked) {
    move_before(entry, kJoining, *heads_[kJoining].next);
  }
  entry.answered |= last.location.copy.use == SourceUse::kAny && entry.stage == kAsked;
}

const Located* SubscriptionSet::apply(const LocationChange& change) {
  Entry* const entry = find(change.id);
  // We unsubscribed meanwhile, or it comes of a subscription that we gave up.
  if (entry == nullptr || !entry->counted) return nullptr;
  // A first snapshot of one record has nothing to be compared with.
  if (change.first && change.last && !entry->told) {
    entry->located.shape = change.shape;
    if (change.kind == ChangeKind::kAdded) entry->located.copies.push_back(change.location);
    entry->located.copies_known = change.kind == ChangeKind::kAdded ? 1 : 0;
    entry->in_snapshot = false;
    note_snapshot(*entry, change);
    return &entry->located;
  }
  const bool is_news = change.first || entry->in_snapshot ? apply_snapshot(*entry, change)
                                                          : apply_one(*entry, change);
  return is_news ? &entry->located : nullptr;
}

bool SubscriptionSet::apply_snapshot(Entry& entry, const LocationChange& change) {
  Located& located = entry.located;
  Located& snapshot = entry.snapshot;
  if (change.first) {
    snapshot.shape = change.shape;
    snapshot.copies.clear();
  }
  if (change.kind == ChangeKind::kAdded) snapshot.copies.push_back(change.location);
  entry.in_snapshot = !change.last;
  if (!change.last) return false;
  snapshot.copies_known = static_cast<uint32_t>(snapshot.copies.size());
  const bool is_first_nothing = !entry.answered && snapshot.copies.empty();
  const bool is_news = !entry.told || is_first_nothing || located.shape != snapshot.shape ||
                       !same_copies(located.copies, snapshot.copies);
  located = snapshot;
  note_snapshot(entry, change);
  return is_news;
}

bool SubscriptionSet::apply_one(Entry& entry, const LocationChange& change) {
  Located& located = entry.located;
  const auto known = find_same(located.copies, change.location);
  const bool is_known = known != located.copies.end();
  if (change.kind == ChangeKind::kRemoved) {
    if (!is_known || *known != change.location) return false;
    located.copies.erase(known);
    if (located.copies.empty()) located.shape = {};
  } else {
    if (is_known && *known == change.location && located.shape == change.shape) return false;
    // Another put: what was known of the first one came before its removal could be told.
    if (located.shape != change.shape) located.copies.clear();
    located.shape = change.shape;
    const auto place = find_same(located.copies, change.location);
    if (place != located.copies.end())
      *place = change.location;
    else
      located.copies.push_back(change.location);
  }
  located.copies_known = static_cast<uint32_t>(located.copies.size());
  entry.told = true;
  return true;
}

void SubscriptionSet::tell_all_again() {
  tell_nothing();
  connected_ = true;
}

void SubscriptionSet::tell_nothing() {
  connected_ = false;
  told_ = 0;
  while (leaving() > 0) release(first(kLeaving));
  Entry& joining = heads_[kJoining];
  Entry& behind_asked = *joining.next;
  while (sizes_[kAsked] > 0) move_before(first(kAsked), kJoining, behind_asked);
  for (Entry* entry = joining.next; entry != &joining; entry = entry->next) {
    entry->in_snapshot = entry->counted = entry->answered = entry->is_owed = false;
    entry->outdated = true;
  }
}

const SubscriptionSet::Batch& SubscriptionSet::take_untold(size_t count_max) {
  batch_.subscribe = can_join();
  batch_.ids.clear();
  for (; batch_.subscribe && count_max > 0 && can_join(); count_max--) {
    Entry& entry = first(kJoining);
    batch_.ids.push_back(entry.id);
    if (!std::exchange(entry.counted, true)) told_++;
    entry.may_be_early = std::exchange(entry.is_owed, true);
    move(entry, kAsked);
  }
  for (; !batch_.subscribe && count_max > 0 && leaving() > 0; count_max--) {
    batch_.ids.push_back(first(kLeaving).id);
    told_--;
    release(first(kLeaving));
  }
  return batch_;
}

}  // namespace obj::directory
