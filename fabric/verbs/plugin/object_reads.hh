// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/object_reads.hh -- the READs that find, fetch and check the objects of one
// call at one holder. See "Over verbs" in docs/internals/direct.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "fabric/direct/channel.hh"
#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/plugin/client_queue.hh"
#include "fabric/verbs/plugin/read_targets.hh"
#include "fabric/verbs/plugin/use_outbox.hh"
#include "store/shared/read_rule.hh"

namespace obj::verbs {

// A window of objects is under way, each at a stage of its own. All that the holder's memory says
// is input. The bytes of a hit are proven as in "The check" in docs/internals/verbs.md.
//
// Lifetime: the parts must outlive it.  Threads: one at a time.
class ObjectReads {
  static constexpr size_t kWindow = 128;
  // Where the READs of one object bring the holder's table.
  struct Cell {
    SlotLine line;
    uint64_t mark;
    uint32_t link;  // slot + 1 of the first in the chain; 0: it is empty
  };

 public:
  static constexpr size_t kCellsBytes = kWindow * sizeof(Cell);

  struct Parts {
    ClientQueue& queue;
    ReadTargets& targets;
    UseOutbox& uses;
    const PinnedMemory& cells;  // kCellsBytes
  };
  ObjectReads(const Parts& parts, ClientAnswer holder);
  // Whether the holder's table lies in its memory. All other calls REQUIRE that.
  [[nodiscard]] bool is_sound() const;

  void begin(std::span<direct::Read> reads);
  // Takes what the completed READs have brought, and adds those that can follow to the queue.
  void step(direct::CallClock& clock);
  // Adds the leases that are due to the uses. False: there are none.
  bool renew_leases(uint64_t now_ns);
  [[nodiscard]] bool is_over() const { return waiting_.empty() && retired_ == admitted_; }
  [[nodiscard]] size_t object_count() const { return admitted_; }

 private:
  // In their order. An object waits for a READ in those that end in "Asked". The search goes back
  // from kSlotAsked to kSlot at a collision, and a remembered location begins at kSlot or kData.
  enum class Stage : uint8_t {
    kLink,
    kLinkAsked,
    kSlot,
    kSlotAsked,
    kMark,
    kData,
    kDataAsked,
    kCheckAsked,
    kHit,
    kMiss
  };
  struct Location {
    SlotLine line{};
    uint64_t mark = kMarkUnknown;
    uint64_t until_ns = 0;  // for which it is remembered
    uint32_t slot = 0;
  };
  struct Object {
    std::span<direct::Read> reads;
    std::span<direct::Read> unasked;  // of those, with `asked_bytes` of the first
    uint64_t asked_bytes = 0;
    Location location{};
    Cell* cell = nullptr;
    uint64_t last_work = 0;
    uint64_t mark_work = 0;  // 0: the mark is not under way
    uint64_t lease_ns = 0;   // when the next one is due
    AskKind kind = AskKind::kById;
    Stage stage = Stage::kLink;
    uint8_t chain_steps = 0;

    [[nodiscard]] const ObjectId& id() const { return reads.front().ask.id; }
  };

  void admit(uint64_t now_ns);
  void take(Object& object);
  void follow(Object& object, uint32_t link);
  void take_check(Object& object);
  void conclude(Object& object, bool is_hit);
  void ask(Object& object, direct::CallClock& clock);
  void ask_data(Object& object, direct::CallClock& clock);
  void ask_slot(Object& object, Stage next, bool is_fenced = false);

  template <class Word>
  ReadTarget target_of(Word& word) const {
    return {std::as_writable_bytes(std::span(&word, 1)), parts_.cells.region->lkey};
  }
  [[nodiscard]] bool allows(const Object& object, const SlotLine& line) const;
  static direct::Head head_of(const Location& location, const direct::Ask& ask);
  Location& known(const ObjectId& id);
  Object& at(size_t number) { return window_[number % kWindow]; }

  const Parts parts_;
  const ClientAnswer holder_;
  const uint32_t slot_count_;
  const uint32_t bucket_count_;
  const uint64_t heads_offset_;
  const uint64_t slots_offset_;
  const uint64_t hash_seed_;
  std::vector<Location> known_ = std::vector<Location>(1024);  // by the hash of the id

  std::span<direct::Read> waiting_;  // for a place in the window
  std::array<Object, kWindow> window_{};
  size_t admitted_ = 0;
  size_t retired_ = 0;
};

}  // namespace obj::verbs
