// SPDX-License-Identifier: Apache-2.0
#include "node/scope/lifetimes.hh"

#include <algorithm>
#include <utility>

#include "node/write/writes.hh"
#include "node/write/object_deleter.hh"

namespace obj {

Lifetimes::Lifetimes(NodeParts& parts)
    : parts_(parts),
      timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }),
      table_(parts.store.clock(), uses_, parts.journal, timer_),
      index_(parts.store.clock(), parts.saved_clock, uses_, table_, timer_) {
  parts_.store.listeners().add(index_);
  table_.add_listener([this](const ScopeTable::Ending& ending) { index_.on_end(ending); });
  // After the index has read the clock, since the stored versions may be ahead of it.
  table_.load();
}

Lifetimes::~Lifetimes() { parts_.store.listeners().remove(index_); }

void Lifetimes::attach(Storage& storage) {
  table_.attach(storage);
  storage.add_record_listener(index_);
  storage.spilled().for_each([this](const SpilledObject& object) { index_.on_recorded(object); });
}

void Lifetimes::attach(directory::DirectoryClient& client) {
  leader_.emplace(table_, index_, client);
}

void Lifetimes::begin_alone(LoneFolders::Start start) {
  alone_.emplace(parts_, table_, timer_, start);
}

void Lifetimes::keep_house() {
  if (!leader_ && !folders().is_empty()) timer_.wake();
  if (std::exchange(has_record_expired_, false)) parts_.saved_clock.save_now(parts_.store.clock());
  index_.read_clock();
}

void Lifetimes::step(uint64_t now_ns) {
  for (uint32_t count = 0; count < kFreesMax; count++) {
    const auto due = index_.take_due(now_ns);
    if (!due) break;
    free(*due);
  }
  table_.step(now_ns, index_.is_freeing() || removals_ > 0);
  if (alone_) alone_->step(now_ns);
  if (!lists_.empty()) answer_lists(now_ns);

  timer_.fire_by(std::min(index_.next_deadline_ns(), table_.next_deadline_ns()));
  if (!lists_.empty()) timer_.fire_by(lists_.front().deadline_ns);
}

void Lifetimes::free(const LifetimeIndex::Due& due) {
  if (due.is_late_put && parts_.cluster != nullptr) {
    removals_++;
    parts_.writes->remove_put({due.id, due.version});
  }
  // A crash may bring the record back, and the reboot may set the wall clock back.
  if (due.has_expired && parts_.find_record(due.id) != nullptr) has_record_expired_ = true;
  parts_.deleter->delete_up_to(directory::Tombstone::of_put(due.id, due.version));
  Holding& counter = due.has_expired ? counters_.expired : counters_.freed;
  counter.objects++;
  counter.bytes += due.bytes;
}

std::string Lifetimes::why_unanswered() const {
  if (leader_ && !leader_->client().has_leader()) return leader_->client().why_no_leader();
  if (!table_.store_error().empty()) return table_.store_error();
  return leader_ ? leader_->client().why_no_leader() : "this node's journal does not answer";
}

void Lifetimes::list(uint64_t now_ns, ListReader done) {
  lists_.push_back({table_.ask({.kind = ScopeTable::Request::Kind::kList}), now_ns + kAnswerNs,
                    std::move(done)});
}

void Lifetimes::ask_life(ScopeId scope, uint64_t now_ns, uint64_t deadline_ns,
                         ScopeLives::Reader done) {
  lives_.ask(scope, now_ns, deadline_ns, std::move(done));
}

void Lifetimes::answer_lists(uint64_t now_ns) {
  for (PendingList& list : std::exchange(lists_, {})) {
    const bool is_answered = table_.answer(list.number).has_value();
    if (is_answered || now_ns >= list.deadline_ns) {
      table_.drop(list.number);
      list.done(is_answered ? &table_.totals() : nullptr);
    } else {
      lists_.push_back(std::move(list));
    }
  }
}

}  // namespace obj
