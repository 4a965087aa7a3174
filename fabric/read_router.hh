// SPDX-License-Identifier: Apache-2.0
// fabric/read_router.hh -- several transports as one: each read takes the first that can carry it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "fabric/node_book.hh"
#include "fabric/read_transport.hh"
#include "fabric/verbs/downgrades.hh"

namespace obj {

struct ReadRoute {
  ReadTransport* transport = nullptr;
  // Whether reads of this node are to be posted here now. Empty: always.
  std::function<bool(SourceNode)> reaches{};
  // Set for a route that fails over to the next one (verbs, with `transport = auto`): why it does
  // not reach the node, if that is known. Such a route reports its completions to the router.
  std::function<std::string(SourceNode)> trouble{};
  bool is_lazy = false;  // connected to a node only when a read needs it
  bool carries_records = false;
};

// A read and its check may take different routes: both speak of the same slot and generation.
//
// A read that breaks with the connection of a failover route is posted to the next route before its
// poster hears of it; one that the holder's device refuses, or that was cancelled, is not. The
// first such downgrade for a node is logged, as is the way back.
//
// Threads:  the reactor thread.
// Lifetime: `poster` and the transports outlive it.
class ReadRouter final : public ReadTransport, public ReadCompletions {
 public:
  // All routes but failover routes report their completions to `poster` themselves.
  explicit ReadRouter(ReadCompletions& poster) : poster_(poster) {}

  // The best first, before anything else. The last route takes whatever no other does.
  void add(ReadRoute route);
  void step(uint64_t now_ns) { now_ns_ = now_ns; }
  // Between connect() and forget().
  bool is_connected(SourceNode node) const { return nodes_.contains(node); }
  verbs::Downgrades downgrades() const;

  // ReadTransport.
  void connect(SourceNode node, const std::string& address) override;
  void forget(SourceNode node) override;
  void post_read(const ReadOrder& order) override { post(order, order.copy, 0); }
  void post_check(const CheckOrder& order) override { post(order, order.copy, 0); }
  void hurry(ReadCookie cookie) override;

  // ReadCompletions of failover routes.
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override;
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override;

 private:
  struct Posted {
    ReadPost order;
    size_t route = 0;
    bool is_hurried = false;
  };
  struct Node {
    std::string address;
    std::vector<bool> is_connected;  // by route
    bool is_downgraded = false;      // as the log said last
  };

  void post(const ReadPost& order, const RemoteCopy& copy, size_t first_route);
  size_t choose(const RemoteCopy& copy, size_t first_route);
  void note_downgrade(SourceNode node, const ReadRoute& from, const Error* broke);
  // True: the read went to another route, so it has not completed.
  bool fails_over(ReadCookie cookie, const Error* error);

  ReadCompletions& poster_;
  std::vector<ReadRoute> routes_;
  uint64_t now_ns_ = 0;  // of the last step()
  std::map<SourceNode, Node> nodes_;
  std::unordered_map<ReadCookie, Posted> posted_;  // to failover routes
  verbs::Downgrades downgrades_;                   // without what downgrades() counts itself
};

}  // namespace obj
