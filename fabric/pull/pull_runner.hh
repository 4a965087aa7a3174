// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_runner.hh -- runs the pulls that the manager starts, and posts their reads.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/result.hh"
#include "fabric/pull/bundle.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/pull/read_scheduler.hh"
#include "fabric/pull/running_pulls.hh"

namespace obj {

// One transfer, for people.
struct TransferDescription {
  ObjectId id;
  PullClass pull_class;
  uint64_t transfer_bytes;
  uint64_t verified_bytes;
  std::vector<std::pair<SourceNode, uint64_t>> sources;  // with their rate in bytes/s; 0: unknown
  const char* waits_for;  // "memory", "source", "restore", "bytes", "drain"
};

// Called from inside PullRunner's methods, so it must not call the runner.
class PullListener {
 public:
  virtual ~PullListener() = default;
  // The pull was sealed, failed or was cancelled. `object.pull` is kNoPull already.
  virtual void on_pull_ended(WantedObject& object) = 0;
  virtual void on_pull_failed(const WantedObject& object, const PullFailure& failure) = 0;
};

// Feeds events to each Pull, turns its decisions into PullActions, and gives the ReadScheduler one
// flow for each source of each pull. Of a WantedObject it writes only `pull`, `sealing` and the
// stalls.
//
// Lifetime: the constructor's arguments must outlive it; an object must outlive its pull.
// Threads:  the reactor thread.
class PullRunner {
 public:
  // Actions are appended to `actions`.
  PullRunner(const PullOptions& options, PullListener& listener, std::vector<PullAction>& actions)
      : options_(options), listener_(listener), actions_(actions), scheduler_(options) {}
  ~PullRunner();

  // Sets `object.pull`. REQUIRES: the object's shape is known; `options` outlives the pull.
  void start(WantedObject& object, const PullOptions& options, uint64_t seed, uint64_t now_ns);
  // REQUIRES, for the next five: `key` is an object's current pull.
  const Pull& pull(PullKey key) const { return running(key).pull; }
  void on_record_changed(PullKey key, uint64_t now_ns);
  void on_node_down(PullKey key, SourceNode node, uint64_t now_ns);
  // The object's class may have changed, so its flows are offered again.
  void refresh(PullKey key, uint64_t now_ns) { after_event(running(key), now_ns); }
  void cancel(PullKey key, uint64_t now_ns);

  // The driver's answers to actions; PullManager states their contracts.
  void on_granted(PullKey key, uint64_t destination_offset, uint64_t now_ns);
  void on_refused(PullKey key, const Error& error, uint64_t now_ns);
  void on_read_done(ReadTicket ticket, const Result<ReadProof>& result, uint64_t now_ns);
  void on_check_done(ReadTicket ticket, const Result<SlotSighting>& result, uint64_t now_ns);

  // See PullManager::park_stalled(). Returns the objects of the pulls that it parked.
  std::vector<WantedObject*> park_stalled(bool is_memory_wanted, uint64_t now_ns);
  void run_timers(uint64_t now_ns);
  // Posts as many reads as the windows and the bandwidth limits allow.
  void post_reads(uint64_t now_ns);
  uint64_t next_deadline_ns();

  ReadScheduler& scheduler() { return scheduler_; }
  bool has(PullKey key) const { return running_.find(key) != nullptr; }
  size_t size() const { return running_.size(); }
  uint64_t in_flight_bytes() const { return scheduler_.in_flight_bytes(); }
  std::vector<TransferDescription> transfers(uint64_t now_ns);
  void check_invariants();

 private:
  RunningPull& running(PullKey key) const;
  RunningPull* waiting(PullKey key) const;
  void after_event(RunningPull& changed, uint64_t now_ns);
  void carry_out(RunningPull& from, const Pull::Action& action);
  void fit_flows(RunningPull& fitted, uint64_t now_ns);
  bool is_worth_it(RunningPull& reader, uint32_t source, uint32_t size_bytes, uint64_t now_ns);
  bool is_stalled(const RunningPull& running, uint64_t now_ns) const;
  void park(Pull& pull, WantedObject& object, uint64_t now_ns);
  void post_read(RunningPull& reader, ReadScheduler::Flow& flow, uint64_t now_ns);
  TransferDescription describe(const RunningPull& shown, uint64_t now_ns) const;

  const PullOptions& options_;
  PullListener& listener_;
  std::vector<PullAction>& actions_;
  ReadScheduler scheduler_;
  RunningPulls running_;
  Pull::Actions pull_actions_;  // scratch
};

}  // namespace obj
