// SPDX-License-Identifier: Apache-2.0
// node/lookup/holder_answers.hh -- answers other nodes' queries for this node's objects, at once or
// when they are sealed. See "Lookups and tickets" in docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "fabric/message_transport.hh"
#include "node/base/cluster_parts.hh"
#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"
#include "store/object_store.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
// Limits:   kParkedMax asks wait for a put. A further one is only denied.
class HolderAnswers : private StoreListener {
 public:
  static constexpr size_t kParkedMax = 65'536;

  HolderAnswers(NodeParts& parts, ClusterParts& cluster) : parts_(parts), cluster_(cluster) {}
  ~HolderAnswers() override { parts_.store.listeners().remove(*this); }

  void take(PeerId peer, const peer_wire::HolderQuery& query);
  void take(PeerId peer, const peer_wire::Unpark& unpark);
  void on_peer_down(PeerId peer);
  // Answers the parked asks whose objects this turn has sealed.
  void flush() {
    if (is_listening_) answer_sealed();
  }
  [[nodiscard]] size_t parked() const { return parked_.size(); }

 private:
  using Entry = peer_wire::HolderAnswer::Entry;
  // The asks for one connection's objects.
  struct Asker {
    peer_wire::HolderQuery last;  // without its ids
    std::set<ObjectId> parked;
  };

  // StoreListener.
  void on_sealed(const Placement& placement) override;
  void on_gone(const Placement& /*placement*/, Departure /*why*/) override {}

  bool park(PeerId peer, const ObjectId& id);
  void unpark(PeerId peer, const ObjectId& id);
  void answer(PeerId peer, const peer_wire::HolderQuery& query);
  void answer_sealed();
  void add_bytes(Entry& entry, size_t& room_bytes);

  NodeParts& parts_;
  ClusterParts& cluster_;
  std::map<PeerId, Asker> askers_;
  std::set<std::pair<ObjectId, PeerId>> parked_;
  std::map<PeerId, std::vector<ObjectId>> sealed_;
  bool is_listening_ = false;  // only while asks are parked, since it costs each put and pull
};

}  // namespace obj
