// SPDX-License-Identifier: Apache-2.0
#include "node/get/call_admission.hh"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "fabric/pull/wanted_object.hh"
#include "node/get/loss_watch.hh"
#include "store/object_entry.hh"
#include "store/room/admission.hh"

namespace obj {
namespace {

// The directory normally locates all members within this time: 5 ms, and 4 us for each. Until then
// it is not known whether the call fits at all.
uint64_t locating_ns(const Call& call) { return 5'000'000 + call.members.size() * 4'000; }

void set_may_load(Call& call, bool may_load, std::vector<Call*>& changed) {
  if (std::exchange(call.may_load, may_load) != may_load) changed.push_back(&call);
}

// The upper bits of Call::turn.
constexpr uint32_t kRankShift = 62;
size_t rank_of(const Call& call) { return call.turn >> kRankShift; }

uint64_t first_turn_of_rank(const Call& call) {
  if (call.kind == Call::Kind::kPrefetch) return uint64_t{2} << kRankShift;
  return call.members.front().pull_class == PullClass::kPrefetch ? uint64_t{1} << kRankShift : 0;
}

// Its object is being pulled for another call, and at least as urgently.
bool is_served_by_another(const Call& call) {
  const CallMember& member = call.members.front();
  if (!member.is_linked()) return false;
  const std::optional<PullClass> active = member.object->active_class();
  return active && *active <= member.pull_class;
}

class NodeRoom final : public CallRoom {
 public:
  explicit NodeRoom(const NodeParts& parts)
      : parts_(parts), store_(parts.store), queue_(parts.admission) {}

  Space room() const override { return queue_.budget().room(); }
  uint64_t count_views(uint64_t now_ns) override {
    queue_.budget().count_views(now_ns);
    return queue_.budget().viewed().slots;
  }
  uint64_t needed_bytes(const CallMember& member) const override {
    if (const auto object = store_.look_up(member.id)) {
      return queue_.budget().is_outside_room(*object) ? 0 : extent_bytes(object->placement);
    }
    const SpillCopy* const copy = parts_.find_cold(member.id);
    return copy == nullptr ? 0 : extent_bytes(copy->data_bytes, copy->metadata_bytes);
  }
  uint64_t overflow_bytes() const override {
    return store_.ledger().reserve_capacity_bytes + store_.ledger().fallback_capacity_bytes;
  }
  uint64_t unread_bytes() const override { return store_.uses().unread_bytes(); }
  uint64_t room_for_copies() const override {
    return store_.room().room_for_copies() + store_.room().being_pulled().bytes +
           store_.room().being_restored().bytes;
  }
  // Gets queue behind these reads.
  uint64_t restoring_bytes_max() const override {
    return std::min(store_.ledger().capacity_bytes / 16, uint64_t{64} << 20);
  }

  Allocations allocations() const override {
    return {queue_.waiting(), queue_.waiting_creates(), queue_.wakes(), queue_.is_load_stuck()};
  }
  uint64_t first_create_bytes() const override {
    const CreateSpec* const create = queue_.first_create();
    return create == nullptr ? 0 : extent_bytes(create->data_bytes, create->metadata_bytes);
  }
  bool is_stalled() const override {
    if (!queue_.is_load_stuck() && !queue_.is_create_stuck()) return false;
    const uint64_t loading =
        store_.room().being_pulled().objects + store_.room().being_restored().objects;
    return loading == 0 && !queue_.needs_turn();
  }
  bool has_holds() const override {
    return store_.held().objects > 0 || store_.ledger().reserve.objects > 0;
  }

  bool is_unresponsive(const ObjectId& id) const override {
    return parts_.storage->is_unresponsive(id);
  }
  bool is_being_located(const ObjectId& id) const override {
    return parts_.cluster != nullptr &&
           parts_.cluster->losses.availability(id) == Availability::kUnknown;
  }

 private:
  const NodeParts& parts_;
  const ObjectStore& store_;
  Admission& queue_;
};

}  // namespace

std::unique_ptr<CallRoom> make_call_room(const NodeParts& parts) {
  return std::make_unique<NodeRoom>(parts);
}

// Subtracts calls from the room, and counts each object once.
//
// Lifetime: one decision, during which the store does not change.
class CallAdmission::RoomTally {
 public:
  struct Need {
    Space tight;   // the extents alone
    Space padded;  // with the rest of their last pages
  };

  explicit RoomTally(const CallRoom& room) : room_(room), left_(room.room()) {}

  // Leaves out objects that are counted already, and those that take none of the room.
  Need need_of(const Call& call) {
    Need need;
    members_seen_ += call.members.size();
    for (const CallMember& member : call.members) {
      if (member.is_duplicate || counted_.contains(member.id)) continue;
      const bool was_in_memory = member.state == CallMember::State::kInMemory;
      const uint64_t bytes = was_in_memory ? room_.needed_bytes(member) : member.arena_bytes;
      if (bytes == 0) continue;
      need.tight = need.tight + Space{bytes, 1};
      need.padded = need.padded + Space{bytes + padding_after(bytes), 1};
    }
    return need;
  }

  void take(const Call& call, Space need) {
    left_ = left_ - need;
    for (const CallMember& member : call.members) counted_.emplace(member.id, true);
  }

  Space left() const { return left_; }
  uint64_t members_seen() const { return members_seen_; }

 private:
  const CallRoom& room_;
  Space left_;
  FlatMap<ObjectId, bool, SeededIdHash> counted_{16, SeededIdHash::random()};
  uint64_t members_seen_ = 0;
};

// ---- the lists ----------------------------------------------------------------------------------

// A revocable call that becomes complete goes on loading, until the next plan has judged it.
void CallAdmission::update(Call& call, uint64_t now_ns) {
  if (call.is_background()) return update_background(call, now_ns);
  const Space charge = call.may_load ? call.size() : Space{};
  const bool was_complete = call.queue == Queue::kWaiting || call.queue == Queue::kAdmitted;
  if (call.missing() == 0 ? was_complete : call.queue == Queue::kRevocable) {
    recharge(call, charge);
  } else if (call.missing() == 0) {
    call.queued_at_ns = now_ns;
    call.rests_until_ns = 0;
    move(call, Queue::kWaiting, charge);
  } else if (call.may_load) {
    move(call, Queue::kRevocable, charge);
  } else if (call.slots == 0) {
    return remove(call);
  } else if (call.queue != Queue::kIncomplete) {
    call.rests_until_ns = now_ns + locating_ns(call);
    move(call, Queue::kIncomplete);
  }
  is_dirty_ = true;
}

void CallAdmission::set_ready(Call& call) {
  move(call, Queue::kReady, call.size());
  is_dirty_ = true;
}

void CallAdmission::remove(Call& call) {
  if (call.queue == Queue::kNone) return;
  if (call.is_background()) return move_background(call, Queue::kNone);
  move(call, Queue::kNone);
  is_dirty_ = true;
}

void CallAdmission::on_delivered(Space size, uint64_t now_ns) {
  delivered_ = delivered_ + size;
  delivered_at_ns_ = now_ns;
}

void CallAdmission::move(Call& call, Queue queue, Space charge) {
  if (call.queue != Queue::kNone) {
    List& from = list(call.queue);
    from.calls.erase(from.calls.iterator_to(call));
    from.charges = from.charges - call.charge;
  }
  call.queue = queue;
  call.charge = charge;
  if (queue == Queue::kNone) return;
  list(queue).calls.push_back(call);
  list(queue).charges = list(queue).charges + charge;
}

void CallAdmission::recharge(Call& call, Space charge) {
  Space& charges = list(call.queue).charges;
  charges = charges - std::exchange(call.charge, charge) + charge;
}

void CallAdmission::grant(Call& call, Space charge, std::vector<Call*>& changed) {
  move(call, call.missing() == 0 ? Queue::kAdmitted : Queue::kRevocable, charge);
  set_may_load(call, true, changed);
}

Space CallAdmission::charges() const {
  Space sum;
  for (const List& each : lists_) sum = sum + each.charges;
  return sum;
}

bool CallAdmission::is_resting(const Call& call, uint64_t now_ns) {
  if (call.rests_until_ns <= now_ns) return false;
  rested_at_ns_ = std::min(rested_at_ns_, call.rests_until_ns);
  return true;
}

// ---- planning -----------------------------------------------------------------------------------

uint64_t CallAdmission::due_ns(const Allocations& queue) const {
  const bool is_contested =
      waiting() > 0 || (!list(Queue::kRevocable).calls.empty() && queue.creates > 0);
  if (is_dirty_ || (is_contested && queue.wakes != wakes_seen_)) return 0;
  if (!is_contested && list(Queue::kIncomplete).calls.empty()) return kForeverNs;
  return std::min(rested_at_ns_, planned_at_ns_ + kReplanNs);
}

void CallAdmission::plan(uint64_t now_ns, std::vector<Call*>& changed) {
  const Allocations queue = room_.allocations();
  if (waiting() > 0 || queue.waiting > 0) pause_unserved(now_ns, changed);
  queue.waiting > 0 ? relieve_stall(now_ns, changed) : on_progress();
  if (due_ns(queue) <= now_ns) {
    wakes_seen_ = queue.wakes;
    planned_at_ns_ = now_ns;
    rested_at_ns_ = kForeverNs;
    is_background_dirty_ = true;
    is_dirty_ = !plan_by_estimate(queue, now_ns, changed);
    if (is_dirty_ && now_ns >= exact_plan_at_ns_) plan_exactly(now_ns, changed);
  }
  if (background_due_ns(queue) <= now_ns) plan_background(queue, now_ns, changed);
}

// Counts shared objects several times and delivered ones as still viewed, and so needs no scan of
// the pins and no table. False: the estimate leaves some call without room.
bool CallAdmission::plan_by_estimate(const Allocations& queue, uint64_t now_ns,
                                     std::vector<Call*>& changed) {
  auto& waiting_calls = list(Queue::kWaiting).calls;
  auto& incomplete = list(Queue::kIncomplete).calls;
  const bool has_lent = !list(Queue::kRevocable).calls.empty();
  if (waiting_calls.empty() && incomplete.empty() && !has_lent) return true;
  if (queue.is_load_stuck) return false;  // there may be views that nobody has counted
  const Space whole_room = room_.room();
  const Space room = whole_room - delivered_ - waiting_create(whole_room);
  const auto fits = [&](const Call& call) {
    return !call.may_grow && (charges() - call.charge + call.size()).fits_into(room);
  };
  while (!waiting_calls.empty()) {
    Call& call = waiting_calls.front();
    if (is_resting(call, now_ns) || !fits(call)) return false;
    grant(call, call.size(), changed);
  }
  for (auto next = incomplete.begin(); next != incomplete.end();) {
    Call& call = *next++;
    if (is_resting(call, now_ns)) continue;
    if (!fits(call)) return false;
    grant(call, call.size(), changed);
  }
  return !has_lent || charges().fits_into(room);
}

[[gnu::noinline]] void CallAdmission::plan_exactly(uint64_t now_ns, std::vector<Call*>& changed) {
  // About four times the cost of an object, so that planning leaves most of the time to others.
  constexpr uint64_t kPauseNsPerObject = 200;
  const uint64_t views = room_.count_views(now_ns);
  views_counted_at_ns_ = now_ns;
  delivered_ = {};
  RoomTally tally(room_);
  const auto count = [&](Queue queue) {
    for (Call& call : list(queue).calls) {
      const bool overflows = queue == Queue::kAdmitted && call.overflows;
      recharge(call, overflows ? Space{} : tally.need_of(call).padded);
      if (!overflows) tally.take(call, call.charge);
    }
  };
  count(Queue::kReady);
  const Space room = tally.left();
  count(Queue::kAdmitted);
  const bool is_blocked = admit_waiting(tally, room, now_ns, changed);
  for (Call& call : list(Queue::kWaiting).calls) {
    recharge(call, {});
    set_may_load(call, false, changed);
  }
  lend_rest(tally, is_blocked ? room : waiting_create(room), now_ns, changed);
  is_dirty_ = false;
  const uint64_t objects = tally.members_seen() + views + waiting() / 8;
  exact_plan_at_ns_ = now_ns + objects * kPauseNsPerObject;
}

// `room`: what would be left without admitted calls. True: a waiting call lets no other start.
bool CallAdmission::admit_waiting(RoomTally& tally, Space room, uint64_t now_ns,
                                  std::vector<Call*>& changed) {
  auto& calls = list(Queue::kWaiting).calls;
  const Space create = waiting_create(room);
  blocked_ = {};
  uint32_t passed = 0;
  for (auto next = calls.begin(); next != calls.end();) {
    Call& call = *next++;
    if (is_resting(call, now_ns) || needs_unresponsive_storage(call)) continue;
    const RoomTally::Need need = tally.need_of(call);
    const bool is_alone = list(Queue::kAdmitted).charges == Space{};
    const bool fits = (is_alone ? need.tight : need.padded + create).fits_into(tally.left());
    const bool waits_for_clients = !need.tight.fits_into(room);
    if (waits_for_clients && blocked_.need == Space{}) {
      blocked_ = {call.members.front().id, need.padded};
    }
    call.overflows = !fits && waits_for_clients && may_overflow(call, now_ns);
    if (fits) {
      tally.take(call, need.padded);
      grant(call, need.padded, changed);
    } else if (call.overflows) {
      grant(call, {}, changed);
    } else if (blocks_later_calls(call, waits_for_clients, now_ns)) {
      return true;
    } else if (!waits_for_clients && ++passed > kPassedMax) {
      break;
    }
  }
  return false;
}

// Incomplete calls load what exists of their objects, in the room that nobody else asks for.
void CallAdmission::lend_rest(RoomTally& tally, Space kept, uint64_t now_ns,
                              std::vector<Call*>& changed) {
  // As in admit_waiting(), only a call that has the room to itself is measured without padding.
  bool is_alone = kept == Space{} && list(Queue::kAdmitted).charges == Space{};
  const auto take = [&](const Call& call, const RoomTally::Need& need) {
    if (!(is_alone ? need.tight : need.padded + kept).fits_into(tally.left())) return false;
    tally.take(call, need.padded);
    is_alone = is_alone && need.padded == Space{};
    return true;
  };
  auto& lent = list(Queue::kRevocable).calls;
  for (auto next = lent.begin(); next != lent.end();) {
    Call& call = *next++;
    const RoomTally::Need need = tally.need_of(call);
    recharge(call, need.padded);
    if (take(call, need)) continue;
    call.rests_until_ns = now_ns + kReplanNs;
    move(call, Queue::kIncomplete);
    set_may_load(call, false, changed);
  }
  auto& incomplete = list(Queue::kIncomplete).calls;
  uint32_t passed = 0;
  for (auto next = incomplete.begin(); next != incomplete.end() && passed <= kPassedMax;) {
    Call& call = *next++;
    if (is_resting(call, now_ns)) continue;
    const RoomTally::Need need = tally.need_of(call);
    if (take(call, need)) {
      grant(call, need.padded, changed);
    } else {
      passed++;
    }
  }
}

// The first waiting create has a claim on the room too, unless it waits for clients anyway.
Space CallAdmission::waiting_create(Space room) const {
  const uint64_t bytes = room_.first_create_bytes();
  if (bytes == 0) return {};
  return Space{bytes, 1}.fits_into(room) ? Space{bytes + padding_after(bytes), 1} : Space{};
}

// Restores can also use the reserve and the fallback file, so they need not wait for views. A call
// of several objects would hold some of them meanwhile, and so tries that last, and alone.
bool CallAdmission::may_overflow(const Call& call, uint64_t now_ns) const {
  if (call.remote() > 0) return false;
  if (call.slots == 1) return true;
  if (!list(Queue::kAdmitted).calls.empty() || now_ns - call.queued_at_ns < kStallNs) return false;
  uint64_t stored_bytes = 0;
  for (const CallMember& member : call.members) {
    const bool counts = member.state == CallMember::State::kStored && !member.is_duplicate;
    stored_bytes += counts ? member.arena_bytes : 0;
  }
  return stored_bytes <= room_.overflow_bytes();
}

// Admitted calls end by themselves, so a call that waits only for them lets nobody pass. Views may
// belong to a client that needs a later call first. A call that waits for views therefore stops
// later calls only at times, and only while those that passed it may still release theirs.
bool CallAdmission::blocks_later_calls(const Call& call, bool waits_for_clients,
                                       uint64_t now_ns) const {
  const uint64_t waited_ns = now_ns - call.queued_at_ns;
  if (waited_ns < kAgeingNs) return false;
  if (!waits_for_clients) return true;
  const bool may_be_released = now_ns - delivered_at_ns_ < kStallNs + waited_ns / 64;
  return may_be_released && !Admission::is_time_to_pass(waited_ns);
}

// ---- stalls -------------------------------------------------------------------------------------

bool CallAdmission::needs_unresponsive_storage(const Call& call) const {
  return call.stored() > 0 && std::ranges::any_of(call.members, [this](const CallMember& member) {
           return member.state == CallMember::State::kStored && room_.is_unresponsive(member.id);
         });
}

// Such a call would keep its room until its deadline.
[[gnu::noinline]] void CallAdmission::pause_unserved(uint64_t now_ns, std::vector<Call*>& changed) {
  if (now_ns - storage_checked_at_ns_ < kStallNs) return;
  storage_checked_at_ns_ = now_ns;
  auto& calls = list(Queue::kAdmitted).calls;
  for (auto next = calls.begin(); next != calls.end();) {
    Call& call = *next++;
    if (needs_unresponsive_storage(call)) pause(call, now_ns, changed);
  }
}

// The budget knows nothing of gaps between views, or of storage that takes no writes. Calls that
// fit by the budget can therefore each hold memory that the other needs.
[[gnu::noinline]] void CallAdmission::relieve_stall(uint64_t now_ns, std::vector<Call*>& changed) {
  if (!room_.is_stalled()) return on_progress();
  stalled_since_ns_ = std::min(stalled_since_ns_, now_ns);
  if (now_ns - std::max(stalled_since_ns_, relieved_at_ns_) < kStallNs) return;
  relieved_at_ns_ = now_ns;
  const bool holds = room_.has_holds();
  if (holds && !list(Queue::kRevocable).calls.empty()) {
    return pause(Queue::kRevocable, 0, now_ns, changed);
  }
  const Allocations queue = room_.allocations();
  if (!queue.is_load_stuck) return;
  if (holds && list(Queue::kAdmitted).calls.size() > 1) {
    pause(Queue::kAdmitted, 1, now_ns, changed);
  } else if (waiting() > 0 || (holds && queue.creates > 0)) {
    pause(Queue::kAdmitted, 0, now_ns, changed);
  }
}

// Sends all but the first `spared` calls of the list to the back of the queue.
void CallAdmission::pause(Queue queue, size_t spared, uint64_t now_ns,
                          std::vector<Call*>& changed) {
  auto& calls = list(queue).calls;
  while (calls.size() > spared) {
    pause(*std::next(calls.begin(), static_cast<ptrdiff_t>(spared)), now_ns, changed);
  }
}

void CallAdmission::pause(Call& call, uint64_t now_ns, std::vector<Call*>& changed) {
  call.queued_at_ns = now_ns;
  call.rests_until_ns = now_ns + 2 * kStallNs;
  call.overflows = false;
  pauses_++;
  move(call, call.missing() == 0 ? Queue::kWaiting : Queue::kIncomplete);
  set_may_load(call, false, changed);
  is_dirty_ = true;
}

// ---- background calls ---------------------------------------------------------------------------

// A prefetch queues before it is located, so that it keeps its place in the order of reading.
[[gnu::noinline]] void CallAdmission::update_background(Call& call, uint64_t now_ns) {
  if (call.turn == 0) call.turn = first_turn_of_rank(call) + ++turns_;
  const bool is_restore = call.stored() > 0;
  if (call.missing() > 0 || (is_restore && !call.is_restore)) call.may_load = false;
  Queue queue = call.may_load ? Queue::kRunning : Queue::kBehind;
  if (call.missing() > 0 && call.kind != Call::Kind::kPrefetch) queue = Queue::kNone;
  if (queue != call.queue) call.queued_at_ns = now_ns;
  move_background(call, Queue::kNone);
  call.is_restore = is_restore;
  move_background(call, queue, call.may_load ? call.arena_bytes : 0);
}

void CallAdmission::move_background(Call& call, Queue queue, uint64_t charge_bytes) {
  const uint64_t restores = call.is_restore ? 1 : 0;
  if (call.queue == Queue::kBehind) {
    behind_.erase(behind_.iterator_to(call));
    restores_behind_ -= restores;
  } else if (call.queue == Queue::kRunning) {
    running_.erase(running_.iterator_to(call));
  }
  const uint64_t added_bytes = charge_bytes - std::exchange(call.charge.bytes, charge_bytes);
  running_bytes_[rank_of(call)] += added_bytes;
  restoring_bytes_ += restores * added_bytes;
  call.queue = queue;
  if (queue == Queue::kBehind) {
    behind_.insert(behind_.end(), call);
    restores_behind_ += restores;
  } else if (queue == Queue::kRunning) {
    running_.insert(running_.end(), call);
  }
  is_background_dirty_ = true;
}

uint64_t CallAdmission::running_bytes(size_t last_rank) const {
  uint64_t bytes = 0;
  for (size_t rank = 0; rank <= last_rank; rank++) bytes += running_bytes_[rank];
  return bytes;
}

// While no other call is admitted, one background call runs even if it does not fit: its load waits
// in the store's queue, which evicts and spills for it.
[[gnu::noinline]] void CallAdmission::plan_background(const Allocations& queue, uint64_t now_ns,
                                                      std::vector<Call*>& changed) {
  const bool is_contested = !behind_.empty() || queue.waiting > 0;
  if (is_contested && now_ns - views_counted_at_ns_ >= kReplanNs) {
    views_counted_at_ns_ = now_ns;
    room_.count_views(now_ns);
  }
  background_wakes_ = queue.wakes;
  background_at_ns_ = now_ns + kReplanNs;
  const bool is_strict = admitted().bytes > 0;
  // The load of an admitted call may be stuck behind that of a background call.
  const bool gives_way =
      is_strict && stalled_since_ns_ <= now_ns && now_ns - stalled_since_ns_ < kStallNs;
  const uint64_t limit_bytes = gives_way ? 0 : spare_bytes();
  while (running_bytes() > limit_bytes && running_.size() > (is_strict ? 0U : 1U)) {
    stop_last(now_ns, changed);
  }
  start_background(limit_bytes, is_strict, now_ns, changed);
  is_background_dirty_ = false;
}

void CallAdmission::start_background(uint64_t limit_bytes, bool is_strict, uint64_t now_ns,
                                     std::vector<Call*>& changed) {
  constexpr uint32_t kTurnCallsMax = 512;
  constexpr uint64_t kLookupPollNs = 1'000'000;
  if (std::exchange(looked_at_ns_, now_ns) != now_ns) looked_ = 0;
  const auto look_again_at = [this](uint64_t at_ns) {
    background_at_ns_ = std::min(background_at_ns_, at_ns);
  };
  uint32_t passed = 0;
  for (auto next = behind_.begin(); next != behind_.end() && passed <= kPassedMax;) {
    Call& call = *next++;
    if (looked_ == kTurnCallsMax) return look_again_at(now_ns + 1);
    if (now_ns < call.rests_until_ns) return look_again_at(call.rests_until_ns);
    const bool is_aged = now_ns - call.queued_at_ns >= kAgeingNs;
    if (call.missing() > 0) {
      const CallMember& member = call.members.front();
      const bool awaits_put = member.hints.is_expected && member.hints.holder != 0;
      const bool is_due_soon = !is_aged && !awaits_put && room_.is_being_located(member.id);
      if (is_due_soon) return look_again_at(now_ns + kLookupPollNs);
      move_background(call, Queue::kNone);
      looked_++;
      continue;
    }
    if (is_served_by_another(call)) continue;  // it needs room only if that call stops
    const uint64_t need_bytes = call.arena_bytes;
    if (must_hold_back(call, need_bytes, limit_bytes)) return;  // later ones are read later
    const auto may_start = [&](size_t last_rank) {
      const bool is_alone = running_.empty() || rank_of(*running_.begin()) > last_rank;
      return running_bytes(last_rank) + need_bytes <= limit_bytes || (is_alone && !is_strict);
    };
    if (!may_start(rank_of(call))) {
      if (is_aged) return;
      passed++;
      continue;
    }
    while (!may_start(kRanks - 1)) stop_last(now_ns, changed);
    move_background(call, Queue::kRunning, need_bytes);
    set_may_load(call, true, changed);
    looked_++;
  }
}

// A prefetch that pushed out unread objects would have them loaded again, and bring nothing sooner.
bool CallAdmission::must_hold_back(const Call& call, uint64_t need_bytes,
                                   uint64_t limit_bytes) const {
  if (call.kind != Call::Kind::kPrefetch || need_bytes == 0) return false;
  if (call.is_restore && restoring_bytes_ > 0 &&
      restoring_bytes_ + need_bytes > room_.restoring_bytes_max()) {
    return true;
  }
  const uint64_t unread_bytes = room_.unread_bytes();
  // A quarter stays for what others read, and for gaps between objects of many sizes.
  const uint64_t window_bytes = std::min(limit_bytes, room_.room_for_copies()) / 4 * 3;
  return unread_bytes > 0 && running_bytes() + unread_bytes + need_bytes > window_bytes;
}

// The call keeps its turn. It loses what it has read in part, so a repair or a prefetch rests, for
// twice as long each time.
void CallAdmission::stop_last(uint64_t now_ns, std::vector<Call*>& changed) {
  constexpr uint64_t kRestNs = 100'000;
  constexpr uint8_t kDoublingsMax = 13;  // 0.8 s
  Call& call = *running_.rbegin();
  if (rank_of(call) > 0) call.rests_until_ns = now_ns + (kRestNs << call.stops);
  if (call.stops < kDoublingsMax) call.stops++;
  background_at_ns_ = std::min(background_at_ns_, std::max(call.rests_until_ns, now_ns + 1));
  move_background(call, Queue::kBehind);
  set_may_load(call, false, changed);
}

}  // namespace obj
