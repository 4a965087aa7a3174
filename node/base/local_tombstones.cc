// SPDX-License-Identifier: Apache-2.0
#include "node/base/local_tombstones.hh"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/byte_codec.hh"
#include "base/clock.hh"

namespace obj {

std::vector<directory::Tombstone> LocalTombstones::attach(Journal& journal, VersionClock& clock) {
  journal_ = &journal;
  std::vector<directory::Tombstone> loaded;
  for (const JournalEntry& entry : journal.load(JournalTable::kTombstones)) {
    ByteReader in(entry.value);
    const directory::Tombstone tombstone{in.id(), in.u64(), in.u64()};
    if (!in.is_complete() || !tombstone.is_valid()) continue;
    // The journals of two spill directories may each have one.
    const auto [place, is_new] = kept_.try_emplace(tombstone.id, Kept{tombstone});
    directory::Tombstone& kept = place->second.tombstone;
    if (std::tie(tombstone.version, tombstone.spared) > std::tie(kept.version, kept.spared)) {
      kept = tombstone;
    }
    if (!is_new) write(kept);
    clock.observe(tombstone.version);
    loaded.push_back(tombstone);
  }
  return loaded;
}

void LocalTombstones::attach(Storage& storage) {
  storage_ = &storage;
  storage.add_record_listener(*this);
  storage.set_screen([this](const SpillCopy& copy) {
    return covers(copy) ? Screening::kRemove : Screening::kServe;
  });
  if (kept_.empty()) return;
  // An older record that takes the place of one of these passes the screen.
  for (const ObjectId& id : storage.list_cold()) {
    if (covers(storage.find(id)->copy)) storage.remove(id);
  }
}

// ---- the set ------------------------------------------------------------------------------------

// Storage serves one record of an id, so the tombstone may as well cover all older puts. That of a
// staged put must not, and has a key of its own.
void LocalTombstones::keep(const directory::Tombstone& tombstone) {
  const ObjectId id =
      tombstone.is_staged ? directory::staged_key({tombstone.id, tombstone.version}) : tombstone.id;
  directory::Tombstone& kept = kept_[id].tombstone;
  kept = {.id = id, .version = std::max(kept.version, tombstone.version)};
  const SpilledObject* record = storage_->find(id);
  if (record == nullptr) record = storage_->withheld().find(id);
  if (record != nullptr && kept.covers(record->copy.version)) kept.spared = record->copy.version;
  write(kept);
  release(kept);
}

// A put that follows the delete has a lower version if its node's clock was behind.
void LocalTombstones::on_recorded(const SpilledObject& object) {
  while (const std::optional<ObjectId> key = covering_key(object.copy)) {
    directory::Tombstone& kept = kept_.at(*key).tombstone;
    kept.spared = object.copy.version;
    write(kept);
  }
}

void LocalTombstones::write(const directory::Tombstone& tombstone) {
  last_write_++;
  if (journal_ == nullptr) return;
  ByteWriter value;
  value.id(tombstone.id).u64(tombstone.version).u64(tombstone.spared);
  journal_->put(JournalTable::kTombstones, tombstone.id, value.bytes());
}

void LocalTombstones::release(const directory::Tombstone& tombstone) {
  const auto found = kept_.find(tombstone.id);
  if (found == kept_.end() || found->second.tombstone.version > tombstone.version) return;
  if (!std::exchange(found->second.is_released, true)) released_.push_back(tombstone.id);
  timer_.wake();
}

void LocalTombstones::release_all() {
  for (const auto& [id, kept] : kept_) release(kept.tombstone);
}

void LocalTombstones::forget(const std::vector<ObjectId>& ids) {
  for (const ObjectId& id : ids) {
    const auto found = kept_.find(id);
    if (found == kept_.end() || !found->second.is_released) continue;
    if (may_return(id)) {
      released_.push_back(id);
      continue;
    }
    kept_.erase(found);
    if (journal_ != nullptr) journal_->erase(JournalTable::kTombstones, id);
  }
}

std::optional<ObjectId> LocalTombstones::covering_key(const SpillCopy& copy) const {
  if (kept_.empty()) return std::nullopt;
  for (const ObjectId& key : {copy.id, directory::staged_key({copy.id, copy.version})}) {
    const auto found = kept_.find(key);
    if (found != kept_.end() && found->second.tombstone.covers(copy.version)) return key;
  }
  return std::nullopt;
}

std::vector<directory::Tombstone> LocalTombstones::all() const {
  std::vector<directory::Tombstone> tombstones;
  for (const auto& [id, kept] : kept_) tombstones.push_back(kept.tombstone);
  return tombstones;
}

// ---- durability ---------------------------------------------------------------------------------

void LocalTombstones::on_forgotten(const SpilledObject& object) {
  note_removal(object.copy.id);
  if (!is_deleting_ && on_dropped_) on_dropped_(object.copy.id);
}

void LocalTombstones::note_removal(const ObjectId& id) {
  last_removals_[bucket_of(id)] = ++last_removal_;
}

bool LocalTombstones::is_storage_behind() const {
  return is_storage_late_ || !are_all_stores_open();
}

bool LocalTombstones::may_return(const ObjectId& id) const {
  return is_removal_pending(id) || !are_all_stores_open();
}

void LocalTombstones::secure(std::vector<directory::Tombstone> tombstones,
                             std::function<void(bool)> done) {
  waiters_.push_back({std::move(tombstones), std::move(done), last_removal_});
  timer_.wake();
}

// Storage is behind, so the journal must do. Those that are kept already are the first in line.
void LocalTombstones::keep_waiting() {
  bool has_kept = false;
  for (auto each = waiters_.rbegin(); each != waiters_.rend() && each->write == 0; ++each) {
    if (released_.size() + each->tombstones.size() > kReleasedMax || journal_ == nullptr) continue;
    for (const directory::Tombstone& tombstone : each->tombstones) keep(tombstone);
    each->write = ++last_write_;
    each->since_ns = std::max<uint64_t>(timer_.now_ns(), 1);
    has_kept = true;
  }
  if (has_kept) sync_journal();
}

void LocalTombstones::sync_journal() {
  answered_write_ = synced_write_;
  journal_->sync([this, write = last_write_](const Result<void>& result, const std::string&) {
    answered_write_ = std::max(answered_write_, write);
    if (result) synced_write_ = std::max(synced_write_, write);
    timer_.wake();
  });
}

bool LocalTombstones::wants_storage_sync() const {
  if (is_syncing_storage_) return false;
  const bool is_awaited = !waiters_.empty() && waiters_.back().removal > synced_removal_;
  return is_awaited || is_storage_late_ || (!released_.empty() && are_all_stores_open());
}

void LocalTombstones::sync_storage() {
  // Records that a store has brought back since were removed before this sync.
  std::vector<ObjectId> released;
  if (are_all_stores_open()) released.swap(released_);
  if (storage_ == nullptr) return forget(released);
  is_syncing_storage_ = true;
  storage_->sync_removals([this, removal = last_removal_, released = std::move(released)](
                              const Result<void>& result, const std::string&) {
    is_syncing_storage_ = false;
    is_storage_late_ = !result;
    timer_.wake();
    if (!result) {
      storage_retry_ns_ = timer_.now_ns() + kStorageTimeoutNs;
      released_.insert(released_.end(), released.begin(), released.end());
      return;
    }
    synced_removal_ = removal;
    forget(released);
  });
}

uint64_t LocalTombstones::due_ns(const Waiter& waiter) const {
  if (waiter.since_ns == 0) return 0;
  if (waiter.removal > synced_removal_ && !is_storage_late_ && waiter.write == 0) {
    return waiter.since_ns + kStorageTimeoutNs;
  }
  return waiter.write > answered_write_ ? waiter.since_ns + kJournalTimeoutNs : 0;
}

void LocalTombstones::step(uint64_t now_ns) {
  for (auto last = waiters_.rbegin(); last != waiters_.rend() && last->since_ns == 0; ++last) {
    last->since_ns = std::max<uint64_t>(now_ns, 1);
  }
  if (now_ns >= storage_retry_ns_ && wants_storage_sync()) sync_storage();
  while (!waiters_.empty() && waiters_.front().since_ns != 0) {
    const Waiter& first = waiters_.front();
    const bool is_synced = first.removal <= synced_removal_;
    if (!is_synced && now_ns >= first.since_ns + kStorageTimeoutNs) is_storage_late_ = true;
    if (is_storage_behind()) keep_waiting();
    if (due_ns(first) > now_ns) break;
    const bool is_durable = first.tombstones.empty() || (is_synced && are_all_stores_open()) ||
                            (first.write != 0 && first.write <= synced_write_);
    const auto done = std::move(waiters_.front().done);
    waiters_.pop_front();
    done(is_durable);
  }
  if (wants_storage_sync()) timer_.fire_by(storage_retry_ns_);
  if (waiters_.empty() && released_.empty()) return;
  timer_.watch();  // for a store that goes away or returns
  timer_.fire_by(waiters_.empty() ? now_ns + kStorageTimeoutNs : due_ns(waiters_.front()));
}

}  // namespace obj
