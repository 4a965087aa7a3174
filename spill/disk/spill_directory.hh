// SPDX-License-Identifier: Apache-2.0
// spill/disk/spill_directory.hh -- one directory of segment files.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "spill/disk/ballast.hh"
#include "spill/disk/committer.hh"
#include "spill/disk/directory_recovery.hh"
#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_allocator.hh"
#include "spill/disk/segment_files.hh"
#include "spill/disk/space_reclaimer.hh"
#include "spill/disk/staging.hh"
#include "spill/driven_tier.hh"

namespace obj {

// The interface of one spill directory to SpillWriter, SpillReader and Cleaner, which move the
// records' bytes. It hands out space and wires the parts that do the rest:
//
//   Committer          makes writes and removals durable
//   SegmentAllocator   adds segments
//   Ballast            keeps space back where the file system cannot preallocate
//   SpaceReclaimer     returns free space to the file system
//   SegmentQuarantine  avoids segments with bad blocks
//   ForeignSegments    keeps other nodes' segments open while they are read
//   DiskHealth         suspends the directory after failures
class SpillDirectory {
 public:
  // Takes over what recover_directory() has opened and found.
  SpillDirectory(SegmentFiles files, Staging& staging, RecoveredDirectory recovered);
  // REQUIRES: is_at_rest().
  ~SpillDirectory();

  const SpillDirectoryOptions& options() const { return files_.options; }
  // Names a shared directory on every node, whatever its path is there. 0 if it is not shared.
  uint32_t mark() const { return mark_; }
  // Each directory has its own, so a server that does not answer holds up no other directory.
  DiskWork& work() const { return files_.work; }
  Staging& staging() const { return staging_; }

  // ---- writes
  // Space for a group, to be ended by release(), written() or abandon(). Nothing: see want_room().
  std::optional<SpillExtent> reserve(RecordLayout layout, uint64_t least_bytes, uint64_t most_bytes,
                                     uint32_t slots);
  // So many of the index slots that were reserved with the extent are not used.
  void return_slots(const SpillExtent& extent, uint32_t slots) {
    files_.segments.find(extent.segment)->return_slots(slots);
  }
  // Nothing was written. REQUIRES: the extent's slots were returned.
  void release(const SpillExtent& extent) { committer_.cancel_write(extent); }
  enum class Hope : uint8_t { kSoon, kNever };
  // Makes space, by committing removals, returning free space and growing. `record_bytes`: the
  // average size of the waiting records, for each of their index slots.
  Hope want_room(RecordLayout layout, uint64_t bytes, uint64_t record_bytes);
  // Whether reserve() may succeed soon without want_room(). It hurries the removals.
  bool expect_room() { return committer_.flush_removals() || is_making_room(); }
  // True if want_room() has waited for a new segment or for holes since the last call. The Cleaner
  // leaves that space to the writer.
  bool take_writer_waiting() { return std::exchange(is_writer_waiting_, false); }
  // How many bytes removals must free, in any places, so that a new segment can take the record.
  uint64_t shortfall_bytes(const RecordShape& record) const;
  bool can_punch() const { return allocator_.can_punch(); }
  bool may_unlink(SegmentNumber segment) const { return reclaimer_.may_unlink(segment); }
  // A full directory makes writers wait while the Cleaner works on it.
  void set_being_cleaned(bool is_being_cleaned) { is_being_cleaned_ = is_being_cleaned; }
  uint64_t open_sequence() { return committer_.open_sequence(); }
  // The group's bytes are written; it joins the next commit.
  void written(CommitGroup group) { committer_.add(std::move(group)); }
  // The group's write failed.
  void abandon(const CommitGroup& group, const Error& error);
  // Whether a write that has failed in this way may succeed in another place here.
  bool may_avoid(const Error& error) const {
    return is_working() && (is_of_medium(error) || files_.has_overrun(error));
  }
  // Returns false if there is no such record.
  bool remove(SegmentNumber segment, uint64_t offset) { return committer_.remove(segment, offset); }
  // See SpillTier::sync_removals().
  void sync_removals() { committer_.sync_removals(); }
  bool are_removals_synced() const { return committer_.are_removals_synced(); }
  bool may_removed_return() const;
  // False: a later start may find records here that this one could not read.
  bool is_all_read() const { return unread_segments_ == 0; }

  // ---- reads
  const IndexEntry* find(SegmentNumber segment, uint64_t offset);
  // Nothing: the segment is another node's, and must be opened in directory() first.
  // kNotFound: there is no such segment.
  Result<std::optional<DiskFile>> file_for_read(SegmentNumber segment) const;
  DiskFile directory() const { return files_.directory; }
  void opened(SegmentNumber segment, DiskFile file) { foreign_.add(segment, file); }
  DiskFile file_of(SegmentNumber segment) const { return files_.open.at(segment); }
  bool is_own(SegmentNumber segment) const { return files_.is_own(segment); }
  // Keeps the file open during a read, and in an own segment the bytes in place.
  // REQUIRES: find() found a record there, or file_for_read() a foreign file.
  void pin(SegmentNumber segment, uint64_t offset, uint64_t size_bytes);
  void unpin(SegmentNumber segment, uint64_t offset, uint64_t size_bytes);
  void on_restored(const Result<void>& result, uint64_t size_bytes);

  // ---- see DiskHealth
  bool is_working() const { return health_.is_working(); }
  bool is_silent() const { return health_.is_silent(); }
  bool is_gone() const { return health_.is_gone(); }
  const std::optional<Error>& failure() const { return health_.failure(); }

  // ---- driving it
  // Returns false if the server has just fallen silent; its I/O may then never complete.
  bool step(uint64_t now_ns);
  // When step() is due without any event.
  uint64_t due_ns() const;
  // No write is in flight or waits for a commit. Reads are not known here.
  bool is_at_rest() const;
  // At rest, and no commit is left to do.
  bool is_idle() const;
  // Prepares for closing: all that waits is committed at once from now on.
  void hurry();
  // The last call. REQUIRES: is_at_rest(), and no read is in flight.
  void close_files();

  // ---- status
  uint64_t bytes_in_flight() const { return committer_.bytes_in_flight(); }
  // The groups of the commit that is under way.
  const std::vector<CommitGroup>& committing() const { return committer_.committing(); }
  uint64_t room_bytes() const;
  const SegmentSet& segments() const { return files_.segments; }
  const SpillCounts& counts() const { return counts_; }
  SpillDirectoryStatus status() const;
  void check_invariants() const { files_.segments.check_invariants(); }

 private:
  bool is_making_room() const {
    return allocator_.has_io_in_flight() || reclaimer_.is_busy() || ballast_.is_busy();
  }
  bool may_release_ballast() const;
  bool hold_ballast();
  void on_suspended(const Error& error);
  bool find_holes(uint64_t more_bytes);
  uint64_t shortfall_bytes(uint64_t allocated_bytes) const;
  bool pay_for(uint64_t bytes, uint64_t most_bytes);
  void on_commit(bool has_records, bool has_removals);

  SegmentFiles files_;
  Staging& staging_;
  const uint32_t mark_;
  const uint64_t unread_segments_;
  SpillCounts counts_;
  bool is_being_cleaned_ = false;
  bool is_held_up_ = false;  // no write begins while is_making_room()
  bool is_writer_waiting_ = false;
  // See find_holes().
  bool may_write_ = false;
  bool are_holes_known_ = false;

  DiskHealth health_;
  Committer committer_;
  Ballast ballast_;
  SegmentAllocator allocator_;
  SpaceReclaimer reclaimer_;
  SegmentQuarantine quarantine_;
  ForeignSegments foreign_;
};

}  // namespace obj
