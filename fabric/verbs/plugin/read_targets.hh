// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/read_targets.hh -- where one channel's READs put the bytes of objects: in the
// caller's buffer if that is registered, and else in bounce memory, from which they are copied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "fabric/direct/channel.hh"
#include "fabric/verbs/plugin/card.hh"

namespace obj::verbs {

struct ReadTarget {
  std::span<std::byte> bytes;
  uint32_t key = 0;
};

// It has a little bounce memory of its own, so a small read shares nothing with other threads, and
// a large one goes on when the card has no block left.
//
// Lifetime: the card must outlive it, and it must outlive the queue pair.  Threads: one at a time.
class ReadTargets {
 public:
  explicit ReadTargets(Card& card) : card_(card), own_(card.pin(kOwnBytes, true)) {
    bounces_.reserve(kBouncesMax);
  }
  ~ReadTargets() { release(UINT64_MAX); }
  ReadTargets(const ReadTargets&) = delete;
  ReadTargets& operator=(const ReadTargets&) = delete;

  [[nodiscard]] bool is_usable() const { return own_ != nullptr; }
  // The target of READ number `work`, for the first bytes of `wanted`, which is a part of the
  // read's destination. It is empty if earlier READs must complete first.
  ReadTarget place(const direct::Read& read, std::span<std::byte> wanted, uint64_t work,
                   direct::CallClock& clock);
  // Copies what the READs up to that number have brought.
  void on_completed(uint64_t work);

 private:
  static constexpr size_t kOwnBytes = 32 << 10;
  static constexpr size_t kBouncesMax = 16;

  struct Bounce {
    Card::Block* block;  // null: own_
    ReadTarget room;
    uint64_t last_work;
  };
  struct Copy {
    std::byte* to;
    std::span<const std::byte> from;
    uint64_t work;
  };

  ReadTarget in_buffer(const direct::Read& read, std::span<std::byte> wanted,
                       direct::CallClock& clock);
  bool add_bounce(size_t size_bytes);
  void release(uint64_t work);

  Card& card_;
  const std::unique_ptr<PinnedMemory> own_;
  bool is_own_free_ = true;
  Card::Block* last_block_ = nullptr;
  std::vector<Bounce> bounces_;  // both in the order of the READs
  std::vector<Copy> copies_;
  std::map<const void*, std::span<Card::Piece>> buffers_;  // spares the card's lock
  uint64_t forgotten_ = 0;                                 // of the card, when those were found
};

}  // namespace obj::verbs
