// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_service.hh -- serves kReadRanges: gives each request its lane and its deadline.
// See docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "node/base/answers.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/ranges/range_job.hh"

namespace obj {

// A request is answered at its deadline, also if a transport still owns a part of its lane. The
// lane then stays mapped, and its next request waits, until those reads have completed. A request
// that reads into a registered buffer is itself answered only then.
//
// Lifetime: The constructor's arguments must outlive it. The cluster and the parts must live until
// the last call. Threads:  the reactor thread.
class RangeService : private ReadCompletions {
 public:
  RangeService(Answers& answers, const BufferTable& buffers, NodeParts& parts)
      : answers_(answers), buffers_(buffers), parts_(parts) {}

  // Before the first request.
  void attach(ClusterParts& cluster);

  // Answers the request once, now or later, unless its session ends first.
  void read(RequestId request, const op::ReadRanges& read, const SharedLanes& lanes,
            uint64_t now_ns);
  // Answers the request with kCancelled, if it is an open one of this service.
  void cancel(RequestId request);
  void end_session(SessionId session);

  // Ends all requests, and those that come later, with kUnavailable.
  void stop();
  bool fills_buffers() const;
  RecordReadCounters record_counters() const {
    return sources_ ? sources_->records.counters() : RecordReadCounters{};
  }
  size_t remote_reads_in_flight() const { return sources_ ? sources_->remote_reads : 0; }

 private:
  struct Open {
    uint32_t tag;
    RangeJob::Terms terms;
    uint32_t session_lanes;
    uint64_t deadline_ns;
    bool is_begun = false;
    std::optional<session::Outcome> outcome{};  // it has ended, and waits for its reads
    uint64_t place = 0;                         // among the open requests of its batch
    // Of the requests that have overtaken it. Holders evict by the order of a batch's uses.
    RangeJob::Uses later_uses{};
  };
  struct Lane {
    Lane(RangeSources& sources, ReadCookie first_cookie) : job(sources, first_cookie) {}

    RangeJob job;
    SessionId session = 0;
    uint32_t number = 0;
    SharedLanes memory;
    std::optional<Open> open;
    uint64_t progress_ns = 0;
  };

  Lane& lane_for(SessionId session, uint32_t number);
  Open* request_before(uint64_t batch, uint64_t place) const;
  void advance(uint64_t now_ns);
  void advance(Lane& lane, uint64_t now_ns);
  void count_shares(const Lane& asker);
  void end(Lane& lane, session::Outcome outcome);
  void answer(Lane& lane, session::Outcome outcome);
  static void drop_request(Lane& lane);

  // ReadCompletions.
  ReadCompletions& completions() { return *this; }
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override;
  void on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) override;
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override;
  RangeJob& job_of(ReadCookie cookie);

  Answers& answers_;
  const BufferTable& buffers_;
  NodeParts& parts_;
  // If nothing arrives for a request for so long, it tries its next sources.
  uint64_t stall_ns_ = PullOptions().pull_timeout_ns();
  std::unique_ptr<RangeSources> sources_;
  std::vector<std::unique_ptr<Lane>> lanes_;  // by the number in their cookies
  std::vector<Lane*> busy_;                   // with a request, or with reads in flight
  std::vector<Lane*> idle_;
  LaneShares shares_;  // scratch
  bool is_stopped_ = false;
};

}  // namespace obj
