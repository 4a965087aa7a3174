// SPDX-License-Identifier: Apache-2.0
// node/session/session.hh -- the daemon's end of one client's session segment.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/access.hh"
#include "base/clock.hh"
#include "base/containers/spsc_ring.hh"
#include "base/os/mapping.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "client/session/hello.hh"
#include "client/session/layout.hh"
#include "node/session/read_tally.hh"
#include "store/readers.hh"

namespace obj {

// Who the client is, as the kernel and its hello say.
struct Peer {
  int32_t pid;
  uint32_t uid;
  bool read_only;
  std::string name;
  Access access{};
};

// What clients say that they have read straight from other nodes.
struct DirectTotals {
  uint64_t reads = 0;
  uint64_t tcp_bytes = 0;
  uint64_t verbs_bytes = 0;
  uint64_t hints_right = 0;
  uint64_t hints_wrong = 0;
};

// Memory and rings of one session. It decides nothing and knows no object: it moves requests and
// completions, and shows pins and touches. All that the client can write is checked at each use.
//
// Threads: the reactor thread.
class Session {
 public:
  // That one session takes of the process's, its socket and its process among them.
  static constexpr uint32_t kDescriptors = 5;

  // Makes the segment and the two bells. kSystem or kOutOfMemory.
  // REQUIRES: layout comes from Layout::of with numbers in range.
  static Result<Session> create(SessionId id, Peer peer, const session::Layout& layout);

  // What a predecessor's create() has made, and its client still uses.
  struct Files {
    UniqueFd segment;
    UniqueFd bell_to_daemon;
    UniqueFd bell_to_client_rope;
  };
  static Result<Session> adopt(SessionId id, Peer peer, const session::Layout& layout, Files files,
                               uint32_t details_written);

  SessionId id() const { return id_; }
  const Peer& peer() const { return peer_; }
  uint64_t opened_ns() const { return opened_ns_; }
  // Of its client, which may have had earlier sessions.
  const session::ClientName& client_name() const { return client_name_; }
  void set_client_name(const session::ClientName& name) { client_name_ = name; }
  const session::Layout& layout() const { return layout_; }
  const UniqueFd& segment_file() const { return segment_file_; }
  const UniqueFd& bell_to_daemon() const { return bell_to_daemon_; }
  // The end that the client hears. For the welcome; none after it.
  const UniqueFd& bell_to_client() const { return bell_to_client_; }
  void close_clients_end() { bell_to_client_ = UniqueFd(-1); }
  const UniqueFd& bell_to_client_rope() const { return bell_to_client_rope_; }
  uint32_t details_written() const { return details_written_; }
  std::span<const std::byte> staging() const;
  std::span<const std::byte> options() const {
    return segment_->bytes().subspan(layout_.options_offset,
                                     layout_.ranges_offset - layout_.options_offset);
  }
  // A copy keeps the segment mapped.
  const std::shared_ptr<session::RangeLane[]>& range_lanes() const { return range_lanes_; }

  // Requests that wait in the ring. kInvalid: an impossible position.
  Result<uint32_t> requests_available() const { return requests_.available(); }
  // Takes one, and marks its tag as open. kInvalid: a tag that is out of range or open already, or
  // more operations in flight than the completion ring holds.
  // REQUIRES: requests_available() said so.
  Result<session::Request> take_request(uint64_t now_ns = 0);
  // The same for a request that a predecessor has taken.
  Result<void> open(const session::Request& request, uint64_t taken_ns);
  struct OpenRequest {
    session::Request request;
    uint64_t taken_ns;
    uint64_t number;  // counts the session's requests
  };
  // Oldest first.
  std::vector<OpenRequest> open_requests() const;
  // Lets the client reuse the requests taken.
  void publish_requests_taken() { requests_.publish(); }

  // Writes a completion, not yet visible, and closes its tag. kInvalid: an impossible position.
  // REQUIRES: the tag is open.
  Result<void> push(const session::Completion& completion, const std::string& detail);
  // Makes completions visible, and wakes the client if it sleeps.
  void publish_completions();

  // REQUIRES: pin_cell < layout().pins_max.
  void set_pin(uint32_t pin_cell, ObjectRef ref);
  // REQUIRES: the tag is open, and `results` fit into its options block.
  void set_results(uint32_t tag, std::span<const std::byte> results);
  // Leaves out what names none of `slot_count` slots: a client can fill all its cells with
  // nonsense.
  void collect_pins(uint32_t slot_count, std::vector<HeldPin>& pins) const;
  // Adds what the client has read since the last call.
  void collect_reads(ClientReads& totals);
  // Appends the latest touches: kTouchesPerLane of each lane, and up to `extra_max` more in all.
  // Returns how many more it took. Earlier ones are dropped.
  uint32_t collect_touches(std::vector<uint32_t>& slots, uint32_t extra_max = 0);

  void add_direct_reads(DirectTotals& totals) const {
    constexpr auto kOrder = std::memory_order_relaxed;
    const auto& header = *at<session::SegmentHeader>(0);
    totals.reads += header.direct_tcp.reads.load(kOrder) + header.direct_verbs.reads.load(kOrder);
    totals.hints_right += header.hints_right.load(kOrder);
    totals.hints_wrong += header.hints_wrong.load(kOrder);
    totals.tcp_bytes += header.direct_tcp.bytes.load(kOrder);
    totals.verbs_bytes += header.direct_verbs.bytes.load(kOrder);
  }

  uint32_t open_operations() const { return open_count_; }

 private:
  Session(SessionId id, Peer peer, const session::Layout& layout, UniqueFd segment_file,
          Mapping segment, UniqueFd bell_to_daemon, UniqueFd bell_to_client,
          UniqueFd bell_to_client_rope);

  template <class T>
  T* at(uint64_t offset) const {
    return reinterpret_cast<T*>(segment_->bytes().data() + offset);
  }
  uint32_t store_detail(const std::string& text);

  // Fixed after construction.
  SessionId id_;
  Peer peer_;
  uint64_t opened_ns_ = monotonic_ns();
  session::Layout layout_;
  UniqueFd segment_file_;
  std::shared_ptr<const Mapping> segment_;
  UniqueFd bell_to_daemon_;
  UniqueFd bell_to_client_;
  UniqueFd bell_to_client_rope_;  // the end that we pull

  // Into the segment.
  session::SegmentHeader* header_;
  std::shared_ptr<session::RangeLane[]> range_lanes_;
  RingConsumer<session::Request> requests_;
  RingProducer<session::Completion> completions_;

  // Owned by the reactor thread.
  session::ClientName client_name_{};
  std::vector<uint8_t> tag_is_open_;       // bytes: bits take longer
  std::unique_ptr<OpenRequest[]> by_tag_;  // of the open tags; touched only as they are used
  uint64_t taken_ = 0;
  uint32_t open_count_ = 0;
  std::string last_detail_;
  uint32_t details_written_ = 0;
  uint32_t touches_read_[session::kTouchLanes] = {};
  ReadTally read_tallies_[session::kTouchLanes];
};

}  // namespace obj
