// SPDX-License-Identifier: Apache-2.0
#include "node/storage/restorer.hh"

#include <algorithm>
#include <cerrno>
#include <tuple>
#include <utility>

#include "base/check.hh"
#include "store/object_entry.hh"
#include "store/shared/slot.hh"

namespace obj {

Restorer::Restorer(ObjectStore& store, Admission& admission, std::span<std::byte> arena,
                   const FallbackFile* fallback, Workers& workers, SpillTier& tier,
                   SpilledObjects& spilled, const RestorerOptions& options, Events events)
    : store_(store),
      admission_(admission),
      arena_(arena),
      tier_(tier),
      spilled_(spilled),
      options_(options),
      events_(std::move(events)),
      arrivals_(fallback, workers) {}

void Restorer::want(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns) {
  const SpilledObject* const object = spilled_.find(id);
  OBJ_CHECK(object != nullptr);
  if (object->in_memory) return;
  begin({.copy = object->copy, .place = object->place, .deadline_ns = deadline_ns}, now_ns);
}

void Restorer::want_foreign(const SpillCopy& copy, const SpillPlace& place, uint64_t deadline_ns,
                            uint64_t now_ns) {
  OBJ_CHECK(spilled_.find(copy.id) == nullptr);
  begin({.copy = copy, .place = place, .deadline_ns = deadline_ns, .is_foreign = true}, now_ns);
}

void Restorer::begin(Restore wanted, uint64_t now_ns) {
  const ObjectId& id = wanted.copy.id;
  const uint64_t deadline_ns = wanted.deadline_ns;
  auto known = by_id_.find(id);
  if (known != by_id_.end() && restores_.at(known->second).copy != wanted.copy) {
    on_removed(id);  // it was put anew: the other one's record may be gone
    known = by_id_.end();
  }
  if (known != by_id_.end()) {
    Restore& restore = restores_.at(known->second);
    if (deadline_ns > restore.deadline_ns) {
      by_deadline_.erase({restore.deadline_ns, known->second});
      restore.deadline_ns = deadline_ns;
      if (deadline_ns != kForeverNs) by_deadline_.emplace(deadline_ns, known->second);
    }
    return;
  }
  if (deadline_ns <= now_ns) return;
  const Number number = ++last_number_;
  wanted.bytes = extent_bytes(wanted.copy.data_bytes, wanted.copy.metadata_bytes);
  wanted.requested_ns = now_ns;
  by_id_.emplace(id, number);
  restores_.emplace(number, wanted);
  source_of(wanted).queue.push_back(number);
  if (deadline_ns != kForeverNs) by_deadline_.emplace_hint(by_deadline_.end(), deadline_ns, number);
}

void Restorer::step(uint64_t now_ns) {
  give_up_late(now_ns);
  for (auto& [store, source] : sources_) ask_for_memory(source, now_ns);
  bring_to_file();
  post();
  for (const uint64_t requested_ns : finished_) counters_.latency.add(requested_ns, now_ns);
  finished_.clear();
}

void Restorer::ask_for_memory(Source& source, uint64_t now_ns) {
  while (!source.queue.empty()) {
    const Number number = source.queue.front();
    const auto found = restores_.find(number);
    if (found != restores_.end()) {
      if (!may_ask(source, found->second)) break;
      ask_for_memory(number, now_ns);
    }
    source.queue.pop_front();
  }
}

bool Restorer::may_ask(const Source& source, const Restore& restore) const {
  if (waiting_ >= options_.waiting_max || !tier_.is_answering(restore.place)) return false;
  const uint64_t left_bytes =
      options_.in_flight_bytes_max - std::min(source.reading_bytes, options_.in_flight_bytes_max);
  return source.reading == 0 || restore.bytes <= left_bytes;
}

size_t Restorer::reads_in_flight() const {
  size_t sum = 0;
  for (const auto& [store, source] : sources_) sum += source.reading;
  return sum;
}

void Restorer::ask_for_memory(Number number, uint64_t now_ns) {
  Restore& restore = restores_.at(number);
  restore.stage = Stage::kWaitsForMemory;
  waiting_++;
  const CreateSpec spec{.id = restore.copy.id,
                        .data_bytes = restore.copy.data_bytes,
                        .metadata_bytes = restore.copy.metadata_bytes,
                        .creator = kSpillSession,
                        .role = restore.is_foreign ? CopyRole::kSecondary : CopyRole::kPrimary,
                        .origin = restore.copy.origin,
                        .safety = restore.is_foreign ? Safety::kOnlyCopy : Safety::kSpilled,
                        .version = restore.copy.version,
                        .attributes = restore.copy.attributes};
  // Its deadline is kept here, since it moves when somebody else comes to want it too.
  const auto outcome = admission_.submit(spec, {this, number}, now_ns, kForeverNs);
  if (outcome) {
    on_admission(*outcome, now_ns);
  } else {
    admission_.wake();
  }
}

void Restorer::on_admission(const CreateOutcome& outcome, uint64_t) {
  const auto number = static_cast<Number>(outcome.ticket.tag);
  Restore& restore = restores_.at(number);
  if (!outcome.result) {
    // It is here after all, or being pulled: who waits hears of that.
    if (outcome.result.error().code == ErrorCode::kExists) {
      end(number);
      return;
    }
    return fail(number, outcome.result.error());
  }
  restore.stage = Stage::kReading;
  by_deadline_.erase({restore.deadline_ns, number});  // a read ends by itself
  restore.ref = outcome.result->ref;
  restore.offset = outcome.result->offset;
  waiting_--;
  source_of(restore).reading++;
  source_of(restore).reading_bytes += bytes_in_arena(restore);
  if (restore.offset < arena_.size()) return order_read(number);
  arrivals_.add(number, restore.offset - arena_.size(),
                transfer_bytes(restore.copy.data_bytes, restore.copy.metadata_bytes));
}

// What lies there is written by system calls, from a copy that the tier has read.
void Restorer::bring_to_file() {
  if (const auto next = arrivals_.begin_next()) order_read(static_cast<Number>(*next));
  const auto arrived = arrivals_.write();
  if (!arrived) return;
  const auto number = static_cast<Number>(arrived->cookie);
  if (arrived->result || restores_.at(number).is_removed) return finish(number, arrived->result);
  fail(number, {ErrorCode::kLimit, arrived->result.error().system_errno, "fallback file"});
}

void Restorer::order_read(Number number) {
  const Restore& restore = restores_.at(number);
  const uint64_t payload_bytes =
      transfer_bytes(restore.copy.data_bytes, restore.copy.metadata_bytes);
  const bool is_for_file = restore.offset >= arena_.size();
  orders_.push_back({.cookie = number,
                     .place = restore.place,
                     .copy = restore.copy,
                     .destination = is_for_file ? arrivals_.copy()
                                                : arena_.subspan(restore.offset, payload_bytes)});
}

void Restorer::post() {
  if (orders_.empty()) return;
  for (RestoreOrder& order : orders_) {
    // The record may have been moved while this waited for memory.
    const SpilledObject* const object = spilled_.find(order.copy.id);
    if (object != nullptr && object->copy == order.copy) order.place = object->place;
  }
  std::ranges::sort(orders_, {}, [](const RestoreOrder& order) {
    return std::tuple(order.place.store, order.place.segment, order.place.offset);
  });
  tier_.restore(std::exchange(orders_, {}));
}

void Restorer::on_restored(SpillCookie cookie, const Result<void>& result) {
  const auto number = static_cast<Number>(cookie);
  const auto found = restores_.find(number);
  OBJ_CHECK(found != restores_.end());  // the tier promises one completion for each order
  OBJ_CHECK(found->second.stage == Stage::kReading);
  if (!result && !found->second.is_removed) {
    if (!tier_.is_answering(found->second.place)) return queue_again(number);
    const bool may_pass = result.error().system_errno == EIO || has_moved(found->second);
    if (may_pass && !std::exchange(found->second.is_repeated, true)) return order_read(number);
    return fail(number, result.error());
  }
  const bool is_for_file = found->second.offset >= arena_.size();
  if (result && is_for_file && !found->second.is_removed) return arrivals_.on_read();
  finish(number, result);
}

bool Restorer::has_moved(const Restore& restore) const {
  const SpilledObject* const object = spilled_.find(restore.copy.id);
  return object != nullptr && object->place != restore.place;
}

void Restorer::finish(Number number, const Result<void>& result) {
  const Restore restore = end(number);
  // The pull that wants another node's record asks for it again.
  if (!result || restore.is_removed) {
    (void)store_.abort(restore.ref, kSpillSession);
    return admission_.wake();
  }
  const auto sealed = store_.seal(restore.ref, kSpillSession);
  admission_.wake();
  if (!sealed) return;
  finished_.push_back(restore.requested_ns);
  count_read(restore.copy);
  if (!restore.is_foreign) spilled_.came_to_memory(restore.copy.id, sealed->ref);
  events_.on_restored(*sealed);
}

void Restorer::queue_again(Number number) {
  Restore& restore = restores_.at(number);
  stop_reading(number, restore);
  restore.stage = Stage::kQueued;
  source_of(restore).queue.push_back(number);
  if (restore.deadline_ns != kForeverNs) by_deadline_.emplace(restore.deadline_ns, number);
  (void)store_.abort(restore.ref, kSpillSession);  // a put may have taken its id
  admission_.wake();
}

void Restorer::stop_reading(Number number, const Restore& restore) {
  arrivals_.end(number);
  source_of(restore).reading--;
  source_of(restore).reading_bytes -= bytes_in_arena(restore);
}

// What goes to the file takes none, and may have to wait for others that do.
uint64_t Restorer::bytes_in_arena(const Restore& restore) const {
  return restore.offset < arena_.size() ? restore.bytes : 0;
}

void Restorer::fail(Number number, const Error& error) {
  const bool was_reading = restores_.at(number).stage == Stage::kReading;
  const Restore restore = end(number);
  if (was_reading) {
    (void)store_.abort(restore.ref, kSpillSession);  // a put may have taken its id
    count_failure(error);
    admission_.wake();
  }
  events_.on_failed(restore.copy.id, restore.place, error);
}

void Restorer::count_read(const SpillCopy& copy) {
  counters_.read.objects++;
  counters_.read.bytes += extent_bytes(copy.data_bytes, copy.metadata_bytes);
}

void Restorer::count_failure(const Error& error) {
  const bool is_damaged = error.code == ErrorCode::kInvalid || error.code == ErrorCode::kNotFound;
  (is_damaged ? counters_.damaged : counters_.failed_reads)++;
}

Restorer::Restore Restorer::end(Number number) {
  const Restore restore = restores_.extract(number).mapped();
  by_deadline_.erase({restore.deadline_ns, number});
  if (restore.stage == Stage::kWaitsForMemory) waiting_--;
  if (restore.stage == Stage::kReading) stop_reading(number, restore);
  if (!restore.is_removed) by_id_.erase(restore.copy.id);
  return restore;
}

void Restorer::on_removed(const ObjectId& id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return;
  const Number number = found->second;
  Restore& restore = restores_.at(number);
  if (restore.stage == Stage::kReading) {
    restore.is_removed = true;  // its memory is the tier's until the read has ended
    if (store_.look(restore.ref)) store_.withdraw(id);  // and the id free
    by_id_.erase(restore.copy.id);
    return;
  }
  if (restore.stage == Stage::kWaitsForMemory) admission_.cancel({this, number});
  end(number);
}

// Of those that do not have their memory yet: nobody waits for them any more.
void Restorer::give_up_late(uint64_t now_ns) {
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= now_ns) {
    const Number number = by_deadline_.begin()->second;
    by_deadline_.erase(by_deadline_.begin());
    const Restore& late = restores_.at(number);
    if (late.stage == Stage::kReading) continue;
    if (late.stage == Stage::kWaitsForMemory) admission_.cancel({this, number});
    const bool is_answering = tier_.is_answering(late.place);
    fail(number, {is_answering ? ErrorCode::kOutOfMemory : ErrorCode::kTimeout, 0, "restore"});
  }
}

uint64_t Restorer::next_deadline_ns() const {
  if (!orders_.empty() || arrivals_.is_busy() || !finished_.empty()) return 0;
  for (const auto& [store, source] : sources_) {
    if (source.queue.empty() || source.reading > 0) continue;
    const auto front = restores_.find(source.queue.front());
    if (front == restores_.end() || may_ask(source, front->second)) return 0;
  }
  return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
}

}  // namespace obj
