// SPDX-License-Identifier: Apache-2.0
#include "node/node_core.hh"

#include <functional>

#include "node/get/locations.hh"

namespace obj {

NodeCore::NodeCore(const Parts& parts)
    : self_(parts.self),
      arena_(parts.arena),
      timers_(parts.timers),
      workers_(parts.workers),
      answers_(parts.answers),
      journal_(parts.journal),
      machine_clock_(parts.clock),
      readers_(parts.clients, pull_pins_, spill_pins_, leases_),
      store_(parts.table, arena_.size(), readers_, parts.reserve_bytes),
      admission_(store_),
      service_(store_, admission_, readers_, answers_, arena_, timers_, workers_) {
  store_.set_origin_of([this](const Placement& placement) { return origin_of(placement); });
  service_.puts().set_origin_of(std::bind_front(&NodeCore::origin_of, this));
  store_.set_workers(workers_, [this] { admission_.wake(); });
  store_.clock() = parts.clock;
  service_.set_ranges(ranges_);
  lifetimes_.emplace(store_, service_.puts(), service_.cluster_listeners().deletes, journal_,
                     timers_);
  service_.set_lifetimes(*lifetimes_, parts.scope_grace_ms);
  if (journal_ != nullptr) service_.tombstones().attach(*journal_, store_.clock());
  if (self_.node == 0) service_.tombstones().release_all();  // no other node needs them
}

void NodeCore::attach(FallbackFile& file, uint64_t grace_ns) {
  fallback_ = &file;
  store_.set_fallback(file.size_bytes());
  service_.set_fallback_grace(grace_ns);
  const auto is_stored = [this](const Placement& placement) {
    return storage_ != nullptr && storage_->outlives(placement);
  };
  fallback_mover_.emplace(file, store_, admission_, spill_pins_, arena_, timers_, workers_,
                          is_stored);
}

StorageParts NodeCore::storage_parts() {
  return {.store = store_,
          .admission = admission_,
          .pins = spill_pins_,
          .arena = arena_,
          .timers = timers_,
          .workers = workers_,
          .listener = service_.restore_listener(),
          .origin_of = [this](const Placement& placement) { return origin_of(placement); },
          .fallback = fallback_,
          .scopes = &*lifetimes_};
}

void NodeCore::attach(Storage& storage, IoDriver& disks) {
  storage_ = &storage;
  disks_ = &disks;
  service_.set_storage(storage);
  lifetimes_->attach(storage, storage.spilled());
}

ClusterParts NodeCore::cluster_parts() {
  return {.self = self_,
          .store = store_,
          .admission = admission_,
          .pins = pull_pins_,
          .leases = leases_,
          .arena = arena_,
          .timers = timers_,
          .workers = workers_,
          .listeners = service_.cluster_listeners(),
          .storage = storage_,
          .journal = journal_,
          .tombstones = service_.tombstones(),
          .staged = service_.staged(),
          .puts = service_.puts(),
          .machine_clock = machine_clock_,
          .fallback = fallback_,
          .scopes = &*lifetimes_};
}

void NodeCore::attach(RemoteObjects& cluster, IoDriver& network) {
  cluster_ = &cluster;
  network_ = &network;
  service_.set_cluster(cluster);
  service_.set_locator(cluster.locator());
  service_.set_forgetter(std::bind_front(&Membership::forget, &cluster.membership()));
  cluster.directory_room().set_listener(
      std::bind_front(&MemoryGovernor::on_notice, &service_.governor()));
  ranges_.attach(cluster);
  lifetimes_->attach(cluster.directory(), cluster);
  service_.set_replicator(cluster.replication());
  cluster.replication().set_scopes([this](ScopeId scope) {
    const ScopeTable::Record* const record = lifetimes_->table().find(scope);
    return ScopeRoom{record != nullptr ? record->quota() : 0, lifetimes_->uses().of(scope).bytes};
  });
}

void NodeCore::load_returned_journal() {
  LocalTombstones& tombstones = service_.tombstones();
  for (const directory::Tombstone& each : tombstones.attach(*journal_, store_.clock())) {
    service_.cluster_listeners().deletes.delete_up_to(each);
    tombstones.release(each);
  }
  if (cluster_ != nullptr) cluster_->membership().review().load_doubts();
}

void NodeCore::step(uint64_t now_ns) {
  run_timers(now_ns);
  service_.advance(now_ns);
  if (storage_ != nullptr || fallback_mover_) step_storage(now_ns);
  answers_.flush();
  if (cluster_ != nullptr) {
    cluster_->flush();
    network_->flush();
  }
  set_alarms();
}

void NodeCore::step_cluster(uint64_t now_ns) {
  run_timers(now_ns);
  if (cluster_ != nullptr) cluster_->flush();
  set_alarms();
}

// The directory client goes first, so that no timer trusts a lease that has ended.
inline void NodeCore::run_timers(uint64_t now_ns) {
  service_.set_time(now_ns);
  store_.set_time(now_ns);
  if (cluster_ != nullptr) {
    network_->step(now_ns);
    cluster_->step(now_ns);
  }
  if (tick_.take(now_ns)) keep_house(now_ns);
  timers_.run(now_ns);
}

// The service may have admitted a restore, or left a create waiting for a spill.
[[gnu::noinline]] void NodeCore::step_storage(uint64_t now_ns) {
  if (storage_ != nullptr) {
    storage_->step(now_ns);
    disks_->step(now_ns);
  }
  if (fallback_mover_) fallback_mover_->step(now_ns);
  // These may have freed memory, or completed a multi-get that others wait behind.
  service_.advance(now_ns);
}

// Their deadlines follow from the state of the store and the tier, which any part may change.
inline void NodeCore::set_alarms() {
  service_.set_alarm();
  if (storage_ == nullptr) return;
  storage_->set_alarm();
  disks_->flush();
}

[[gnu::noinline]] void NodeCore::keep_house(uint64_t now_ns) {
  leases_.step(now_ns);
  lifetimes_->keep_house();
  service_.governor().keep_house();
  if (cluster_ != nullptr) cluster_->keep_house(now_ns);
}

void NodeCore::send_held_reports() {
  cluster_->directory().hurry_reports();
  cluster_->flush();
}

uint32_t NodeCore::origin_of(const Placement& placement) const {
  return shape_of(placement, self_).origin;
}

}  // namespace obj
