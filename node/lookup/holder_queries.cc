// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/holder_queries.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"
#include "directory/location.hh"
#include "node/get/pull_driver.hh"
#include "node/get/use_notices.hh"
#include "node/members/membership.hh"
#include "node/serve/direct_rules.hh"
#include "node/serve/held_copies.hh"

namespace obj {

HolderQueries::HolderQueries(NodeParts& parts, ClusterParts& cluster, MessageTransport& transport,
                             Events events)
    : parts_(parts),
      cluster_(cluster),
      transport_(transport),
      directory_(cluster.directory),
      deletes_(cluster.deletes),
      copies_(cluster.reporter),
      events_(std::move(events)) {}

// ---- queries ------------------------------------------------------------------------------------

void HolderQueries::ask(const ObjectId& id, uint32_t holder) {
  directory_.set_gate(this);
  Query& query = queries_[id];
  query.holder = holder;
  query.is_guess = false;
  if (!query.is_deferred) query.defer_until_ns = now_ns() + kWithoutDirectoryNs;
  enqueue(id, query);
}

void HolderQueries::guess(const ObjectId& id) {
  const uint32_t holder = cluster_.driver.peers().guess();
  if (holder == 0 || !cluster_.direct_rules.allows_guesses() || find(id) != nullptr ||
      directory_.subscriptions().contains(id)) {
    return;
  }
  ask(id, holder);
  queries_[id].is_guess = true;
}

void HolderQueries::doubt(const ObjectId& id) {
  Query* const query = find(id);
  if (query != nullptr && query->stage == Stage::kHeld) enqueue(id, *query);
}

uint64_t HolderQueries::last_denied(const ObjectId& id) const {
  const auto found = queries_.find(id);
  return found == queries_.end() || found->second.is_guess ? UINT64_MAX : found->second.last_denied;
}

HolderQueries::Query* HolderQueries::find(const ObjectId& id) {
  const auto found = queries_.find(id);
  return found == queries_.end() ? nullptr : &found.value();
}

void HolderQueries::enqueue(const ObjectId& id, Query& query) {
  query.number = next_number();
  query.removals = deletes_.removals();
  query.next_ask_ns = now_ns() + kWithoutDirectoryNs;
  query.stage = Stage::kAsked;
  Holder& holder = holders_[query.holder];
  if (holder.unsent.empty()) sendable_.push_back(query.holder);
  holder.unsent.push_back(id);
  timer_.wake();
  start_timer(id);
}

void HolderQueries::start_timer(const ObjectId& id) {
  deadlines_.push_back({id, now_ns() + kWithoutDirectoryNs});
  timer_.fire_by(deadlines_.back().due_ns);
}

void HolderQueries::run_due() {
  while (!deadlines_.empty() && deadlines_.front().due_ns <= now_ns()) {
    const ObjectId id = deadlines_.front().id;
    deadlines_.pop_front();
    on_timer(id);
  }
  for (const uint32_t node : std::exchange(sendable_, {})) send(node);
  if (!deadlines_.empty()) timer_.fire_by(deadlines_.front().due_ns);
}

void HolderQueries::on_timer(const ObjectId& id) {
  Query* const query = find(id);
  if (query == nullptr || now_ns() < query->defer_until_ns) return;
  if (query->is_guess && query->stage == Stage::kAsked) return end(id);
  subscribe(id, *query);
  if (!directory_.subscriptions().contains(id)) return erase(id);  // nobody wants it any more
  if (query->stage == Stage::kPutOff && now_ns() >= query->next_ask_ns) enqueue(id, *query);
}

void HolderQueries::end(const ObjectId& id) {
  Query* const query = find(id);
  if (query == nullptr) return;
  if (query->is_guess) cluster_.driver.peers().forget_guess();
  subscribe(id, *query);
  erase(id);
  events_.on_not_held(id);
}

void HolderQueries::erase(const ObjectId& id) {
  queries_.erase(id);
  if (!queries_.empty()) return;
  directory_.set_gate(nullptr);
  deadlines_.clear();
  if (sendable_.empty()) timer_.cancel();
}

// ---- subscriptions ------------------------------------------------------------------------------

// The driver subscribes again when a read has found a location stale.
bool HolderQueries::defers(const ObjectId& id) {
  Query* const query = is_subscribing_ ? nullptr : find(id);
  if (query == nullptr) return false;
  doubt(id);
  if (query->is_deferred) query->defer_until_ns = 0;
  query->is_deferred = now_ns() < query->defer_until_ns;
  return query->is_deferred;
}

// An open query may be that of the object's next get, so its timer ends it.
void HolderQueries::on_unsubscribed(const ObjectId& id) {
  Query* const query = find(id);
  if (query == nullptr) return;
  query->is_deferred = false;
  if (query->stage != Stage::kAsked || query->defer_until_ns == 0) erase(id);
}

void HolderQueries::subscribe(const ObjectId& id, Query& query) {
  query.defer_until_ns = 0;
  if (!std::exchange(query.is_deferred, false)) return;
  is_subscribing_ = true;
  directory_.subscribe(id);
  is_subscribing_ = false;
}

// Each deferral has a timer.
void HolderQueries::subscribe_all() {
  for (const Deadline& each : deadlines_) {
    Query* const query = find(each.id);
    if (query == nullptr || !query->is_deferred) continue;
    subscribe(each.id, *query);
  }
}

// ---- holders ------------------------------------------------------------------------------------

void HolderQueries::send(uint32_t node) {
  const auto found = holders_.find(node);
  if (found == holders_.end() || found->second.is_being_found) return;
  Holder& holder = found->second;
  if (!holder.peer && !connect(node, holder)) return give_up(node);
  if (!holder.peer) return;
  peer_wire::HolderQuery query{.tag = last_number_, .reader = parts_.self.node};
  query.wants_bytes =
      cluster_.direct_rules.is_allowed() && cluster_.driver.peers().sends_in_messages(node);
  for (const ObjectId& id : holder.unsent) {
    query.ids.push_back(id);
    if (query.ids.size() < peer_wire::kQueryIdsMax && &id != &holder.unsent.back()) continue;
    if (!transport_.send(*holder.peer, peer_wire::encode(query).bytes())) {
      transport_.hang_up(*holder.peer);
      return give_up(node);
    }
    query.ids.clear();
  }
  holder.unsent.clear();
}

// Dials the node, or asks the directory for its address. False: neither is possible.
bool HolderQueries::connect(uint32_t node, Holder& holder) {
  if (const auto* const address = directory_.addresses().find(node)) {
    const auto dialled = transport_.dial(address->text);
    if (dialled) holder.peer = *dialled;
    return dialled.has_value();
  }
  const auto asked = directory_.find_node(node, now_ns() + directory::kQueryTimeoutNs,
                                          [this, node](const auto&) { on_found(node); });
  holder.is_being_found = asked.has_value();
  return holder.is_being_found;
}

void HolderQueries::on_found(uint32_t node) {
  if (directory_.addresses().find(node) == nullptr) return give_up(node);
  holders_[node].is_being_found = false;
  sendable_.push_back(node);
  timer_.wake();
}

void HolderQueries::give_up(uint32_t node) {
  const auto holder = holders_.extract(node);
  if (holder.empty()) return;
  // Without a connection, all its queries are unsent.
  std::vector<ObjectId> ids = std::move(holder.mapped().unsent);
  if (holder.mapped().peer) {
    for (const auto& [id, query] : queries_) ids.push_back(id);
  }
  for (const ObjectId& id : ids) {
    const Query* const query = find(id);
    if (query != nullptr && query->holder == node) end(id);
  }
}

void HolderQueries::on_peer_down(PeerId peer) {
  const auto holder =
      std::ranges::find_if(holders_, [peer](const auto& each) { return each.second.peer == peer; });
  if (holder == holders_.end()) return;
  const uint32_t node = holder->first;
  give_up(node);
  // It may have died, or restarted at another address. DirectoryClient notes the answer.
  const auto asked =
      directory_.find_node(node, now_ns() + directory::kQueryTimeoutNs, [](const auto&) {});
  if (!asked) log::debug("node_question", {{"node", node}, {"", asked.error()}});
}

// ---- messages -----------------------------------------------------------------------------------

void HolderQueries::take(PeerId peer, const peer_wire::HolderQuery& query) {
  peer_wire::HolderAnswer answer{query.tag, parts_.self, parts_.store.clock().now()};
  const bool may_carry = query.wants_bytes && query.ids.size() <= peer_wire::kCarryingIdsMax;
  size_t room_bytes = may_carry ? peer_wire::kCarriedBytesMax : 0;
  // The leader may not know what this node has pulled, and may not have called it absent yet.
  const bool has_unknown_pulls = directory_.connected() && !cluster_.membership.is_admitted();
  for (const ObjectId& id : query.ids) {
    auto& entry = answer.entries.emplace_back();
    entry.id = id;
    auto held = copies_.find_copy(id);
    if (!held || (has_unknown_pulls && held->copy.role == CopyRole::kSecondary)) continue;
    entry.held = {std::move(held->shape), held->copy};
    deletes_.on_ticket_read(query.reader, id);
    if (held->copy.state != directory::CopyState::kSealed) continue;
    const ShownMark& mark = parts_.store.table().marks()[held->copy.slot];
    entry.is_shown = shown_version(mark.load(std::memory_order_relaxed)) != 0;
    add_bytes(entry, room_bytes);
    // A use notice would cost a single get by RDMA as many packets as its query.
    answer.has_counted = query.ids.size() == 1;
    if (answer.has_counted || !entry.bytes.empty()) {
      cluster_.held.on_used(held->copy.slot, held->copy.generation);
    }
  }
  if (!transport_.send(peer, peer_wire::encode(std::move(answer)).bytes())) {
    transport_.hang_up(peer);
  }
}

void HolderQueries::add_bytes(peer_wire::HolderAnswer::Entry& entry, size_t& room_bytes) {
  const auto& [shape, copy] = entry.held.value();
  const uint64_t size_bytes = transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  if (size_bytes == 0 || size_bytes > room_bytes || copy.offset >= parts_.arena.size()) return;
  room_bytes -= size_bytes;
  entry.bytes.assign(reinterpret_cast<const char*>(&parts_.arena[copy.offset]), size_bytes);
  cluster_.held.on_sent(size_bytes);
}

void HolderQueries::take(PeerId peer, const peer_wire::HolderAnswer& answer) {
  const auto holder = holders_.find(answer.holder.node);
  // Another node has taken over the holder's address.
  if (holder == holders_.end() || holder->second.peer != peer) return transport_.hang_up(peer);
  parts_.store.clock().observe(answer.clock);
  directory_.addresses().on_restarted(answer.holder);
  for (const auto& entry : answer.entries) take(answer, entry);
}

void HolderQueries::take(const peer_wire::HolderAnswer& answer,
                         const peer_wire::HolderAnswer::Entry& entry) {
  const ObjectId& id = entry.id;
  Query* const query = find(id);
  if (query == nullptr || query->holder != answer.holder.node) return;
  if (!entry.held || (query->is_guess && !entry.is_shown)) {
    if (answer.tag >= query->number || query->is_guess) return end(id);
    // This query may have come before the put, so it does not count for the later gets.
    query->last_denied = answer.tag;
    subscribe(id, *query);
    return events_.on_not_held(id);
  }
  query->last_denied = 0;
  directory::DirectoryClient& directory = directory_;
  const bool is_behind = directory.is_absent(answer.holder.node) || directory.is_deleting(id);
  // Other nodes may want it too, and only the directory can place this one in their tree.
  const bool may_be_broadcast =
      query->is_deferred && entry.held->shape.data_bytes >= directory::kBroadcastBytesMin;
  if (is_behind || may_be_broadcast) {
    if (query->is_guess) return end(id);
    query->stage = Stage::kPutOff;
    subscribe(id, *query);
    return start_timer(id);
  }
  query->stage = Stage::kHeld;
  if (answer.has_counted) cluster_.uses.on_counted(answer.holder.node, id);
  // A delete that has overtaken the answer found no copy to remove. A read then finds it stale.
  const bool is_fresh = answer.tag >= query->number && query->removals == deletes_.removals();
  if (!directory.subscriptions().contains(id)) {
    if (query->defer_until_ns == 0) erase(id);
  } else if (directory.known(id) != nullptr) {
    return;  // the directory has named all copies
  }
  if (is_fresh && !entry.bytes.empty()) {
    const directory::Copy& copy = entry.held->copy;
    cluster_.driver.offer(
        {.node = answer.holder, .id = id, .slot = copy.slot, .generation = copy.generation},
        entry.bytes);
  }
  events_.on_held(id, {entry.held->shape, 1, {{answer.holder, entry.held->copy}}});
}

}  // namespace obj
