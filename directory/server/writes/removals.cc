// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/removals.hh"

#include <algorithm>

namespace obj::directory {

void Removals::on_epoch() {
  recent_.clear();
  removed_.clear();
  forgotten_ns_ = 0;
  owed_.clear();
  owed_count_ = last_change_ = 0;
  for (const auto& [member, tombstone] : decisions_.load<Record>(DecisionTable::kRemovals)) {
    owed_[member][{tombstone.id, tombstone.from}] = tombstone;
    owed_count_++;
  }
}

bool Removals::is_owed(const ObjectId& id) const {
  return std::ranges::any_of(owed_, [&](const auto& each) {
    const auto first = each.second.lower_bound({id, 0});
    return first != each.second.end() && first->first.first == id;
  });
}

bool Removals::is_recent(const ObjectId& id, const ObjectShape& put) const {
  return removed_.contains(Tombstone::of_put(id, put.version, put.origin)) ||
         removed_.contains(Tombstone::of_put(id, put.version));
}

bool Removals::owes(NodeId holder, bool is_record, const ObjectId& id,
                    const ObjectShape& put) const {
  const auto has_covering = [&](NodeId member, Version named) {
    const auto owed = owed_.find(member);
    if (owed == owed_.end()) return false;
    const auto found = owed->second.find({id, named});
    return found != owed->second.end() && found->second.covers(put.version, put.origin);
  };
  return has_covering(holder, put.version) ||
         (is_record && (has_covering(holder, 0) || has_covering(kNoNode, 0)));
}

// ---- in memory ----------------------------------------------------------------------------------

void Removals::remember(const Tombstone& tombstone, NodeId asker, uint64_t now_ns) {
  if (recent_.size() == kRecentMax) forget_oldest();
  recent_.push_back({tombstone, asker, ++last_number_, now_ns});
  if (tombstone.names_put()) removed_[tombstone]++;
}

void Removals::forget_before(uint64_t time_ns) {
  while (!recent_.empty() && recent_.front().decided_ns < time_ns) forget_oldest();
}

void Removals::forget_oldest() {
  const Tombstone& oldest = recent_.front().tombstone;
  if (oldest.names_put() && --removed_.at(oldest) == 0) extract(removed_, oldest);
  forgotten_ns_ = recent_.front().decided_ns;
  recent_.pop_front();
}

// ---- in the store -------------------------------------------------------------------------------

ObjectId Removals::key_of(NodeId member, const Tombstone& tombstone) {
  ByteWriter name;
  const auto bytes = name.u32(member).id(tombstone.id).u64(tombstone.from).bytes();
  return object_id_from_name({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

uint64_t Removals::owe(NodeId member, const Tombstone& tombstone) {
  const auto [place, is_new] = owed_[member].try_emplace({tombstone.id, tombstone.from}, tombstone);
  if (is_new) owed_count_++;
  // The removal of a put takes its staged copy too.
  if (tombstone.version > place->second.version || place->second.is_staged)
    place->second = tombstone;
  if (tombstone.names_put() && !tombstone.is_staged && tombstone != place->second) {
    place->second = Tombstone::of_put(tombstone.id, tombstone.version);  // which covers both
  }
  return last_change_ = decisions_.put(DecisionTable::kRemovals, key_of(member, tombstone),
                                       Record{member, place->second});
}

uint64_t Removals::settle(NodeId member, const Tombstone& tombstone) {
  const auto owed = owed_.find(member);
  if (owed == owed_.end()) return 0;
  const auto found = owed->second.find({tombstone.id, tombstone.from});
  if (found == owed->second.end() || found->second != tombstone) return 0;
  owed->second.erase(found);
  if (owed->second.empty()) owed_.erase(owed);
  owed_count_--;
  return decisions_.erase(DecisionTable::kRemovals, key_of(member, tombstone));
}

void Removals::settle_all(NodeId member) {
  const auto owed = owed_.extract(member);
  if (owed.empty()) return;
  owed_count_ -= owed.mapped().size();
  for (const auto& [key, tombstone] : owed.mapped()) {
    decisions_.erase(DecisionTable::kRemovals, key_of(member, tombstone));
  }
}

}  // namespace obj::directory
