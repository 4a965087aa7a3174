// SPDX-License-Identifier: Apache-2.0
// node/lookup/hint_fetcher.hh -- reads locations ahead: asks a holder for the ids around one that a
// read had to look up, and answers such queries. See "Read-ahead" in docs/internals/hints.md.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"
#include "node/lookup/holder_links.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class HintFetcher {
 public:
  HintFetcher(NodeParts& parts, ClusterParts& cluster);

  // The directory has answered for a read. `call`: see batch_of(). on_new_hint() follows for its
  // ids.
  void on_lookup(uint64_t call);
  // `holder`: the result of Hints::learn().
  void on_new_hint(const ObjectId& id, uint32_t holder) {
    if (holder != 0 && call_blocks_ > 0 && credit_ > 0) ask(id, holder);
  }

  void take(PeerId peer, const peer_wire::AheadQuery& query);
  void take(PeerId peer, const peer_wire::AheadAnswer& answer);
  void on_lost(const HolderLinks::Nodes& nodes);

  [[nodiscard]] uint64_t blocks() const { return blocks_; }
  [[nodiscard]] uint64_t ids() const { return ids_; }

 private:
  static constexpr uint32_t kCallBlocks = 4;
  static constexpr uint64_t kCreditMax = 4096;
  // So many of either earn a block.
  static constexpr uint64_t kHitsPerBlock = 64;
  static constexpr uint64_t kLookupsPerBlock = 16;
  // A reader that keeps up with its writer learns nothing from a block. After one with fewer new
  // hints, it passes over so many chances at that holder.
  static constexpr uint32_t kNewHintsMin = 4;
  static constexpr uint32_t kSkips = 32;

  struct Holder {
    bool is_asked = false;
    uint32_t skips = 0;
  };

  void ask(const ObjectId& id, uint32_t node);
  void send();

  NodeParts& parts_;
  ClusterParts& cluster_;
  const uint64_t credit_max_;  // enough to fill the table twice, at most
  uint64_t credit_;
  uint64_t lookups_ = 0;
  uint64_t paid_for_hits_ = 0;  // blocks
  uint64_t call_ = 0;
  uint32_t call_blocks_ = 0;  // that are left to it
  uint64_t blocks_ = 0;
  uint64_t ids_ = 0;
  std::map<uint32_t, Holder> holders_;
  std::vector<std::pair<uint32_t, ObjectId>> unsent_;
  Timer timer_{parts_.timers, [this](uint64_t) { send(); }};
};

}  // namespace obj
