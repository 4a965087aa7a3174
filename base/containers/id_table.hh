// SPDX-License-Identifier: Apache-2.0
// base/containers/id_table.hh -- finds records by their id, through links that the records contain.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"

namespace obj {

template <class T>
struct IdLink {
  T* next = nullptr;
  T** points_here = nullptr;  // the bucket, or the `next` of the record before
};

// A chained hash table for the objects in flight. An insert or erase takes a quarter of FlatMap's
// instructions, and an erase does not hash. T has the members `Id id` and `IdLink<T> link`.
//
// Lifetime: it owns no record. A record stays in place while it is in the table.
// Limits:   it keeps its largest number of buckets.
template <class T, class Id = ObjectId, class Hash = SeededIdHash>
class IdTable {
 public:
  explicit IdTable(Hash hash) : hash_(hash), buckets_(kBucketsMin) {}
  IdTable(const IdTable&) = delete;
  IdTable& operator=(const IdTable&) = delete;

  T* find(const Id& id) const {
    return size_ == 0 ? nullptr : find_in(buckets_[hash_(id) & mask_], id);
  }

  // The record with this id. If there is none, it inserts the one that `make` returns.
  template <class Make>
  T& find_or_insert(const Id& id, Make make) {
    if (size_ > mask_ / 2) grow();
    T*& bucket = buckets_[hash_(id) & mask_];
    if (T* const found = find_in(bucket, id)) return *found;
    T& record = make();
    insert_at(bucket, record);
    size_++;
    return record;
  }

  void erase(T& record) {
    *record.link.points_here = record.link.next;
    if (record.link.next != nullptr) record.link.next->link.points_here = record.link.points_here;
    record.link.points_here = nullptr;
    size_--;
  }

  // REQUIRES: both have the same id, and only `old` is in the table.
  void replace(T& old, T& with) {
    insert_at(old.link.next, with);
    size_++;
    erase(old);
  }

  static bool contains(const T& record) { return record.link.points_here != nullptr; }
  size_t size() const { return size_; }

  // `visit` may destroy the record that it gets, but must not change the table.
  template <class Visit>
  void for_each(Visit visit) const {
    for (T* record : buckets_) {
      while (record != nullptr) visit(*std::exchange(record, record->link.next));
    }
  }

  // for_each() in slices of about `count` records. The first starts at `cursor` 0, and each returns
  // the cursor of the next, or 0 at the end. The table may change between slices: a record that
  // stays in it is visited at least once.
  template <class Visit>
  size_t for_some(size_t cursor, size_t count, Visit visit) const {
    constexpr size_t kBucketsPerRecord = 64;  // an empty bucket costs far less than a visit
    for (size_t work = 0; cursor < buckets_.size(); cursor++, work++) {
      if (work >= count * kBucketsPerRecord) return cursor;
      for (T* record = buckets_[cursor]; record != nullptr; work += kBucketsPerRecord) {
        visit(*std::exchange(record, record->link.next));
      }
    }
    return 0;
  }

 private:
  static constexpr size_t kBucketsMin = 16;

  static T* find_in(T* record, const Id& id) {
    while (record != nullptr && record->id != id) record = record->link.next;
    return record;
  }

  static void insert_at(T*& place, T& record) {
    record.link = {place, &place};
    if (place != nullptr) place->link.points_here = &record.link.next;
    place = &record;
  }

  [[gnu::noinline]] void grow() {
    std::vector<T*> larger(buckets_.size() * 4);
    mask_ = larger.size() - 1;
    for_each([&](T& record) { insert_at(larger[hash_(record.id) & mask_], record); });
    buckets_.swap(larger);
  }

  Hash hash_;
  std::vector<T*> buckets_;
  size_t mask_ = kBucketsMin - 1;
  size_t size_ = 0;
};

}  // namespace obj
