// SPDX-License-Identifier: Apache-2.0
// node/service/local_service_storage.cc -- the part of LocalService that deals with objects in
// storage.
#include <algorithm>
#include <bit>
#include <optional>
#include <vector>

#include "base/clock.hh"
#include "base/size_text.hh"
#include "node/service/local_service.hh"
#include "store/extent_allocator.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using session::Outcome;

constexpr const char* kNoStorage = "this objd has no storage: it has no spill_directory";

Outcome outcome_of_restore(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalid:
    case ErrorCode::kNotFound: return Outcome::kDamaged;
    case ErrorCode::kOutOfMemory: return Outcome::kTimeout;
    case ErrorCode::kTooLarge: return Outcome::kTooLarge;
    default: return Outcome::kUnavailable;
  }
}

}  // namespace

// And not in memory, or not yet: it may be on its way back.
bool LocalService::is_in_storage(const ObjectId& id) const {
  if (storage_ == nullptr) return false;
  const SpilledObject* const object = storage_->find(id);
  return object != nullptr && !object->in_memory;
}

// ---- getting ----------------------------------------------------------------------------------

bool LocalService::waits_for_storage(std::span<const Waiter> call) const {
  const auto is_cold = [this](const Waiter& waiter) { return is_in_storage(waiter.id); };
  return call.front().deadline_ns > now_ns_ && std::ranges::any_of(call, is_cold);
}

// Its client views all that a call asks for, so that must fit into memory together. Of one that
// cannot, what is in storage stays there. True: it is such a one.
bool LocalService::refuse_too_large(std::vector<Waiter>& call, uint64_t bytes) {
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  if (bytes <= capacity_bytes) return false;
  const std::string why = "the objects of this call take " + size_text(bytes) +
                          ", and the arena has " + size_text(capacity_bytes) +
                          " (object_store_memory): ask for fewer at once";
  std::erase_if(call, [&](const Waiter& waiter) {
    if (!is_in_storage(waiter.id)) return false;
    conclude(waiter.session, waiter.tag, Outcome::kTooLarge, why);
    return true;
  });
  return true;
}

// All that it waits for is in this node's storage: then it is certain to come, and soon, once the
// call has its turn. One that waits for others to put or send something must not keep the rest.
bool LocalService::must_take_turns(std::span<const Waiter> call) {
  return call.size() > 1 && std::ranges::all_of(call, [this](const Waiter& waiter) {
           return is_in_storage(waiter.id) || store_.find_sealed(waiter.id);
         });
}

// What the objects of a call take in the arena, those of other nodes and those in the fallback file
// left out.
uint64_t LocalService::bytes_of(std::span<const Waiter> call) {
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  std::vector<ObjectId> ids(call.size());
  std::ranges::transform(call, ids.begin(), &Waiter::id);
  std::ranges::sort(ids, {}, [](const ObjectId& id) { return std::bit_cast<__uint128_t>(id); });
  ids.erase(std::ranges::unique(ids).begin(), ids.end());
  uint64_t bytes = 0;
  for (const ObjectId& id : ids) {
    uint64_t payload_bytes = 0;
    if (const auto placement = store_.find_sealed(id)) {
      if (placement->offset >= capacity_bytes) continue;
      payload_bytes = transfer_bytes(placement->data_bytes, placement->metadata_bytes);
    } else if (const SpilledObject* const object = storage_->find(id)) {
      payload_bytes = transfer_bytes(object->copy.data_bytes, object->copy.metadata_bytes);
    } else {
      continue;
    }
    bytes += ExtentAllocator::extent_bytes(payload_bytes);
  }
  return bytes;
}

void LocalService::give_turns() {
  if (turns_.waiting() == 0) return;
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  for (auto call = turns_.take_next(capacity_bytes, waiters_); !call.empty();
       call = turns_.take_next(capacity_bytes, waiters_)) {
    for (Waiter& waiter : call) {
      // What is gone by now is not certain to come: the turn ends without it.
      const bool is_gone = !store_.find_sealed(waiter.id) && !is_in_storage(waiter.id);
      if (is_gone) waiter.turn = 0;
      get_or_wait(waiter, PullClass::kGet);
    }
    request_draft();
  }
}

void LocalService::wait_for_storage(const Waiter& waiter) {
  counters_.restores++;
  if (waiter.deadline_ns <= now_ns_) {
    storage_->restore(waiter.id, now_ns_ + kPolledWantedNs, now_ns_);
    return expire_in_storage(waiter);
  }
  waiters_.add(waiter);
  storage_->restore(waiter.id, waiter.deadline_ns, now_ns_);
}

void LocalService::expire_in_storage(const Waiter& waiter) {
  std::string why = "it is in storage, and was not back in memory in time" + why_no_room(waiter.id);
  if (admission_.waiting() > 0) why += "; " + who_holds_the_memory();
  conclude(waiter.session, waiter.tag, Outcome::kTimeout, why);
}

// While nothing can be spilled, only the reserve and the fallback file are certain to have room.
std::string LocalService::why_no_room(const ObjectId& id) const {
  const std::string trouble = storage_->why_no_room();
  const SpilledObject* const object = storage_->find(id);
  if (trouble.empty() || object == nullptr) return "";
  const SpillCopy& copy = object->copy;
  if (store_.could_fit_in_reserve(transfer_bytes(copy.data_bytes, copy.metadata_bytes))) return "";
  const Ledger& ledger = store_.ledger();
  return "; " + trouble + ", and it is larger than the " +
         size_text(ledger.reserve_capacity_bytes) +
         " that memory keeps for such times: make room in spill_directory, or " +
         (ledger.fallback_capacity_bytes == 0 ? "set fallback_directory"
                                              : "set a larger fallback_capacity");
}

void LocalService::on_restore_failed(const ObjectId& id, const Error& error,
                                     const std::string& why) {
  restores_ahead_.end(id);
  // Waiters that came with a longer deadline than that of the restore have asked anew.
  if (error.code == ErrorCode::kOutOfMemory) return;
  due_.clear();
  waiters_.take_held_back(id, due_);
  waiters_.take_sealed(id, due_);
  fail_due(outcome_of_restore(error), why);
}

// Those who are held back will find out when they have their turn.
void LocalService::on_left_to_others(const ObjectId& id) {
  due_.clear();
  waiters_.take_sealed(id, due_);
  wait_for_others(due_);
}

void LocalService::wait_for_others(std::span<Waiter> waiters) {
  for (Waiter& waiter : waiters) {
    no_longer_waits(waiter);  // it may have wished for it before
    waiter.turn = 0;          // which is for what is certain to come
    waiters_.add(waiter);
    wish(waiter, PullClass::kGet);
  }
  request_draft();
}

void LocalService::on_turned_up(const ObjectId& id) {
  std::vector<Waiter> waiting;
  waiters_.take_sealed(id, waiting);
  for (const Waiter& waiter : waiting) {
    no_longer_waits(waiter);  // for other nodes
    wait_for_storage(waiter);
  }
}

void LocalService::fail_due(Outcome outcome, const std::string& why) {
  for (const Waiter& waiter : due_) {
    counters_.restore_failures++;
    conclude(waiter.session, waiter.tag, outcome, why);
    no_longer_waits(waiter);
  }
}

// ---- by name ----------------------------------------------------------------------------------

void LocalService::on(const Caller& caller, uint32_t tag, const op::Spill& spill) {
  if (caller.read_only) return answer(caller.session, tag, Outcome::kReadOnly);
  counters_.spills++;
  if (storage_ == nullptr) {
    return conclude(caller.session, tag, Outcome::kUnavailable, kNoStorage);
  }
  storage_->spill(spill.id, question_tag(caller.session, tag));
}

void LocalService::on(const Caller& caller, uint32_t tag, const op::Restore& restore) {
  have_in_memory({caller.session, tag, restore.id, deadline_after_ms(now_ns_, restore.timeout_ms),
                  std::nullopt});
}

// Grants it when the object is in memory, where it is brought from this node's storage if need be.
void LocalService::have_in_memory(const Waiter& waiter) {
  if (const auto placement = store_.find_sealed(waiter.id)) return grant(waiter, *placement);
  if (!is_in_storage(waiter.id)) return answer(waiter.session, waiter.tag, Outcome::kNotFound);
  std::vector<Waiter> call{waiter};
  if (waits_for_storage(call)) refuse_too_large(call, bytes_of(call));
  if (!call.empty()) wait_for_storage(waiter);
}

void LocalService::on_spilled(QuestionTag tag, const Result<void>& result, const std::string& why) {
  const auto session = static_cast<SessionId>(tag >> 32);
  const auto request = static_cast<uint32_t>(tag);
  if (result) return answer(session, request, Outcome::kOk);
  const ErrorCode code = result.error().code;
  const bool is_absent = code == ErrorCode::kNotFound || code == ErrorCode::kCancelled;
  conclude(session, request, is_absent ? Outcome::kNotFound : Outcome::kUnavailable,
           is_absent ? "" : why);
}

// ---- memory -----------------------------------------------------------------------------------

// Memory had no room for these: the fallback file is next. Where storage has failed for as long as
// one may wait for it, those whom the file does not help are told so.
void LocalService::relieve_creates() {
  if (admission_.waiting() == 0 || admission_.needs_turn()) return;
  const bool is_hopeless = storage_ != nullptr && !storage_->why_hopeless(now_ns_).empty();
  if (!use_fallback(is_hopeless) || !is_hopeless) return;
  outcomes_.clear();
  admission_.fail_creates(outcomes_);
  for (const CreateOutcome& outcome : outcomes_) answer_create(outcome);
}

// False: it is not time to look, or what left the file is not clean yet.
bool LocalService::use_fallback(bool is_hopeless) {
  if (fallback_grace_ns_ == kForeverNs) return true;
  if (now_ns_ < fallback_at_ns_) return false;
  outcomes_.clear();
  const uint64_t grace_ns = is_hopeless ? 0 : fallback_grace_ns_;
  if (now_ns_ >= grace_ns) admission_.use_fallback(now_ns_ - grace_ns, outcomes_);
  for (const CreateOutcome& outcome : outcomes_) answer_create(outcome);
  fallback_at_ns_ = now_ns_ + kRescanNs;
  return !store_.next_dirty(FileRoom::kGranuleBytes);
}

}  // namespace obj
