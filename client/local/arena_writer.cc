// SPDX-License-Identifier: Apache-2.0
#include "client/local/arena_writer.hh"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>

#include "base/cpu/streaming_copy.hh"
#include "base/os/kernel.hh"
#include "client/session/layout.hh"
#include "store/shared/slot.hh"

namespace obj::client {
namespace {

constexpr uint64_t kHugePageMin = 2 << 20;
constexpr uint64_t kBitsPerWord = 64;

uint64_t words_for(uint64_t arena_bytes) {
  const uint64_t chunks = arena_bytes / ArenaWriter::kChunkBytes + 1;
  return chunks / kBitsPerWord + 1;
}

}  // namespace

ArenaWriter::ArenaWriter(std::span<std::byte> arena, uint64_t page_bytes,
                         const FallbackCopies* fallback)
    : arena_(arena),
      page_bytes_(page_bytes),
      piece_bytes_(page_bytes < kHugePageMin ? kPieceBytes : kHugePieceBytes),
      fallback_(fallback),
      populated_(std::make_unique<std::atomic<uint64_t>[]>(words_for(arena.size()))) {}

void ArenaWriter::prefault() {
  populate(0, arena_.size());
  session::touch_first(arena_, page_bytes_);
}

bool ArenaWriter::write(uint64_t offset, const void* data, uint64_t data_bytes,
                        const void* metadata, uint64_t metadata_bytes) {
  const iovec whole{const_cast<void*>(data), data_bytes};
  return write(offset, {&whole, 1}, metadata, metadata_bytes);
}

bool ArenaWriter::write(uint64_t offset, std::span<const iovec> parts, const void* metadata,
                        uint64_t metadata_bytes) {
  const bool is_in_file = !is_in_arena(offset);
  uint64_t data_bytes = 0;
  for (const iovec& part : parts) {
    const auto* const data = static_cast<const std::byte*>(part.iov_base);
    if (!is_in_file) write_data(offset + data_bytes, data, part.iov_len);
    if (is_in_file && !fallback_->write(offset + data_bytes, data, part.iov_len)) return false;
    data_bytes += part.iov_len;
  }
  if (is_in_file) {
    // With the padding, so that the file ends after the object also if somebody cut it short.
    static constexpr std::byte kPadding[kMetadataAlign]{};
    return fallback_->write(offset + data_bytes, kPadding,
                            metadata_offset(data_bytes) - data_bytes) &&
           fallback_->write(offset + metadata_offset(data_bytes), metadata, metadata_bytes);
  }
  if (metadata_bytes == 0) return true;
  std::memcpy(arena_.data() + offset + metadata_offset(data_bytes), metadata, metadata_bytes);
  return true;
}

void ArenaWriter::write_share(CopyShare& share, uint64_t offset, std::span<const iovec> parts,
                              const void* metadata, uint64_t metadata_bytes) {
  const auto write_part = [&](uint64_t place, const void* bytes, uint64_t size_bytes) {
    share.for_each_slice(place, size_bytes, [&](uint64_t at, uint64_t slice_bytes) {
      write_data(place + at, static_cast<const std::byte*>(bytes) + at, slice_bytes);
    });
  };
  uint64_t data_bytes = 0;
  for (const iovec& part : parts) {
    write_part(offset + data_bytes, part.iov_base, part.iov_len);
    data_bytes += part.iov_len;
  }
  write_part(offset + metadata_offset(data_bytes), metadata, metadata_bytes);
}

void ArenaWriter::write_data(uint64_t offset, const std::byte* data, uint64_t size_bytes) {
  const bool may_fault = size_bytes >= kPopulateMinBytes;
  while (size_bytes > 0) {
    uint64_t piece_bytes = size_bytes;
    if (may_fault && populates_.load(std::memory_order_relaxed)) {
      piece_bytes = prefix(offset, size_bytes, size_bytes, true);
      if (piece_bytes == 0) {
        piece_bytes = prefix(offset, size_bytes, piece_bytes_, false);
        populate(offset, piece_bytes);
      }
    }
    streaming_copy(arena_.data() + offset, data, piece_bytes);
    offset += piece_bytes;
    data += piece_bytes;
    size_bytes -= piece_bytes;
  }
}

bool ArenaWriter::is_populated(uint64_t offset) const {
  const uint64_t chunk = offset / kChunkBytes;
  const uint64_t word = populated_[chunk / kBitsPerWord].load(std::memory_order_relaxed);
  return (word >> chunk % kBitsPerWord & 1) != 0;
}

// How much of the range, from its start and in whole chunks until `bytes_max` is reached, is
// noted as mapped (`populated`), or is not.
uint64_t ArenaWriter::prefix(uint64_t offset, uint64_t size_bytes, uint64_t bytes_max,
                             bool populated) const {
  uint64_t end = offset;
  while (end - offset < size_bytes && end - offset < bytes_max && is_populated(end) == populated) {
    end = (end / kChunkBytes + 1) * kChunkBytes;
  }
  return std::min(end - offset, size_bytes);
}

void ArenaWriter::populate(uint64_t offset, uint64_t size_bytes) {
  const uint64_t start = offset & ~(page_bytes_ - 1);
  const uint64_t end =
      std::min((offset + size_bytes + page_bytes_ - 1) & ~(page_bytes_ - 1), arena_.size());
  if (::madvise(arena_.data() + start, end - start, MADV_POPULATE_WRITE) != 0) {
    // Linux before 5.14 does not have it. Then pages fault one by one, as they always did.
    populates_.store(false, std::memory_order_relaxed);
    return;
  }
  const uint64_t first = (start + kChunkBytes - 1) / kChunkBytes;
  for (uint64_t chunk = first; (chunk + 1) * kChunkBytes <= end; chunk++) {
    populated_[chunk / kBitsPerWord].fetch_or(uint64_t{1} << chunk % kBitsPerWord,
                                              std::memory_order_relaxed);
  }
}

}  // namespace obj::client
