// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull.hh -- one object's pull: what to read next, and when it is whole. Pure.
//
//            granted              every chunk verified
//   Waiting ---------> Reading -----------------------------> Sealed
//      |                  |
//      | cancel, no hope  | cancel, no hope
//      v                  v            last posted read completed
//   Cancelled|Failed   Draining ----------------------------> Cancelled | Failed
//
// A parked pull goes from Reading back to Waiting, without its memory, and only checks its sources.
// It ends as Cancelled when one could deliver, and the manager starts a new pull.
//
// Draining exists because a posted read owns its destination until its completion is reported,
// whatever cancels or deadlines say: given back early, the memory would by then hold another
// object.
//
// copy_read.hh decides when the bytes of a chunk are verified. See docs/internals/reads.md.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/chunk_map.hh"
#include "fabric/pull/copy_read.hh"
#include "fabric/pull/failed_paths.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/pull/source.hh"

namespace obj {

// One holder, as one pull sees it.
struct PullSource {
  // Live <-> Withdrawn | Dead; Live -> Wrong; any -> Empty once nothing is due from it.
  enum class State : uint8_t {
    kLive,
    kWithdrawn,  // no longer in the directory: no new reads, but what came can still be verified
    kWrong,      // its generation moved on, or it lied: never again, for this copy
    kDead,       // the node is gone, unless the directory names it again
    kEmpty,      // the entry can be used for another source
  };

  PullSource(const Source& source_, const PullOptions& options)
      : source(source_),
        retry(uint64_t{options.retry_least_ms} * 1'000'000,
              uint64_t{options.retry_most_ms} * 1'000'000),
        probe(uint64_t{options.probe_least_ms} * 1'000'000,
              uint64_t{options.probe_most_ms} * 1'000'000) {}

  bool check_in_flight() const { return parts_in_flight > reads_in_flight; }
  // Nothing is due from it and nothing that it sent waits for a check.
  bool idle() const {
    return parts_in_flight == 0 && unverified.count == 0 && under_check.count == 0;
  }

  Source source;
  State state = State::kLive;
  bool unreachable = false;      // its last read failed because the connection did
  bool is_avoided = false;       // by FailedPaths, as of the pull's last event
  bool failed_earlier = false;   // avoided or an idle sender, ever since the pull has known it
  bool parts_cancelled = false;  // it stalled; completions are still due
  uint32_t parts_in_flight = 0;  // reads, and at most one check
  uint32_t reads_in_flight = 0;
  uint32_t checks_failed = 0;   // in a row
  uint64_t quiet_since_ns = 0;  // since when parts_in_flight > 0 without a completion
  uint64_t withdrawn_at_ns = 0;
  Backoff retry;
  uint64_t retry_at_ns = 0;  // left alone until then
  Backoff probe;
  uint64_t probe_at_ns = 0;
  uint64_t unchanged_since_ns = kForeverNs;  // the first of the probes that found no new bytes
  ChunkMap::List unverified;                 // came since the last check was posted
  ChunkMap::List under_check;                // came before the check in flight was posted
};

class Pull {
 public:
  enum class State : uint8_t { kWaiting, kReading, kDraining, kSealed, kFailed, kCancelled };

  // What the driver must do now, each exactly once, in this order. PullRunner adds the reads, and
  // the Seal of a pull that has reached kSealed.
  using Actions = std::vector<PullAction>;

  // A read to post. `part` names it until its completion.
  struct Read {
    uint32_t part;
    uint64_t offset;  // in the object
    uint32_t size_bytes;
  };
  // Parts from here on are checks: kCheckPart + the source's index.
  static constexpr uint32_t kCheckPart = 1u << 31;

  // `options` and `paths`, which may be null, must outlive the pull. `seed`: for jitter.
  Pull(PullKey key, const ObjectId& id, const ObjectShape& shape, const PullOptions& options,
       uint64_t seed, FailedPaths* paths = nullptr);

  // ---- events; each appends to `out` what follows from it --------------------------------------
  // All present holders, also partial ones, and who could restore it. New holders are tried at
  // once.
  void on_sources(std::span<const Source> sources, std::optional<SourceNode> spilled_at,
                  uint64_t now_ns, Actions& out);
  // The node is dead. Posted reads still need their completions.
  void on_node_down(SourceNode node, uint64_t now_ns, Actions& out);
  void on_granted(uint64_t now_ns, Actions& out);
  // kOutOfMemory and kExists are asked again after a backoff; anything else is final.
  void on_refused(const Error& error, uint64_t now_ns, Actions& out);
  // REQUIRES: `part` was posted and not completed.
  void on_read_done(uint32_t part, const Result<ReadProof>& result, uint64_t now_ns, Actions& out);
  void on_check_done(uint32_t part, const Result<SlotSighting>& result, uint64_t now_ns,
                     Actions& out);
  // Nobody wants it any more. No effect on a pull that has ended or is draining.
  void cancel(Actions& out);
  // Gives its memory and its chunks up, once its reads have completed. REQUIRES: is_stalled().
  void park(uint64_t now_ns, Actions& out);
  // Cancels the posted reads and checks.
  void cancel_all_parts(Actions& out);
  const PullFailure& last_cause() const { return last_cause_; }
  // Fails with the last cause. REQUIRES: Waiting or Reading.
  void give_up(Actions& out) { fail(last_cause_, out); }
  // Its put was replaced. It posts no further read until turn_to_keepers().
  void outdate(uint64_t now_ns, Actions& out);
  // Reads the rest from the holders that keep the replaced put. REQUIRES: awaits_keepers().
  void turn_to_keepers(uint64_t now_ns, Actions& out);
  // Time passed. Needed at next_deadline_ns(), harmless at any time.
  void tick(uint64_t now_ns, Actions& out);

  // ---- its turn to read ------------------------------------------------------------------------
  // The size of the next read from this source; 0: none now.
  uint32_t next_read_bytes(uint32_t source, uint64_t now_ns);
  // REQUIRES: next_read_bytes() > 0 at this instant.
  Read take_read(uint32_t source, uint64_t now_ns);
  // Of whom a posted read was asked, and how much. REQUIRES: posted and not completed.
  uint32_t source_of(uint32_t part) const { return chunks_.source(part); }
  uint32_t size_bytes_of(uint32_t part) const { return chunks_.size_bytes(part); }

  // ---- looking at it ---------------------------------------------------------------------------
  State state() const { return state_; }
  bool ended() const { return state_ >= State::kSealed; }
  // Returns the failure once, as soon as the pull has failed. Its Release may come later.
  std::optional<PullFailure> take_failure() { return std::exchange(failure_, std::nullopt); }
  // Ended, and no completion is due any more: it can be destroyed.
  bool idle() const { return ended() && parts_in_flight_ == 0; }
  const ObjectId& id() const { return id_; }
  const ObjectShape& shape() const { return shape_; }
  std::span<const PullSource> sources() const { return sources_; }
  // Asked for or granted; until Release.
  bool wants_memory() const { return memory_ != Memory::kNotAsked; }
  bool has_live_source() const;
  // It has memory, and no byte has come since `since_ns` although it asked. `is_blocked`: its reads
  // wait behind those of other pulls, which get nothing either.
  bool is_stalled(uint64_t since_ns, bool is_blocked) const;
  // It has memory, but its sources have only failed: no byte has come, and none is on its way.
  bool has_nothing_to_lose() const {
    return state_ == State::kReading && progress_at_ns_ == 0 && chunks_.in_flight() == 0 &&
           give_up_at_ns_ != kForeverNs;
  }
  bool is_parked() const { return is_parked_; }
  bool is_outdated() const { return put_ != Put::kCurrent; }
  // It is outdated, and the earlier reads have verified all that they can.
  bool awaits_keepers() const {
    return put_ == Put::kOutdated && (parts_in_flight_ == 0 || state_ == State::kSealed);
  }
  bool has_lost_keepers() const { return put_ == Put::kFromKeepers && !has_live_source(); }
  // Who could deliver all of it, now or once it has room.
  bool has_whole_source() const;
  uint64_t in_flight_bytes() const { return chunks_.in_flight_bytes(); }
  uint64_t missing_bytes() const { return chunks_.missing_bytes(); }
  uint64_t verified_bytes() const { return chunks_.verified_bytes(); }
  // What holders have delivered while they showed the put; at least 1 once they have accepted a
  // read.
  uint64_t served_bytes() const { return served_bytes_; }
  uint64_t next_deadline_ns() const;

 private:
  enum class Memory : uint8_t { kNotAsked, kAsked, kGranted };
  enum class Put : uint8_t { kCurrent, kOutdated, kFromKeepers };

  // Sources.
  bool merge_source(const Source& source);
  void retire_unlisted(std::span<const Source> sources, uint64_t now_ns);
  void add_source(const Source& source);
  void try_all_at_once();
  void distrust(PullSource& source, const Error& error, Actions& out);
  void note_failure(PullSource& source, const Error& error, uint64_t now_ns, Actions& out);
  void check_stalled(uint32_t source, uint64_t now_ns, Actions& out);
  void cancel_parts(uint32_t source, Actions& out);
  void review_paths(uint64_t now_ns);
  bool has_sound_source(uint64_t now_ns) const;

  // Broadcasts.
  void join_broadcast(Actions& out);
  void expect_sender(uint64_t now_ns);
  bool waits_for_sender(const PullSource& source, uint64_t now_ns);
  bool has_standby() const;
  bool have_senders_failed() const;
  bool needs_standby(uint64_t now_ns) const;
  uint64_t probe_delay_ns(PullSource& source, uint64_t now_ns);
  bool is_replaced(const PullSource& source) const;
  uint64_t quiet_since_ns(const PullSource& source) const;
  uint64_t stalls_at_ns(const PullSource& source) const;

  // Records.
  bool may_use(const PullSource& source, uint64_t now_ns) const;

  // Parts.
  bool has_room(const PullSource& source) const;
  void part_posted(PullSource& source, uint64_t now_ns);
  void part_done(PullSource& source, uint64_t now_ns);
  void check_failed_at(PullSource& source, const Error& error, uint64_t now_ns, Actions& out);
  void checked_at(PullSource& source, const SlotSighting& seen, uint64_t now_ns, Actions& out);
  void check_passed_at(PullSource& source, uint64_t ready_bytes, uint64_t now_ns, Actions& out);
  bool wants_check(const PullSource& source);
  bool wants_probe(const PullSource& source);
  void note_served();
  void show_ready(Actions& out);

  // What follows from the state as it is: memory, checks, restore, giving up, the end.
  bool running() const { return state_ <= State::kReading; }
  void move_on(uint64_t now_ns, Actions& out);
  void ask_for_memory(uint64_t now_ns, Actions& out);
  void release_if_parked(Actions& out);
  void probed_at(PullSource& source, uint64_t ready_bytes, uint64_t now_ns, Actions& out);
  void post_checks(uint64_t now_ns, Actions& out);
  void ask_to_restore(uint64_t now_ns, Actions& out);
  void note_progress(PullSource& source, uint64_t now_ns);
  void start_give_up_clock(uint64_t now_ns);
  bool starves();
  void give_up_if_due(uint64_t now_ns, Actions& out);
  void finish();
  void fail(const PullFailure& failure, Actions& out);
  void stop(State end, Actions& out);
  void end_drained(Actions& out);

  // Fixed after construction.
  PullKey key_;
  ObjectId id_;
  ObjectShape shape_;
  const PullOptions& options_;
  FailedPaths* paths_;

  State state_ = State::kWaiting;
  State end_ = State::kCancelled;  // valid while Draining: how it will end
  Memory memory_ = Memory::kNotAsked;
  Put put_ = Put::kCurrent;
  bool presence_checked_ = false;  // some look at a source agreed with its location
  bool is_parked_ = false;
  bool is_broadcast_ = false;     // the directory assigns its senders
  bool is_shown_ = false;         // others know of its copy
  uint64_t standby_at_ns_ = 0;    // from then on it may read standby copies
  uint64_t sender_until_ns_ = 0;  // a sender's answers can put that off until then
  uint64_t granted_at_ns_ = 0;
  uint64_t progress_at_ns_ = 0;   // 0: none yet
  uint32_t parts_in_flight_ = 0;  // reads and checks
  uint64_t shown_bytes_ = 0;
  uint64_t served_bytes_ = 0;
  ChunkMap chunks_;
  std::vector<PullSource> sources_;  // entries keep their index
  std::vector<Source> keepers_;      // of an outdated pull: its holders of whole copies
  Jitter jitter_;

  std::optional<SourceNode> spilled_at_;
  Backoff restore_backoff_;
  uint64_t restore_at_ns_ = 0;
  Backoff memory_backoff_;
  uint64_t memory_at_ns_ = 0;

  // It fails at give_up_at_ns_ with the last cause, unless there is progress before.
  uint64_t give_up_at_ns_ = kForeverNs;
  bool lacks_source_ = false;  // it had sources and none can help: the grace period runs
  bool had_whole_ = false;     // some source had all of it
  PullFailure last_cause_;
  std::optional<PullFailure> failure_;
  uint64_t seen_ns_ = 0;  // the time of the last event
};

}  // namespace obj
