// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/commit_service.hh"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "base/fields.hh"

namespace obj::directory {

CommitService::CommitService(DirectoryState& state, NodeChannel& channel, const Parts& parts)
    : state_(state), channel_(channel), parts_(parts) {
  parts_.log.set_on_released([this](const PutName& put) { parts_.claims.end(put); });
  parts_.replicas.set_staging({.describe = std::bind_front(&CommitService::describe, this),
                               .divert = std::bind_front(&CommitService::divert, this)});
}

void CommitService::on_epoch() {
  staging_.clear();
  keys_.clear();
  deciding_.clear();
  unsent_.clear();
  parts_.log.on_epoch();
}

// ---- messages -----------------------------------------------------------------------------------

bool CommitService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto batch = decode_batch<commits::ToLeader>(message);
  if (!batch) return false;
  for (const commits::ToLeader& each : *batch) {
    std::visit([&](const auto& decoded) { take(from, decoded); }, each);
  }
  return true;
}

void CommitService::take(NodeId from, const commits::Begin& begin) {
  const PutName put{begin.id, begin.source.shape.version};
  if (staging_.contains(put) || parts_.log.contains(put)) return;
  if (begin.source.location.node.node != from || !parts_.claims.begin_staging(from, put)) {
    return tell(from, commits::Refused{put});
  }
  staging_[put] = {begin.source};
  keys_[staged_key(put)] = put;
  ask_reconciler(put, false);
  if (state_.decisions().is_failing()) return refuse(put, Why::kNotStored);
  if (begin.source.shape.attributes.is_durable()) order(from, put, 0);
}

void CommitService::take(NodeId from, const commits::Staged& staged) {
  const auto found = staging_.find(staged.put);
  if (found == staging_.end()) return;
  if (staged.reply == replication::Reply::kDone) found->second.confirmed.insert(from);
  parts_.replicas.reconciler().on_message(
      from,
      replication::OrderEnded{staged_key(staged.put), staged.number, staged.reply, staged.why});
}

// A writer whose put has ended otherwise has been told so.
void CommitService::take(NodeId from, const commits::Commit& commit) {
  if (!is_writer(from, commit.put)) return;
  staging_.at(commit.put).confirmed.insert(from);
  deciding_.emplace(commit.put, state_.now_ns() + kCompareNs);
}

void CommitService::take(NodeId from, const commits::Abort& abort) {
  if (is_writer(from, abort.put)) refuse(abort.put, Why::kAgain);
}

bool CommitService::is_writer(NodeId node, const PutName& put) const {
  const auto found = staging_.find(put);
  return found != staging_.end() && found->second.source_node() == node;
}

void CommitService::tell(NodeId node, const commits::ToNode& message) {
  channel_.send(node, Topic::kCommits, encode_message(message).bytes());
}

// ---- copies -------------------------------------------------------------------------------------

void CommitService::ask_reconciler(const PutName& put, bool is_withdrawn) {
  const Staging& staging = staging_.at(put);
  if (staging.source.shape.attributes->replicas == 1) return;
  parts_.replicas.reconciler().on_message(
      staging.source_node(), replication::Request{.id = staged_key(put),
                                                  .origin = staging.source.shape.origin,
                                                  .is_withdrawn = is_withdrawn});
}

std::optional<replication::PutView> CommitService::describe(const ObjectId& key) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return std::nullopt;
  const Staging& staging = staging_.at(found->second);
  const ObjectShape& shape = staging.source.shape;
  replication::PutView view = replication::view_of(shape);
  std::set<NodeId> holders = staging.confirmed;
  holders.insert(staging.source_node());
  view.primaries.assign(holders.begin(), holders.end());
  return view;
}

// Takes what the reconciler says about a staged put. A node keeps its copy until the put ends,
// whatever becomes of the order.
bool CommitService::divert(NodeId node, const replication::ToNode& message) {
  const auto* const given = std::get_if<replication::Order>(&message);
  const auto* const answer = std::get_if<replication::Answer>(&message);
  if (given == nullptr && answer == nullptr) return false;
  const auto found = keys_.find(given != nullptr ? given->id : answer->id);
  if (found == keys_.end()) return false;
  const PutName put = found->second;
  if (given != nullptr) {
    if (given->action == replication::Action::kKeepForPut) {
      order(node, put, given->number);
    }
  } else if (replication::is_shortage(answer->code) && !parts_.claims.yield(put)) {
    deciding_.emplace(put, 0);
  } else {
    replication::Answer named = *answer;
    named.id = put.id;
    channel_.send(node, Topic::kReplicas, encode_message(replication::ToNode(named)).bytes());
  }
  return true;
}

// A record looks like that of a published put. So the node owes its removal before it writes one,
// and no restart, of the node or of the leader, can bring a put to light that was not committed.
void CommitService::order(NodeId node, const PutName& put, uint64_t number) {
  Staging& staging = staging_.at(put);
  const commits::Stage stage{put.id, staging.source, number};
  // If the node has published the put, the order only asks for a confirmation.
  const bool is_published =
      state_.holdings().has_put(put.id, [&](NodeId holder, Version version, const Copy&) {
        return holder == node && version == put.version;
      });
  if (!is_published) staging.ordered.insert(node);
  if (is_published || !staging.source.shape.attributes.is_durable()) {
    return tell(node, stage);
  }
  unsent_.push_back({node, stage, parts_.members.owe(node, Tombstone::of_staged(put))});
}

// ---- decisions ----------------------------------------------------------------------------------

void CommitService::step(uint64_t /*now_ns*/) {
  if (!state_.is_leading()) return;
  const Decisions& decisions = state_.decisions();
  while (!unsent_.empty() && decisions.is_stored_or_failing(unsent_.front().change)) {
    const Unsent next = unsent_.front();
    unsent_.pop_front();
    const PutName put{next.order.id, next.order.source.shape.version};
    if (!staging_.contains(put)) continue;
    decisions.is_stored(next.change) ? tell(next.node, next.order) : refuse(put, Why::kNotStored);
  }
  for (const auto& [put, until_ns] : std::exchange(deciding_, {})) decide(put, until_ns);
  parts_.log.step();
}

// The one point at which a staged put takes effect.
void CommitService::decide(const PutName& put, uint64_t until_ns) {
  using enum wire::ClaimMessage::Kind;
  const Staging& staging = staging_.at(put);
  if (state_.decisions().is_failing()) return refuse(put, Why::kNotStored);
  if (staging.confirmed.size() < staging.source.shape.attributes->replicas) {
    return refuse(put, Why::kAgain);
  }
  const auto judged = parts_.claims.check_commit(put);
  if (judged == kRetry && state_.now_ns() < until_ns) {
    deciding_.emplace(put, until_ns);
  } else if (judged != kGranted) {
    refuse(put, Why::kAgain);
  } else {
    parts_.log.add({put, {staging.confirmed.begin(), staging.confirmed.end()}},
                   staging.source_node());
    end(put);
  }
}

void CommitService::on_removal(const Tombstone& tombstone, bool is_delete) {
  for (auto next = staging_.lower_bound({tombstone.id, 0});
       next != staging_.end() && next->first.id == tombstone.id;) {
    const PutName put = next->first;
    if (!tombstone.covers(put.version, next++->second.source.shape.origin)) continue;
    const bool is_done = is_delete && !tombstone.names_put() && !parts_.claims.has_condition(put);
    refuse(put, is_done ? Why::kDeleted : Why::kAgain);
  }
  parts_.log.on_removal(tombstone);
}

void CommitService::on_disconnected(NodeId node) {
  std::erase_if(unsent_, [node](const Unsent& each) { return each.node == node; });
  for (auto next = staging_.begin(); next != staging_.end();) {
    auto& [put, staging] = *next++;
    staging.confirmed.erase(node);
    if (staging.source_node() == node) refuse(PutName(put), Why::kAgain);
  }
  parts_.log.on_disconnected(node);
}

void CommitService::refuse(const PutName& put, Why why) {
  Staging& staging = staging_.at(put);
  tell(staging.source_node(), commits::Refused{put, why});
  parts_.claims.end(put);
  staging.confirmed.clear();
  end(put);
}

// The copies that are not confirmed go. A node that is away drops its own when it joins.
void CommitService::end(const PutName& put) {
  const Staging& staging = staging_.at(put);
  for (const NodeId node : staging.ordered) {
    if (!staging.confirmed.contains(node)) parts_.members.order(node, Tombstone::of_staged(put));
  }
  ask_reconciler(put, true);
  keys_.erase(staged_key(put));
  deciding_.erase(put);
  staging_.erase(put);
}

}  // namespace obj::directory
