// SPDX-License-Identifier: Apache-2.0
// fabric/read_router.hh -- several transports as one: each read takes the first that can carry it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "fabric/read_transport.hh"

namespace obj::verbs {

// For the status: what went over another transport although verbs was wanted, and why.
struct Downgrade {
  uint32_t node = 0;  // that is read from; 0: all of them
  std::string why;
  uint64_t at_ns = 0;
};

struct Downgrades {
  bool is_everywhere = false;  // now: no read goes over verbs
  uint32_t nodes = 0;          // now: that are read over the other transport
  uint64_t count = 0;          // since the start, as are these
  uint64_t diverted = 0;       // reads and checks that went there at once
  uint64_t asked_again = 0;    // and after they broke with their path
  std::optional<Downgrade> last{};
};

}  // namespace obj::verbs

namespace obj {

struct ReadRoute {
  ReadTransport* transport = nullptr;
  // Whether reads of this node are to be posted here now. Empty: always.
  std::function<bool(SourceNode)> reaches{};
  // Set for the one route that fails over to the next (verbs, with `transport = auto`): why it does
  // not reach the node, if that is known. The router must be its transport's ReadFailover.
  std::function<std::string(SourceNode)> why_unreachable{};
  bool is_lazy = false;          // connected to a node only when a read needs it
  bool carries_records = false;  // their reads; only the last route carries their checks
  uint32_t bytes_min = 0;        // of a read; a check has none
};

// A read and its check may take different routes: both speak of the same slot and generation.
//
// A read that breaks with the connection of a failover route is posted to the next route without a
// failure for its poster; one that the holder's device refuses, or that was cancelled, is not. The
// first such downgrade for a node is logged, as is the way back.
//
// Threads:  the reactor thread.
// Lifetime: the transports outlive it. They report their completions to the poster themselves.
class ReadRouter final : public ReadTransport, public ReadFailover {
 public:
  // Add the routes before any other call, the best one first. The last route takes the reads that
  // no other does.
  void add(ReadRoute route);
  void step(uint64_t now_ns) { now_ns_ = now_ns; }
  // Between connect() and forget().
  bool is_connected(SourceNode node) const { return nodes_.contains(node); }
  const verbs::Downgrades& downgrades() const { return downgrades_; }

  // ReadTransport.
  void connect(SourceNode node, const std::string& address) override;
  void forget(SourceNode node) override;
  void post_read(const ReadOrder& order) override;
  void post_check(const CheckOrder& order) override;
  void hurry(ReadCookie cookie) override;

  // Posts a read that this transport has given back to the routes after it.
  // REQUIRES: it is a route, and not the last.
  void pass_on(const ReadTransport& from, const ReadOrder& order);

  // ReadFailover.
  bool take_over(const ReadOrder& order, const Error& why) override;
  bool take_over(const CheckOrder& order, const Error& why) override;
  void on_answered(SourceNode node) override;

 private:
  struct Node {
    std::string address;
    std::vector<bool> is_connected;  // by route
    bool is_downgraded = false;      // as the log said last
  };

  ReadTransport& choose(const RemoteCopy& copy, uint32_t size_bytes, size_t first_route);
  void connect_lazily(SourceNode node, size_t route);
  void note_diverted(SourceNode node);
  // Returns false if the node is forgotten, so that no route takes the read over.
  bool note_broken(SourceNode node, const Error& why);
  void note_downgrade(SourceNode node, const Error* broke);

  std::vector<ReadRoute> routes_;
  size_t failover_route_ = 0;
  uint64_t now_ns_ = 0;  // of the last step()
  std::map<SourceNode, Node> nodes_;
  verbs::Downgrades downgrades_;
};

}  // namespace obj
