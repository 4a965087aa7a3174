// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_job.hh -- one kReadRanges request: finds each range's object and reads it into
// the lane or a registered buffer. See docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "client/session/range_lane.hh"
#include "node/base/buffer_table.hh"
#include "node/base/node_parts.hh"
#include "node/ranges/lane_shares.hh"
#include "node/ranges/range_locator.hh"
#include "node/ranges/range_task.hh"
#include "node/ranges/record_reads.hh"

namespace obj {

class PeerTable;
class ReadScheduler;

struct RangeSources {
  RangeSources(NodeParts& of, const BufferTable& registered, std::function<void(uint64_t)> advance,
               ReadCompletions& completions, ClusterParts* others);

  // When a job may post its next reads from other nodes; 0 if no bandwidth limit is set.
  uint64_t next_turn_ns() const;
  // REQUIRES: `cluster` is not null.
  void charge(uint32_t size_bytes);
  // A read has found its put gone. The next one takes its turn, or its lookup would be as stale.
  void refund(uint32_t size_bytes);

  NodeParts& parts;
  const BufferTable& buffers;
  Timer timer;  // advances the jobs
  RecordReads records;
  ClusterParts* cluster;  // null, as the next two, if the node is alone
  PeerTable* peers;
  ReadScheduler* scheduler;
  size_t remote_reads = 0;  // in flight
  uint64_t now_ns = 0;
  uint64_t paid_at_ns = 0;    // when the token buckets have paid for the last of those reads
  uint32_t credit_bytes = 0;  // charged, and not read
};

// Tries each copy of an object once: in this node's memory, in its storage, in other nodes' memory,
// on shared storage, and in other nodes' storage. The client asks again for what is not final. A
// job is reused, and then allocates nothing for a range.
//
// Threads: the reactor thread.
class RangeJob {
 public:
  // A cookie is `first_cookie` plus the index of its range.
  RangeJob(RangeSources& sources, ReadCookie first_cookie)
      : sources_(sources), first_cookie_(first_cookie) {}

  struct Terms {
    uint32_t count;
    bool is_local;  // only this node's memory and fallback file count
    bool misses_fast;
    RangeTask::Placing placing;
    bool follows_hints;  // it has the time for a silent holder
    bool may_wait;       // these two as in RangeLocator::Terms
    uint64_t call;
  };

  // REQUIRES: !is_reading(), and `lane` stays mapped until that holds again.
  void begin(SessionId session, session::RangeLane& lane, const Terms& terms);
  // Posts the lookups, reads and checks that are due. `shares`: of the session's other lanes.
  void advance(const LaneShares& shares);
  RangeLocator& locator() { return locator_; }
  bool has_work() const { return !ready_.empty(); }
  // Reads wait for their holder's share of the lanes.
  bool is_crowded() const { return !crowded_.empty(); }
  // Adds this job to the census for another one. `lane`: its number.
  void show(uint32_t lane, LaneShares& shares) const;
  // It must end its lookups when the directory goes away.
  bool watches_directory() const { return terms_.misses_fast && locator_.has_asked_directory(); }
  // The later of that time and the last at which bytes came from a node that it reads from.
  uint64_t quiet_since_ns(uint64_t progress_ns) const;
  // Reads wait for RangeSources::next_turn_ns().
  bool is_throttled() const { return !throttled_.empty(); }
  bool is_done() const { return open_ == 0; }
  // Gives up on the sources and lookups that it waits for, so that other sources get their turn.
  void give_up_waiting();
  // Gives each open range a cause, and calls cancel_reads(false).
  void stop();
  // After stop(). A cancel may cost other calls their connection. So without `is_urgent`, a read
  // into the lane goes on while its holder delivers. True: call it again later.
  bool cancel_reads(bool is_urgent);
  // Writes the results to the lane. REQUIRES: stop() was called, and !fills_buffer().
  void write_results();
  // Tells the holders of the objects that it has read. `batch`: see batch_of().
  // The uses `later` follow this job's. With `deferred`, all are appended there instead.
  using Uses = std::vector<std::pair<uint32_t, ObjectId>>;  // each with its holder
  void note_uses(uint64_t batch, const Uses& later, Uses* deferred);
  // A transport may still write to a registered buffer.
  bool fills_buffer() const { return is_reading() && !buffers_.empty(); }
  // REQUIRES: !is_reading().
  void release_buffers() { buffers_.clear(); }
  // A transport still owns a destination.
  bool is_reading() const { return in_flight_ > 0; }
  // Whether anything has arrived, or has got its turn, since the last call.
  bool take_progress() { return std::exchange(has_progress_, false); }

  void on_read_done(uint32_t index, const Result<ReadProof>& result, ReadVia via);
  void on_check_done(uint32_t index, const Result<SlotSighting>& result);

 private:
  static constexpr uint64_t kSilentPathNs = 50'000'000;
  static constexpr uint64_t kDeliveringNs = 1'000'000'000;

  // The pieces of a longer range are spread over all copies, which only the directory knows.
  static constexpr uint32_t kHintedBytesMax = session::kLaneDataBytes - 1;

  // A job copies this much from the arena in one step, and under a bandwidth limit posts this much.
  static constexpr uint32_t kTurnBytes = session::kLaneDataBytes;

  using Next = RangeTask::Next;
  enum class Stage : uint8_t { kNew, kLocating, kReady, kPosted, kDone };
  enum class Path : uint8_t { kOwnRecord, kSharedRecord, kOtherNode };
  struct Entry {
    RangeTask task;
    std::byte* destination = nullptr;
    const RegisteredBuffer* buffer = nullptr;  // that holds the destination; null: the lane does
    Stage stage = Stage::kDone;
    Next next = Next::kDone;  // while it is kReady
    Path path = Path::kOwnRecord;
    bool is_located = false;
    bool is_partial = false;  // `located` names one copy, and a lookup may name others
    bool is_in_flight = false;
    bool is_cancelled = false;
    std::optional<ReadVia> via{};  // that brought bytes from another node
    uint64_t posted_ns = 0;        // of its last post
    SpillPlace shared_place{};
    directory::Answer located{};
    ObjectRecord untried{};                         // of those copies, the ones that nodes serve
    std::span<const directory::Location> shared{};  // the rest of them to search for shared records
  };

  bool find_destination(SessionId session, Entry& entry);
  void look_here(uint32_t index);
  void copy_from_memory(uint32_t index, const Placement& placement);
  void locate(uint32_t index);
  void on_located(uint32_t index, bool is_partial);
  bool set_put(RangeTask& task, const ObjectShape& shape) const;
  void note_no_copy(Entry& entry);
  Next pick_source(Entry& entry);
  std::optional<Next> pick_replaced(Entry& entry, const ObjectShape& found);
  bool is_part(uint32_t index) const;
  void note_no_source(Entry& entry);
  void carry_out(uint32_t index, Next next);
  LaneShares::Turn take_turn(uint32_t node);
  bool is_miss(const Entry& entry, const session::RangeResult& result) const;
  uint64_t quiet_since_ns(const Entry& entry, uint64_t since_ns) const;
  void end_lookups();
  void post(uint32_t index, bool is_check);
  void cancel_post(uint32_t index);
  bool take_completion(Entry& entry, const Error* error);
  void schedule(uint32_t index, Next next);
  void close(Entry& entry);

  RangeSources& sources_;
  const ReadCookie first_cookie_;
  session::RangeLane* lane_ = nullptr;
  std::vector<Entry> entries_;  // the first `terms_.count` are in use
  Terms terms_{};
  uint64_t wanted_since_ns_ = 0;        // its call first wanted these reads
  const LaneShares* shares_ = nullptr;  // during advance()
  uint32_t open_ = 0;
  uint32_t in_flight_ = 0;
  bool has_progress_ = false;
  bool has_turn_ = false;    // during advance(): it may read from other nodes
  uint32_t turn_bytes_ = 0;  // during advance(): posted to other nodes since the last look at that
  uint32_t copied_bytes_ = 0;  // during advance()
  std::vector<std::pair<uint32_t, std::shared_ptr<RegisteredBuffer>>>
      buffers_;                      // with their numbers
  std::vector<uint32_t> ready_;      // entries that are kNew or kReady
  std::vector<uint32_t> throttled_;  // entries that are kReady for a read from another node
  std::vector<uint32_t> crowded_;    // likewise
  std::vector<uint32_t> holders_;    // whose share it has had
  std::vector<uint32_t> advancing_;  // scratch
  RangeLocator locator_{sources_.parts, sources_.timer,
                        std::bind_front(&RangeJob::on_located, this)};
};

}  // namespace obj
