// SPDX-License-Identifier: Apache-2.0
#include "node/scope/scope_table.hh"

#include <algorithm>
#include <variant>

#include "base/attributes.hh"
#include "base/log.hh"

namespace obj {

using directory::ScopeEnd;
using directory::StoredScope;

// ---- the journal --------------------------------------------------------------------------------

void ScopeTable::load() {
  if (journal_ == nullptr) return;
  for (const JournalEntry& entry : journal_->load(JournalTable::kScopes)) {
    const bool is_merged = directory::is_merged_scope_key(entry.key);
    const auto stored = is_merged ? directory::decode_merged_scope(entry.value)
                                  : decode_record<StoredScope>(entry.value);
    if (!stored) {
      log::warn("scope_record_unreadable", {{"key", to_hex(entry.key)}});
      continue;
    }
    load(*stored);
    if (!is_merged) continue;
    if (const auto& end = stored->end) {
      write(directory::scope_end_key(end->id, end->version), {.end = end});
    }
    if (stored->record) keep_in_journal(lives_.at(stored->record->id));
    erase(entry.key);
  }
}

void ScopeTable::load(const StoredScope& stored) {
  if (stored.record) {
    clock_.observe(stored.record->newest_version());
    lives_[stored.record->id] = {.record = *stored.record, .is_in_journal = true};
  }
  if (stored.end) {
    clock_.observe(stored.end->version);
    ends_[stored.end->id] = {.end = *stored.end, .is_imported = true};
  }
}

void ScopeTable::write(const ObjectId& key, const StoredScope& stored) {
  if (journal_ != nullptr) journal_->put(JournalTable::kScopes, key, encode_record(stored).bytes());
}

void ScopeTable::erase(const ObjectId& key) {
  if (journal_ != nullptr) journal_->erase(JournalTable::kScopes, key);
}

void ScopeTable::keep_in_journal(Life& life) {
  life.is_in_journal = true;
  write(directory::scope_record_key(life.record.id), {.record = life.record});
}

// ---- records and copies -------------------------------------------------------------------------

const ScopeTable::Record* ScopeTable::find(ScopeId id) const {
  const auto life = lives_.find(id);
  return life != lives_.end() ? &life->second.record : nullptr;
}

std::string ScopeTable::name_of(ScopeId id) const {
  const Record* const record = find(id);
  if (record != nullptr && !record->name.empty()) return record->name;
  const auto ended = ends_.find(id);
  return ended != ends_.end() && !ended->second.name.empty() ? ended->second.name
                                                             : scope_id_text(id);
}

bool ScopeTable::is_lasting(ScopeId id) const {
  const auto life = lives_.find(id);
  return life != lives_.end() && life->second.is_current && life->second.record.is_lasting() &&
         !needs_sync(id);
}

void ScopeTable::on_copy(ScopeId id) {
  const auto life = lives_.find(id);
  if (life == lives_.end() || storage_ == nullptr || life->second.is_in_journal) return;
  keep_in_journal(life->second);
}

bool ScopeTable::has_ended(ScopeId id, Version version, Arrival arrival) const {
  const auto found = ends_.find(id);
  if (found == ends_.end()) return false;
  const Ended& ended = found->second;
  const auto life = lives_.find(id);
  if (life != lives_.end() && life->second.record.overrules(ended.end)) return false;
  return version <= ended.end.version || ended.has_no_next_life ||
         (arrival == Arrival::kFromStorage && version <= ended.late_until);
}

// Storage may withhold this copy of the next life, and find it again.
void ScopeTable::on_spilled(ScopeId id, Version version) {
  const auto found = ends_.find(id);
  if (found == ends_.end() || !lives_.contains(id) || version <= found->second.end.version) return;
  found->second.late_until = std::min(found->second.late_until, version - 1);
}

// ---- the leader ---------------------------------------------------------------------------------

uint64_t ScopeTable::ask(Request request) {
  // A number that no earlier process of this node has used.
  const uint64_t number = request.number = clock_.stamp();
  asked_.emplace(number, Asked{std::move(request)});
  unsent_.push_back(number);
  wake();
  return number;
}

// The leader sends all its records again. The node keeps those that the leader may lack.
void ScopeTable::on_leader(ScopeLeader& leader, uint64_t store) {
  leader_ = &leader;
  mail_ = {};
  mail_.add(directory::ScopeHello{});
  flush_ = 0;
  store_error_.clear();
  arriving_totals_.clear();
  wake();
  for (auto& [id, ended] : ends_) {
    ended.has_no_next_life = false;
    if (ended.is_imported) mail_.add(ended.end);
  }
  std::erase_if(lives_, [&](const auto& entry) {
    const Life& life = entry.second;
    const bool may_be_lost = life.record.is_lasting() && life.record.store != store;
    return !may_be_lost && !life.is_in_journal && uses_.of(entry.first).is_empty();
  });
  for (const auto& [id, use] : uses_.all()) mail_.add(use);
  for (auto& [id, life] : lives_) {
    life.is_current = false;
    mail_.add(life.record);
  }
  unsent_.clear();
  for (auto& [number, asked] : asked_) {
    if (asked.answer) continue;
    // A new store gives the records that it adopts later versions.
    if (store != store_) asked.request.as_of = 0;
    unsent_.push_back(number);
  }
  store_ = store;
}

bool ScopeTable::on_message(std::span<const std::byte> batch) {
  const auto messages = decode_batch<directory::ScopeMessage>(batch);
  if (!messages) return false;
  if (first_heard_ == 0) first_heard_ = clock_.now();
  for (const directory::ScopeMessage& message : *messages) {
    std::visit([this](const auto& each) { take(each); }, message);
  }
  wake();
  return true;
}

void ScopeTable::take(const Record& record) {
  clock_.observe(record.newest_version());
  store_error_.clear();
  if (const auto ended = ends_.find(record.id); ended != ends_.end()) {
    ended->second.has_no_next_life = false;
  }
  Life& life = lives_[record.id];
  const bool is_changed = std::exchange(life.record, record) != record;
  life.was_heard = life.is_current = true;
  if (storage_ == nullptr) {
    if (std::exchange(life.is_in_journal, false)) erase(directory::scope_record_key(record.id));
  } else if (life.is_in_journal ? is_changed
                                : uses_.of(record.id).copies > 0 || needs_sync(record.id)) {
    keep_in_journal(life);
  }
}

void ScopeTable::take(const ScopeEnd& end) {
  clock_.observe(end.version);
  store_error_.clear();
  Ended& ended = ends_[end.id];
  if (ended.is_imported && end.version < ended.end.version) {
    return mail_.add(directory::ScopeEndAck{end.id, end.version});
  }
  if (std::exchange(ended.is_imported, false)) {
    erase(directory::scope_end_key(end.id, ended.end.version));
  }
  if (end.version >= ended.end.version) ended.end = end;
  ended.forget_ns = kForeverNs;

  const auto found = lives_.find(end.id);
  const Life life = found != lives_.end() ? found->second : Life{};
  const bool is_own = found != lives_.end() && life.record.is_ended_by(end);
  const bool is_recent = is_own && life.record.born > first_heard_ && !life.record.is_adopted;
  const bool may_be_stored = life.is_in_journal || (storage_ != nullptr && !is_recent);
  (may_be_stored ? in_storage_ : freeing_).insert(end.id);
  if (life.record.overrules(end)) return;
  if (is_own) {
    lives_.erase(found);
    ended.name = life.record.name;
    ended.has_no_next_life = true;
    ended.late_until = clock_.now();
  }
  for (const auto& listener : listeners_) listener({end.id, end.version, is_own, life.was_heard});
}

void ScopeTable::take(const directory::ScopeAnswer& answer) {
  clock_.observe(answer.version);
  std::vector<ScopeUses::Use> totals = std::exchange(arriving_totals_, {});
  const auto asked = asked_.find(answer.number);
  if (asked == asked_.end()) return;
  Request& request = asked->second.request;
  if (request.kind == Request::Kind::kEnd && request.as_of == 0) {
    request.as_of = answer.version;
    return unsent_.push_back(answer.number);
  }
  if (request.kind == Request::Kind::kList) totals_ = std::move(totals);
  asked->second.answer = answer.version;
  asked->second.refused_for = answer.refused_for;
}

void ScopeTable::step(uint64_t now_ns, bool is_freeing) {
  const bool may_flush = !is_freeing && (flush_ != 0 || !freeing_.empty());
  if (now_ns < next_deadline_ns() && !may_flush) return;
  has_work_ = false;
  report_at_ns_ = now_ns + kReportNs;
  for (; !lingering_.empty() && lingering_.front().first <= now_ns; lingering_.pop_front()) {
    const auto ended = ends_.find(lingering_.front().second);
    if (ended != ends_.end() && ended->second.forget_ns <= now_ns) ends_.erase(ended);
  }
  for (const ScopeUses::Use& use : uses_.take_changes()) mail_.add(use);
  for (const uint64_t number : std::exchange(unsent_, {})) {
    const auto asked = asked_.find(number);
    if (asked != asked_.end()) mail_.add(asked->second.request);
  }
  if (!is_freeing) {
    for (const ScopeId id : std::exchange(freeing_, {})) {
      if (!in_storage_.contains(id)) acknowledge(id);
    }
    if (flush_ != 0) mail_.add(directory::ScopeFlush{std::exchange(flush_, 0)});
  }
  if (!in_storage_.empty() && now_ns >= sync_at_ns_) {
    sync_at_ns_ = now_ns + kStorageRetryNs;
    if (!is_freeing) sync_storage();
  }
  for (const ByteWriter& batch : mail_.take()) {
    if (leader_ != nullptr) leader_->send(batch.bytes());
  }
}

uint64_t ScopeTable::next_deadline_ns() const {
  if (has_work_ || uses_.is_urgent()) return 0;
  return std::min({uses_.has_changes() ? report_at_ns_ : kForeverNs,
                   in_storage_.empty() ? kForeverNs : sync_at_ns_,
                   lingering_.empty() ? kForeverNs : lingering_.front().first});
}

// ---- acknowledging ends -------------------------------------------------------------------------

// The leader keeps an end until storage has shown all its records, and none can return in a crash.
void ScopeTable::sync_storage() {
  if (storage_ != nullptr &&
      (!storage_->are_all_open() || storage_->withheld().totals().objects > 0)) {
    return;
  }
  Versions ends;
  for (const ScopeId id : in_storage_) ends[id] = ends_.at(id).end.version;
  sync_at_ns_ = kForeverNs;
  if (storage_ == nullptr) return sync_journal(ends);
  storage_->sync_removals([this, ends](const Result<void>& result, const std::string& /*why*/) {
    if (result) return sync_journal(ends);
    sync_at_ns_ = clock_.now_ns() + kStorageRetryNs;
    timer_.fire_by(sync_at_ns_);
  });
}

void ScopeTable::sync_journal(const Versions& ends) {
  for (const auto& [id, version] : ends) {
    const auto life = lives_.find(id);
    if (life != lives_.end() && life->second.is_in_journal) continue;
    erase(directory::scope_record_key(id));
  }
  auto done = [this, ends](const Result<void>& result, const std::string& /*why*/) {
    sync_at_ns_ = result ? 0 : clock_.now_ns() + kStorageRetryNs;
    timer_.fire_by(sync_at_ns_);
    if (!result) return;
    for (const auto& [id, version] : ends) {
      if (ends_.at(id).end.version == version && in_storage_.erase(id) > 0) acknowledge(id);
    }
  };
  if (journal_ == nullptr) return done({}, "");
  journal_->sync(std::move(done));
}

void ScopeTable::acknowledge(ScopeId id) {
  Ended& ended = ends_.at(id);
  mail_.add(directory::ScopeEndAck{id, ended.end.version});
  has_work_ = true;
  ended.forget_ns = clock_.now_ns() + kLingerNs;
  lingering_.emplace_back(ended.forget_ns, id);
}

}  // namespace obj
