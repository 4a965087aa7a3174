// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_locator.hh -- finds the copies of the objects of one RangeJob: by a ticket, a
// hint or the directory. See docs/internals/hints.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "client/session/range_lane.hh"
#include "directory/client/batch_lookups.hh"
#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class RangeLocator {
 public:
  struct Terms {
    uint64_t call = 0;  // see batch_of()
    bool misses_fast = false;
    bool may_wait = false;  // for a put, which keeps the lane from other calls
  };
  // The answer of that range is filled. If it `is_partial`, a lookup may name further copies.
  using OnFound = std::function<void(uint32_t index, bool is_partial)>;

  // `timer` must call advance().
  RangeLocator(NodeParts& parts, Timer& timer, OnFound on_found)
      : parts_(parts), timer_(timer), on_found_(std::move(on_found)) {}

  void begin(uint32_t count, const Terms& terms);
  // For both: `answer` must stay until it is filled or cancel() is called. REQUIRES: a cluster.
  void find(uint32_t index, const ObjectId& id, const session::RangeAdvice& advice,
            directory::Answer& answer);
  // For a range whose last round found no copy.
  void await(uint32_t index, const ObjectId& id, directory::Answer& answer, uint64_t now_ns);
  void on_put(const ObjectId& id, const directory::Located& located);
  void advance(uint64_t now_ns);
  void cancel();

  [[nodiscard]] bool has_asked_directory() const { return !lookups_.empty(); }
  // The range waits for a put, of which the directory has not told.
  [[nodiscard]] bool is_waiting(uint32_t index) const;

 private:
  // For more, one message to the directory is cheaper than one to each holder.
  static constexpr size_t kHintedMax = 32;
  // The longest pause between two rounds of a client, which then makes none.
  static constexpr uint64_t kWaitNs = 32'000'000;

  struct Search {
    ObjectId id{};
    directory::Answer* answer = nullptr;  // null: it has ended
    uint32_t holder = 0;                  // whose answer is awaited
    bool is_by_ticket = false;
    bool asks_directory = false;
    bool is_denied = false;  // by the directory, in `answer`
  };
  using Indices = std::vector<uint32_t>;

  void follow_hints();
  void ask_holders(uint64_t now_ns);
  void on_holder_answer(const Indices& indices, const peer_wire::HolderAnswer* answer);
  [[nodiscard]] bool is_usable(const Search& search, SourceNode holder,
                               const peer_wire::HolderAnswer::Entry& entry) const;
  void on_holders_slow();
  void ask_directory(uint32_t index);
  void send_lookups();
  void on_looked_up(const Indices& indices, directory::wire::Answers answers);
  void on_directory_answer(uint32_t index);
  void end_waits(uint64_t now_ns);
  void end(uint32_t index, bool is_partial);

  NodeParts& parts_;
  Timer& timer_;
  const OnFound on_found_;
  Terms terms_;
  std::vector<Search> searches_;  // by index
  // The searches that the next advance() sends.
  Indices for_hints_;
  Indices for_holders_;
  Indices for_directory_;
  Indices waiting_;
  uint64_t wait_ends_ns_ = 0;
  uint64_t holders_due_ns_ = kForeverNs;
  std::vector<uint64_t> questions_;
  std::vector<directory::BatchLookups::Ticket> lookups_;
  directory::Answer unwanted_;  // scratch
};

}  // namespace obj
