// SPDX-License-Identifier: Apache-2.0
#include "directory/server/delete_coordinator.hh"

#include <algorithm>
#include <unordered_set>

#include "directory/wire/messages.hh"

namespace obj::directory {
namespace {

constexpr Error kTooManyDeletes{ErrorCode::kLimit, 0, "deletes without waiting for their answers"};

bool has_unknown_id(const std::vector<uint32_t>& holders) {
  return std::ranges::count(holders, 0u) > 0;
}

}  // namespace

void DeleteCoordinator::on_request(PeerId client, uint64_t cookie, std::span<const ObjectId> ids) {
  holders_.clear();
  state_.free(ids, holders_, client);
  defer_unknown(holders_);
  if (!needs_barrier(client, ids)) {
    await_holders(client, cookie, ids, holders_);
  } else if (!barrier_.add({client, cookie, {ids.begin(), ids.end()}, holders_})) {
    peers_.disconnect(client, kTooManyDeletes);
  }
}

void DeleteCoordinator::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  for (Delete& request : barrier_.take_over(now_ns)) {
    if (!peers_.is_connected(request.asker)) continue;
    retry_unknown(request);
    await_holders(request.asker, request.cookie, request.ids, request.holders);
  }
  if (barrier_.is_due(now_ns)) begin_barrier();
  const auto is_held = [this](const ObjectId& id) { return state_.is_being_freed(id); };
  for (const Delete& request : unconfirmed_.take_over(now_ns, is_held)) {
    reply(request.asker, request.cookie, request.holders);
  }
}

uint64_t DeleteCoordinator::next_deadline_ns() const {
  return std::min(barrier_.next_step_ns(), unconfirmed_.next_step_ns());
}

// While the directory rebuilds, the holder of an unknown id may not have resynced yet. The client
// retries, because only it knows whether the delete is still wanted; a retry here could delete a
// later put.
void DeleteCoordinator::defer_unknown(std::vector<uint32_t>& holders) const {
  if (state_.rebuilding()) std::ranges::replace(holders, 0u, wire::kAskAgain);
}

// Another node may have an unreported copy of an id that has no known holder, or of an id that it
// subscribes to: a pulling node stays subscribed until it has reported its copy. The client has
// deleted its own copies already.
bool DeleteCoordinator::needs_barrier(PeerId client, std::span<const ObjectId> ids) const {
  if (!peers_.has_node_other_than(client)) return false;
  return has_unknown_id(holders_) || std::ranges::any_of(ids, [&](const ObjectId& id) {
           bool has_others = false;
           state_.for_each_subscriber(id, [&](PeerId peer) { has_others |= peer != client; });
           return has_others;
         });
}

void DeleteCoordinator::begin_barrier() {
  const std::vector<PeerId> nodes = barrier_nodes();
  const uint64_t number = barrier_.begin(nodes, now_ns_, now_ns_ + lease_ns_);
  for (const PeerId node : nodes) {
    peers_.send_to(node, wire::encode_bare(writer_, wire::Type::kRollCall, number));
  }
}

std::vector<PeerId> DeleteCoordinator::barrier_nodes() const {
  std::unordered_set<PeerId> subscribers;
  for (const Delete& request : barrier_.next()) {
    if (has_unknown_id(request.holders)) return peers_.nodes();
    for (const ObjectId& id : request.ids) {
      state_.for_each_subscriber(id, [&](PeerId peer) {
        if (peers_.is_node(peer)) subscribers.insert(peer);
      });
    }
  }
  return {subscribers.begin(), subscribers.end()};
}

// Only ids that had no holder are retried. Late copies of the others are deleted when they are
// reported, and a retry could delete a newer put.
void DeleteCoordinator::retry_unknown(Delete& request) {
  for (size_t i = 0; i < request.ids.size(); i++) {
    if (request.holders[i] > 0) continue;
    holders_.clear();
    state_.free({&request.ids[i], 1}, holders_, request.asker);
    request.holders[i] = holders_.front();
  }
  defer_unknown(request.holders);
}

void DeleteCoordinator::await_holders(PeerId client, uint64_t cookie, std::span<const ObjectId> ids,
                                      const std::vector<uint32_t>& holders) {
  const auto is_held = [this](const ObjectId& id) { return state_.is_being_freed(id); };
  if (std::ranges::none_of(ids, is_held)) return reply(client, cookie, holders);
  if (!unconfirmed_.add({client, cookie, {ids.begin(), ids.end()}, holders}, now_ns_)) {
    peers_.disconnect(client, kTooManyDeletes);
  }
}

void DeleteCoordinator::reply(PeerId client, uint64_t cookie,
                              const std::vector<uint32_t>& holders) {
  peers_.send_to(client,
                 wire::encode_records<uint32_t>(writer_, wire::Type::kFreed, cookie, holders));
}

}  // namespace obj::directory
