// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/cleaner.hh"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "spill/segment_format.hh"

namespace obj {
namespace {

// Read at once, and a sixteenth of the staging.
constexpr uint64_t kRunBytes = uint64_t{1} << 20;
// A move copies the names of its records, and holds their entries twice until it is durable.
constexpr uint32_t kRunSlots = 4096;
// Larger ones, which are compressed, waste less than a tenth of their blocks.
constexpr uint64_t kRecordBytesMax = kInPlaceMin;
// 64 MiB a second are read, and less is written: a twentieth of what a disk of today can do.
constexpr uint64_t kRunNs = 1'000'000'000 / 64;
constexpr uint64_t kLookNs = 100'000'000;
constexpr uint64_t kNoRoomNs = 20'000'000;
constexpr uint64_t kDeadLeast = uint64_t{64} << 10;
// Runs that are not worth it cost a look at the index only.
constexpr int kRunsATurn = 16;

// Of the posted work's tag.
constexpr uint64_t kRead = 0;
constexpr uint64_t kWrite = 1;

uint64_t packed_size(std::span<const IndexEntry> records) {
  uint64_t sum = 0;
  for (const IndexEntry& each : records) sum += each.size_bytes();
  return round_up(sum, kSpillBlock);
}

uint64_t touched_bytes(std::span<const IndexEntry> records) {
  uint64_t blocks = 0;
  uint64_t next = 0;
  for (const IndexEntry& each : records) {
    const uint64_t first = std::max(next, each.offset() / kSpillBlock);
    next = round_up(each.offset() + each.size_bytes(), kSpillBlock) / kSpillBlock;
    blocks += next - first;
  }
  return blocks * kSpillBlock;
}

// The first ones that have room in so many bytes.
size_t count_fitting(std::span<const IndexEntry> records, uint64_t room_bytes) {
  size_t count = 0;
  while (count < records.size() && records[count].size_bytes() <= room_bytes) {
    room_bytes -= records[count++].size_bytes();
  }
  return count;
}

}  // namespace

Cleaner::~Cleaner() { OBJ_CHECK(is_idle()); }

void Cleaner::step(uint64_t now_ns) {
  const bool is_writer_waiting = directory_.take_writer_waiting();
  if (is_look_wanted_ && directory_.are_removals_synced()) {
    is_look_wanted_ = false;
    if (!sweep_) next_ns_ = 0;
  }
  if (due_ns() > now_ns) return;
  next_ns_ = now_ns + kRunNs;
  if (is_writer_waiting) return;
  if (!sweep_ && !begin_sweep()) {
    next_ns_ = now_ns + kLookNs;
    return;
  }
  for (int runs = 0; runs < kRunsATurn && sweep_; runs++) {
    if (!continue_sweep()) return;
  }
}

uint64_t Cleaner::due_ns() const {
  if (is_stopped_ || move_) return kForeverNs;
  const bool is_due = sweep_ || directory_.counts().records_removed != removals_seen_;
  return is_due ? next_ns_ : kForeverNs;
}

// Of the deadest segment that is worth it.
bool Cleaner::begin_sweep() {
  removals_seen_ = directory_.counts().records_removed;
  // Other nodes know the places of records in a shared one.
  if (!directory_.is_working() || directory_.mark() != 0) return false;
  std::erase_if(swept_, [this](const auto& each) {
    return directory_.segments().find(each.first) == nullptr;
  });
  uint64_t most_bytes = 0;
  for (const auto& [number, segment] : directory_.segments()) {
    const uint64_t dead_bytes = segment.ledger().dead_bytes;
    if (dead_bytes <= most_bytes || !is_worth_sweeping(segment)) continue;
    most_bytes = dead_bytes;
    sweep_ = Sweep{number, segment.shape().records_begin()};
  }
  if (!sweep_) return false;
  directory_.set_being_cleaned(true);
  swept_[sweep_->segment] = directory_.segments().find(sweep_->segment)->removed_bytes();
  return true;
}

void Cleaner::end_sweep() {
  directory_.set_being_cleaned(false);
  sweep_.reset();
}

void Cleaner::stop() {
  is_stopped_ = true;
  if (sweep_) end_sweep();
}

void Cleaner::sync_removals() {
  if (!move_) return;
  move_->is_awaited = !std::ranges::all_of(
      move_->records, [this](const IndexEntry& each) { return is_there(*move_, each); });
}

bool Cleaner::is_wasteful(uint64_t dead_bytes, uint64_t live_bytes) {
  return dead_bytes >= std::max(kDeadLeast, live_bytes / 4);
}

bool Cleaner::is_worth_sweeping(const Segment& segment) const {
  const SpillLedger ledger = segment.ledger();
  if (!is_wasteful(ledger.dead_bytes, ledger.live_bytes)) return false;
  const auto last = swept_.find(segment.number());
  return last == swept_.end() || last->second != segment.removed_bytes();
}

// One run further. False: that is all for this turn.
bool Cleaner::continue_sweep() {
  const uint64_t offset = sweep_->offset;
  // Null if it ran empty and was unlinked.
  const Segment* const segment = directory_.segments().find(sweep_->segment);
  if (!directory_.is_working() || segment == nullptr || offset >= segment->shape().segment_bytes) {
    end_sweep();
    return false;
  }
  std::vector<IndexEntry> records = next_run();
  // A quarter at least is to be won: so a record is moved a few times at most while others go.
  const uint64_t taken_bytes = touched_bytes(records);
  if (taken_bytes - taken_bytes / 4 < packed_size(records) || records.size() < 2) return true;
  const auto staged = directory_.staging().take(kRunBytes);
  if (staged.empty()) {
    sweep_->offset = offset;
    return false;
  }
  return begin_move(std::move(records), staged);
}

// The packed records of the next run, which may be none.
std::vector<IndexEntry> Cleaner::next_run() {
  const Segment& segment = *directory_.segments().find(sweep_->segment);
  const uint64_t end = std::min(sweep_->offset + kRunBytes, segment.shape().segment_bytes);
  std::vector<IndexEntry> records = segment.records_in(sweep_->offset, end);
  std::erase_if(records, [](const IndexEntry& each) {
    return each.layout != RecordLayout::kPacked || each.size_bytes() > kRecordBytesMax;
  });
  sweep_->offset = end;
  // One that goes on behind the end, or has too many slots before it, begins the next run.
  uint32_t slots = 0;
  const auto next = std::ranges::find_if(records, [&](const IndexEntry& each) {
    slots += segment.slots_of(each);
    return slots > kRunSlots || each.offset() + each.size_bytes() > end;
  });
  if (next != records.end()) sweep_->offset = next->offset() / kSpillBlock * kSpillBlock;
  records.erase(next, records.end());
  return records;
}

// True: it is not worth it, go on.
bool Cleaner::begin_move(std::vector<IndexEntry> records, std::span<std::byte> staged) {
  const uint64_t begin = records.front().offset() / kSpillBlock * kSpillBlock;
  const auto extent = reserve(records);
  if (!extent) {
    directory_.staging().give_back(staged);
    // What was moved before is free soon.
    next_ns_ += kNoRoomNs;
    sweep_->offset = begin;
    if (!directory_.expect_room()) end_sweep();
    return false;
  }
  const size_t count = count_fitting(records, extent->run.size_bytes);
  if (count < records.size()) {
    sweep_->offset = records[count].offset() / kSpillBlock * kSpillBlock;
    records.resize(count);
  }
  const uint32_t slots = slots_of(records);
  if (touched_bytes(records) <= extent->run.size_bytes) {
    // The next record may begin in the same block.
    sweep_->offset = std::max(sweep_->offset, begin + kSpillBlock);
    directory_.return_slots(*extent, slots);
    directory_.release(*extent);
    directory_.staging().give_back(staged);
    return true;
  }
  move_ = Move{sweep_->segment, begin, std::move(records), staged, slots, {}};
  move_->group.listener = this;
  move_->group.extent = *extent;
  const IndexEntry& last = move_->records.back();
  const uint64_t end = round_up(last.offset() + last.size_bytes(), kSpillBlock);
  // Keeps the file open, even if all its records are removed during the read.
  directory_.pin(move_->segment, last.offset(), last.size_bytes());
  post(kRead, {move_->segment, {begin, end - begin}});
  return false;
}

// For all of them, or for as many as a shorter run of free blocks takes: after many removals there
// may be no longer one, until the first ones were moved.
std::optional<SpillExtent> Cleaner::reserve(std::span<const IndexEntry> records) {
  const uint64_t least = packed_size(records.first(1));
  uint64_t bytes = packed_size(records);
  for (;;) {
    const uint32_t slots = slots_of(records.first(count_fitting(records, bytes)));
    const auto extent = directory_.reserve(RecordLayout::kPacked, bytes, bytes, slots);
    if (extent || bytes == least) return extent;
    bytes = std::max(least, round_up(bytes / 2, kSpillBlock));
  }
}

uint32_t Cleaner::slots_of(std::span<const IndexEntry> records) const {
  const Segment& segment = *directory_.segments().find(sweep_->segment);
  uint32_t slots = 0;
  for (const IndexEntry& each : records) slots += segment.slots_of(each);
  return slots;
}

void Cleaner::post(uint64_t tag, const SpillExtent& extent) {
  DiskOrder order{.kind = tag == kRead ? DiskOrder::Kind::kRead : DiskOrder::Kind::kWrite};
  order.file = directory_.file_of(extent.segment);
  order.offset = extent.run.offset;
  order.size_bytes = extent.run.size_bytes;
  order.memory = move_->staged.data();
  directory_.work().post(order, *this, tag);
}

void Cleaner::on_work_done(uint64_t tag, const Result<void>& result) {
  if (tag == kRead) {
    const IndexEntry& last = move_->records.back();
    directory_.unpin(move_->segment, last.offset(), last.size_bytes());
    return result ? write_anew() : give_up();
  }
  directory_.staging().give_back(move_->staged);
  CommitGroup group = std::move(move_->group);
  result ? directory_.written(std::move(group)) : directory_.abandon(group, result.error());
}

void Cleaner::write_anew() {
  const uint64_t bytes = pack();
  CommitGroup& group = move_->group;
  if (group.records.empty()) return give_up();
  directory_.return_slots(group.extent, move_->slots - group.slots());
  post(kWrite, {group.extent.segment, {group.extent.run.offset, round_up(bytes, kSpillBlock)}});
}

void Cleaner::give_up() {
  const Move move = *std::exchange(move_, std::nullopt);
  directory_.staging().give_back(move.staged);
  directory_.return_slots(move.group.extent, move.slots);
  directory_.release(move.group.extent);
}

// To the front of the staging, where nothing is overwritten that is still to come. What was removed
// meanwhile stays behind, and so does what is damaged: a restore is to say so.
uint64_t Cleaner::pack() {
  std::byte* const staged = move_->staged.data();
  uint64_t used = 0;
  for (size_t i = 0; i < move_->records.size(); i++) {
    const IndexEntry& was = move_->records[i];
    const auto bytes = move_->staged.subspan(was.offset() - move_->begin, was.size_bytes());
    const auto record = check_packed(bytes, expected(move_->segment, was));
    if (!record || !is_there(*move_, was)) continue;
    CommitRecord anew{.cookie = i, .entry = was};
    anew.attributes = directory_.segments().find(move_->segment)->attributes_of(was);
    // A record of format 1 keeps the version that its old sequence gave it.
    anew.entry.describe(was.what(anew.attributes), was.payload_bytes());
    anew.entry.sequence = directory_.open_sequence();
    const uint64_t offset = move_->group.extent.run.offset + used;
    anew.entry.offset_units = static_cast<uint32_t>(offset / kRecordAlign);
    RecordHeader header = record->header;
    header.sequence = anew.entry.sequence;
    header.segment = move_->group.extent.segment;
    header.offset = offset;
    seal(header);
    std::memmove(staged + used, bytes.data(), bytes.size());
    std::memcpy(staged + used, &header, sizeof header);
    used += bytes.size();
    move_->group.records.push_back(anew);
  }
  std::memset(staged + used, 0, round_up(used, kSpillBlock) - used);
  return used;
}

bool Cleaner::is_there(const Move& move, const IndexEntry& was) const {
  const IndexEntry* const now = directory_.find(move.segment, was.offset());
  return now != nullptr && now->sequence == was.sequence;
}

void Cleaner::on_committed(uint16_t, const CommitGroup& group, const Result<void>& result) {
  const Move move = *std::exchange(move_, std::nullopt);
  if (result) finish_move(move, group);
  if (move.is_awaited) directory_.sync_removals();
}

void Cleaner::finish_move(const Move& move, const CommitGroup& group) {
  for (const CommitRecord& each : group.records) {
    const IndexEntry& was = move.records[each.cookie];
    const SpillPlace from{store_, move.segment, was.offset(), was.size_bytes()};
    const SpillPlace to{store_, group.extent.segment, each.entry.offset(), was.size_bytes()};
    // Removed while it was moved: then the new one is not wanted either.
    const bool is_wanted = is_there(move, was);
    if (is_wanted) on_moved_(was.id, from, to);
    const SpillPlace& gone = is_wanted ? from : to;
    directory_.remove(gone.segment, gone.offset);
  }
}

}  // namespace obj
