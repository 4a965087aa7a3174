// SPDX-License-Identifier: Apache-2.0
// fabric/direct/serving_reader.hh -- one serving thread as a reader of this node's memory: it finds
// copies in the table, pins them and logs their uses, as a local client does.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <vector>

#include "fabric/direct/wire.hh"
#include "store/shared/pin_cell.hh"
#include "store/shared/table_view.hh"

namespace obj::direct {

// What other nodes may read. All of it must outlive the threads.
struct ServedMemory {
  TableView table;
  std::span<const ShownMark> marks;  // one for each slot
  std::span<const std::byte> arena;
  // A reader is in the middle of this copy. Any thread may call it.
  std::function<void(uint32_t slot, uint64_t generation)> lease;
  // Whether the core has a pin on this copy for the readers that have begun it. Any thread.
  std::function<bool(uint32_t slot, uint64_t generation)> is_kept = [](uint32_t, uint64_t) {
    return false;
  };
};

// The bytes that one hit still has to send.
struct Item {
  std::span<const std::byte> bytes;
  ControlWord control;  // 0: it needs no pin
  uint32_t slot;
  uint32_t ask;  // its place in the batch
};

// Lifetime: `memory` must outlive it.
// Threads:  the serving thread, except for the two collect functions, which the core calls.
class ServingReader {
 public:
  explicit ServingReader(const ServedMemory& memory) : memory_(memory) {}

  // Writes the head of each ask, and appends an item for each hit that has bytes.
  void find(Role role, std::span<const Ask> asks, std::span<Head> heads, std::vector<Item>& items);

  void lease(std::span<const Head> heads) const;

  // Pins the items, and returns how many of them, from the first on, are still there. They stay in
  // place until unpin(). REQUIRES: at most kAsksMax.
  size_t pin(std::span<const Item> items);
  // Release: the kernel's reads of the bytes stay before it.
  void unpin() { cells_used_.store(0, std::memory_order_release); }

  // As Readers::collect_pins() and collect_touches() in store/readers.hh.
  void collect_pins(std::vector<uint64_t>& words) const;
  void collect_touches(std::vector<uint32_t>& slots);

 private:
  // Both return the bytes to send, and set the head of a hit.
  std::span<const std::byte> find_put(const Ask& ask, Head& head) const;
  std::span<const std::byte> find_copy(const Ask& ask, Head& head) const;
  void note_uses(std::span<const Head> heads);

  const ServedMemory& memory_;
  std::array<PinCell, kAsksMax> cells_{};
  std::atomic<uint32_t> cells_used_ = 0;

  std::mutex mutex_;
  std::vector<uint32_t> touches_;  // guarded by mutex_
};

}  // namespace obj::direct
