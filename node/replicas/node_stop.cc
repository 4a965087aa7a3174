// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/node_stop.hh"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/log.hh"
#include "node/base/location_reporter.hh"
#include "node/write/object_deleter.hh"
#include "node/replicas/replication.hh"

namespace obj {
namespace {

// A drained node has this long to erase its records, however short its timeout is.
constexpr uint64_t kEraseMsMin = 3000;
constexpr uint64_t kQuietWaitNs = 500'000'000;

}  // namespace

NodeStop::NodeStop(NodeParts& parts, ClusterParts& objects, StoredAtStop stored,
                   uint64_t timeout_ms, uint64_t now_ns)
    : parts_(parts),
      objects_(objects),
      drainer_(objects.replication.drainer()),
      stored_(stored),
      is_after_drain_(drainer_.status().stage == DrainStatus::Stage::kDrained),
      is_drain_(parts.is_draining() || stored.is_ephemeral),
      timeout_ns_(std::max(timeout_ms, is_after_drain_ ? kEraseMsMin : 0) * 1'000'000),
      log_wait_ns_(now_ns + kQuietWaitNs),
      stall_ns_(timeout_ns_ / 4),
      hands_on_(timeout_ns_ > 0 && (is_drain_ || objects.replication.giver().is_on())),
      stored_ns_(now_ns) {
  objects_.replication.close();
  if (!hands_on_) return;
  parts_.store.listeners().add(*this);
  drainer_.leave({.need_of = std::bind_front(&NodeStop::need_of, this),
                  .makes_guests = !is_drain_,
                  .has_lasting_records = !stored.is_ephemeral,
                  // The rest of the time is for erasing their records.
                  .cache_patience_ns = is_drain_ ? timeout_ns_ - stall_ns_ : kForeverNs},
                 now_ns);
}

// ---- where each object goes ---------------------------------------------------------------------

StopTerms::Need NodeStop::need_of(const ObjectId& id, bool is_kept) {
  using enum StopTerms::Need;
  const bool has_record = parts_.find_record(id) != nullptr;
  if (has_record && !stored_.is_ephemeral) return is_drain_ ? kOptional : kNone;
  if (!is_drain_ && (is_kept ? stored_.kept : stored_.others) && store(id)) return kNone;
  if (is_kept) return kUrgent;
  return is_after_drain_ && !has_record ? kNone : kOptional;  // the heirs were free to drop it
}

// True: storage is writing it. A guest leaves instead if there is a leader, since its users need it
// while this node is down.
bool NodeStop::store(const ObjectId& id) {
  Storage* const storage = parts_.storage;
  const auto object = parts_.store.look_up(id);
  if (storage == nullptr || !object || has_storage_stalled_) return false;
  const bool is_guest = objects_.replication.host().is_guest(object->placement.ref.slot);
  const bool is_unwanted =
      has_storage_failed_ || storage->room_bytes() == 0 || (is_guest && !stores_guests_);
  if (is_unwanted && !object->is_being_spilled) return false;
  if (writes_++ == 0) {
    written_ns_ = parts_.timers.now_ns();
    write_progress_ = storage->write_progress();
  }
  storage->spiller().request(id, [this, id](const Result<void>& result, const std::string&) {
    writes_--;
    written_ns_ = parts_.timers.now_ns();
    if (result) stored_ns_ = written_ns_;
    if (result || result.error().code == ErrorCode::kCancelled) return;
    has_storage_failed_ = true;
    changed_.push_back(id);
  });
  return true;
}

void NodeStop::watch_storage(uint64_t now_ns) {
  if (!hands_on_ || is_drain_ || parts_.storage == nullptr) return;
  if (!objects_.replication.is_connected() && !std::exchange(stores_guests_, true)) {
    drainer_.start_over();
  }
  if (writes_ == 0) return;
  const uint64_t progress = parts_.storage->write_progress();
  if (progress != std::exchange(write_progress_, progress)) stored_ns_ = written_ns_ = now_ns;
  if (now_ns < written_ns_ + stall_ns_) return;
  if (!std::exchange(has_storage_stalled_, true)) drainer_.start_over();
}

// A client has sealed its put, or the leader has published a staged copy or promoted a pulled one.
void NodeStop::on_sealed(const Placement& object) {
  if (object.role == CopyRole::kPrimary) changed_.push_back(object.id);
}

// ---- the end ------------------------------------------------------------------------------------

uint64_t NodeStop::deadline_ns() const {
  return std::max(stored_ns_, drainer_.handed_on_ns()) + timeout_ns_;
}

bool NodeStop::is_handing_on(uint64_t now_ns) {
  watch_storage(now_ns);
  if (now_ns >= deadline_ns()) return false;
  for (const ObjectId& id : std::exchange(changed_, {})) drainer_.consider(id);
  if (!waits()) {
    constexpr size_t kErasedAtOnce = 16'384;
    if (erase_secured(kErasedAtOnce)) return may_erased_return();
    alarm_.wake();
    return true;
  }
  const Replication& replication = objects_.replication;
  if (!replication.is_connected() && now_ns >= log_wait_ns_ && drainer_.is_busy()) {
    log_wait_ns_ = kForeverNs;
    log::warn(
        "stop_waits_for_leader",
        {{"why", replication.why_no_leader()},
         {"note", "this node has kept objects to hand on, and waits for up to stop_timeout_s"},
         {"mend", "start the directory, or send a second signal to give them up"}});
  }
  return true;
}

bool NodeStop::waits() const {
  // A commit may count on a staged copy, also on one that the predecessor has confirmed.
  if (parts_.puts.staged_count() > 0 && (hands_on_ || objects_.directory.has_leader())) return true;
  if (!hands_on_) return false;
  // The records of a node that has just started are withheld until it has joined.
  const bool has_unlisted =
      stored_.is_ephemeral && !objects_.replication.has_session() &&
      parts_.storage->spilled().totals().objects + parts_.puts.withheld_count() > 0;
  return drainer_.is_busy() || (writes_ > 0 && !has_storage_stalled_) || has_unlisted;
}

// The copies stay until now, in case an heir dies first. Only the leader would say so. A record
// that outlived the node's membership would be withheld after the next start. In a drain the cache
// objects that no node has taken go too, or their records would keep the node a member.
// True: none is left.
bool NodeStop::erase_secured(size_t count_max) {
  if (!objects_.replication.has_session()) return true;
  bool needs_sync = false;
  for (; count_max > 0; count_max--) {
    const std::optional<ObjectId> next = drainer_.take_erasable();
    if (!next) break;
    const ObjectId& id = *next;
    if (drainer_.is_secured(id)) erased_++;
    needs_sync = needs_sync || parts_.find_record(id) != nullptr;
    parts_.store.withdraw(id);
    if (parts_.find_record(id) != nullptr) parts_.storage->drop_record(id);
    parts_.admission.wake();
  }
  has_erased_record_ = has_erased_record_ || needs_sync;
  if (needs_sync) parts_.tombstones->secure({}, [](bool) {});  // it syncs
  return count_max > 0;
}

bool NodeStop::may_erased_return() const {
  return has_erased_record_ && parts_.tombstones->has_pending_removals();
}

void NodeStop::end_handing_on() {
  erase_secured(SIZE_MAX);
  drainer_.end();
  objects_.replication.stop();
  objects_.reporter.refuse_promotions();
  if (erased_ > 0) log::info("objects_handed_on", {{"objects", erased_}});
}

// Objects in memory end here, so the node cannot return with them. The leader reports their loss.
bool NodeStop::say_goodbye(bool has_lost) {
  const Storage* const storage = parts_.storage;
  const bool has_stored =
      storage != nullptr &&
      (storage->spilled().totals().objects > 0 || parts_.puts.withheld_count() > 0 ||
       parts_.puts.staged_count() > 0 || parts_.store.ledger().being_spilled.objects > 0 ||
       !storage->are_all_open() || may_erased_return());
  objects_.membership.say_goodbye(!has_stored, has_lost);
  return !has_stored;
}

}  // namespace obj
