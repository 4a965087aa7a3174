// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "fabric/pull/source_order.hh"

namespace obj {

namespace {

// A source whose slot cannot be looked at this many times in a row loses what waits for the look.
constexpr uint32_t kChecksFailedMax = 3;

// The limits of the delay between two probes of a sender in a broadcast.
constexpr uint64_t kSenderProbeLeastNs = 50'000;
constexpr uint64_t kSenderProbeMostNs = 10'000'000;
// A sender that answers probes is given so many times standby_after_ms, plus the time of a transfer
// at 64 MB/s. The limit is for a frozen sender, whose memory can answer without it.
constexpr uint64_t kAnsweringSenderFactor = 5;
constexpr uint64_t kAnsweringSenderNsPerByte = 16;
// How long a sender that was replaced may take for the reads that it has.
constexpr uint64_t kReplacedSenderNs = 250'000'000;

constexpr uint64_t ns(uint32_t ms) { return uint64_t{ms} * 1'000'000; }

}  // namespace

Pull::Pull(PullKey key, const ObjectId& id, const ObjectShape& shape, const PullOptions& options,
           uint64_t seed, FailedPaths* paths)
    : key_(key),
      id_(id),
      shape_(shape),
      options_(options),
      paths_(paths),
      chunks_(shape.transfer_bytes, options.object_chunk_size),
      jitter_(seed),
      restore_backoff_(ns(options.retry_least_ms), ns(options.retry_most_ms)),
      memory_backoff_(ns(options.retry_least_ms), ns(options.retry_most_ms)) {
  last_cause_ = {.error = {ErrorCode::kNotFound, 0, "no node has it"}, .object = id};
}

// ---- memory -------------------------------------------------------------------------------------

void Pull::on_granted(uint64_t now_ns, Actions& out) {
  OBJ_CHECK(state_ == State::kWaiting);
  OBJ_CHECK(memory_ == Memory::kAsked);
  memory_ = Memory::kGranted;
  state_ = State::kReading;
  granted_at_ns_ = now_ns;
  expect_sender(now_ns);
  move_on(now_ns, out);
}

void Pull::on_refused(const Error& error, uint64_t now_ns, Actions& out) {
  OBJ_CHECK(state_ == State::kWaiting);
  OBJ_CHECK(memory_ == Memory::kAsked);
  memory_ = Memory::kNotAsked;
  const bool may_pass = error.code == ErrorCode::kOutOfMemory || error.code == ErrorCode::kExists;
  if (may_pass) {
    memory_at_ns_ = now_ns + memory_backoff_.next(jitter_);
    move_on(now_ns, out);
  } else {
    fail({.error = error, .object = id_}, out);
  }
}

void Pull::ask_for_memory(uint64_t now_ns, Actions& out) {
  const bool due = state_ == State::kWaiting && memory_ == Memory::kNotAsked &&
                   now_ns >= memory_at_ns_ && has_live_source() && !is_parked_;
  if (!due) return;
  memory_ = Memory::kAsked;
  out.emplace_back(pull_action::Reserve{key_, id_, shape_});
}

// A pull whose grace period runs is about to fail anyway.
bool Pull::is_stalled(uint64_t since_ns, bool is_blocked) const {
  if (state_ != State::kReading || is_parked_ || lacks_source_ || progress_at_ns_ > since_ns) {
    return false;
  }
  // A new pull would wait for its sender again, and never come to the standby copies.
  if (is_broadcast_ && standby_at_ns_ > since_ns && has_standby()) return false;
  const bool is_failing = give_up_at_ns_ != kForeverNs && granted_at_ns_ <= since_ns;
  return is_blocked || is_failing || std::ranges::any_of(sources_, [&](const auto& entry) {
           return entry.parts_in_flight > 0 && quiet_since_ns(entry) <= since_ns;
         });
}

void Pull::park(uint64_t now_ns, Actions& out) {
  is_parked_ = true;
  start_give_up_clock(now_ns);
  if (!last_cause_.node && !sources_.empty()) {
    last_cause_ = {.error = {ErrorCode::kTimeout, 0, "no progress"},
                   .object = id_,
                   .node = sources_.front().source.node};
  }
  cancel_all_parts(out);
  move_on(now_ns, out);
}

void Pull::cancel_all_parts(Actions& out) {
  for (uint32_t index = 0; index < sources_.size(); index++) {
    PullSource& source = sources_[index];
    if (source.parts_in_flight == 0 || std::exchange(source.parts_cancelled, true)) continue;
    cancel_parts(index, out);
  }
}

void Pull::release_if_parked(Actions& out) {
  if (!is_parked_ || state_ != State::kReading || chunks_.in_flight() > 0) return;
  state_ = State::kWaiting;
  memory_ = Memory::kNotAsked;
  chunks_ = ChunkMap(shape_.transfer_bytes, options_.object_chunk_size);
  for (PullSource& source : sources_) source.unverified = source.under_check = {};
  out.emplace_back(pull_action::Release{key_, id_});
}

// A partial copy must have grown. The holder of a record answers only if its storage does.
void Pull::probed_at(PullSource& source, uint64_t ready_bytes, uint64_t now_ns, Actions& out) {
  const bool is_whole = source.source.ready_bytes == shape_.transfer_bytes;
  if (is_whole || ready_bytes > source.source.ready_bytes) return stop(State::kCancelled, out);
  source.probe_at_ns = now_ns + source.probe.next(jitter_);
}

// ---- reads --------------------------------------------------------------------------------------

uint32_t Pull::next_read_bytes(uint32_t source, uint64_t now_ns) {
  const PullSource& from = sources_[source];
  const bool may_read = state_ == State::kReading && from.state == PullSource::State::kLive &&
                        !from.parts_cancelled && now_ns >= from.retry_at_ns && !is_parked_;
  if (!may_read || !may_use(from, now_ns)) return 0;
  const std::optional<uint32_t> chunk = chunks_.first_missing();
  if (!chunk || chunks_.end(*chunk) > from.source.ready_bytes) return 0;
  return from.reads_in_flight < 2 || has_room(from) ? chunks_.size_bytes(*chunk) : 0;
}

// A posted read cannot be taken back when the directory assigns another sender, so the window
// starts small. In a broadcast it stays so, because children wait for checks that queue behind the
// reads.
bool Pull::has_room(const PullSource& source) const {
  const uint64_t posted_bytes = uint64_t{source.reads_in_flight} * options_.object_chunk_size;
  const uint64_t arrived_bytes =
      shape_.transfer_bytes - chunks_.missing_bytes() - chunks_.in_flight_bytes();
  return posted_bytes < (is_broadcast_ ? options_.first_window_bytes / 2
                                       : options_.first_window_bytes + arrived_bytes);
}

Pull::Read Pull::take_read(uint32_t source, uint64_t now_ns) {
  OBJ_CHECK(next_read_bytes(source, now_ns) > 0);
  const uint32_t chunk = *chunks_.first_missing();
  chunks_.start(chunk, static_cast<uint16_t>(source));
  part_posted(sources_[source], now_ns);
  sources_[source].reads_in_flight++;
  return {chunk, chunks_.offset(chunk), chunks_.size_bytes(chunk)};
}

void Pull::on_read_done(uint32_t part, const Result<ReadProof>& result, uint64_t now_ns,
                        Actions& out) {
  OBJ_CHECK(part < chunks_.count() && chunks_.state(part) == ChunkMap::State::kInFlight);
  PullSource& source = sources_[chunks_.source(part)];
  const bool was_cancelled = source.parts_cancelled;
  source.reads_in_flight--;
  part_done(source, now_ns);
  // What a source sent before it was found wrong or dead can no longer be verified.
  const bool can_be_verified =
      source.state == PullSource::State::kLive || source.state == PullSource::State::kWithdrawn;
  if (running() && is_proven(result)) {
    ChunkMap::List proven;
    chunks_.complete(part, proven);
    chunks_.verify(proven);
    note_progress(source, now_ns);
    show_ready(out);
  } else if (running() && result && can_be_verified) {
    chunks_.complete(part, source.unverified);
    note_progress(source, now_ns);
  } else {
    chunks_.lose(part);
    // A holder refuses new reads of a replaced put. That says nothing of those it has accepted.
    const bool is_expected = was_cancelled || put_ == Put::kOutdated;
    if (running() && !result && !is_expected) note_failure(source, result.error(), now_ns, out);
  }
  if (result && *result != ReadProof::kNone) note_served();
  move_on(now_ns, out);
}

void Pull::part_posted(PullSource& source, uint64_t now_ns) {
  if (source.parts_in_flight == 0) source.quiet_since_ns = now_ns;
  source.parts_in_flight++;
  parts_in_flight_++;
}

void Pull::part_done(PullSource& source, uint64_t now_ns) {
  source.quiet_since_ns = now_ns;
  source.parts_in_flight--;
  parts_in_flight_--;
  if (source.parts_in_flight == 0) source.parts_cancelled = false;
}

// The checks of an outdated pull pass whether or not the holder showed the put at the time.
void Pull::note_served() {
  served_bytes_ = std::max({served_bytes_, uint64_t{1}, is_outdated() ? 0 : verified_bytes()});
}

void Pull::show_ready(Actions& out) {
  const uint64_t ready_bytes = chunks_.ready_bytes();
  if (ready_bytes == shown_bytes_ || chunks_.all_verified()) return;
  shown_bytes_ = ready_bytes;
  is_shown_ = true;
  if (!is_outdated()) out.emplace_back(pull_action::ShowReady{key_, id_, ready_bytes});
}

// ---- the generation check -----------------------------------------------------------------------

bool Pull::wants_check(const PullSource& source) {
  const bool can_answer =
      source.state == PullSource::State::kLive || source.state == PullSource::State::kWithdrawn;
  const bool may_ask = can_answer && !source.check_in_flight() && !source.parts_cancelled &&
                       seen_ns_ >= source.retry_at_ns;
  if (!may_ask) return false;
  if (is_parked_) return source.state == PullSource::State::kLive && seen_ns_ >= source.probe_at_ns;
  if (source.unverified.count > 0) {
    return is_broadcast_ || source.reads_in_flight == 0 ||
           source.unverified.count >= options_.check_every_chunks;
  }
  return wants_probe(source);
}

// A look that verifies nothing: is the object there at all, or how far has a partial copy come?
bool Pull::wants_probe(const PullSource& source) {
  if (source.state != PullSource::State::kLive || !may_use(source, seen_ns_)) return false;
  if (chunks_.count() == 0) return !presence_checked_ && parts_in_flight_ == 0;
  const std::optional<uint32_t> chunk = chunks_.first_missing();
  return chunk && chunks_.end(*chunk) > source.source.ready_bytes &&
         (is_broadcast_ || source.parts_in_flight == 0) && seen_ns_ >= source.probe_at_ns;
}

void Pull::post_checks(uint64_t now_ns, Actions& out) {
  if (state_ != (is_parked_ ? State::kWaiting : State::kReading)) return;
  for (uint32_t index = 0; index < sources_.size(); index++) {
    PullSource& source = sources_[index];
    if (!wants_check(source)) continue;
    chunks_.move(source.unverified, source.under_check);
    part_posted(source, now_ns);
    source.source.has_begun = is_outdated() && served_bytes_ > 0;
    out.emplace_back(pull_action::PostCheck{{key_, kCheckPart + index}, id_, source.source});
  }
}

void Pull::on_check_done(uint32_t part, const Result<SlotSighting>& result, uint64_t now_ns,
                         Actions& out) {
  OBJ_CHECK(part >= kCheckPart && part - kCheckPart < sources_.size());
  PullSource& source = sources_[part - kCheckPart];
  OBJ_CHECK(source.check_in_flight());
  const bool was_cancelled = source.parts_cancelled;
  part_done(source, now_ns);
  const bool matters = running() && (source.state == PullSource::State::kLive ||
                                     source.state == PullSource::State::kWithdrawn);
  if (matters && !result) {
    const Error& error = result.error();
    check_failed_at(source, was_cancelled ? Error{ErrorCode::kTimeout, 0, "check"} : error, now_ns,
                    out);
  } else if (matters) {
    checked_at(source, *result, now_ns, out);
  }
  move_on(now_ns, out);
}

void Pull::checked_at(PullSource& source, const SlotSighting& seen, uint64_t now_ns, Actions& out) {
  const Result<void> check = check_copy(source.source, seen, id_, shape_);
  if (!check) {
    distrust(source, check.error(), out);
    start_give_up_clock(now_ns);
  } else if (state_ == State::kWaiting) {
    probed_at(source, seen.ready_bytes, now_ns, out);
  } else {
    check_passed_at(source, seen.ready_bytes, now_ns, out);
  }
}

void Pull::check_failed_at(PullSource& source, const Error& error, uint64_t now_ns, Actions& out) {
  chunks_.move(source.under_check, source.unverified);
  note_failure(source, error, now_ns, out);
  source.checks_failed++;
  if (source.checks_failed < kChecksFailedMax) return;
  source.checks_failed = 0;
  chunks_.lose(source.unverified);
}

void Pull::check_passed_at(PullSource& source, uint64_t ready_bytes, uint64_t now_ns,
                           Actions& out) {
  const bool grew = ready_bytes > source.source.ready_bytes;
  if (grew) source.source.ready_bytes = std::min(ready_bytes, shape_.transfer_bytes);
  const bool verified = source.under_check.count > 0 || chunks_.count() == 0;
  chunks_.verify(source.under_check);
  if (verified_bytes() > 0) note_served();
  source.checks_failed = 0;
  presence_checked_ = true;
  if (verified || grew) {
    note_progress(source, now_ns);
    source.probe.reset();
    source.unchanged_since_ns = kForeverNs;
    show_ready(out);
  } else {
    source.probe_at_ns = now_ns + probe_delay_ns(source, now_ns);
    if (!waits_for_sender(source, now_ns)) start_give_up_clock(now_ns);
  }
}

// ---- broadcasts ---------------------------------------------------------------------------------

// The directory assigns a sender when it learns of the copy, so only nodes with memory get
// children. A large pull that begins alone reports its copy at once too. A later reader would
// otherwise become the head, and both would read from the holder.
void Pull::join_broadcast(Actions& out) {
  if (state_ != State::kReading || std::exchange(is_shown_, true) || is_outdated()) return;
  out.emplace_back(pull_action::ShowReady{key_, id_, 0});
}

// A sender is new, or has delivered.
void Pull::expect_sender(uint64_t now_ns) {
  const uint64_t standby_ns = ns(options_.standby_after_ms);
  standby_at_ns_ = now_ns + standby_ns;
  sender_until_ns_ = now_ns + kAnsweringSenderFactor * standby_ns +
                     shape_.transfer_bytes * kAnsweringSenderNsPerByte;
}

// The source has answered a probe, and has nothing new. If it is a sender, its own pull goes on: it
// may share its link among many objects, or wait for a record to be verified.
bool Pull::waits_for_sender(const PullSource& source, uint64_t now_ns) {
  const bool is_sender = source.state == PullSource::State::kLive && !source.source.is_standby();
  if (!is_sender || lacks_source_ || !has_standby()) return false;
  if (now_ns >= sender_until_ns_) {
    if (paths_ != nullptr) paths_->on_idle_sender(source.source.node, now_ns);
    return false;
  }
  standby_at_ns_ = now_ns + ns(options_.standby_after_ms);
  give_up_at_ns_ = kForeverNs;
  return true;
}

// It has senders, and each has failed an earlier pull. One that fails now is the directory's to
// replace, which spares the holder.
bool Pull::have_senders_failed() const {
  bool has_sender = false;
  for (const PullSource& entry : sources_) {
    if (entry.state != PullSource::State::kLive || entry.source.is_standby()) continue;
    if (!entry.failed_earlier) return false;
    has_sender = true;
  }
  return has_sender;
}

// Not while a sender could deliver a whole chunk, and the pull only waits for its turn.
bool Pull::needs_standby(uint64_t now_ns) const {
  if (now_ns < standby_at_ns_ && !have_senders_failed()) return false;
  const uint64_t missing_bytes = chunks_.missing_bytes();
  const uint64_t needed_bytes = shape_.transfer_bytes - missing_bytes +
                                std::min<uint64_t>(missing_bytes, options_.object_chunk_size);
  return std::ranges::none_of(sources_, [&](const PullSource& entry) {
    return !entry.source.is_standby() && entry.state == PullSource::State::kLive &&
           !entry.unreachable && !entry.is_avoided && entry.retry.failures() == 0 &&
           entry.reads_in_flight == 0 && entry.source.ready_bytes >= needed_bytes;
  });
}

// A delay that doubles would also double the wait at each level of the tree.
uint64_t Pull::probe_delay_ns(PullSource& source, uint64_t now_ns) {
  if (!is_broadcast_) return source.probe.next(jitter_);
  source.unchanged_since_ns = std::min(source.unchanged_since_ns, now_ns);
  return std::clamp((now_ns - source.unchanged_since_ns) / 4, kSenderProbeLeastNs,
                    kSenderProbeMostNs);
}

// The directory has named another sender. The reads at this one keep their chunks from the new one.
bool Pull::is_replaced(const PullSource& source) const {
  return is_broadcast_ && source.state == PullSource::State::kWithdrawn;
}

uint64_t Pull::quiet_since_ns(const PullSource& source) const {
  if (paths_ == nullptr) return source.quiet_since_ns;
  return paths_->quiet_since_ns(source.source.node.node, source.source.is_record(),
                                source.quiet_since_ns);
}

uint64_t Pull::stalls_at_ns(const PullSource& source) const {
  const uint64_t at_ns = quiet_since_ns(source) + ns(options_.pull_timeout_ms);
  return is_replaced(source) ? std::min(at_ns, source.withdrawn_at_ns + kReplacedSenderNs) : at_ns;
}

// ---- records ------------------------------------------------------------------------------------

// A record is read only while no whole copy in memory works, and one record at a time, because a
// holder may have to read all of its record to verify any of it.
bool Pull::may_use(const PullSource& source, uint64_t now_ns) const {
  if (source.source.is_standby() && !needs_standby(now_ns)) return false;
  if (source.is_avoided && has_sound_source(now_ns)) return false;
  if (!source.source.is_record()) return true;
  const auto merit = [](const PullSource& entry) {
    return std::pair(!entry.unreachable && !entry.is_avoided, entry.parts_in_flight);
  };
  const PullSource* best = nullptr;
  for (const PullSource& entry : sources_) {
    const bool works = entry.state == PullSource::State::kLive && !entry.parts_cancelled &&
                       now_ns >= entry.retry_at_ns;
    if (!works) continue;
    if (entry.source.is_record()) {
      if (best == nullptr || merit(entry) > merit(*best)) best = &entry;
    } else if (!entry.unreachable && entry.source.ready_bytes == shape_.transfer_bytes &&
               rank_of(entry.source, entry.is_avoided) <
                   rank_of(source.source, source.is_avoided)) {
      return false;
    }
  }
  return best == &source;
}

// ---- replaced puts ------------------------------------------------------------------------------

void Pull::outdate(uint64_t now_ns, Actions& out) {
  put_ = Put::kOutdated;
  for (const PullSource& entry : sources_) {
    const bool is_gone =
        entry.state == PullSource::State::kEmpty || entry.state == PullSource::State::kDead;
    if (is_gone || entry.source.ready_bytes < shape_.transfer_bytes) continue;
    if (!entry.source.is_record()) {
      Source& slot = keepers_.emplace_back(entry.source);
      slot.use = SourceUse::kAny;
      slot.has_begun = true;
    }
    // For a copy that has moved.
    keepers_.push_back(replaced_put_at(entry.source.node, shape_.origin, shape_.transfer_bytes));
  }
  on_sources({}, std::nullopt, now_ns, out);
}

void Pull::turn_to_keepers(uint64_t now_ns, Actions& out) {
  put_ = Put::kFromKeepers;
  for (PullSource& entry : sources_) chunks_.lose(entry.unverified);
  on_sources(keepers_, std::nullopt, now_ns, out);
}

// ---- what follows -------------------------------------------------------------------------------

void Pull::tick(uint64_t now_ns, Actions& out) {
  for (uint32_t index = 0; index < sources_.size(); index++) check_stalled(index, now_ns, out);
  move_on(now_ns, out);
}

void Pull::move_on(uint64_t now_ns, Actions& out) {
  seen_ns_ = now_ns;
  if (state_ == State::kDraining) end_drained(out);
  if (!running()) return;
  review_paths(now_ns);
  give_up_if_due(now_ns, out);
  if (!running()) return;
  ask_for_memory(now_ns, out);
  ask_to_restore(now_ns, out);
  const bool is_large = shape_.transfer_bytes >= options_.first_window_bytes;
  if (is_broadcast_ || (is_large && has_whole_source())) join_broadcast(out);
  finish();
  release_if_parked(out);
  post_checks(now_ns, out);
}

void Pull::ask_to_restore(uint64_t now_ns, Actions& out) {
  if (!spilled_at_ || has_live_source()) {
    restore_backoff_.reset();
    restore_at_ns_ = 0;
  } else if (now_ns >= restore_at_ns_) {
    last_cause_ = {
        .error = {ErrorCode::kTimeout, 0, "restore"}, .object = id_, .node = spilled_at_};
    start_give_up_clock(now_ns);
    restore_at_ns_ = now_ns + restore_backoff_.next(jitter_);
    out.emplace_back(pull_action::AskRestore{id_, *spilled_at_});
  }
}

void Pull::note_progress(PullSource& source, uint64_t now_ns) {
  progress_at_ns_ = now_ns;
  if (!source.source.is_standby()) expect_sender(now_ns);
  source.retry.reset();
  source.unreachable = false;
  give_up_at_ns_ = kForeverNs;
  lacks_source_ = false;
}

// Only a failure starts the clock. A pull may wait for its turn or for memory without limit.
void Pull::start_give_up_clock(uint64_t now_ns) {
  give_up_at_ns_ = std::min(give_up_at_ns_, now_ns + ns(options_.give_up_ms));
}

// Only nodes that read it themselves are left, and none of them has a byte that we lack. If they
// got their bytes from a holder that is gone, they wait for each other, and would for ever.
bool Pull::starves() {
  const bool is_stuck = state_ == State::kReading && chunks_.in_flight() == 0 &&
                        has_live_source() && !has_whole_source();
  if (!is_stuck) return false;
  const std::optional<uint32_t> chunk = chunks_.first_missing();
  return chunk && std::none_of(sources_.begin(), sources_.end(), [&](const PullSource& entry) {
           return entry.state == PullSource::State::kLive &&
                  entry.source.ready_bytes >= chunks_.end(*chunk);
         });
}

void Pull::give_up_if_due(uint64_t now_ns, Actions& out) {
  had_whole_ |= has_whole_source();
  const bool is_lost = !sources_.empty() && !has_live_source();
  const bool lacks_source = (is_lost || (had_whole_ && starves())) && !spilled_at_;
  if (lacks_source && !lacks_source_) {
    if (!last_cause_.node) last_cause_.error.where = "no node has all of it";
    give_up_at_ns_ = std::min(give_up_at_ns_, now_ns + ns(options_.no_source_grace_ms));
  } else if (!lacks_source && lacks_source_) {
    give_up_at_ns_ = now_ns + ns(options_.give_up_ms);
  }
  lacks_source_ = lacks_source;
  const auto is_expected = [&](const PullSource& entry) {
    return paths_->is_expected(entry.source.node.node, now_ns);
  };
  if (lacks_source && paths_ != nullptr && std::ranges::any_of(sources_, is_expected)) {
    give_up_at_ns_ = now_ns + ns(options_.no_source_grace_ms);
  }
  const bool are_all_damaged = lacks_source && last_cause_.is_damaged &&
                               std::ranges::none_of(sources_, [](const auto& entry) {
                                 return entry.state == PullSource::State::kLive;
                               });
  if (are_all_damaged || now_ns >= give_up_at_ns_) fail(last_cause_, out);
}

// The only way to Sealed, so no path can forget the check.
void Pull::finish() {
  // Of an object without bytes, that it exists is all there is to verify.
  const bool verified = chunks_.all_verified() && (chunks_.count() > 0 || presence_checked_);
  if (state_ != State::kReading || !verified) return;
  OBJ_CHECK(chunks_.in_flight() == 0);
  state_ = State::kSealed;
}

void Pull::fail(const PullFailure& failure, Actions& out) {
  failure_ = failure;
  stop(State::kFailed, out);
}

void Pull::cancel(Actions& out) {
  if (running()) stop(State::kCancelled, out);
}

void Pull::stop(State end, Actions& out) {
  end_ = end;
  state_ = State::kDraining;
  end_drained(out);
}

void Pull::end_drained(Actions& out) {
  if (chunks_.in_flight() > 0) return;
  state_ = end_;
  if (memory_ != Memory::kNotAsked) out.emplace_back(pull_action::Release{key_, id_});
}

uint64_t Pull::next_deadline_ns() const {
  uint64_t deadline_ns = kForeverNs;
  const auto include = [&](uint64_t at_ns) { deadline_ns = std::min(deadline_ns, at_ns); };
  const auto include_future = [&](uint64_t at_ns) {
    if (at_ns > seen_ns_) include(at_ns);
  };
  for (const PullSource& source : sources_) {
    const bool may_stall = source.parts_in_flight > 0 && !source.parts_cancelled;
    if (may_stall) include(stalls_at_ns(source));
    if (running()) include_future(source.retry_at_ns);
    if (running()) include_future(source.probe_at_ns);
  }
  if (!running()) return deadline_ns;
  include(give_up_at_ns_);
  if (is_broadcast_) include_future(standby_at_ns_);
  if (memory_ == Memory::kNotAsked) include_future(memory_at_ns_);
  if (spilled_at_) include_future(restore_at_ns_);
  return deadline_ns;
}

// ---- sources ------------------------------------------------------------------------------------

void Pull::on_sources(std::span<const Source> sources, std::optional<SourceNode> spilled_at,
                      uint64_t now_ns, Actions& out) {
  if (!running()) return;
  spilled_at_ = spilled_at;
  retire_unlisted(sources, now_ns);
  bool any_new = false;
  for (const Source& source : sources) {
    const bool is_new = merge_source(source);
    any_new |= is_new;
    is_broadcast_ |= source.use != SourceUse::kAny;
    if (is_new && !source.is_standby()) expect_sender(now_ns);
  }
  if (any_new) try_all_at_once();
  move_on(now_ns, out);
}

// True if it is a copy that was not known, or is back.
bool Pull::merge_source(const Source& source) {
  const auto known = std::find_if(sources_.begin(), sources_.end(), [&](const PullSource& entry) {
    return entry.state != PullSource::State::kEmpty && entry.source.same_copy(source);
  });
  if (known == sources_.end()) {
    add_source(source);
    return true;
  }
  const uint64_t ready_bytes = std::min(source.ready_bytes, shape_.transfer_bytes);
  known->source.ready_bytes = std::max(known->source.ready_bytes, ready_bytes);
  known->source.use = source.use;
  known->source.has_begun = source.has_begun;
  const bool is_back =
      known->state == PullSource::State::kWithdrawn || known->state == PullSource::State::kDead;
  if (!is_back) return false;
  known->state = PullSource::State::kLive;
  known->unreachable = false;
  return true;
}

void Pull::add_source(const Source& source) {
  PullSource entry(source, options_);
  entry.failed_earlier = paths_ != nullptr;  // until review_paths() knows better
  entry.source.ready_bytes = std::min(source.ready_bytes, shape_.transfer_bytes);
  const auto empty = std::find_if(sources_.begin(), sources_.end(), [](const PullSource& other) {
    return other.state == PullSource::State::kEmpty;
  });
  if (empty != sources_.end()) {
    *empty = entry;
  } else {
    OBJ_CHECK(sources_.size() < UINT16_MAX);
    sources_.push_back(entry);
  }
}

void Pull::retire_unlisted(std::span<const Source> sources, uint64_t now_ns) {
  for (PullSource& entry : sources_) {
    const bool listed = std::any_of(sources.begin(), sources.end(), [&](const Source& source) {
      return source.same_copy(entry.source);
    });
    if (listed || entry.state == PullSource::State::kEmpty) continue;
    if (entry.state == PullSource::State::kLive) {
      entry.state = PullSource::State::kWithdrawn;
      entry.withdrawn_at_ns = now_ns;
    }
    // Remembered only as long as the directory may name it again, or something is due from it.
    if (entry.idle()) entry.state = PullSource::State::kEmpty;
  }
}

bool Pull::has_live_source() const {
  return std::any_of(sources_.begin(), sources_.end(), [](const PullSource& entry) {
    return entry.state == PullSource::State::kLive && !entry.unreachable;
  });
}

// The pull's choice of sources must change only with its events, after which its flows are offered.
void Pull::review_paths(uint64_t now_ns) {
  if (paths_ == nullptr) return;
  for (PullSource& entry : sources_) {
    entry.is_avoided = paths_->is_avoided(entry.source.node);
    entry.failed_earlier &= entry.is_avoided || paths_->is_idle_sender(entry.source.node, now_ns);
  }
}

// Some source may deliver all of it, and has failed neither this pull nor an earlier one.
bool Pull::has_sound_source(uint64_t now_ns) const {
  return std::ranges::any_of(sources_, [&](const PullSource& entry) {
    return entry.state == PullSource::State::kLive && !entry.is_avoided && !entry.parts_cancelled &&
           entry.retry.failures() == 0 && entry.source.ready_bytes == shape_.transfer_bytes &&
           (!entry.source.is_standby() || needs_standby(now_ns));
  });
}

bool Pull::has_standby() const {
  return std::ranges::any_of(sources_, [](const PullSource& entry) {
    return entry.state == PullSource::State::kLive && entry.source.is_standby();
  });
}

bool Pull::has_whole_source() const {
  return std::any_of(sources_.begin(), sources_.end(), [&](const PullSource& entry) {
    return entry.state == PullSource::State::kLive && !entry.unreachable &&
           entry.source.ready_bytes == shape_.transfer_bytes;
  });
}

// A new holder, or the death of one, is a reason to try now; failures in a row still count.
void Pull::try_all_at_once() {
  for (PullSource& entry : sources_) {
    entry.retry_at_ns = 0;
    entry.probe_at_ns = 0;
  }
}

void Pull::on_node_down(SourceNode node, uint64_t now_ns, Actions& out) {
  if (!running()) return;
  if (spilled_at_ == node) spilled_at_.reset();
  for (PullSource& entry : sources_) {
    const bool dies = entry.source.node == node && (entry.state == PullSource::State::kLive ||
                                                    entry.state == PullSource::State::kWithdrawn);
    if (!dies) continue;
    entry.state = PullSource::State::kDead;
    chunks_.lose(entry.unverified);
    chunks_.lose(entry.under_check);
    last_cause_ = {
        .error = {ErrorCode::kDisconnected, 0, "the source died"}, .object = id_, .node = node};
    try_all_at_once();
  }
  move_on(now_ns, out);
}

// Its bytes are not, or no longer, the object's: nothing unverified of it may be used.
void Pull::distrust(PullSource& source, const Error& error, Actions& out) {
  source.state = PullSource::State::kWrong;
  chunks_.lose(source.unverified);
  chunks_.lose(source.under_check);
  last_cause_ = {.error = error, .object = id_, .node = source.source.node};
  out.emplace_back(pull_action::ReportStale{id_, source.source});
}

void Pull::note_failure(PullSource& source, const Error& error, uint64_t now_ns, Actions& out) {
  const ReadFault fault = fault_of(error, source.source.is_record());
  if (fault == ReadFault::kVerifying) return note_progress(source, now_ns);
  start_give_up_clock(now_ns);
  if (fault == ReadFault::kDamaged || fault == ReadFault::kMoved) {
    if (source.state == PullSource::State::kWrong) return;
    distrust(source, error, out);
    last_cause_.is_damaged = fault == ReadFault::kDamaged;
    return;
  }
  last_cause_ = {.error = error, .object = id_, .node = source.source.node};
  if (fault == ReadFault::kUnreachable) source.unreachable = true;
  // Lack of room passes, so only the deadlines of the calls end that wait.
  if (fault == ReadFault::kBusy) {
    source.unreachable = false;
    if (!lacks_source_) give_up_at_ns_ = now_ns + ns(options_.give_up_ms);
  }
  // Reads that were posted together often fail together: that is one failure.
  if (now_ns >= source.retry_at_ns) source.retry_at_ns = now_ns + source.retry.next(jitter_);
}

// Nothing came for too long. The reads still own their destination, so the chunks can go to another
// source only when their completions are in: the driver is told to cancel those.
void Pull::check_stalled(uint32_t index, uint64_t now_ns, Actions& out) {
  PullSource& source = sources_[index];
  const bool stalled =
      source.parts_in_flight > 0 && !source.parts_cancelled && now_ns >= stalls_at_ns(source);
  if (!stalled) return;
  source.parts_cancelled = true;
  cancel_parts(index, out);
  // A replaced sender may only be slow, and the holder of a record may be waiting for its storage.
  const bool is_silent =
      !is_replaced(source) || now_ns >= quiet_since_ns(source) + ns(options_.stall_ms);
  if (paths_ != nullptr && is_silent && !source.source.is_record()) {
    paths_->on_failed(source.source.node, now_ns);
  }
  if (is_replaced(source)) {
    source.state = PullSource::State::kDead;
    chunks_.lose(source.unverified);
    chunks_.lose(source.under_check);
  } else if (running()) {
    note_failure(source, {ErrorCode::kTimeout, 0, "no progress"}, now_ns, out);
  }
}

void Pull::cancel_parts(uint32_t index, Actions& out) {
  const SourceNode node = sources_[index].source.node;
  if (sources_[index].check_in_flight()) {
    out.emplace_back(pull_action::CancelPart{{key_, kCheckPart + index}, node});
  }
  for (uint32_t chunk = 0; chunk < chunks_.count(); chunk++) {
    const bool posted_there =
        chunks_.state(chunk) == ChunkMap::State::kInFlight && chunks_.source(chunk) == index;
    if (posted_there) out.emplace_back(pull_action::CancelPart{{key_, chunk}, node});
  }
}

std::string to_text(const PullFailure& failure) {
  if (failure.is_damaged && failure.node) {
    return "its record in the storage of node " + std::to_string(failure.node->node) +
           " is damaged";
  }
  std::string text = to_string(failure.error.code);
  if (failure.error.where[0] != '\0') text += std::string(", ") + failure.error.where;
  if (failure.node) {
    text += " (node " + std::to_string(failure.node->node) + ", incarnation " +
            std::to_string(failure.node->incarnation) + ")";
  }
  return text;
}

}  // namespace obj
