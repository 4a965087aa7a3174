// SPDX-License-Identifier: Apache-2.0
// client/local/pin_pool.hh -- which of the client's pin cells are free.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "client/fork_guard.hh"

namespace obj::client {

// One thread's small stack of free pin cells, which others may rob.
// The owner pushes and pops without a lock. A thread that finds no cell anywhere else takes cells
// out of it, so that pins_max views can be held whatever threads hoard.
//
// A place holds a cell + 1, or 0. Only the owner fills places and moves `top_`; owner and robbers
// empty a place by exchange, so each cell leaves it once. A robbed place below `top_` is a hole
// that the owner skips.
//
// Threads: push, pop and full by the owner; rob by any.
class alignas(64) Magazine {
 public:
  static constexpr uint32_t kPlaces = 128;
  static constexpr uint32_t kBatch = 64;  // cells moved at once between magazine and pool

  std::optional<uint32_t> pop() {
    while (top_ > 0) {
      // Acquire; pairs with the release in push(): a robbed cell that comes back is another's no
      // more.
      const uint32_t cell_plus_1 = places_[--top_].exchange(0, std::memory_order_acquire);
      if (cell_plus_1 != 0) [[likely]]
        return cell_plus_1 - 1;
    }
    return std::nullopt;
  }

  bool full() const { return top_ == kPlaces; }

  // REQUIRES: !full().
  void push(uint32_t cell) { places_[top_++].store(cell + 1, std::memory_order_release); }

  // Appends up to `count_max` of its cells to `taken`, whoever calls.
  template <class Cells>
  void rob(size_t count_max, Cells& taken) {
    for (auto& place : places_) {
      if (count_max == 0) return;
      if (place.load(std::memory_order_relaxed) == 0) continue;
      const uint32_t cell_plus_1 = place.exchange(0, std::memory_order_acquire);
      if (cell_plus_1 == 0) continue;
      taken.push_back(cell_plus_1 - 1);
      count_max--;
    }
  }

 private:
  uint32_t top_ = 0;  // the owner's
  std::array<std::atomic<uint32_t>, kPlaces> places_{};
};

// The magazine that this thread used last, and of which pool. Plain words, so that the hit path
// reaches them without a call; the owner of a thread's magazines is in pin_pool.cc.
struct RecentMagazine {
  uint64_t pool_serial;  // 0: none; a pool's serial is never given twice
  Magazine* magazine;
};
[[gnu::tls_model("initial-exec")]] extern constinit thread_local RecentMagazine recent_magazine;

// Every free cell lies in the pool or in one thread's magazine. A cell is released where the thread
// happens to be, so cells migrate; batches keep the pool's lock off the hit path.
//
// Limits:   exact: `cells_max` cells can be out at once, no matter how threads hoard.
// Lifetime: `cells_used`, in the session segment, must outlive it. Threads may outlive it, and exit
//           after it is gone.
// Threads:  any; not in a forked child, where the lock may be held by a thread that is not there.
class PinPool {
 public:
  PinPool(uint32_t cells_max, std::atomic<uint32_t>& cells_used, ForkEpoch epoch);
  ~PinPool();
  PinPool(const PinPool&) = delete;
  PinPool& operator=(const PinPool&) = delete;

  // A cell that nobody else has, or nothing if cells_max are out.
  std::optional<uint32_t> take() {
    if (recent_magazine.pool_serial == serial_) [[likely]] {
      if (const auto cell = recent_magazine.magazine->pop()) [[likely]]
        return *cell;
    }
    // Unpacked and packed again: else GCC 12 passes both through memory, in pieces that the CPU
    // cannot forward to their load.
    if (const auto cell = take_slowly()) return *cell;
    return std::nullopt;
  }

  // Takes the cells below `count`. False if there are fewer, or if a cell was ever taken.
  [[nodiscard]] bool take_first(uint32_t count);

  // REQUIRES: the cell was taken, and is 0.
  void give(uint32_t cell) {
    if (recent_magazine.pool_serial == serial_ && !recent_magazine.magazine->full()) [[likely]] {
      return recent_magazine.magazine->push(cell);
    }
    give_slowly(cell);
  }

  struct Shared;  // what threads may still hold when the pool is gone

 private:
  [[gnu::cold]] std::optional<uint32_t> take_slowly();
  [[gnu::cold]] void give_slowly(uint32_t cell);

  uint64_t serial_;
  std::shared_ptr<Shared> shared_;
};

}  // namespace obj::client
