// SPDX-License-Identifier: Apache-2.0
#include "node/scope/scope_table.hh"

#include <algorithm>
#include <cstring>

#include "base/log.hh"
#include "base/scope_name.hh"

namespace obj {
namespace {

ObjectId scope_journal_key(ScopeId id) {
  ObjectId key;
  std::memcpy(key.bytes.data(), &id, sizeof id);
  return key;
}

}  // namespace

void ScopeTable::load() {
  if (journal_ == nullptr) return;
  for (const JournalEntry& entry : journal_->load(JournalTable::kScopes)) {
    ByteReader in(entry.value);
    const Record record = directory::read_scope_record(in);
    if (!in.is_complete()) {
      log::warn("scope_record_unreadable", {{"key", to_hex(entry.key)}});
      continue;
    }
    clock_.observe(std::max(record.opened, record.end.version));
    records_[record.id] = record;
  }
}

void ScopeTable::attach(ScopeDirectories& directories) {
  directories_ = &directories;
  links_.assign(directories.count(), {});
}

// ---- records ------------------------------------------------------------------------------------

const ScopeTable::Record* ScopeTable::find(ScopeId id) const {
  const auto found = records_.find(id);
  return found != records_.end() ? &found->second : nullptr;
}

std::string ScopeTable::name_of(ScopeId id) const {
  const Record* const record = find(id);
  return record != nullptr && !record->name.empty() ? record->name : scope_id_text(id);
}

void ScopeTable::take(const Record& record, std::optional<size_t> from) {
  clock_.observe(std::max(record.opened, record.end.version));
  const bool is_needed = records_.contains(record.id) || !uses_.of(record.id).is_empty();
  if (!is_needed && record.has_expired(clock_.now())) return;
  Record& kept = records_.try_emplace(record.id, Record{.id = record.id}).first->second;
  if (!kept.merge(record)) return;
  store(kept);
  for (size_t directory = 0; directory < links_.size(); directory++) {
    if (directory != from || kept != record) links_[directory].mail.records.push_back(kept);
  }
  has_mail_ = true;
  for (const auto& listener : listeners_) listener(Record(kept));
}

void ScopeTable::store(const Record& record) {
  if (journal_ == nullptr) return;
  ByteWriter out;
  directory::write_scope_record(record, out);
  journal_->put(JournalTable::kScopes, scope_journal_key(record.id), out.bytes());
}

void ScopeTable::expire() {
  expire_at_ns_ = now_ns_ + kExpireEveryNs;
  // Objects that turn up after their record has expired would stay.
  if (state_.has_hidden_records && records_.size() < kRecordsMax / 2) return;
  std::erase_if(records_, [this](const auto& entry) {
    const auto& [id, record] = entry;
    if (!record.has_expired(clock_.now()) || !uses_.of(id).is_empty()) return false;
    if (journal_ != nullptr) journal_->erase(JournalTable::kScopes, scope_journal_key(id));
    return true;
  });
}

// ---- requests -----------------------------------------------------------------------------------

ScopeTable::Ticket ScopeTable::next_ticket() {
  has_mail_ = true;
  return ++last_ticket_;
}

bool ScopeTable::is_done(uint64_t directory::ScopeTickets::* kind, Ticket ticket) const {
  bool is_answered = false;
  for (size_t directory = 0; directory < links_.size(); directory++) {
    if (!directories_->is_connected(directory)) continue;
    if (links_[directory].answered.*kind < ticket) return false;
    is_answered = true;
  }
  return is_answered;
}

// ---- the directories ----------------------------------------------------------------------------

void ScopeTable::on_connected(size_t directory) {
  Link& link = links_.at(directory);
  link.mail = {};
  link.sent = link.answered;
  link.due.clear();
  link.totals.clear();
  link.barrier = 0;
  for (const auto& [id, record] : records_) link.mail.records.push_back(record);
  for (const auto& [id, use] : uses_.all()) link.mail.uses.push_back(use);
  if (link.new_until_ns == 0) link.new_until_ns = clock_.now_ns() + kNewNs;
  send(directory);
}

void ScopeTable::on_queried(size_t directory) {
  links_.at(directory).sent.list = listed_;
  has_mail_ = true;
}

void ScopeTable::on_message(size_t directory, const directory::ScopeMessage& message) {
  for (const Record& record : message.records) take(record, directory);
  Link& link = links_.at(directory);
  for (const directory::ScopeDue& due : message.dues) {
    if (due.is_due) {
      link.due.insert(due.id);
    } else {
      link.due.erase(due.id);
    }
  }
  link.totals.insert(link.totals.end(), message.uses.begin(), message.uses.end());
  if (message.tickets.list != 0) {
    listed_ = std::max(listed_, message.tickets.list);
    totals_ = std::exchange(link.totals, {});
  }
  link.answered.sync = std::max(link.answered.sync, message.tickets.sync);
  link.answered.flush = std::max(link.answered.flush, message.tickets.flush);
  link.barrier = std::max(link.barrier, message.barrier);
  has_mail_ |= link.barrier != 0;
}

void ScopeTable::step(uint64_t now_ns, const NodeState& state) {
  now_ns_ = now_ns;
  state_ = state;
  for (size_t directory = 0; links_.size() > 1 && directory < links_.size(); directory++) {
    Link& link = links_[directory];
    if (link.seen_ns == kForeverNs || directories_->is_connected(directory)) link.seen_ns = now_ns;
  }
  if (now_ns < next_deadline_ns()) return;
  if (now_ns >= expire_at_ns_) expire();
  has_mail_ = false;
  report_at_ns_ = now_ns + kReportNs;
  const std::vector<ScopeUses::Use> changes = uses_.take_changes();
  for (size_t directory = 0; directory < links_.size(); directory++) {
    Link& link = links_[directory];
    link.mail.uses.insert(link.mail.uses.end(), changes.begin(), changes.end());
    if (directories_->is_connected(directory)) {
      send(directory);
    } else {
      link.mail = {};
    }
  }
}

uint64_t ScopeTable::next_deadline_ns() const {
  if (has_mail_ || uses_.is_urgent()) return 0;
  return std::min(uses_.has_changes() ? report_at_ns_ : kForeverNs,
                  records_.empty() ? kForeverNs : expire_at_ns_);
}

void ScopeTable::send(size_t directory) {
  Link& link = links_[directory];
  directory::ScopeMessage mail = std::exchange(link.mail, {});
  const auto ask = [](Ticket wanted, Ticket& sent) { return wanted > sent ? sent = wanted : 0; };
  mail.tickets.sync = ask(wanted_.sync, link.sent.sync);
  mail.tickets.flush = ask(wanted_.flush, link.sent.flush);
  if (directory == directories_->queried() && wanted_.list > listed_) {
    mail.tickets.list = ask(wanted_.list, link.sent.list);
  }
  if (link.barrier != 0 && state_.is_freeing) {
    has_mail_ = true;
  } else if (link.barrier != 0) {
    mail.barrier = std::exchange(link.barrier, 0);
    for (const ScopeId id : link.due) {
      if (is_vetoed(id)) mail.dues.push_back({id, false});
    }
  }
  if (mail == directory::ScopeMessage{}) return;
  mail.is_from_new_node = clock_.now_ns() < link.new_until_ns;
  directories_->send(directory, mail);
}

// Another directory may see members that the asking one cannot. One whose connection has just
// broken, or is not made yet, gets the time to say so. A restarted node must find its objects
// first.
bool ScopeTable::is_vetoed(ScopeId id) const {
  if (uses_.of(id).is_held()) return true;
  for (size_t directory = 0; directory < links_.size(); directory++) {
    const Link& link = links_[directory];
    const bool objects = directories_->is_connected(directory) ? !link.due.contains(id)
                                                               : now_ns_ < link.seen_ns + kRedialNs;
    if (objects || (state_.has_hidden_records && now_ns_ < link.new_until_ns)) return true;
  }
  return false;
}

}  // namespace obj
