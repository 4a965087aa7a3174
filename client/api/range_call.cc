// SPDX-License-Identifier: Apache-2.0
#include "client/api/range_call.hh"

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <optional>
#include <string>
#include <thread>

#include "base/clock.hh"
#include "client/api/blocking_run.hh"
#include "client/api/get_calls.hh"

namespace obj::client {
namespace {

constexpr uint64_t kCancelCheckNs = 50'000'000;
constexpr uint64_t kFirstRetryNs = 1'000'000;
constexpr uint64_t kLongestRetryNs = 32'000'000;

bool lacks_buffer(const obj_range& range) {
  return range.buffer == nullptr && range.size_bytes > 0;
}

// Copies the ranges of one id under one pin. False: the object is not in this node's memory, or no
// pin cell is free.
bool read_local_ranges(Client& client, std::span<obj_range* const> ranges) {
  obj_view view;
  if (client.reader().try_view(id_of(ranges.front()->id), view) != LocalReader::Attempt::kViewed)
    return false;
  for (obj_range* const range : ranges) {
    range->object_bytes = view.data_bytes;
    range->status = is_inside(*range) ? OBJ_OK : OBJ_ERANGE;
    if (range->status != OBJ_OK) continue;
    std::copy_n(static_cast<const std::byte*>(view.data) + range->offset, range->size_bytes,
                static_cast<std::byte*>(range->buffer));
  }
  client.reader().release(view);
  return true;
}

std::string range_failure_text(RangeBatch::Failure failure) {
  using enum session::RangeVerdict;
  const std::string holder =
      failure.node != 0 ? "node " + std::to_string(failure.node) : "this node";
  switch (failure.verdict) {
    case kAbsent: return "it was not found in the time given";
    case kNotReady: return "it is not sealed yet, or no live node can read it";
    case kNoDirectory: return "the directory did not say in time where it is";
    case kMoved: return "it is not where the directory reports it, on " + holder;
    case kUnreachable:
    case kStalled: return "its holder, " + holder + ", does not answer";
    case kHolderDied: return "its last holder, " + holder + ", has died or stopped";
    case kUnreadable: return "the storage of " + holder + " does not answer or cannot read it";
    case kDamaged: return "its record in storage is damaged, as read by " + holder;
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

Status report_ranges(const obj_range& first, size_t failed, size_t count, std::string why) {
  if (lacks_buffer(first)) why = "its buffer is NULL";
  if (first.status == OBJ_ERANGE) {
    why = "the object has only " + std::to_string(first.object_bytes) + " bytes";
  }
  const std::string others = count == 1 ? ""
                                        : std::to_string(failed) + " of " + std::to_string(count) +
                                              " ranges failed, the first being ";
  return fail(static_cast<Status>(first.status),
              "%s%" PRIu64 " bytes at offset %" PRIu64 " of object %s: %s", others.c_str(),
              first.size_bytes, first.offset, hex_text(id_of(first.id)).data(), why.c_str());
}

}  // namespace

Status read_ranges(Client& client, std::span<obj_range> ranges, int32_t timeout_ms,
                   const obj_range_options& options) {
  std::vector<obj_range*> misses;
  std::vector<obj_range*> grouped = grouped_by_id(ranges);
  std::erase_if(grouped, [](obj_range* range) {
    if (!lacks_buffer(*range)) return false;
    range->status = OBJ_EINVAL;
    return true;
  });
  for (auto begin = grouped.begin(); begin != grouped.end();) {
    const auto end = std::find_if(begin + 1, grouped.end(), [&](const obj_range* range) {
      return !has_same_id(*range, **begin);
    });
    if (!read_local_ranges(client, {begin, end})) misses.insert(misses.end(), begin, end);
    begin = end;
  }
  std::optional<RangeCall> call;
  if (!misses.empty()) call.emplace(client, timeout_ms, options).run(misses);
  const auto has_failed = [](const obj_range& range) { return range.status != OBJ_OK; };
  const auto first = std::ranges::find_if(ranges, has_failed);
  if (first == ranges.end()) return OBJ_OK;
  const auto failed = static_cast<size_t>(std::ranges::count_if(ranges, has_failed));
  const bool is_explained = first->status == OBJ_ERANGE || lacks_buffer(*first);
  return report_ranges(*first, failed, ranges.size(), is_explained ? "" : call->explain(*first));
}

RangeCall::RangeCall(Client& client, int32_t timeout_ms, const obj_range_options& options)
    : client_(client),
      options_(options),
      next_question_ns_(monotonic_ns() + kCancelCheckNs),
      batch_(monotonic_ns(), timeout_ms, (options.flags & OBJ_RANGE_NO_WAIT) == 0),
      deadline_ns_(batch_.deadline_ns()) {}

RangeCall::~RangeCall() {
  for (; received_ < sent_; received_++) {
    Flight& flight = flights_[received_ % kLanesMax];
    Progress& progress = client_.progress();
    if (!progress.abandon(*flight.operation)) progress.recycle(*flight.operation);
    client_.range_lanes().give_back(flight.lane, true);
  }
}

void RangeCall::run(std::span<obj_range* const> ranges) {
  for (obj_range* const range : ranges) batch_.add(*range);
  const auto ran = run_rounds();
  if (ran) return;
  interruption_ = ran.error();
  batch_.fail_open(interruption_);
}

std::string RangeCall::explain(const obj_range& range) const {
  return range.status == interruption_ ? last_error()
                                       : range_failure_text(batch_.failure_of(range));
}

OrStatus<void> RangeCall::run_rounds() {
  for (uint64_t pause_ns = kFirstRetryNs;; pause_ns = std::min(2 * pause_ns, kLongestRetryNs)) {
    if (auto ran = run_round(); !ran) return ran;
    if (!batch_.has_open()) return {};
    const uint64_t retry_ns = std::min(monotonic_ns() + pause_ns, deadline_ns_);
    if (auto slept = sleep_until(retry_ns); !slept) return slept;
    const uint64_t now_ns = monotonic_ns();
    if (now_ns >= deadline_ns_) return {};
    batch_.next_round(now_ns);
  }
}

OrStatus<void> RangeCall::run_round() {
  while (batch_.has_unsent() || received_ < sent_) {
    std::optional<uint32_t> lane;
    if (received_ == sent_) {
      const auto awaited = await_lane();
      if (!awaited) return std::unexpected(awaited.error());
      lane = *awaited;
    } else if (batch_.has_unsent() && sent_ - received_ < kLanesMax) {
      lane = client_.range_lanes().take({});
    }
    if (auto done = lane ? send(*lane) : receive(); !done) return done;
  }
  return {};
}

OrStatus<uint32_t> RangeCall::await_lane() {
  const uint64_t until_ns = tags_by_ns(client_, deadline_ns_);
  do {
    const auto lane = client_.range_lanes().take(std::chrono::nanoseconds(kCancelCheckNs));
    if (lane) return *lane;
    if (const auto may = may_continue(); !may) return std::unexpected(may.error());
  } while (monotonic_ns() < until_ns);
  return std::unexpected(fail(OBJ_ELIMIT,
                              "other threads use all %u range lanes of this client: give this "
                              "thread a client of its own",
                              client_.layout().range_lanes));
}

OrStatus<void> RangeCall::send(uint32_t lane) {
  Flight& flight = flights_[sent_ % kLanesMax];
  batch_.fill(client_.range_lanes()[lane], flight.pieces);
  Order order{Order::Kind::kReadRanges};
  order.deadline_ns = deadline_ns_;
  order.lane = lane;
  order.count = static_cast<uint32_t>(flight.pieces.size());
  const auto admitted = client_.progress().admit(order, tags_by_ns(client_, deadline_ns_));
  if (!admitted) {
    client_.range_lanes().give_back(lane, false);
    return std::unexpected(admitted.error());
  }
  flight.lane = lane;
  flight.operation = admitted->operation;
  sent_++;
  client_.progress().post(*flight.operation, &flight.waiter, Progress::Send::kNow);
  return {};
}

OrStatus<void> RangeCall::receive() {
  Flight& flight = flights_[received_ % kLanesMax];
  Progress& progress = client_.progress();
  const uint64_t gives_up_ns = give_up_ns(client_, deadline_ns_);
  while (!progress.wait(flight.waiter, monotonic_ns() + kCancelCheckNs)) {
    if (auto may = may_continue(); !may) return may;
    if (monotonic_ns() < gives_up_ns) continue;
    return std::unexpected(fail(OBJ_ETIMEOUT, "objd does not answer (stopped or overloaded?)"));
  }
  const Operation& operation = *flight.operation;
  if (operation.is_disconnected()) return std::unexpected(disconnected());
  RangeLanes& lanes = client_.range_lanes();
  batch_.take(operation.succeeded() ? &lanes[flight.lane] : nullptr, flight.pieces, monotonic_ns());
  lanes.give_back(flight.lane, operation.answer().state == session::kLaneIsBusy);
  progress.recycle(*flight.operation);
  received_++;
  return may_continue();
}

OrStatus<void> RangeCall::sleep_until(uint64_t until_ns) {
  const uint64_t now_ns = monotonic_ns();
  if (now_ns < until_ns) std::this_thread::sleep_for(std::chrono::nanoseconds(until_ns - now_ns));
  return may_continue();
}

OrStatus<void> RangeCall::may_continue() {
  if (options_.is_cancelled == nullptr || monotonic_ns() < next_question_ns_) return {};
  next_question_ns_ = monotonic_ns() + kCancelCheckNs;
  if (options_.is_cancelled(options_.context) == 0) return {};
  return std::unexpected(fail(OBJ_ECANCELLED, "the call was cancelled"));
}

}  // namespace obj::client
