// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/object_reads.hh"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "store/shared/table_view.hh"

namespace obj::verbs {
namespace {

using direct::Read;

// A put that the directory hides is read for so long at most. A delete or a replace shows in the
// slot at once.
constexpr uint64_t kLocationNs = 1'000'000'000;
// Chains average one slot. A read in a longer one is left to objd.
constexpr uint8_t kChainStepsMax = 8;
// That fills 400 Gbit/s for 80 us.
constexpr uint64_t kOpenBytesMax = 4 << 20;
// A read above either size is *long*: it sees its slot before its data, and takes a lease at once.
// Any other read takes a lease when it has lasted for kShortNs, since that wakes the holder.
constexpr uint64_t kShortBytesMax = 256 << 10;
constexpr size_t kShortRangesMax = 64;
constexpr uint64_t kShortNs = 2'000'000;

template <class Word>
Word header_word(const ClientAnswer& holder, size_t offset) {
  Word word;
  std::memcpy(&word, holder.header.data() + offset, sizeof word);
  return word;
}

bool is_long(std::span<const Read> reads, uint64_t data_bytes) {
  if (reads.size() > kShortRangesMax) return true;
  uint64_t size_bytes = 0;
  for (const Read& read : reads) size_bytes += std::min(read.ask.size_bytes, data_bytes);
  return size_bytes > kShortBytesMax;
}

}  // namespace

ObjectReads::ObjectReads(const Parts& parts, ClientAnswer holder)
    : parts_(parts),
      holder_(std::move(holder)),
      slot_count_(header_word<uint32_t>(holder_, offsetof(ControlHeader, slot_count))),
      bucket_count_(header_word<uint32_t>(holder_, offsetof(ControlHeader, bucket_count))),
      heads_offset_(header_word<uint64_t>(holder_, offsetof(ControlHeader, heads_offset))),
      slots_offset_(header_word<uint64_t>(holder_, offsetof(ControlHeader, slots_offset))),
      hash_seed_(header_word<uint64_t>(holder_, offsetof(ControlHeader, hash_seed))) {}

bool ObjectReads::is_sound() const {
  const MemoryLayout& table = holder_.memory.table;
  return header_word<uint32_t>(holder_, offsetof(ControlHeader, version)) == kProtocol &&
         std::has_single_bit(bucket_count_) &&
         table.holds(heads_offset_, uint64_t{bucket_count_} * sizeof(uint32_t)) &&
         table.holds(slots_offset_, uint64_t{slot_count_} * kSlotBytes) &&
         holder_.marks.holds(0, uint64_t{slot_count_} * sizeof(uint64_t));
}

void ObjectReads::begin(std::span<Read> reads) {
  waiting_ = reads;
  admitted_ = retired_ = 0;
}

// A fence idles the queue pair. So a check follows the completion of its data, and only the last
// ones of a call go out with their data, behind one fence.
void ObjectReads::step(direct::CallClock& clock) {
  for (size_t i = retired_; i < admitted_; i++) take(at(i));
  for (; retired_ < admitted_ && at(retired_).stage >= Stage::kHit; retired_++) {
    const Location& location = at(retired_).location;
    if (at(retired_).stage == Stage::kHit)
      parts_.uses.add({location.line.generation(), location.slot});
  }
  while (!waiting_.empty() && admitted_ - retired_ < kWindow) admit(clock.now_ns);
  bool may_fence = waiting_.empty() && parts_.queue.path().has_fences;
  for (size_t i = retired_; i < admitted_ && parts_.queue.has_room(); i++) {
    ask(at(i), clock);
    may_fence = may_fence && at(i).stage >= Stage::kDataAsked;
  }
  bool is_first = true;
  for (size_t i = retired_; may_fence && i < admitted_ && parts_.queue.has_room(); i++) {
    if (at(i).stage != Stage::kDataAsked) continue;
    ask_slot(at(i), Stage::kCheckAsked, std::exchange(is_first, false));
  }
}

bool ObjectReads::renew_leases(uint64_t now_ns) {
  bool has_any = false;
  for (size_t i = retired_; i < admitted_; i++) {
    Object& object = at(i);
    const bool is_reading = object.stage >= Stage::kMark && object.stage < Stage::kHit;
    if (!is_reading || now_ns < object.lease_ns) continue;
    object.lease_ns = now_ns + direct::kRenewLeaseNs;
    parts_.uses.add({object.location.line.generation(), object.location.slot, kWantsLease});
    has_any = true;
  }
  return has_any;
}

void ObjectReads::admit(uint64_t now_ns) {
  const direct::Ask& first = waiting_.front().ask;
  size_t count = 1;
  while (count < waiting_.size() && waiting_[count].ask.id == first.id) count++;
  Object& object = at(admitted_);
  object = {.reads = waiting_.first(count),
            .unasked = waiting_.first(count),
            .location = known(first.id),
            .cell = reinterpret_cast<Cell*>(parts_.cells.bytes.data()) + admitted_ % kWindow,
            .lease_ns = now_ns + kShortNs,
            .kind = (first.flags & direct::kByTicket) != 0 ? AskKind::kByTicket : AskKind::kById};
  admitted_++;
  waiting_ = waiting_.subspan(count);
  Location& location = object.location;
  if (location.line.id == first.id && now_ns < location.until_ns) {
    object.stage = is_long(object.reads, location.line.data_bytes) ? Stage::kSlot : Stage::kData;
  }
  if (object.stage != Stage::kData) location.until_ns = now_ns + kLocationNs;
}

// ---- what has arrived ---------------------------------------------------------------------------

void ObjectReads::take(Object& object) {
  const uint64_t completed = parts_.queue.completed();
  const Cell& cell = *object.cell;
  Location& location = object.location;
  if (object.mark_work != 0 && object.mark_work <= completed) {
    object.mark_work = 0;
    location.mark = cell.mark;
    if (allows(object, location.line)) {
      object.kind = AskKind::kBegun;
      object.reads.front().head = head_of(location, object.reads.front().ask);
    } else {
      object.unasked = {};
    }
  }
  if (object.last_work > completed) return;
  if (object.stage == Stage::kLinkAsked) return follow(object, cell.link);
  if (object.stage == Stage::kCheckAsked) return take_check(object);
  if (object.stage != Stage::kSlotAsked) return;
  // The mark is judged later. Read with the slot, it might be that of an earlier generation.
  if (!may_read(cell.line, {AskKind::kByTicket, object.id()}, holder_.memory.arena.size_bytes)) {
    return follow(object, cell.line.next);
  }
  location.line = cell.line;
  object.stage = Stage::kMark;
  if (is_long(object.reads, location.line.data_bytes)) object.lease_ns = 0;
}

// The end of a chain, 0, wraps to no slot.
void ObjectReads::follow(Object& object, uint32_t link) {
  object.location.slot = link - 1;
  object.stage = Stage::kSlot;
  if (link - 1 >= slot_count_ || object.chain_steps++ == kChainStepsMax) conclude(object, false);
}

void ObjectReads::take_check(Object& object) {
  const SlotLine& before = object.location.line;
  const SlotLine& after = object.cell->line;
  conclude(object, allows(object, after) && after.offset == before.offset &&
                       after.data_bytes == before.data_bytes);
}

void ObjectReads::conclude(Object& object, bool is_hit) {
  object.stage = is_hit ? Stage::kHit : Stage::kMiss;
  for (Read& read : object.reads) {
    read.head = is_hit ? head_of(object.location, read.ask) : direct::Head{};
    read.is_done = true;
  }
  object.kind = AskKind::kById;
  known(object.id()) = is_hit && allows(object, object.cell->line) ? object.location : Location{};
}

bool ObjectReads::allows(const Object& object, const SlotLine& line) const {
  return may_read(line, {object.kind, object.id(), object.location.line.generation()},
                  holder_.memory.arena.size_bytes, object.location.mark);
}

direct::Head ObjectReads::head_of(const Location& location, const direct::Ask& ask) {
  return {.size_bytes = direct::extent_of(ask, location.line.data_bytes).size_bytes,
          .data_bytes = location.line.data_bytes,
          .version = shown_version(location.mark),
          .generation = location.line.generation(),
          .slot = location.slot,
          .metadata_bytes = location.line.origin};
}

ObjectReads::Location& ObjectReads::known(const ObjectId& id) {
  return known_[inline_hash(id, hash_seed_) & (known_.size() - 1)];
}

// ---- the next READs -----------------------------------------------------------------------------

// REQUIRES: the queue has room.
void ObjectReads::ask(Object& object, direct::CallClock& clock) {
  ClientQueue& queue = parts_.queue;
  if (object.stage == Stage::kSlot) return ask_slot(object, Stage::kSlotAsked);
  if (object.stage == Stage::kLink) {
    const uint64_t bucket = inline_hash(object.id(), hash_seed_) & (bucket_count_ - 1);
    object.last_work = queue.add(holder_.memory.table, heads_offset_ + bucket * sizeof(uint32_t),
                                 target_of(object.cell->link));
    object.stage = Stage::kLinkAsked;
  }
  if (object.stage == Stage::kMark) {
    object.last_work = object.mark_work = queue.add(
        holder_.marks, object.location.slot * sizeof(uint64_t), target_of(object.cell->mark));
    object.stage = Stage::kData;
  }
  if (object.stage == Stage::kData) ask_data(object, clock);
  if (object.stage == Stage::kDataAsked && object.last_work <= queue.completed()) {
    ask_slot(object, Stage::kCheckAsked);
  }
}

void ObjectReads::ask_data(Object& object, direct::CallClock& clock) {
  ClientQueue& queue = parts_.queue;
  const MemoryLayout& arena = holder_.memory.arena;
  const SlotLine& line = object.location.line;
  uint64_t& done = object.asked_bytes;
  for (; !object.unasked.empty(); object.unasked = object.unasked.subspan(1), done = 0) {
    const Read& read = object.unasked.front();
    const direct::Extent extent = direct::extent_of(read.ask, line.data_bytes);
    while (done < extent.size_bytes) {
      if (!queue.has_room() || queue.open_bytes() >= kOpenBytesMax) return;
      const uint64_t offset = line.offset + extent.offset + done;
      const uint64_t size_bytes =
          std::min(extent.size_bytes - done, arena.piece_bytes - offset % arena.piece_bytes);
      const ReadTarget target = parts_.targets.place(read, {read.destination + done, size_bytes},
                                                     queue.added() + 1, clock);
      if (target.bytes.empty()) return;
      object.last_work = queue.add(arena, offset, target);
      done += target.bytes.size();
    }
  }
  object.stage = Stage::kDataAsked;
}

void ObjectReads::ask_slot(Object& object, Stage next, bool is_fenced) {
  const uint64_t offset = slots_offset_ + uint64_t{object.location.slot} * kSlotBytes;
  object.last_work =
      parts_.queue.add(holder_.memory.table, offset, target_of(object.cell->line), is_fenced);
  object.stage = next;
}

}  // namespace obj::verbs
