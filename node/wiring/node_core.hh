// SPDX-License-Identifier: Apache-2.0
// node/wiring/node_core.hh -- all decisions of one node, and the order in which they run.
//
// The daemon (node/node.hh) and the simulator (tests/sim/whole_node.hh) run this same class. It has
// no clock, socket or thread: clients, disks and the network are behind seams.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "fabric/source_node.hh"
#include "node/base/buffer_table.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/node_parts.hh"
#include "node/base/read_leases.hh"
#include "node/ranges/range_service.hh"
#include "node/scope/lifetimes.hh"
#include "node/storage/fallback_mover.hh"
#include "node/storage/storage.hh"
#include "node/wiring/dispatcher.hh"
#include "node/wiring/remote_objects.hh"
#include "spill/journal/journal.hh"
#include "store/file/fallback_file.hh"
#include "store/object_store.hh"
#include "store/object_table.hh"
#include "store/room/admission.hh"

namespace obj {

// A node can have a fallback file, storage and a cluster. Attach them in that order, before the
// first step(). Build Storage and RemoteObjects from parts().
//
// Lifetime: the constructor's arguments must outlive it. Whatever is attached must live until the
//           last call, and be destroyed before the core is.
// Threads:  the reactor thread.
class NodeCore {
 public:
  struct Setup {
    SourceNode self;  // node 0: not in a cluster
    ObjectTable& table;
    std::span<std::byte> arena;
    uint64_t reserve_bytes;  // of the arena, kept for restores
    Readers& clients;
    Answers& answers;
    TimerQueue& timers;
    Workers& workers;
    VersionClock clock{};              // as it starts
    MachineClock machine{};            // REQUIRES: set, if there is a journal
    Journal* journal = nullptr;        // null: nothing is stored
    uint64_t scope_grace_ms = 30'000;  // of a scope that names none
  };
  explicit NodeCore(const Setup& setup);

  // A create goes to the file after it has waited `grace_ns` for memory. A sparse file takes only
  // guests.
  void attach(FallbackFile& file, uint64_t grace_ns);
  void attach(Storage& storage, IoDriver& disks);
  void attach(RemoteObjects& cluster, IoDriver& network);

  // The journal has read the tombstones and doubts of a spill directory that was away.
  void load_returned_journal();

  // One iteration. Call it after each poll of the event sources, and by next_deadline_ns().
  void step(uint64_t now_ns);
  // The directory client's deadline changes several times in each get, so it has no timer.
  uint64_t next_deadline_ns() {
    return std::min(parts_.timers.next_ns(),
                    cluster_ != nullptr ? cluster_->directory.next_step_ns() : kForeverNs);
  }
  // Only the cluster's part of step() and the timers, for start-up and shutdown, when no client is
  // served.
  void step_cluster(uint64_t now_ns);
  // The report of a put waits some microseconds for further puts. A driver whose sleep is not that
  // precise calls send_held_reports() before it sleeps.
  bool holds_reports() const { return cluster_ != nullptr && cluster_->directory.holds_put(); }
  void send_held_reports();

  uint32_t origin_of(const Placement& placement) const;

  NodeParts& parts() { return parts_; }
  ObjectStore& store() { return store_; }
  const ObjectStore& store() const { return store_; }
  TimerQueue& timers() { return parts_.timers; }
  BufferTable& buffers() { return buffers_; }
  Dispatcher& service() { return service_; }
  Lifetimes& lifetimes() { return *lifetimes_; }
  RangeService& ranges() { return ranges_; }

 private:
  void run_timers(uint64_t now_ns);
  void step_storage(uint64_t now_ns);
  void set_alarms();
  void keep_house(uint64_t now_ns);

  NodeParts parts_;
  BufferTable buffers_;
  AllReaders readers_;
  ObjectStore store_;
  Admission admission_;
  Dispatcher service_;
  RangeService ranges_{parts_.answers, buffers_, parts_};
  std::optional<Lifetimes> lifetimes_;  // made once the version clock is set

  Tick tick_;

  // Null or empty unless attached.
  std::optional<FallbackMover> fallback_mover_;
  IoDriver* disks_ = nullptr;
  RemoteObjects* cluster_ = nullptr;
  IoDriver* network_ = nullptr;
};

}  // namespace obj
