// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/exchange_wire.hh"

#include <algorithm>
#include <bitset>

#include "fabric/message_transport.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {
namespace {

// The longest message is an answer. Its head has at most 128 bytes, a lane 48, and a NodeMemory 128
// beside the keys of its arena and table.
static_assert(128 + 48 * kLanesMax + kMemoriesMax * (128 + 2 * kPiecesMax * sizeof(uint32_t)) <=
              MessageTransport::kMessageBytesMax);

bool is_printable(char letter) { return letter >= ' ' && letter <= '~'; }

template <class Lane>
bool have_distinct_indexes(const std::vector<Lane>& lanes) {
  std::bitset<kLanesMax> seen;
  for (const Lane& lane : lanes) {
    if (lane.index < kLanesMax) seen.set(lane.index);
  }
  return seen.count() == lanes.size();
}

}  // namespace

bool Offer::is_valid() const {
  return have_distinct_indexes(lanes) &&
         std::ranges::all_of(lanes, [](const auto& lane) { return lane.reader.is_possible(); });
}

bool Answer::is_valid() const {
  const auto is_valid_lane = [&](const AnsweredLane& lane) {
    return lane.verdict != LaneVerdict::kConnected ||
           (lane.memory < memories.size() && lane.owner.is_possible());
  };
  // Slots are read at these offsets, so they must lie in the segment.
  const auto is_valid_memory = [&](const NodeMemory& memory) {
    return memory.arena.is_possible() && memory.table.is_possible() &&
           (memory.window.size_bytes == 0 || memory.window.is_possible()) &&
           memory.table.holds(table.slots_offset, uint64_t{table.slot_count} * kSlotBytes);
  };
  return table.slots_offset % kSlotBytes == 0 && table.slot_count > 0 &&
         have_distinct_indexes(lanes) && std::ranges::all_of(lanes, is_valid_lane) &&
         memories.size() <= kMemoriesMax && std::ranges::all_of(memories, is_valid_memory);
}

bool Refusal::is_valid() const {
  return reason.size() <= kReasonBytesMax && std::ranges::all_of(reason, is_printable);
}

std::vector<std::byte> encode(ExchangeMessage message) {
  if (auto* const refusal = std::get_if<Refusal>(&message)) {
    refusal->reason.resize(std::min(refusal->reason.size(), kReasonBytesMax));
    std::ranges::replace_if(
        refusal->reason, [](char letter) { return !is_printable(letter); }, '?');
  }
  const ByteWriter out = encode_message(message);
  return {out.bytes().begin(), out.bytes().end()};
}

std::optional<ExchangeMessage> decode_exchange(std::span<const std::byte> bytes) {
  auto batch = decode_batch<ExchangeMessage>(bytes);
  if (!batch || batch->size() != 1) return std::nullopt;
  return std::move(batch->front());
}

uint32_t rail_id(std::string_view name) {
  uint32_t hash = 2166136261;  // FNV-1a
  for (const char letter : name) hash = (hash ^ static_cast<uint8_t>(letter)) * 16777619;
  return hash;
}

}  // namespace obj::verbs
