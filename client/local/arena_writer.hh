// SPDX-License-Identifier: Apache-2.0
// client/local/arena_writer.hh -- brings a user's bytes into the arena, at the speed of memory.
#pragma once

#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "client/local/copy_threads.hh"
#include "client/local/fallback_copies.hh"

namespace obj::client {

// The first write of this process to each page of the arena is a page fault, although the daemon
// has filled the arena's memory. On 4 KiB pages a first put then copies at 3.3 GB/s instead of 9.6.
// So a range is mapped in one call just ahead of the copy, which gives 5.8-6.2 (Xeon, Linux 6.18,
// 2026-11). On 2 MiB pages there are few faults, but 64 MiB of them are mapped at once in 27 us;
// what it gains is in docs/internals/figures.md. What was mapped is noted, one bit for each
// kChunkBytes, and not asked for again.
//
// Lifetime: `arena` must outlive it.
// Threads:  any; two that map the same range do harmless work twice.
class ArenaWriter {
 public:
  static constexpr uint64_t kChunkBytes = 256 << 10;
  // What is mapped at once: so little that its page table is still in the cache when it is copied.
  static constexpr uint64_t kPieceBytes = 2 << 20;
  static constexpr uint64_t kHugePieceBytes = 64 << 20;
  static constexpr uint64_t kPopulateMinBytes = 64 << 10;  // below, a few faults cost less

  // `arena`: mapped for writing; empty if this session may only read it.
  // `page_bytes`: of the arena. REQUIRES: a power of two.
  // `fallback`: for what lies beyond the arena; null: nothing does. It must outlive the writer.
  ArenaWriter(std::span<std::byte> arena, uint64_t page_bytes,
              const FallbackCopies* fallback = nullptr);

  // Maps the whole arena now.
  void prefault();

  // Data at `offset`, metadata at metadata_offset(data_bytes) after it. False: the fallback file
  // does not take them.
  // REQUIRES: the extent lies in the arena or the file, and this session may write.
  bool write(uint64_t offset, const void* data, uint64_t data_bytes, const void* metadata,
             uint64_t metadata_bytes);

  // The same for data in parts.
  bool write(uint64_t offset, std::span<const iovec> parts, const void* metadata,
             uint64_t metadata_bytes);

  // One thread's share of write(). REQUIRES: is_in_arena(offset).
  void write_share(CopyShare& share, uint64_t offset, std::span<const iovec> parts,
                   const void* metadata, uint64_t metadata_bytes);
  bool is_in_arena(uint64_t offset) const { return offset < arena_.size(); }

  // Whether the chunk at `offset` is noted as mapped.
  bool is_populated(uint64_t offset) const;

 private:
  void write_data(uint64_t offset, const std::byte* data, uint64_t size_bytes);
  uint64_t prefix(uint64_t offset, uint64_t size_bytes, uint64_t bytes_max, bool populated) const;
  void populate(uint64_t offset, uint64_t size_bytes);

  // Fixed after construction.
  std::span<std::byte> arena_;
  uint64_t page_bytes_;
  uint64_t piece_bytes_;
  const FallbackCopies* fallback_;

  // Relaxed: a bit guards no data; at worst a range is mapped twice, or a page faults.
  std::atomic<bool> populates_ = true;  // false: the kernel cannot
  std::unique_ptr<std::atomic<uint64_t>[]> populated_;
};

}  // namespace obj::client
