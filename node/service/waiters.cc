// SPDX-License-Identifier: Apache-2.0
#include "node/service/waiters.hh"

#include <utility>

namespace obj {

void Waiters::add(const Waiter& waiter) { enter(waiter, false); }

void Waiters::hold_back(const Waiter& waiter) { enter(waiter, true); }

void Waiters::enter(const Waiter& waiter, bool is_held_back) {
  Record& record = *records_.add(waiter.session, waiter.tag,
                                 std::make_unique<Record>(Record{waiter, is_held_back}));
  link(ids_of(record)[waiter.id], record, &Record::same_id);
  if (waiter.deadline_ns != kForeverNs) {
    link(by_deadline_[waiter.deadline_ns], record, &Record::same_deadline);
  }
  if (waiter.turn != 0) by_turn_[waiter.turn]++;
  size_++;
}

// `first`: null if the ring is new.
void Waiters::link(Record*& first, Record& record, Links Record::* ring) {
  if (first == nullptr) {
    first = &record;
    record.*ring = {&record, &record};
    return;
  }
  Record* const last = std::exchange((first->*ring).previous, &record);
  (last->*ring).next = &record;
  record.*ring = {first, last};
}

template <class Rings>
void Waiters::unlink(Rings& rings, const typename Rings::key_type& key, const Record& record,
                     Links Record::* ring) {
  const auto [next, previous] = record.*ring;
  if (next == &record) {
    rings.erase(key);
    return;
  }
  (next->*ring).previous = previous;
  (previous->*ring).next = next;
  Record*& first = rings.at(key);
  if (first == &record) first = next;
}

bool Waiters::let_go(const Waiter& waiter) {
  const auto* const record = records_.find(waiter.session, waiter.tag);
  // The client may have used the tag for something else since.
  if (record == nullptr || (*record)->waiter.turn != waiter.turn) return false;
  erase(**record);
  return true;
}

size_t Waiters::waiting_in_turn(uint32_t turn) const {
  const auto found = by_turn_.find(turn);
  return found == by_turn_.end() ? 0 : found->second;
}

void Waiters::take_sealed(const ObjectId& id, std::vector<Waiter>& out) {
  if (size_ == 0) return;  // the usual case, on the path of every put
  take_all(by_id_, id, out);
}

void Waiters::take_held_back(const ObjectId& id, std::vector<Waiter>& out) {
  take_all(held_back_, id, out);
}

void Waiters::take_all(ById& from, const ObjectId& id, std::vector<Waiter>& out) {
  for (auto found = from.find(id); found != from.end(); found = from.find(id)) {
    const Record& first = *found->second;
    out.push_back(first.waiter);
    erase(first);
  }
}

void Waiters::take_expired(uint64_t now_ns, std::vector<Waiter>& out) {
  while (next_deadline_ns() <= now_ns && !by_deadline_.empty()) {
    const Record& first = *by_deadline_.begin()->second;
    out.push_back(first.waiter);
    erase(first);
  }
}

std::optional<Waiter> Waiters::cancel(SessionId session, uint32_t tag) {
  const auto* const record = records_.find(session, tag);
  if (record == nullptr) return std::nullopt;
  const Waiter waiter = (*record)->waiter;
  erase(**record);
  return waiter;
}

std::vector<Waiter> Waiters::cancel_session(SessionId session) {
  std::vector<Waiter> cancelled;
  for (const auto& record : records_.take_session(session)) {
    leave_rings(*record);
    cancelled.push_back(record->waiter);
  }
  return cancelled;
}

const Waiter* Waiters::find(SessionId session, uint32_t tag) {
  const auto* const record = records_.find(session, tag);
  return record == nullptr ? nullptr : &(*record)->waiter;
}

uint64_t Waiters::next_deadline_ns() const {
  return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
}

void Waiters::erase(const Record& record) {
  leave_rings(record);
  records_.erase(record.waiter.session, record.waiter.tag);
}

void Waiters::leave_rings(const Record& record) {
  const Waiter& waiter = record.waiter;
  if (waiter.deadline_ns != kForeverNs) {
    unlink(by_deadline_, waiter.deadline_ns, record, &Record::same_deadline);
  }
  unlink(ids_of(record), waiter.id, record, &Record::same_id);
  if (waiter.turn != 0) {
    const auto same_turn = by_turn_.find(waiter.turn);
    if (--same_turn->second == 0) by_turn_.erase(same_turn);
  }
  size_--;
}

}  // namespace obj
