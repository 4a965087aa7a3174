// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/holder_queries.hh"

#include <algorithm>
#include <utility>

#include "base/containers/take_front.hh"
#include "directory/location.hh"
#include "node/get/pull_driver.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/hints.hh"
#include "node/serve/direct_rules.hh"

namespace obj {

HolderQueries::HolderQueries(NodeParts& parts, ClusterParts& cluster, Events events)
    : parts_(parts),
      cluster_(cluster),
      links_(cluster.links),
      directory_(cluster.directory),
      events_(std::move(events)) {}

// ---- queries ------------------------------------------------------------------------------------

void HolderQueries::ask(const ObjectId& id, GetHints hints) {
  // The subscription confirms this node's copy, which another read would only replace.
  if (cluster_.driver.unconfirmed().contains(id) && directory_.has_leader()) return;
  directory_.set_gate(this);
  Query& query = queries_[id];
  // An earlier get may be waiting for a denial, or for the seal.
  const bool owes_denial =
      query.holder != 0 && query.stage == Stage::kAsked && query.wait != Wait::kQuietly;
  const bool waits = !hints.if_exists || query.wait != Wait::kNo;
  query.wait = hints.is_expected && !owes_denial ? Wait::kQuietly : Wait::kYes;
  if (!waits) query.wait = Wait::kNo;
  if (query.holder != hints.holder) unpark(id, query);
  query.holder = hints.holder;
  query.scope = hints.scope;
  query.is_guess = query.is_hint = false;
  if (!query.is_deferred) query.defer_until_ns = now_ns() + kWithoutDirectoryNs;
  enqueue(id, query);
}

void HolderQueries::guess(const ObjectId& id) {
  const uint32_t hint = cluster_.hints.holder_of(id);
  const uint32_t holder = hint != 0 ? hint : cluster_.driver.peers().guess();
  if (holder == 0 || !cluster_.direct_rules.allows_guesses() || find(id) != nullptr ||
      directory_.subscriptions().contains(id) || cluster_.driver.unconfirmed().contains(id)) {
    return;
  }
  ask(id, {.holder = holder, .if_exists = true});
  Query& query = queries_[id];
  query.is_guess = true;
  query.is_hint = hint != 0;
}

void HolderQueries::on_coming(const ObjectId& id, uint32_t writer) {
  if (find(id) == nullptr && directory_.subscriptions().is_nowhere(id))
    ask(id, {.holder = writer, .is_expected = true});
}

void HolderQueries::doubt(const ObjectId& id) {
  Query* const query = find(id);
  if (query != nullptr && query->stage == Stage::kHeld) enqueue(id, *query);
}

uint64_t HolderQueries::last_denied(const ObjectId& id) const {
  const auto found = queries_.find(id);
  if (found == queries_.end()) return UINT64_MAX;
  const Query& query = found->second;
  return query.is_guess || query.stage == Stage::kParked ? UINT64_MAX : query.last_denied;
}

void HolderQueries::distrust(const ObjectId& id) {
  if (Query* const query = queries_.empty() ? nullptr : find(id)) {
    query->is_distrusted = true;
    subscribe_now(id);  // only the leader tells of the next put
  }
  cluster_.driver.offers().drop(id);
  if (cluster_.driver.unconfirmed().contains(id)) cluster_.driver.unconfirmed().drop(id);
}

void HolderQueries::on_joined(const ObjectId& id) {
  Query* const query = queries_.empty() ? nullptr : find(id);
  if (query != nullptr && query->number <= sent_number_) query->is_distrusted = true;
  cluster_.driver.offers().drop(id);
}

void HolderQueries::distrust_all() {
  for (auto each = queries_.begin(); each != queries_.end(); ++each)
    each.value().is_distrusted = true;
  cluster_.driver.offers().clear();
}

HolderQueries::Query* HolderQueries::find(const ObjectId& id) {
  const auto found = queries_.find(id);
  return found == queries_.end() ? nullptr : &found.value();
}

void HolderQueries::enqueue(const ObjectId& id, Query& query) {
  query.number = next_number();
  query.is_distrusted = false;
  query.may_be_parked |= query.wait != Wait::kNo;
  query.next_ask_ns = now_ns() + kWithoutDirectoryNs;
  query.stage = Stage::kAsked;
  unsent_[{query.holder, query.wait, query.scope}].push_back(id);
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
  if (query->stage == Stage::kPutOff && now_ns() >= query->next_ask_ns) {
    enqueue(id, *query);
  } else if (query->stage == Stage::kAsked && query->wait == Wait::kQuietly) {
    park(id, *query);
  }
}

void HolderQueries::park(const ObjectId& id, Query& query) {
  query.stage = Stage::kParked;
  subscribe(id, query);
  if (!directory_.subscriptions().contains(id)) erase(id);
  events_.on_not_held(id);
}

void HolderQueries::unpark(const ObjectId& id, Query& query) {
  if (!std::exchange(query.may_be_parked, false)) return;
  unparked_[query.holder].push_back(id);
  timer_.wake();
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
  if (Query* const query = find(id)) unpark(id, *query);
  queries_.erase(id);
  if (!queries_.empty()) return;
  directory_.set_gate(nullptr);
  deadlines_.clear();
  if (unsent_.empty() && unparked_.empty()) timer_.cancel();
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

void HolderQueries::subscribe_now(const ObjectId& id) {
  Query* const query = find(id);
  if (query != nullptr && query->is_deferred) subscribe(id, *query);
}

// Each deferral has a timer.
void HolderQueries::subscribe_all() {
  for (const Deadline& each : deadlines_) subscribe_now(each.id);
}

// ---- holders ------------------------------------------------------------------------------------

void HolderQueries::send_queries() {
  sent_number_ = last_number_;
  for (const auto& [to, ids] : std::exchange(unsent_, {})) {
    const auto [node, wait, scope] = to;
    // Shared memory needs no carried bytes.
    const ReadVia via =
        cluster_.direct_rules.is_allowed()
            ? cluster_.driver.peers().best_via(node).value_or(ReadVia::kSharedMemory)
            : ReadVia::kSharedMemory;
    for (std::span rest(ids); !rest.empty();) {
      const auto some = take_front(rest, peer_wire::kQueryIdsMax);
      links_.send(node, peer_wire::HolderQuery{.tag = last_number_,
                                               .ids = {some.begin(), some.end()},
                                               .wants_bytes = via == ReadVia::kUcx,
                                               .wants_bytes_by_rdma = via == ReadVia::kVerbs,
                                               .wait = wait,
                                               .scope = scope});
    }
  }
  for (auto& [node, ids] : std::exchange(unparked_, {})) {
    std::erase_if(ids, [&](const ObjectId& id) {  // the next get has asked again
      const Query* const query = find(id);
      return query != nullptr && query->holder == node && query->may_be_parked;
    });
    for (std::span rest(ids); !rest.empty() && links_.has_link(node);) {
      const auto some = take_front(rest, peer_wire::kAheadIdsMax);
      links_.send(node, peer_wire::Unpark{{some.begin(), some.end()}});
    }
  }
}

uint64_t HolderQueries::question(uint32_t holder, std::vector<ObjectId> ids, OnAnswer done) {
  const uint64_t tag = kQuestionTag | next_number();
  questions_.emplace(tag, Question{holder, std::move(done)});
  links_.send(holder,
              peer_wire::HolderQuery{.tag = tag, .ids = std::move(ids), .is_for_ranges = true});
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
    if (answer.tag >= query->number && query->may_be_parked) return park(id, *query);
    if (answer.tag >= query->number || query->is_guess) return end(id);
    // This query may have come before the put, so it does not count for the later gets.
    query->last_denied = answer.tag;
    subscribe(id, *query);
    return events_.on_not_held(id);
  }
  if (std::exchange(query->is_hint, false)) cluster_.hints.count(true);
  query->last_denied = 0;
  if (answer.tag >= query->number) query->may_be_parked = false;
  directory::DirectoryClient& directory = directory_;
  const bool is_behind = directory.is_absent(answer.holder.node);
  // Other nodes may want it too, and only the directory can place this one in their tree.
  const bool may_be_broadcast = (query->is_deferred || query->stage == Stage::kParked) &&
                                entry.held->shape.data_bytes >= directory::kBroadcastBytesMin;
  if (is_behind || may_be_broadcast) {
    if (query->is_guess) return end(id);
    query->stage = Stage::kPutOff;
    subscribe(id, *query);
    return start_timer(id);
  }
  query->stage = Stage::kHeld;
  if (answer.has_counted) cluster_.uses.on_counted(answer.holder.node, id);
  const bool is_fresh = answer.tag >= query->number && !query->is_distrusted;
  if (is_fresh && !entry.bytes.empty()) {
    const directory::Copy& copy = entry.held->copy;
    cluster_.driver.offer(
        {.node = answer.holder, .id = id, .slot = copy.slot, .generation = copy.generation},
        entry.bytes, answer.is_by_rdma ? ReadVia::kVerbs : ReadVia::kUcx);
  }
  if (!directory.subscriptions().contains(id)) {
    if (query->defer_until_ns == 0) erase(id);
  } else if (directory.known(id) != nullptr) {
    return;  // the directory has named all copies
  }
  events_.on_held(id, {entry.held->shape, 1, {{answer.holder, entry.held->copy}}});
}

}  // namespace obj
