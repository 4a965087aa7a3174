// SPDX-License-Identifier: Apache-2.0
#include "store/room/recency.hh"

#include <iterator>

#include "base/check.hh"

namespace obj {
namespace {

// A walk leaves marks this far apart, so that the next walk through the same entries is short.
constexpr uint32_t kWalkedAMark = 32;

}  // namespace

void Recency::add_by_stamp(ObjectEntry& entry) {
  Order& order = order_of(entry);
  PlaceList& entries = order.entries;
  order.bytes += entry.size_bytes;
  if (entries.empty() || entries.back().used_at < entry.used_at) {
    entries.push_back(entry);
    count_step(order, entry);
    return;
  }
  const auto warmer = order.marks.lower_bound({entry.used_at, nullptr});
  auto place = warmer == order.marks.begin() ? entries.begin()
                                             : entries.iterator_to(*std::prev(warmer)->second);
  for (uint32_t walked = 1; place->used_at < entry.used_at; ++place, walked++) {
    if (walked % kWalkedAMark == 0) mark(order, *place);
  }
  entries.insert(place, entry);
  count_step(order, entry);
}

void Recency::make_coldest(ObjectEntry& entry) {
  Order& order = order_of(entry);
  if (entry.is_mark) unmark(order, entry);
  entry.used_at = --coldest_stamp_;
  order.entries.splice(order.entries.begin(), order.entries, order.entries.iterator_to(entry));
}

[[gnu::noinline]] void Recency::mark(Order& order, ObjectEntry& entry) {
  entry.is_mark = true;
  order.marks.emplace_hint(order.marks.end(), entry.used_at, &entry);
}

[[gnu::noinline]] void Recency::unmark(Order& order, ObjectEntry& entry) {
  entry.is_mark = false;
  order.marks.erase({entry.used_at, &entry});
}

void Recency::check_invariants() const {
  for (const Order& order : orders_) {
    uint64_t used_at = 0;
    uint64_t bytes = 0;
    size_t marks = 0;
    for (const ObjectEntry& entry : order.entries) {
      OBJ_CHECK(entry.place == Place::kEvictable && &orders_[index(entry.tier())] == &order);
      OBJ_CHECK(entry.used_at >= used_at && entry.used_at <= now_);
      used_at = entry.used_at;
      bytes += entry.size_bytes;
      marks += entry.is_mark ? 1 : 0;
    }
    OBJ_CHECK(bytes == order.bytes && marks == order.marks.size());
    for (const auto& [stamp, entry] : order.marks) {
      OBJ_CHECK(entry->is_mark && entry->used_at == stamp);
    }
  }
}

}  // namespace obj
