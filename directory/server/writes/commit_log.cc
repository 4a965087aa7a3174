// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/commit_log.hh"

#include <algorithm>

#include "base/fields.hh"

namespace obj::directory {

// The holders of a durable put have owed its removal so far. The decision comes first in the store,
// so an epoch that finds both ends those debts itself.
void CommitLog::add(const Record& record, NodeId writer) {
  state_.decisions().put(DecisionTable::kCommits, staged_key(record.put), record);
  const Tombstone staged = Tombstone::of_staged(record.put);
  for (const NodeId node : record.holders) members_.settle_committed(node, staged);
  const uint64_t change = state_.decisions().last_change();
  entries_[record.put] = {record, writer, change, false, record.is_repair};
  unstored_.push_back(record.put);
  last_change_ = change;
}

void CommitLog::on_epoch() {
  entries_.clear();
  unstored_.clear();
  joining_.clear();
  clearing_.clear();
  last_change_ = 0;
  for (Record& record : state_.decisions().load<Record>(DecisionTable::kCommits)) {
    std::erase_if(record.holders, [&](NodeId node) { return !state_.members().is_member(node); });
    add(record, kNoNode);
  }
}

std::vector<NodeId> CommitLog::unpublished(const ObjectId& id, Version above) const {
  std::vector<NodeId> nodes;
  for (const auto& [put, entry] : of_id(id, above)) {
    const Record& record = entry.record;
    if (!record.is_repair) nodes.insert(nodes.end(), record.holders.begin(), record.holders.end());
  }
  return nodes;
}

bool CommitLog::is_publishing(const ObjectId& id) const {
  const auto is_present = [this](NodeId node) { return state_.members().is_present(node); };
  return !entries_.empty() && std::ranges::any_of(of_id(id), [&](const auto& each) {
    return each.second.change != 0 || std::ranges::any_of(each.second.record.holders, is_present);
  });
}

// ---- events -------------------------------------------------------------------------------------

void CommitLog::on_published(NodeId node, const commits::Published& published) {
  const auto found = entries_.find(published.put);
  if (found == entries_.end() || found->second.change != 0) return;
  Entry& entry = found->second;
  if (std::erase(entry.record.holders, node) == 0) return;
  entry.is_published = entry.is_published || published.is_held;
  if (!published.is_durable) members_.owe(node, Tombstone::of_older(published.put));
  if (node == entry.writer && !published.is_held) release_writer(entry);
  advance(published.put);
}

// The holders that are left are away, and the table shows neither their staged copy nor whether it
// has replaced their older one.
void CommitLog::on_removal(const Tombstone& tombstone) {
  std::vector<PutName> puts;
  for (const auto& [put, entry] : of_id(tombstone.id)) puts.push_back(put);
  for (const PutName& put : puts) {
    Entry& entry = entries_.at(put);
    const bool is_removed = tombstone.covers(put.version);
    if (!is_removed && tombstone != Tombstone::of_older(put)) continue;
    const std::vector<NodeId> holders = entry.record.holders;
    entry.is_cleared = true;
    if (is_removed) entry.record.holders.clear();
    release_writer(entry);
    advance(put);
    for (const NodeId node : holders) members_.owe_and_order(node, tombstone);
    // Those that have published may have stopped since.
    if (is_removed || !state_.describe(put.id).copies.empty()) continue;
    for (const NodeId node : holders) missing_.note_unpublished(put.id, put.version, node);
  }
}

void CommitLog::on_disconnected(NodeId node) {
  joining_.erase(node);
  for (auto next = entries_.begin(); next != entries_.end();) {
    Entry& entry = next++->second;
    if (entry.change == 0 && std::ranges::count(entry.record.holders, node) != 0)
      state_.members().note_publishing(node, entry.record.put.id);
    if (entry.writer != node) continue;
    release_writer(entry);
    advance(PutName(entry.record.put));
  }
}

void CommitLog::on_member_removed(NodeId node) {
  for (auto next = entries_.begin(); next != entries_.end();) {
    Record& record = next++->second.record;
    if (std::erase(record.holders, node) > 0) advance(PutName(record.put));
  }
}

void CommitLog::release_writer(Entry& entry) {
  entry.writer = kNoNode;
  on_released_(entry.record.put);
}

void CommitLog::advance(const PutName& put) {
  const Entry& entry = entries_.at(put);
  const bool has_older = entry.is_published && !entry.is_cleared;
  if (has_older && entry.writer == kNoNode) clearing_.emplace(put, 0);
  if (has_older) return;
  clearing_.erase(put);
  if (entry.change != 0 || !entry.record.holders.empty()) return;
  state_.decisions().erase(DecisionTable::kCommits, staged_key(put));
  entries_.erase(put);
}

// ---- steps --------------------------------------------------------------------------------------

void CommitLog::step() {
  const Decisions& decisions = state_.decisions();
  while (!unstored_.empty() && decisions.is_stored(entries_.at(unstored_.front()).change)) {
    const PutName put = unstored_.front();
    unstored_.pop_front();
    Entry& entry = entries_.at(put);
    entry.change = 0;
    for (const NodeId node : entry.record.holders) {
      if (state_.members().is_present(node))
        tell(node, commits::Publish{put, entry.record.is_repair});
    }
    advance(put);
  }
  std::erase_if(joining_, [&](const auto& each) {
    const auto [node, change] = each;
    if (!decisions.is_stored(change)) return false;
    for (const auto& [put, entry] : entries_) {
      if (entry.change != 0 || std::ranges::count(entry.record.holders, node) == 0) continue;
      tell(node, commits::Publish{put, entry.record.is_repair});
    }
    tell(node, commits::Settled{});
    return true;
  });
  for (auto& [put, at_ns] : clearing_) {
    if (state_.now_ns() < at_ns) continue;
    at_ns = state_.now_ns() + kRemoveAgainNs;
    deletes_.remove_older(put);
  }
}

void CommitLog::tell(NodeId node, const commits::ToNode& message) {
  channel_.send(node, Topic::kCommits, encode_message(message).bytes());
}

}  // namespace obj::directory
