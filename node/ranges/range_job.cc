// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_job.hh"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "client/session/hello.hh"
#include "base/check.hh"
#include "node/cluster/locations.hh"
#include "node/cluster/remote_objects.hh"
#include "node/ranges/range_judge.hh"

namespace obj {

using session::RangeVerdict;

// A range does not wait for what pulls have taken since its last turn, or a long pull would starve
// it. Pulls get their turn when that debt is paid, because the node steps them first.
uint64_t RangeSources::next_turn_ns() const {
  if (paid_at_ns == 0) return 0;
  return std::min(paid_at_ns, cluster->driver().manager().scheduler().ready_at_ns(PullClass::kGet));
}

void RangeSources::charge(uint32_t size_bytes) {
  ReadScheduler& scheduler = cluster->driver().manager().scheduler();
  scheduler.charge(PullClass::kGet, size_bytes, now_ns);
  paid_at_ns = scheduler.ready_at_ns(PullClass::kGet);
}

void RangeJob::begin(SessionId session, session::RangeLane& lane, uint32_t count, bool is_local,
                     uint16_t features) {
  lane_ = &lane;
  count_ = open_ = count;
  is_local_ = is_local;
  features_ = features;
  buffers_.clear();
  if (entries_.size() < count) entries_.resize(count);
  for (uint32_t index = 0; index < count; index++) {
    Entry& entry = entries_[index];
    entry.task.begin(lane.requests[index]);
    entry.stage = Stage::kNew;
    entry.is_located = false;
    entry.tried = 0;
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

void RangeJob::advance() {
  has_turn_ = sources_.next_turn_ns() <= sources_.now_ns;
  if (has_turn_ && is_throttled()) {
    ready_.insert(ready_.end(), throttled_.begin(), throttled_.end());
    throttled_.clear();
    has_progress_ = true;
  }
  if (ready_.empty()) return;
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
  if (!unlocated_.empty()) send_lookups();
}

void RangeJob::schedule(uint32_t index, Next next) {
  Entry& entry = entries_[index];
  if (next == Next::kDone) return close(entry);
  entry.stage = Stage::kReady;
  entry.next = next;
  ready_.push_back(index);
}

void RangeJob::close(Entry& entry) {
  entry.stage = Stage::kDone;
  open_--;
}

// ---- this node ----------------------------------------------------------------------------------

void RangeJob::look_here(uint32_t index) {
  Entry& entry = entries_[index];
  RangeTask& task = entry.task;
  const ClusterParts& parts = sources_.parts;
  const ObjectId& id = task.copy().id;
  if (const auto sight = parts.store.look_up(id)) {
    if (sight->placement.is_moving || copied_bytes_ >= kTurnBytes) return ready_.push_back(index);
    if (sight->sealed) return copy_from_memory(index, *parts.store.find_sealed(id));
    task.result().verdict = RangeVerdict::kNotReady;
  }
  const SpilledObject* const record = parts.find_record(id);
  if (record == nullptr) {
    if (parts.is_withheld(id)) task.result().verdict = RangeVerdict::kNotReady;
    return locate(index);
  }
  const SpillCopy& copy = record->copy;
  if (!task.set_put(copy.data_bytes, copy.metadata_bytes, copy.origin, copy.version)) {
    return close(entry);
  }
  if (is_local_) {
    task.note_failure(RangeVerdict::kLate);
    return close(entry);
  }
  entry.source = Source::kOwnRecord;
  carry_out(index, task.use({}, kRecordSlot, copy.origin, 0));
}

void RangeJob::copy_from_memory(uint32_t index, const Placement& placement) {
  Entry& entry = entries_[index];
  const ClusterParts& parts = sources_.parts;
  RangeTask& task = entry.task;
  const uint32_t origin = shape_of(placement, parts.self).origin;
  if (!task.set_put(placement.data_bytes, placement.metadata_bytes, origin, placement.version)) {
    return close(entry);
  }
  if (placement.offset >= parts.arena.size()) {  // in the fallback file
    entry.source = Source::kOwnRecord;
    return carry_out(index, task.use({}, kRecordSlot, origin, 0));
  }
  const session::RangeRequest& request = task.request();
  std::memcpy(entry.destination, &parts.arena[placement.offset + request.offset],
              request.size_bytes);
  copied_bytes_ += request.size_bytes;
  task.result().verdict = RangeVerdict::kOk;
  close(entry);
}

// ---- the directory ------------------------------------------------------------------------------

void RangeJob::locate(uint32_t index) {
  Entry& entry = entries_[index];
  if (sources_.cluster == nullptr) return close(entry);
  if (is_local_) {
    RangeVerdict& verdict = entry.task.result().verdict;
    if (verdict == RangeVerdict::kAbsent) verdict = RangeVerdict::kNotHere;
    return close(entry);
  }
  entry.stage = Stage::kLocating;
  unlocated_.push_back(index);
}

void RangeJob::send_lookups() {
  std::array<ObjectId, directory::wire::kLookupIdsMax> ids;
  for (std::span<const uint32_t> rest = unlocated_; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), ids.size()));
    rest = rest.subspan(some.size());
    for (size_t i = 0; i < some.size(); i++) ids[i] = entries_[some[i]].task.copy().id;
    lookups_.push_back(sources_.cluster->directory().lookup_batch(
        std::span(ids).first(some.size()),
        [this, indices = std::vector(some.begin(), some.end())](directory::wire::Answers answers) {
          on_located(indices, answers);
        }));
  }
  unlocated_.clear();
}

void RangeJob::on_located(std::span<const uint32_t> indices, directory::wire::Answers answers) {
  sources_.timer.wake();
  has_progress_ = true;
  const directory::DirectoryClient& client = sources_.cluster->directory();
  for (const uint32_t index : indices) {
    Entry& entry = entries_[index];
    OBJ_CHECK(answers.next(entry.located));
    // The answer may be older than a delete that this node has begun.
    if (entry.located.status != directory::LookupStatus::kRetry &&
        client.is_deleting(entry.task.copy().id)) {
      entry.located.status = directory::LookupStatus::kUnknown;
    }
    entry.is_located = true;
    schedule(index, Next::kPickSource);
  }
}

void RangeJob::cancel_lookups() {
  for (const auto ticket : lookups_) sources_.cluster->directory().cancel_batch(ticket);
  lookups_.clear();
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
    if (may_return(status) && (features_ & session::kFeatureSilentRanges) != 0) {
      result.verdict = RangeVerdict::kSilent;
    }
    result.holder = {entry.located.last_holder, 0};
    return;
  }
  PeerTable& peers = sources_.cluster->driver().peers();
  if (holder.node != 0 && peers.check_ended(holder.node, holder.life, sources_.now_ns)) {
    result.verdict = RangeVerdict::kHolderDied;
    result.holder = holder;
  }
}

// ---- sources ------------------------------------------------------------------------------------

// The lowest goes first. Negative: this copy is no source.
int RangeJob::rank_of(const directory::Location& location) const {
  const ClusterParts& parts = sources_.parts;
  const bool is_refused = location.copy.state != directory::CopyState::kShared &&
                          sources_.cluster->directory().is_absent(location.node.node);
  if (location.node.node == parts.self.node || is_refused) return -1;
  const int penalty =
      sources_.cluster->driver().peers().failed_paths().is_avoided(location.node) ? 3 : 0;
  switch (location.copy.state) {
    case directory::CopyState::kSealed: return penalty;
    case directory::CopyState::kShared: {
      const SharedPlace place = place_of(location.copy, location.node.node);
      return parts.storage != nullptr && parts.storage->reaches(place) ? 1 : -1;
    }
    case directory::CopyState::kSpilled: return 2 + penalty;
    case directory::CopyState::kPartial: break;
  }
  return -1;
}

RangeJob::Next RangeJob::pick_source(Entry& entry) {
  RangeTask& task = entry.task;
  const directory::Answer& located = entry.located;
  const directory::ObjectShape& shape = located.shape;
  if (located.status != directory::LookupStatus::kFound) {
    note_no_copy(entry);
    return Next::kDone;
  }
  if (shape.data_bytes > kDataBytesMax ||
      !task.set_put(shape.data_bytes, shape.metadata_bytes, shape.origin, shape.version)) {
    return Next::kDone;
  }
  uint32_t best = 0;
  int best_rank = -1;
  // The pieces of a long range take turns among the copies in memory. They stay with one record,
  // because its holder may have to read all of it to verify any piece.
  const uint64_t piece = task.request().offset / session::kLaneDataBytes;
  for (uint32_t turn = 0; turn < located.copies_shown && best_rank != 0; turn++) {
    const auto i = static_cast<uint32_t>((piece + turn) % located.copies_shown);
    const int rank = (entry.tried >> i & 1) != 0 ? -1 : rank_of(located.copies[i]);
    if (rank < 0 || (best_rank >= 0 && std::pair(rank, i) > std::pair(best_rank, best))) continue;
    best = i;
    best_rank = rank;
  }
  if (best_rank < 0) {
    if (task.has_failed()) return Next::kDone;
    // The verdict names an absent holder, so that the call fails as if it had tried that node.
    const auto absent = std::ranges::find_if(located.shown(), [this](const auto& each) {
      return sources_.cluster->directory().is_absent(each.node.node);
    });
    const bool has_absent = absent != located.shown().end();
    if (has_absent) task.use(absent->node, absent->copy.slot, absent->copy.generation, 0);
    task.note_failure(has_absent ? RangeVerdict::kUnreachable : RangeVerdict::kNotReady);
    return Next::kDone;
  }
  entry.tried = static_cast<uint8_t>(entry.tried | 1U << best);
  const auto& [node, copy] = located.copies[best];
  if (copy.state != directory::CopyState::kShared) {
    entry.source = Source::kOtherNode;
    return task.use(node, copy.slot, copy.generation, copy.offset);
  }
  entry.source = Source::kSharedRecord;
  entry.shared_place = sources_.parts.storage->local_place(place_of(copy, node.node));
  return task.use({}, kRecordSlot, shape.origin, 0);
}

// ---- reads --------------------------------------------------------------------------------------

void RangeJob::carry_out(uint32_t index, Next next) {
  Entry& entry = entries_[index];
  if (next == Next::kPickSource) {
    if (!entry.is_located) return locate(index);
    next = pick_source(entry);
  }
  if (next == Next::kDone) return close(entry);
  if (next == Next::kPostRead && entry.source == Source::kOtherNode) {
    entry.next = next;
    if (!has_turn_) return throttled_.push_back(index);
    sources_.charge(entry.task.request().size_bytes);
    turn_bytes_ += entry.task.request().size_bytes;
    if (turn_bytes_ >= kTurnBytes) has_turn_ = sources_.next_turn_ns() <= sources_.now_ns;
  }
  post(index, next == Next::kPostCheck);
}

void RangeJob::post(uint32_t index, bool is_check) {
  Entry& entry = entries_[index];
  entry.stage = Stage::kPosted;
  in_flight_++;
  ReadOrder order = entry.task.order(first_cookie_ + index, entry.destination);
  if (entry.source == Source::kOtherNode) {
    sources_.remote_reads++;
    entry.posted_ns = sources_.now_ns;
    PeerTable& peers = sources_.cluster->driver().peers();
    if (!is_check) return peers.post(order.copy.node, order);
    return peers.post(order.copy.node, CheckOrder{order.cookie, order.copy});
  }
  if (is_check) order.size_bytes = 0;
  if (entry.source == Source::kOwnRecord) return sources_.records.post(order, nullptr);
  const directory::ObjectShape& shape = entry.located.shape;
  const SpilledObject record{{order.copy.id, shape.origin, shape.data_bytes, shape.metadata_bytes,
                              shape.version, shape.attributes},
                             entry.shared_place};
  sources_.records.post(order, &record);
}

// False: the job has finished, and the completion only gives the memory back.
bool RangeJob::take_completion(Entry& entry, const Error* error) {
  in_flight_--;
  has_progress_ = true;
  if (entry.source == Source::kOtherNode) {
    sources_.remote_reads--;
    if (error != nullptr) {
      sources_.cluster->driver().peers().on_failed(
          entry.task.copy().node, *error, std::max(sources_.now_ns, sources_.timer.now_ns()));
    }
  }
  return entry.stage == Stage::kPosted;
}

void RangeJob::on_read_done(uint32_t index, const Result<ReadProof>& result, ReadVia via) {
  Entry& entry = entries_[index];
  if (result && entry.source == Source::kOtherNode) {
    entry.via = via;
    sources_.cluster->driver().count_received(via, entry.task.copy().node.node,
                                              entry.task.request().size_bytes);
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
  const Entry& entry = entries_[index];
  if (entry.source != Source::kOtherNode) return sources_.records.cancel(first_cookie_ + index);
  PeerTable& peers = sources_.cluster->driver().peers();
  const RemoteCopy& copy = entry.task.copy();
  // Calls with a short timeout would otherwise never see the path fail, and choose it each time.
  if (!copy.is_record() && sources_.now_ns >= entry.posted_ns + kSilentPathNs) {
    peers.failed_paths().on_failed(copy.node, sources_.now_ns);
  }
  peers.cancel(copy.node, first_cookie_ + index);
}

// ---- ends ---------------------------------------------------------------------------------------

void RangeJob::give_up_waiting() {
  cancel_lookups();
  for (uint32_t index = 0; index < count_; index++) {
    Entry& entry = entries_[index];
    if (entry.stage == Stage::kPosted) {
      cancel_post(index);
      if (entry.source == Source::kOtherNode) continue;
      // A silent disk keeps the destination of a direct read, so the client must ask again, in
      // another lane.
      entry.task.note_failure(RangeVerdict::kUnreadable);
      close(entry);
    }
    if (entry.stage != Stage::kLocating) continue;
    if (!entry.task.has_failed()) entry.task.note_failure(RangeVerdict::kNoDirectory);
    close(entry);
  }
}

void RangeJob::stop() {
  cancel_lookups();
  ready_.clear();
  throttled_.clear();
  for (uint32_t index = 0; index < count_; index++) {
    Entry& entry = entries_[index];
    const Stage stage = entry.stage;
    if (stage != Stage::kDone) {
      entry.task.note_failure(stage == Stage::kLocating ? RangeVerdict::kNoDirectory
                                                        : RangeVerdict::kLate);
      close(entry);
      if (stage == Stage::kPosted) cancel_post(index);
    }
  }
}

// The holder sees a two-sided read, but not its place in a batch.
void RangeJob::note_uses(uint64_t batch) {
  if (sources_.cluster == nullptr) return;
  UseNotices& uses = sources_.cluster->uses();
  for (Entry& entry : std::span(entries_).first(count_)) {
    const bool is_news = entry.via && (entry.via != ReadVia::kUcx || batch != 0);
    const RemoteCopy& copy = entry.task.copy();
    if (is_news && !copy.is_record()) uses.note(copy.node.node, copy.id, batch);
  }
  if (batch != 0) uses.hurry();
}

void RangeJob::write_results() {
  // Asking may take a system call, so each buffer is asked once.
  std::vector<const RegisteredBuffer*> broken;
  for (const auto& [number, buffer] : buffers_) {
    if (buffer != nullptr && !buffer->is_intact()) broken.push_back(buffer.get());
  }
  for (uint32_t index = 0; index < count_; index++) {
    Entry& entry = entries_[index];
    session::RangeResult result = entry.task.result();
    if (std::ranges::find(broken, entry.buffer) != broken.end()) {
      result.verdict = RangeVerdict::kBadBuffer;
    }
    if (!session::names_put(result.verdict) && (features_ & session::kFeatureJudgedRanges) != 0) {
      const auto before = std::bit_cast<session::RangeFailure>(lane_->results[index]);
      result = std::bit_cast<session::RangeResult>(judge_range(before, result, sources_.now_ns));
    }
    lane_->results[index] = result;
  }
}

}  // namespace obj
