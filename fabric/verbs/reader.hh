// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/reader.hh -- the reader's side: reads spread over lanes, each completed exactly
// once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "fabric/read_transport.hh"
#include "fabric/verbs/cells.hh"
#include "fabric/verbs/destinations.hh"
#include "fabric/verbs/lane_choice.hh"
#include "fabric/verbs/links.hh"
#include "fabric/verbs/record_borrower.hh"
#include "fabric/verbs/slow_reads.hh"

namespace obj::verbs {

// What a reader works on. All outlive it.
struct ReaderParts {
  MessageTransport& messages;
  Rails& rails;
  const SharedTable& table;
  Cells& cells;
  ReadCompletions& completions;
};

// Threads: the reactor thread.
class Reader final : public ReadTransport {
 public:
  Reader(const ReaderParts& parts, IdentityOf identity, const ReaderOptions& options,
         uint64_t seed);

  // ReadTransport.
  void connect(SourceNode node, const std::string& address) override {
    links_.connect(node, address);
  }
  void forget(SourceNode node) override { links_.forget(node); }
  void post_read(const ReadOrder& order) override;
  void post_check(const CheckOrder& order) override;
  void hurry(ReadCookie cookie) override;

  // Reads up to `bytes_max` from the start of the owner's arena over this lane, and discards them.
  // `done` gets how many it were. REQUIRES: the lane is up.
  using TestDone = std::function<void(const Result<uint32_t>&)>;
  void post_test(Lane& lane, uint32_t bytes_max, TestDone done);

  // Is offered the reads and checks that break with their path. Without one they fail.
  void set_failover(ReadFailover& failover) { failover_ = &failover; }

  // Gets the reads whose destination or record the cards cannot reach. Without one they fail.
  void set_bypass(std::function<void(const ReadOrder&)> bypass) { bypass_ = std::move(bypass); }

  Destinations& destinations() { return destinations_; }
  Links& links() { return links_; }
  void on_work_done(uint64_t tag, const Result<void>& result);
  void on_lent(PeerId peer, const Lent& lent);

  // Posts what was assigned, tells what completed meanwhile. Returns how much.
  uint32_t work();
  bool has_work() const {
    return has_settled_ || borrower_.has_work() || !dirty_.empty() || !early_.empty() ||
           (!starved_.empty() && parts_.cells.free() > 0);
  }
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

  // Nothing: connect() was not called for it.
  std::optional<PathState> path_state(SourceNode node) const {
    const Link* const link = links_.find(node);
    return link == nullptr ? std::nullopt : std::optional(link->path_state());
  }
  // Why no lane to it is up, for people; empty: one is, or nothing is known yet.
  std::string trouble(SourceNode node) const;
  std::vector<PathReport> paths() const { return links_.paths(); }

 private:
  // A completion that must not come from inside the call that causes it.
  struct Early {
    OperationIndex operation;
    Error why;
  };
  // The operations of a queue pair that is being destroyed. They fail when it is released.
  struct Dropped {
    QueueReleased released;
    std::vector<OperationIndex> operations;
    Error why;
  };
  struct Hurried {
    ReadCookie cookie;
    uint64_t until_ns;
  };

  friend class Links;  // calls these four
  // The lane can carry its probes. Links::on_short_probe() and on_probed() must follow, unless the
  // lane breaks first.
  void on_lane_connected(Lane& lane);
  // The lane's queue pair is being destroyed; its window is still there.
  void on_queue_dropped(Lane& lane, QueueReleased released, const Error& why);
  // These two say that a lane is up, or that none will be soon. They repeat while that lasts.
  void on_link_up(Link& link);
  void on_link_failed(Link& link, const Error& why);

  void post(Operation::Kind kind, const ReadOrder& order);
  void probe_full_packets(Lane& lane);
  // Reads the start of the owner's memory, and keeps nothing of it.
  OperationIndex read_into_sink(Lane& lane, Operation::Kind kind, uint32_t bytes_max);
  void assign(Link& link, OperationIndex index);
  bool is_in_arena(const std::byte* address) const;
  bool prepare_destination(Link& link, OperationIndex index);
  void pass_on(OperationIndex index, const Error& why);
  void assign_registered();
  void assign_stripes(Link& link, OperationIndex whole);
  void on_stripe_ended(OperationIndex index, const std::optional<Error>& error);
  void add_data(Lane& lane, OperationIndex index, const ReadOrder& order, ReadWindow::Role last);
  void mark_dirty(Lane& lane);
  void flush(Lane& lane);
  void tell_leases(Link& link);
  void on_arrived(OperationIndex index);
  void on_failed(OperationIndex index, const Error& why);
  void report_progress();
  void on_slow(OperationIndex index);
  void on_looked(OperationIndex look, bool shows_it);
  Result<SlotSighting> sighting(const Operation& operation) const;
  bool shows_copy(const Operation& operation) const;
  void leave_lane(Operation& operation, bool is_good);
  void remove(OperationIndex index);
  void end_early(OperationIndex index, const Error& why);
  void end_released();
  bool withdraw(OperationIndex index);
  void check_hurried();

  ReaderParts parts_;
  ReadFailover* failover_ = nullptr;
  std::function<void(const ReadOrder&)> bypass_;
  const uint64_t hurry_ns_;
  const std::span<const std::byte> arena_ = parts_.table.arena();
  uint64_t now_ns_ = 0;  // of the last step
  uint64_t report_at_ns_ = 0;
  Destinations destinations_{parts_.rails, [this] { has_settled_ = true; }};
  Links links_;
  const LaneChoice lanes_{parts_.rails};

  Operations operations_;
  SlowReads slow_;
  RecordBorrower borrower_{parts_.messages};
  std::map<OperationIndex, TestDone> tests_;
  std::vector<Early> early_;
  std::vector<Dropped> dropped_;
  std::vector<OperationIndex> registering_;  // reads that wait for their destination
  bool has_settled_ = false;                 // some of them may go on
  std::vector<Hurried> hurried_;             // earliest first
  std::vector<uint32_t> dirty_;              // serials of lanes with something to post
  std::vector<uint32_t> starved_;            // and of those whose checks wait for a free cell

  std::vector<ReadWork> batch_;        // scratch
  std::vector<OperationIndex> ended_;  // scratch
};

}  // namespace obj::verbs
