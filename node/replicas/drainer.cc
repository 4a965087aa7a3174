// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/drainer.hh"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "node/network/remote_objects.hh"
#include "node/put/location_reporter.hh"

namespace obj {
namespace {

using replication::AnswerCode;
using replication::Purpose;
using session::Outcome;

// Enough to keep the network busy with small objects and with large ones.
constexpr size_t kDrainWindowObjects = 1024;
constexpr uint64_t kDrainWindowBytes = uint64_t{256} << 20;
// A directory restarts, or a node fails over, within this time.
constexpr uint64_t kDisconnectedDrainNs = 10'000'000'000;

std::pair<Outcome, std::string> drain_failure(const replication::Answer& answer, uint64_t bytes) {
  const std::string object = "object " + to_hex(answer.id) + " of " + size_text(bytes);
  switch (answer.code) {
    case AnswerCode::kTooFewNodes:
      return {Outcome::kUnavailable,
              "no other node can take this node's objects: start one, or cancel the drain of one "
              "(see `objctl nodes`)"};
    case AnswerCode::kTooFewWithStorage:
      return {Outcome::kUnavailable, object +
                                         " must stay in storage, and no other node has any: "
                                         "set spill_directory on one, or delete the object"};
    case AnswerCode::kNoRoom:
      return {Outcome::kOutOfMemory, "the other nodes have no room for " + object +
                                         ": add a node or storage, delete objects, or let them "
                                         "drop those that are not kept with --evict"};
    case AnswerCode::kCopyFailed:
      return {Outcome::kUnavailable, "node " + std::to_string(answer.node) +
                                         " could not fetch or store " + object + " (" +
                                         answer.cause() + "), and no other node can take it"};
    case AnswerCode::kDamaged:
    case AnswerCode::kOtherPut:
    case AnswerCode::kRival:
    case AnswerCode::kUnknown:
    case AnswerCode::kSecured: break;
  }
  return {Outcome::kUnavailable,
          "the directory has no record of " + object + ": its table may be full"};
}

}  // namespace

void Drainer::start(bool may_evict, uint64_t now_ns) {
  may_evict_ = may_evict || (may_evict_ && is_running());
  if (is_running()) return;
  log::info("drain_started", {{"evict", may_evict}});
  status_.stage = DrainStatus::Stage::kRunning;
  connected_ns_ = now_ns;
  start_over();
}

void Drainer::cancel() {
  if (status_.stage != DrainStatus::Stage::kOff) stop(Outcome::kCancelled, "");
}

void Drainer::leave(std::function<void(const ObjectId&)> erase, uint64_t now_ns) {
  erase_ = std::move(erase);
  was_drained_ = !is_running();
  may_evict_ = may_evict_ && !was_drained_;
  status_.stage = DrainStatus::Stage::kRunning;
  connected_ns_ = now_ns;
  start_over();
}

void Drainer::start_over() {
  if (status_.stage == DrainStatus::Stage::kOff) {
    for (const auto& [id, item] : open_) link_.send(request_for(item));
  }
  if (!is_running()) return;
  forget_objects();
  status_ = {.stage = DrainStatus::Stage::kRunning};
  copied_ = 0;
  copied_before_ = UINT64_MAX;
  list_objects(true);
  timer_.wake();
  check_at_ns_ = 0;
}

void Drainer::on_answer(const replication::Answer& answer) {
  const auto found = open_.find(answer.id);
  if (found == open_.end()) return;
  const Item item = found->second;
  if (item.origin != answer.origin || item.purpose != answer.purpose) return;
  if (item.purpose == Purpose::kTakeBack || is_gone(item)) return close(item.id, true);
  if (answer.code == AnswerCode::kSecured) {
    if (answer.possible < answer.wanted) status_.short_objects++;
    if (answer.is_copied && item.is_droppable) copied_++;
    if (erase_ && item.purpose == Purpose::kDrain) erase_(item.id);
  } else if (answer.code == AnswerCode::kOtherPut && !item.is_hashed) {
    return ask_with_likeness(found->second);
  } else if (answer.code == AnswerCode::kOtherPut) {
    skip(item, Outcome::kExists,
         "another node has a put of its id with other bytes or a shorter life");
  } else if (answer.code == AnswerCode::kDamaged) {
    skip(item, Outcome::kDamaged, "its record in storage is damaged");
  } else if (erase_) {
    if (answer.code == AnswerCode::kTooFewNodes) queue_.clear();
  } else {
    const auto [outcome, why] = drain_failure(answer, item.bytes);
    return stop(outcome, why);
  }
  close(item.id, true);
}

// Another node has put the id too, which is enough if the bytes are equal.
void Drainer::ask_with_likeness(Item& item) {
  item.is_hashed = true;
  digests_.compute(item.id, item.origin, [this, item](const std::optional<ObjectId>& digest) {
    timer_.wake();
    const auto found = open_.find(item.id);
    if (!is_running() || found == open_.end() || found->second.origin != item.origin ||
        !found->second.is_hashed)
      return;
    const auto put = parts_.held_put(item.id);
    if (!digest || !put) {
      if (!is_gone(item)) skip(item, Outcome::kDamaged, "its record in storage cannot be restored");
      return close(item.id, true);
    }
    replication::Request request = request_for(item);
    request.terms.likeness = {.digest = *digest,
                              .scope = put->attributes->scope,
                              .has_ttl = put->attributes->ttl_ms != 0,
                              .is_cache = put->attributes.is_cache()};
    link_.send(request);
  });
}

// The drain goes on, so that its log names all such objects at once.
void Drainer::skip(const Item& item, Outcome outcome, const char* why) {
  log::warn("drain_skips_object", {{"id", to_hex(item.id)}, {"why", why}});
  if (status_.skipped_objects++ > 0) return;
  skip_outcome_ = outcome;
  skip_why_ = "object " + to_hex(item.id) + " cannot be handed on, because " + why;
}

void Drainer::step(uint64_t now_ns) {
  if (is_running() && now_ns >= check_at_ns_) check(now_ns);
  fill_window();
  if (is_running() && open_.empty() && status_.why.empty() && !has_left_) finish_if_empty();
  status_.is_taking_back = !is_running() && !open_.empty() && link_.is_connected();
  if (is_running()) timer_.fire_by(check_at_ns_);
  if (status_.is_taking_back) timer_.watch();  // for the connection to end
}

void Drainer::check(uint64_t now_ns) {
  check_at_ns_ = now_ns + Replication::kCheckEveryNs;
  status_.why.clear();
  for (auto next = open_.begin(); next != open_.end();) {
    const Item item = next++->second;
    if (is_gone(item)) close(item.id, false);
  }
  if (link_.is_connected()) connected_ns_ = now_ns;
  if (now_ns >= connected_ns_ + kDisconnectedDrainNs && !erase_) {
    stop(Outcome::kUnavailable, "the drain needs a leader, but " + link_.why_no_leader());
  }
}

// A secondary copy counts because the node with the primary may just have died. Later lists leave
// secondaries out, since local readers would keep the drain from ending.
void Drainer::list_objects(bool with_secondaries) {
  constexpr size_t kChunk = 256;
  std::vector<Placement> chunk(kChunk);
  uint32_t cursor = 0;
  while (const size_t count = parts_.store.list_sealed(cursor, chunk)) {
    for (const Placement& object : std::span(chunk).first(count)) {
      const bool is_primary = object.role == CopyRole::kPrimary;
      if (!is_primary && !with_secondaries) continue;
      const bool is_kept = parts_.store.look(object.ref)->is_kept;
      // The heirs were free to drop the others.
      if (was_drained_ && !is_kept && parts_.find_record(object.id) == nullptr) continue;
      add({object.id, shape_of(object, parts_.self).origin,
           is_primary ? Purpose::kDrain : Purpose::kDrainSecondary,
           object.data_bytes + object.metadata_bytes,
           is_primary && object.attributes->retention == Retention::kDefault},
          is_kept);
    }
  }
  if (parts_.storage == nullptr) return;
  for (const ObjectId& id : parts_.storage->list_cold()) {
    const SpillCopy& copy = parts_.find_record(id)->copy;
    add({id, copy.origin, Purpose::kDrain, copy.data_bytes + copy.metadata_bytes, false}, false);
  }
}

// A stop may run out of time, so it begins with the kept objects in memory.
void Drainer::add(const Item& item, bool is_kept) {
  const bool is_primary = item.purpose == Purpose::kDrain;
  const auto known = listed_.find(item.id);
  if (known != listed_.end() && known->second.origin == item.origin &&
      (known->second.purpose == Purpose::kDrain || !is_primary)) {
    return;
  }
  listed_.insert_or_assign(item.id, item);
  queue_.insert(is_kept && erase_ ? queue_.begin() : queue_.end(), item);
  status_.total.objects++;
  status_.total.bytes += item.bytes;
}

void Drainer::fill_window() {
  const uint64_t window_bytes =
      std::min(kDrainWindowBytes, parts_.store.ledger().capacity_bytes / 2);
  for (; !queue_.empty() && open_.size() < kDrainWindowObjects; queue_.pop_front()) {
    const Item& item = queue_.front();
    if (!open_.empty() && open_bytes_ + item.bytes > window_bytes) return;
    if (is_gone(item)) {
      count_done(item);
      continue;
    }
    if (!open_.emplace(item.id, item).second) return;
    open_bytes_ += item.bytes;
    link_.send(request_for(item));
  }
}

replication::Request Drainer::request_for(const Item& item) const {
  replication::Request request{
      .id = item.id, .origin = item.origin, .purpose = item.purpose, .may_evict = may_evict_};
  const auto put = parts_.held_put(item.id);
  if (item.purpose != Purpose::kDrain || !put) return request;
  const auto info = parts_.store.look_up(item.id);
  request.replicas = put->attributes->replicas;
  request.terms.must_store = parts_.find_record(item.id) != nullptr;
  request.terms.must_keep = put->attributes.is_kept() || (info && info->is_kept);
  return request;
}

bool Drainer::is_gone(const Item& item) const { return parts_.held_origin(item.id) != item.origin; }

void Drainer::count_done(const Item& item) {
  if (!is_running()) return;
  // A record that was withheld, or whose storage was away, may return and must be listed again.
  if (is_gone(item)) listed_.erase(item.id);
  status_.done.objects++;
  status_.done.bytes += item.bytes;
}

void Drainer::close(const ObjectId& id, bool is_answered) {
  const Item item = open_.extract(id).mapped();
  if (!is_answered) withdraw(item);
  open_bytes_ -= item.bytes;
  count_done(item);
}

// Objects may have been sealed, promoted or found in storage since the last list.
void Drainer::finish_if_empty() {
  if (erase_) {
    list_objects(false);
    fill_window();
    has_left_ = open_.empty();
    return;
  }
  if (parts_.puts.staged_count() > 0) {
    status_.why = "it waits until the leader has decided the replaces that are staged here";
    return;
  }
  uint64_t unsealed = 0;
  for (const Blocker& blocker : parts_.store.room().blockers(UINT32_MAX)) {
    if (blocker.why == Blocker::Why::kUnsealed) unsealed += blocker.held.objects;
  }
  if (unsealed > 0) {
    status_.why = "it waits until clients seal or abort " + std::to_string(unsealed) +
                  (unsealed == 1 ? " object" : " objects") + " (`objctl status` names them)";
    return;
  }
  if (parts_.puts.withheld_count() > 0) {
    status_.why = "it waits for objects that this node withholds: see unconfirmed_objects";
    return;
  }
  list_objects(false);
  fill_window();
  if (!open_.empty()) return;
  if (parts_.storage != nullptr && !parts_.storage->are_all_open()) {
    status_.why =
        "it has handed over all that it can read, and waits for storage that is away (see `objctl "
        "spill-status`)";
    return;
  }
  if (const uint64_t skipped = status_.skipped_objects; skipped > 0) {
    const std::string others =
        skipped == 1 ? "" : " (objd's log names " + std::to_string(skipped - 1) + " more)";
    return stop(skip_outcome_, skip_why_ + others + ": save or delete it, and drain again");
  }
  if (may_evict_ && copied_ > 0) return confirm_droppables();
  status_.stage = DrainStatus::Stage::kDrained;
  log::info("drain_complete", {{"objects", status_.done.objects}, {"bytes", status_.done.bytes}});
}

// An heir that evicts may have dropped one handed object for another, so all are asked for again
// until a round copies nothing.
void Drainer::confirm_droppables() {
  if (copied_ > copied_before_ / 2) {
    return stop(Outcome::kOutOfMemory,
                "the other nodes have no room for all objects, even without those that they may "
                "drop: add a "
                "node or storage, or delete objects");
  }
  copied_before_ = std::exchange(copied_, 0);
  for (const auto& [id, item] : listed_) {
    if (!item.is_droppable) continue;
    queue_.push_back(item);
    status_.done.objects--;
    status_.done.bytes -= item.bytes;
  }
  check_at_ns_ = 0;
}

void Drainer::stop(Outcome outcome, std::string why) {
  status_.stage = DrainStatus::Stage::kOff;
  status_.outcome = outcome;
  status_.why = std::move(why);
  take_back();
  timer_.wake();
  if (outcome == Outcome::kCancelled) return log::info("drain_cancelled", {});
  log::warn("drain_failed", {{"why", status_.why}});
}

// An open request is replaced and not withdrawn, so that the reconciler still knows its orders.
void Drainer::take_back() {
  const auto reversed = [](const Item& item) {
    return Item{item.id, item.origin, Purpose::kTakeBack, 0, false};
  };
  queue_.clear();
  for (const auto& [id, item] : open_) {
    if (item.purpose == Purpose::kDrain) queue_.push_back(reversed(item));
    if (item.purpose != Purpose::kDrain || is_gone(item)) withdraw(item);
  }
  for (const auto& [id, item] : listed_) {
    if (item.purpose == Purpose::kDrain && !open_.contains(id)) queue_.push_back(reversed(item));
  }
  open_.clear();
  open_bytes_ = 0;
  listed_.clear();
  listed_.rehash(0);
  fill_window();
  status_.is_taking_back = !open_.empty() && link_.is_connected();
}

void Drainer::withdraw(const Item& item) {
  link_.send(replication::Request{item.id, item.origin, item.purpose, true});
}

void Drainer::forget_objects() {
  for (const auto& [id, item] : open_) withdraw(item);
  open_.clear();
  open_bytes_ = 0;
  queue_.clear();
  listed_.clear();
  listed_.rehash(0);
}

using session::DrainAction;
using session::Outcome;

void DrainService::handle(RequestId request, const op::Drain& drain, const Access& access) {
  const char* const verb = drain.action == DrainAction::kCancel ? "cancel the drain of" : "drain";
  if (drain.action != DrainAction::kWait && !parts_.permits_command(request, access, verb)) return;
  if (parts_.cluster == nullptr) {
    if (drain.action == DrainAction::kCancel) return parts_.answer(request, Outcome::kOk);
    return parts_.answer(request, Outcome::kUnavailable,
                         std::string(kNoClusterText) + ", so no other node can take its objects");
  }
  if (drain.action == DrainAction::kWait) {
    waits_.push_back({request, deadline_after_ms(parts_.now_ns, drain.timeout_ms)});
    return timer_.wake();
  }
  if (parts_.cluster->replication().is_closed()) {
    return parts_.answer(request, Outcome::kUnavailable,
                         "this node is stopping, and hands its objects on by itself");
  }
  if (drain.action != DrainAction::kCancel) {
    parts_.cluster->replication().start_drain(drain.action == DrainAction::kStartEvicting,
                                              parts_.now_ns);
  } else {
    parts_.cluster->replication().cancel_drain();
    advance();
  }
  parts_.answer(request, Outcome::kOk);
}

void DrainService::end_session(SessionId session) {
  std::erase_if(waits_, [&](const Wait& wait) { return wait.request.session == session; });
}

void DrainService::advance() {
  std::erase_if(waits_, [this](const Wait& wait) { return answer(wait); });
  for (const Wait& wait : waits_) {
    timer_.fire_by(std::min(wait.deadline_ns, parts_.now_ns + kLookEveryNs));
  }
}

// False: it goes on waiting.
bool DrainService::answer(const Wait& wait) const {
  const DrainStatus& drain = parts_.cluster->replication().drainer().status();
  if (drain.stage == DrainStatus::Stage::kDrained) {
    parts_.answer(wait.request, Outcome::kOk);
  } else if (drain.is_taking_back && drain.outcome != Outcome::kCancelled) {
    // A failure is told when the other nodes are as they were.
    if (parts_.now_ns < wait.deadline_ns) return false;
    parts_.answer(wait.request, Outcome::kTimeout,
                  "the drain has failed, and is taking back its copies: " + drain.why);
  } else if (drain.stage == DrainStatus::Stage::kOff) {
    parts_.answer(wait.request, drain.outcome,
                  drain.outcome == Outcome::kCancelled
                      ? "the drain was cancelled, or none was started"
                      : drain.why + "; nothing was lost, and this node takes puts again");
  } else if (parts_.now_ns >= wait.deadline_ns) {
    parts_.answer(wait.request, Outcome::kTimeout,
                  "the drain has secured " + std::to_string(drain.done.objects) + " of " +
                      std::to_string(drain.total.objects) + " objects so far" +
                      (drain.why.empty() ? "" : ", and " + drain.why));
  } else {
    return false;
  }
  return true;
}

}  // namespace obj
