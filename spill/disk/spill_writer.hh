// SPDX-License-Identifier: Apache-2.0
// spill/disk/spill_writer.hh -- write orders on their way to room of a directory.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "spill/block_sums.hh"
#include "spill/checksum.hh"
#include "spill/compression.hh"
#include "spill/disk/record_twins.hh"
#include "spill/disk/spill_directory.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/tier_jobs.hh"

namespace obj {

struct SpillWriterOptions {
  uint32_t fused_objects_max = 2000;
  SpillCodec codec = SpillCodec::kNone;
  uint32_t copies = 1;  // 2: a second one in another directory, if one works and has room
};

// Packs small records into staging and writes a run of them at once; writes large ones from where
// they lie. Each goes to the directory that has least in flight. That is bounded for each, so that
// one that does not answer keeps no other from its work; what no directory can take waits here in
// order. Jobs pack, compress and sum the bytes.
class SpillWriter : public DiskTask, public CommitListener {
 public:
  using Directories = std::vector<std::unique_ptr<SpillDirectory>>;  // null: not usable

  SpillWriter(const SpillWriterOptions& options, Directories& directories, RecordTwins& twins,
              TierJobs& jobs)
      : options_(options), directories_(directories), twins_(twins), jobs_(jobs) {}
  ~SpillWriter() override;

  void set_completions(SpillCompletions& completions) { completions_ = &completions; }
  void write(std::span<const WriteOrder> orders);
  // Posts what there is room for. True if there is more to do at once.
  bool step();
  // What is not begun ends with kCancelled.
  void cancel_waiting();
  size_t waiting() const;
  // True: the record that was moved is one copy of two, of which nobody was told yet.
  bool follow(const SpillPlace& from, const SpillPlace& to);
  // What is on its way to that directory may stay so for ever.
  void tell_delayed(uint16_t store) const;
  // That directory is no more. REQUIRES: nothing is being written there.
  void forget(uint16_t store);
  bool is_idle() const { return waiting() == 0 && groups_in_flight_ == 0 && failed_.empty(); }
  // Pieces and groups that the disks have taken.
  uint64_t progress() const { return progress_; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;
  void on_committed(uint16_t store, const CommitGroup& group, const Result<void>& result) override;

 private:
  static constexpr uint16_t kAnyStore = UINT16_MAX;
  struct Item {
    WriteOrder order;
    uint8_t copy = 0;            // 1: the second one
    uint16_t avoid = kAnyStore;  // where the first one is
    uint8_t failures = 0;
  };
  struct Queue {
    std::deque<Item> small;  // and what may be, compressed
    std::deque<Item> large;
  };
  struct Failure {
    SpillCookie cookie = 0;
    uint8_t copy = 0;
    Error error{};
  };
  // An order with two copies, until both have ended.
  struct Pair {
    uint32_t pending = 1;
    std::optional<SpillPlace> places[2];
  };
  // The stored bytes of an item, in the staging behind the room for its header.
  struct Packed {
    uint64_t stored_bytes = 0;
    SpillCodec codec = SpillCodec::kNone;
    uint64_t checksum = 0;
    bool belongs_in_place = false;  // it did not get smaller, and is too large to be packed
  };
  struct Group {
    CommitGroup commit;
    uint16_t store = 0;
    std::span<std::byte> staged;  // packed records, or the head of one in place
    uint32_t pending = 0;
    bool is_posted = false;  // all of it
    std::optional<Error> error;
    // Packed, until it is posted:
    std::vector<Item> items;
    std::vector<Packed> packed;  // the first items, as many as fit
    // In place:
    std::span<const std::byte> payload;
    RecordShape shape;
    uint64_t next_piece = 0;
    uint64_t summing = 0;    // pieces
    bool has_pieces = true;  // that are yet to be posted
    PieceSums sums{0};
    std::optional<AlignedBuffer> table;  // of block sums; it may be larger than the staging
  };
  // What a write needs to begin.
  struct Need {
    RecordLayout layout = RecordLayout::kPacked;
    uint64_t staged_bytes = 0;  // of memory
    uint64_t least_bytes = 0;   // of a segment
    uint64_t most_bytes = 0;
    uint32_t slots = 1;  // of its index
  };
  struct Choice {
    uint16_t store = 0;
    SpillExtent extent;
    std::span<std::byte> staged;
  };

  void enqueue(const Item& item);
  bool start_packed(Queue& queue);
  bool start_in_place(Queue& queue);
  bool has_place(uint16_t store) const;
  bool is_busy(uint16_t store, const Need& need) const;
  std::optional<Choice> choose(const Item& item, const Need& need);
  // What to tell a write that no directory takes, or nothing while one may soon.
  std::optional<Error> hopeless(const Item& item, const Need& need, uint64_t record_bytes);
  void pack(Group& group) const;
  std::optional<Packed> pack_one(std::span<const std::byte> payload,
                                 std::span<std::byte> left) const;
  void post_packed(uint64_t index, uint32_t slots);
  void add_record(Group& group, const Item& item, const Packed& packed, uint64_t used);
  bool may_retry(uint16_t store, const CommitRecord& record, const Error& error) const;
  void want_copy(const Item& item, uint16_t store);
  void complete(SpillCookie cookie, uint8_t copy, const Result<SpillPlace>& place);
  bool is_worth_compressing(std::span<const std::byte> payload) const;
  CommitRecord record_of(const Item& item, const RecordShape& shape, SpillDirectory& to,
                         uint64_t offset) const;
  void post_pieces();
  bool post_some(uint64_t index);
  void post_next_piece(uint64_t index, Group& group);
  static BlockSums block_sums_of(const Group& group);
  static void sum_piece(Group& group, const BlockSums& sums, uint64_t piece,
                        std::span<const std::byte> bytes);
  void end_body(uint64_t index);
  void post_head(uint64_t index, Group& group);
  void post_write(uint64_t index, Group& group, uint64_t offset, const std::byte* memory,
                  uint64_t size_bytes);
  uint64_t add(std::unique_ptr<Group> group);
  void end(uint64_t index);

  // Fixed after construction.
  SpillWriterOptions options_;
  Directories& directories_;
  RecordTwins& twins_;
  TierJobs& jobs_;
  SpillCompletions* completions_ = nullptr;

  // By the directory that they avoid: second copies that wait for one keep no others waiting.
  std::map<uint16_t, Queue> queues_;
  std::vector<std::unique_ptr<Group>> groups_;  // being written; by tag
  std::vector<uint64_t> free_groups_;
  std::deque<uint64_t> unposted_;  // in place, with pieces left: one a directory at most
  uint32_t groups_in_flight_ = 0;  // being written, or not durable yet
  size_t next_store_ = 0;          // who is asked first among equals
  std::vector<Failure> failed_;
  uint64_t progress_ = 0;
  std::vector<Item> retries_;                    // queued again at the next step
  std::unordered_map<SpillCookie, Pair> pairs_;  // of orders that are to have two copies
  // Copies that are durable while the other is not: their place in pairs_, by its value.
  std::unordered_map<SpillPlace, std::optional<SpillPlace>*, SpillPlaceHash> halves_;
  bool said_single_ = false;
};

}  // namespace obj
