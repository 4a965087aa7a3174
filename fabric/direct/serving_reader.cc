// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/serving_reader.hh"

#include "fabric/probe_object.hh"
#include "store/shared/read_rule.hh"

namespace obj::direct {
namespace {

// A longer object comes in several reads, with moments between them in which nothing pins it.
constexpr uint64_t kOneReadBytes = 1 << 20;
// A core that sleeps collects none, and then the older half is dropped.
constexpr size_t kTouchesMax = 65536;

Head head_of(const SlotLine& line, uint32_t slot, uint64_t version) {
  return {.data_bytes = line.data_bytes,
          .version = version,
          .generation = line.generation(),
          .slot = slot,
          .metadata_bytes = line.metadata_bytes};
}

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
  // The ranges of the last id may go on in the next batch.
  const bool may_go_on = asks.size() == kAsksMax || (asks.back().flags & kHasBegun) != 0;
  if (may_go_on && asks.back().size_bytes > 0) lease(heads.last(1));
  note_uses(heads);
}

void ServingReader::lease(std::span<const Head> heads) const {
  for (size_t i = 0; i < heads.size(); i++) {
    const bool is_repeated = i > 0 && heads[i].has_copy_of(heads[i - 1]);
    if (heads[i].is_hit() && !is_repeated) memory_.lease(heads[i].slot, heads[i].generation);
  }
}

std::span<const std::byte> ServingReader::find_put(const Ask& ask, Head& head) const {
  const TableView& table = memory_.table;
  if (!table.is_served()) return {};
  SlotAsk wanted{AskKind::kBegun, ask.id, ask.generation};
  uint32_t slot = ask.slot;
  if ((ask.flags & kHasBegun) == 0) {
    const auto seen = table.find_sealed(ask.id);
    if (!seen) return {};
    wanted.kind = (ask.flags & kByTicket) != 0 ? AskKind::kByTicket : AskKind::kById;
    wanted.generation = control_generation(seen->control);
    slot = seen->slot;
  }
  if (slot >= table.slot_count()) return {};
  // Acquire; the line after it shows that the mark belongs to this generation.
  const uint64_t mark = memory_.marks[slot].load(std::memory_order_acquire);
  const SlotLine line = SlotLine::of(table.slot(slot));
  if (!may_read(line, wanted, memory_.arena.size(), mark) || line.data_bytes > line.ready_bytes) {
    return {};
  }
  head = head_of(line, slot, shown_version(mark));
  if ((ask.flags & kWantsOrigin) != 0) head.metadata_bytes = line.origin;
  const Extent extent = extent_of(ask, line.data_bytes);
  return memory_.arena.subspan(line.offset + extent.offset, extent.size_bytes);
}

// A partial copy cannot be pinned, so its bytes go only to a reader that checks them afterwards.
std::span<const std::byte> ServingReader::find_copy(const Ask& ask, Head& head) const {
  if (is_probe(ask.slot, ask.generation) && ask.size_bytes == kProbeBytes) {
    head = {.data_bytes = kProbeBytes, .generation = kProbeGeneration, .slot = kProbeSlot};
    return probe_content();
  }
  if (ask.slot >= memory_.table.slot_count()) return {};
  const SlotLine line = SlotLine::of(memory_.table.slot(ask.slot));
  const AskKind kind = (ask.flags & kHasBegun) != 0 ? AskKind::kBegun : AskKind::kByLocation;
  const bool is_ready =
      ask.offset <= line.ready_bytes && ask.size_bytes <= line.ready_bytes - ask.offset;
  if (!is_ready || !may_read(line, {kind, ask.id, ask.generation}, memory_.arena.size())) return {};
  head = head_of(line, ask.slot, 0);
  return memory_.arena.subspan(line.offset + ask.offset, ask.size_bytes);
}

// One seq_cst store publishes all cells. It takes the place of the client's store to its cell in
// the proof of "Pins" in docs/internals/pin_protocol.md. A replaced copy that the core still keeps
// after that store is pinned as well, because the scan that could free it comes later.
size_t ServingReader::pin(std::span<const Item> items) {
  for (size_t i = 0; i < items.size(); i++) {
    const Item& item = items[i];
    const uint64_t word =
        item.control != 0 ? make_pin(item.slot, control_generation(item.control)) : 0;
    cells_[i].store(word, std::memory_order_release);
  }
  cells_used_.store(static_cast<uint32_t>(items.size()), std::memory_order_seq_cst);
  for (size_t i = 0; i < items.size(); i++) {
    const Item& item = items[i];
    if (item.control == 0 || memory_.table.still(item.slot, item.control)) continue;
    if (!memory_.is_kept(item.slot, control_generation(item.control))) return i;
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
