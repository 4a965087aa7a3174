// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_action.hh -- what the pull manager asks its driver to do.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/pull_class.hh"
#include "fabric/pull/source.hh"

namespace obj {

// Why an object could not be pulled.
struct PullFailure {
  Error error{ErrorCode::kNotFound};
  ObjectId object{};                 // the one that was the reason
  std::optional<SourceNode> node{};  // the source it failed at, if it was one
  bool is_damaged = false;           // `node` has a record of it, which is damaged
};

// "stale, at read from node 4 (incarnation 7)". For people, who know the object.
std::string to_text(const PullFailure& failure);

// When a requested object passed from phase to phase.
// kForeverNs: it has not happened.
struct PullTimeline {
  uint64_t requested_ns = 0;
  uint64_t located_ns = kForeverNs;     // the directory named a copy
  uint64_t in_memory_ns = kForeverNs;   // it named one that is in a holder's memory
  uint64_t first_read_ns = kForeverNs;  // of the current pull

  friend bool operator==(const PullTimeline&, const PullTimeline&) = default;

  void on_located(bool is_in_memory, uint64_t now_ns) {
    located_ns = std::min(located_ns, now_ns);
    if (is_in_memory) in_memory_ns = std::min(in_memory_ns, now_ns);
  }
};

// One running pull, {slot, generation}: a key of a pull that is gone names nothing.
using PullKey = uint32_t;
inline constexpr PullKey kNoPull = UINT32_MAX;
inline constexpr uint32_t kPullSlotBits = 21;
// A small number. In the order of the actions, it belongs to one pull from Reserve to Seal or
// Release.
constexpr uint32_t slot_of_pull(PullKey key) { return key & ((1U << kPullSlotBits) - 1); }

// One posted read or check. 64 bits, so that it fits wr_id and user_data.
struct ReadTicket {
  PullKey pull;
  uint32_t part;

  friend bool operator==(const ReadTicket&, const ReadTicket&) = default;
};

namespace pull_action {

// Report what is known of the object, here (on_local) and elsewhere (on_located), now and whenever
// it changes, until Unsubscribe.
struct Subscribe {
  ObjectId id;
};
struct Unsubscribe {
  ObjectId id;
};

// Get an extent of shape.extent_bytes; answer with on_granted() or on_refused(), now or later.
struct Reserve {
  PullKey pull;
  ObjectId id;
  ObjectShape shape;
};
// Make the object that the pull filled visible; answer with on_local() or on_seal_failed().
struct Seal {
  PullKey pull;
  ObjectId id;
  bool is_awaited = false;  // a client waits for it, and it is no replica
  PullTimeline timeline{};
  // Its put was replaced: only the wants that may_take_replaced() get it, and on_seal_failed() is
  // the answer.
  bool is_outdated = false;
};
// The extent goes back, or the request for it is withdrawn; after that no answer to it may come.
struct Release {
  PullKey pull;
  ObjectId id;
};
// The first ready_bytes of the unsealed copy may be read by other nodes.
struct ShowReady {
  PullKey pull;
  ObjectId id;
  uint64_t ready_bytes;
};

// Read from the source's arena into ours; answer with on_read_done(), exactly once, later. Until
// then the destination belongs to the read.
struct PostRead {
  ReadTicket ticket;
  ObjectId id;
  Source source;
  PullClass pull_class;
  uint64_t object_offset;       // of the first byte: at source.offset + object_offset there
  uint64_t destination_offset;  // in our arena
  uint32_t size_bytes;
};
// Read the source's slot, source.slot; answer with on_check_done(), exactly once, later.
struct PostCheck {
  ReadTicket ticket;
  ObjectId id;
  Source source;
};
// The source is too slow: cancel this read or check. Its completion must still be reported.
struct CancelPart {
  ReadTicket ticket;
  SourceNode node;
};

// Ask the node to bring the object back from its spill.
struct AskRestore {
  ObjectId id;
  SourceNode node;
};
// The directory named a copy that is not there (any more).
struct ReportStale {
  ObjectId id;
  Source source;
};

// So many wants have failed since the last advance(). For the log.
struct Failed {
  PullFailure first;
  size_t wants;
};

}  // namespace pull_action

using PullAction =
    std::variant<pull_action::Subscribe, pull_action::Unsubscribe, pull_action::Reserve,
                 pull_action::Seal, pull_action::Release, pull_action::ShowReady,
                 pull_action::PostRead, pull_action::PostCheck, pull_action::CancelPart,
                 pull_action::AskRestore, pull_action::ReportStale, pull_action::Failed>;

}  // namespace obj
