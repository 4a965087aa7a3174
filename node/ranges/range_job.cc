// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_job.hh"

#include <algorithm>
#include <bit>
#include <cstring>

#include "client/session/hello.hh"
#include "directory/client/directory_client.hh"
#include "fabric/pull/source_order.hh"
#include "node/base/location_reporter.hh"
#include "node/get/pull_driver.hh"
#include "node/get/remote_restores.hh"
#include "node/get/use_notices.hh"
#include "node/ranges/range_task.hh"

namespace obj {

using session::RangeVerdict;

RangeSources::RangeSources(NodeParts& of, const BufferTable& registered,
                           std::function<void(uint64_t)> advance, ReadCompletions& completions,
                           ClusterParts* others)
    : parts(of),
      buffers(registered),
      timer(of.timers, std::move(advance)),
      records(of, completions),
      cluster(others),
      peers(others != nullptr ? &others->driver.peers() : nullptr),
      scheduler(others != nullptr ? &others->driver.manager().scheduler() : nullptr) {}

// A range does not wait for what pulls have taken since its last turn, or a long pull would starve
// it. Pulls get their turn when that debt is paid, unless a completion wakes the ranges just then.
uint64_t RangeSources::next_turn_ns() const {
  if (paid_at_ns == 0) return 0;
  return std::min(paid_at_ns, scheduler->ready_at_ns(PullClass::kGet));
}

void RangeSources::refund(uint32_t size_bytes) {
  credit_bytes = std::min(credit_bytes + size_bytes, 2 * session::kLaneDataBytes);
  paid_at_ns = 0;
}

void RangeSources::charge(uint32_t size_bytes) {
  const uint32_t credited_bytes = std::min(credit_bytes, size_bytes);
  credit_bytes -= credited_bytes;
  size_bytes -= credited_bytes;
  scheduler->charge(PullClass::kGet, size_bytes, now_ns);
  paid_at_ns = scheduler->ready_at_ns(PullClass::kGet);
}

void RangeJob::begin(SessionId session, session::RangeLane& lane, const Terms& terms) {
  lane_ = &lane;
  terms_ = terms;
  open_ = terms.count;
  buffers_.clear();
  holders_.clear();
  locator_.begin(terms.count, {terms.call, terms.misses_fast, terms.may_wait});
  if (entries_.size() < terms.count) entries_.resize(terms.count);
  const auto before = std::bit_cast<session::RangeFailure>(lane.results[0]);
  const bool was_put_off = before.verdict == RangeVerdict::kLate;
  wanted_since_ns_ = was_put_off ? before.verdict_since_ns : sources_.now_ns;
  // Where the metadata of a replaced put begins is unknown.
  const bool takes_replaced = !terms.placing.in_metadata;
  for (uint32_t index = 0; index < terms.count; index++) {
    Entry& entry = entries_[index];
    entry.task.begin(lane.requests[index],
                     takes_replaced ? std::optional(lane.results[index].origin) : std::nullopt);
    entry.stage = Stage::kNew;
    entry.is_located = entry.is_partial = false;
    entry.via.reset();
    if (find_destination(session, entry)) {
      ready_.push_back(index);
    } else {
      close(entry);
    }
  }
}

// False: the verdict says why there is none.
bool RangeJob::find_destination(SessionId session, Entry& entry) {
  const session::RangeRequest& request = entry.task.request();
  std::span<std::byte> memory = lane_->data;
  uint64_t at = request.at;
  entry.buffer = nullptr;
  if (request.in_buffer != 0) {
    if (buffers_.empty() || buffers_.back().first != request.at) {
      buffers_.emplace_back(request.at, sources_.buffers.find(session, request.at));
    }
    entry.buffer = buffers_.back().second.get();
    memory = entry.buffer != nullptr ? entry.buffer->bytes() : std::span<std::byte>();
    at = request.in_buffer & ~session::kInBuffer;
  }
  if (request.size_bytes > session::kLaneDataBytes || at + request.size_bytes > memory.size()) {
    entry.task.result().verdict =
        request.in_buffer != 0 ? RangeVerdict::kBadBuffer : RangeVerdict::kOutside;
    return false;
  }
  entry.destination = memory.data() + at;
  return true;
}

void RangeJob::advance(const LaneShares& shares) {
  shares_ = &shares;
  ready_.insert(ready_.end(), crowded_.begin(), crowded_.end());
  crowded_.clear();
  has_turn_ = sources_.next_turn_ns() <= sources_.now_ns;
  if (has_turn_ && is_throttled()) {
    ready_.insert(ready_.end(), throttled_.begin(), throttled_.end());
    throttled_.clear();
    has_progress_ = true;
  }
  turn_bytes_ = copied_bytes_ = 0;
  advancing_.swap(ready_);
  for (const uint32_t index : advancing_) {
    if (entries_[index].stage == Stage::kNew) {
      look_here(index);
    } else {
      carry_out(index, entries_[index].next);
    }
  }
  advancing_.clear();
  locator_.advance(sources_.now_ns);
  if (watches_directory() && !sources_.cluster->directory.can_locate() &&
      !sources_.peers->failed_paths().may_be_restarting(0, sources_.now_ns)) {
    end_lookups();
  }
}

void RangeJob::show(uint32_t lane, LaneShares& shares) const {
  for (const Entry& entry : std::span(entries_).first(is_reading() ? terms_.count : 0)) {
    if (!entry.is_in_flight || entry.path == Path::kOwnRecord) continue;
    shares.note_read(lane, entry.task.source().node.node, entry.posted_ns);
  }
  for (const uint32_t index : crowded_) {
    shares.note_waiter(entries_[index].task.source().node.node, wanted_since_ns_);
  }
}

uint64_t RangeJob::quiet_since_ns(const Entry& entry, uint64_t since_ns) const {
  if (entry.path != Path::kOtherNode) return since_ns;
  const Source& copy = entry.task.source();
  return sources_.peers->failed_paths().quiet_since_ns(copy.node.node, copy.is_record(), since_ns);
}

uint64_t RangeJob::quiet_since_ns(uint64_t progress_ns) const {
  for (const Entry& entry : std::span(entries_).first(terms_.count)) {
    if (entry.stage == Stage::kPosted) progress_ns = quiet_since_ns(entry, progress_ns);
  }
  return progress_ns;
}

void RangeJob::schedule(uint32_t index, Next next) {
  Entry& entry = entries_[index];
  if (next == Next::kDone) return close(entry);
  entry.stage = Stage::kReady;
  entry.next = next;
  ready_.push_back(index);
}

bool RangeJob::set_put(RangeTask& task, const ObjectShape& shape) const {
  return task.set_put(shape, terms_.placing);
}

void RangeJob::close(Entry& entry) {
  entry.stage = Stage::kDone;
  open_--;
}

// ---- this node ----------------------------------------------------------------------------------

void RangeJob::look_here(uint32_t index) {
  Entry& entry = entries_[index];
  RangeTask& task = entry.task;
  NodeParts& parts = sources_.parts;
  const ObjectId& id = task.id();
  if (!parts.may_read()) {
    task.note_failure(RangeVerdict::kNoLease);
    return close(entry);
  }
  if (const auto local = parts.store.look_up(id)) {
    if (local->placement.is_moving || copied_bytes_ >= kTurnBytes) return ready_.push_back(index);
    if (local->sealed) return copy_from_memory(index, *parts.store.find_sealed(id));
    task.result().verdict = RangeVerdict::kNotReady;
  }
  const SpilledObject* const record = parts.find_record(id);
  if (record == nullptr) {
    if (parts.is_withheld(id)) task.result().verdict = RangeVerdict::kNotReady;
    return locate(index);
  }
  const ObjectShape shape = shape_of(shape_of(record->copy));
  if (const auto next = pick_replaced(entry, shape)) return carry_out(index, *next);
  if (!set_put(task, shape)) return close(entry);
  if (terms_.is_local) {
    task.note_failure(RangeVerdict::kLate);
    return close(entry);
  }
  entry.path = Path::kOwnRecord;
  carry_out(index, task.use_own_record());
}

void RangeJob::copy_from_memory(uint32_t index, const Placement& placement) {
  Entry& entry = entries_[index];
  NodeParts& parts = sources_.parts;
  RangeTask& task = entry.task;
  const ObjectShape shape = shape_of(shape_of(placement, parts.self));
  if (const auto next = pick_replaced(entry, shape)) return carry_out(index, *next);
  if (!set_put(task, shape)) return close(entry);
  if (placement.offset >= parts.arena.size()) {  // in the fallback file
    entry.path = Path::kOwnRecord;
    return carry_out(index, task.use_own_record());
  }
  const session::RangeRequest& request = task.request();
  std::memcpy(entry.destination, &parts.arena[placement.offset + request.offset],
              request.size_bytes);
  copied_bytes_ += request.size_bytes;
  task.result().verdict = RangeVerdict::kOk;
  close(entry);
}

// ---- other nodes --------------------------------------------------------------------------------

void RangeJob::locate(uint32_t index) {
  Entry& entry = entries_[index];
  if (sources_.cluster == nullptr) return close(entry);
  if (terms_.is_local) {
    RangeVerdict& verdict = entry.task.result().verdict;
    if (verdict == RangeVerdict::kAbsent) verdict = RangeVerdict::kNotHere;
    return close(entry);
  }
  entry.stage = Stage::kLocating;
  RangeTask& task = entry.task;
  auto advice = std::bit_cast<session::RangeAdvice>(lane_->results[index]);
  // This round has found no trace of the object yet, here or at a holder.
  const bool is_fresh = task.result().verdict == RangeVerdict::kAbsent && !entry.is_partial;
  if (is_fresh && advice.verdict == RangeVerdict::kAbsent && task.request().holder.node == 0) {
    return locator_.await(index, task.id(), entry.located, sources_.now_ns);
  }
  if (!is_fresh || advice.verdict != RangeVerdict::kOk) advice = {};
  if (!terms_.follows_hints || task.has_begun() || task.request().size_bytes > kHintedBytesMax) {
    advice.follows_hint = 0;
  }
  locator_.find(index, task.id(), advice, entry.located);
}

void RangeJob::on_located(uint32_t index, bool is_partial) {
  Entry& entry = entries_[index];
  has_progress_ = true;
  entry.is_located = true;
  entry.is_partial = is_partial;
  entry.shared = entry.located.shown();
  fill_record(entry.located.shape, entry.shared, sources_.parts.self, sources_.cluster->directory,
              entry.untried);
  schedule(index, Next::kPickSource);
}

void RangeJob::end_lookups() {
  locator_.cancel();
  for (Entry& entry : std::span(entries_).first(terms_.count)) {
    if (entry.stage != Stage::kLocating) continue;
    if (!entry.task.has_failed()) entry.task.note_failure(RangeVerdict::kNoDirectory);
    close(entry);
  }
}

// What this node has found itself, such as a put in progress or a damaged record, outranks a loss.
void RangeJob::note_no_copy(Entry& entry) {
  using directory::LookupStatus;
  const LookupStatus status = entry.located.status;
  if (status == LookupStatus::kRetry) return entry.task.note_failure(RangeVerdict::kNoDirectory);
  session::RangeResult& result = entry.task.result();
  if (result.verdict != RangeVerdict::kAbsent) return;
  const session::RangeHolder holder = entry.task.request().holder;
  // Like a get, a call that was reading an object that is not kept does not wait for its holder.
  if (status == LookupStatus::kSilent && holder.node != 0) {
    result.verdict = RangeVerdict::kUnreachable;
    result.holder = holder;
    return;
  }
  if (status != LookupStatus::kUnknown) {
    result.verdict = status == LookupStatus::kLost ? RangeVerdict::kLost : RangeVerdict::kMissing;
    if (may_return(status)) {
      result.verdict = RangeVerdict::kSilent;
    }
    result.holder = {entry.located.last_holder, 0};
    return;
  }
  if (holder.node != 0 && sources_.peers->check_ended(holder.node, holder.life, sources_.now_ns)) {
    result.verdict = RangeVerdict::kHolderDied;
    result.holder = holder;
  }
}

// ---- sources ------------------------------------------------------------------------------------

RangeJob::Next RangeJob::pick_source(Entry& entry) {
  RangeTask& task = entry.task;
  if (entry.located.status != directory::LookupStatus::kFound) {
    note_no_copy(entry);
    return Next::kDone;
  }
  const std::optional<ObjectShape>& shape = entry.untried.shape;
  if (!shape) return Next::kDone;
  if (const auto next = pick_replaced(entry, *shape)) return *next;
  if (!set_put(task, *shape)) return Next::kDone;
  NodeParts& parts = sources_.parts;
  const FailedPaths& paths = sources_.peers->failed_paths();
  std::vector<Source>& untried = entry.untried.sources;
  const directory::DirectoryClient& client = sources_.cluster->directory;
  // A holder may have become absent during the read of another copy.
  std::erase_if(untried, [&](const Source& each) { return client.is_absent(each.node.node); });
  const uint64_t piece = task.request().offset / session::kLaneDataBytes;
  const Source* const best = best_source(untried, shape->transfer_bytes, piece, paths);
  entry.shared = find_shared(entry.shared, parts.self, parts.storage);
  if (best != nullptr && (entry.shared.empty() || rank_of(*best, paths.is_avoided(best->node)) <
                                                      SourceRank::kSharedStorage)) {
    entry.path = Path::kOtherNode;
    const Next next = task.use(*best);
    std::erase_if(untried, [&](const Source& each) { return each.same_copy(task.source()); });
    if (!terms_.misses_fast || shape->attributes.is_kept() ||
        !paths.is_avoided(task.source().node)) {
      return next;
    }
    sources_.peers->probe_paths();
    task.note_failure(RangeVerdict::kUnreachable);
    return pick_source(entry);
  }
  if (entry.shared.empty()) {
    if (!task.has_failed()) note_no_source(entry);
    return Next::kDone;
  }
  const auto& [writer, copy] = entry.shared.front();
  entry.shared = entry.shared.subspan(1);
  entry.path = Path::kSharedRecord;
  entry.shared_place = parts.storage->local_place(place_of(copy, writer.node));
  return task.use_own_record();
}

// Nothing: the range is read from the put that was found.
std::optional<RangeJob::Next> RangeJob::pick_replaced(Entry& entry, const ObjectShape& found) {
  if (!entry.task.is_overtaken_by(found) || terms_.is_local || sources_.peers == nullptr)
    return std::nullopt;
  const session::RangeHolder named = entry.task.request().holder;
  const std::optional<SourceNode> holder = sources_.peers->find(named.node, named.life);
  if (!holder || sources_.cluster->directory.is_absent(named.node)) return std::nullopt;
  entry.path = Path::kOtherNode;
  return entry.task.use_replaced(*holder, found);
}

// The verdict names an absent holder, so that the call fails as if it had tried that node.
void RangeJob::note_no_source(Entry& entry) {
  for (const directory::Location& each : entry.located.shown()) {
    if (!sources_.cluster->directory.is_absent(each.node.node)) continue;
    entry.task.use({.node = each.node});
    return entry.task.note_failure(RangeVerdict::kUnreachable);
  }
  entry.task.note_failure(RangeVerdict::kNotReady);
}

// ---- reads --------------------------------------------------------------------------------------

void RangeJob::carry_out(uint32_t index, Next next) {
  Entry& entry = entries_[index];
  if (next == Next::kPickSource) {
    if (entry.is_partial && entry.task.has_failed() &&
        entry.task.result().verdict != RangeVerdict::kLate) {
      entry.task.forget_failures();  // so that a hint changes no verdict
      entry.is_located = false;
    }
    if (!entry.is_located) return locate(index);
    next = pick_source(entry);
  }
  if (next == Next::kDone) return close(entry);
  entry.next = next;
  // Shared storage counts as node 0.
  const LaneShares::Turn turn = entry.path != Path::kOwnRecord
                                    ? take_turn(entry.task.source().node.node)
                                    : LaneShares::Turn::kRead;
  if (turn == LaneShares::Turn::kWait) return crowded_.push_back(index);
  if (turn == LaneShares::Turn::kGiveBack) {
    entry.task.note_failure(RangeVerdict::kLate);
    return schedule(index, Next::kPickSource);
  }
  if (next == Next::kPostRead && entry.path == Path::kOtherNode && !entry.task.is_repeating()) {
    if (!has_turn_) return throttled_.push_back(index);
    sources_.charge(entry.task.request().size_bytes);
    turn_bytes_ += entry.task.request().size_bytes;
    if (turn_bytes_ >= kTurnBytes) has_turn_ = sources_.next_turn_ns() <= sources_.now_ns;
  }
  post(index, next == Next::kPostCheck);
}

LaneShares::Turn RangeJob::take_turn(uint32_t node) {
  if (std::ranges::find(holders_, node) != holders_.end()) return LaneShares::Turn::kRead;
  const LaneShares::Turn turn = shares_->turn_at(node, wanted_since_ns_, sources_.now_ns);
  if (turn == LaneShares::Turn::kRead) holders_.push_back(node);
  return turn;
}

// Whether other reads of the copy are likely to follow, so that it needs a lease. Over verbs that
// costs a round trip, so of a lane's small pieces only the first asks for one.
bool RangeJob::is_part(uint32_t index) const {
  const RangeTask& task = entries_[index].task;
  if (task.source().is_record() || task.is_whole()) return false;
  if (task.request().size_bytes >= session::kLaneDataBytes / 2) return true;
  return index == 0 &&
         (task.has_begun() || (terms_.count > 1 && entries_[1].task.id() == task.id()));
}

void RangeJob::post(uint32_t index, bool is_check) {
  Entry& entry = entries_[index];
  entry.stage = Stage::kPosted;
  entry.is_in_flight = true;
  entry.is_cancelled = false;
  entry.posted_ns = sources_.now_ns;
  in_flight_++;
  ReadOrder order = entry.task.order(first_cookie_ + index, entry.destination);
  if (entry.path == Path::kOtherNode) {
    sources_.remote_reads++;
    order.is_part = is_part(index);
    if (!is_check) return sources_.peers->post(order);
    return sources_.peers->post(CheckOrder{order.cookie, order.copy});
  }
  if (entry.path == Path::kOwnRecord) return sources_.records.post(order, nullptr);
  const directory::ObjectShape& shape = entry.located.shape;
  const SpilledObject record{{order.copy.id, shape.origin, shape.data_bytes, shape.metadata_bytes,
                              shape.version, shape.attributes},
                             entry.shared_place};
  sources_.records.post(order, &record);
}

// False: the job has finished, and the completion only gives the memory back.
bool RangeJob::take_completion(Entry& entry, const Error* error) {
  in_flight_--;
  entry.is_in_flight = false;
  has_progress_ = true;
  if (entry.path == Path::kOtherNode) {
    sources_.remote_reads--;
    if (error != nullptr) {
      sources_.peers->on_failed(entry.task.source().node, *error,
                                std::max(sources_.now_ns, sources_.timer.now_ns()));
    }
  }
  return entry.stage == Stage::kPosted;
}

void RangeJob::on_read_done(uint32_t index, const Result<ReadProof>& result, ReadVia via) {
  Entry& entry = entries_[index];
  if (result && entry.path == Path::kOtherNode) {
    entry.via = via;
    // Of several copies, this one was the best.
    if (const Source& copy = entry.task.source();
        entry.is_located && entry.located.copies_shown > 1 && !copy.is_record()) {
      sources_.parts.hints.set_holder(HintKey(entry.task.id()), copy.node.node);
    }
    sources_.peers->on_delivered(entry.task.source().node, via, entry.task.request().size_bytes);
  }
  if (!result && entry.task.source().is_replaced_put()) {
    sources_.refund(entry.task.request().size_bytes);
  }
  if (!take_completion(entry, result ? nullptr : &result.error())) return;
  schedule(index, entry.task.on_read_done(result));
}

void RangeJob::on_check_done(uint32_t index, const Result<SlotSighting>& result) {
  Entry& entry = entries_[index];
  if (!take_completion(entry, result ? nullptr : &result.error())) return;
  schedule(index, entry.task.on_check_done(result));
}

void RangeJob::cancel_post(uint32_t index) {
  Entry& entry = entries_[index];
  entry.is_cancelled = true;
  if (entry.path != Path::kOtherNode) return sources_.records.cancel(first_cookie_ + index);
  const Source& copy = entry.task.source();
  // Calls with a short timeout would otherwise never see the path fail, and choose it each time.
  if (!copy.is_record() &&
      sources_.now_ns >= quiet_since_ns(entry, entry.posted_ns) + kSilentPathNs) {
    sources_.peers->failed_paths().on_failed(copy.node, sources_.now_ns);
  }
  sources_.peers->cancel(copy.node, first_cookie_ + index);
}

// ---- ends ---------------------------------------------------------------------------------------

void RangeJob::give_up_waiting() {
  end_lookups();
  for (uint32_t index = 0; index < terms_.count; index++) {
    Entry& entry = entries_[index];
    if (entry.stage != Stage::kPosted) continue;
    cancel_post(index);
    if (entry.path == Path::kOtherNode) continue;
    // A silent disk keeps the destination of a direct read, so the client must ask again, in
    // another lane.
    entry.task.note_failure(RangeVerdict::kUnreadable);
    close(entry);
  }
}

void RangeJob::stop() {
  ready_.clear();
  throttled_.clear();
  crowded_.clear();
  for (uint32_t index = 0; index < terms_.count; index++) {
    Entry& entry = entries_[index];
    const Stage stage = entry.stage;
    if (stage == Stage::kDone) continue;
    if (!locator_.is_waiting(index)) {
      entry.task.note_failure(stage == Stage::kLocating ? RangeVerdict::kNoDirectory
                                                        : RangeVerdict::kLate);
    }
    close(entry);
  }
  locator_.cancel();
  cancel_reads(false);
}

bool RangeJob::cancel_reads(bool is_urgent) {
  bool goes_on = false;
  for (uint32_t index = 0; is_reading() && index < terms_.count; index++) {
    const Entry& entry = entries_[index];
    if (!entry.is_in_flight || entry.is_cancelled) continue;
    const uint64_t delivered_ns = quiet_since_ns(entry, 0);
    const bool delivers = delivered_ns != 0 && sources_.now_ns < delivered_ns + kDeliveringNs;
    if (delivers && !is_urgent && buffers_.empty()) {
      goes_on = true;
    } else {
      cancel_post(index);
    }
  }
  return goes_on;
}

// The holder sees a two-sided read, but not its place in a batch.
void RangeJob::note_uses(uint64_t batch, const Uses& later, Uses* deferred) {
  if (sources_.cluster == nullptr) return;
  UseNotices& uses = sources_.cluster->uses;
  const auto note = [&](uint32_t holder, const ObjectId& id) {
    if (deferred == nullptr) return uses.note(holder, id, batch);
    deferred->emplace_back(holder, id);
  };
  for (Entry& entry : std::span(entries_).first(terms_.count)) {
    const bool is_news = entry.via && (entry.via != ReadVia::kUcx || batch != 0);
    const Source& copy = entry.task.source();
    if (is_news && !copy.is_record()) note(copy.node.node, entry.task.id());
  }
  for (const auto& [holder, id] : later) note(holder, id);
  if (batch != 0) uses.flush();
}

// For a call that misses fast: the range has failed only because a node or the directory is away.
bool RangeJob::is_miss(const Entry& entry, const session::RangeResult& result) const {
  using enum RangeVerdict;
  const directory::Answer& located = entry.located;
  if (result.verdict == kNoLease) return true;
  bool is_away = false;
  if (result.verdict == kNoDirectory) {
    is_away = entry.is_located || !sources_.cluster->directory.can_locate();
  } else if (result.verdict == kSilent) {
    is_away = located.status == directory::LookupStatus::kSilent;
  } else if (result.verdict == kUnreachable || result.verdict == kStalled) {
    is_away = entry.is_located && (located.status != directory::LookupStatus::kFound ||
                                   !located.shape.attributes.is_kept());
  }
  const uint32_t node = result.verdict == kNoDirectory ? 0 : result.holder.node;
  return is_away && !sources_.peers->failed_paths().may_be_restarting(node, sources_.now_ns);
}

void RangeJob::write_results() {
  // Asking may take a system call, so each buffer is asked once.
  std::vector<const RegisteredBuffer*> broken;
  for (const auto& [number, buffer] : buffers_) {
    if (buffer != nullptr && !buffer->is_intact()) broken.push_back(buffer.get());
  }
  for (uint32_t index = 0; index < terms_.count; index++) {
    Entry& entry = entries_[index];
    session::RangeResult result = entry.task.result();
    if (terms_.misses_fast && is_miss(entry, result)) result.verdict = RangeVerdict::kAbsent;
    if (std::ranges::find(broken, entry.buffer) != broken.end()) {
      result.verdict = RangeVerdict::kBadBuffer;
    }
    if (!session::names_put(result.verdict)) {
      auto before = std::bit_cast<session::RangeFailure>(lane_->results[index]);
      // The grace period for a holder that is restarting begins when it is no longer expected.
      if (sources_.peers != nullptr &&
          sources_.peers->failed_paths().is_expected(before.holder.node, sources_.now_ns)) {
        before.verdict_since_ns = sources_.now_ns;
      }
      result = std::bit_cast<session::RangeResult>(judge_range(before, result, sources_.now_ns));
    }
    lane_->results[index] = result;
  }
}

}  // namespace obj
