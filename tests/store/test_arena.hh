// SPDX-License-Identifier: Apache-2.0
// tests/store/test_arena.hh -- bytes for a test's store, so that a wrong move shows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "store/object_store.hh"
#include "store/shared/slot.hh"

namespace obj {

// An object's bytes are a run of one fixed sequence, which starts at a place that its id selects.
class TestArena {
 public:
  TestArena(ObjectStore& store, uint64_t arena_bytes)
      : bytes_(arena_bytes), noise_((arena_bytes + kStarts) / sizeof(uint64_t) + 1) {
    store.mover().set_arena(bytes_);
    for (size_t i = 0; i < noise_.size(); i++) noise_[i] = (i + 1) * 0x9e3779b97f4a7c15;
  }

  void fill(const Placement& object) {
    std::memcpy(bytes_.data() + object.offset, content(object), size_of(object));
  }
  bool is_intact(const Placement& object) const {
    return std::memcmp(bytes_.data() + object.offset, content(object), size_of(object)) == 0;
  }

 private:
  static constexpr uint64_t kStarts = 65'521;

  static size_t size_of(const Placement& object) {
    return transfer_bytes(object.data_bytes, object.metadata_bytes);
  }
  const std::byte* content(const Placement& object) const {
    return reinterpret_cast<const std::byte*>(noise_.data()) + hash(object.id, 1) % kStarts;
  }

  std::vector<std::byte> bytes_;
  std::vector<uint64_t> noise_;
};

}  // namespace obj
