// SPDX-License-Identifier: Apache-2.0
#include "node/network/direct_grants.hh"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/packet.hh"
#include "fabric/verbs/verbs_reads.hh"
#include "node/network/direct_plane.hh"

namespace obj {

DirectGrants::DirectGrants(DirectReadsMode mode, NodeParts& parts, ClusterParts& objects,
                           DataPlane& plane, std::function<bool(SourceNode)> is_neighbour)
    : mode_(mode),
      parts_(parts),
      objects_(objects),
      plane_(plane),
      is_neighbour_(std::move(is_neighbour)),
      verbs_check_(parts.timers, std::bind_front(&DirectGrants::revoke_worse_routes, this)),
      closings_(parts.workers.open(JobKind::kMayHang, 8)) {}

Result<UniqueFd> DirectGrants::request(const std::array<uint32_t, 3>& argument) {
  const auto [node, numa_node_plus_1, failed_set_ups] = argument;
  if (failed_set_ups > 0) failed_set_ups_++;
  // A single failure may be that of a holder which has stopped.
  if (failed_set_ups > 1) failing_until_ns_ = monotonic_ns() + kFailingNs;
  // Linux has at most 1,024, and the bound keeps a client from filling routes_.
  const int numa_node = numa_node_plus_1 <= 1024 ? static_cast<int>(numa_node_plus_1) - 1 : -1;
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "socketpair"});
  }
  const auto request =
      std::make_shared<Request>(Request{node, numa_node, UniqueFd(ends[0]), open_});
  // Nothing can be sent to it then, so the core may close it.
  ::shutdown(ends[0], SHUT_RD);
  // The directory is asked each time, because a node that is no member is not called absent.
  if (const char* const obstacle = objects_.direct_rules.obstacle()) {
    refuse(node, obstacle);
  } else if (open_.use_count() > kOpenMax ||
             !objects_.directory.find_node(
                 node, monotonic_ns() + directory::kQueryTimeoutNs,
                 std::bind_front(&DirectGrants::on_found, this, request))) {
    refuse(node, "too many connections are being made");
  }
  return UniqueFd(ends[1]);
}

void DirectGrants::on_found(const std::shared_ptr<Request>& request,
                            const Result<directory::NodeAnswer>& answer) {
  const std::optional<uint32_t> epoch = objects_.direct_rules.grant(request->node);
  if (!epoch || !answer || answer->status != directory::NodeStatus::kAlive) {
    return refuse(request->node, "the leader does not know it to be present");
  }
  const SourceNode holder = answer->info.node;
  // A revocation during the dial makes this grant useless, as it must.
  session::DirectGrant grant{parts_.self.incarnation, UINT64_MAX, *epoch, 0, {},
                             holder.incarnation};
  if (is_neighbour_(holder)) {
    grant.call_bytes_max = kNeighbourBytesMax;
  } else if (mode_ == DirectReadsMode::kAll && !plane_.reads_over_tcp(holder)) {
    if (plane_.verbs() == nullptr || !choose_route(holder, request->numa_node, grant)) {
      return refuse(request->node, "objd reads it over RDMA, but has no lane to it now");
    }
  } else if (mode_ == DirectReadsMode::kAll && plane_.verbs() != nullptr) {
    downgraded_.insert(holder);
    verbs_check_.fire_by(monotonic_ns() + kVerbsCheckNs);
  }
  plane_.direct().dial(holder, answer->info.address,
                       grant.is_for_verbs != 0 ? direct::Role::kVerbsClient : direct::Role::kClient,
                       [this, request, grant](Result<UniqueFd> socket) {
                         on_dialled(*request, grant, std::move(socket));
                       });
}

bool DirectGrants::choose_route(SourceNode holder, int numa_node, session::DirectGrant& grant) {
  const std::vector<verbs::ClientRoute> best = plane_.verbs()->client_routes(holder, numa_node);
  if (best.empty()) return false;
  const verbs::ClientRoute& route = best[turn_++ % best.size()];
  static_assert(sizeof route.path == sizeof grant.path);
  std::memcpy(grant.path, &route.path, sizeof route.path);
  grant.is_for_verbs = 1 | (route.has_relaxed_ordering ? session::kGrantsRelaxedOrdering : 0);
  if (route.has_other_rails) grant.call_bytes_max = kOneRailBytesMax;
  std::vector<verbs::ClientRoute>& granted = routes_[{holder, numa_node}];
  if (std::ranges::count(granted, route) == 0) granted.push_back(route);
  verbs_check_.fire_by(monotonic_ns() + kVerbsCheckNs);
  return true;
}

void DirectGrants::on_dialled(const Request& request, session::DirectGrant grant,
                              Result<UniqueFd> socket) {
  if (!socket) {
    return refuse(request.node, log::Field("", socket.error()).value +
                                    "; check its direct_reads, its release and the firewall");
  }
  const int fd = socket->get();
  if (send_packet(request.reply.get(), std::as_bytes(std::span(&grant, 1)), {&fd, 1})) {
    granted_++;
    granted_verbs_ += grant.is_for_verbs != 0 ? 1 : 0;
  }
  last_refusal_.clear();
  closings_->post([own = std::move(*socket)]() mutable { own = UniqueFd(-1); },
                  [counted = request.counted] {});
}

// A client keeps a connection that works, so it would stay on TCP or on a spare for good.
void DirectGrants::revoke_worse_routes(uint64_t now_ns) {
  std::erase_if(downgraded_, [this](SourceNode holder) {
    if (plane_.reads_over_tcp(holder)) return false;
    objects_.direct_rules.revoke(holder.node);
    return true;
  });
  std::erase_if(routes_, [this](const auto& entry) {
    const auto [holder, numa_node] = entry.first;
    const auto best = plane_.verbs()->client_routes(holder, numa_node);
    // objd closes the lanes that it does not use, and then would not see a better one return.
    const bool is_worse = std::ranges::any_of(entry.second, [&](const verbs::ClientRoute& route) {
      return best.empty() ? route.is_second_best : std::ranges::count(best, route) == 0;
    });
    if (is_worse) objects_.direct_rules.revoke(holder.node);
    return is_worse || best.empty();
  });
  if (!downgraded_.empty() || !routes_.empty()) verbs_check_.fire_by(now_ns + kVerbsCheckNs);
}

void DirectGrants::refuse(uint32_t node, const std::string& why) {
  refused_++;
  last_refusal_ = "no connection to node " + std::to_string(node) + ": " + why;
}

}  // namespace obj
