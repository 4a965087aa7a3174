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
#include "node/base/location_reporter.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"
#include "store/extent_allocator.hh"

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
// The leader knows the room of a node with this delay.
constexpr uint64_t kStaleRoomNs = 300'000'000;
// Of one object. The bytes of further tries are no progress, or a copy that always breaks off would
// keep a stop from ending.
constexpr size_t kAdvancingOrdersMax = 4;
// A stop gives up on optional objects when none has advanced for so long, beyond 10 MB/s for one.
constexpr uint64_t kOptionalNs = 2'000'000'000;
constexpr uint64_t kOptionalNsEachByte = 100;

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
                                         ": add a node or storage, or delete objects"};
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

void Drainer::start(uint64_t now_ns) {
  if (is_running()) return;
  log::info("drain_started");
  status_.stage = DrainStatus::Stage::kRunning;
  connected_ns_ = now_ns;
  start_over();
}

void Drainer::resume() {
  log::warn("drain_resumed",
            {{"note", "this node was draining before its crash, and takes no puts"},
             {"mend", "if it should stay, run `objctl drain --cancel`"}});
  status_.stage = DrainStatus::Stage::kRunning;
  connected_ns_ = kForeverNs;
  timer_.wake();
}

void Drainer::cancel() {
  if (status_.stage != DrainStatus::Stage::kOff) stop(Outcome::kCancelled, "");
}

void Drainer::on_new_session() {
  // What has kept this node from its leader may have hit the others too.
  if (std::exchange(has_had_session_, true) || is_leaving()) {
    rejoining_until_ns_ = timer_.now_ns() + Replication::kRejoinNs;
  }
  start_over();
}

void Drainer::start_over() {
  if (status_.stage == DrainStatus::Stage::kOff) {
    for (const auto& [id, item] : open_) link_.send(request_for(item));
  }
  if (!is_running()) return;
  forget_objects();
  status_ = {.stage = DrainStatus::Stage::kRunning};
  is_alone_ = false;
  secured_ = 0;
  if (is_leaving()) {
    list_cursor_ = 0;
  } else {
    list_objects(true);
  }
  timer_.wake();
  check_at_ns_ = 0;
}

void Drainer::on_answer(const replication::Answer& answer) {
  const auto found = open_.find(answer.id);
  if (found == open_.end()) return;
  const Item item = found->second;
  if (item.origin != answer.origin || item.purpose != answer.purpose) return;
  if (item.purpose == Purpose::kTakeBack || is_gone(item)) return close(item.id, true);
  if (!item.is_optional || answer.code == AnswerCode::kSecured) progress_ns_ = timer_.now_ns();
  if (answer.code == AnswerCode::kSecured) {
    note_secured(item, answer);
  } else if (answer.code == AnswerCode::kOtherPut && !item.is_hashed && !is_leaving()) {
    return ask_with_fingerprint(found->second);
  } else if (is_leaving()) {
    return on_refused_stop(item, answer);
  } else if (answer.code == AnswerCode::kOtherPut) {
    skip(item, Outcome::kExists,
         "another node has a put of its id with other bytes or a shorter life");
  } else if (answer.code == AnswerCode::kDamaged) {
    skip(item, Outcome::kDamaged, "its record in storage is damaged");
  } else {
    const auto [outcome, why] = drain_failure(answer, item.bytes);
    return stop(outcome, why);
  }
  close(item.id, true);
}

void Drainer::on_advanced(const replication::OrderAdvanced& advanced) {
  if (!open_.contains(advanced.id)) return;
  std::set<uint64_t>& orders = advanced_orders_[advanced.id];
  if (orders.size() < kAdvancingOrdersMax) orders.insert(advanced.number);
  if (orders.contains(advanced.number)) handed_on_ns_ = progress_ns_ = timer_.now_ns();
}

void Drainer::note_secured(const Item& item, const replication::Answer& answer) {
  if (++secured_ > secured_most_ || answer.is_copied) handed_on_ns_ = timer_.now_ns();
  secured_most_ = std::max(secured_most_, secured_);
  advanced_orders_.erase(item.id);
  if (answer.possible < answer.wanted) status_.short_objects++;
  if (answer.is_copied && stop_.makes_guests) link_.giver().count_given(item.bytes);
  const auto known = listed_.find(item.id);
  if (known == listed_.end() || item.purpose != Purpose::kDrain) return;
  known.value().is_secured = true;
  if (is_leaving()) erasable_.push_back(item.id);
}

// Another node has put the id too, which is enough if the bytes are equal.
void Drainer::ask_with_fingerprint(Item& item) {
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
    request.terms.fingerprint = {.digest = *digest,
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
  constexpr size_t kListedAtOnce = 16'384;  // a few milliseconds
  if (list_cursor_ && is_running()) {
    progress_ns_ = now_ns;
    list_some(*list_cursor_, kListedAtOnce, !stop_.makes_guests) ? list_cursor_.reset()
                                                                 : timer_.fire_by(now_ns + 1);
  }
  if (is_running() && now_ns >= check_at_ns_) check(now_ns);
  fill_window();
  if (is_running() && open_.empty() && status_.why.empty() && !is_leaving()) finish_if_empty();
  status_.is_taking_back = !is_running() && !open_.empty() && link_.is_connected();
  if (is_running()) timer_.fire_by(check_at_ns_);
  if (status_.is_taking_back) timer_.watch();  // for the connection to end
}

void Drainer::check(uint64_t now_ns) {
  check_at_ns_ = now_ns + Replication::kCheckEveryNs;
  status_.why.clear();
  is_paused_ = false;
  for (auto next = open_.begin(); next != open_.end();) {
    const Item item = next++->second;
    if (is_gone(item)) close(item.id, false);
  }
  if (link_.is_connected()) connected_ns_ = now_ns;
  if (is_leaving()) {
    if (open_.empty() || !has_only_spare_guests()) return;
    const uint64_t transfer_ns = open_bytes_ / open_.size() * kOptionalNsEachByte;
    const bool is_late = now_ns - std::min(now_ns, handed_on_ns_) >= stop_.cache_patience_ns;
    if (is_late || now_ns >= progress_ns_ + kOptionalNs + transfer_ns) give_up();
  } else if (now_ns - std::min(now_ns, connected_ns_) >= kDisconnectedDrainNs) {
    stop(Outcome::kUnavailable, "the drain needs a leader, but " + link_.why_no_leader());
  }
}

// A secondary copy counts because the node with the primary may just have died. Later lists leave
// secondaries out, since local readers would keep the drain from ending.
void Drainer::list_objects(bool with_secondaries) {
  uint32_t cursor = 0;
  list_some(cursor, SIZE_MAX, with_secondaries);
}

// True: that was the rest.
bool Drainer::list_some(uint32_t& cursor, size_t count_max, bool with_secondaries) {
  constexpr size_t kChunk = 256;
  std::vector<Placement> chunk(kChunk);
  while (const size_t count = parts_.store.list_sealed(cursor, chunk)) {
    for (const Placement& object : std::span(chunk).first(count)) {
      if (object.role == CopyRole::kPrimary || with_secondaries)
        add(parts_.store.look(object.ref).value());
    }
    count_max -= std::min(count, count_max);
    if (count_max == 0) return false;
  }
  if (parts_.storage == nullptr || stop_.makes_guests) return true;
  for (const ObjectId& id : parts_.storage->list_cold()) {
    const SpillCopy& copy = parts_.find_record(id)->copy;
    add({id, copy.origin, Purpose::kDrain, copy.data_bytes + copy.metadata_bytes,
         copy.attributes.is_cache()});
  }
  return true;
}

void Drainer::add(const ObjectInfo& object) {
  const Placement& copy = object.placement;
  const bool is_primary = copy.role == CopyRole::kPrimary;
  add({copy.id, shape_of(copy, parts_.self).origin,
       is_primary ? Purpose::kDrain : Purpose::kDrainSecondary,
       copy.data_bytes + copy.metadata_bytes, copy.attributes.is_cache()});
}

void Drainer::add(Item item) {
  const bool is_primary = item.purpose == Purpose::kDrain;
  const auto known = listed_.find(item.id);
  if (known != listed_.end() && known->second.origin == item.origin &&
      (known->second.purpose == Purpose::kDrain || !is_primary)) {
    return;
  }
  if (is_leaving()) {
    const StopTerms::Need need = stop_.need_of(item.id, is_primary && !item.is_cache);
    if (need == StopTerms::Need::kNone) return;
    item.is_optional = need == StopTerms::Need::kOptional;
    if (item.is_cache && is_primary && !stop_.makes_guests) erasable_.push_back(item.id);
  }
  listed_.insert_or_assign(item.id, item);
  enqueue(item);
  status_.total.objects++;
  status_.total.bytes += item.bytes;
}

void Drainer::enqueue(const Item& item) {
  if (!item.is_optional) return queue_.push_back(item);
  optional_.insert(is_guest(item) ? optional_.end() : optional_.begin(), item);
}

void Drainer::fill_window() {
  if (!is_paused_ && send_from(queue_) && !list_cursor_) send_from(optional_);
}

// True: the queue is empty.
bool Drainer::send_from(std::deque<Item>& queue) {
  const uint64_t window_bytes =
      std::min(kDrainWindowBytes, parts_.store.ledger().capacity_bytes / 2);
  for (; !queue.empty() && open_.size() < kDrainWindowObjects; queue.pop_front()) {
    const Item& item = queue.front();
    if (!open_.empty() && open_bytes_ + item.bytes > window_bytes) break;
    if (is_gone(item)) {
      count_done(item);
      continue;
    }
    if (!open_.emplace(item.id, item).second) break;
    open_bytes_ += item.bytes;
    link_.send(request_for(item));
  }
  return queue.empty();
}

replication::Request Drainer::request_for(const Item& item) const {
  replication::Request request{.id = item.id, .origin = item.origin, .purpose = item.purpose};
  const auto put = parts_.held_put(item.id);
  const auto info = parts_.store.look_up(item.id);
  if (is_guest(item) && (info || item.is_cache)) {
    // An object that is only in storage is colder than all in memory.
    request.terms.guest = info ? link_.giver().guest_of(info->placement)
                               : replication::Guest{.bytes = Footprint::padded(item.bytes),
                                                    .age_ns = replication::kPoolValueMax,
                                                    .is_cache = true,
                                                    .giver = parts_.self.node};
    request.is_for_any_node = !stop_.makes_guests;
  }
  if (item.purpose != Purpose::kDrain || !put) return request;
  request.replicas = put->attributes->replicas;
  request.terms.must_store = stop_.has_lasting_records && !request.is_for_any_node &&
                             parts_.find_record(item.id) != nullptr;
  request.terms.must_keep = put->attributes.is_kept();
  return request;
}

bool Drainer::is_gone(const Item& item) const { return parts_.held_origin(item.id) != item.origin; }

void Drainer::count_done(const Item& item) {
  if (!is_running()) return;
  // A record that was withheld, or whose storage was away, may return and must be listed again.
  const auto known = listed_.find(item.id);
  if (known != listed_.end() && is_gone(known->second)) listed_.erase(item.id);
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
  if (connected_ns_ == kForeverNs) return;
  if (parts_.cluster->membership.is_saving_drain()) return timer_.watch();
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
  status_.stage = DrainStatus::Stage::kDrained;
  log::info("drain_complete", {{"objects", status_.done.objects}, {"bytes", status_.done.bytes}});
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
    return Item{item.id, item.origin, Purpose::kTakeBack, 0};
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
  optional_.clear();
  erasable_.clear();
  listed_.clear();
  listed_.rehash(0);
}

// ---- a stop -------------------------------------------------------------------------------------

void Drainer::leave(StopTerms terms, uint64_t now_ns) {
  handed_on_ns_ = now_ns;
  secured_most_ = 0;
  stop_ = std::move(terms);
  status_.stage = DrainStatus::Stage::kRunning;
  start_over();
}

void Drainer::consider(const ObjectId& id) {
  const auto object = parts_.store.look_up(id);
  if (!is_running() || !object || !object->sealed) return;
  if (open_.empty()) progress_ns_ = timer_.now_ns();
  add(*object);
  timer_.wake();
}

// For how long a stop asks again after such an answer.
uint64_t Drainer::patience_ns(const Item& item, const replication::Answer& answer) const {
  const bool is_early = is_shortage(answer.code) && timer_.now_ns() < rejoining_until_ns_;
  if (answer.may_pass || is_early) return !item.is_optional || has_urgent() ? kForeverNs : 0;
  if (item.is_optional) return 0;
  if (answer.code == AnswerCode::kCopyFailed) return kForeverNs;
  // The leader has granted each put, so one of the two is about to be removed.
  if (answer.code == AnswerCode::kOtherPut) return Replication::kRejoinNs;
  return answer.code == AnswerCode::kNoRoom ? kStaleRoomNs : 0;
}

void Drainer::on_refused_stop(Item item, const replication::Answer& answer) {
  open_.erase(item.id);
  open_bytes_ -= item.bytes;
  const uint64_t patience = patience_ns(item, answer);
  const bool is_first = item.refused_ns == 0 || patience == kForeverNs;
  if (is_first) item.refused_ns = timer_.now_ns();
  if (timer_.now_ns() - item.refused_ns < patience) {
    // A long queue is pause enough before a second try.
    is_paused_ = is_paused_ || !is_first || patience == kForeverNs;
    return enqueue(item);
  }
  count_done(item);
  if (answer.code != AnswerCode::kTooFewNodes) return;
  optional_.clear();
  if (!item.is_optional) queue_.clear();
  is_alone_ = is_alone_ || !item.is_optional;
}

void Drainer::give_up() {
  queue_.clear();
  optional_.clear();
  while (!open_.empty()) close(ObjectId(open_.begin()->first), false);
}

bool Drainer::has_urgent() const {
  return list_cursor_ || !queue_.empty() ||
         std::ranges::any_of(open_, [](const auto& each) { return !each.second.is_optional; });
}

// All that may still leave takes only free memory.
bool Drainer::has_only_spare_guests() const {
  return !has_urgent() && (optional_.empty() || is_guest(optional_.front())) &&
         std::ranges::all_of(open_, [this](const auto& each) { return is_guest(each.second); });
}

bool Drainer::is_busy() const {
  return (link_.is_connected() && !(open_.empty() && optional_.empty())) || has_urgent();
}

bool Drainer::is_secured(const ObjectId& id) const {
  const auto known = listed_.find(id);
  return known != listed_.end() && known->second.is_secured && !is_gone(known->second);
}

std::optional<ObjectId> Drainer::take_erasable() {
  while (!erasable_.empty()) {
    const auto known = listed_.find(erasable_.back());
    erasable_.pop_back();
    if (known == listed_.end() || is_gone(known->second)) continue;
    if (known->second.is_secured || known->second.is_cache) return known->first;
  }
  return std::nullopt;
}

void Drainer::end() {
  has_ended_ = true;
  give_up();
}

}  // namespace obj
