// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_runner.hh -- runs the pulls that the manager starts, and posts their reads.
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/result.hh"
#include "fabric/pull/pull.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/pull/read_scheduler.hh"
#include "fabric/pull/wanted_object.hh"

namespace obj {

// The pull of a small object begins as a *single read*: it asks for memory, reads the object at
// once, and seals it. PullRunner builds its Pull only if anything else happens.
struct RunningPull {
  using OnDue = std::function<void(RunningPull&, uint64_t now_ns)>;
  RunningPull(TimerQueue& timers, const OnDue& on_due)
      : timer(timers, [this, &on_due](uint64_t now_ns) { on_due(*this, now_ns); }) {}

  bool is_outdated() const { return pull != nullptr && pull->is_outdated(); }

  PullKey key = kNoPull;
  WantedObject* object = nullptr;  // null once the pull has ended and only checks are still due
  ObjectShape shape;
  uint64_t destination_offset = 0;  // valid once granted

  // While it is a single read.
  Source source;
  uint64_t posted_ns = kForeverNs;  // forever: it waits for memory
  ReadScheduler::SmallRead read;

  // Null while it is a single read.
  std::unique_ptr<Pull> pull;
  // Progress moves a deadline away and leaves this as it is, so a chunk costs nothing here.
  Timer timer;
  // One for each of pull->sources(), by its index.
  std::vector<std::unique_ptr<ReadScheduler::Flow>> flows;
};

// Keys are {slot, generation}, so that a ticket that outlived its pull is noticed.
//
// Limits: kPullsMax at once, those included that only wait for a check to complete.
class RunningPulls {
 public:
  static constexpr uint32_t kPullsMax = (1u << kPullSlotBits) - 3;

  // `timers` must outlive it.
  RunningPulls(TimerQueue& timers, RunningPull::OnDue on_due)
      : timers_(timers), on_due_(std::move(on_due)) {}

  // It has no Pull yet. REQUIRES: the object's shape is known.
  RunningPull& add(WantedObject& object);
  void remove(RunningPull& running);
  // Null if the pull is gone.
  RunningPull* find(PullKey key) const {
    const uint32_t slot = slot_of_pull(key);
    if (slot >= slots_.size()) return nullptr;
    RunningPull* const running = slots_[slot].running.get();
    return running->key == key ? running : nullptr;
  }
  template <class Visit>
  void for_each(Visit visit) {
    for (Slot& slot : slots_) {
      if (slot.running->key != kNoPull) visit(*slot.running);
    }
  }
  size_t size() const { return slots_.size() - free_.size(); }

 private:
  struct Slot {
    uint32_t generation = 0;
    // It stays for the slot's next pull, with the key kNoPull.
    std::unique_ptr<RunningPull> running;
  };

  TimerQueue& timers_;
  const RunningPull::OnDue on_due_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
};

// One transfer, as the status shows it.
struct TransferDescription {
  ObjectId id;
  PullClass pull_class;
  uint64_t transfer_bytes;
  uint64_t verified_bytes;
  std::vector<std::pair<SourceNode, uint64_t>> sources;  // with their rate in bytes/s; 0: unknown
  const char* waits_for;  // "memory", "source", "restore", "bytes", "drain"
};

// How far a pull has come.
struct PullProgress {
  uint64_t arrived_bytes = 0;  // in whole chunks
  uint64_t arriving_ns = 0;    // when bytes last came from a node at which its reads wait

  // Returns true if `later` is ahead in either way.
  bool raise_to(const PullProgress& later) {
    const bool is_ahead = later.arrived_bytes > arrived_bytes || later.arriving_ns > arriving_ns;
    arrived_bytes = std::max(arrived_bytes, later.arrived_bytes);
    arriving_ns = std::max(arriving_ns, later.arriving_ns);
    return is_ahead;
  }
};

// Where a completed read or check went.
struct CompletedPart {
  SourceNode node;
  uint32_t size_bytes;      // 0: a check
  bool was_single = false;  // a single read, and its Seal is all that follows
};

// Called from inside PullRunner's methods, so it must not call the runner.
class PullListener {
 public:
  virtual ~PullListener() = default;
  // The pull was sealed, failed or was cancelled. `object.pull` is kNoPull already.
  virtual void on_pull_ended(WantedObject& object) = 0;
  virtual void on_pull_failed(const WantedObject& object, const PullFailure& failure) = 0;
};

// Feeds events to each Pull, and gives the ReadScheduler one flow for each source of each pull. Of
// a WantedObject it writes only `pull`, `sealing`, the stalls and the time of the first read, and
// of its wants `joined_at_bytes`.
//
// Lifetime: the constructor's arguments must outlive it; an object must outlive its pull.
// Threads:  the reactor thread.
class PullRunner {
 public:
  // Actions are appended to `actions`.
  PullRunner(const PullOptions& options, PullListener& listener, std::vector<PullAction>& actions,
             uint64_t seed);
  ~PullRunner();

  // Sets `object.pull`. REQUIRES: the object's shape is known.
  void start(WantedObject& object, PullClass pull_class, uint64_t now_ns);
  // REQUIRES, for the next nine: `key` is an object's current pull.
  const ObjectShape& shape(PullKey key) const { return running(key).shape; }
  bool wants_memory(PullKey key) const;
  void on_record_changed(PullKey key, uint64_t now_ns);
  void on_node_down(PullKey key, SourceNode node, uint64_t now_ns);
  // The object's class may have changed, so its flows are offered again.
  void refresh(PullKey key, uint64_t now_ns);
  void cancel(PullKey key, uint64_t now_ns);
  void outdate(PullKey key, uint64_t now_ns);
  bool is_outdated(PullKey key) const { return running(key).is_outdated(); }
  // For Want::joined_at_bytes.
  uint64_t asked_bytes(PullKey key) const;

  // The driver's answers to actions; PullManager states their contracts.
  // True: a single read was posted, and nothing else follows.
  bool on_granted(PullKey key, uint64_t destination_offset, uint64_t now_ns);
  void on_refused(PullKey key, const Error& error, uint64_t now_ns);
  CompletedPart on_read_done(ReadTicket ticket, const Result<ReadProof>& result, uint64_t now_ns);
  CompletedPart on_check_done(ReadTicket ticket, const Result<SlotSighting>& result,
                              uint64_t now_ns);

  // See PullManager::park_stalled(). Returns the objects of the pulls that it parked.
  std::vector<WantedObject*> park_stalled(bool is_memory_wanted, uint64_t now_ns);
  // Asks for the completion of every posted read and check.
  void cancel_all_parts(uint64_t now_ns);
  void run_timers(uint64_t now_ns) {
    if (now_ns >= expand_at_ns_) expand_late(now_ns);
    timers_.run(now_ns);
  }
  // Posts as many reads as the windows and the bandwidth limits allow.
  void post_reads(uint64_t now_ns);
  uint64_t next_deadline_ns() const {
    return std::min({timers_.next_ns(), expand_at_ns_, scheduler_.next_deadline_ns()});
  }

  // The chunks of prefetches are the smallest.
  uint32_t chunk_bytes_min() const { return prefetch_options_.object_chunk_size; }
  ReadScheduler& scheduler() { return scheduler_; }
  FailedPaths& failed_paths() { return failed_paths_; }
  bool has(PullKey key) const { return running_.find(key) != nullptr; }
  // Null if nothing can have gone wrong so far. The key may be stale.
  const PullFailure* last_cause(PullKey key) const {
    const RunningPull* const found = running_.find(key);
    return found != nullptr && found->pull != nullptr ? &found->pull->last_cause() : nullptr;
  }
  // A single read has none until it ends. The key may be stale.
  PullProgress progress(PullKey key) const {
    const RunningPull* const found = running_.find(key);
    if (found == nullptr || found->pull == nullptr) return {};
    const Pull& pull = *found->pull;
    PullProgress progress{found->shape.transfer_bytes - pull.missing_bytes() -
                          pull.in_flight_bytes()};
    for (const PullSource& each : pull.sources()) {
      if (each.reads_in_flight == 0) continue;
      progress.arriving_ns = failed_paths_.quiet_since_ns(
          each.source.node.node, each.source.is_record(), progress.arriving_ns);
    }
    return progress;
  }
  // Its only read is posted, and nothing has gone wrong so far. The key may be stale.
  bool is_single_read(PullKey key) const {
    const RunningPull* const found = running_.find(key);
    return found != nullptr && found->pull == nullptr && found->posted_ns != kForeverNs;
  }
  size_t size() const { return running_.size(); }
  uint64_t in_flight_bytes() const { return scheduler_.in_flight_bytes(); }
  std::vector<TransferDescription> transfers(uint64_t now_ns);
  void check_invariants();

 private:
  RunningPull& running(PullKey key) const {
    RunningPull* const found = running_.find(key);
    OBJ_CHECK(found != nullptr);
    return *found;
  }
  RunningPull* waiting(PullKey key) const;
  void on_due(RunningPull& due, uint64_t now_ns);

  // Single reads.
  const Source* single_source(const WantedObject& object) const;
  bool post_single(RunningPull& single, uint64_t now_ns);
  void end_single();
  void expand_late(uint64_t now_ns);
  Pull& expand(RunningPull& changed, uint64_t now_ns);

  CompletedPart on_chunk_done(RunningPull& reader, ReadTicket ticket,
                              const Result<ReadProof>& result, uint64_t now_ns);
  void seal(RunningPull& sealed, bool is_outdated);
  void review_outdated(Pull& pull, const WantedObject& object, uint64_t now_ns);
  void after_event(RunningPull& changed, uint64_t now_ns);
  void fit_flows(RunningPull& fitted, uint64_t now_ns);
  bool is_worth_it(RunningPull& reader, uint32_t source, uint32_t size_bytes, uint64_t now_ns);
  bool is_stalled(const RunningPull& running, uint64_t now_ns) const;
  void park(Pull& pull, WantedObject& object, uint64_t now_ns);
  void post_read(RunningPull& reader, ReadScheduler::Flow& flow, uint64_t now_ns);
  TransferDescription describe(const RunningPull& shown, uint64_t now_ns) const;

  const PullOptions& options_;
  const PullOptions prefetch_options_;  // of pulls that begin while nobody waits for them
  Jitter jitter_;
  const uint64_t choice_seed_;
  PullListener& listener_;
  std::vector<PullAction>& actions_;
  ReadScheduler scheduler_;
  FailedPaths failed_paths_;
  TimerQueue timers_;  // of the pulls
  RunningPulls running_{timers_, std::bind_front(&PullRunner::on_due, this)};
  // Single reads have no timers. Those that take longer than `single_ns_` get a Pull, which has.
  const uint64_t single_ns_;
  size_t posted_singles_ = 0;
  uint64_t expand_at_ns_ = kForeverNs;
};

}  // namespace obj
