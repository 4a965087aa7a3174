// SPDX-License-Identifier: Apache-2.0
#include "client/calls/direct_call.hh"

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>

#include "base/clock.hh"
#include "base/put_origin.hh"
#include "client/api/ticket.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/lookup_calls.hh"
#include "client/calls/range_batch.hh"

namespace obj::client {
namespace {

using direct::Read;

// A lookup waits for a silent node, and then so would the ids that have a holder.
constexpr uint64_t kLookupNsMax = 20'000'000;
// Of a call's time, a quarter and at most this is kept for the ids that objd may have to read.
constexpr uint64_t kDaemonShareNsMax = 2'000'000'000;

Read read_of(const obj_range& range, bool is_by_ticket, const BufferUse* use) {
  return {.ask = {.id = id_of(range.id),
                  .offset = range.offset,
                  .size_bytes = range.size_bytes,
                  .flags = direct::kWantsOrigin | (is_by_ticket ? direct::kByTicket : 0)},
          .destination = static_cast<std::byte*>(range.buffer),
          .buffer = use != nullptr ? use->memory : std::span<std::byte>()};
}

// The sum stops below an overflow, since a range that is clipped may have any size.
uint64_t plus(uint64_t sum, uint64_t size_bytes) {
  return sum + std::min(size_bytes, UINT64_MAX - sum);
}

}  // namespace

uint32_t ticket_node(const Client& client, const obj_range_options& options, size_t index) {
  if (options.tickets == nullptr) return 0;
  const auto ticket = Ticket::decode(std::bit_cast<Ticket::Bytes>(options.tickets[index]));
  return ticket && ticket->node != client.node() ? ticket->node : 0;
}

DirectCall::DirectCall(Client& client, const HintTable& table, std::span<obj_range> ranges,
                       const obj_range_options& options, uint64_t now_ns, uint64_t deadline_ns)
    : client_(client),
      direct_(client.direct()),
      table_(table),
      ranges_(ranges),
      options_(options),
      now_ns_(now_ns),
      deadline_ns_(deadline_ns),
      transfers_(now_ns, deadline_ns, options.is_cancelled, options.context) {
  direct_.connections.keep_house(now_ns);
}

// Inlined here, the loops over ids and holders fold away.
[[gnu::flatten]] void DirectCall::read_only_range() {
  obj_range* const range = ranges_.data();
  const std::optional<BufferUse> use = client_.buffers().use(range->buffer, range->size_bytes);
  if (use && range->size_bytes > kRegisteredBytesMax) return;
  Group group{{&range, 1}, HintKey(id_of(range->id))};
  find_holders({&group, 1});
  if (group.node == 0) return;
  Read read = read_of(*range, group.is_by_ticket, use ? &*use : nullptr);
  Transfer transfer{direct_.connections.borrow(group.node, transfers_.clock()), {&read, 1}};
  transfers_.start(transfer);
  transfers_.run({&transfer, 1}, deadline_ns_);
  finish(transfer, {&group, 1});
}

void DirectCall::read(std::span<obj_range* const> misses, std::span<const BufferUse> uses) {
  const auto use_of = [&](const obj_range* range) {
    return uses.empty() || uses[index_of(range)].number == 0 ? nullptr : &uses[index_of(range)];
  };
  uint64_t registered_bytes = 0;
  uint64_t object_bytes = 0;  // those of the current id
  for (size_t i = 0; i < misses.size() && !uses.empty(); i++) {
    if (i > 0 && id_of(misses[i]->id) != id_of(misses[i - 1]->id)) object_bytes = 0;
    const uint64_t size_bytes = use_of(misses[i]) != nullptr ? misses[i]->size_bytes : 0;
    registered_bytes += size_bytes;
    object_bytes += size_bytes;
    if (object_bytes > kRegisteredBytesMax) return;
  }
  const bool is_large = registered_bytes > kRegisteredBytesMax;
  if (is_large && !direct_.connections.may_use_cards()) return;

  std::vector<Group> groups;
  groups.reserve(misses.size());
  for (auto rest = misses; !rest.empty(); rest = rest.subspan(groups.back().ranges.size())) {
    groups.push_back({first_group(rest), HintKey(id_of(rest[0]->id))});
  }
  find_holders(groups);
  // A holder counts the uses in the order of the asks, and later entries must leave it first.
  std::ranges::reverse(groups);
  if (!std::ranges::is_sorted(groups, {}, &Group::node)) {
    std::ranges::stable_sort(groups, {}, &Group::node);
  }

  std::vector<Read> reads;
  reads.reserve(misses.size());
  std::vector<Transfer> all;
  std::vector<std::span<const Group>> groups_of;  // each transfer
  for (auto begin = groups.begin(), end = begin; begin != groups.end(); begin = end) {
    end = std::ranges::upper_bound(groups, begin->node, {}, &Group::node);
    if (begin->node == 0) continue;
    DirectConnections::Loan loan = direct_.connections.borrow(begin->node, transfers_.clock());
    if (loan && is_large && loan.grant().is_for_verbs == 0) loan.keep();
    if (!loan) continue;
    const size_t first = reads.size();
    for (const Group& group : std::span(begin, end)) {
      for (const obj_range* const range : group.ranges) {
        reads.push_back(read_of(*range, group.is_by_ticket, use_of(range)));
      }
    }
    all.push_back({std::move(loan), std::span(reads).subspan(first)});
    groups_of.emplace_back(begin, end);
    transfers_.set_time(monotonic_ns());
    transfers_.start(all.back());
  }
  run(all, reads.size() == misses.size());
  for (size_t i = 0; i < all.size(); i++) finish(all[i], groups_of[i]);
  // The groups are sorted by node, so the last ones say nothing of the next call.
  if (all.size() > 1) direct_.hints.forget_guess();
}

// ---- finding the holders ------------------------------------------------------------------------

void DirectCall::find_holders(std::span<Group> groups) {
  const bool may_guess = direct_.connections.mode() == DirectMode::kOn;
  const uint32_t guess = direct_.hints.guess();
  size_t unknown = 0;
  uint64_t unknown_bytes = 0;
  for (Group& group : groups) {
    if (may_guess && options_.tickets != nullptr) {
      group.node = ticket_node(client_, options_, index_of(group.ranges.front()));
      group.is_by_ticket = group.node != 0;
    }
    if (may_guess && group.node == 0) {
      const uint32_t hint = table_.holder_of(group.key);
      group.is_by_hint = hint != 0;
      group.node = hint != 0 ? hint : guess;
    }
    if (group.node != 0) continue;
    unknown++;
    for (const obj_range* const range : group.ranges) {
      unknown_bytes = plus(unknown_bytes, range->size_bytes);
    }
  }
  if (unknown >= kLookupIdsMin || unknown_bytes >= kLookupBytesMin) look_up(groups);
}

[[gnu::noinline]] void DirectCall::look_up(std::span<Group> groups) {
  std::vector<obj_id> ids;
  for (const Group& group : groups) {
    if (group.node == 0) ids.push_back(group.ranges.front()->id);
  }
  std::vector<obj_presence> found(ids.size());
  std::vector<LookupBatch::Holder> holders(ids.size());
  const auto timeout_ms = static_cast<int32_t>(
      std::min(kLookupNsMax, (deadline_ns_ - std::min(now_ns_, deadline_ns_)) / 2) / 1'000'000);
  const uint32_t flags = (options_.flags & OBJ_RANGE_MISS_FAST) != 0 ? OBJ_LOOKUP_MISS_FAST : 0;
  // The ids that it could not find are left to objd.
  static_cast<void>(
      run_batch(client_, std::make_unique<LookupBatch>(client_, ids, timeout_ms, flags, found,
                                                       std::span<uint64_t>(), holders)));
  // A ticket's holder may have what the directory does not know yet.
  const bool takes_absence =
      table_.exists() && options_.tickets == nullptr && (options_.flags & OBJ_RANGE_NO_WAIT) != 0;
  auto holder = holders.begin();
  for (Group& group : groups) {
    if (group.node != 0) continue;
    if (holder->is_absent && takes_absence) attempts_.push_back({group.ranges.front(), true});
    group.node = holder++->node;
  }
  transfers_.set_time(monotonic_ns());
}

// ---- reading ------------------------------------------------------------------------------------

// A slow holder must not use up the time of the ids that it does not deliver.
void DirectCall::run(std::span<Transfer> all, bool has_all_ids) {
  const uint64_t time_ns = deadline_ns_ - std::min(now_ns_, deadline_ns_);
  transfers_.run(all, deadline_ns_ - std::min(time_ns / 4, kDaemonShareNsMax));
  if (!has_all_ids || !transfers_.has_open()) return;
  for (const Transfer& each : all) {
    const Read* first = nullptr;
    for (const Read& read : each.reads) {
      if (first == nullptr || first->ask.id != read.ask.id) first = &read;
      if (!first->head.is_hit() || (!each.loan && !read.is_done)) return;
    }
  }
  transfers_.run(all, deadline_ns_);
}

void DirectCall::finish(Transfer& transfer, std::span<const Group> groups) {
  transfer.loan.close();
  std::span<const Read> reads = transfer.reads;
  uint64_t count = 0;
  uint64_t hinted = 0;
  uint64_t size_bytes = 0;
  for (const Group& group : groups) {
    const std::span<const Read> its = reads.first(group.ranges.size());
    reads = reads.subspan(its.size());
    const Read& first = its.front();
    if (!first.head.is_hit()) {
      if (transfer.is_started) note_miss(group);
      continue;
    }
    direct_.hints.on_read(group.node);
    hinted += group.is_by_hint ? 1 : 0;
    if (!is_whole(group, its)) {
      note_begun(transfer, group, its);
      continue;
    }
    for (obj_range* const range : group.ranges) {
      range->status = OBJ_OK;
      range->object_bytes = first.head.data_bytes;
    }
    count += its.size();
    for (const Read& read : its) size_bytes += read.head.size_bytes;
  }
  session::DirectCounts& counts =
      transfer.is_over_verbs ? direct_.segment.direct_verbs : direct_.segment.direct_tcp;
  client_.reader().touches().count_ranges(session::RangePlace::kElsewhere,
                                          static_cast<uint32_t>(count));
  counts.reads.fetch_add(count, std::memory_order_relaxed);
  counts.bytes.fetch_add(size_bytes, std::memory_order_relaxed);
  if (hinted > 0) direct_.segment.hints_right.fetch_add(hinted, std::memory_order_relaxed);
}

[[gnu::noinline]] void DirectCall::note_miss(const Group& group) {
  direct_.hints.on_read(0);
  if (!group.is_by_hint) return;
  direct_.segment.hints_wrong.fetch_add(1, std::memory_order_relaxed);
  attempts_.push_back({group.ranges.front()});
}

[[gnu::noinline]] void DirectCall::note_begun(const Transfer& transfer, const Group& group,
                                              std::span<const Read> reads) {
  const direct::Head& head = reads.front().head;
  const uint64_t life = transfer.holder_incarnation;
  const auto takes = [&](const obj_range* range) { return takes_version(range, head.version); };
  if (head.version == 0 || std::ranges::all_of(reads, &Read::is_done) ||
      !std::ranges::all_of(group.ranges, takes)) {
    return;
  }
  const uint32_t origin = head.metadata_bytes != 0  // see direct::kWantsOrigin
                              ? head.metadata_bytes
                              : put_origin(group.node, life, head.slot, head.generation);
  attempts_.push_back({group.ranges.front(),
                       false,
                       head.data_bytes,
                       head.version,
                       origin,
                       {group.node, static_cast<uint32_t>(life)}});
}

// All ranges of the id have what they asked for, from one copy.
[[gnu::always_inline]] inline bool DirectCall::is_whole(const Group& group,
                                                        std::span<const Read> reads) const {
  const direct::Head& first = reads.front().head;
  for (size_t i = 0; i < reads.size(); i++) {
    const obj_range* const range = group.ranges[i];
    const direct::Head& head = reads[i].head;
    if (!reads[i].is_done || !head.has_copy_of(first) || !takes_version(range, first.version)) {
      return false;
    }
    const std::optional<Window> window = window_of(*range, first.data_bytes, options_.flags);
    if (!window || window->size_bytes != head.size_bytes) return false;
  }
  return true;
}

}  // namespace obj::client
