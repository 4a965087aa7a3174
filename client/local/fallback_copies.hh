// SPDX-License-Identifier: Apache-2.0
// client/local/fallback_copies.hh -- what this process holds of objd's fallback file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <unordered_map>

#include "base/os/unique_fd.hh"
#include "base/result.hh"

namespace obj::client {

// Unlike the arena, the file is never mapped: every client that may write to it can also cut it
// short, and whoever had it mapped would die of that. So each view and each buffer in it is memory
// of its own, read from the file or written to it as a whole. See docs/internals/spill.md.
//
// Threads: any, but construction, destruction and leave_in_child(). Nothing here is on the hit
// path.
class FallbackCopies {
 public:
  // `file`: none, if objd has no fallback file. `arena_bytes`: where offsets begin to mean the
  // file.
  FallbackCopies(UniqueFd file, uint64_t arena_bytes)
      : file_(std::move(file)), arena_bytes_(arena_bytes) {}
  ~FallbackCopies();

  // A view is known by its pin cell, a buffer by its slot.
  using Key = uint64_t;
  static constexpr Key of_view(uint32_t cell) { return cell; }
  static constexpr Key of_buffer(uint32_t slot) { return uint64_t{1} << 32 | slot; }

  bool is_beyond_arena(uint64_t offset) const { return offset >= arena_bytes_; }

  // Memory for the `size_bytes` of an object at `offset`: zeros, or with load() what is there, to
  // be read only.
  // kOutOfMemory, kSystem; load() also kInvalid: the file ends before the object does.
  // REQUIRES: ExtentBounds hold; there is no copy with this key.
  Result<std::byte*> create(Key key, uint64_t offset, uint64_t size_bytes);
  Result<std::byte*> load(Key key, uint64_t offset, uint64_t size_bytes);
  // Writes it to where it belongs. kSystem. No copy of that key starts there: Ok, nothing happens.
  // REQUIRES: it is not dropped meanwhile.
  Result<void> save(Key key, const void* start);
  // False, and nothing happens, if no copy of that key starts there.
  bool drop(Key key, const void* start);

  // Brings a user's bytes into the file. kSystem.
  Result<void> write(uint64_t offset, const void* data, uint64_t size_bytes) const;

  // Lets go of the file. Its descriptor becomes a copy of `other`, since a put may still write.
  void replace_file(int other) const;

  // In a forked child: gives up what it inherited, unless another thread was at it during the fork.
  void leave_in_child();

 private:
  struct Copy {
    std::byte* start;
    uint64_t size_bytes;
    uint64_t offset;
  };
  const Copy* find(Key key, const void* start) const;
  Result<void> read(const Copy& copy) const;
  void drop_all();

  UniqueFd file_;
  const uint64_t arena_bytes_;
  std::mutex mutex_;                      // a leaf
  std::unordered_map<Key, Copy> copies_;  // guarded by mutex_
};

}  // namespace obj::client
