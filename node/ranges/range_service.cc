// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_service.hh"

#include <algorithm>

#include "node/get/awaited_puts.hh"
#include "node/get/pull_driver.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/holder_queries.hh"

namespace obj {

using session::kLaneRangesMax;

void RangeService::attach(ClusterParts& cluster) {
  cluster.driver.peers().attach_ranges(*this);
  cluster.awaited.set_on_put([this](const ObjectId& id, const directory::Located& located) {
    if (busy_.empty()) return;
    sources_->timer.wake();
    for (Lane* const lane : busy_) lane->job.locator().on_put(id, located);
  });
  stall_ns_ = cluster.driver.options().pull_timeout_ns();
}

// A client reuses a lane with an open request only when it has given up on that request.
void RangeService::read(RequestId request, const op::ReadRanges& read, const SharedLanes& lanes,
                        uint64_t now_ns) {
  if (!sources_) {
    const auto on_due = [this](uint64_t at_ns) { advance(at_ns); };
    sources_ =
        std::make_unique<RangeSources>(parts_, buffers_, on_due, completions(), parts_.cluster);
  }
  sources_->timer.wake();
  sources_->now_ns = now_ns;
  Lane& lane = lane_for(request.session, read.lane);
  if (lane.open) answer(lane, session::Outcome::kCancelled);
  lane.memory = lanes;
  const uint64_t deadline_ns = deadline_after_ms(now_ns, read.timeout_ms);
  const auto own_lanes = std::ranges::count(busy_, request.session, &Lane::session);
  const RangeJob::Terms terms{
      .count = read.count,
      .is_local = read.timeout_ms == 0,
      .misses_fast = read.misses_fast,
      .placing = {(read.flags & session::kRangesClip) != 0,
                  (read.flags & session::kRangesInMetadata) != 0},
      .follows_hints = deadline_ns >= now_ns + HolderQueries::kHintedRangesNsMin,
      .may_wait =
          (read.flags & session::kRangesEndRound) != 0 && 4 * own_lanes <= read.session_lanes,
      .call = batch_of(request.session, read.batch)};
  lane.open = Open{request.tag, terms, read.session_lanes, deadline_ns};
  if (const Open* const last = request_before(lane.open->terms.call, UINT64_MAX)) {
    lane.open->place = last->place + 1;
  }
  advance(lane, now_ns);
}

RangeService::Lane& RangeService::lane_for(SessionId session, uint32_t number) {
  for (Lane* const lane : busy_) {
    if (lane->session == session && lane->number == number) return *lane;
  }
  if (idle_.empty()) {
    const ReadCookie first_cookie = PeerTable::cookie_for(
        PeerTable::Reader::kRanges, static_cast<uint32_t>(lanes_.size() * kLaneRangesMax));
    idle_.push_back(lanes_.emplace_back(std::make_unique<Lane>(*sources_, first_cookie)).get());
  }
  Lane& lane = *busy_.emplace_back(idle_.back());
  idle_.pop_back();
  lane.session = session;
  lane.number = number;
  return lane;
}

RangeService::Open* RangeService::request_before(uint64_t batch, uint64_t place) const {
  if (batch == 0) return nullptr;
  Open* nearest = nullptr;
  for (Lane* const lane : busy_) {
    if (!lane->open || lane->open->terms.call != batch || lane->open->place >= place) continue;
    if (nearest == nullptr || lane->open->place > nearest->place) nearest = &*lane->open;
  }
  return nearest;
}

void RangeService::cancel(RequestId request) {
  for (Lane* const lane : busy_) {
    if (lane->session == request.session && lane->open && lane->open->tag == request.tag) {
      sources_->timer.wake();
      return end(*lane, session::Outcome::kCancelled);
    }
  }
}

void RangeService::end_session(SessionId session) {
  for (Lane* const lane : busy_) {
    if (lane->session != session) continue;
    drop_request(*lane);
    sources_->timer.wake();
  }
}

void RangeService::stop() {
  is_stopped_ = true;
  if (!busy_.empty()) sources_->timer.wake();
  for (Lane* const lane : busy_) {
    if (lane->open) end(*lane, session::Outcome::kUnavailable);
  }
}

bool RangeService::fills_buffers() const {
  return std::ranges::any_of(busy_, [](const Lane* lane) {
    return lane->job.fills_buffer() || (lane->open && lane->open->outcome);
  });
}

void RangeService::advance(uint64_t now_ns) {
  sources_->now_ns = now_ns;
  for (Lane* const lane : busy_) {
    if (lane->open) advance(*lane, now_ns);
    const bool has_ended = !lane->open || !lane->open->is_begun;
    if (has_ended && lane->job.cancel_reads(is_stopped_)) {
      sources_->timer.fire_by(now_ns + LaneShares::kPatienceNs);
    }
  }
  std::erase_if(busy_, [&](Lane* lane) {
    if (lane->open || lane->job.is_reading()) return false;
    lane->memory = nullptr;
    lane->job.release_buffers();
    idle_.push_back(lane);
    return true;
  });
}

void RangeService::advance(Lane& lane, uint64_t now_ns) {
  Open& open = *lane.open;
  RangeJob& job = lane.job;
  Timer& timer = sources_->timer;
  if (open.outcome || is_stopped_) {
    return end(lane, open.outcome.value_or(session::Outcome::kUnavailable));
  }
  if (!open.is_begun) {
    if (job.is_reading()) {
      if (now_ns >= open.deadline_ns) return answer(lane, session::Outcome::kTimeout);
      return timer.fire_by(open.deadline_ns);
    }
    open.is_begun = true;
    job.begin(lane.session, lane.memory[lane.number], open.terms);
    lane.progress_ns = now_ns;
  }
  count_shares(lane);
  job.advance(shares_);
  // A local request waits only for an object that is being moved in memory, or is in the fallback
  // file.
  const uint64_t ends_ns = open.terms.is_local ? kForeverNs : open.deadline_ns;
  if (job.is_done() || now_ns >= ends_ns) return end(lane, session::Outcome::kOk);
  if (job.take_progress() || job.is_crowded()) lane.progress_ns = now_ns;
  if (now_ns >= lane.progress_ns + stall_ns_)
    lane.progress_ns = job.quiet_since_ns(lane.progress_ns);
  if (now_ns >= lane.progress_ns + stall_ns_) {
    lane.progress_ns = now_ns;
    job.give_up_waiting();
  }
  const uint64_t stalls_at_ns = lane.progress_ns + stall_ns_;
  timer.fire_by(job.has_work() || job.is_done() ? 0 : std::min(ends_ns, stalls_at_ns));
  if (job.is_crowded() || job.watches_directory()) timer.fire_by(now_ns + LaneShares::kPatienceNs);
  if (!job.is_throttled()) return;
  timer.fire_by(sources_->next_turn_ns());
  timer.watch();  // the limit may be raised meanwhile
}

// While at most half of a session's lanes are busy, no holder has more than its share.
void RangeService::count_shares(const Lane& asker) {
  const uint32_t session_lanes = asker.open->session_lanes;
  shares_.begin(session_lanes);
  const RangeJob& job = asker.job;
  const bool may_post = job.has_work() || job.is_crowded() || job.is_throttled();
  if (!may_post || 2 * busy_.size() <= session_lanes) return;
  for (const Lane* const lane : busy_) {
    if (lane != &asker && lane->session == asker.session) {
      lane->job.show(lane->number, shares_);
    }
  }
}

void RangeService::end(Lane& lane, session::Outcome outcome) {
  // libobj has fewer requests of a call in flight; another client must not fill the memory.
  constexpr size_t kDeferredUsesMax = 8 * kLaneRangesMax;
  Open& open = *lane.open;
  if (open.is_begun) {
    if (!open.outcome) lane.job.stop();
    open.outcome = outcome;
    if (lane.job.fills_buffer()) return;
    if (outcome == session::Outcome::kOk) {
      lane.job.write_results();
      Open* const earlier = request_before(open.terms.call, open.place);
      const bool defers = earlier != nullptr &&
                          earlier->later_uses.size() + open.later_uses.size() < kDeferredUsesMax;
      lane.job.note_uses(open.terms.call, open.later_uses, defers ? &earlier->later_uses : nullptr);
    }
  }
  answer(lane, outcome);
}

void RangeService::answer(Lane& lane, session::Outcome outcome) {
  session::Completion completion{};
  completion.tag = lane.open->tag;
  completion.outcome = outcome;
  drop_request(lane);
  completion.state = lane.job.is_reading() ? session::kLaneIsBusy : 0;
  answers_.complete(lane.session, completion, {});
}

void RangeService::drop_request(Lane& lane) {
  if (lane.open && lane.open->is_begun && !lane.open->outcome) lane.job.stop();
  lane.open.reset();
}

// For a completion, after which the job has work.
RangeJob& RangeService::job_of(ReadCookie cookie) {
  sources_->timer.wake();
  return lanes_[static_cast<uint32_t>(cookie) / kLaneRangesMax]->job;
}

void RangeService::on_read_done(ReadCookie cookie, const Result<ReadProof>& result) {
  job_of(cookie).on_read_done(cookie % kLaneRangesMax, result, ReadVia::kVerbs);
}

void RangeService::on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) {
  job_of(cookie).on_read_done(cookie % kLaneRangesMax, proof, via);
}

void RangeService::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  job_of(cookie).on_check_done(cookie % kLaneRangesMax, result);
}

}  // namespace obj
