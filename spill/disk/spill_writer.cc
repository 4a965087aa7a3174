// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/spill_writer.hh"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "spill/block_sums.hh"
#include "spill/checksum.hh"

namespace obj {
namespace {

// A record of 1 MiB is three writes, its head, its block sums and its body: so 20 MiB are on their
// way at least, and the disk has work while the next ones are prepared.
constexpr uint32_t kWriteDepth = 60;
// Bounds the retries of a record that keeps failing while others succeed.
constexpr uint8_t kRecordRetriesMax = 8;
// A run of free blocks shorter than this is left to those who need no more.
constexpr uint64_t kCompressedLeast = 256;
constexpr uint64_t kPackedLeast = uint64_t{128} << 10;

RecordHeader header_of(const IndexEntry& entry, uint64_t segment, uint64_t stored_bytes) {
  RecordHeader header{};
  std::ranges::copy(RecordHeader::kMagic, header.magic);
  header.version = RecordHeader::kVersion;
  header.codec = entry.codec;
  header.layout = entry.layout;
  header.copy = entry.copy;
  header.sequence = entry.sequence;
  header.id = entry.id;
  header.origin = entry.origin;
  header.metadata_bytes = entry.metadata_bytes;
  header.data_bytes = entry.data_bytes;
  header.payload_bytes = entry.payload_bytes();
  header.stored_bytes = stored_bytes;
  header.segment = segment;
  header.offset = entry.offset();
  return header;
}

}  // namespace

SpillWriter::~SpillWriter() { OBJ_CHECK(groups_in_flight_ == 0); }

void SpillWriter::write(std::span<const WriteOrder> orders) {
  for (const WriteOrder& order : orders) {
    OBJ_CHECK(order.payload.size() < kInPlaceMin ||
              reinterpret_cast<uintptr_t>(order.payload.data()) % kSpillBlock == 0);
    if (options_.copies > 1) pairs_.emplace(order.cookie, Pair{});
    enqueue({order});
  }
}

void SpillWriter::enqueue(const Item& item) {
  const std::span<const std::byte> payload = item.order.payload;
  const bool is_small = payload.size() < kInPlaceMin || is_worth_compressing(payload);
  Queue& queue = queues_[item.avoid];
  (is_small ? queue.small : queue.large).push_back(item);
}

size_t SpillWriter::waiting() const {
  size_t sum = retries_.size();
  for (const auto& [avoided, queue] : queues_) sum += queue.small.size() + queue.large.size();
  return sum;
}

bool SpillWriter::step() {
  for (const Failure& each : std::exchange(failed_, {})) {
    complete(each.cookie, each.copy, std::unexpected(each.error));
  }
  for (const Item& item : std::exchange(retries_, {})) enqueue(item);
  post_pieces();
  // In turns, so that none starves the others.
  for (bool goes_on = true; goes_on;) {
    goes_on = false;
    for (auto& [avoided, queue] : queues_) {
      // The large one first: small ones would cut into the run that was made for it.
      const bool has_large = start_in_place(queue);
      goes_on |= start_packed(queue) || has_large;
    }
    post_pieces();
    for (const auto& directory : directories_) {
      if (directory != nullptr) directory->work().submit_if_worth_it();
    }
  }
  return !failed_.empty() || !retries_.empty();
}

void SpillWriter::cancel_waiting() {
  for (auto& [avoided, queue] : std::exchange(queues_, {})) {
    std::ranges::copy(queue.large, std::back_inserter(queue.small));
    for (const Item& item : queue.small) {
      failed_.push_back(
          {item.order.cookie, item.copy, {ErrorCode::kCancelled, 0, "spill: closing"}});
    }
  }
}

// ---- packed

bool SpillWriter::is_worth_compressing(std::span<const std::byte> payload) const {
  return options_.codec != SpillCodec::kNone && payload.size() >= kCompressedLeast &&
         packed_bytes(payload.size()) <= kFusedBytesMax;
}

bool SpillWriter::start_packed(Queue& queue) {
  if (queue.small.empty()) return false;
  uint64_t total = 0;
  uint32_t records = 0;
  uint32_t slots = 0;
  const Item front = queue.small.front();
  for (const Item& each : queue.small) {
    const uint64_t bytes = packed_bytes(each.order.payload.size());
    if (records == options_.fused_objects_max || total + bytes > kFusedBytesMax) break;
    total += bytes;
    records++;
    slots += slots_for(each.order.copy.attributes);
  }
  const uint64_t first = round_up(packed_bytes(front.order.payload.size()), kSpillBlock);
  const uint64_t most = round_up(total, kSpillBlock);
  Need need{.staged_bytes = most, .most_bytes = most, .slots = slots};
  // The first one fits, however little it is compressed: so each run that is taken is used.
  need.least_bytes = std::min(most, std::max(kPackedLeast, first));
  auto choice = choose(front, need);
  if (!choice) {
    need.least_bytes = need.most_bytes = first;
    need.slots = slots_for(front.order.copy.attributes);
    records = 1;
    choice = choose(front, need);
  }
  if (!choice) {
    const auto why = hopeless(front, need, total / slots);
    if (!why) return false;
    failed_.push_back({front.order.cookie, front.copy, *why});
    queue.small.pop_front();
    return true;
  }
  auto group = std::make_unique<Group>();
  group->store = choice->store;
  group->commit.listener = this;
  group->commit.extent = choice->extent;
  group->staged = choice->staged;
  const auto taken = queue.small.begin() + records;
  group->items.assign(queue.small.begin(), taken);
  queue.small.erase(queue.small.begin(), taken);
  const uint64_t weight = options_.codec == SpillCodec::kNone ? 1 : TierJobs::kSlowWeight;
  const uint64_t index = add(std::move(group));
  jobs_.run(
      need.most_bytes * weight, [this, packing = groups_[index].get()] { pack(*packing); },
      [this, index, reserved = need.slots] { post_packed(index, reserved); });
  return true;
}

// A job. Puts the stored bytes of the group's items into its staging, as many as fit.
void SpillWriter::pack(Group& group) const {
  auto left = group.staged.first(std::min(group.commit.extent.run.size_bytes, group.staged.size()));
  for (size_t i = 0; i < group.items.size(); i++) {
    if (i + 1 < group.items.size()) prefetch(group.items[i + 1].order.payload);
    const auto packed = pack_one(group.items[i].order.payload, left);
    if (!packed) break;
    group.packed.push_back(*packed);
    if (!packed->belongs_in_place) left = left.subspan(packed_bytes(packed->stored_bytes));
  }
}

// Nothing: `left` is too small.
std::optional<SpillWriter::Packed> SpillWriter::pack_one(std::span<const std::byte> payload,
                                                         std::span<std::byte> left) const {
  if (left.size() <= sizeof(RecordHeader)) return std::nullopt;
  const auto room = left.subspan(sizeof(RecordHeader));
  // Only if it saves an eighth, rounded down so that the record is smaller than the raw one.
  const uint64_t most = payload.size() - payload.size() / 8 - kRecordAlign;
  if (is_worth_compressing(payload)) {
    const uint64_t stored_bytes = Compression::of_this_thread().compress(
        options_.codec, payload, room.first(std::min<uint64_t>(most, room.size())));
    if (stored_bytes > 0) {
      return Packed{stored_bytes, options_.codec, single_piece_total(room.first(stored_bytes))};
    }
  }
  if (payload.size() >= kInPlaceMin) {
    return most <= room.size() ? std::optional(Packed{.belongs_in_place = true}) : std::nullopt;
  }
  if (packed_bytes(payload.size()) > left.size()) return std::nullopt;
  // Summed where it lies: then the copy finds it in the cache.
  const uint64_t checksum = single_piece_total(payload);
  std::memcpy(room.data(), payload.data(), payload.size());
  return Packed{payload.size(), SpillCodec::kNone, checksum};
}

// `slots`: of the index, as many as were reserved.
void SpillWriter::post_packed(uint64_t index, uint32_t slots) {
  Group& group = *groups_[index];
  const std::vector<Item> items = std::exchange(group.items, {});
  Queue& queue = queues_[items.front().avoid];
  for (size_t i = items.size(); i > group.packed.size(); i--) queue.small.push_front(items[i - 1]);
  uint64_t used = 0;
  for (size_t i = 0; i < group.packed.size(); i++) {
    const Packed& packed = group.packed[i];
    if (packed.belongs_in_place) {
      queue.large.push_back(items[i]);
      continue;
    }
    add_record(group, items[i], packed, used);
    used += packed_bytes(packed.stored_bytes);
    want_copy(items[i], group.store);
  }
  SpillDirectory& to = *directories_[group.store];
  to.return_slots(group.commit.extent, slots - group.commit.slots());
  if (used == 0) {
    to.staging().give_back(group.staged);
    to.release(group.commit.extent);
    groups_in_flight_--;
    groups_[index].reset();
    return free_groups_.push_back(index);
  }
  const uint64_t whole = round_up(used, kSpillBlock);
  std::memset(group.staged.data() + used, 0, whole - used);
  group.is_posted = true;
  post_write(index, group, group.commit.extent.run.offset, group.staged.data(), whole);
}

// Completes the record that begins `used` bytes into the staging.
void SpillWriter::add_record(Group& group, const Item& item, const Packed& packed, uint64_t used) {
  const SpillExtent& extent = group.commit.extent;
  const uint64_t stored_bytes = packed.stored_bytes;
  const RecordShape shape{RecordLayout::kPacked, packed_bytes(stored_bytes), stored_bytes, 0};
  CommitRecord record =
      record_of(item, shape, *directories_[group.store], extent.run.offset + used);
  record.entry.codec = packed.codec;
  RecordHeader header = header_of(record.entry, extent.segment, stored_bytes);
  header.payload_checksum = packed.checksum;
  seal(header);
  std::byte* const at = group.staged.data() + used;
  std::memcpy(at, &header, sizeof header);
  const uint64_t filled = sizeof header + stored_bytes;
  std::memset(at + filled, 0, shape.head_bytes - filled);
  group.commit.records.push_back(record);
}

CommitRecord SpillWriter::record_of(const Item& item, const RecordShape& shape, SpillDirectory& to,
                                    uint64_t offset) const {
  const WriteOrder& order = item.order;
  CommitRecord record;
  record.entry.copy = item.copy;
  record.cookie = order.cookie;
  record.payload = order.payload;
  record.avoided_store = item.avoid;
  record.failures = item.failures;
  record.entry.layout = shape.layout;
  record.entry.sequence = to.open_sequence();
  record.entry.describe(order.copy, order.payload.size());
  record.attributes = order.copy.attributes;
  record.entry.offset_units = static_cast<uint32_t>(offset / kRecordAlign);
  record.entry.size_units = static_cast<uint32_t>(shape.size_bytes() / kRecordAlign);
  return record;
}

// ---- in place

bool SpillWriter::start_in_place(Queue& queue) {
  if (queue.large.empty()) return false;
  const Item item = queue.large.front();
  const WriteOrder& order = item.order;
  const RecordShape shape = raw_shape(order.payload.size());
  const Need need{.layout = RecordLayout::kInPlace,
                  .staged_bytes = shape.head_bytes,
                  .least_bytes = shape.size_bytes(),
                  .most_bytes = shape.size_bytes(),
                  .slots = slots_for(order.copy.attributes)};
  const auto choice = choose(item, need);
  if (!choice) {
    const auto why = hopeless(item, need, shape.size_bytes() / need.slots);
    if (!why) return false;
    failed_.push_back({order.cookie, item.copy, *why});
    queue.large.pop_front();
    return true;
  }
  queue.large.pop_front();
  want_copy(item, choice->store);
  auto group = std::make_unique<Group>();
  group->store = choice->store;
  group->commit.listener = this;
  group->commit.extent = choice->extent;
  group->commit.records.push_back(
      record_of(item, shape, *directories_[choice->store], choice->extent.run.offset));
  group->staged = choice->staged;
  group->payload = order.payload;
  group->shape = shape;
  group->sums = PieceSums((shape.body_bytes + kPieceBytes - 1) / kPieceBytes + 1);
  if (shape.has_block_sums()) {
    const std::span<std::byte> table = group->table.emplace(shape.table_bytes).bytes();
    std::ranges::fill(table.last(kSpillBlock), std::byte{});
  }
  unposted_.push_back(add(std::move(group)));
  return true;
}

// A piece for each directory in turn, but for those that have enough.
void SpillWriter::post_pieces() {
  for (size_t passed_over = 0; passed_over < unposted_.size();) {
    const uint64_t index = unposted_.front();
    unposted_.pop_front();
    const bool is_full = !has_place(groups_[index]->store);
    if (is_full || post_some(index)) unposted_.push_back(index);
    passed_over = is_full ? passed_over + 1 : 0;
  }
}

// False: that was all of it.
bool SpillWriter::post_some(uint64_t index) {
  Group& group = *groups_[index];
  if (!group.error && group.next_piece * kPieceBytes < group.shape.body_bytes) {
    post_next_piece(index, group);
    if (group.next_piece * kPieceBytes < group.shape.body_bytes) return true;
  }
  group.has_pieces = false;
  end_body(index);
  return false;
}

BlockSums SpillWriter::block_sums_of(const Group& group) {
  const IndexEntry& entry = group.commit.records[0].entry;
  return {entry.what(), group.payload.size(), group.commit.extent.segment, entry.offset()};
}

// Jobs run this for several pieces of a group at once. Each writes only its own sums.
void SpillWriter::sum_piece(Group& group, const BlockSums& sums, uint64_t piece,
                            std::span<const std::byte> bytes) {
  if (!group.table) return group.sums.set(piece, spill_checksum(bytes));
  const auto offset = static_cast<uint64_t>(bytes.data() - group.payload.data());
  std::byte* const entries = group.table->bytes().data() + BlockSums::entry_at(offset);
  group.sums.set(piece, sums.write(bytes, offset, entries));
}

// The disk and the job read the piece side by side.
void SpillWriter::post_next_piece(uint64_t index, Group& group) {
  const uint64_t piece = group.next_piece++;
  const uint64_t at = piece * kPieceBytes;
  const auto bytes = group.payload.subspan(at, std::min(kPieceBytes, group.shape.body_bytes - at));
  post_write(index, group, group.commit.extent.run.offset + group.shape.body_offset() + at,
             bytes.data(), bytes.size());
  group.summing++;
  jobs_.run(
      bytes.size(),
      [&group, sums = block_sums_of(group), piece, bytes] { sum_piece(group, sums, piece, bytes); },
      [this, index] {
        groups_[index]->summing--;
        end_body(index);
      });
}

// The head follows once all pieces are posted and summed.
void SpillWriter::end_body(uint64_t index) {
  Group& group = *groups_[index];
  if (group.has_pieces || group.summing > 0) return;
  group.is_posted = true;
  if (!group.error) {
    post_head(index, group);
  } else if (group.pending == 0) {
    end(index);
  }
}

void SpillWriter::post_head(uint64_t index, Group& group) {
  const auto tail = group.payload.subspan(group.shape.body_bytes);
  sum_piece(group, block_sums_of(group), group.next_piece, tail);
  RecordHeader header =
      header_of(group.commit.records[0].entry, group.commit.extent.segment, group.payload.size());
  header.payload_checksum = group.sums.total();
  seal(header);
  std::memset(group.staged.data(), 0, group.staged.size());
  std::memcpy(group.staged.data(), &header, sizeof header);
  std::memcpy(group.staged.data() + sizeof header, tail.data(), tail.size());
  post_write(index, group, group.commit.extent.run.offset, group.staged.data(),
             group.staged.size());
  if (!group.table) return;
  post_write(index, group, group.commit.extent.run.offset + group.shape.head_bytes,
             group.table->bytes().data(), group.shape.table_bytes);
}

// ---- both

// The second copy waits behind those that avoid the same directory.
void SpillWriter::want_copy(const Item& item, uint16_t store) {
  if (options_.copies < 2 || item.copy > 0) return;
  pairs_.at(item.order.cookie).pending++;
  enqueue({item.order, 1, store});
}

void SpillWriter::complete(SpillCookie cookie, uint8_t copy, const Result<SpillPlace>& place) {
  if (options_.copies < 2) return completions_->on_written(cookie, place);
  Pair& pair = pairs_.at(cookie);
  if (place) pair.places[copy] = *place;
  if (!place && copy > 0 && !std::exchange(said_single_, true)) {
    log::warn("spill_single_copy",
              {{"cause", place.error()}, {"then", "objects are spilled with one copy"}});
  }
  if (--pair.pending > 0) {
    if (place) halves_.emplace(*place, &pair.places[copy]);
    return;
  }
  const Pair both = pair;
  for (const auto& each : both.places) {
    if (each) halves_.erase(*each);
  }
  pairs_.erase(cookie);
  if (both.places[0] && both.places[1]) {
    twins_.add(*both.places[0], *both.places[1]);
    said_single_ = false;
  }
  if (both.places[0]) return completions_->on_written(cookie, *both.places[0]);
  if (both.places[1]) return completions_->on_written(cookie, *both.places[1]);
  completions_->on_written(cookie, place);
}

bool SpillWriter::follow(const SpillPlace& from, const SpillPlace& to) {
  auto half = halves_.extract(from);
  if (half.empty()) return false;
  *half.mapped() = to;
  half.key() = to;
  halves_.insert(std::move(half));
  return true;
}

void SpillWriter::tell_delayed(uint16_t store) const {
  const auto tell = [this](const CommitGroup& group) {
    if (group.listener != this) return;  // what is cleaned nobody waits for
    for (const CommitRecord& each : group.records) completions_->on_delayed(each.cookie);
  };
  for (const auto& group : groups_) {
    if (group == nullptr || group->store != store) continue;
    tell(group->commit);
    for (const Item& each : group->items) completions_->on_delayed(each.order.cookie);
  }
  for (const CommitGroup& group : directories_[store]->committing()) tell(group);
}

void SpillWriter::forget(uint16_t store) {
  std::erase_if(halves_, [&](const auto& half) {
    if (half.first.store != store) return false;
    half.second->reset();
    return true;
  });
}

bool SpillWriter::has_place(uint16_t store) const {
  return directories_[store]->work().writes_in_flight() < kWriteDepth;
}

// It may have room, and cannot begin yet.
bool SpillWriter::is_busy(uint16_t store, const Need& need) const {
  const auto is_there = [&](uint64_t index) { return groups_[index]->store == store; };
  const bool has_another =
      need.layout == RecordLayout::kInPlace && std::ranges::any_of(unposted_, is_there);
  return has_another || !has_place(store) || !directories_[store]->staging().has(need.staged_bytes);
}

std::optional<SpillWriter::Choice> SpillWriter::choose(const Item& item, const Need& need) {
  std::vector<uint16_t> order;
  for (size_t i = 0; i < directories_.size(); i++) {
    const auto store = static_cast<uint16_t>((next_store_ + i) % directories_.size());
    if (directories_[store] == nullptr || store == item.avoid || is_busy(store, need)) continue;
    order.push_back(store);
  }
  std::ranges::stable_sort(order, {},
                           [&](uint16_t store) { return directories_[store]->bytes_in_flight(); });
  for (const uint16_t store : order) {
    SpillDirectory& directory = *directories_[store];
    const auto extent =
        directory.reserve(need.layout, need.least_bytes, need.most_bytes, need.slots);
    if (!extent) continue;
    next_store_ = size_t{store} + 1;
    groups_in_flight_++;
    return Choice{store, *extent, directory.staging().take(need.staged_bytes)};
  }
  return std::nullopt;
}

std::optional<Error> SpillWriter::hopeless(const Item& item, const Need& need,
                                           uint64_t record_bytes) {
  Error why{ErrorCode::kSystem, 0, "spill: no directory"};
  bool has_hope = false;
  for (uint16_t store = 0; store < directories_.size(); store++) {
    const auto& directory = directories_[store];
    if (directory == nullptr || store == item.avoid) continue;
    const auto may_soon = [&] {
      return is_busy(store, need) ||
             directory->want_room(need.layout, need.least_bytes, record_bytes) ==
                 SpillDirectory::Hope::kSoon;
    };
    if (directory->is_working() && may_soon()) {
      has_hope = true;
    } else if (directory->is_working()) {
      why = Error{ErrorCode::kLimit, ENOSPC, "spill: the directories are full"};
    } else if (why.code != ErrorCode::kLimit) {
      why = *directory->failure();
    }
  }
  return has_hope ? std::nullopt : std::optional(why);
}

void SpillWriter::post_write(uint64_t index, Group& group, uint64_t offset, const std::byte* memory,
                             uint64_t size_bytes) {
  DiskOrder order{.kind = DiskOrder::Kind::kWrite};
  order.file = directories_[group.store]->file_of(group.commit.extent.segment);
  order.offset = offset;
  order.size_bytes = size_bytes;
  order.memory = const_cast<std::byte*>(memory);  // a write only reads it
  group.pending++;
  directories_[group.store]->work().post(order, *this, index);
}

uint64_t SpillWriter::add(std::unique_ptr<Group> group) {
  if (free_groups_.empty()) {
    groups_.push_back(std::move(group));
    return groups_.size() - 1;
  }
  const uint64_t index = free_groups_.back();
  free_groups_.pop_back();
  groups_[index] = std::move(group);
  return index;
}

void SpillWriter::on_work_done(uint64_t tag, const Result<void>& result) {
  Group& group = *groups_[tag];
  group.pending--;
  if (result) progress_++;
  if (!result && !group.error) group.error = result.error();
  if (group.pending == 0 && group.is_posted) end(tag);
}

void SpillWriter::end(uint64_t index) {
  const std::unique_ptr<Group> group = std::move(groups_[index]);
  free_groups_.push_back(index);
  SpillDirectory& to = *directories_[group->store];
  to.staging().give_back(group->staged);
  if (!group->error) return to.written(std::move(group->commit));
  to.abandon(group->commit, *group->error);
}

// The first of two copies is not retried: it could land beside the second, which then stands in for
// it.
bool SpillWriter::may_retry(uint16_t store, const CommitRecord& record, const Error& error) const {
  return directories_[store]->may_avoid(error) && completions_->is_wanted(record.cookie) &&
         record.failures < kRecordRetriesMax && (options_.copies < 2 || record.entry.copy > 0);
}

void SpillWriter::on_committed(uint16_t store, const CommitGroup& group,
                               const Result<void>& result) {
  groups_in_flight_--;
  for (const CommitRecord& each : group.records) {
    const uint8_t copy = each.entry.copy;
    if (!result && may_retry(store, each, result.error())) {
      retries_.push_back({.order = {each.cookie, each.entry.what(each.attributes), each.payload},
                          .copy = copy,
                          .avoid = each.avoided_store,
                          .failures = static_cast<uint8_t>(each.failures + 1)});
    } else if (!result) {
      failed_.push_back({each.cookie, copy, result.error()});
    } else {
      complete(
          each.cookie, copy,
          SpillPlace{store, group.extent.segment, each.entry.offset(), each.entry.size_bytes()});
    }
  }
}

}  // namespace obj
