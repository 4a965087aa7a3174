// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/removals.hh"

#include <algorithm>
#include <ranges>

namespace obj::directory {

void Removals::on_epoch() {
  recent_.clear();
  removed_.clear();
  forgotten_ns_ = 0;
  cursors_.clear();
  owed_.clear();
  owed_count_ = last_logged_ = trimmed_before_ = 0;
  for (const auto& [member, tombstone, number] :
       decisions_.load<Record>(DecisionTable::kRemovals)) {
    owed_[member][{tombstone.id, tombstone.from}] = {tombstone, number};
    last_logged_ = std::max(last_logged_, number);
    owed_count_++;
  }
}

bool Removals::is_recent(const ObjectId& id, const ObjectShape& put) const {
  return removed_.contains(Tombstone::of_put(id, put.version, put.origin)) ||
         removed_.contains(Tombstone::of_put(id, put.version));
}

bool Removals::owes(NodeId holder, const ObjectId& id, const ObjectShape& put) const {
  const auto cursor = cursors_.find(holder);
  const auto has_covering = [&](NodeId member, Version named) {
    const auto owed = owed_.find(member);
    if (owed == owed_.end()) return false;
    const auto found = owed->second.find({id, named});
    if (found == owed->second.end()) return false;
    const auto& [tombstone, number] = found->second;
    const bool is_owing = number == 0 || (cursor != cursors_.end() && cursor->second <= number);
    return is_owing && tombstone.covers(put.version, put.origin);
  };
  return has_covering(holder, put.version) || has_covering(kNoNode, put.version) ||
         has_covering(holder, 0) || has_covering(kNoNode, 0);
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

uint64_t Removals::store(NodeId member, const Tombstone& tombstone, uint64_t number) {
  const auto [place, is_new] =
      owed_[member].try_emplace({tombstone.id, tombstone.from}, Debt{tombstone});
  if (is_new) owed_count_++;
  Debt& debt = place->second;
  debt.number = std::max(debt.number, number);
  // The removal of a put takes its staged copy too.
  if (tombstone.version > debt.tombstone.version || debt.tombstone.is_staged) {
    debt.tombstone = tombstone;
  }
  if (tombstone.names_put() && !tombstone.is_staged && tombstone != debt.tombstone) {
    debt.tombstone = Tombstone::of_put(tombstone.id, tombstone.version);  // which covers both
  }
  return decisions_.put(DecisionTable::kRemovals, key_of(member, tombstone),
                        Record{member, debt.tombstone, debt.number});
}

uint64_t Removals::settle(NodeId member, const Tombstone& tombstone) {
  const auto owed = owed_.find(member);
  if (owed == owed_.end()) return 0;
  const auto found = owed->second.find({tombstone.id, tombstone.from});
  if (found == owed->second.end() || found->second.tombstone != tombstone) return 0;
  owed->second.erase(found);
  if (owed->second.empty()) owed_.erase(owed);
  owed_count_--;
  return decisions_.erase(DecisionTable::kRemovals, key_of(member, tombstone));
}

void Removals::settle_all(NodeId member) {
  const auto owed = owed_.extract(member);
  if (owed.empty()) return;
  owed_count_ -= owed.mapped().size();
  for (const auto& [key, debt] : owed.mapped()) {
    decisions_.erase(DecisionTable::kRemovals, key_of(member, debt.tombstone));
  }
}

NodeId Removals::greatest_debtor() const {
  const auto most =
      std::ranges::max_element(owed_, {}, [](const auto& each) { return each.second.size(); });
  if (most == owed_.end()) return kNoNode;
  if (most->first != kNoNode || cursors_.empty()) return most->first;
  return std::ranges::min_element(cursors_, {}, [](const auto& each) { return each.second; })
      ->first;
}

// ---- the shared log -----------------------------------------------------------------------------

void Removals::set_cursor(NodeId member, std::optional<uint64_t> cursor) {
  if (!cursor) return static_cast<void>(cursors_.erase(member));
  cursors_[member] = *cursor;
  last_logged_ = std::max(last_logged_, *cursor);
  trimmed_before_ = std::min(trimmed_before_, *cursor);
}

void Removals::trim_log() {
  if (cursors_.empty()) return settle_all(kNoNode);
  const uint64_t lowest = std::ranges::min(cursors_ | std::views::values);
  const auto log = owed_.find(kNoNode);
  if (std::exchange(trimmed_before_, lowest) >= lowest || log == owed_.end()) return;
  owed_count_ -= std::erase_if(log->second, [&](const auto& each) {
    const auto& [tombstone, number] = each.second;
    if (number < lowest) decisions_.erase(DecisionTable::kRemovals, key_of(kNoNode, tombstone));
    return number < lowest;
  });
  if (log->second.empty()) owed_.erase(log);
}

}  // namespace obj::directory
