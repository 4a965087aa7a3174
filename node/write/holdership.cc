// SPDX-License-Identifier: Apache-2.0
#include "node/write/holdership.hh"

#include <algorithm>
#include <utility>

#include "node/base/local_tombstones.hh"
#include "node/base/location_reporter.hh"
#include "node/get/pull_driver.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"
#include "node/scope/lifetimes.hh"
#include "node/write/object_deleter.hh"
#include "node/write/write_link.hh"
#include "node/write/writes.hh"

namespace obj {

namespace writes = directory::writes;
using directory::Tombstone;

Holdership::Holdership(NodeParts& parts, WriteLink& link) : parts_(parts), link_(link) {
  parts_.tombstones->on_dropped([this](const ObjectId& /*id*/) { tell_unsynced(); });
}

Holdership::~Holdership() { parts_.tombstones->on_dropped(nullptr); }

void Holdership::on_new_connection() {
  connection_++;
  has_listed_ = has_told_unsynced_ = must_sync_ = false;
  applied_ = 0;
  unconfirmed_.clear();
  for (const PutName& put : parts_.staged.all()) {
    if (!decided_.contains(put)) parts_.staged.drop(put);
  }
}

void Holdership::on_listed() {
  if (std::exchange(has_listed_, true)) return;
  if (parts_.tombstones->has_pending_removals()) tell_unsynced();
  for (const auto& [write, is_delete] : std::map(decided_)) resume(write, is_delete);
}

// ---- decided writes -----------------------------------------------------------------------------

void Holdership::decide(const PutName& write, bool is_delete) {
  const bool is_held = is_delete || parts_.staged.find(write) != nullptr;
  link_.reply(is_held ? writes::Reply::kDecided : writes::Reply::kLacking, write);
  if (!is_held) return;
  decided_[write] = is_delete;
  parts_.writes->on_decided(write);
}

// A start withholds all records, and this put's must stay so until its write is granted.
void Holdership::adopt(const PutName& write, bool is_delete) {
  decided_[write] = is_delete;
  if (!is_delete && parts_.staged.find(write) == nullptr)
    parts_.cluster->membership.review().hide(write);
}

// A crash must not bring the old record back after the new value was read. If storage and the
// journal both fail, the leader revokes this node's copy like any other, and stores that removal.
void Holdership::swap(const PutName& write, bool is_delete) {
  parts_.writes->on_decided(write);
  forget_locations(write.id, !is_delete);
  const bool is_short = !decided_.contains(write);
  if (is_delete) {
    parts_.deleter->delete_all(write);
  } else if (parts_.storage != nullptr || parts_.staged.find(write) == nullptr) {
    parts_.deleter->delete_older(write);
  }
  if (!parts_.tombstones->may_return(write.id)) return finish(write, is_delete, true, is_short);
  decided_[write] = is_delete;
  parts_.tombstones->secure(
      {Tombstone::of_older(write)}, [=, this, connection = connection_](bool is_durable) {
        if (connection != connection_) return;
        if (!decided_.contains(write)) return link_.end_turn(write.id);
        is_durable ? finish(write, is_delete, true, true) : resume(write, is_delete);
      });
}

void Holdership::take(const writes::Steps& steps) {
  using enum writes::Step;
  for (const PutName& write : steps.items) {
    // Its copy may have arrived after the end of its scope.
    const Placement* const staged = parts_.staged.find(write);
    if (staged != nullptr && parts_.lifetimes->covers(*staged, CopyArrival::kInMemory))
      parts_.staged.drop(write);
    const auto found = decided_.find(write);
    if (steps.kind == kDecide) {
      decide(write, false);
    } else if (steps.kind == kDrop) {
      drop(write);
    } else if (steps.kind == kSwap) {
      // The other old copies are gone, also if the end of its scope has taken the new put.
      swap(write, false);
    } else if (found == decided_.end()) {
      link_.end_turn(write.id);
    } else if (found->second) {
      parts_.deleter->delete_all(write);
      decided_.erase(write);
      parts_.writes->on_finished(write, nullptr, true);
    } else {
      finish(write, false, steps.kind == kGrant, false);
    }
  }
}

// The end of a short turn may wait for the next claim's message, as the report of a put does.
void Holdership::finish(const PutName& write, bool is_delete, bool has_replicas, bool is_short) {
  ClusterParts& cluster = *parts_.cluster;
  if (!decided_.empty()) decided_.erase(write);
  link_.end_turn(write.id);
  const Placement* const staged = is_delete ? nullptr : parts_.staged.find(write);
  const bool is_foreign = staged != nullptr && staged->role == CopyRole::kSecondary;
  const std::optional<Placement> object = is_delete ? std::nullopt : parts_.staged.publish(write);
  if (object && is_foreign) {
    cluster.reporter.report_sealed(*object);
    cluster.replication.keeper().count_copy(replication::Action::kKeepForPut);
  }
  if (!is_delete && !object) cluster.membership.review().show(write);
  if (object && parts_.puts.withheld_count() > 0) parts_.deleter->delete_older(write);
  is_short ? cluster.directory.end_cache_puts() : cluster.directory.hurry_reports();
  if (is_delete || object) {
    parts_.writes->on_finished(write, object ? &*object : nullptr, has_replicas);
  }
}

void Holdership::resume(const PutName& write, bool is_delete) {
  using Kind = writes::Claim::Kind;
  writes::Claim claim{.id = write.id, .kind = Kind::kDelete};
  const Placement* const staged = parts_.staged.find(write);
  const std::optional<LocalPut> record = parts_.puts.withheld(write.id, write.version);
  if (staged != nullptr) {
    claim = {write.id, Kind::kPut, staged->data_bytes, staged->metadata_bytes, staged->attributes};
  } else if (record) {
    claim = {.id = write.id, .attributes = record->attributes};
  } else if (!is_delete) {
    return drop(write);
  }
  if (claim.attributes.is_replacing()) claim.kind = Kind::kReplace;
  link_.send(writes::Resume{claim, write.version, parts_.writes->has_call(write)});
}

void Holdership::drop(const PutName& write) {
  if (decided_.erase(write) == 0) return;
  parts_.deleter->delete_up_to(Tombstone::of_put(write.id, write.version));
  parts_.writes->on_dropped(write);
}

void Holdership::take_committed(const PutName& put) {
  if (parts_.staged.find(put) != nullptr || parts_.puts.withheld(put.id, put.version))
    adopt(put, false);
}

// ---- orders -------------------------------------------------------------------------------------

void Holdership::take(const writes::Orders& orders) {
  using enum writes::Order;
  for (const PutName& put : orders.items) {
    applied_++;
    if (orders.kind == kSync) {
      has_told_unsynced_ = false;
      must_sync_ = true;
    } else if (orders.kind == kCommitted) {
      take_committed(put);
    } else {
      forget_locations(put.id, orders.kind == kReplaced);
      remove(Tombstone::of_older(put), orders.kind == kReplaced);
    }
  }
}

// The order for a dead node's record goes to a node that takes part in the write.
void Holdership::take(directory::FreeOrder order) {
  applied_++;
  const Tombstone tombstone = parts_.cluster->membership.narrow(order.tombstone);
  parts_.cluster->locator.holders().distrust(tombstone.id);
  remove(tombstone, false);
  if (order.writer == directory::kNoNode) return;
  // Standbys must not show the record either, also if this node cannot remove it.
  parts_.cluster->directory.withdraw_stored(tombstone.id, order.writer);
  if (parts_.storage == nullptr) return;
  LeftRecord left;
  left.copy.id = tombstone.id;
  left.copy.origin = order.origin;
  left.place = place_of(order.record, order.writer);
  parts_.storage->tier().remove_left(left);
}

// No read begins until the turn has ended.
void Holdership::forget_locations(const ObjectId& id, bool is_replaced) const {
  ClusterParts& cluster = *parts_.cluster;
  cluster.locator.holders().distrust(id);
  cluster.driver.on_revoked(id, is_replaced);
}

void Holdership::remove(const Tombstone& tombstone, bool is_replaced) {
  const ObjectId& id = tombstone.id;
  link_.stager().on_removal(tombstone);
  parts_.deleter->delete_up_to(tombstone, is_replaced);
  // Its record went with the removal.
  for (auto each = decided_.lower_bound({id, 0}); each != decided_.end() && each->first.id == id;) {
    const auto [write, is_delete] = *each++;
    if (!is_delete && tombstone.covers(write.version)) drop(write);
  }
  // This node may be about to read another node's record of the put.
  if (!tombstone.is_staged && parts_.storage != nullptr && parts_.find_record(id) == nullptr &&
      parts_.cluster->directory.subscriptions().contains(id)) {
    parts_.storage->remove(id);
  }
  if (parts_.tombstones->may_return(id)) unconfirmed_.push_back(tombstone);
}

void Holdership::tell_unsynced() {
  if (parts_.cluster->membership.is_welcome() && !std::exchange(has_told_unsynced_, true))
    link_.send_at_once(writes::Unsynced{});
}

// Storage that cannot confirm the removals leaves them to the journal. If it is behind, the leader
// must first hear that this node may have copies which it does not report.
void Holdership::acknowledge() {
  if (applied_ == 0) return;
  parts_.cluster->directory.hurry_reports();  // standbys show these copies until they hear of that
  const auto done = [this, connection = connection_,
                     count = std::exchange(applied_, 0)](bool is_durable) {
    if (connection != connection_) return;
    parts_.cluster->directory.bundle_until_flush();
    parts_.cluster->membership.tell_hidden_copies();
    link_.send_at_once(writes::Applied{count, is_durable});
  };
  if (!std::exchange(must_sync_, false) && unconfirmed_.empty() && confirming_ == 0)
    return done(true);
  confirming_++;
  parts_.tombstones->secure(std::exchange(unconfirmed_, {}), [this, done](bool is_durable) {
    confirming_--;
    done(is_durable);
  });
}

}  // namespace obj
