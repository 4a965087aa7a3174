// SPDX-License-Identifier: Apache-2.0
#include "client/calls/range_call.hh"

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdio>
#include <functional>
#include <memory>
#include <ranges>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/batch_results.hh"
#include "client/calls/direct_call.hh"
#include "client/calls/get_calls.hh"
#include "client/files/file_reads.hh"
#include "client/local/pinned_copies.hh"

namespace obj::client {
namespace {

bool lacks_buffer(const obj_range& range) {
  return range.buffer == nullptr && range.size_bytes > 0;
}

// Null unless the call may be worth several threads.
std::unique_ptr<PinnedCopies> pinned_copies_for(Client& client, std::span<const obj_range> ranges) {
  if (!client.progress().has_copy_threads()) return nullptr;
  uint64_t size_bytes = 0;
  for (const obj_range& range : ranges) size_bytes += range.size_bytes;
  if (size_bytes < kThreadedCopyMinBytes) return nullptr;
  return std::make_unique<PinnedCopies>(client.reader(), ranges.size(), client.layout().pins_max);
}

// Copies the ranges of one id under one pin, or leaves that to `later` unless it is null. Returns
// the object's slot, or nothing if the object is not in this node's memory or no pin cell is free.
std::optional<uint32_t> read_local_ranges(Client& client, std::span<obj_range* const> ranges,
                                          uint32_t flags, PinnedCopies* later) {
  obj_view view;
  const ObjectId id = id_of(ranges.front()->id);
  const auto attempt =
      later != nullptr ? later->try_view(id, view) : client.reader().try_view<false>(id, view);
  if (attempt != LocalReader::Attempt::kViewed) return std::nullopt;
  const bool in_metadata = (flags & OBJ_RANGE_METADATA) != 0;
  const auto* const bytes = static_cast<const std::byte*>(in_metadata ? view.metadata : view.data);
  for (obj_range* const range : ranges) {
    range->object_bytes = in_metadata ? view.metadata_bytes : view.data_bytes;
    const std::optional<Window> window = window_of(*range, range->object_bytes, flags);
    range->status = window ? OBJ_OK : OBJ_ERANGE;
    if (!window) continue;
    auto* const buffer = static_cast<std::byte*>(range->buffer);
    if (later != nullptr) {
      later->add({buffer, bytes + window->offset, window->size_bytes});
    } else {
      std::copy_n(bytes + window->offset, window->size_bytes, buffer);
    }
  }
  const uint32_t slot = LocalReader::slot_of(view);
  if (later != nullptr) {
    later->release_later(view);
  } else {
    client.reader().release(view);
  }
  client.reader().touches().count_ranges(session::RangePlace::kLocalMemory,
                                         static_cast<uint32_t>(ranges.size()));
  return slot;
}

// For a range that was not served from this node's shared memory.
session::RangePlace place_by_status(int status) {
  using enum session::RangePlace;
  if (status == OBJ_OK || status == OBJ_ERANGE || status == OBJ_EEXISTS) return kElsewhere;
  return status == OBJ_ENOTFOUND || status == OBJ_ELOST ? kNowhere : kUnknown;
}

std::string range_failure_text(RangeBatch::Failure failure) {
  using enum session::RangeVerdict;
  const std::string holder =
      failure.node != 0 ? "node " + std::to_string(failure.node) : "this node";
  switch (failure.verdict) {
    case kAbsent: return "it was not found in the time given";
    case kNotReady: return "it is not sealed yet, or no live node can read it";
    case kNoDirectory: return "the directory did not say in time where it is";
    case kNoLease:
      return "this node has no lease, so it may have missed a delete or replace: see `objctl "
             "doctor`";
    case kMoved: return "it is not where the directory reports it, on " + holder;
    case kUnreachable:
    case kStalled: return "its holder, " + holder + ", does not answer";
    case kBusy:
      return "this node or its holder, " + holder +
             ", has as many connections as its limit of open files allows; raise that limit";
    case kHolderDied: return "its last holder, " + holder + ", has died or stopped";
    case kUnreadable: return "the storage of " + holder + " does not answer or cannot read it";
    case kDamaged: return "its record in storage is damaged, as read by " + holder;
    case kBadBuffer: return "its registered buffer has lost pages, or objd does not know it";
    case kSilent: return "its last copy was on " + holder + ", which may still return with it";
    case kMissing:
      return "its last copy was on " + holder + "; it has not returned, nor was it put again";
    case kLost:
      return "its last copy was on " + holder +
             "; put it again or delete it, and use replicas to outlive a node";
    default:
      return "it did not arrive in the time given" + (failure.node != 0 ? " from " + holder : "");
  }
}

std::vector<BufferUse> find_buffers(Client& client, std::span<const obj_range> ranges) {
  std::vector<BufferUse> uses;
  if (client.buffers().empty()) return uses;
  for (size_t i = 0; i < ranges.size(); i++) {
    if (ranges[i].size_bytes == 0) continue;
    auto use = client.buffers().use(ranges[i].buffer, ranges[i].size_bytes);
    if (!use) continue;
    uses.resize(ranges.size());
    uses[i] = std::move(*use);
  }
  return uses;
}

// Reads into a registered buffer run side by side, so two of them must not share a byte.
void refuse_overlaps(std::span<obj_range> ranges, std::span<const BufferUse> uses) {
  const auto start_of = [](const obj_range* range) {
    return reinterpret_cast<uintptr_t>(range->buffer);
  };
  const auto end_of = [&](const obj_range* range) { return start_of(range) + range->size_bytes; };
  std::vector<obj_range*> direct;
  for (size_t i = 0; i < uses.size(); i++) {
    if (uses[i].number != 0) direct.push_back(&ranges[i]);
  }
  std::ranges::sort(direct, {}, start_of);
  obj_range* furthest = nullptr;
  for (obj_range* const range : direct) {
    if (furthest != nullptr && start_of(range) < end_of(furthest)) {
      furthest->status = range->status = OBJ_EINVAL;
    }
    if (furthest == nullptr || end_of(range) > end_of(furthest)) furthest = range;
  }
}

// 0: any.
uint64_t version_for(const obj_range* range, std::span<const obj_range> ranges,
                     const obj_range_options& options) {
  return options.if_versions != nullptr ? options.if_versions[range - ranges.data()] : 0;
}

// Only objd knows an object's version. After a miss, a look at the table is cheaper than the
// attempt to pin.
RangeMisses read_what_is_local(Client& client, std::span<obj_range> ranges,
                               const obj_range_options& options) {
  RangeMisses misses{grouped_by_id(ranges), find_buffers(client, ranges)};
  refuse_overlaps(ranges, misses.uses);
  std::erase_if(misses.ranges, [](obj_range* range) {
    if (lacks_buffer(*range)) range->status = OBJ_EINVAL;
    return range->status == OBJ_EINVAL;
  });
  const auto names_version = [&](const obj_range* range) {
    return version_for(range, ranges, options) != 0;
  };
  std::vector<uint32_t> later_slots;
  std::optional<uint32_t> first_slot;  // apart, so that one object costs no allocation
  bool has_missed = false;
  const std::unique_ptr<PinnedCopies> later = pinned_copies_for(client, ranges);
  for (std::span<obj_range* const> rest = misses.ranges; !rest.empty();) {
    const std::span<obj_range* const> group = first_group(rest);
    rest = rest.subspan(group.size());
    if (has_missed && !client.reader().sees(id_of(group[0]->id))) continue;
    if (std::ranges::any_of(group, names_version)) continue;
    const std::optional<uint32_t> slot =
        read_local_ranges(client, group, options.flags, later.get());
    has_missed = !slot;
    if (slot && first_slot) later_slots.push_back(*slot);
    if (!first_slot) first_slot = slot;
  }
  if (!first_slot) return misses;
  std::erase_if(misses.ranges, [](const obj_range* range) {
    return range->status == OBJ_OK || range->status == OBJ_ERANGE;
  });
  TouchLog& touches = client.reader().touches();
  for (const uint32_t slot : std::views::reverse(later_slots)) touches.note_range(slot);
  touches.note_range(*first_slot);
  return misses;
}

bool has_failed(const obj_range& range) { return range.status != OBJ_OK; }

Status cancel_ranges(std::span<obj_range> ranges) {
  for (obj_range& range : ranges) {
    if (range.status == OBJ_ENOMEM) range.status = OBJ_ECANCELLED;
  }
  const auto first = static_cast<Status>(std::ranges::find_if(ranges, has_failed)->status);
  return fail(first, "obj_read_ranges: %s", text_of_stop(OBJ_ECANCELLED));
}

void prepare_direct_reads(Client& client, const NodesRead& nodes) {
  // One call of this size is worth a connection.
  constexpr uint64_t kHeavyBytes = 1 << 20;
  DirectReads& direct = client.direct();
  for (const auto& [node, size_bytes] : nodes) {
    direct.connections.on_read_by_daemon(node, size_bytes >= kHeavyBytes, monotonic_ns());
  }
  if (direct.connections.empty()) return;
  direct.hints.map_table(client.table().header().incarnation, client.status_channel());
}

Status read_by_daemon(Client& client, std::span<obj_range> ranges, RangeMisses misses,
                      uint64_t deadline_ns, bool is_local, const obj_range_options& options) {
  NodesRead nodes;
  const bool notes_nodes = client.direct().connections.mode() != DirectMode::kOff;
  const auto is_cancelled = [&] { return options.is_cancelled(options.context) != 0; };
  const Status status =
      run_batch(client,
                std::make_unique<RangeCall>(client, ranges, std::move(misses), deadline_ns,
                                            is_local, options, notes_nodes ? &nodes : nullptr),
                options.is_cancelled != nullptr ? std::function<bool()>(is_cancelled) : nullptr);
  if (nodes.empty()) return status;
  // A refusal by objd would overwrite the caller's error text.
  std::array<char, kSentenceBytes> text;
  if (status != OBJ_OK) std::snprintf(text.data(), text.size(), "%s", last_error());
  prepare_direct_reads(client, nodes);
  return status == OBJ_OK ? OBJ_OK : fail(status, "%s", text.data());
}

// The most common call needs no lists.
Status read_remote_range(Client& client, const HintTable& hints, obj_range& range,
                         int32_t timeout_ms, const obj_range_options& options) {
  const std::span ranges(&range, 1);
  const uint64_t now_ns = monotonic_ns();
  const uint64_t deadline_ns = deadline_of_call(timeout_ms, now_ns);
  DirectCall direct(client, hints, ranges, options, now_ns, deadline_ns);
  direct.read_only_range();
  if (!has_failed(range)) return OBJ_OK;
  if (direct.was_cancelled()) return cancel_ranges(ranges);
  RangeMisses misses = read_what_is_local(client, ranges, options);
  misses.attempts = direct.take_attempts();
  return read_by_daemon(client, ranges, std::move(misses), deadline_ns, false, options);
}

}  // namespace

Status read_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                   const obj_range_options& options) {
  const Status status = read_stored_ranges(client, ranges, timeout_ms, options);
  if (!may_show_manifest(ranges, options)) [[likely]]
    return status;
  return follow_manifests(client, ranges, status, deadline_of_call(timeout_ms), options);
}

Status read_stored_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                          const obj_range_options& options) {
  const DirectConnections& connections = client.direct().connections;
  const bool may_be_direct = timeout_ms != 0 && (options.flags & OBJ_RANGE_METADATA) == 0 &&
                             !connections.empty() && connections.mode() != DirectMode::kOff;
  const HintTable* const hints =
      may_be_direct ? client.direct().hints.table_of(client.table().header().incarnation) : nullptr;
  if (hints != nullptr && ranges.size() == 1 && !lacks_buffer(ranges[0]) &&
      !client.reader().sees(id_of(ranges[0].id))) {
    return read_remote_range(client, *hints, ranges[0], timeout_ms, options);
  }
  RangeMisses misses = read_what_is_local(client, ranges, options);
  if (std::ranges::none_of(ranges, has_failed)) return OBJ_OK;
  const uint64_t deadline_ns = deadline_of_call(timeout_ms);
  if (hints != nullptr) {
    DirectCall direct(client, *hints, ranges, options, monotonic_ns(), deadline_ns);
    direct.read(misses.ranges, misses.uses);
    if (std::ranges::none_of(ranges, has_failed)) return OBJ_OK;
    if (direct.was_cancelled()) return cancel_ranges(ranges);
    std::erase_if(misses.ranges, [](const obj_range* range) { return !has_failed(*range); });
    misses.attempts = direct.take_attempts();
  }
  return read_by_daemon(client, ranges, std::move(misses), deadline_ns, timeout_ms == 0, options);
}

OrStatus<obj_request*> start_read_ranges(Client& client, std::span<obj_range> ranges,
                                         int32_t timeout_ms, const obj_range_options& options) {
  RangeMisses misses = read_what_is_local(client, ranges, options);
  const bool is_done = misses.ranges.empty();
  auto call = std::make_unique<RangeCall>(client, ranges, std::move(misses),
                                          deadline_of_call(timeout_ms), timeout_ms == 0, options);
  if (!is_done) call->follow_files(options);
  std::unique_ptr<Batch> batch = std::move(call);
  return client.progress().start_batch(batch);
}

RangeCall::RangeCall(Client& client, std::span<obj_range> ranges, RangeMisses misses,
                     uint64_t until_ns, bool is_local, const obj_range_options& options,
                     NodesRead* nodes)
    : Batch(until_ns),
      client_(client),
      ranges_(ranges),
      nodes_(nodes),
      misses_fast_((options.flags & OBJ_RANGE_MISS_FAST) != 0),
      uses_(std::move(misses.uses)),
      batch_(deadline_ns(), is_local, options.flags) {
  std::ranges::sort(misses.attempts, {}, &DirectAttempt::range);
  const auto index_of = [&](const obj_range* range) {
    return static_cast<size_t>(range - ranges.data());
  };
  for (std::span<obj_range* const> rest = misses.ranges; !rest.empty();) {
    const std::span<obj_range* const> group = first_group(rest);
    rest = rest.subspan(group.size());
    for (obj_range* const range : group) {
      const BufferUse* const use = uses_.empty() ? nullptr : &uses_[index_of(range)];
      batch_.add(*range, use != nullptr ? BufferPlace{use->number, use->offset} : BufferPlace{},
                 version_for(range, ranges, options));
    }
    const obj_range* const first = group.front();
    batch_.advise(ticket_node(client, options, index_of(first)));
    const auto tried = std::ranges::lower_bound(misses.attempts, first, {}, &DirectAttempt::range);
    if (tried != misses.attempts.end() && tried->range == first) batch_.resume(*tried);
  }
  is_over_ = !batch_.has_open();
  if (batch_.object_count() > 1) number_ = next_batch_number();
  // next() must not allocate, and a long range in a buffer is several pieces of one lane.
  const size_t direct_pieces =
      uses_.empty() ? 0 : RangeBatch::kDirectBytesMax / session::kLaneDataBytes;
  for (Flight& flight : flights_) {
    flight.pieces.reserve(
        std::min<size_t>(misses.ranges.size() + direct_pieces, session::kLaneRangesMax));
    flight.results.reserve(flight.pieces.capacity());
  }
  missed_ = std::move(misses.ranges);
}

std::optional<size_t> RangeCall::next(const Room&, Order& order) {
  if (resumes_ns_ != kForeverNs && !begin_round()) return std::nullopt;
  if (!batch_.has_unsent() || sent_ - received_ == kLanesMax) return std::nullopt;
  // What follows a piece that objd has put off would be read in vain.
  if (std::ranges::any_of(flights_, &Flight::is_put_off)) return std::nullopt;
  RangeLanes& lanes = client_.range_lanes();
  const std::optional<uint32_t> lane = lanes.take(claim_, sent_ > received_);
  if (!lane) return std::nullopt;
  Flight& flight = flight_of(sent_);
  flight.lane = *lane;
  flight.is_copied = flight.is_back = false;
  order.data_bytes = batch_.fill(lanes[*lane], flight.pieces);
  lanes.expect_data(*lane, order.data_bytes);
  order.kind = Order::Kind::kReadRanges;
  order.deadline_ns = deadline_ns();
  order.lane = *lane;
  order.batch = number_;
  order.misses_fast = misses_fast_;
  order.range_flags = batch_.request_flags();
  order.count = static_cast<uint32_t>(flight.pieces.size());
  order.fills_buffer = std::ranges::any_of(flight.pieces, &RangeBatch::Piece::is_direct);
  return sent_++;
}

// False: the pause goes on, or the deadline has come.
bool RangeCall::begin_round() {
  const uint64_t now_ns = monotonic_ns();
  if (now_ns < resumes_ns_) return false;
  is_over_ = now_ns >= deadline_ns() && resumes_ns_ != 0;
  resumes_ns_ = kForeverNs;
  round_ns_ = now_ns;
  if (!is_over_) batch_.next_round(now_ns);
  return !is_over_;
}

void RangeCall::end_round(uint64_t now_ns) {
  // A range that has only waited for its object's size goes on at once, even without time.
  if (round_ns_ == 0 && batch_.has_learned_size()) {
    resumes_ns_ = 0;
  } else if (now_ns < deadline_ns() && batch_.has_open()) {
    // objd may have waited for a put during the round, which then was the pause.
    resumes_ns_ = std::min((round_ns_ != 0 ? round_ns_ : now_ns) + pause_ns_, deadline_ns());
    pause_ns_ = std::min(2 * pause_ns_, kLongestPauseNs);
  }
  is_over_ = resumes_ns_ == kForeverNs || !batch_.has_open();
}

void RangeCall::copy_results(size_t entry) {
  Flight& flight = flight_of(entry);
  batch_.copy(client_.range_lanes()[flight.lane], flight.pieces);
  flight.is_copied = true;
}

void RangeCall::on_end(size_t entry, Operation& operation) {
  is_unfenced_ |= operation.order().fills_buffer && operation.is_disconnected();
  if (is_stopped()) return;
  Flight& ended = flight_of(entry);
  ended.is_back = true;
  RangeLanes& lanes = client_.range_lanes();
  if (operation.succeeded()) {
    if (!ended.is_copied) copy_results(entry);
    const auto results = std::span(lanes[ended.lane].results).first(ended.pieces.size());
    ended.results.assign(results.begin(), results.end());
  }
  // At once, so that a slow holder's piece keeps only its own lane from other calls.
  lanes.give_back(ended.lane, operation.answer().state == session::kLaneIsBusy);
  for (; received_ < sent_ && flight_of(received_).is_back; received_++) {
    Flight& flight = flight_of(received_);
    batch_.take(flight.results.empty() ? nullptr : flight.results.data(), flight.pieces);
    flight.results.clear();
  }
  if (received_ == sent_ && !batch_.has_unsent()) end_round(monotonic_ns());
}

bool RangeCall::release() {
  RangeLanes& lanes = client_.range_lanes();
  lanes.leave(claim_);
  for (; received_ < sent_; received_++) {
    if (!flight_of(received_).is_back) lanes.give_back(flight_of(received_).lane, true);
  }
  return lanes.has_queue() && is_stopped();
}

// Connections are not worth a failure, so a lack of memory only delays them.
void RangeCall::note_holders() try {
  HolderHints& hints = client_.direct().hints;
  batch_.for_each_read([&](uint32_t node, uint64_t size_bytes) {
    hints.on_read(node);
    if (node == 0) return;
    const auto known = std::ranges::find(*nodes_, node, &NodesRead::value_type::first);
    (known != nodes_->end() ? *known : nodes_->emplace_back(node, 0)).second += size_bytes;
  });
  if (nodes_->size() > 1) hints.forget_guess();
} catch (const std::bad_alloc&) {
  nodes_->clear();
}

void RangeCall::follow_files(const obj_range_options& options) {
  follows_ = options;
  if (options.if_versions == nullptr) return;
  if_versions_.assign(options.if_versions, options.if_versions + ranges_.size());
  follows_->if_versions = if_versions_.data();
}

Status RangeCall::finish() {
  const Status status = conclude();
  if (!follows_ || !may_show_manifest(ranges_, *follows_)) return status;
  return follow_manifests(client_, ranges_, status, deadline_ns(), *follows_);
}

Status RangeCall::conclude() {
  if (nodes_ != nullptr) note_holders();
  if (is_unfenced_) client_.progress().await_daemon_exit();
  uses_.clear();
  if (!is_over_) batch_.fail_open(stop_cause());
  if (client_.liveness().is_own()) {
    TouchLog& log = client_.reader().touches();
    for (const obj_range* const each : missed_) log.count_ranges(place_by_status(each->status), 1);
  }
  const auto first = std::ranges::find_if(ranges_, has_failed);
  if (first == ranges_.end()) return OBJ_OK;
  const std::string others =
      ranges_.size() == 1 ? ""
                          : std::to_string(std::ranges::count_if(ranges_, has_failed)) + " of " +
                                std::to_string(ranges_.size()) + " ranges failed, the first being ";
  const std::string offset = batch_.counts_from_end(*first)
                                 ? std::to_string(static_cast<int64_t>(first->offset))
                                 : std::to_string(first->offset);
  return fail(static_cast<Status>(first->status),
              "%s%" PRIu64 " bytes at offset %s of object %s: %s", others.c_str(),
              first->size_bytes, offset.c_str(), hex_text(id_of(first->id)).data(),
              explain(*first).c_str());
}

std::string RangeCall::explain(const obj_range& range) const {
  if (lacks_buffer(range)) return "its buffer is NULL";
  if (range.status == OBJ_EINVAL &&
      batch_.failure_of(range).verdict != session::RangeVerdict::kBadBuffer) {
    return "its part of a registered buffer overlaps that of another range; give each its own";
  }
  if (range.status == OBJ_EEXISTS) return "the object has another version: it was replaced";
  if (range.status == OBJ_ERANGE) {
    return "the object has only " + std::to_string(range.object_bytes) + " bytes";
  }
  if (is_over_ || range.status != stop_cause()) return range_failure_text(batch_.failure_of(range));
  if (stop_cause() == OBJ_ETIMEOUT) return "objd does not answer (stopped or overloaded?)";
  if (stop_cause() != OBJ_ELIMIT) return text_of_stop(stop_cause());
  return "other calls kept all " + std::to_string(client_.layout().range_lanes) +
         " range lanes of this client, or all its requests: use a further client";
}

}  // namespace obj::client
