// SPDX-License-Identifier: Apache-2.0
#include "fabric/read_router.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"

namespace obj {

void ReadRouter::add(ReadRoute route) {
  OBJ_CHECK(nodes_.empty());
  if (route.why_unreachable) failover_route_ = routes_.size();
  routes_.push_back(std::move(route));
}

void ReadRouter::connect(SourceNode node, const std::string& address) {
  Node& known = nodes_[node];
  known.address = address;
  known.is_connected.resize(routes_.size());
  for (size_t index = 0; index < routes_.size(); index++) {
    if (routes_[index].is_lazy && !known.is_connected[index]) continue;
    known.is_connected[index] = true;
    routes_[index].transport->connect(node, address);
  }
}

void ReadRouter::forget(SourceNode node) {
  const auto known = nodes_.extract(node);
  if (!known.empty() && known.mapped().is_downgraded) downgrades_.nodes--;
  for (size_t index = 0; index < routes_.size(); index++) {
    const bool is_connected = !known.empty() && known.mapped().is_connected[index];
    if (is_connected || !routes_[index].is_lazy) routes_[index].transport->forget(node);
  }
}

inline ReadTransport& ReadRouter::choose(const RemoteCopy& copy, uint32_t size_bytes,
                                         size_t first_route) {
  const ReadRoute* route = &routes_[first_route];
  for (const ReadRoute* const last = &routes_.back(); route != last; route++) {
    if (size_bytes < route->bytes_min) continue;
    if (copy.is_record() && (!route->carries_records || size_bytes == 0)) continue;
    if (!route->reaches || route->reaches(copy.node)) break;
    if (route->why_unreachable) note_diverted(copy.node);
  }
  if (route->is_lazy) connect_lazily(copy.node, static_cast<size_t>(route - routes_.data()));
  return *route->transport;
}

void ReadRouter::post_read(const ReadOrder& order) {
  choose(order.copy, order.size_bytes, 0).post_read(order);
}

void ReadRouter::post_check(const CheckOrder& order) { choose(order.copy, 0, 0).post_check(order); }

void ReadRouter::connect_lazily(SourceNode node, size_t route) {
  const auto known = nodes_.find(node);
  if (known == nodes_.end() || known->second.is_connected[route]) return;
  known->second.is_connected[route] = true;
  routes_[route].transport->connect(node, known->second.address);
}

// A transport ignores a cookie that it does not know.
void ReadRouter::hurry(ReadCookie cookie) {
  for (const ReadRoute& route : routes_) route.transport->hurry(cookie);
}

void ReadRouter::pass_on(const ReadTransport& from, const ReadOrder& order) {
  const auto route = std::ranges::find(routes_, &from, &ReadRoute::transport);
  choose(order.copy, order.size_bytes, static_cast<size_t>(route - routes_.begin()) + 1)
      .post_read(order);
}

bool ReadRouter::take_over(const ReadOrder& order, const Error& why) {
  if (!note_broken(order.copy.node, why)) return false;
  choose(order.copy, order.size_bytes, failover_route_ + 1).post_read(order);
  return true;
}

bool ReadRouter::take_over(const CheckOrder& order, const Error& why) {
  if (!note_broken(order.copy.node, why)) return false;
  choose(order.copy, 0, failover_route_ + 1).post_check(order);
  return true;
}

void ReadRouter::on_answered(SourceNode node) {
  if (downgrades_.nodes == 0) return;
  const auto known = nodes_.find(node);
  if (known == nodes_.end() || !std::exchange(known->second.is_downgraded, false)) return;
  downgrades_.nodes--;
  log::info("transport_restored", {{"node", node.node}, {"to", "verbs"}});
}

void ReadRouter::note_diverted(SourceNode node) {
  if (!is_connected(node)) return;
  downgrades_.diverted++;
  note_downgrade(node, nullptr);
}

bool ReadRouter::note_broken(SourceNode node, const Error& why) {
  if (!is_connected(node)) return false;
  downgrades_.asked_again++;
  note_downgrade(node, &why);
  return true;
}

// If only a part of a path broke, the path has no error text of its own.
void ReadRouter::note_downgrade(SourceNode node, const Error* broke) {
  if (std::exchange(nodes_.at(node).is_downgraded, true)) return;
  std::string why = routes_[failover_route_].why_unreachable(node);
  if (why.empty() && broke != nullptr) why = log::Field("", *broke).value;
  log::warn("transport_downgrade",
            {{"node", node.node}, {"from", "verbs"}, {"to", "ucx"}, {"why", why}});
  downgrades_.nodes++;
  downgrades_.count++;
  downgrades_.last = {node.node, std::move(why), now_ns_};
}

}  // namespace obj
