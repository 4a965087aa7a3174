// SPDX-License-Identifier: Apache-2.0
#include "spill/tier_chain.hh"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"

namespace obj {
namespace {

SpillPlace inside(SpillPlace place, uint16_t first_store) {
  place.store = static_cast<uint16_t>(place.store - first_store);
  return place;
}

SpillPlace outside(SpillPlace place, uint16_t first_store) {
  place.store = static_cast<uint16_t>(place.store + first_store);
  return place;
}

}  // namespace

TierChain::TierChain(std::vector<Link> links) {
  OBJ_CHECK(!links.empty());
  uint16_t store = 0;
  for (Link& link : links) {
    auto member = std::make_unique<Member>(*this, entries_.size());
    link.tier->set_completions(*member);
    const uint16_t stores = link.stores;
    entries_.push_back({std::move(link), store, std::move(member)});
    store = static_cast<uint16_t>(store + stores);
  }
}

TierChain::~TierChain() = default;

std::vector<FoundRecord> TierChain::take_found() {
  std::vector<FoundRecord> all;
  for (const Entry& entry : entries_) {
    for (FoundRecord& each : entry.link.tier->take_found()) {
      all.push_back({each.copy, outside(each.place, entry.first_store), each.sequence});
    }
  }
  std::ranges::sort(all, is_newer);
  return all;
}

std::vector<EventSource*> TierChain::sources() {
  std::vector<EventSource*> all;
  for (const Entry& entry : entries_)
    std::ranges::copy(entry.link.tier->sources(), std::back_inserter(all));
  return all;
}

bool TierChain::step(uint64_t now_ns) {
  bool has_more = false;
  for (const Entry& entry : entries_) has_more |= entry.link.tier->step(now_ns);
  return has_more;
}

uint64_t TierChain::due_ns() const {
  uint64_t due_ns = kForeverNs;
  for (const Entry& entry : entries_) due_ns = std::min(due_ns, entry.link.tier->due_ns());
  return due_ns;
}

bool TierChain::is_idle() const {
  return std::ranges::all_of(entries_, [](const Entry& each) { return each.link.tier->is_idle(); });
}

// In order: what one fails while it closes may still go to the next.
bool TierChain::close(uint64_t deadline_ns) {
  bool is_in_time = true;
  for (const Entry& entry : entries_) is_in_time &= entry.link.tier->close(deadline_ns);
  return is_in_time;
}

SpillStatus TierChain::status() const {
  SpillStatus all;
  for (const Entry& entry : entries_) {
    const SpillStatus each = entry.link.tier->status();
    all.driver += (all.driver.empty() ? "" : ", ") + each.driver;
    std::ranges::copy(each.directories, std::back_inserter(all.directories));
    all.waiting_writes += each.waiting_writes;
    all.waiting_restores += each.waiting_restores;
    all.reads_in_flight += each.reads_in_flight;
    all.writes_in_flight += each.writes_in_flight;
  }
  return all;
}

// From `first` on. The last is not asked: its error tells why if none has room. To find out takes a
// look at all segments.
std::vector<uint64_t> TierChain::rooms(size_t first) const {
  std::vector<uint64_t> rooms(entries_.size(), UINT64_MAX);
  for (size_t i = first; i + 1 < entries_.size(); i++) {
    rooms[i] = entries_[i].link.tier->room_bytes();
  }
  return rooms;
}

// From `index` on, the first that has room, which it takes.
size_t TierChain::first_for(size_t index, const WriteOrder& order, std::vector<uint64_t>& rooms) {
  const uint64_t bytes = order.payload.size();
  while (rooms[index] <= bytes) index++;
  rooms[index] -= bytes;
  return index;
}

void TierChain::write(std::span<const WriteOrder> orders) {
  std::vector<std::vector<WriteOrder>> shares(entries_.size());
  std::vector<uint64_t> left = rooms(0);
  for (const WriteOrder& order : orders) {
    writes_.emplace(order.cookie, order);
    shares[first_for(0, order, left)].push_back(order);
  }
  for (size_t index = 0; index < shares.size(); index++) {
    if (!shares[index].empty()) entries_[index].link.tier->write(shares[index]);
  }
}

void TierChain::on_written(size_t index, SpillCookie cookie, const Result<SpillPlace>& place) {
  const auto at = writes_.find(cookie);
  const bool may_go_on = !place && place.error().code != ErrorCode::kCancelled;
  if (may_go_on && index + 1 < entries_.size()) {
    const WriteOrder order = at->second;
    std::vector<uint64_t> left = rooms(index + 1);
    return entries_[first_for(index + 1, order, left)].link.tier->write({&order, 1});
  }
  writes_.erase(at);
  if (!place) return completions_->on_written(cookie, place);
  completions_->on_written(cookie, outside(*place, entries_[index].first_store));
}

void TierChain::on_store_lost(size_t index, uint16_t store) {
  completions_->on_store_lost(static_cast<uint16_t>(entries_[index].first_store + store));
}

void TierChain::on_found(size_t index, const FoundRecord& record) {
  FoundRecord found = record;
  found.place = outside(record.place, entries_[index].first_store);
  completions_->on_found(found);
}

void TierChain::on_moved(size_t index, const ObjectId& id, const SpillPlace& from,
                         const SpillPlace& to) {
  const uint16_t first_store = entries_[index].first_store;
  completions_->on_moved(id, outside(from, first_store), outside(to, first_store));
}

const TierChain::Entry* TierChain::entry_of(const SpillPlace& place) const {
  const auto at = std::ranges::find_if(entries_, [&](const Entry& each) {
    return place.store >= each.first_store && place.store - each.first_store < each.link.stores;
  });
  return at == entries_.end() ? nullptr : &*at;
}

template <class Order>
void TierChain::route(std::span<const Order> orders,
                      void (SpillTier::*read)(std::span<const Order>)) {
  std::vector<std::vector<Order>> shares(entries_.size());
  for (Order order : orders) {
    // A place of no store at all: any tier says that it is not there.
    const Entry* const found = entry_of(order.place);
    const Entry& entry = found == nullptr ? entries_[0] : *found;
    if (found != nullptr) order.place = inside(order.place, entry.first_store);
    shares[static_cast<size_t>(&entry - entries_.data())].push_back(order);
  }
  for (size_t index = 0; index < shares.size(); index++) {
    if (!shares[index].empty()) std::invoke(read, *entries_[index].link.tier, shares[index]);
  }
}

void TierChain::restore(std::span<const RestoreOrder> orders) {
  route(orders, &SpillTier::restore);
}

void TierChain::read_ranges(std::span<const RangeOrder> orders) {
  route(orders, &SpillTier::read_ranges);
}

bool TierChain::has_block_sums(const SpillPlace& place, uint64_t payload_bytes) const {
  const Entry* const entry = entry_of(place);
  return entry != nullptr &&
         entry->link.tier->has_block_sums(inside(place, entry->first_store), payload_bytes);
}

bool TierChain::is_answering(const SpillPlace& place) const {
  const Entry* const entry = entry_of(place);
  return entry == nullptr || entry->link.tier->is_answering(inside(place, entry->first_store));
}

bool TierChain::pair(const SpillPlace& known, const SpillPlace& found) {
  const Entry* const entry = entry_of(known);
  if (entry == nullptr || entry != entry_of(found)) return false;
  return entry->link.tier->pair(inside(known, entry->first_store),
                                inside(found, entry->first_store));
}

void TierChain::remove(const SpillPlace& place) {
  const Entry* const entry = entry_of(place);
  if (entry != nullptr) entry->link.tier->remove(inside(place, entry->first_store));
}

bool TierChain::may_removed_return() const {
  return std::ranges::any_of(
      entries_, [](const Entry& each) { return each.link.tier->may_removed_return(); });
}

void TierChain::sync_removals() {
  for (const Entry& entry : entries_) entry.link.tier->sync_removals();
}

bool TierChain::are_removals_synced() const {
  return std::ranges::all_of(
      entries_, [](const Entry& each) { return each.link.tier->are_removals_synced(); });
}

bool TierChain::are_all_open() const {
  return std::ranges::all_of(entries_,
                             [](const Entry& each) { return each.link.tier->are_all_open(); });
}

void TierChain::remove_left(const LeftRecord& record) {
  for (const Entry& entry : entries_) {
    if (entry.link.tier->place(record.place)) return entry.link.tier->remove_left(record);
  }
}

void TierChain::look_for_left() {
  for (const Entry& entry : entries_) entry.link.tier->look_for_left();
}

bool TierChain::is_looking_for_left() const {
  return std::ranges::any_of(
      entries_, [](const Entry& each) { return each.link.tier->is_looking_for_left(); });
}

std::string TierChain::url(const SpillPlace& place) const {
  const Entry* const entry = entry_of(place);
  return entry == nullptr ? "" : entry->link.tier->url(inside(place, entry->first_store));
}

Result<SpillPlace> TierChain::place(std::string_view url) const {
  for (const Entry& entry : entries_) {
    const auto found = entry.link.tier->place(url);
    if (found) return outside(*found, entry.first_store);
  }
  return std::unexpected(Error{ErrorCode::kInvalid, 0, "spill URL: of no storage of this node"});
}

std::optional<SharedPlace> TierChain::shared_place(const SpillPlace& place) const {
  const Entry* const entry = entry_of(place);
  if (entry == nullptr) return std::nullopt;
  return entry->link.tier->shared_place(inside(place, entry->first_store));
}

Result<SpillPlace> TierChain::place(const SharedPlace& shared) const {
  for (const Entry& entry : entries_) {
    const auto found = entry.link.tier->place(shared);
    if (found) return outside(*found, entry.first_store);
  }
  return std::unexpected(Error{ErrorCode::kNotFound, 0, "shared storage: not of this node"});
}

uint64_t TierChain::write_progress() const {
  uint64_t sum = 0;
  for (const Entry& entry : entries_) sum += entry.link.tier->write_progress();
  return sum;
}

uint64_t TierChain::room_bytes() const {
  uint64_t sum = 0;
  for (const Entry& entry : entries_) sum += entry.link.tier->room_bytes();
  return sum;
}

}  // namespace obj
