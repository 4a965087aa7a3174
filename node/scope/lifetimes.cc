// SPDX-License-Identifier: Apache-2.0
#include "node/scope/lifetimes.hh"

#include <algorithm>
#include <utility>

namespace obj {

Lifetimes::Lifetimes(ObjectStore& store, DeleteListener& deleter, Journal* journal)
    : store_(store),
      deleter_(deleter),
      journal_(journal),
      table_(store.clock(), uses_, journal),
      index_(store.clock(), uses_, table_) {
  store_.add_listener(index_);
  table_.add_listener([this](const ScopeTable::Record& record) {
    index_.free_up_to(record.id, record.end.version);
  });
  // After the index has read the clock, since the stored versions may be ahead of it.
  table_.load();
}

Lifetimes::~Lifetimes() { store_.remove_listener(index_); }

void Lifetimes::attach(ColdStorage& storage, const SpilledObjects& found) {
  storage_ = &storage;
  storage.add_record_listener(index_);
  found.for_each([this](const SpilledObject& object) { index_.on_recorded(object); });
}

void Lifetimes::step(uint64_t now_ns) {
  if (!cluster_ && !alone_) alone_.emplace(table_, store_.clock());
  index_.advance(now_ns);
  for (uint32_t count = 0; count < kFreesMax; count++) {
    const auto due = index_.take_due();
    if (!due) break;
    free(*due);
  }
  const bool has_hidden_records =
      store_.withheld_count() > 0 ||
      (storage_ != nullptr &&
       (!storage_->are_all_open() || storage_->withheld().totals().objects > 0));
  table_.step(now_ns, {index_.is_freeing(), has_hidden_records});
  if (alone_) alone_->step(now_ns);
  if (!lists_.empty()) answer_lists(now_ns);
}

uint64_t Lifetimes::next_deadline_ns() const {
  return std::min({index_.next_deadline_ns(), table_.next_deadline_ns(),
                   alone_ ? alone_->next_deadline_ns() : kForeverNs,
                   lists_.empty() ? kForeverNs : lists_.front().deadline_ns});
}

void Lifetimes::free(const LifetimeIndex::Due& due) {
  deleter_.delete_up_to(directory::Tombstone::of_put(due.id, due.version));
  Holding& counter = due.has_expired ? counters_.expired : counters_.freed;
  counter.objects++;
  counter.bytes += due.bytes;
}

void Lifetimes::list(uint64_t now_ns, ListReader done) {
  lists_.push_back({table_.list(), now_ns + kAnswerNs, std::move(done)});
}

void Lifetimes::answer_lists(uint64_t now_ns) {
  for (PendingList& list : std::exchange(lists_, {})) {
    if (table_.is_listed(list.ticket)) {
      list.done(&table_.totals());
    } else if (now_ns >= list.deadline_ns) {
      list.done(nullptr);
    } else {
      lists_.push_back(std::move(list));
    }
  }
}

}  // namespace obj
