// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/staging.hh"

#include <algorithm>
#include <utility>
#include <variant>

namespace obj::directory {

Staging::Staging(DirectoryState& state, NodeChannel& channel, MemberService& members,
                 ReplicationService& replicas, std::function<void(const ObjectId&)> on_progress)
    : state_(state),
      channel_(channel),
      members_(members),
      replicas_(replicas),
      on_progress_(std::move(on_progress)) {
  replicas_.set_staging({.describe = std::bind_front(&Staging::describe, this),
                         .divert = std::bind_front(&Staging::divert, this)});
}

// ---- copies -------------------------------------------------------------------------------------

void Staging::begin(const writes::Begin& begin) {
  const PutName put{begin.id, begin.source.shape.version};
  Copies& copies = puts_[put] = {begin.source};
  keys_[staged_key(put)] = put;
  if (begin.source.shape.attributes.is_durable()) {
    order(copies.writer(), put, 0);
  } else {
    copies.confirmed.insert(copies.writer());
  }
  ask_reconciler(put, false);
}

void Staging::take(NodeId from, const writes::Staged& staged) {
  const auto found = puts_.find(staged.put);
  if (found == puts_.end()) return;
  if (staged.reply == replication::Reply::kDone) found->second.confirmed.insert(from);
  replicas_.reconciler().on_message(
      from,
      replication::OrderEnded{staged_key(staged.put), staged.number, staged.reply, staged.why});
  on_progress_(staged.put.id);
}

Staging::Progress Staging::progress(const PutName& put) const {
  const Copies& copies = puts_.at(put);
  if (copies.is_unstored) return Progress::kNotStored;
  if (copies.confirmed.contains(copies.writer()) &&
      copies.confirmed.size() >= copies.source.shape.attributes->replicas) {
    return Progress::kComplete;
  }
  return copies.is_short ? Progress::kShort : Progress::kCopying;
}

// A node that is away drops its own when it joins.
std::vector<NodeId> Staging::end(const PutName& put, bool is_void) {
  Copies& copies = puts_.at(put);
  if (is_void) copies.confirmed.clear();
  for (const NodeId node : copies.ordered) {
    if (!copies.confirmed.contains(node)) drop(node, put);
  }
  std::vector<NodeId> holders(copies.confirmed.begin(), copies.confirmed.end());
  ask_reconciler(put, true);
  keys_.erase(staged_key(put));
  puts_.erase(put);
  return holders;
}

void Staging::ask_reconciler(const PutName& put, bool is_withdrawn) {
  const Copies& copies = puts_.at(put);
  if (copies.source.shape.attributes->replicas == 1) return;
  replicas_.reconciler().on_message(copies.writer(),
                                    replication::Request{.id = staged_key(put),
                                                         .origin = copies.source.shape.origin,
                                                         .is_withdrawn = is_withdrawn});
}

std::optional<replication::PutView> Staging::describe(const ObjectId& key) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return std::nullopt;
  const Copies& copies = puts_.at(found->second);
  replication::PutView view = replication::view_of(copies.source.shape);
  std::set<NodeId> holders = copies.confirmed;
  holders.insert(copies.writer());
  view.primaries.assign(holders.begin(), holders.end());
  return view;
}

// Takes what the reconciler says about a staged put. A node keeps its copy until the put ends,
// whatever becomes of the order.
bool Staging::divert(NodeId node, const replication::ToNode& message) {
  const auto* const given = std::get_if<replication::Order>(&message);
  const auto* const answer = std::get_if<replication::Answer>(&message);
  if (given == nullptr && answer == nullptr) return false;
  const auto found = keys_.find(given != nullptr ? given->id : answer->id);
  if (found == keys_.end()) return false;
  const PutName put = found->second;
  if (given != nullptr && given->action == replication::Action::kKeepForPut) {
    puts_.at(put).is_short = false;
    order(node, put, given->number);
  } else if (answer != nullptr && answer->code != replication::AnswerCode::kSecured) {
    puts_.at(put).is_short = true;
    replication::Answer named = *answer;
    named.id = put.id;
    channel_.send(node, Topic::kReplicas, encode_message(replication::ToNode(named)).bytes());
  }
  return true;
}

// A record looks like that of a published put. So the node owes its removal before it writes one,
// and no restart, of the node or of the leader, can bring a put to light that was not committed.
void Staging::order(NodeId node, const PutName& put, uint64_t number) {
  Copies& copies = puts_.at(put);
  const writes::Stage stage{put.id, copies.source, number};
  copies.ordered.insert(node);
  if (!needs_commit(copies.source.shape.attributes)) return members_.queues().tell(node, stage);
  unsent_.push_back({node, stage, members_.owe(node, Tombstone::of_staged(put))});
}

void Staging::step() {
  const Decisions& decisions = state_.decisions();
  for (; !unsent_.empty() && decisions.is_stored_or_failing(unsent_.front().change);
       unsent_.pop_front()) {
    const auto& [node, order, change] = unsent_.front();
    const auto found = puts_.find({order.id, order.source.shape.version});
    if (found == puts_.end()) continue;
    if (decisions.is_stored(change)) {
      members_.queues().tell(node, order);
    } else {
      found->second.is_unstored = true;
      on_progress_(order.id);
    }
  }
}

// The reconciler takes a confirmation for good, so the put begins anew without this one.
void Staging::on_disconnected(NodeId node) {
  std::erase_if(unsent_, [node](const Unsent& each) { return each.node == node; });
  for (auto& [put, copies] : puts_) {
    if (copies.confirmed.erase(node) > 0 && node != copies.writer()) ask_reconciler(put, false);
  }
}

// ---- commits ------------------------------------------------------------------------------------

// The decision comes first in the store, so an epoch that finds the debts too ends them itself.
uint64_t Staging::commit(const PutName& put, const std::vector<NodeId>& holders) {
  std::vector<NodeId>& all = commits_[put];
  for (const NodeId node : holders) {
    if (!has_node(all, node)) all.push_back(node);
  }
  state_.decisions().put(DecisionTable::kCommits, staged_key(put), Commit{put, all});
  for (const NodeId node : all) members_.settle_committed(node, Tombstone::of_staged(put));
  return state_.decisions().last_change();
}

void Staging::on_epoch() {
  puts_.clear();
  keys_.clear();
  unsent_.clear();
  commits_.clear();
  for (const Commit& each : state_.decisions().load<Commit>(DecisionTable::kCommits)) {
    commit(each.put, each.holders);
    if (each.is_repair) commits_.at(each.put).clear();
  }
}

// One that was written off may have missed the put's delete.
void Staging::on_hello(NodeId node) {
  if (state_.members().find(node)->record.is_written_off) return;
  for (const auto& [put, holders] : commits_) {
    if (has_node(holders, node))
      members_.queues().add(node, {{Tombstone::of_older(put)}, writes::Order::kCommitted});
  }
}

void Staging::on_published(NodeId node, const PutName& put) {
  const auto found = commits_.find(put);
  if (found == commits_.end()) return;
  std::erase(found->second, node);
  if (!found->second.empty()) return;
  state_.decisions().erase(DecisionTable::kCommits, staged_key(put));
  commits_.erase(found);
}

void Staging::trim(const std::function<bool(const ObjectId&)>& is_open) {
  const Members& members = state_.members();
  for (auto next = commits_.begin(); next != commits_.end();) {
    auto& [put, holders] = *next++;
    std::erase_if(holders, [&](NodeId node) {
      return !members.is_member(node) || (members.is_present(node) && !is_open(put.id));
    });
    on_published(kNoNode, PutName(put));
  }
}

}  // namespace obj::directory
