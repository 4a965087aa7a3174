// SPDX-License-Identifier: Apache-2.0
// node/network/direct_grants.hh -- dials direct connections for this node's clients, and hands them
// over. See "Set-up" in docs/internals/direct.md.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "client/session/hello.hh"
#include "directory/client/directory_client.hh"
#include "fabric/verbs/client_routes.hh"
#include "node/base/config.hh"
#include "node/base/node_parts.hh"
#include "node/network/data_plane.hh"
#include "node/serve/direct_rules.hh"

namespace obj {

// It keeps nothing of a connection after the grant, except its route.
//
// Lifetime: the constructor's arguments must outlive it, but `objects` and `plane` must not call
//           back afterwards.
// Threads:  the reactor thread.
class DirectGrants {
 public:
  // `is_neighbour`: objd copies from that node's memory.
  DirectGrants(DirectReadsMode mode, NodeParts& parts, ClusterParts& objects, DataPlane& plane,
               std::function<bool(SourceNode)> is_neighbour);

  // Returns the client's end of a socket that brings a session::DirectGrant, or ends. kSystem.
  // `argument`: that of StatusTopic::kDirectConnection. Its third number counts
  // the queue pairs to that node that the client has just failed to connect.
  Result<UniqueFd> request(const std::array<uint32_t, 3>& argument);

  [[nodiscard]] uint64_t granted() const { return granted_; }
  [[nodiscard]] uint64_t granted_verbs() const { return granted_verbs_; }  // of those
  [[nodiscard]] uint64_t refused() const { return refused_; }
  // Requests of clients whose last queue pair did not connect, and whether that has gone on lately.
  [[nodiscard]] uint64_t failed_set_ups() const { return failed_set_ups_; }
  [[nodiscard]] bool are_set_ups_failing(uint64_t now_ns) const {
    return now_ns < failing_until_ns_;
  }
  // Why the last request was refused, as a sentence. Empty: it was granted, or there was none.
  [[nodiscard]] const std::string& last_refusal() const { return last_refusal_; }

 private:
  // Each holds up to three descriptors.
  static constexpr long kOpenMax = 64;
  // Above this, the two copies through a neighbour's memory are faster than TCP.
  static constexpr uint64_t kNeighbourBytesMax = 256 << 10;
  // For a larger object, several rails save more than the way through objd costs.
  static constexpr uint64_t kOneRailBytesMax = 8 << 20;
  // Longer than the longest pause of a client that fails.
  static constexpr uint64_t kFailingNs = 120'000'000'000;
  static constexpr uint64_t kVerbsCheckNs = 1'000'000'000;

  struct Request {
    uint32_t node;
    int numa_node;  // of the client; -1: unknown
    UniqueFd reply;
    std::shared_ptr<const char> counted;
  };

  void on_found(const std::shared_ptr<Request>& request,
                const Result<directory::NodeAnswer>& answer);
  void on_dialled(const Request& request, session::DirectGrant grant, Result<UniqueFd> socket);
  void refuse(uint32_t node, const std::string& why);
  bool choose_route(SourceNode holder, int numa_node, session::DirectGrant& grant);
  void revoke_worse_routes(uint64_t now_ns);

  const DirectReadsMode mode_;
  NodeParts& parts_;
  ClusterParts& objects_;
  DataPlane& plane_;
  const std::function<bool(SourceNode)> is_neighbour_;
  const std::shared_ptr<const char> open_ = std::make_shared<char>();  // each request has a copy
  uint64_t granted_ = 0;
  uint64_t granted_verbs_ = 0;
  uint64_t refused_ = 0;
  uint64_t failed_set_ups_ = 0;
  uint64_t failing_until_ns_ = 0;
  std::string last_refusal_;
  std::set<SourceNode> downgraded_;  // holders that clients read over TCP while verbs is down
  // Those that were granted, by holder and the client's NUMA node.
  std::map<std::pair<SourceNode, int>, std::vector<verbs::ClientRoute>> routes_;
  size_t turn_ = 0;
  Timer verbs_check_;
  // A client can make the last close() of a socket hang, with SO_LINGER.
  const std::unique_ptr<JobQueue> closings_;
};

}  // namespace obj
