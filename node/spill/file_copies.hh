// SPDX-License-Identifier: Apache-2.0
// node/spill/file_copies.hh -- copies of what lies in the fallback file, for storage to write from.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/result.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/spill_tier.hh"
#include "store/fallback_file.hh"

namespace obj {

// A tier reads a payload whenever it likes, and the file is no memory that would stay: any client
// can cut it short.
//
// Lifetime: `file` must outlive it.
// Threads:  the reactor thread.
// Limits:   kReadBytes a step; kHeldBytes of copies, or one that is larger. The others wait.
class FileCopies {
 public:
  static constexpr uint64_t kReadBytes = 4 << 20;
  static constexpr uint64_t kHeldBytes = 64 << 20;

  struct Outcome {
    SpillCookie cookie;
    Result<std::span<const std::byte>> payload;  // valid until end(); errors: FallbackFile::read()
  };

  // `file`: null if there is none, and then nothing to copy.
  explicit FileCopies(const FallbackFile* file) : file_(file) {}

  // Wants the `size_bytes` at `offset` of the file. REQUIRES: no copy has this cookie.
  void begin(SpillCookie cookie, uint64_t offset, uint64_t size_bytes);
  // Goes on reading. Those that are whole now, or failed.
  std::vector<Outcome> step();
  // Whether step() has something to do before the next end().
  bool is_busy() const;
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
    uint64_t read_bytes = 0;
  };

  const FallbackFile* file_;
  std::deque<Wish> wishes_;
  // The first wish's among them, once begun.
  std::unordered_map<SpillCookie, AlignedBuffer> copies_;
  uint64_t held_bytes_ = 0;
  std::unordered_map<SpillCookie, AlignedBuffer> delayed_;
};

}  // namespace obj
