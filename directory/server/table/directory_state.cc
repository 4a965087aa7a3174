// SPDX-License-Identifier: Apache-2.0
#include "directory/server/table/directory_state.hh"

#include <algorithm>

#include "base/containers/seeded_id_hash.hh"

namespace obj::directory {
namespace {

// Inventories that were begun and not ended, by one life of a node. Each keeps a tenure.
constexpr size_t kEarlierTenuresMax = 8;

// kInvalid: a gap. True: new. False: it was applied before.
Result<bool> is_next(const NodeEntry& node, uint64_t sequence) {
  if (sequence <= node.applied_sequence) return false;
  if (sequence == node.applied_sequence + 1) return true;
  return std::unexpected(Error{ErrorCode::kInvalid, 0, "gap in the sequence of reports"});
}

// Whether another process may take the place of the node's last one. An incarnation is a wall
// clock's reading, so `accepted` orders the lives. See "Identity" in
// docs/internals/leader.md.
Result<void> check_succession(const NodeEntry& last, const NodeInfo& next, Version accepted,
                              bool is_last_lost) {
  const bool is_new = accepted == 0;
  const bool is_lower = next.node.incarnation < last.info.node.incarnation;
  const bool is_earlier = accepted < last.accepted;
  // A predecessor that was frozen before it ever registered gets the later stamp.
  if (!is_new && is_earlier && (is_lower || !is_last_lost)) {
    return std::unexpected(Error{ErrorCode::kStale, 0, "a later life has registered"});
  }
  // A node that starts again has no connection any more, or its address is the same. One that was
  // moved to another host takes longer than a lease, and one that only redials less.
  const bool is_elsewhere = next.address != last.info.address;
  const bool is_moved = host_of(next.address) != host_of(last.info.address);
  const bool is_alive = last.stage != NodeStage::kDead;
  // It may be a predecessor that was frozen, or whose message was held up.
  const bool is_doubtful = is_lower || !is_new;
  const bool is_taken =
      last.peer ? is_elsewhere || is_doubtful
                : is_alive && (is_moved || (is_doubtful && is_elsewhere && !last.is_suspended));
  if (is_taken) return std::unexpected(Error{ErrorCode::kExists, 0, "node_id is taken"});
  return {};
}

}  // namespace

DirectoryState::DirectoryState(const DirectoryOptions& options, uint64_t seed, uint64_t now_ns,
                               DirectoryListener& listener, DecisionStore* store)
    : options_(options),
      grace_until_ns_(now_ns + to_ns(options.rebuild_grace_ms)),
      listener_(listener),
      now_ns_(now_ns),
      settled_ns_(now_ns + to_ns(options.loss_timeout_ms)),
      own_store_(spread_bits(seed ^ now_ns)),
      decisions_(store != nullptr ? *store : own_store_),
      removals_(decisions_, seed),
      nodes_(options.nodes_max),
      holdings_(seed, options.objects_max, options.subscriptions_per_peer_max, options.chunk_bytes,
                nodes_, members_, removals_, listener) {
  // A node that has rebooted with a slow clock finds a TTL running, though its name may have been
  // put anew. The age of a put from before this directory's start may include jumps of the clock.
  removals_.set_has_expired([this](const ObjectShape& put) {
    return put.version > ages_from_ && has_expired(put.version, put.attributes->ttl_ms);
  });
  decisions_.advance(now_ns);
  removals_.on_epoch();
  note_rebuilt();
}

bool DirectoryState::advance(uint64_t now_ns) {
  const uint64_t gap_ns = now_ns - now_ns_;
  now_ns_ = now_ns;
  clock_.advance(now_ns);
  if (ages_.is_started()) ages_.read(clock_.now(), now_ns);
  // Their heartbeats wait in our own queues, and who would have come in that time could not.
  if (gap_ns >= to_ns(options_.lease_ms) / 2) {
    nodes_.extend_leases(gap_ns);
    if (now_ns - gap_ns < grace_until_ns_) grace_until_ns_ += gap_ns;
    if (now_ns - gap_ns < settled_ns_) settled_ns_ += gap_ns;
  }
  expired_.clear();
  nodes_.collect_expired(now_ns, expired_);
  for (NodeEntry* node : expired_) expire(*node);
  while (!restarting_.empty() && restart_ns_left(restarting_.back()) == 0) restarting_.pop_back();
  if (now_ns >= forget_ns_) forget_long_dead();
  const bool is_new_epoch = decisions_.advance(now_ns);
  if (is_new_epoch) removals_.on_epoch();
  note_rebuilt();
  return is_new_epoch;
}

uint32_t DirectoryState::step(uint32_t work_max) { return holdings_.sweep(work_max); }

Result<Registration> DirectoryState::register_node(PeerId peer, const NodeInfo& info, bool is_first,
                                                   const std::string& release, Version accepted) {
  if (nodes_.find_by_peer(peer) != nullptr) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "registered twice"});
  }
  OBJ_TRY(NodeEntry* const node, nodes_.find_or_add(info.node.node));
  const bool is_new_life = info.node.incarnation != node->info.node.incarnation;
  if (is_new_life) {
    const bool is_last_lost = now_ns_ >= node->lease_until_ns + to_ns(options_.loss_timeout_ms);
    if (const auto may = check_succession(*node, info, accepted, is_last_lost); !may)
      return std::unexpected(may.error());
  }
  is_listed_first_ = is_listed_first_ || is_first;
  const bool is_alone = nodes_.alive() == 0;
  expel(*node, "its node registered again");
  const bool inherits = is_new_life && restart_ns_left(info.node.node) > 0;
  if (!inherits && (is_new_life || node->is_suspended)) end_life(*node);
  node->restart_until_ns = 0;
  node->is_suspended = false;
  const bool was_cut_off = node->stage == NodeStage::kDead && !is_new_life;
  // So were others, then: the network was away and not the node, and they will come back, too.
  if (was_cut_off && !node->is_set_aside() &&
      nodes_.has_died_with(*node, to_ns(options_.lease_ms))) {
    grace_until_ns_ = now_ns_ + to_ns(options_.rebuild_grace_ms);
  }
  // Maybe of many, which could not reach us before.
  if (is_alone) {
    grace_until_ns_ = std::max(grace_until_ns_, now_ns_ + to_ns(options_.rebuild_grace_ms));
    settled_ns_ = now_ns_ + to_ns(options_.loss_timeout_ms);
  }
  if (inherits || node->stage == NodeStage::kDead) start_life(*node, info);
  // An order may have been lost with the old connection; an inventory brings it up again.
  if (node->stage == NodeStage::kComplete && holdings_.owes_orders(*node)) {
    nodes_.set_stage(*node, NodeStage::kRegistered);
    expect_inventory(*node);
  }
  nodes_.connect(*node, peer);
  set_tenure_peer(*node);
  node->info = info;
  node->release = release;
  node->accepted = accepted == 0 ? clock_.stamp() : accepted;
  renew(*node);
  note_rebuilt();
  return Registration{node->applied_sequence, node->stage != NodeStage::kComplete, node->accepted};
}

Result<void> DirectoryState::heartbeat(PeerId peer, const NodeLoad& load) {
  OBJ_TRY(NodeEntry* const node, reporting_node(peer));
  node->load = load;
  // It lists its copies to one directory after the other, and has not come to this one.
  if (node->stage == NodeStage::kRegistered) expect_inventory(*node);
  return {};
}

Result<void> DirectoryState::begin_inventory(PeerId peer, uint64_t sequence) {
  OBJ_TRY(NodeEntry* const node, reporting_node(peer));
  OBJ_TRY(const bool is_new, is_next(*node, sequence));
  if (!is_new) return {};
  node->applied_sequence = sequence;
  if (node->tenure != kNoTenure) node->earlier.push_back(node->tenure);
  if (node->earlier.size() > kEarlierTenuresMax) {
    holdings_.retire(node->earlier.front());
    node->earlier.erase(node->earlier.begin());
  }
  node->tenure = holdings_.tenures().open(node->info.node);
  holdings_.begin_inventory(node->info.node.node);
  set_tenure_peer(*node);
  nodes_.set_stage(*node, NodeStage::kTakingStock);
  expect_inventory(*node);
  note_rebuilt();
  return {};
}

Result<void> DirectoryState::end_inventory(PeerId peer, uint64_t sequence) {
  OBJ_TRY(NodeEntry* const node, reporting_node(peer));
  OBJ_TRY(const bool is_new, is_next(*node, sequence));
  if (!is_new) return {};
  if (node->stage != NodeStage::kTakingStock) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "end of no inventory"});
  }
  node->applied_sequence = sequence;
  for (const TenureNumber tenure : node->earlier) holdings_.retire(tenure);
  node->earlier.clear();
  holdings_.end_inventory(node->info.node.node);
  nodes_.set_stage(*node, NodeStage::kComplete);
  note_rebuilt();
  return {};
}

Result<size_t> DirectoryState::report(PeerId peer, uint64_t sequence,
                                      std::span<const CopyReport> reports, size_t from,
                                      uint32_t work_max, ReportOutcome& outcome) {
  OBJ_TRY(NodeEntry* const node, reporting_node(peer));
  OBJ_TRY(const bool is_new, is_next(*node, sequence));
  if (!is_new) return reports.size();
  if (node->stage == NodeStage::kRegistered) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "report before the inventory"});
  }
  const Holder holder{node->info.node.node, node->tenure, node->info.arena_bytes};
  const auto rest = reports.subspan(from);
  const size_t done = from + holdings_.apply(holder, rest, work_max, outcome.refused);
  expect_inventory(*node);
  if (done == reports.size()) node->applied_sequence = sequence;
  return done;
}

void DirectoryState::lookup(std::span<const ObjectId> ids, std::span<Answer> answers) {
  holdings_.lookup(ids, answers);
}

Result<void> DirectoryState::subscribe(PeerId peer, std::span<const ObjectId> ids) {
  return holdings_.subscribe(peer, ids);
}

void DirectoryState::unsubscribe(PeerId peer, std::span<const ObjectId> ids) {
  holdings_.unsubscribe(peer, ids);
}

uint32_t DirectoryState::delete_up_to(const Tombstone& tombstone, std::optional<PeerId> asker) {
  const uint32_t covered = holdings_.free(tombstone, asker);
  tell_of_delete(tombstone);
  return covered;
}

void DirectoryState::tell_of_delete(const Tombstone& tombstone) {
  for (const auto& observer : delete_observers_) observer(tombstone);
}

void DirectoryState::set_awaits_members(bool awaits) {
  awaits_members_ = awaits;
  note_rebuilt();
}

void DirectoryState::set_knows_members(bool knows) {
  knows_members_ = knows;
  await_strangers(0);
}

void DirectoryState::await_strangers(uint64_t wait_ns) {
  strangers_until_ns_ = now_ns_ + wait_ns;
  note_rebuilt();
}

void DirectoryState::set_known_absentee(NodeId id, bool is_known) {
  NodeEntry* const node = nodes_.find(id);
  if (node == nullptr || node->is_known_absentee == is_known) return;
  nodes_.set_known_absentee(*node, is_known);
  note_rebuilt();
}

void DirectoryState::expect_restart(NodeId id) {
  if (NodeEntry* const node = nodes_.find(id)) node->restart_until_ns = now_ns_ + kRestartNsMax;
  std::erase(restarting_, id);
  restarting_.push_back(id);
}

uint64_t DirectoryState::restart_ns_left(NodeId id) const {
  const NodeEntry* const node = nodes_.find(id);
  if (node == nullptr || node->stage != NodeStage::kComplete) return 0;
  return node->restart_until_ns - std::min(node->restart_until_ns, now_ns_);
}

void DirectoryState::expel(NodeId id, const char* why) {
  if (NodeEntry* const node = nodes_.find(id)) expel(*node, why);
}

bool DirectoryState::is_alive(NodeId id) const {
  const NodeEntry* const node = nodes_.find(id);
  return node != nullptr && node->stage != NodeStage::kDead;
}

NodeAnswer DirectoryState::node(NodeId id) const {
  const NodeEntry* entry = nodes_.find(id);
  if (entry != nullptr) return answer_of(*entry);
  NodeAnswer nobody;
  nobody.info.node.node = id;
  return nobody;
}

std::optional<NodeAnswer> DirectoryState::next_node(NodeId after) const {
  const NodeEntry* entry = nodes_.next(after);
  if (entry == nullptr) return std::nullopt;
  return answer_of(*entry);
}

void DirectoryState::peer_gone(PeerId peer) {
  NodeEntry* node = nodes_.find_by_peer(peer);
  if (node != nullptr) disconnect(*node);
  holdings_.drop_peer(peer);
  note_rebuilt();
}

bool DirectoryState::is_lost(NodeId id) const {
  if (!is_settled() || members_.is_silent(id, now_ns_)) return false;
  const NodeEntry* const node = nodes_.find(id);
  if (node == nullptr) return true;
  return node->stage == NodeStage::kDead &&
         now_ns_ + to_ns(options_.lease_ms) >=
             node->lease_until_ns + to_ns(options_.loss_timeout_ms);
}

void DirectoryState::set_querying(NodeId id) {
  if (NodeEntry* const node = nodes_.find(id)) node->is_querying = true;
}

bool DirectoryState::is_querying(NodeId id) const {
  const NodeEntry* const node = nodes_.find(id);
  return node != nullptr && node->is_querying;
}

std::vector<NodeId> DirectoryState::subscribers_of(const ObjectId& id) {
  std::vector<NodeId> subscribers;
  holdings_.for_each_subscriber(id, [&](PeerId peer) {
    if (const NodeEntry* const node = nodes_.find_by_peer(peer))
      subscribers.push_back(node->info.node.node);
  });
  return subscribers;
}

std::optional<PeerId> DirectoryState::peer_of(NodeId id) const {
  const NodeEntry* const node = nodes_.find(id);
  return node != nullptr ? node->peer : std::nullopt;
}

DirectoryCounts DirectoryState::counts() const {
  return {nodes_.alive(),
          holdings_.objects(),
          holdings_.subscriptions(),
          holdings_.tenures().retired_copies(),
          holdings_.bytes(),
          rebuilding()};
}

Result<NodeEntry*> DirectoryState::reporting_node(PeerId peer) {
  NodeEntry* node = nodes_.find_by_peer(peer);
  if (node == nullptr) {
    return std::unexpected(Error{ErrorCode::kStale, 0, "not registered on this connection"});
  }
  renew(*node);
  return node;
}

// Or more of it, before it counts as stalled.
void DirectoryState::expect_inventory(NodeEntry& node) {
  node.inventory_until_ns = now_ns_ + to_ns(options_.inventory_stall_ms);
  nodes_.note_deadline(node.inventory_until_ns);
}

void DirectoryState::renew(NodeEntry& node) {
  node.lease_until_ns = now_ns_ + to_ns(options_.lease_ms);
  nodes_.note_deadline(node.lease_until_ns);
}

// The loss timeout runs from the end of the lease, so a restart holds it too.
void DirectoryState::expire(NodeEntry& node) {
  expel(node, "lease expired");
  if (restart_ns_left(node.info.node.node) == 0) return end_life(node);
  node.is_suspended = true;
  node.lease_until_ns = node.restart_until_ns;
}

void DirectoryState::start_life(NodeEntry& node, const NodeInfo& info) {
  node.info = info;
  node.load = {};
  node.applied_sequence = 0;
  expect_inventory(node);
  nodes_.set_stage(node, NodeStage::kRegistered);
}

// Its copies vanish now. The incarnation is remembered.
void DirectoryState::end_life(NodeEntry& node) {
  for (const TenureNumber tenure : node.earlier) holdings_.retire(tenure);
  node.earlier.clear();
  if (node.tenure != kNoTenure) holdings_.retire(node.tenure);
  node.tenure = kNoTenure;
  nodes_.set_stage(node, NodeStage::kDead);
}

void DirectoryState::set_tenure_peer(NodeEntry& node) {
  if (node.tenure != kNoTenure) holdings_.tenures().set_peer(node.tenure, node.peer);
  for (const TenureNumber tenure : node.earlier) holdings_.tenures().set_peer(tenure, node.peer);
}

void DirectoryState::expel(NodeEntry& node, const char* why) {
  if (!node.peer) return;
  const PeerId peer = *node.peer;
  disconnect(node);
  listener_.on_expelled(peer, why);
}

void DirectoryState::disconnect(NodeEntry& node) {
  if (node.stage == NodeStage::kTakingStock) nodes_.note_failed_inventory(node);
  holdings_.note_subscriptions(node.info.node.node, node.peer.value());
  nodes_.disconnect(node);
  set_tenure_peer(node);
}

// A standby knows no members, and no directory would otherwise forget a node that has left.
void DirectoryState::forget_long_dead() {
  // Until then, other nodes may ask whether it is dead.
  constexpr uint64_t kKeptNsMin = 60'000'000'000;
  const uint64_t kept_ns = std::max(kKeptNsMin, options_.tombstone_retention_s * to_ns(1000));
  forget_ns_ = now_ns_ + kKeptNsMin;
  for (const NodeId id : std::set(nodes_.dead())) {
    const bool is_old = now_ns_ > nodes_.find(id)->lease_until_ns + kept_ns;
    if (is_old && !members_.is_member(id)) nodes_.forget(id);
  }
}

void DirectoryState::note_rebuilt() {
  holdings_.set_leading(is_leading());
  using enum Holdings::Rebuild;
  const bool awaits_nodes = knows_members_ && is_leading() ? awaits_strangers() : is_in_grace();
  holdings_.set_prefers_present(!awaits_strangers());
  const bool is_unknown =
      awaits_nodes || awaits_members_ || nodes_.incomplete() > nodes_.returning().size();
  holdings_.set_rebuild(is_unknown ? kAnyId : rebuilding() ? kKnownIds : kNone);
}

NodeAnswer DirectoryState::answer_of(const NodeEntry& node) const {
  return {node.stage == NodeStage::kDead ? NodeStatus::kDead : NodeStatus::kAlive, node.info,
          node.load, node.release};
}

}  // namespace obj::directory
