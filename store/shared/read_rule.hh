// SPDX-License-Identifier: Apache-2.0
// store/shared/read_rule.hh -- whether another node may read a slot. Every transport asks here. See
// "What may be read" in docs/internals/reads.md.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "base/object_id.hh"
#include "store/shared/slot.hh"

namespace obj {

// A copy of a slot. Of another node's slot it is input, and only its aligned words are whole.
struct SlotLine {
  ControlWord control;
  ObjectId id;
  uint64_t offset;
  uint64_t data_bytes;
  uint64_t ready_bytes;
  uint32_t metadata_bytes;
  uint32_t origin;
  uint32_t next;
  uint32_t is_unlinked;

  // As a READ has brought it.
  static SlotLine of(std::span<const std::byte, sizeof(Slot)> bytes) {
    SlotLine line{};
    std::memcpy(static_cast<void*>(&line), bytes.data(), sizeof line);
    return line;
  }

  // Beside the slot's writer, in the order that Slot describes. The line is that of a free slot if
  // the generation changes meanwhile.
  static SlotLine of(const Slot& slot) {
    constexpr auto kOrder = std::memory_order_acquire;
    SlotLine line{.control = slot.control.load(kOrder),
                  .id = std::bit_cast<ObjectId>(
                      std::array{slot.id_words[0].load(kOrder), slot.id_words[1].load(kOrder)}),
                  .offset = slot.offset.load(kOrder),
                  .data_bytes = slot.data_bytes.load(kOrder),
                  .ready_bytes = slot.ready_bytes.load(kOrder),
                  .metadata_bytes = slot.metadata_bytes.load(kOrder),
                  .origin = slot.origin.load(kOrder),
                  .next = slot.next.load(kOrder),
                  .is_unlinked = slot.is_unlinked.load(kOrder)};
    if (control_generation(slot.control.load(kOrder)) != line.generation()) line.control = 0;
    return line;
  }

  [[nodiscard]] constexpr uint64_t generation() const { return control_generation(control); }
};
static_assert(sizeof(SlotLine) == sizeof(Slot) &&
              offsetof(SlotLine, offset) == offsetof(Slot, offset) &&
              offsetof(SlotLine, is_unlinked) == offsetof(Slot, is_unlinked));

// How a reader has come to a slot.
enum class AskKind : uint8_t {
  kById,        // a client's new read, by a hint, a guess or a location that it remembers
  kByTicket,    // the same with a ticket for this holder, so the directory need not show the put
  kByLocation,  // a daemon's new read of a copy that the directory or the holder has named
  kBegun,       // a read that one of those has begun, or the fetch of a staged put
};

struct SlotAsk {
  AskKind kind;
  ObjectId id;
  uint64_t generation = 0;  // 0 takes any, but only for the first two kinds
};

// `arena_bytes` is the holder's, and `mark` the slot's ShownMark, which only kById needs. If it is
// true, the line's ready bytes lie in the arena, and for the first two kinds so does all its data.
constexpr bool may_read(const SlotLine& line, const SlotAsk& ask, uint64_t arena_bytes,
                        uint64_t mark = kMarkUnknown) {
  const SlotState state = control_state(line.control);
  const bool is_held = state != SlotState::kFree && state <= SlotState::kMoving &&
                       line.control == make_control(state, line.generation());
  // An object in the fallback file has an offset beyond the arena.
  const bool is_in_arena =
      line.offset < arena_bytes && line.ready_bytes <= arena_bytes - line.offset;
  if (!is_held || !is_in_arena || line.id != ask.id) return false;
  const bool is_unchanged = line.generation() == ask.generation;
  if (ask.kind == AskKind::kBegun) return is_unchanged;
  if (line.is_unlinked != 0) return false;
  if (ask.kind == AskKind::kByLocation) return is_unchanged;
  return (is_unchanged || ask.generation == 0) && state == SlotState::kSealed &&
         line.data_bytes <= line.ready_bytes &&
         (ask.kind == AskKind::kByTicket || shown_version(mark) != 0);
}

}  // namespace obj
