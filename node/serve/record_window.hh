// SPDX-License-Identifier: Apache-2.0
// node/serve/record_window.hh -- the bounded memory, outside the arena, through which records
// pass on their way from storage to other nodes.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <unordered_set>
#include <vector>

#include "base/clock.hh"
#include "node/base/node_parts.hh"
#include "spill/io/aligned_buffer.hh"

namespace obj {

// A record that another node wrote to shared storage, while this node reads ranges of it.
struct ForeignRecord {
  SpilledObject record;
  uint32_t readers = 0;
};
using ForeignRecords = std::map<ObjectId, ForeignRecord>;

// Requests for the same range share a buffer. A buffer without users stays as a cache until its
// room is needed or it expires, so an idle node has no window at all.
//
// A read cannot be taken back from storage. If a spill directory or bucket completes none for
// kLateNs, its reads are *late*: their users get kTimeout, and their buffers leave the window's
// account, so that other stores are still served. That store then gets no new reads until one
// completes, or until the tier has had the time to judge it. Nor does it get any while its late
// reads hold kBytes, so they stay below twice that.
//
// The fallback file counts as one more store, which jobs read.
//
// Lifetime: the parts and the timer must outlive it. Storage keeps the buffers of its reads alive.
// Threads:  the reactor thread.
class RecordWindow {
 public:
  static constexpr uint64_t kBytes = uint64_t{32} << 20;
  static constexpr uint64_t kLateNs = 1'000'000'000;

  // Whole pieces of one put's payload, or whole blocks if its record has block sums.
  struct Range {
    enum class From : uint8_t { kMemory, kRecord, kSecondCopy };  // kMemory: or the fallback file

    ObjectId id;
    uint32_t origin = 0;
    From from = From::kRecord;
    uint64_t offset = 0;
    uint64_t size_bytes = 0;

    friend auto operator<=>(const Range&, const Range&) = default;
  };
  struct Buffer {
    explicit Buffer(const Range& of) : range(of), memory(of.size_bytes) {}
    uint64_t weight_bytes() const { return weight_of(range); }

    const Range range;
    const AlignedBuffer memory;
    RangeSums sums;                      // of no pieces for a whole payload, and for blocks
    std::optional<Result<void>> result;  // nothing while it is read
    std::vector<uint64_t> waiting;       // the users' names for those who wait for the result
    uint32_t users = 0;

   private:
    friend class RecordWindow;
    uint16_t store_ = 0;
    bool is_held_ = false;  // in the index and the account
    bool was_used_ = false;
    uint64_t idle_since_ns_ = 0;
    std::optional<std::list<Buffer*>::iterator> idle_;
  };
  using BufferPtr = std::shared_ptr<Buffer>;

  // It wakes `timer` when a read has ended.
  // `foreign` is null unless the readers are this node's own.
  RecordWindow(NodeParts& parts, const ForeignRecords* foreign, Timer& timer);

  bool is_foreign(const ObjectId& id) const {
    return foreign_ != nullptr && foreign_->contains(id);
  }
  // The foreign record of the object, or else this node's record in storage, or null.
  const SpilledObject* find_record(const ObjectId& id) const {
    return is_foreign(id) ? &foreign_->at(id).record : parts_.find_record(id);
  }
  RecordWindow(const RecordWindow&) = delete;
  RecordWindow& operator=(const RecordWindow&) = delete;
  ~RecordWindow() { finished_->timer = nullptr; }

  // Null: there is no room now. kTimeout: see can_read(). A buffer for the fallback file gets
  // kStale if its object has moved during the read.
  // REQUIRES: the object is where the range says, with that origin.
  Result<BufferPtr> acquire(const Range& range);
  void release(Buffer& buffer);
  bool contains(const Range& range) const { return buffers_.contains(range); }
  // Begins to read a range of a record that will be asked for, if half of the window stays free.
  void read_ahead(const Range& range);
  // False: the record's store does not answer.
  bool can_read(const SpilledObject& record) const;

  // Returns the buffers that got a result.
  std::vector<BufferPtr> step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  // Of all buffers but the late ones.
  uint64_t used_bytes() const { return used_bytes_; }

 private:
  static constexpr uint64_t kJudgedNs = 11'000'000'000;  // longer than AnswerWatch takes
  static constexpr uint64_t kIdleNs = 6'000'000'000;     // longer than a reader's longest backoff

  // A store that has completed a late read is slow, and has this much time for the next minute.
  static constexpr uint64_t kSlowLateNs = 8'000'000'000;
  static constexpr uint64_t kSlowNs = 60'000'000'000;

  struct Store {
    uint64_t late_at_ns() const {
      return quiet_since_ns + (quiet_since_ns < slow_until_ns ? kSlowLateNs : kLateNs);
    }

    std::unordered_set<BufferPtr> reading;
    uint64_t quiet_since_ns = 0;
    uint64_t refuses_until_ns = 0;
    uint64_t slow_until_ns = 0;
    uint64_t late_bytes = 0;
  };
  struct Finished {
    BufferPtr buffer;
    Result<void> result;
  };
  struct FinishedReads {
    void add(const BufferPtr& buffer, const Result<void>& result);

    Timer* timer;  // null: the window has ended
    std::vector<Finished> reads{};
  };
  // No place has this number.
  static constexpr uint16_t kFileStore = UINT16_MAX;

  static uint64_t weight_of(const Range& range) { return round_up(range.size_bytes, kSpillBlock); }
  bool make_room(uint64_t size_bytes);
  void hold(const BufferPtr& buffer);
  void drop(Buffer& buffer);
  void set_idle(Buffer& buffer);
  void clear_idle(Buffer& buffer);
  bool is_late(uint16_t store) const;
  void begin_read(const BufferPtr& buffer, uint16_t number);
  void read_file(const BufferPtr& buffer, const Placement& object);
  void read(const BufferPtr& buffer, const SpilledObject& record);
  void finish(const Finished& finished, std::vector<BufferPtr>& ended);
  void give_up(Store& store, std::vector<BufferPtr>& ended);

  NodeParts& parts_;
  const ForeignRecords* const foreign_;
  uint64_t now_ns_ = 0;  // of the last step()
  std::map<Range, BufferPtr> buffers_;
  uint64_t used_bytes_ = 0;
  // Buffers with a result and without users, oldest first. Spent ones make room before fresh ones.
  std::list<Buffer*> spent_;
  std::list<Buffer*> fresh_;
  uint64_t spent_bytes_ = 0;
  std::map<uint16_t, Store> stores_;
  // Shared with the callbacks, which storage may call after this class has ended.
  const std::shared_ptr<FinishedReads> finished_;
  const std::unique_ptr<JobQueue> file_reads_;
};

}  // namespace obj
