// SPDX-License-Identifier: Apache-2.0
// node/get/claim_sender.hh -- tells the holder of an only copy that this node waits for it. See
// "Read claims" in docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "fabric/record_source.hh"
#include "node/get/peer_table.hh"

namespace obj {

// Most objects arrive before the pull manager finds them overdue, and cost no claim. A holder with
// storage says so in its first reply, and gets no further claims.
//
// Lifetime: `peers` must outlive it.  Threads: the reactor thread.
// Limits:   kClaimsMax objects at once; others are not claimed.
class ClaimSender {
 public:
  static constexpr uint64_t kRenewNs = 500'000'000;
  static constexpr uint64_t kReplyNs = 250'000'000;
  static constexpr size_t kClaimsMax = 1024;

  // `is_awaited`: whether a client waits for the object.
  ClaimSender(SourceNode self, PeerTable& peers, TimerQueue& timers,
              std::function<bool(const ObjectId&)> is_awaited)
      : self_(self),
        peers_(peers),
        is_awaited_(std::move(is_awaited)),
        timer_(timers, [this](uint64_t now_ns) { step(now_ns); }) {}

  // No effect unless the record names one whole copy, or if the object is claimed already.
  void claim(const ObjectId& id, const ObjectRecord& record, uint64_t now_ns);
  // The same. `then` is called from a timer when the holder has replied, or after kReplyNs. False:
  // there is nothing to wait for, and `then` is dropped.
  bool claim_first(const ObjectId& id, const ObjectRecord& record, std::function<void()> then,
                   uint64_t now_ns);
  // Ends the claim unless the same copy is still the only one.
  void on_located(const ObjectId& id, const ObjectRecord& record);
  // The object has arrived, or nobody wants it.
  void end(const ObjectId& id);

  bool empty() const { return entries_.empty(); }
  bool is_claimed(const ObjectId& id) const { return entries_.contains(id); }

  void on_reply(ReadCookie cookie, const Result<SlotSighting>& reply);

 private:
  struct Entry {
    SourceNode holder;
    uint32_t origin = 0;
    uint64_t due_ns = 0;
    bool is_confirmed = false;
    bool is_in_flight = false;
  };
  struct Due {
    uint64_t at_ns;
    ObjectId id;
  };
  struct Waiter {
    Due until;
    std::function<void()> then;
  };
  struct Posted {
    ObjectId id;
    SourceNode holder;
  };

  void step(uint64_t now_ns);
  void renew(const ObjectId& id, Entry& entry, uint64_t now_ns);
  void send(const ObjectId& id, const Entry& entry, ClaimKind claim);

  const SourceNode self_;
  PeerTable& peers_;
  const std::function<bool(const ObjectId&)> is_awaited_;
  FlatMap<ObjectId, Entry, SeededIdHash> entries_{16, SeededIdHash::random()};
  // In the order of their times. A renewal counts only if its entry is due then.
  std::deque<Due> renewals_;
  std::vector<Waiter> waiters_;
  std::unordered_map<ReadCookie, Posted> posted_;
  uint32_t last_number_ = 0;
  std::unordered_set<SourceNode, SourceNodeHash> with_storage_;
  Timer timer_;
};

}  // namespace obj
