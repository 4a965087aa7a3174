// SPDX-License-Identifier: Apache-2.0
// spill/disk/ballast.hh -- space that a spill directory keeps back for the time when it is full.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "spill/disk/segment_files.hh"
#include "spill/io/aligned_buffer.hh"

namespace obj {

// Without preallocation, records fill a quota to its last block. The journal could not be written
// then, nor could an index page on a file system that copies on write, so nothing could be removed.
// The directory therefore takes new space only while it holds a file of kBytes, and removes that
// file when a write is refused. With preallocation this class does nothing.
//
//   kAbsent -- take() --> kTaking --> kHeld -- give_up(), release() --> kRemoving --> kAbsent
//
// give_up() may come in any state, because the file of an earlier daemon may be there.
//
// Lifetime: `files` must outlive it.
class Ballast : public DiskTask {
 public:
  static constexpr uint64_t kBytes = uint64_t{4} << 20;

  explicit Ballast(SegmentFiles& files);

  // Whether the directory may take new space.
  [[nodiscard]] bool is_held() const { return files_.can_preallocate || state_ == State::kHeld; }
  // Begins to write the file. A shorter one counts too, since no more space is to be had then.
  // REQUIRES: !is_held(), !is_busy().
  void take();
  // The file system has refused a write.
  void give_up();
  // No write may begin: it could use up the space that the file returns.
  [[nodiscard]] bool is_giving_up() const { return is_unwanted_ || state_ == State::kRemoving; }
  // Whether the file can go once the directory's writes and allocations have ended.
  [[nodiscard]] bool is_draining() const { return is_unwanted_ && !has_io_in_flight(); }
  // Removes the file, and notes which free blocks have no space. REQUIRES: is_draining().
  void release();

  [[nodiscard]] bool is_busy() const { return is_unwanted_ || has_io_in_flight(); }
  [[nodiscard]] bool has_io_in_flight() const {
    return state_ == State::kTaking || state_ == State::kRemoving;
  }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  enum class State : uint8_t { kAbsent, kTaking, kHeld, kRemoving };
  enum Tag : uint8_t { kCleared, kCreated, kWritten, kSynced, kRemoved };

  void post_by_name(DiskOrder::Kind kind, Tag tag);
  void write_or_sync(bool may_write);
  void find_holes();

  SegmentFiles& files_;
  const std::string name_;
  State state_ = State::kAbsent;
  bool is_unwanted_ = false;
  // While it is being taken.
  DiskFile file_ = 0;
  uint64_t posted_bytes_ = 0;
  std::optional<AlignedBuffer> noise_;
};

}  // namespace obj
