// SPDX-License-Identifier: Apache-2.0
// node/storage/file_arrivals.hh -- what comes back from storage into the fallback file.
//
//   add() --> begin_next() --> the tier reads it into copy() --> on_read() --> write() --> end()
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>

#include "base/loop/workers.hh"
#include "base/result.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/spill_tier.hh"
#include "store/file/fallback_file.hh"

namespace obj {

// A tier reads into memory, and the file is none: any client can cut it short. So a job
// writes the copy.
//
// Lifetime: `file` and `workers` must outlive it.
// Threads:  the reactor thread.
// Limits:   one copy at a time, in memory that is not the arena's.
class FileArrivals {
 public:
  struct Arrival {
    SpillCookie cookie;
    Result<void> result;  // kSystem: see FallbackFile::write()
  };

  // `file`: null if there is none, and then nothing comes.
  FileArrivals(const FallbackFile* file, Workers& workers)
      : file_(file), writes_(workers.open(JobKind::kBlocking, 1)) {}

  // It has the `size_bytes` at `offset` of the file. REQUIRES: nothing has this cookie.
  void add(SpillCookie cookie, uint64_t offset, uint64_t size_bytes);
  // What is to be read into copy() now. Nothing: none waits, or another is not done.
  std::optional<SpillCookie> begin_next();
  // Valid until the end() of what has begun.
  std::span<std::byte> copy() const { return copy_->bytes(); }
  // copy() is filled.
  void on_read() { is_read_ = true; }
  // Begins the write, or tells its end. Nothing: it is not there yet.
  std::optional<Arrival> write();
  // It is done, or not wanted. Not here: no effect.
  // REQUIRES: nobody reads into its copy any more, and it is not being written.
  void end(SpillCookie cookie);

  // Whether begin_next() or write() has something to do.
  bool is_busy() const { return !wishes_.empty() && (!copy_ || (is_read_ && !is_writing_)); }

 private:
  struct Wish {
    SpillCookie cookie;
    uint64_t offset;
    uint64_t size_bytes;
  };

  bool is_cut() const { return file_->whole_bytes() < file_->size_bytes(); }
  void write_copy(uint64_t offset);

  const FallbackFile* file_;
  std::deque<Wish> wishes_;
  // The first wish's, once begun.
  std::optional<AlignedBuffer> copy_;
  bool is_read_ = false;
  bool is_writing_ = false;
  std::optional<Result<void>> written_;     // the job's while it is writing
  uint64_t mends_seen_ = 0;                 // when it began
  const std::unique_ptr<JobQueue> writes_;  // last, so that it waits before the copy is freed
};

}  // namespace obj
