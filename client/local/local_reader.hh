// SPDX-License-Identifier: Apache-2.0
// client/local/local_reader.hh -- the hit path: views of sealed objects without a lock or a
// message.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <ranges>
#include <span>

#include <obj/obj.h>

#include "base/files.hh"
#include "base/object_id.hh"
#include "client/local/doorbell.hh"
#include "client/local/extent_bounds.hh"
#include "client/local/pin_pool.hh"
#include "client/local/touch_log.hh"
#include "store/shared/pin_cell.hh"
#include "store/shared/table_view.hh"

namespace obj::client {

// A view's private words: the word that its pin cell holds, and {serial of the client in
// bits 32..63, cell + 1 in bits 0..31}, so that a view is not released on another client or twice.
//
// Lifetime: all that it is given, in the mapped segments, must outlive it.
// Threads:  any number; not in a forked child.
class LocalReader {
 public:
  // `arena`: as mapped for views. `cells`: the client's pin cells.
  LocalReader(const TableView& table, std::span<const std::byte> arena, std::span<PinCell> cells,
              PinPool& pins, TouchLog touches, Doorbell doorbell, uint32_t client_serial)
      : table_(table),
        arena_(arena.data()),
        bounds_{arena.size(), table.slot_count()},
        cells_(cells),
        pins_(pins),
        doorbell_(doorbell),
        client_serial_(client_serial),
        touches_(touches) {}

  enum class Attempt : uint8_t { kViewed, kAskDaemon, kNoCell };

  // kViewed: `view` is pinned and filled in. kAskDaemon: not found here, or just leaving; or there
  // is no daemon or no lease any more, which asking will tell.
  // kNoCell: it is there, but all pin cells are in use.
  // Without `is_noted`, the caller notes the use, in the order that suits its batch.
  template <bool is_noted = true>
  Attempt try_view(const ObjectId& id, obj_view& view) {
    if (!table_.may_be_read()) [[unlikely]]
      return Attempt::kAskDaemon;
    // In a large table the head is in no cache. What does not need it is done while it comes.
    const uint32_t head = table_.head_of(id);
    const auto cell = pins_.take();
    if (!cell) [[unlikely]]
      return sees(id) ? Attempt::kNoCell : Attempt::kAskDaemon;
    const auto seen = table_.find_sealed(id, head);
    if (!seen || !bounds_.holds(seen->offset, seen->data_bytes, seen->metadata_bytes))
        [[unlikely]] {
      pins_.give(*cell);
      return Attempt::kAskDaemon;
    }
    const uint64_t word = make_pin(seen->slot, control_generation(seen->control));
    // seq_cst; pairs with the daemon's read of the cells, after it stored Evicting. See "Pins" in
    // docs/internals/pin_protocol.md.
    cells_[*cell].store(word, std::memory_order_seq_cst);
    // Only objd can tell the manifest of a file in parts from an object that looks like one.
    if (!table_.still(seen->slot, seen->control) ||
        (seen->data_bytes == kManifestBytes && FileManifest::begins(arena_ + seen->offset)))
        [[unlikely]] {
      put_back(*cell);
      return Attempt::kAskDaemon;
    }
    fill(view, *cell, word, seen->offset, seen->data_bytes, seen->metadata_bytes);
    if constexpr (is_noted) touches_.note(seen->slot);
    return Attempt::kViewed;
  }

  // REQUIRES: try_view() has filled the view.
  static uint32_t slot_of(const obj_view& view) { return pin_slot(view.private_[0]); }
  // Of a batch, the entries that are noted first leave first.
  TouchLog& touches() { return touches_; }
  // Notes the uses of these views, which try_view() has filled or left empty.
  void note_uses(std::span<const obj_view> views) {
    for (const obj_view& view : std::views::reverse(views)) {
      if (view.private_[0] != 0) touches_.note(slot_of(view));
    }
  }

  // Whether there still is an objd behind the table.
  bool has_daemon() const { return table_.has_daemon(); }

  // Whether a sealed object of that id is in the table; false may be wrong.
  bool sees(const ObjectId& id) const {
    return table_.may_be_read() && table_.find_sealed(id).has_value();
  }

  // The view of an object that the daemon pinned in `cell`.
  // REQUIRES: the bounds hold; cells[cell] holds the pin.
  void fill_pinned(obj_view& view, uint32_t cell, uint32_t slot, uint64_t generation,
                   uint64_t offset, uint64_t data_bytes, uint32_t metadata_bytes) const {
    fill(view, cell, make_pin(slot, generation), offset, data_bytes, metadata_bytes);
  }

  // Makes the views of `parent` this client's. It takes over the parent's serial and the numbers of
  // its cells, so that a forked child writes to no view, which would copy their pages. False, and
  // nothing is changed, if this client has used cells or has too few.
  // REQUIRES: `parent` is of the same daemon, and holds the pins; no other thread uses this client.
  bool inherit(const LocalReader& parent, std::span<const obj_view> views) {
    uint32_t count = 0;
    for (const obj_view& view : views) {
      if (const auto cell = parent.cell_of(view)) count = std::max(count, *cell + 1);
    }
    if (!pins_.take_first(count)) return false;
    client_serial_ = parent.client_serial_;
    for (const obj_view& view : views) {
      if (const auto cell = parent.cell_of(view)) {
        // Release; objd reads the cell after a request that this client sends later.
        cells_[*cell].store(view.private_[0], std::memory_order_release);
      }
    }
    for (uint32_t cell = 0; cell < count; cell++) {
      if (pin_word(cell) == 0) pins_.give(cell);
    }
    return true;
  }

  // Clears the pin and empties the view. False, and nothing is changed, if the view is not one that
  // this client holds.
  bool release(obj_view& view) {
    const auto cell = static_cast<uint32_t>(view.private_[1]) - 1;
    if (view.private_[1] >> 32 != client_serial_ || cell >= cells_.size()) return false;
    if (cells_[cell].load(std::memory_order_relaxed) != view.private_[0]) return false;
    view = obj_view{};
    put_back(cell);
    return true;
  }

  // Clears a cell that this client holds and gives it back to the pool.
  void put_back(uint32_t cell) {
    // Release: our reads of the bytes stay before it.
    cells_[cell].store(0, std::memory_order_release);
    pins_.give(cell);
    doorbell_.ring_if_releases_wanted();
  }

  uint32_t client_serial() const { return client_serial_; }

  // REQUIRES: cell < number of cells.
  uint64_t pin_word(uint32_t cell) const { return cells_[cell].load(std::memory_order_acquire); }

 private:
  // Nothing for an empty view, another client's, or a copy from the fallback file.
  std::optional<uint32_t> cell_of(const obj_view& view) const {
    const auto cell = static_cast<uint32_t>(view.private_[1]) - 1;
    if (view.private_[1] >> 32 != client_serial_ || cell >= cells_.size()) return std::nullopt;
    return cell;
  }

  void fill(obj_view& view, uint32_t cell, uint64_t word, uint64_t offset, uint64_t data_bytes,
            uint32_t metadata_bytes) const {
    view.data = arena_ + offset;
    view.metadata = arena_ + offset + metadata_offset(data_bytes);
    view.data_bytes = data_bytes;
    view.metadata_bytes = metadata_bytes;
    view.private_[0] = word;
    view.private_[1] = uint64_t{client_serial_} << 32 | (uint64_t{cell} + 1);
  }

  // Fixed after construction, but for inherit().
  TableView table_;
  const std::byte* arena_;
  ExtentBounds bounds_;
  std::span<PinCell> cells_;
  PinPool& pins_;
  Doorbell doorbell_;
  uint32_t client_serial_;
  TouchLog touches_;
};

}  // namespace obj::client
