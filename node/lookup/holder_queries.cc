// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/holder_queries.hh"

#include <algorithm>
#include <utility>

#include "directory/location.hh"
#include "node/get/pull_driver.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/hints.hh"
#include "node/members/membership.hh"
#include "node/serve/direct_rules.hh"
#include "node/serve/held_copies.hh"

namespace obj {

HolderQueries::HolderQueries(NodeParts& parts, ClusterParts& cluster, Events events)
    : parts_(parts),
      cluster_(cluster),
      links_(cluster.links),
      directory_(cluster.directory),
      deletes_(cluster.deletes),
      copies_(cluster.reporter),
      events_(std::move(events)) {}

// ---- queries ------------------------------------------------------------------------------------

void HolderQueries::ask(const ObjectId& id, uint32_t holder) {
  directory_.set_gate(this);
  Query& query = queries_[id];
  query.holder = holder;
  query.is_guess = query.is_hint = false;
  if (!query.is_deferred) query.defer_until_ns = now_ns() + kWithoutDirectoryNs;
  enqueue(id, query);
}

void HolderQueries::guess(const ObjectId& id) {
  const uint32_t hint = cluster_.hints.holder_of(id);
  const uint32_t holder = hint != 0 ? hint : cluster_.driver.peers().guess();
  if (holder == 0 || !cluster_.direct_rules.allows_guesses() || find(id) != nullptr ||
      directory_.subscriptions().contains(id)) {
    return;
  }
  ask(id, holder);
  Query& query = queries_[id];
  query.is_guess = true;
  query.is_hint = hint != 0;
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
  unsent_[query.holder].push_back(id);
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
  send_queries();
  if (!deadlines_.empty()) timer_.fire_by(deadlines_.front().due_ns);
}

void HolderQueries::on_timer(const ObjectId& id) {
  Query* const query = find(id);
  if (query == nullptr || now_ns() < query->defer_until_ns) return;
  if (query->is_guess && query->stage == Stage::kAsked) {
    cluster_.hints.on_slow(query->holder);
    return end(id);
  }
  subscribe(id, *query);
  if (!directory_.subscriptions().contains(id)) return erase(id);  // nobody wants it any more
  if (query->stage == Stage::kPutOff && now_ns() >= query->next_ask_ns) enqueue(id, *query);
}

void HolderQueries::end(const ObjectId& id) {
  Query* const query = find(id);
  if (query == nullptr) return;
  if (query->is_guess) cluster_.driver.peers().forget_guess();
  if (query->is_hint) cluster_.hints.count(false);
  subscribe(id, *query);
  erase(id);
  events_.on_not_held(id);
}

void HolderQueries::erase(const ObjectId& id) {
  queries_.erase(id);
  if (!queries_.empty()) return;
  directory_.set_gate(nullptr);
  deadlines_.clear();
  if (unsent_.empty()) timer_.cancel();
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

void HolderQueries::send_queries() {
  for (const auto& [node, ids] : std::exchange(unsent_, {})) {
    // Shared memory needs no carried bytes.
    const ReadVia via =
        cluster_.direct_rules.is_allowed()
            ? cluster_.driver.peers().best_via(node).value_or(ReadVia::kSharedMemory)
            : ReadVia::kSharedMemory;
    for (std::span rest(ids); !rest.empty();) {
      const auto some = rest.first(std::min(rest.size(), peer_wire::kQueryIdsMax));
      rest = rest.subspan(some.size());
      links_.send(node, peer_wire::HolderQuery{.tag = last_number_,
                                               .reader = parts_.self.node,
                                               .ids = {some.begin(), some.end()},
                                               .wants_bytes = via == ReadVia::kUcx,
                                               .wants_bytes_by_rdma = via == ReadVia::kVerbs});
    }
  }
}

uint64_t HolderQueries::question(uint32_t holder, std::vector<ObjectId> ids, OnAnswer done) {
  const uint64_t tag = kQuestionTag | next_number();
  questions_.emplace(tag, Question{holder, std::move(done)});
  links_.send(
      holder,
      peer_wire::HolderQuery{
          .tag = tag, .reader = parts_.self.node, .ids = std::move(ids), .is_for_ranges = true});
  return tag;
}

void HolderQueries::on_lost(const HolderLinks::Nodes& nodes) {
  std::vector<ObjectId> ids;
  for (const auto& [id, query] : queries_) ids.push_back(id);
  for (const ObjectId& id : ids) {
    const Query* const query = find(id);
    if (query != nullptr && nodes.contains(query->holder)) end(id);
  }
  std::erase_if(questions_, [&](const auto& each) {
    const bool is_lost = nodes.contains(each.second.holder);
    if (is_lost) each.second.done(nullptr);
    return is_lost;
  });
}

// ---- messages -----------------------------------------------------------------------------------

void HolderQueries::take(PeerId peer, const peer_wire::HolderQuery& query) {
  peer_wire::HolderAnswer answer{query.tag, parts_.self, parts_.store.clock().now()};
  answer.is_by_rdma = query.wants_bytes_by_rdma && links_.replies_by_rdma(peer);
  const bool may_carry =
      (query.wants_bytes || answer.is_by_rdma) && query.ids.size() <= peer_wire::kCarryingIdsMax;
  size_t room_bytes = may_carry ? peer_wire::kCarriedBytesMax : 0;
  // The leader may not know what this node has pulled, and may not have called it absent yet.
  const bool has_unknown_pulls = directory_.connected() && !cluster_.membership.is_admitted();
  for (const ObjectId& id : query.ids) {
    auto& entry = answer.entries.emplace_back();
    entry.id = id;
    auto held = copies_.find_copy(id);
    if (!held || (has_unknown_pulls && held->copy.role == CopyRole::kSecondary)) continue;
    entry.held = {std::move(held->shape), held->copy};
    if (!query.is_for_ranges) deletes_.on_ticket_read(query.reader, id);
    if (held->copy.state != directory::CopyState::kSealed) continue;
    const ShownMark& mark = parts_.store.table().marks()[held->copy.slot];
    entry.is_shown = shown_version(mark.load(std::memory_order_relaxed)) != 0;
    add_bytes(entry, room_bytes);
    // A use notice would cost a single get by RDMA as many packets as its query.
    answer.has_counted = query.ids.size() == 1 && !query.is_for_ranges;
    const bool is_sent_by_ucx = !entry.bytes.empty() && !answer.is_by_rdma;
    if (is_sent_by_ucx) cluster_.held.on_sent(entry.bytes.size());
    if (answer.has_counted || is_sent_by_ucx) {
      cluster_.held.on_used(held->copy.slot, held->copy.generation);
    }
  }
  links_.reply(peer, std::move(answer));
}

void HolderQueries::add_bytes(peer_wire::HolderAnswer::Entry& entry, size_t& room_bytes) {
  const auto& [shape, copy] = entry.held.value();
  const uint64_t size_bytes = transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  if (size_bytes == 0 || size_bytes > room_bytes || copy.offset >= parts_.arena.size()) return;
  room_bytes -= size_bytes;
  entry.bytes.assign(reinterpret_cast<const char*>(&parts_.arena[copy.offset]), size_bytes);
}

void HolderQueries::take(PeerId peer, const peer_wire::HolderAnswer& answer) {
  if (!links_.check_sender(peer, answer.holder.node)) return;
  parts_.store.clock().observe(answer.clock);
  directory_.addresses().on_restarted(answer.holder);
  if ((answer.tag & kQuestionTag) == 0) {
    for (const auto& entry : answer.entries) take(answer, entry);
  } else if (const auto asked = questions_.extract(answer.tag)) {
    asked.mapped().done(asked.mapped().holder == answer.holder.node ? &answer : nullptr);
  }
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
  if (query->is_guess && !parts_.hints.accepts(HintKey(id), entry.held->shape.version))
    return end(id);
  if (std::exchange(query->is_hint, false)) cluster_.hints.count(true);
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
        entry.bytes, answer.is_by_rdma ? ReadVia::kVerbs : ReadVia::kUcx);
  }
  events_.on_held(id, {entry.held->shape, 1, {{answer.holder, entry.held->copy}}});
}

}  // namespace obj
