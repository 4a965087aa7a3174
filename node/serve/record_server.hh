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
#include "node/serve/record_verdicts.hh"
#include "node/serve/record_window.hh"

namespace obj {

// Each reader's requests begin in order. The reader that holds the least of the window goes next,
// and none begins a request while it holds kShareBytes. No I/O and no clock of its own.
//
// Only verified bytes are sent. A request that block sums cannot verify is held back, while the
// server reads the whole record as one more reader.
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
  static constexpr uint32_t kOwnReader = UINT32_MAX;
  // A request that is held back for so long gets RecordFault::kVerifying with the next piece.
  static constexpr uint64_t kHeldBackNs = 200'000'000;

  struct Object {
    SpillCopy copy;
    uint64_t payload_bytes = 0;
    bool is_in_memory = false;  // or in the fallback file
    bool has_record = false;
  };
  using Put = std::pair<ObjectId, uint64_t>;  // id, origin
  struct Request {
    Put put() const { return {what.id, what.origin}; }

    RecordRequest what;
    Done done;
    Object object{};  // as it was when the request began
    RecordWindow::BufferPtr buffer{};
    std::optional<ObjectRef> pinned{};  // the replaced put whose bytes the reply names
    uint64_t charged_bytes = 0;
    bool needs_pieces = false;  // its blocks differed from their sums, or it is our own
    uint64_t held_since_ns = 0;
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
  void read_ahead(const Request& request, Range range);
  void finish(Ticket ticket, Request& request);
  bool add_pieces(const Request& request);
  void verify(const Object& object);
  void on_piece_read(Ticket ticket, const Result<RecordReply>& reply);
  void give_back(Request& request);

  NodeParts& parts_;
  ClaimedCopies* const claims_;
  ReplacedCopies* const replaced_;
  Timer timer_;
  RecordWindow window_;
  RecordVerdicts verdicts_;
  std::unordered_map<Ticket, Request> requests_;
  std::unordered_map<uint32_t, Reader> readers_;  // that wait or hold something
  std::vector<Ticket> repeats_;                   // to be queued again
  std::vector<Ticket> held_back_;                 // some may have been released
  std::set<Put> verifying_;                       // a piece of each is being read
  std::vector<std::pair<Ticket, Result<RecordReply>>> pieces_read_;
  std::set<Position> line_;   // the readers that may begin a request
  uint64_t last_number_ = 0;  // of tickets and arrivals
  uint64_t now_ns_ = 0;       // of the last step()
};

}  // namespace obj
