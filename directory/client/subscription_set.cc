// SPDX-License-Identifier: Apache-2.0
#include "directory/client/subscription_set.hh"

#include <algorithm>
#include <iterator>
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
  const auto [place, is_new] = index_.try_emplace(id);
  if (is_new) {
    if (at(kSpare).empty()) at(kSpare).emplace_back();
    place.value() = std::prev(at(kSpare).end());
  } else if (place->second->stage != kLeaving) {
    return;
  }
  const Entries::iterator entry = place->second;
  entry->id = id;
  entry->located.shape = {};
  entry->located.copies_known = 0;
  entry->located.copies.clear();
  entry->in_snapshot = entry->told = entry->answered = false;
  move(entry, kJoining);
  if (entry->counted) at(kJoining).splice(at(kJoining).begin(), at(kJoining), entry);
}

const Located* SubscriptionSet::remove(const ObjectId& id) {
  const auto found = index_.find(id);
  if (found == index_.end() || found->second->stage == kLeaving) return nullptr;
  const Entries::iterator entry = found->second;
  if (!entry->counted) {
    release(entry);
    return nullptr;
  }
  move(entry, kLeaving);
  return &entry->located;
}

void SubscriptionSet::move(Entries::iterator entry, Stage to) {
  at(to).splice(at(to).end(), at(std::exchange(entry->stage, to)), entry);
}

void SubscriptionSet::release(Entries::iterator entry) {
  index_.erase(entry->id);
  entry->counted = false;
  move(entry, kSpare);
}

bool SubscriptionSet::is_nowhere(const ObjectId& id) const {
  const Entry* const entry = find(id);
  return entry != nullptr && entry->answered && entry->located.copies.empty();
}

const Located* SubscriptionSet::apply(const LocationChange& change) {
  Entry* const entry = find(change.id);
  // We unsubscribed meanwhile, or it comes of a subscription that we gave up.
  if (entry == nullptr || !entry->counted) return nullptr;
  const bool is_news = change.first || entry->in_snapshot ? apply_snapshot(*entry, change)
                                                          : apply_one(*entry, change);
  return is_news ? &entry->located : nullptr;
}

bool SubscriptionSet::apply_snapshot(Entry& entry, const LocationChange& change) {
  Located& located = entry.located;
  // A first snapshot of one record has nothing to be compared with.
  const bool is_only = change.first && change.last && !entry.told;
  Located& snapshot = is_only ? located : entry.snapshot;
  if (change.first) {
    snapshot.shape = change.shape;
    snapshot.copies.clear();
  }
  if (change.kind == ChangeKind::kAdded) snapshot.copies.push_back(change.location);
  entry.in_snapshot = !change.last;
  if (!change.last) return false;
  snapshot.copies_known = static_cast<uint32_t>(snapshot.copies.size());
  const bool is_news = !entry.told || located.shape != snapshot.shape ||
                       !same_copies(located.copies, snapshot.copies);
  if (!is_only) located = snapshot;
  entry.told = true;
  // A broadcast tree names only some copies, and does so also while the directory rebuilds.
  entry.answered |= change.location.copy.use == SourceUse::kAny;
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
  while (!at(kLeaving).empty()) release(at(kLeaving).begin());
  at(kJoining).splice(at(kJoining).begin(), at(kAsked));
  for (Entry& entry : at(kJoining)) {
    entry.stage = kJoining;
    entry.in_snapshot = entry.counted = entry.answered = false;
  }
}

const SubscriptionSet::Batch& SubscriptionSet::take_untold(size_t count_max) {
  batch_.subscribe = can_join();
  batch_.ids.clear();
  for (; batch_.subscribe && count_max > 0 && can_join(); count_max--) {
    const auto entry = at(kJoining).begin();
    batch_.ids.push_back(entry->id);
    if (!std::exchange(entry->counted, true)) told_++;
    move(entry, kAsked);
  }
  for (; !batch_.subscribe && count_max > 0 && leaving() > 0; count_max--) {
    batch_.ids.push_back(at(kLeaving).front().id);
    told_--;
    release(at(kLeaving).begin());
  }
  return batch_;
}

}  // namespace obj::directory
