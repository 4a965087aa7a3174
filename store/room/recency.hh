// SPDX-License-Identifier: Apache-2.0
// store/room/recency.hh -- the evictable objects, from the coldest to the warmest.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "store/object_entry.hh"

namespace obj {

// Each tier is a list by the time of the last use, and the tiers of a worth follow each other. See
// "The order of eviction" in docs/internals/memory.md.
//
// ObjectEntry::used_at is a *stamp*: the time of set_time() plus a constant, raised where necessary
// so that each use has a later stamp than the one before.
class Recency {
 public:
  // REQUIRES: now_ns < 2^61.
  void set_time(uint64_t now_ns) { now_ = std::max(now_, kOrigin + now_ns); }
  uint64_t now() const { return now_; }
  // The stamp of a use that happens now, and of one that happened `age_ns` ago.
  uint64_t next_stamp() { return ++now_; }
  // The same for the first use of a batch. The stamps just below it are free for the later uses.
  uint64_t begin_batch() { return now_ += kBatchStamps; }
  uint64_t stamp_of_age(uint64_t age_ns) const { return now_ - std::min(age_ns, kAgeMaxNs); }
  uint64_t age_ns(const ObjectEntry& entry) const {
    return std::min(now_ - entry.used_at, kAgeMaxNs);
  }
  // Says which of any two objects leaves first. Above 0 and below UINT64_MAX.
  static uint64_t rank(const ObjectEntry& entry) {
    return uint64_t{index(entry.tier())} << kStampBits | entry.used_at;
  }

  void add_warmest(ObjectEntry& entry) {
    Order& order = order_of(entry);
    entry.used_at = next_stamp();
    order.entries.push_back(entry);
    order.bytes += entry.size_bytes;
    count_step(order, entry);
  }
  // Adds it where its used_at belongs, before others with that stamp. O(log n).
  void add_by_stamp(ObjectEntry& entry);
  void remove(ObjectEntry& entry) {
    Order& order = order_of(entry);
    if (entry.is_mark) [[unlikely]]
      unmark(order, entry);
    order.entries.erase(order.entries.iterator_to(entry));
    order.bytes -= entry.size_bytes;
  }
  // Makes it the warmest of its tier. REQUIRES: it is here.
  void touch(ObjectEntry& entry) {
    Order& order = order_of(entry);
    if (entry.is_mark) [[unlikely]]
      unmark(order, entry);
    entry.used_at = next_stamp();
    order.entries.splice(order.entries.end(), order.entries, order.entries.iterator_to(entry));
    count_step(order, entry);
  }
  // Makes it the coldest of its tier. REQUIRES: it is here.
  void make_coldest(ObjectEntry& entry);
  // Gives a sealed object that stamp, and the place in the order that goes with it.
  void set_used_at(ObjectEntry& entry, uint64_t stamp) {
    const bool is_listed = entry.place == Place::kEvictable;
    if (is_listed) remove(entry);
    entry.used_at = stamp;
    if (is_listed) add_by_stamp(entry);
  }
  // Whether it is here. REQUIRES: entry.place is kEvictable.
  static bool contains(const ObjectEntry& entry) { return entry.place_hook.is_linked(); }

  // Null if there is none. REQUIRES of next_warmer(): `entry` is here.
  ObjectEntry* coldest(Tier tier) {
    PlaceList& entries = orders_[index(tier)].entries;
    return entries.empty() ? nullptr : &entries.front();
  }
  ObjectEntry* coldest(Worth worth) {
    ObjectEntry* const entry = coldest(first_tier(worth));
    return entry == nullptr && worth == Worth::kClean ? coldest(Tier::kClean) : entry;
  }
  // Of the same worth.
  ObjectEntry* next_warmer(ObjectEntry& entry) {
    PlaceList& entries = order_of(entry).entries;
    const auto next = std::next(entries.iterator_to(entry));
    if (next != entries.end()) return &*next;
    return entry.tier() == Tier::kNewCopy ? coldest(Tier::kClean) : nullptr;
  }

  size_t size(Worth worth) const {
    const size_t first = entries(first_tier(worth)).size();
    return worth == Worth::kClean ? first + entries(Tier::kClean).size() : first;
  }
  uint64_t bytes(Worth worth) const {
    const uint64_t first = bytes(first_tier(worth));
    return worth == Worth::kClean ? first + bytes(Tier::kClean) : first;
  }
  uint64_t bytes(Tier tier) const { return orders_[index(tier)].bytes; }
  const PlaceList& entries(Tier tier) const { return orders_[index(tier)].entries; }

  // An evictable object counts in unread_bytes() while a reader is expected for it.
  void expect_reader(ObjectEntry& entry) {
    if (!entry.is_unread) unread_bytes_ += entry.size_bytes;
    entry.is_unread = true;
  }
  // REQUIRES: entry.is_unread.
  void forget_reader(ObjectEntry& entry) {
    entry.is_unread = false;
    unread_bytes_ -= entry.size_bytes;
  }
  uint64_t unread_bytes() const { return unread_bytes_; }

  // Aborts if a list is out of order, or its bytes or marks are wrong.
  void check_invariants() const;

 private:
  // A list, and a tree of a few of its entries, the *marks*, from which add_by_stamp() walks.
  struct Order {
    PlaceList entries;
    uint64_t bytes = 0;
    uint32_t steps = 0;  // uses so far
    std::set<std::pair<uint64_t, ObjectEntry*>> marks;
  };

  static constexpr uint32_t kStampBits = 62;
  static constexpr uint64_t kOrigin = uint64_t{1} << 60;
  static constexpr uint64_t kAgeMaxNs = kOrigin / 4;  // nine years
  static constexpr uint64_t kBatchStamps = 1024;      // a microsecond
  // A mark costs about 300 instructions, so a use pays about one.
  static constexpr uint32_t kUsesAMark = 256;

  static constexpr size_t index(Tier tier) { return static_cast<size_t>(tier); }
  static constexpr Tier first_tier(Worth worth) {
    if (worth == Worth::kBeingSpilled) return Tier::kBeingSpilled;
    return worth == Worth::kClean ? Tier::kNewCopy : Tier::kOnlyCopy;
  }
  Order& order_of(const ObjectEntry& entry) { return orders_[index(entry.tier())]; }
  static void count_step(Order& order, ObjectEntry& entry) {
    if (++order.steps % kUsesAMark == 0) [[unlikely]]
      mark(order, entry);
  }
  static void mark(Order& order, ObjectEntry& entry);
  static void unmark(Order& order, ObjectEntry& entry);

  std::array<Order, kTiers> orders_;
  uint64_t unread_bytes_ = 0;
  uint64_t now_ = kOrigin;
  uint64_t coldest_stamp_ = kOrigin / 2;  // older than any age
};

// Remembers which copies of other nodes' objects were evicted a short time ago.
//
// Its time is the number of bytes that the store has allocated. An entry replaces an older one at
// the same place, which costs that object one more pull.
class EvictedCopies {
 public:
  void add(const ObjectId& id, uint64_t allocated_bytes) {
    entries_.resize(kEntries);
    const uint64_t digest = hash(id, 0);
    entries_[digest % kEntries] = {.digest = digest, .allocated_bytes = allocated_bytes};
  }
  // Whether the copy was evicted after the store had allocated so many bytes.
  [[nodiscard]] bool has_since(const ObjectId& id, uint64_t allocated_bytes) const {
    if (entries_.empty()) return false;
    const uint64_t digest = hash(id, 0);
    const Entry& entry = entries_[digest % kEntries];
    return entry.digest == digest && entry.allocated_bytes > allocated_bytes;
  }

 private:
  static constexpr size_t kEntries = 16384;  // 256 KiB

  struct Entry {
    uint64_t digest = 0;
    uint64_t allocated_bytes = 0;
  };

  std::vector<Entry> entries_;
};

}  // namespace obj
