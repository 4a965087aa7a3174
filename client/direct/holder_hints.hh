// SPDX-License-Identifier: Apache-2.0
// client/direct/holder_hints.hh -- where one client expects objects to be: its mapping of the
// node's hints, and its guess. See docs/internals/hints.md.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <mutex>

#include "base/os/mapping.hh"
#include "client/connect/status_channel.hh"
#include "fabric/direct/holder_guess.hh"
#include "store/shared/hint_table.hh"

namespace obj::client {

// Threads: any.
class HolderHints {
 public:
  // The table of that life of the daemon. Null: it is not mapped, so no read may be direct.
  [[nodiscard]] const HintTable* table_of(uint64_t incarnation) const {
    const Mapped* const mapped = current_;
    return mapped != nullptr && mapped->incarnation == incarnation ? &mapped->table : nullptr;
  }
  // After a failure, a later call tries again. It may overwrite the thread's error text.
  void map_table(uint64_t incarnation, StatusChannel& daemon);
  // Gives the memory of a daemon that is gone back.
  void let_go() const;

  // 0: there is none.
  [[nodiscard]] uint32_t guess() const { return load_guess().node(); }
  // An id was on that node; 0: it was not where it was expected. Threads that stay with one node
  // write nothing, and a race may mix up nodes, which prove nothing.
  void on_read(uint32_t node) {
    const auto steady = std::bit_cast<uint64_t>(std::array{node, node});
    if (guess_[0] == steady && guess_[1] == steady) return;
    direct::HolderGuess next = load_guess();
    next.note(node);
    const auto words = std::bit_cast<Words>(next);
    for (size_t i = 0; i < words.size(); i++) {
      guess_[i].store(words[i], std::memory_order_relaxed);
    }
  }
  void forget_guess() { guess_[0] = guess_[1] = 0; }

 private:
  using Words = std::array<uint64_t, 2>;
  struct Mapped {
    uint64_t incarnation;
    Mapping memory;
    HintTable table;
  };

  [[nodiscard]] direct::HolderGuess load_guess() const {
    return std::bit_cast<direct::HolderGuess>(Words{guess_[0], guess_[1]});
  }

  std::mutex mutex_;
  // Guarded by mutex_. A thread may still read an earlier one, so those keep their addresses.
  std::forward_list<Mapped> all_;
  std::atomic<const Mapped*> current_ = nullptr;
  std::array<std::atomic<uint64_t>, 2> guess_{};
};

}  // namespace obj::client
