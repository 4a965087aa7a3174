// SPDX-License-Identifier: Apache-2.0
// store/object_table.hh -- the one writer of the control segment.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/check.hh"
#include "base/containers/inline_id_hash.hh"
#include "base/object_id.hh"
#include "base/os/mapping.hh"
#include "base/os/memory_file.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "store/object_ref.hh"
#include "store/shared/control_header.hh"
#include "store/shared/pin_cell.hh"
#include "store/shared/slot.hh"
#include "store/shared/table_view.hh"

namespace obj {

struct ObjectTableOptions {
  uint32_t slot_count = 1u << 20;  // 1..ObjectTable::kSlotCountMax
  uint64_t incarnation = 0;
  uint64_t arena_bytes = 0;
  PageSize page_size = PageSize::kSystem;  // falls back to kSystem if huge pages cannot be had
  bool reserve_huge_pages = false;      // raise the kernel's limit of huge pages if it is too low
  bool collapse = false;                // as in PopulateOptions, where the pages are kSystem
  std::optional<uint64_t> hash_seed{};  // nothing: a random one
};

// Where a new object lies and what it is called.
struct NewObject {
  ObjectId id;
  uint64_t offset;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  uint32_t origin = 0;
};

// The storage layout, and who may look at what and when, are described in
// docs/internals/pin_protocol.md. It keeps the slots and the index consistent, and knows nothing of
// memory, pins or eviction.
//
//   add()            Free -> Creating, in the index
//   seal()           Creating -> Sealed
//   begin_eviction() Sealed -> Evicting        cancel_eviction() Evicting -> Sealed
//   begin_move()     Evicting -> Moving, in the next generation        end_move() Moving -> Sealed
//   unlink()         leaves the index, in any state; the slot stays occupied
//   link()           returns to the index
//   release()        Creating or Evicting, and not in the index -> Free
//
// All of them are O(1); a chain of the index never has more than kChainMax slots.
//
// Threads: the reactor thread, destruction included; readers in other threads and processes look on
// through TableView.
class ObjectTable {
 public:
  static constexpr uint32_t kSlotCountMax = 10'000'000;
  // Clients know the hash seed and so can build ids that share a chain; this bounds what that costs
  // us. Readers follow no longer chains either. By chance a chain has more than 12 once in 10^12.
  static constexpr uint32_t kChainMax = 48;

  // In a memfd that nobody else can write, populated. kHuge1G is taken as kHuge2M: the table is not
  // worth a gigabyte. kOutOfMemory, kSystem; kInvalid: slot_count is out of range.
  static Result<ObjectTable> create(const ObjectTableOptions& options);

  // In memory of the caller's, which must outlive the table. For tests and fuzzers.
  // REQUIRES: `segment` has segment_bytes_for(options.slot_count) zeros, 64-byte aligned.
  static ObjectTable over(std::span<std::byte> segment, const ObjectTableOptions& options,
                          uint64_t hash_seed);

  static uint64_t segment_bytes_for(uint32_t slot_count);

  // From now on readers find that the daemon is gone, as when it dies.
  void retire() { lifeline_.reset(); }
  // Makes every slot look unlinked to other nodes, which do not see the lifeline.
  void close_to_readers();

  // A handover (docs/internals/restart.md). From the first call on, clients wait for the successor.
  // After the second no reader can pin or verify any slot, and nothing more may be called.
  void begin_handover();
  void end_handover();

  // For the successor's new table. So many slots count as used, and as free in that generation.
  void begin_adoption(uint32_t slots_used, uint64_t generation);
  // The next add() returns `ref`. REQUIRES: its slot is one of those, and Free.
  void steer(ObjectRef ref);
  void end_adoption();

  ControlHeader& header() { return *header_; }
  const ControlHeader& header() const { return *header_; }
  uint64_t segment_bytes() const { return segment_.size(); }
  std::span<const std::byte> segment() const { return segment_; }
  // For clients: mappings of it can only be read-only.
  const UniqueFd& file() const { return file_; }

  uint32_t slot_count() const { return header_->slot_count; }
  uint32_t free_slots() const {
    return slot_count() - first_unused_ + static_cast<uint32_t>(free_.size());
  }
  // Slots from here on were never used.
  uint32_t first_unused() const { return first_unused_; }

  // What the index has for an id.
  struct Chain {
    std::optional<uint32_t> slot;  // that holds the id, in whatever state
    bool has_room;                 // for add(), if no slot does
  };
  [[gnu::always_inline]] Chain chain_of(const ObjectId& id) const {
    const IdWords wanted = IdWords::of(id);
    uint32_t length = 0;
    for (uint32_t link = heads_[bucket_of(id)].load(kOwn); link != 0; length++) {
      if (id_words(link - 1) == wanted) return {link - 1, false};
      link = slots_[link - 1].next.load(kOwn);
    }
    return {std::nullopt, length < kChainMax};
  }
  [[gnu::always_inline]] std::optional<uint32_t> find(const ObjectId& id) const {
    return chain_of(id).slot;
  }
  // Whether the chain of `id` has room for one more slot.
  bool has_room_for(const ObjectId& id) const;

  // The slot that add() would take now. REQUIRES: free_slots() > 0.
  uint32_t next_free_slot() const { return free_.empty() ? first_unused_ : free_.back(); }
  // REQUIRES: free_slots() > 0; has_room_for(object.id); find(object.id) is empty.
  ObjectRef add(const NewObject& object);
  // How much of a Creating object may be read by those who know how to read a part of one.
  // REQUIRES: Creating or moving; not less than before; <= transfer_bytes().
  void show_ready(uint32_t slot, uint64_t ready_bytes);
  // REQUIRES: Creating. Release, as in add().
  void set_origin(uint32_t slot, uint32_t origin) {
    slots_[slot].origin.store(origin, std::memory_order_release);
  }
  // REQUIRES: the state that the diagram shows; so for the next four.
  void seal(uint32_t slot);
  // Readers may pin the slot until this returns, never after: scan their pins next.
  void begin_eviction(uint32_t slot);
  void cancel_eviction(uint32_t slot);
  void unlink(uint32_t slot);
  // REQUIRES: the slot is not Free; as add() for its id.
  void link(uint32_t slot);
  // The generation moves on: call it before the object's memory is given to anything else.
  void release(uint32_t slot);

  // The object is at `offset` from now on, with no byte ready; show_ready() follows the copy. The
  // generation moves on: call it before the old bytes are overwritten. REQUIRES: Evicting; no other
  // slot is moving.
  void begin_move(uint32_t slot, uint64_t offset, uint32_t origin);
  void end_move();
  std::optional<uint32_t> moving_slot() const { return moving_slot_; }

  // Only readers see kMoving. For the daemon, such a slot is Sealed and can become Evicting.
  // REQUIRES: slot < slot_count().
  SlotState state(uint32_t slot) const {
    const SlotState shown = control_state(control(slot));
    return shown == SlotState::kMoving ? SlotState::kSealed : shown;
  }
  uint64_t generation(uint32_t slot) const { return control_generation(control(slot)); }
  // The table does not know the last three. REQUIRES: the slot is not Free.
  Placement placement(uint32_t slot, CopyRole role = CopyRole::kPrimary, Version version = 0,
                      const AttributesRef& attributes = {}) const {
    const Slot& from = slots_[slot];
    const ControlWord word = control(slot);
    OBJ_CHECK(control_state(word) != SlotState::kFree);
    return {.ref = {slot, control_generation(word)},
            .offset = from.offset.load(kOwn),
            .data_bytes = from.data_bytes.load(kOwn),
            .metadata_bytes = from.metadata_bytes.load(kOwn),
            .id = id_words(slot).id(),
            .role = role,
            .origin = from.origin.load(kOwn),
            .is_moving = moving_slot_ == slot,
            .version = version,
            .attributes = attributes};
  }
  ObjectId id(uint32_t slot) const { return id_words(slot).id(); }
  uint64_t offset(uint32_t slot) const { return slots_[slot].offset.load(kOwn); }
  uint64_t ready_bytes(uint32_t slot) const { return slots_[slot].ready_bytes.load(kOwn); }
  // REQUIRES: the slot is not Free.
  uint64_t transfer_bytes(uint32_t slot) const;

  // One for each slot. unlink() clears a slot's mark.
  std::span<ShownMark> marks() const { return {marks_.get(), slot_count()}; }

  // Hints to the CPU, for callers that go over many slots. REQUIRES: slot < slot_count().
  void prefetch_slot(uint32_t slot) const { __builtin_prefetch(&slots_[slot], 1); }
  void prefetch_chain(const ObjectId& id) const { __builtin_prefetch(&heads_[bucket_of(id)], 1); }
  void prefetch_chain(uint32_t slot) const { __builtin_prefetch(&heads_[bucket_of(slot)], 1); }

  // Aborts if chains, states and the free list contradict one another. O(slots).
  void check_invariants() const;

  // Whether `ref`, which anyone may have made up, names an object that is here in whatever state.
  bool holds(ObjectRef ref) const {
    return ref.slot < first_unused() && state(ref.slot) != SlotState::kFree &&
           generation(ref.slot) == ref.generation;
  }
  // The same, and a lookup of its id finds it.
  bool is_linked(ObjectRef ref) const {
    return holds(ref) && slots_[ref.slot].is_unlinked.load(kOwn) == 0;
  }
  // As find(), but only if the object is sealed.
  [[gnu::always_inline]] std::optional<uint32_t> find_sealed(const ObjectId& id) const {
    const auto slot = find(id);
    if (!slot || state(*slot) != SlotState::kSealed) return std::nullopt;
    return slot;
  }
  uint32_t slots_taken() const { return slot_count() - free_slots(); }
  // Whether `word` is a pin of what is in `slot` now. Any word, any slot.
  bool is_pin_of(uint64_t word, uint32_t slot) const {
    return slot < first_unused() && state(slot) != SlotState::kFree &&
           pin_is_of(word, slot, generation(slot));
  }
  // The object between begin_move() and end_move().
  std::optional<ObjectRef> moving() const {
    const auto slot = moving_slot();
    if (!slot) return std::nullopt;
    return ObjectRef{*slot, generation(*slot)};
  }

 private:
  // What the one writer reads back is what it wrote.
  static constexpr auto kOwn = std::memory_order_relaxed;

  ObjectTable() : file_(-1) {}
  void lay_out(std::span<std::byte> segment, const ObjectTableOptions& options, uint64_t hash_seed);

  ControlWord control(uint32_t slot) const { return slots_[slot].control.load(kOwn); }
  IdWords id_words(uint32_t slot) const {
    return {slots_[slot].id_words[0].load(kOwn), slots_[slot].id_words[1].load(kOwn)};
  }
  uint64_t bucket_of(const ObjectId& id) const {
    return inline_hash(id, header_->hash_seed) & bucket_mask_;
  }
  uint64_t bucket_of(uint32_t slot) const { return bucket_of(id_words(slot).id()); }
  void move(uint32_t slot, SlotState from, SlotState to, std::memory_order order);
  uint32_t take_slot();
  void push_front(uint64_t bucket, uint32_t slot);

  UniqueFd file_;
  Mapping mapping_;

  // Into the segment.
  std::span<std::byte> segment_;
  ControlHeader* header_ = nullptr;
  std::atomic<uint32_t>* heads_ = nullptr;
  Slot* slots_ = nullptr;
  uint64_t bucket_mask_ = 0;

  // Not in the segment, since only objd uses it.
  struct Free {
    void operator()(void* memory) const { std::free(memory); }
  };
  std::unique_ptr<ShownMark, Free> marks_;

  // Slots in use before and free now, the last one freed on top: its cache lines are warm. Slots
  // that were never used are not listed, so that a start needs no pass over them.
  std::vector<uint32_t> free_;
  uint32_t first_unused_ = 0;
  std::optional<uint32_t> moving_slot_;

  Lifeline::Hold lifeline_;
  bool is_closed_to_readers_ = false;
};

}  // namespace obj
