// SPDX-License-Identifier: Apache-2.0
// node/serve/record_server.hh -- serves other nodes' reads of objects that are in this node's
// storage or fallback file, without any memory of the arena. See docs/internals/spill.md.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "fabric/record_source.hh"
#include "node/base/node_parts.hh"
#include "node/serve/claimed_copies.hh"
#include "node/serve/record_window.hh"
#include "spill/record_verifier.hh"

namespace obj {

// Verifies large records while they are sent to other nodes.
// A pass collects the sums of all ranges of one record that were sent under its number, to any
// reader. A reader may believe its bytes only if that same pass turns out intact. Numbers are never
// used twice, so forgetting a pass is safe: its readers read again.
//
// Limits: one pass for each record that was asked for in the last two minutes.
class RecordPasses {
 public:
  struct Pass {
    uint64_t number = 0;
    bool is_second = false;  // the first pass failed, so this one prefers the second copy
    RecordVerifier verifier{};
    uint64_t expires_ns = 0;

    bool is_damaged() const { return verifier.verdict() == RecordVerifier::Verdict::kDamaged; }
  };

  // The record's current pass, which is begun if there is none.
  Pass& current(const SpillCopy& copy, uint64_t now_ns) {
    Pass& pass = passes_[{copy.id, copy.origin}];
    if (now_ns >= pass.expires_ns) pass = {.number = ++last_number_};
    if (!pass.is_damaged()) pass.expires_ns = now_ns + kIdleNs;
    return pass;
  }
  void forget(const SpillCopy& copy) { passes_.erase({copy.id, copy.origin}); }

  // A range is sent under pass `number`. True: this shows that the record is damaged.
  bool add(const SpillCopy& copy, uint64_t number, const RangeSums& sums, uint64_t now_ns) {
    Pass& pass = current(copy, now_ns);
    if (pass.number != number || pass.is_damaged()) return false;
    // Block sums have verified these bytes, so the pass need not begin for them.
    if (sums.blocks == RangeSums::Blocks::kIntact && pass.verifier.is_empty()) return false;
    pass.verifier.add(sums);
    if (!pass.is_damaged()) return false;
    if (pass.is_second) {
      pass.expires_ns = now_ns + kDamagedNs;
      return true;
    }
    pass = {.number = ++last_number_, .is_second = true, .expires_ns = now_ns + kIdleNs};
    return false;
  }

  void step(uint64_t now_ns) {
    if (now_ns < sweep_at_ns_) return;
    sweep_at_ns_ = now_ns + kIdleNs;
    std::erase_if(passes_, [&](const auto& entry) { return now_ns >= entry.second.expires_ns; });
  }
  uint64_t next_deadline_ns() const { return passes_.empty() ? kForeverNs : sweep_at_ns_; }

 private:
  static constexpr uint64_t kIdleNs = 60'000'000'000;
  // After that a damaged record is read again, because the error may have been in the transfer.
  static constexpr uint64_t kDamagedNs = 10'000'000'000;

  std::map<std::pair<ObjectId, uint32_t>, Pass> passes_;
  uint64_t last_number_ = 0;
  uint64_t sweep_at_ns_ = 0;
};

// Each reader's requests begin in order. The reader that holds the least of the window goes next,
// and none begins a request while it holds kShareBytes. No I/O and no clock of its own.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class RecordServer : public RecordSource {
 public:
  static constexpr uint64_t kShareBytes = RecordWindow::kBytes / 4;

  // The last two may be null if no request comes from another node.
  explicit RecordServer(NodeParts& parts, ClaimedCopies* claims = nullptr,
                        ReplacedCopies* replaced = nullptr, const ForeignRecords* foreign = nullptr)
      : parts_(parts),
        claims_(claims),
        replaced_(replaced),
        timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }),
        window_(parts, foreign, timer_) {}

  Ticket request(const RecordRequest& request, Done done) override;
  void release(Ticket ticket) override;

  const RecordWindow& window() const { return window_; }

 private:
  using Range = RecordWindow::Range;
  static constexpr uint64_t kReadAheadBytes = uint64_t{8} << 20;
  // Reads that are cut at multiples of this are taken for a pull's, which goes on to the next.
  static constexpr uint64_t kPullReadBytes = uint64_t{256} << 10;

  struct Object {
    SpillCopy copy;
    uint64_t payload_bytes = 0;
    bool is_in_memory = false;  // or in the fallback file
    bool has_record = false;

    bool needs_pass() const { return payload_bytes > kVerifiedRecordBytes; }
  };
  struct Request {
    RecordRequest what;
    Done done;
    Object object{};  // as it was when the request began
    RecordWindow::BufferPtr buffer{};
    std::optional<ObjectRef> pinned{};  // the replaced put whose bytes the reply names
    uint64_t charged_bytes = 0;
    bool needs_pieces = false;  // its blocks differed from their sums
  };
  using Position = std::tuple<uint64_t, uint64_t, uint32_t>;  // held bytes, arrival, reader
  struct Reader {
    std::deque<Ticket> queue;  // some may have been released
    uint64_t held_bytes = 0;
    std::optional<Position> position;  // in `line_`
  };

  void step(uint64_t now_ns);
  void enqueue(Ticket ticket, uint32_t number);
  void reposition(uint32_t number);
  void begin_waiting();
  bool begin(Ticket ticket, Request& request);
  Result<RecordReply> serve_replaced(Request& request);
  std::optional<Object> find(const RecordRequest& request) const;
  Result<Range> range_of_read(const Request& request);
  bool reads_blocks(const Request& request, const Range& pieces) const;
  std::optional<Range> range_of_check(const Request& request);
  void read_ahead(const Request& request, Range range);
  void finish(Ticket ticket, Request& request);
  void reply_to_check(Request& request);
  void give_back(Request& request);

  NodeParts& parts_;
  ClaimedCopies* const claims_;
  ReplacedCopies* const replaced_;
  Timer timer_;
  RecordWindow window_;
  RecordPasses passes_;
  std::unordered_map<Ticket, Request> requests_;
  std::unordered_map<uint32_t, Reader> readers_;  // that wait or hold something
  std::vector<Ticket> repeats_;                   // to be queued again
  std::set<Position> line_;                       // the readers that may begin a request
  uint64_t last_number_ = 0;                      // of tickets and arrivals
  uint64_t now_ns_ = 0;                           // of the last step()
};

}  // namespace obj
