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
  std::unique_ptr<Watched>& watched = watched_[id];
  if (watched != nullptr) return;
  watched = std::make_unique<Watched>();
  if (!connected_) return;
  watched->counted = leaving_.erase(id) > 0;
  if (watched->counted) {
    joining_.push_front(id);
  } else {
    joining_.push_back(id);
  }
}

void SubscriptionSet::remove(const ObjectId& id) {
  const auto watched = extract(watched_, id);
  if (!watched) return;
  if ((*watched)->counted) leaving_.insert(id);
  forget_withdrawn_wishes();
}

SubscriptionSet::Watched* SubscriptionSet::find(const ObjectId& id) const {
  const auto found = watched_.find(id);
  return found == watched_.end() ? nullptr : found->second.get();
}

bool SubscriptionSet::is_nowhere(const ObjectId& id) const {
  const Watched* const watched = find(id);
  return watched != nullptr && watched->answered && watched->located.copies.empty();
}

bool SubscriptionSet::is_joining(const ObjectId& id) const {
  const Watched* const watched = find(id);
  return watched != nullptr && !watched->asked;
}

bool SubscriptionSet::can_join() const {
  return !joining_.empty() && (told_ < told_max_ || find(joining_.front())->counted);
}

void SubscriptionSet::forget_withdrawn_wishes() {
  while (!joining_.empty() && !is_joining(joining_.front())) joining_.pop_front();
}

bool SubscriptionSet::apply(const LocationChange& change) {
  Watched* const found = find(change.id);
  if (found == nullptr) return false;  // we unsubscribed meanwhile
  Watched& watched = *found;
  if (!watched.counted) return false;  // it comes of one that we gave up
  if (change.first) {
    watched.in_snapshot = true;
    watched.snapshot.clear();
    watched.snapshot_shape = change.shape;
  }
  if (!watched.in_snapshot) return apply_one(watched, change);
  if (change.kind == ChangeKind::kAdded) watched.snapshot.push_back(change.location);
  return change.last && finish_snapshot(watched);
}

bool SubscriptionSet::finish_snapshot(Watched& watched) {
  watched.in_snapshot = false;
  watched.answered = true;
  Located& located = watched.located;
  const bool is_news = !watched.told || located.shape != watched.snapshot_shape ||
                       !same_copies(located.copies, watched.snapshot);
  located.shape = watched.snapshot_shape;
  located.copies.swap(watched.snapshot);
  located.copies_known = static_cast<uint32_t>(located.copies.size());
  watched.snapshot = {};
  watched.told = true;
  return is_news;
}

bool SubscriptionSet::apply_one(Watched& watched, const LocationChange& change) {
  Located& located = watched.located;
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
  watched.told = true;
  return true;
}

void SubscriptionSet::tell_all_again() {
  tell_nothing();
  connected_ = true;
  for (const auto& [id, watched] : watched_) {
    watched->in_snapshot = false;
    joining_.push_back(id);
  }
}

void SubscriptionSet::tell_nothing() {
  connected_ = false;
  told_ = 0;
  joining_.clear();
  leaving_.clear();
  for (const auto& [id, watched] : watched_) {
    watched->counted = watched->asked = watched->answered = false;
  }
}

SubscriptionSet::Batch SubscriptionSet::take_untold(size_t count_max) {
  Batch batch{!is_leaving_next(), {}};
  if (!batch.subscribe) {
    while (!leaving_.empty() && batch.ids.size() < count_max) {
      batch.ids.push_back(*leaving_.begin());
      leaving_.erase(leaving_.begin());
    }
    told_ -= batch.ids.size();
    return batch;
  }
  while (can_join() && batch.ids.size() < count_max) {
    batch.ids.push_back(joining_.front());
    Watched& watched = *find(joining_.front());
    if (!std::exchange(watched.counted, true)) told_++;
    watched.asked = true;
    forget_withdrawn_wishes();
  }
  return batch;
}

}  // namespace obj::directory
