// SPDX-License-Identifier: Apache-2.0
// spill/disk/segment_files.hh -- the open files of one spill directory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "spill/io/disk_io.hh"
#include "spill/io/disk_work.hh"
#include "spill/segment_name.hh"
#include "spill/segment_set.hh"

namespace obj {

struct SpillDirectoryOptions {
  std::string path;        // absolute
  bool is_shared = false;  // other nodes read, and have segments of their own, here
  uint32_t owner = 0;      // of the segments; 0 unless shared
  // How long a start waits for the lock. A killed daemon holds it until its last writes end, and
  // other nodes hold it while they delete a dead owner's records.
  uint64_t lock_timeout_ns = 1'000'000'000;
  uint64_t segment_bytes = uint64_t{256} << 20;
  uint64_t capacity_bytes = UINT64_MAX;  // of all its segments
  double capacity_threshold = 0.95;      // of the file system, with all its users
};

// The data that all parts of a SpillDirectory work on. It holds no policy.
struct SegmentFiles {
  SpillDirectoryOptions options;
  uint16_t store = 0;  // the directory's number in a SpillPlace
  DiskIo& io;
  DiskWork& work;

  DiskFile directory = 0;
  std::optional<DiskFile> lock{};
  SegmentSet segments{};                     // this owner's
  std::map<SegmentNumber, DiskFile> open{};  // of those segments
  // False once the file system has refused it. A block then has space only after a write to it.
  bool can_preallocate = true;

  bool is_own(SegmentNumber segment) const { return owner_of(segment) == options.owner; }
  // Whether a write has failed because the file system had promised no space for it, and has none.
  bool has_overrun(const Error& error) const {
    return !can_preallocate && error.code == ErrorCode::kLimit;
  }
  // The bytes of the file system that must stay free.
  uint64_t guard_bytes(const DiskRoom& room) const {
    return static_cast<uint64_t>((1.0 - options.capacity_threshold) *
                                 static_cast<double>(room.total_bytes));
  }
  // Fails with ENOENT if the configured path no longer leads to `directory`.
  DiskOrder path_check() const {
    return {.kind = DiskOrder::Kind::kCheckName, .file = directory, .name = options.path.c_str()};
  }
  // The same files on the disk `to`. REQUIRES: `io` is that disk, or its companion.
  SegmentFiles hand_over(DiskIo& to, DiskWork& its_work) && {
    if (&to != &io) {
      directory = to.adopt(io, directory);
      if (lock) lock = to.adopt(io, *lock);
      for (auto& [number, file] : open) file = to.adopt(io, file);
    }
    return {options,         store,          to, its_work, directory, lock, std::move(segments),
            std::move(open), can_preallocate};
  }
  // REQUIRES: no I/O is in flight.
  void close() {
    for (const auto& [number, file] : open) io.close_file(file);
    if (lock) io.close_file(*lock);
    io.close_file(directory);
  }
};

// The open segment files of other nodes in a shared directory.
// Closes a file that was not read for a few seconds. Its owner may have unlinked it, and the file
// system frees the blocks only at the last close.
//
// Lifetime: `io` must outlive it.
class ForeignSegments {
 public:
  explicit ForeignSegments(DiskIo& io) : io_(io) {}

  void add(SegmentNumber segment, DiskFile file) { open_.emplace(segment, Entry{file}); }
  std::optional<DiskFile> find(SegmentNumber segment) const;
  // A read begins or ends. REQUIRES: find(segment).
  void pin(SegmentNumber segment) { open_.at(segment).readers++; }
  void unpin(SegmentNumber segment);

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  // REQUIRES: no read is in flight.
  void close_all();

 private:
  struct Entry {
    DiskFile file = 0;
    uint32_t readers = 0;
    bool was_used = true;  // since the last sweep
  };

  DiskIo& io_;
  std::map<SegmentNumber, Entry> open_;
  uint64_t next_sweep_ns_ = 0;
};

}  // namespace obj
