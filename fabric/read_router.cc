// SPDX-License-Identifier: Apache-2.0
#include "fabric/read_router.hh"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.hh"
#include "base/log.hh"

namespace obj {

void ReadRouter::add(ReadRoute route) {
  OBJ_CHECK(nodes_.empty());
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
  for (size_t index = 0; index < routes_.size(); index++) {
    const bool is_connected = !known.empty() && known.mapped().is_connected[index];
    if (is_connected || !routes_[index].is_lazy) routes_[index].transport->forget(node);
  }
}

void ReadRouter::post(const ReadPost& order, const RemoteCopy& copy, size_t first_route) {
  const size_t index = choose(copy, first_route);
  const ReadRoute& route = routes_[index];
  if (route.is_lazy) {
    const auto known = nodes_.find(copy.node);
    if (known != nodes_.end() && !known->second.is_connected[index]) {
      known->second.is_connected[index] = true;
      route.transport->connect(copy.node, known->second.address);
    }
  }
  if (route.trouble) OBJ_CHECK(posted_.emplace(cookie_of(order), Posted{order, index}).second);
  if (const auto* const read = std::get_if<ReadOrder>(&order)) {
    route.transport->post_read(*read);
  } else {
    route.transport->post_check(std::get<CheckOrder>(order));
  }
}

size_t ReadRouter::choose(const RemoteCopy& copy, size_t first_route) {
  size_t index = first_route;
  for (; index + 1 < routes_.size(); index++) {
    const ReadRoute& route = routes_[index];
    if (copy.is_record() && !route.carries_records) continue;
    if (!route.reaches || route.reaches(copy.node)) break;
    if (route.trouble && is_connected(copy.node)) {
      downgrades_.diverted++;
      note_downgrade(copy.node, route, nullptr);
    }
  }
  return index;
}

// A path of which only a part broke has no trouble of its own.
void ReadRouter::note_downgrade(SourceNode node, const ReadRoute& from, const Error* broke) {
  if (std::exchange(nodes_.at(node).is_downgraded, true)) return;
  std::string why = from.trouble(node);
  if (why.empty() && broke != nullptr) why = log::Field("", *broke).value;
  log::warn("transport_downgrade",
            {{"node", node.node}, {"from", "verbs"}, {"to", "ucx"}, {"why", why}});
  downgrades_.count++;
  downgrades_.last = {node.node, std::move(why), now_ns_};
}

verbs::Downgrades ReadRouter::downgrades() const {
  verbs::Downgrades now = downgrades_;
  now.nodes = static_cast<uint32_t>(
      std::ranges::count_if(nodes_, [](const auto& entry) { return entry.second.is_downgraded; }));
  return now;
}

// A transport ignores a cookie that it does not know.
void ReadRouter::hurry(ReadCookie cookie) {
  if (const auto found = posted_.find(cookie); found != posted_.end()) {
    found->second.is_hurried = true;
    return routes_[found->second.route].transport->hurry(cookie);
  }
  for (const ReadRoute& route : routes_) {
    if (!route.trouble) route.transport->hurry(cookie);
  }
}

bool ReadRouter::fails_over(ReadCookie cookie, const Error* error) {
  const auto entry = posted_.extract(cookie);
  OBJ_CHECK(!entry.empty());
  const Posted& posted = entry.mapped();
  const RemoteCopy copy = std::visit([](const auto& order) { return order.copy; }, posted.order);
  const auto known = nodes_.find(copy.node);
  if (known == nodes_.end()) return false;
  if (error == nullptr) {
    if (std::exchange(known->second.is_downgraded, false)) {
      log::info("transport_restored", {{"node", copy.node.node}, {"to", "verbs"}});
    }
    return false;
  }
  if (error->code != ErrorCode::kDisconnected || posted.is_hurried) return false;
  downgrades_.asked_again++;
  note_downgrade(copy.node, routes_[posted.route], error);
  post(posted.order, copy, posted.route + 1);
  return true;
}

void ReadRouter::on_read_done(ReadCookie cookie, const Result<ReadProof>& result) {
  if (!fails_over(cookie, result ? nullptr : &result.error())) poster_.on_read_done(cookie, result);
}

void ReadRouter::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  if (!fails_over(cookie, result ? nullptr : &result.error()))
    poster_.on_check_done(cookie, result);
}

}  // namespace obj
