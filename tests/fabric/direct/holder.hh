// SPDX-License-Identifier: Apache-2.0
// tests/fabric/direct/holder.hh -- a table and an arena that direct connections read.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "fabric/direct/serving_reader.hh"
#include "store/object_table.hh"
#include "tests/store/test_segment.hh"

namespace obj::direct {

// Each byte of an object follows from the object's number and the byte's offset.
class TestHolder {
 public:
  static constexpr uint32_t kSlots = 512;
  static constexpr uint64_t kVersion = 77;

  explicit TestHolder(size_t arena_bytes) : arena(arena_bytes) {}

  static std::byte byte_of(uint64_t number, uint64_t offset) {
    return static_cast<std::byte>(number * 37 + offset + (offset >> 9));
  }
  static bool is_of(uint64_t number, uint64_t offset, std::span<const std::byte> bytes) {
    for (const std::byte each : bytes) {
      if (each != byte_of(number, offset++)) return false;
    }
    return true;
  }

  ObjectRef create(uint64_t number, uint64_t offset, uint64_t size_bytes) {
    const ObjectRef ref = table.add({numbered_id(number), offset, size_bytes, 0});
    for (uint64_t i = 0; i < size_bytes; i++) arena[offset + i] = byte_of(number, i);
    return ref;
  }
  ObjectRef put(uint64_t number, uint64_t offset, uint64_t size_bytes, uint64_t mark = kVersion) {
    const ObjectRef ref = create(number, offset, size_bytes);
    table.seal(ref.slot);
    table.marks()[ref.slot].store(mark);
    return ref;
  }
  void remove(ObjectRef ref) {
    table.begin_eviction(ref.slot);
    table.unlink(ref.slot);
    table.release(ref.slot);
  }

  std::vector<std::byte> arena;
  TestSegment segment{kSlots};
  ObjectTable table = ObjectTable::over(segment.bytes(), {.slot_count = kSlots}, 1);
  std::atomic<uint32_t> leases = 0;
  const ServedMemory memory{TableView::over(segment.bytes()).value(), table.marks(), arena,
                            [this](uint32_t, uint64_t) { leases++; }};
};

}  // namespace obj::direct
