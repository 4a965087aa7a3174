// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_tier.hh -- storage in memory, as slow and as broken as the test says.
//
// Fault model: nothing completes before complete() is called, then in any order if `random` is set;
// writes fail with write_error, or for want of room; restores fail with restore_error; a damaged
// record is found to be so; a record can be lost. Payloads are copied when the write *completes*,
// and destinations are scribbled over before a restore completes: who reuses them too early shows.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "spill/record_verifier.hh"
#include "spill/spill_tier.hh"

namespace obj {

// What a disk keeps when the process that wrote it is gone.
struct FakeTierDisk {
  struct Record {
    SpillCopy copy;
    std::vector<std::byte> payload;
    bool is_damaged = false;
    uint32_t writer = 0;
    bool has_second_copy = false;  // which is intact, and which only read_ranges() knows
    bool has_block_sums = false;
    bool are_block_sums_damaged = false;
  };
  std::map<uint64_t, Record> records;  // by offset
  // Removed ones that return with the next FakeTier of their writer: see has_lazy_removals.
  std::map<uint64_t, Record> unsynced;
  bool has_lazy_removals = false;  // a removal is durable only after sync_removals() and complete()
  bool frees_room_late = false;    // with that, only then its room is free
  bool is_away = false;            // a FakeTier finds no record until come_back()
  uint64_t next_offset = 0;
  uint64_t capacity_bytes = UINT64_MAX;
  uint32_t mark = 0;  // not 0: other nodes reach it, and call it this

  uint64_t used_bytes() const {
    uint64_t bytes = 0;
    for (const auto& [offset, record] : records) bytes += record.payload.size();
    for (const auto& [offset, record] : unsynced)
      bytes += frees_room_late ? record.payload.size() : 0;
    return bytes;
  }
  // By whom, if several nodes share it.
  std::vector<FoundRecord> found(uint32_t writer = 0) const {
    std::vector<FoundRecord> all;
    for (const auto& [offset, record] : records) {
      if (record.writer != writer) continue;
      all.push_back({record.copy, {0, uint64_t{writer} << 32, offset, record.payload.size()}});
    }
    std::ranges::stable_sort(all, is_newer);  // as the real tiers name them
    return all;
  }
};

class FakeTier : public SpillTier {
 public:
  // `writer`: who this node is to those that share the disk with it.
  explicit FakeTier(FakeTierDisk& disk, uint32_t writer = 0)
      : disk_(disk), writer_(disk.mark != 0 ? writer : 0) {
    std::erase_if(disk_.unsynced, [this](const auto& each) {
      return each.second.writer == writer_ && disk_.records.insert(each).second;
    });
  }
  std::vector<FoundRecord> found() const {
    return disk_.is_away ? std::vector<FoundRecord>() : disk_.found(writer_);
  }
  void come_back() {
    disk_.is_away = false;
    for (const FoundRecord& record : found()) completions_->on_found(record);
  }
  bool are_all_open() const override { return !disk_.is_away; }

  bool is_answering(const SpillPlace& place) const override {
    return place.offset != silent_offset;
  }

  void attach(SpillCompletions& completions) { completions_ = &completions; }

  void write(std::span<const WriteOrder> orders) override {
    write_batches++;
    for (const WriteOrder& order : orders) {
      writes++;
      EXPECT_TRUE(being_written_.insert(key_of(order)).second) << "written twice at once";
      pending_.push_back(order);
    }
  }
  void restore(std::span<const RestoreOrder> orders) override {
    for (const RestoreOrder& order : orders) {
      reads++;
      reading_[order.place.offset]++;
      pending_.push_back(RangeOrder::whole(order));
    }
  }
  void read_ranges(std::span<const RangeOrder> orders) override {
    range_batches++;
    for (const RangeOrder& order : orders) {
      const bool has_sums = has_block_sums(order.place, order.payload_bytes);
      EXPECT_TRUE(is_aligned(order, has_sums ? kSpillBlock : kPieceBytes));
      range_bytes += order.destination.size();
      reads++;
      reading_[order.place.offset]++;
      pending_.push_back(order);
    }
  }
  bool has_block_sums(const SpillPlace& place, uint64_t) const override {
    const auto found = disk_.records.find(place.offset);
    return found != disk_.records.end() && found->second.has_block_sums;
  }
  void remove(const SpillPlace& place) override {
    if (place.segment >> 32 != writer_) return;
    if (disk_.has_lazy_removals && disk_.records.contains(place.offset)) {
      disk_.unsynced.emplace(place.offset, disk_.records.at(place.offset));
    }
    // A restore in flight completes first.
    if (reading_.contains(place.offset)) {
      removed_later_.insert(place.offset);
    } else {
      disk_.records.erase(place.offset);
    }
  }
  bool may_removed_return() const override { return has_bad_index; }
  void sync_removals() override {
    removal_syncs++;
    awaited_.insert(removed_later_.begin(), removed_later_.end());
    for (const auto& [offset, record] : disk_.unsynced) {
      if (record.writer == writer_) awaited_.insert(offset);
    }
  }
  bool are_removals_synced() const override { return awaited_.empty(); }
  void remove_left(const LeftRecord& record) override { left_.push_back(record); }
  // It cannot tell who is dead, and tells of all: the directory believes it of dead ones only.
  void look_for_left() override { is_looking_ = disk_.mark != 0; }
  bool is_looking_for_left() const override { return is_looking_; }
  std::string url(const SpillPlace& place) const override {
    return "file:///fake/0?offset=" + std::to_string(place.offset) +
           "&size=" + std::to_string(place.size);
  }
  Result<SpillPlace> place(std::string_view) const override {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "fake"});
  }
  std::optional<SharedPlace> shared_place(const SpillPlace& place) const override {
    if (disk_.mark == 0) return std::nullopt;
    return SharedPlace{disk_.mark, place.segment, static_cast<uint32_t>(place.offset),
                       static_cast<uint32_t>(place.size)};
  }
  Result<SpillPlace> place(const SharedPlace& shared) const override {
    if (disk_.mark == 0 || shared.store != disk_.mark) {
      return std::unexpected(Error{ErrorCode::kNotFound, 0, "fake"});
    }
    return SpillPlace{0, shared.segment, shared.offset_units, shared.size_units};
  }
  uint64_t room_bytes() const override {
    return disk_.capacity_bytes - std::min(disk_.capacity_bytes, disk_.used_bytes());
  }

  uint64_t write_progress() const override { return write_progress_; }

  std::vector<size_t> choose_victims(uint64_t payload_bytes, const Candidates& all) override {
    searches++;
    return SpillTier::choose_victims(payload_bytes, all);
  }
  uint32_t searches = 0;

  // Puts every record elsewhere. What is being read stays, or is not found where it was.
  void move_records(bool also_those_being_read = false) {
    for (const FoundRecord& was : found()) {
      if (reading_.contains(was.place.offset) && !also_those_being_read) continue;
      SpillPlace to = was.place;
      to.offset = disk_.next_offset++;
      disk_.records[to.offset] = disk_.records.extract(was.place.offset).mapped();
      completions_->on_moved(was.copy.id, was.place, to);
    }
  }
  size_t pending() const { return pending_.size(); }
  // Completes up to `count_max` of what was posted.
  size_t complete(size_t count_max = SIZE_MAX) {
    for (const LeftRecord& record : std::exchange(left_, {})) {
      std::erase_if(disk_.records, [&](const auto& entry) {
        const auto& [offset, kept] = entry;
        return kept.writer == record.place.writer() && kept.copy.id == record.copy.id &&
               kept.copy.origin == record.copy.origin;
      });
      completions_->on_left_removed(record);
    }
    if (!is_slow_to_look && std::exchange(is_looking_, false))
      completions_->on_left_found(others_records());
    size_t done = 0;
    for (; done < count_max && !pending_.empty(); done++) {
      const size_t at = random ? (*random)() % pending_.size() : 0;
      const auto order = pending_[at];
      if (std::holds_alternative<WriteOrder>(order) && !write_error &&
          ++write_progress_ % pieces_of_write != 0) {
        continue;
      }
      pending_.erase(pending_.begin() + static_cast<ptrdiff_t>(at));
      std::visit([this](const auto& each) { finish(each); }, order);
    }
    if (!refuses_removals) finish_removals();
    return done;
  }

  std::optional<uint64_t> silent_offset;  // the server of this record does not answer
  uint64_t pieces_of_write = 1;           // each takes a completion of its own
  std::optional<Error> write_error;
  std::optional<Error> restore_error;
  std::mt19937_64* random = nullptr;
  bool refuses_removals = false;
  bool has_bad_index = false;
  bool is_slow_to_look = false;  // look_for_left() does not end meanwhile
  int removal_syncs = 0;
  int writes = 0;
  int write_batches = 0;
  int reads = 0;
  int range_batches = 0;
  uint64_t range_bytes = 0;

 private:
  std::vector<LeftRecord> others_records() const {
    std::vector<LeftRecord> found;
    for (const auto& [offset, record] : disk_.records) {
      if (record.writer == writer_) continue;
      const SpillPlace place{0, uint64_t{record.writer} << 32, offset, record.payload.size()};
      found.push_back({record.copy, *shared_place(place)});
    }
    return found;
  }
  void finish_removals() {
    std::erase_if(awaited_, [this](uint64_t offset) {
      if (removed_later_.contains(offset)) return false;
      disk_.unsynced.erase(offset);
      return true;
    });
  }
  // A write that was cancelled may still be under way when another copy of its put is written.
  using WriteKey = std::tuple<ObjectId, uint32_t, const std::byte*>;
  static WriteKey key_of(const WriteOrder& order) {
    return {order.copy.id, order.copy.origin, order.payload.data()};
  }
  void finish(const WriteOrder& order) {
    being_written_.erase(key_of(order));
    if (write_error) return completions_->on_written(order.cookie, std::unexpected(*write_error));
    if (order.payload.size() > room_bytes()) {
      return completions_->on_written(order.cookie,
                                      std::unexpected(Error{ErrorCode::kLimit, 28, "fake disk"}));
    }
    const uint64_t offset = disk_.next_offset++;
    disk_.records[offset] = {
        order.copy, {order.payload.begin(), order.payload.end()}, false, writer_};
    completions_->on_written(order.cookie,
                             SpillPlace{0, uint64_t{writer_} << 32, offset, order.payload.size()});
  }
  void finish(const RangeOrder& order) {
    if (--reading_[order.place.offset] == 0) reading_.erase(order.place.offset);
    const Result<void> result = read(order);
    if (!reading_.contains(order.place.offset) && removed_later_.erase(order.place.offset) > 0) {
      disk_.records.erase(order.place.offset);
    }
    completions_->on_restored(order.cookie, result);
  }
  Result<void> read(const RangeOrder& order) {
    std::memset(order.destination.data(), 0xee, order.destination.size());
    if (restore_error) return std::unexpected(*restore_error);
    const auto found = disk_.records.find(order.place.offset);
    if (found == disk_.records.end())
      return std::unexpected(Error{ErrorCode::kNotFound, 0, "fake"});
    EXPECT_EQ(found->second.copy, order.copy);
    EXPECT_EQ(found->second.payload.size(), order.payload_bytes);
    const bool is_damaged =
        found->second.is_damaged && !(order.prefers_second && found->second.has_second_copy);
    const bool is_checked_whole = order.is_whole() && !order.is_exposed;
    if (is_damaged && is_checked_whole)
      return std::unexpected(Error{ErrorCode::kInvalid, 0, "fake"});
    const std::span<const std::byte> payload = found->second.payload;
    std::ranges::copy(payload.subspan(order.offset, order.destination.size()),
                      order.destination.begin());
    if (is_checked_whole) return {};
    if (is_damaged && order.offset == 0) order.destination[7] ^= std::byte{1};
    *order.sums = {};
    if (is_aligned(order) && !order.is_exposed) {
      *order.sums = {pieces_in(payload.size()), order.offset / kPieceBytes,
                     sums_of(order.destination).sums(), std::nullopt};
      if (order.offset == 0) order.sums->record_checksum = sums_of(payload).total();
    }
    if (found->second.has_block_sums) {
      const bool differs =
          (is_damaged && order.offset == 0) || found->second.are_block_sums_damaged;
      order.sums->blocks = differs ? RangeSums::Blocks::kDiffer : RangeSums::Blocks::kIntact;
    }
    return {};
  }
  static PieceSums sums_of(std::span<const std::byte> bytes) {
    PieceSums sums(pieces_in(bytes.size()));
    for (uint64_t at = 0; at < bytes.size(); at += kPieceBytes) {
      const auto piece = bytes.subspan(at, std::min<uint64_t>(kPieceBytes, bytes.size() - at));
      sums.set(at / kPieceBytes, spill_checksum(piece));
    }
    return sums;
  }

  FakeTierDisk& disk_;
  const uint32_t writer_;
  SpillCompletions* completions_ = nullptr;
  std::vector<std::variant<WriteOrder, RangeOrder>> pending_;
  std::vector<LeftRecord> left_;
  bool is_looking_ = false;
  uint64_t write_progress_ = 0;
  std::set<WriteKey> being_written_;
  std::map<uint64_t, int> reading_;
  std::set<uint64_t> removed_later_;
  std::set<uint64_t> awaited_;  // by sync_removals()
};

}  // namespace obj
