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
#include "directory/client/batch_lookups.hh"
#include "node/base/buffer_table.hh"
#include "node/base/node_parts.hh"
#include "node/ranges/range_task.hh"
#include "node/ranges/record_reads.hh"

namespace obj {

class PeerTable;
class ReadScheduler;
class RemoteObjects;

struct RangeSources {
  RangeSources(NodeParts& of, const BufferTable& registered, std::function<void(uint64_t)> advance,
               ReadCompletions& completions, RemoteObjects* others);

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
  RemoteObjects* cluster;  // null, as the next two, if the node is alone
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

  // `is_local`: only this node's memory and fallback file count. `features`: of the client.
  // REQUIRES: !is_reading(), and `lane` stays mapped until that holds again.
  void begin(SessionId session, session::RangeLane& lane, uint32_t count, bool is_local,
             uint16_t features);
  // Posts the lookups, reads and checks that are due.
  void advance();
  bool has_work() const { return !ready_.empty(); }
  // Reads wait for RangeSources::next_turn_ns().
  bool is_throttled() const { return !throttled_.empty(); }
  bool is_done() const { return open_ == 0; }
  // Gives up on the sources and lookups that it waits for, so that other sources get their turn.
  void give_up_waiting();
  // Gives each open range a cause, and cancels its reads.
  void stop();
  // Writes the results to the lane. REQUIRES: stop() was called, and !fills_buffer().
  void write_results();
  // Tells the holders of the objects that it has read. `batch`: see batch_of().
  void note_uses(uint64_t batch);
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
    std::optional<ReadVia> via{};  // that brought bytes from another node
    uint64_t posted_ns = 0;        // of its last post to another node
    SpillPlace shared_place{};
    directory::Answer located{};
    ObjectRecord untried{};                         // of those copies, the ones that nodes serve
    std::span<const directory::Location> shared{};  // the rest of them to search for shared records
  };

  bool find_destination(SessionId session, Entry& entry);
  void look_here(uint32_t index);
  void copy_from_memory(uint32_t index, const Placement& placement);
  void locate(uint32_t index);
  void send_lookups();
  void on_located(std::span<const uint32_t> indices, directory::wire::Answers answers);
  void cancel_lookups();
  void note_no_copy(Entry& entry);
  Next pick_source(Entry& entry);
  std::optional<Next> pick_replaced(Entry& entry, const ObjectShape& found);
  bool is_part(uint32_t index) const;
  void note_no_source(Entry& entry);
  void carry_out(uint32_t index, Next next);
  void post(uint32_t index, bool is_check);
  void cancel_post(uint32_t index);
  bool take_completion(Entry& entry, const Error* error);
  void schedule(uint32_t index, Next next);
  void close(Entry& entry);

  RangeSources& sources_;
  const ReadCookie first_cookie_;
  session::RangeLane* lane_ = nullptr;
  std::vector<Entry> entries_;  // the first `count_` are in use
  uint32_t count_ = 0;
  uint32_t open_ = 0;
  uint32_t in_flight_ = 0;
  bool is_local_ = false;
  uint16_t features_ = 0;  // of the client
  bool has_progress_ = false;
  bool has_turn_ = false;    // during advance(): it may read from other nodes
  uint32_t turn_bytes_ = 0;  // during advance(): posted to other nodes since the last look at that
  uint32_t copied_bytes_ = 0;  // during advance()
  std::vector<std::pair<uint32_t, std::shared_ptr<RegisteredBuffer>>>
      buffers_;                      // with their numbers
  std::vector<uint32_t> ready_;      // entries that are kNew or kReady
  std::vector<uint32_t> throttled_;  // entries that are kReady for a read from another node
  std::vector<uint32_t> advancing_;  // scratch
  std::vector<uint32_t> unlocated_;  // scratch
  std::vector<directory::BatchLookups::Ticket> lookups_;
};

}  // namespace obj
