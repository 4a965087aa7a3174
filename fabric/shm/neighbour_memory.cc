// SPDX-License-Identifier: Apache-2.0
#include "fabric/shm/neighbour_memory.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <bit>
#include <cerrno>
#include <utility>

#include "base/cpu/memory_barrier.hh"
#include "base/cpu/streaming_copy.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

constexpr Error kStaleCopy{ErrorCode::kStale, 0,
                           "same host: the owner has no such copy, or it is not as long as asked "
                           "for"};

Result<Mapping> map_file(const UniqueFd& file) {
  // Others than memory files answer EINVAL.
  const int seals = ::fcntl(file.get(), F_GET_SEALS);
  if (seals < 0 || (seals & F_SEAL_SHRINK) == 0) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "same host: a file that can shrink"});
  }
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "fstat"});
  }
  const auto size_bytes = static_cast<uint64_t>(status.st_size);
  const auto page_bytes = static_cast<uint64_t>(status.st_blksize);  // huge ones too
  if (size_bytes == 0 || !std::has_single_bit(page_bytes)) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "same host: an empty file"});
  }
  return Mapping::map(file.get(), size_bytes, Mapping::Access::kReadOnly, page_bytes);
}

}  // namespace

Result<NeighbourMemory> NeighbourMemory::map(const UniqueFd& control, const UniqueFd& arena,
                                             uint64_t incarnation) {
  OBJ_TRY(Mapping control_mapping, map_file(control));
  OBJ_TRY(const TableView table, TableView::over(control_mapping.bytes()));
  if (table.header().incarnation != incarnation) {
    return std::unexpected(
        Error{ErrorCode::kStale, 0, "same host: the memory of another life of the node"});
  }
  OBJ_TRY(Mapping arena_mapping, map_file(arena));
  // Where the owner has huge pages we want to map them as such. Advice, so may fail.
  ::madvise(arena_mapping.bytes().data(), arena_mapping.bytes().size(), MADV_HUGEPAGE);
  return NeighbourMemory(std::move(control_mapping), std::move(arena_mapping), table);
}

Result<SlotSighting> NeighbourMemory::look(const RemoteCopy& copy) const {
  if (copy.slot >= table_.slot_count()) return std::unexpected(kStaleCopy);
  return copy.seen_in(SlotLine::of(table_.slot(copy.slot)), arena_.bytes().size());
}

Result<void> NeighbourMemory::may_read(const ReadOrder& order) const {
  OBJ_TRY(const SlotSighting sighting, look(order.copy));
  if (!order.is_covered_by(sighting)) return std::unexpected(kStaleCopy);
  return {};
}

void NeighbourMemory::copy(const ReadOrder& order, uint64_t begin, size_t size_bytes) const {
  const uint64_t from = order.copy.offset + order.object_offset + begin;
  streaming_copy(order.destination + begin, arena_.bytes().data() + from, size_bytes);
}

bool NeighbourMemory::still(const RemoteCopy& copy) const {
  load_barrier();
  return obj::may_read(SlotLine::of(table_.slot(copy.slot)),
                       {AskKind::kBegun, copy.id, copy.generation}, arena_.bytes().size());
}

}  // namespace obj
