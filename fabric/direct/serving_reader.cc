// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/serving_reader.hh"

#include "fabric/probe_object.hh"

namespace obj::direct {
namespace {

// A longer object comes in several reads, with moments between them in which nothing pins it.
constexpr uint64_t kOneReadBytes = 1 << 20;
// A core that sleeps collects none, and then the older half is dropped.
constexpr size_t kTouchesMax = 65536;

}  // namespace

void ServingReader::find(Role role, std::span<const Ask> asks, std::span<Head> heads,
                         std::vector<Item>& items) {
  for (uint32_t i = 0; i < asks.size(); i++) {
    const Ask& ask = asks[i];
    Head& head = heads[i] = {};
    const auto bytes = role == Role::kDaemon ? find_copy(ask, head) : find_put(ask, head);
    if (bytes.empty()) continue;
    head.size_bytes = bytes.size();
    const bool needs_pin = (ask.flags & kIsChecked) == 0 && head.slot != kProbeSlot;
    const ControlWord control = needs_pin ? make_control(SlotState::kSealed, head.generation) : 0;
    items.push_back({bytes, control, head.slot, i});
    if (head.data_bytes > kOneReadBytes || !needs_pin) memory_.lease(head.slot, head.generation);
  }
  note_uses(heads);
}

std::span<const std::byte> ServingReader::find_put(const Ask& ask, Head& head) const {
  const TableView& table = memory_.table;
  const auto seen = table.is_served() ? table.find_sealed(ask.id) : std::nullopt;
  // An object in the fallback file has an offset beyond the arena.
  if (!seen || !lies_in_arena(seen->offset, seen->data_bytes)) return {};
  // Acquire, as is the next load; the last one shows that both belong to this generation.
  const uint64_t version = shown_version(memory_.marks[seen->slot].load(std::memory_order_acquire));
  const bool is_linked = table.slot(seen->slot).is_unlinked.load(std::memory_order_acquire) == 0;
  const bool is_allowed = version != 0 || (ask.flags & kByTicket) != 0;
  if (!is_linked || !is_allowed || !table.still(seen->slot, seen->control)) return {};
  head = {.data_bytes = seen->data_bytes,
          .version = version,
          .generation = control_generation(seen->control),
          .slot = seen->slot,
          .metadata_bytes = seen->metadata_bytes};
  const Extent extent = extent_of(ask, seen->data_bytes);
  return memory_.arena.subspan(seen->offset + extent.offset, extent.size_bytes);
}

// The pin protocol covers only sealed objects. A partial or staged copy goes only to a reader that
// checks it afterwards, and the core answers that check.
std::span<const std::byte> ServingReader::find_copy(const Ask& ask, Head& head) const {
  if (is_probe(ask.slot, ask.generation) && ask.size_bytes == kProbeBytes) {
    head = {.data_bytes = kProbeBytes, .generation = kProbeGeneration, .slot = kProbeSlot};
    return probe_content();
  }
  if (ask.slot >= memory_.table.slot_count()) return {};
  // Acquire throughout, as in TableView::find_sealed().
  constexpr auto kOrder = std::memory_order_acquire;
  const Slot& slot = memory_.table.slot(ask.slot);
  const ControlWord control = slot.control.load(kOrder);
  const IdWords id{slot.id_words[0].load(kOrder), slot.id_words[1].load(kOrder)};
  const uint64_t offset = slot.offset.load(kOrder);
  const uint64_t ready_bytes = slot.ready_bytes.load(kOrder);
  const Head found{.data_bytes = slot.data_bytes.load(kOrder),
                   .generation = control_generation(control),
                   .slot = ask.slot,
                   .metadata_bytes = slot.metadata_bytes.load(kOrder)};
  const bool is_readable =
      (ask.flags & kIsChecked) != 0
          ? control_state(control) != SlotState::kFree
          : control_state(control) == SlotState::kSealed && slot.is_unlinked.load(kOrder) == 0;
  const bool is_it = found.generation == ask.generation && id == IdWords::of(ask.id) &&
                     memory_.table.still(ask.slot, control);
  const bool is_ready = ask.offset <= ready_bytes && ask.size_bytes <= ready_bytes - ask.offset;
  if (!is_readable || !is_it || !is_ready || !lies_in_arena(offset, ready_bytes)) return {};
  head = found;
  return memory_.arena.subspan(offset + ask.offset, ask.size_bytes);
}

// One seq_cst store publishes all cells. It takes the place of the client's store to its cell in
// the proof of "Pins" in docs/internals/pin_protocol.md.
size_t ServingReader::pin(std::span<const Item> items) {
  for (size_t i = 0; i < items.size(); i++) {
    const Item& item = items[i];
    const uint64_t word =
        item.control != 0 ? make_pin(item.slot, control_generation(item.control)) : 0;
    cells_[i].store(word, std::memory_order_release);
  }
  cells_used_.store(static_cast<uint32_t>(items.size()), std::memory_order_seq_cst);
  for (size_t i = 0; i < items.size(); i++) {
    if (items[i].control != 0 && !memory_.table.still(items[i].slot, items[i].control)) return i;
  }
  return items.size();
}

void ServingReader::collect_pins(std::vector<uint64_t>& words) const {
  const uint32_t used = cells_used_.load(std::memory_order_seq_cst);
  for (const PinCell& cell : std::span(cells_).first(used)) {
    // Acquire: a cell that the next pin() has overwritten shows that the last send has ended.
    if (const uint64_t word = cell.load(std::memory_order_acquire)) words.push_back(word);
  }
}

void ServingReader::note_uses(std::span<const Head> heads) {
  const std::scoped_lock lock(mutex_);
  if (touches_.size() >= kTouchesMax) {
    touches_.erase(touches_.begin(), touches_.begin() + kTouchesMax / 2);
  }
  for (const Head& head : heads) {
    if (head.is_hit() && head.slot != kProbeSlot) touches_.push_back(head.slot | kTouchIsRefresh);
  }
}

void ServingReader::collect_touches(std::vector<uint32_t>& slots) {
  const std::scoped_lock lock(mutex_);
  slots.insert(slots.end(), touches_.begin(), touches_.end());
  touches_.clear();
}

}  // namespace obj::direct
