// SPDX-License-Identifier: Apache-2.0
#include "directory/server/kept_folders.hh"

#include <algorithm>
#include <utility>

#include "base/listing.hh"
#include "base/log.hh"

namespace obj::directory {
namespace {

// Longer names count by their beginning, so that a record fits into a decision.
constexpr size_t kFolderBytesMax = 96;
constexpr size_t kCountsMax = 64;

// With its slash. Empty: the name lies in no folder.
std::string_view top_folder_of(std::string_view name) {
  return name.substr(0, std::min(name.find('/') + 1, kFolderBytesMax));
}

}  // namespace

bool KeptFolders::Folders::has(std::string_view folder) const {
  return std::ranges::any_of(names,
                             [&](const auto& name) { return name.empty() || name == folder; });
}

bool KeptFolders::Folders::add(std::string_view folder) {
  if (has(folder)) return false;
  if (folder.empty() || names.size() >= kFoldersMax) {
    names.assign(1, "");
  } else {
    names.emplace_back(folder);
  }
  return true;
}

KeptFolders::KeptFolders(DirectoryState& state, IsAccountedFor is_accounted_for)
    : state_(state), is_accounted_for_(std::move(is_accounted_for)) {
  state_.holdings().add_observer(*this);
}

// ---- what members hold --------------------------------------------------------------------------

void KeptFolders::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (!change.shape.attributes.is_kept()) return;
  const std::string_view folder = top_folder_of(change.shape.attributes->name);
  if (folder.empty()) return;
  const NodeId node = change.location.node.node;
  Holder& holder = holders_[node];
  auto count = holder.counts.find(folder);
  if (count == holder.counts.end()) {
    const bool is_new = change.kind == ChangeKind::kAdded && holder.counts.size() < kCountsMax;
    count = holder.counts.try_emplace(std::string(is_new ? folder : "")).first;
    holder.changed_ns = state_.now_ns();
  }
  if (change.kind == ChangeKind::kAdded) count->second.copies++;
  if (change.kind != ChangeKind::kRemoved) {
    if (change.location.copy.role != CopyRole::kPrimary) return;
    count->second.has_primary = true;
    add(node, holder, folder);
  } else if (count->second.copies-- <= 1) {
    holder.counts.erase(count);
    holder.changed_ns = state_.now_ns();
    if (holder.life != 0) untrimmed_.insert(node);
    release(node);
  }
}

// Nodes come and go for months, so also a standby must not keep an entry for each.
void KeptFolders::release(NodeId node) {
  const auto found = holders_.find(node);
  if (found == holders_.end() || gaps_.contains(node)) return;
  const Holder& holder = found->second;
  if (holder.life != 0 && state_.members().is_member(node)) return;
  if (holder.counts.empty() && holder.record.held.names.empty()) holders_.erase(found);
}

void KeptFolders::add(NodeId node, Holder& holder, std::string_view folder) {
  if (holder.life == 0) return;  // it has not joined this epoch
  if (holder.record.held.names.empty()) holder.record.life = holder.life;
  if (holder.record.held.add(folder)) last_addition_ = store(node, holder);
}

// A member that keeps changing its folders must not cost a decision for each.
void KeptFolders::trim() {
  constexpr uint64_t kQuietNs = 1'000'000'000;
  constexpr uint64_t kQuietNsEach = 20'000'000;
  const uint64_t quiet_ns = kQuietNs + (state_.members().all().size() * kQuietNsEach);
  if (state_.has_retired_copies()) return;
  std::erase_if(untrimmed_, [&](NodeId node) {
    Holder& holder = holders_[node];
    if (!holder.is_watched) {
      release(node);
      return true;
    }
    if (state_.now_ns() < holder.changed_ns + quiet_ns || !is_accounted_for_(node)) return false;
    Folders held;
    for (const auto& [folder, count] : holder.counts) {
      if (count.has_primary) held.add(folder);
    }
    Record& record = holder.record;
    const bool is_same = std::ranges::is_permutation(held.names, record.held.names) &&
                         (record.life == holder.life || held.names.empty());
    record.held = std::move(held);
    record.life = holder.life;
    if (!is_same) store(node, holder);
    release(node);
    return true;
  });
}

uint64_t KeptFolders::store(NodeId node, Holder& holder) {
  Record& record = holder.record;
  record.node = node;
  if (holder.is_unheard() || !record.crashed.names.empty()) {
    has_undated_ = true;
    gaps_.insert(node);
  } else {
    gaps_.erase(node);
  }
  Decisions& decisions = state_.decisions();
  return record.held.names.empty() && record.crashed.names.empty()
             ? decisions.erase(DecisionTable::kFolders, decision_key(node))
             : decisions.put(DecisionTable::kFolders, decision_key(node), record);
}

// ---- members come and go ------------------------------------------------------------------------

void KeptFolders::on_epoch() {
  std::erase_if(holders_, [](const auto& each) { return each.second.counts.empty(); });
  for (auto& [node, holder] : holders_) holder = {.record = {}, .counts = std::move(holder.counts)};
  gaps_.clear();
  untrimmed_.clear();
  last_addition_ = 0;
  for (Record& record : state_.decisions().load<Record>(DecisionTable::kFolders)) {
    gaps_.insert(record.node);
    holders_[record.node].record = std::move(record);
  }
  has_undated_ = true;
}

void KeptFolders::on_hello(NodeId node, uint64_t life) {
  Holder& holder = holders_[node];
  holder.life = life;
  if (holder.record.life != life) on_unwatched_loss(node);
}

void KeptFolders::on_unwatched_loss(NodeId node) {
  Holder& holder = holders_[node];
  Record& record = holder.record;
  if (!holder.is_unheard()) return;
  record.life = holder.life;
  log::warn("listing_gap", {{"node", node},
                            {"note", "it has lost objects, and no directory knows which"},
                            {"mend", "`objctl doctor` names the folders that may lack files"}});
  for (const std::string& folder : record.held.names) record.crashed.add(folder);
  record.crashed.since = record.held.since;
  record.held = {};
  store(node, holder);
}

void KeptFolders::on_listed(NodeId node) {
  Holder& holder = holders_[node];
  holder.changed_ns = state_.now_ns();
  untrimmed_.insert(node);
  if (std::exchange(holder.is_watched, true)) return;
  if (std::exchange(holder.record.held.since, 0) != 0) store(node, holder);
  if (holder.record.crashed.names.empty()) gaps_.erase(node);
  // A standby has counted these before it led.
  for (const auto& [folder, count] : holder.counts) {
    if (count.has_primary) add(node, holder, folder);
  }
}

void KeptFolders::on_left(NodeId node) {
  Holder& holder = holders_[node];
  // An earlier crash of it may not be accounted for yet.
  if (holder.record.held.names.empty() || holder.record.life != holder.life) return;
  holder.record.held = {};
  store(node, holder);
}

void KeptFolders::on_unrecorded(NodeId node, bool is_silent, std::string_view name) {
  const std::string_view folder = top_folder_of(name);
  const auto found = holders_.find(node);
  if (!state_.is_leading() || folder.empty() || found == holders_.end()) return;
  Holder& holder = found->second;
  Record& record = holder.record;
  if (is_silent && record.life == holder.life) {  // it may return with the object
    if (std::exchange(holder.is_watched, false)) store(node, holder);
  } else if (record.crashed.add(folder) || record.crashed.since != 0) {
    record.crashed.since = 0;
    store(node, holder);
  }
}

uint64_t KeptFolders::forget(NodeId node) {
  const auto found = holders_.find(node);
  if (found == holders_.end()) return 0;
  Holder& holder = found->second;
  holder = {.record = {}, .counts = std::move(holder.counts)};
  const uint64_t change = store(node, holder);
  release(node);
  return change;
}

// ---- gaps ---------------------------------------------------------------------------------------

uint64_t KeptFolders::forget_gaps() {
  uint64_t change = 0;
  for (const NodeId node : std::set(gaps_)) {
    Holder& holder = holders_.at(node);
    holder.record.crashed = {};
    if (!holder.is_watched) holder.record.held = {};
    change = store(node, holder);
  }
  return change;
}

// By the end of the rebuild, the clock has passed the versions of all members that are heard.
void KeptFolders::date_gaps() {
  if (!has_undated_ || state_.holdings().may_miss_any()) return;
  for (const NodeId node : gaps_) {
    Holder& holder = holders_.at(node);
    Record& record = holder.record;
    const bool dates_held = holder.is_unheard() && record.held.since == 0;
    const bool dates_crashed = !record.crashed.names.empty() && record.crashed.since == 0;
    if (dates_held) record.held.since = state_.clock().now();
    if (dates_crashed) record.crashed.since = state_.clock().now();
    if (dates_held || dates_crashed) store(node, holder);
  }
  has_undated_ = false;
}

bool KeptFolders::is_away(NodeId node, const Holder& holder) const {
  return holder.is_unheard() && state_.members().is_member(node);
}

uint32_t KeptFolders::gaps_beside(const ObjectShape& put) const {
  if (gaps_.empty()) return 0;
  const std::string_view folder = top_folder_of(put.attributes->name);
  if (folder.empty()) return 0;
  uint32_t crashed = 0;
  uint32_t away = 0;
  for (const NodeId node : gaps_) {
    const Holder& holder = holders_.at(node);
    const bool is_unheard = !holder.is_watched && holder.record.held.covers(folder, put.version);
    if (is_unheard && is_away(node, holder)) {
      away++;
    } else if (is_unheard || holder.record.crashed.covers(folder, put.version)) {
      // A durable put outlasts a crash, but the member may not have listed it yet.
      if (!put.attributes.is_durable()) crashed++;
      if (put.attributes.is_durable() && !holder.is_watched) away++;
    }
  }
  const uint32_t replicas = put.attributes->replicas;
  if (crashed >= replicas) return kGapCrash;
  return crashed + away >= replicas ? kGapAway : 0;
}

void KeptFolders::describe(Health& health) const {
  health.gap_count = static_cast<uint32_t>(gaps_.size());
  for (const NodeId node : gaps_) {
    if (health.gaps.size() == Health::kGapsMax) return;
    const Holder& holder = holders_.at(node);
    Folders all = holder.record.crashed;
    if (holder.is_unheard()) {
      for (const std::string& folder : holder.record.held.names) all.add(folder);
      all.since = holder.record.held.since;
    }
    health.gaps.push_back({node, is_away(node, holder), all.since, std::move(all.names)});
  }
}

}  // namespace obj::directory
