// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/node_core.hh"

#include <functional>

#include "node/base/location_reporter.hh"
#include "node/write/object_deleter.hh"

namespace obj {

NodeCore::NodeCore(const Setup& setup)
    : parts_(store_, admission_, setup.answers, setup.arena, setup.timers, setup.workers),
      readers_(setup.clients, parts_),
      store_(setup.table, setup.arena.size(), readers_, setup.reserve_bytes),
      admission_(store_),
      service_(parts_, readers_) {
  parts_.self = setup.self;
  parts_.journal = setup.journal;
  store_.mover().set_origin_of([this](const Placement& placement) { return origin_of(placement); });
  parts_.puts.set_origin_of(std::bind_front(&NodeCore::origin_of, this));
  store_.mover().set_workers(parts_.workers, [this] { admission_.wake(); });
  store_.clock() = setup.clock;
  parts_.own_lease.attach(store_.control_header().lease, setup.machine.wall_ns);
  if (setup.journal != nullptr)
    parts_.saved_clock.attach(*setup.journal, setup.machine, store_.clock());
  parts_.ranges = &ranges_;
  parts_.lifetimes = &lifetimes_.emplace(parts_);
  service_.enable_scopes(setup.scope_grace_ms);
  if (parts_.journal != nullptr) parts_.tombstones->attach(*parts_.journal, store_.clock());
  if (parts_.self.node == 0) parts_.tombstones->release_all();  // no other node needs them
}

void NodeCore::attach(FallbackFile& file, uint64_t grace_ns) {
  parts_.fallback = &file;
  store_.file().set_capacity(file.size_bytes(), !file.is_sparse());
  if (!file.is_sparse()) service_.set_fallback_grace(grace_ns);
  const auto is_stored = [this](const Placement& placement) {
    return parts_.storage != nullptr && parts_.storage->outlives(placement);
  };
  fallback_mover_.emplace(file, store_, admission_, parts_.spill_pins, parts_.arena, parts_.timers,
                          parts_.workers, is_stored);
}

void NodeCore::attach(Storage& storage, IoDriver& disks) {
  disks_ = &disks;
  parts_.attach(storage);
  lifetimes_->attach(storage);
}

void NodeCore::attach(RemoteObjects& cluster, IoDriver& network) {
  parts_.cluster = cluster_ = &cluster;
  network_ = &network;
  service_.governor().attach(cluster.directory);
  ranges_.attach(cluster);
  lifetimes_->attach(cluster.directory);
}

void NodeCore::load_returned_journal() {
  LocalTombstones& tombstones = *parts_.tombstones;
  for (const directory::Tombstone& each : tombstones.attach(*parts_.journal, store_.clock())) {
    parts_.deleter->delete_up_to(each);
    tombstones.release(each);
  }
  if (cluster_ != nullptr) cluster_->membership.review().load_doubts();
}

void NodeCore::step(uint64_t now_ns) {
  run_timers(now_ns);
  service_.advance(now_ns);
  if (parts_.storage != nullptr || store_.file().is_used()) step_storage(now_ns);
  parts_.answers.flush();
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
  store_.uses().set_time(now_ns);
  if (cluster_ != nullptr) {
    network_->step(now_ns);
    cluster_->step(now_ns);
  }
  if (tick_.take(now_ns)) keep_house(now_ns);
  parts_.timers.run(now_ns);
}

// The service may have admitted a restore, or left a create waiting for a spill.
[[gnu::noinline]] void NodeCore::step_storage(uint64_t now_ns) {
  if (parts_.storage != nullptr) {
    parts_.storage->step(now_ns);
    disks_->step(now_ns);
  }
  if (fallback_mover_) fallback_mover_->step(now_ns);
  // These may have freed memory, or completed a multi-get that others wait behind.
  service_.advance(now_ns);
}

// Their deadlines follow from the state of the store and the tier, which any part may change.
inline void NodeCore::set_alarms() {
  service_.set_alarm();
  if (parts_.storage == nullptr) return;
  parts_.storage->set_alarm();
  disks_->flush();
}

[[gnu::noinline]] void NodeCore::keep_house(uint64_t now_ns) {
  parts_.leases.step(now_ns);
  lifetimes_->keep_house();
  store_.control_header().spare_bytes.store(store_.room().room_for_copies(),
                                            std::memory_order_relaxed);
  service_.governor().keep_house();
  if (cluster_ != nullptr) cluster_->keep_house(now_ns);
}

void NodeCore::send_held_reports() {
  cluster_->directory.hurry_reports();
  cluster_->flush();
}

uint32_t NodeCore::origin_of(const Placement& placement) const {
  return shape_of(placement, parts_.self).origin;
}

}  // namespace obj
