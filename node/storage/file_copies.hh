// SPDX-License-Identifier: Apache-2.0
// node/storage/file_copies.hh -- copies of what lies in the fallback file, for storage to write
// from.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/loop/workers.hh"
#include "base/result.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/spill_tier.hh"
#include "store/file/fallback_file.hh"

namespace obj {

// A tier reads a payload whenever it likes, and the file is no memory that would stay: any client
// can cut it short. So jobs copy it.
//
// Lifetime: `file` and `workers` must outlive it.
// Threads:  the reactor thread.
// Limits:   kHeldBytes of copies, or one that is larger. The others wait.
class FileCopies {
 public:
  static constexpr uint64_t kHeldBytes = 64 << 20;

  struct Outcome {
    SpillCookie cookie;
    Result<std::span<const std::byte>> payload;  // valid until end(); errors: FallbackFile::read()
  };

  // `file`: null if there is none, and then nothing to copy.
  FileCopies(const FallbackFile* file, Workers& workers)
      : file_(file), reads_(workers.open(JobKind::kBlocking, 1)) {}

  // Wants the `size_bytes` at `offset` of the file. REQUIRES: no copy has this cookie.
  void begin(SpillCookie cookie, uint64_t offset, uint64_t size_bytes);
  // Begins the reads that there is room for. Returns those that are whole now, or failed.
  std::vector<Outcome> step();
  // Whether step() has something to do before the next end().
  bool is_busy() const { return !outcomes_.empty() || may_begin(); }
  // It may be read for ever, and is not counted any more: others may be copied. No such copy: no
  // effect.
  void on_delayed(SpillCookie cookie);
  // Nobody reads it any more. No such copy: no effect.
  void end(SpillCookie cookie);

 private:
  struct Wish {
    SpillCookie cookie;
    uint64_t offset;
    uint64_t size_bytes;
  };

  bool may_begin() const;

  const FallbackFile* file_;
  std::deque<Wish> wishes_;
  std::unordered_map<SpillCookie, AlignedBuffer> copies_;
  uint64_t held_bytes_ = 0;
  std::unordered_map<SpillCookie, AlignedBuffer> delayed_;
  std::vector<Outcome> outcomes_;
  const std::unique_ptr<JobQueue> reads_;  // last, so that it waits before the copies are freed
};

}  // namespace obj
