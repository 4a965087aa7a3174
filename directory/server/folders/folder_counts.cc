// SPDX-License-Identifier: Apache-2.0
#include "directory/server/folders/folder_counts.hh"

#include <algorithm>
#include <bit>
#include <ranges>

#include "base/files.hh"
#include "base/log.hh"

namespace obj::directory {
namespace {

constexpr uint64_t kQuietNs = 1'000'000'000;

// An entry of DecisionTable::kFormerFolders: the top folders in which a member had kept objects.
struct FormerRecord {
  struct Names {
    std::vector<std::string> all{};

    static auto fields(auto& m) { return std::tie(m.all); }
  };

  NodeId node = kNoNode;
  uint64_t life = 0;
  Names held{};
  Names crashed{};

  static auto fields(auto& m) { return std::tie(m.node, m.life, m.held, m.crashed); }
};

ObjectId key_of_record(ScopeId scope, std::string_view folder) {
  auto words = std::bit_cast<std::array<uint64_t, 2>>(object_id_from_name(folder));
  words[0] ^= scope;
  return std::bit_cast<ObjectId>(words);
}

// The first `count_max` keys of that scope that lie below the folder.
template <class Keys, class KeyOf>
auto keys_below(const Keys& keys, KeyOf key_of, typename Keys::key_type top, size_t count_max) {
  std::vector<typename Keys::key_type> found;
  for (auto each = keys.upper_bound(top); each != keys.end() && found.size() < count_max; ++each) {
    const auto& [scope, folder] = key_of(*each);
    if (scope != top.first || !folder.starts_with(top.second)) break;
    found.emplace_back(scope, folder);
  }
  return found;
}

}  // namespace

// The name of the folder's gap must fit into a name.
std::string_view FolderCounts::counted_folder(std::string_view name) {
  return folder_of(name.substr(0, kNameBytesMax - kGapName.size()));
}

// ---- records ------------------------------------------------------------------------------------

std::map<NodeId, uint64_t> FolderCounts::on_epoch() {
  while (!gaps_.empty()) set_gaps(*gaps_.begin()->second, 0);
  changing_.clear();
  entries_.clear();
  records_max_ = kRecordsMax;
  is_judged_ = has_work_ = false;
  for (Record& record : decisions_.load<Record>(DecisionTable::kFolderCounts))
    insert(std::move(record)).is_loaded = true;
  std::map<NodeId, uint64_t> lives = convert_former_records();
  has_loaded_ = !entries_.empty();
  return lives;
}

// No name counts in such a record, so it stays only if it gets a gap.
std::map<NodeId, uint64_t> FolderCounts::convert_former_records() {
  std::map<NodeId, uint64_t> lives;
  for (const FormerRecord& former : decisions_.load<FormerRecord>(DecisionTable::kFormerFolders)) {
    for (const auto* const names : {&former.held, &former.crashed}) {
      for (const std::string& name : names->all)
        add_former(folder_of(name), former.node, names == &former.crashed);
    }
    lives[former.node] = former.life;
    decisions_.erase(DecisionTable::kFormerFolders, decision_key(former.node));
  }
  return lives;
}

void FolderCounts::add_former(std::string_view folder, NodeId holder, bool has_gap) {
  Entry* const known = find(kFormerScope, folder);
  Entry& entry =
      known != nullptr ? *known : insert({std::string(folder), kFormerScope, 0, true, true});
  widen(entry, Attributes{}, holder);
  entry.is_unsure = entry.is_unsure || has_gap;
  entry.is_loaded = has_loaded_ = true;
  store(entry);
}

FolderCounts::Entry& FolderCounts::insert(Record record) {
  auto node = entries_.extract(entries_.try_emplace({record.scope, record.folder}).first);
  Entry& entry = node.mapped();
  static_cast<Record&>(entry) = std::move(record);
  node.key().second = entry.folder;
  if (entry.is_changing) changing_.insert(node.key());
  return entries_.insert(std::move(node)).position->second;
}

void FolderCounts::erase(Entry& entry) {
  const Key key{entry.scope, entry.folder};
  set_gaps(entry, 0);
  decisions_.erase(DecisionTable::kFolderCounts, key_of_record(entry.scope, entry.folder));
  changing_.erase(key);
  entries_.erase(entries_.find(key));
}

void FolderCounts::store(Entry& entry) {
  entry.count = entry.names + entry.shortfall;
  entry.change = decisions_.put<Record>(DecisionTable::kFolderCounts,
                                        key_of_record(entry.scope, entry.folder), entry);
}

FolderCounts::Entry* FolderCounts::find(ScopeId scope, std::string_view folder) {
  const auto found = entries_.find({scope, folder});
  return found != entries_.end() ? &found->second : nullptr;
}

// The nearest one, which may be the folder's own record.
FolderCounts::Entry* FolderCounts::tree_over(ScopeId scope, std::string_view folder) {
  for (;; folder = parent_of(folder)) {
    Entry* const entry = find(scope, folder);
    if (entry != nullptr && entry->is_tree) return entry;
    if (folder.empty()) return nullptr;
  }
}

FolderCounts::Entry& FolderCounts::entry_of(const Attributes& put) {
  const std::string_view folder = counted_folder(put.name);
  if (Entry* const own = find(put.scope, folder)) return *own;
  if (Entry* const tree = tree_over(put.scope, folder)) return *tree;
  // Each new record costs its first write a commit, and an array has a folder for each row.
  for (std::string_view top = parent_of(folder); !top.empty(); top = parent_of(top)) {
    if (keys_below(changing_, std::identity(), {put.scope, top}, kBurst).size() < kBurst) continue;
    take_over(put.scope, top, keys_below(changing_, std::identity(), {put.scope, top}, SIZE_MAX));
    break;
  }
  if (entries_.size() >= records_max_) make_room();
  Entry* const tree = tree_over(put.scope, folder);
  return tree != nullptr ? *tree : own_entry(put.scope, folder);
}

FolderCounts::Entry& FolderCounts::own_entry(ScopeId scope, std::string_view folder) {
  if (Entry* const own = find(scope, folder)) return *own;
  const ScopeRecord* const life = host_.scopes()->find(scope);
  return insert({std::string(folder), scope, life != nullptr ? life->born : 0});
}

// The folder with the most records directly below it takes over all below it. Records of different
// scopes cannot merge, so the limit grows with their number.
void FolderCounts::make_room() {
  std::map<Key, size_t> children;
  for (const auto& [scope, folder] : std::views::keys(entries_)) {
    if (!folder.empty()) children[{scope, parent_of(folder)}]++;
  }
  const auto most =
      std::ranges::max_element(children, {}, [](const auto& each) { return each.second; });
  if (most != children.end() && most->second > 1) {
    const ScopeId scope = most->first.first;
    const std::string top(most->first.second);
    const auto key_of = [](const auto& each) -> const Key& { return each.first; };
    take_over(scope, top, keys_below(entries_, key_of, {scope, top}, SIZE_MAX));
  }
  records_max_ = std::max(kRecordsMax, entries_.size() + (entries_.size() / 8));
}

// A gap must not spread to other folders. Each heir is stored before the record that it takes goes.
void FolderCounts::take_over(ScopeId scope, std::string_view folder, const std::vector<Key>& keys) {
  const auto is_plain = [](const Entry* entry) {
    return entry == nullptr || (entry->gaps == 0 && !entry->is_doubted && !entry->is_loaded);
  };
  if (!is_plain(find(scope, folder)) || !is_plain(tree_over(scope, folder))) return;
  if (tree_over(scope, folder) == nullptr) {
    Entry& top = own_entry(scope, folder);
    top.is_tree = true;
    touch(top, true);
  }
  for (const Key& key : keys) {
    Entry& taken = entries_.at(key);
    Entry& heir = *tree_over(scope, parent_of(taken.folder));
    if (!is_plain(&taken) || !is_plain(&heir)) continue;
    heir.names += taken.names;
    heir.expiring += taken.expiring;
    touch(heir, widen(heir, taken));
    erase(taken);
  }
}

// True: the record has become weaker, or has gained a holder.
bool FolderCounts::widen(Record& record, const Record& other) {
  bool has_widened = false;
  for (const NodeId holder : other.holders) has_widened = add_holder(record, holder) || has_widened;
  const auto before = std::tuple(record.replicas, record.is_durable, record.has_all_holders);
  record.replicas = std::min(record.replicas, other.replicas);
  record.is_durable = record.is_durable && other.is_durable;
  record.has_all_holders = record.has_all_holders || other.has_all_holders;
  return has_widened ||
         before != std::tie(record.replicas, record.is_durable, record.has_all_holders);
}

bool FolderCounts::widen(Record& record, const Attributes& put, NodeId holder) {
  const bool is_weaker = widen(record, {.replicas = put.replicas, .is_durable = put.is_durable});
  return add_holder(record, holder) || is_weaker;
}

bool FolderCounts::add_holder(Record& record, NodeId holder) {
  if (holder == kNoNode || record.has_all_holders || has_node(record.holders, holder)) return false;
  record.has_all_holders = record.holders.size() == kHoldersMax;
  if (!record.has_all_holders) record.holders.push_back(holder);
  return true;
}

void FolderCounts::touch(Entry& entry, bool has_widened) {
  entry.quiet_ns = clock_.now_ns() + kQuietNs;
  entry.write = host_.write_number();
  has_work_ = true;
  if (std::exchange(entry.is_changing, true) && !has_widened) return;
  changing_.emplace(entry.scope, entry.folder);
  store(entry);
}

// ---- names --------------------------------------------------------------------------------------

void FolderCounts::add(const Attributes& put, Version version) {
  if (!counts(put)) return;
  Entry& entry = entry_of(put);
  entry.names++;
  entry.expiring += put.ttl_ms != 0 ? 1 : 0;
  const bool has_widened = widen(entry, put, kNoNode);
  if (!is_judged_) {
    entry.has_all_holders = entry.has_all_holders || !entry.is_loaded;
    return;
  }
  const bool has_returned = entry.shortfall > 0 && version < entry.since;
  if (has_returned) {
    entry.version = clock_.stamp();
    if (--entry.shortfall == 0) find_gaps(entry, host_.troubles());
  }
  touch(entry, has_widened || (has_returned && entry.shortfall == 0));
}

void FolderCounts::remove(const Attributes& put, bool is_accident) {
  if (!counts(put)) return;
  Entry& entry = entry_of(put);
  entry.names -= std::min<uint64_t>(entry.names, 1);
  if (put.ttl_ms != 0) entry.expiring -= std::min<uint64_t>(entry.expiring, 1);
  if (!is_judged_) return;
  const bool is_first = is_accident && entry.shortfall++ == 0;
  if (is_accident) entry.since = entry.version = clock_.stamp();
  if (is_first) find_gaps(entry, host_.troubles());
  touch(entry, is_first);
}

void FolderCounts::note_holder(const Attributes& put, NodeId holder) {
  if (is_judged_) prepare(put, holder, false);
}

uint64_t FolderCounts::prepare(const Attributes& put, NodeId holder, bool changes_count) {
  if (!counts(put)) return 0;
  Entry& entry = entry_of(put);
  const bool has_widened = widen(entry, put, holder);
  if (changes_count || has_widened) touch(entry, has_widened);
  return entry.change;
}

// ---- time passes --------------------------------------------------------------------------------

void FolderCounts::judge() {
  is_judged_ = true;
  const Version now = clock_.stamp();
  for (Entry& entry : std::views::values(entries_)) {
    entry.since = entry.version = now;
    const bool is_loaded = std::exchange(entry.is_loaded, false);
    entry.is_doubted = is_loaded && entry.is_changing;
    if (entry.is_changing) continue;
    entry.shortfall = entry.count - std::min(entry.count, entry.names);
    if (entry.expiring > 0) touch(entry, false);
    if (entry.names > entry.count) store(entry);
  }
  review_ns_ = 0;
  step();
}

void FolderCounts::settle(std::string_view folder) {
  for (const auto& [scope, name] : changing_) {
    if (name.starts_with(folder) || folder.starts_with(name))
      entries_.at({scope, name}).quiet_ns = 0;
  }
  review_ns_ = 0;
}

void FolderCounts::on_removed(NodeId node) {
  for (Entry* const entry : std::views::values(gaps_)) {
    if (entry->away != node || !entry->is_doubted) continue;
    entry->is_unsure = true;
    store(*entry);
  }
  review_ns_ = 0;
}

// It takes a hundredth of the time at most.
void FolderCounts::step() {
  constexpr uint64_t kPauseNs = 100'000'000;
  constexpr uint64_t kPauseNsEach = 5'000;
  if (!is_judged_ || clock_.now_ns() < review_ns_) return;
  review_ns_ = clock_.now_ns() + std::max(kPauseNs, entries_.size() * kPauseNsEach);
  has_doubts_ = has_work_ = false;
  if (entries_.empty()) return;
  const Troubles troubles = host_.troubles();
  const uint64_t oldest_write = host_.oldest_open_write();
  for (auto next = entries_.begin(); next != entries_.end();) {
    Entry& entry = (next++)->second;
    if (!review(entry, troubles, oldest_write)) erase(entry);
  }
}

// False: the record is of no use any more.
bool FolderCounts::review(Entry& entry, const Troubles& troubles, uint64_t oldest_write) {
  const bool may_have_gap = entry.shortfall > 0 || entry.is_unsure || entry.is_doubted;
  if (may_have_gap && entry.scope != kNoScope && entry.scope != kFormerScope) {
    const ScopeRecord* const life = host_.scopes()->find(entry.scope);
    if (life == nullptr || life->born != entry.scope_born) {
      entry.scope_born = life != nullptr ? life->born : 0;
      end_gap(entry);
    }
  }
  if (may_have_gap) find_gaps(entry, troubles);
  has_doubts_ = has_doubts_ || entry.is_doubted;
  if (entry.is_doubted) return true;
  const auto has_left = [&](NodeId node) {
    return !host_.is_member(node) && host_.is_accounted_for(node);
  };
  if (std::erase_if(entry.holders, has_left) > 0) store(entry);

  // An object expires without a word to the leader.
  if (entry.expiring > 0) return true;
  if (entry.is_changing && (clock_.now_ns() < entry.quiet_ns || oldest_write <= entry.write)) {
    has_work_ = true;
    return true;
  }
  if (entry.names == 0 && entry.gaps == 0) {
    // Without its record, the folder would fall back into the gap that it was split off from.
    const bool may_shield = entry.is_tree && !entry.folder.empty() && !gaps_.empty();
    const Entry* const over =
        may_shield ? tree_over(entry.scope, parent_of(entry.folder)) : nullptr;
    if (over == nullptr || over->gaps == 0) return false;
  }
  if (!std::exchange(entry.is_changing, false)) return true;
  changing_.erase({entry.scope, entry.folder});
  store(entry);
  return true;
}

// ---- gaps ---------------------------------------------------------------------------------------

void FolderCounts::find_gaps(Entry& entry, const Troubles& troubles) {
  auto failed =
      std::ranges::count_if(entry.holders, [&](NodeId node) { return !host_.is_member(node); });
  bool is_awaited = false;
  entry.away = kNoNode;
  for (const FolderHost::Trouble& each : troubles) {
    if (!entry.has_all_holders && !has_node(entry.holders, each.node)) continue;
    const Forgot fatal = entry.is_durable ? Forgot::kStorage : Forgot::kMemory;
    if (!each.has_listed || each.forgot >= fatal) failed++;
    if (!each.has_listed) entry.away = each.node;
    is_awaited = is_awaited || (!each.has_listed && each.is_awaited);
  }
  const bool may_lack = entry.is_doubted && failed >= entry.replicas;
  if (entry.away == kNoNode && std::exchange(entry.is_doubted, false) && may_lack) {
    entry.is_unsure = true;
    store(entry);
  }
  if (entry.shortfall == 0 && !entry.is_unsure && !may_lack) return set_gaps(entry, 0);
  set_gaps(entry, entry.away == kNoNode ? kGapCrash : kGapAway | (is_awaited ? kGapMissing : 0));
}

void FolderCounts::set_gaps(Entry& entry, uint32_t gaps) {
  const uint32_t before = std::exchange(entry.gaps, gaps);
  if (before == gaps) return;
  entry.version = clock_.stamp();
  if (before == 0) {
    if (gaps_.empty()) {
      log::warn("listing_gap", {{"folder", entry.folder},
                                {"note", "it may lack files, and no directory knows which"},
                                {"mend", "`objctl doctor` names all such folders"}});
    }
    entry.gap_name = AttributesRef(Attributes{.name = entry.folder + std::string(kGapName)});
    lost_names_.insert(entry.gap_name);
    gaps_.emplace(object_id_from_name(entry.gap_name->name), &entry);
  } else if (gaps == 0) {
    const auto [first, last] = gaps_.equal_range(object_id_from_name(entry.gap_name->name));
    gaps_.erase(std::find_if(first, last, [&](const auto& each) { return each.second == &entry; }));
    lost_names_.erase(std::exchange(entry.gap_name, {}));
  }
}

bool FolderCounts::covers(const Entry& entry, std::string_view folder) {
  return entry.folder == folder || (entry.is_tree && folder.starts_with(entry.folder) &&
                                    tree_over(entry.scope, folder) == &entry);
}

uint32_t FolderCounts::gaps_of(std::string_view prefix, bool and_below, NodeId* away) {
  uint32_t gaps = 0;
  NodeId holder = kNoNode;
  for (const Entry* const entry : std::views::values(gaps_)) {
    if (!(and_below && entry->folder.starts_with(prefix)) &&
        !covers(*entry, counted_folder(prefix)))
      continue;
    gaps |= entry->gaps;
    if (entry->away != kNoNode) holder = entry->away;
  }
  if (holder == kNoNode) return gaps;
  if (away != nullptr) *away = holder;
  // It may have come back since the last review.
  const bool stays_away = std::ranges::any_of(host_.troubles(), [holder](const auto& each) {
    return each.node == holder && !each.has_listed && !each.is_awaited;
  });
  return stays_away ? gaps : gaps | kGapMissing;
}

std::optional<ListedObject> FolderCounts::find_gap(const ObjectId& id) const {
  std::optional<ListedObject> gap;
  for (auto [each, last] = gaps_.equal_range(id); each != last; ++each) {
    const Entry& entry = *each->second;
    if (gap && gap->version > entry.version) continue;
    gap = ListedObject{.id = id,
                       .state = ListedState::kLost,
                       .copies = 0,
                       .version = entry.version,
                       .attributes = entry.gap_name,
                       .last_node = entry.away};
  }
  return gap;
}

void FolderCounts::end_gap(Entry& entry) {
  entry.shortfall = 0;
  entry.is_unsure = entry.is_doubted = false;
  set_gaps(entry, 0);
  store(entry);
}

uint64_t FolderCounts::end_gap(const ObjectId& id) {
  while (gaps_.contains(id)) end_gap(*gaps_.find(id)->second);
  return decisions_.last_change();
}

uint64_t FolderCounts::end_all_gaps() {
  while (!gaps_.empty()) end_gap(*gaps_.begin()->second);
  return decisions_.last_change();
}

void FolderCounts::split_off(std::string_view folder, const NameIndex& names) {
  if (folder != counted_folder(folder)) return;
  std::vector<Entry*> trees;
  for (Entry* const entry : std::views::values(gaps_)) {
    if (entry->folder != folder && covers(*entry, folder)) trees.push_back(entry);
  }
  for (Entry* const tree : trees) {
    uint64_t moved = 0;
    uint64_t expiring = 0;
    names.visit_from(folder, [&](const AttributesRef& put) {
      if (!put->name.starts_with(folder)) return false;
      if (put->scope != tree->scope || !counts(*put) || &entry_of(*put) != tree) return true;
      moved++;
      expiring += put->ttl_ms != 0 ? 1U : 0U;
      return true;
    });
    tree->names -= moved;
    tree->expiring -= expiring;
    touch(*tree, false);
    Entry& own = own_entry(tree->scope, folder);
    own.names += moved;
    own.expiring += expiring;
    own.is_tree = own.is_unsure = true;
    widen(own, *tree);
    touch(own, true);
    find_gaps(own, host_.troubles());
  }
}

void FolderCounts::describe(Health& health) const {
  health.gap_count = static_cast<uint32_t>(gaps_.size());
  for (const Entry* const entry : std::views::values(gaps_) | std::views::take(Health::kGapsMax))
    health.gaps.push_back({entry->away, entry->since, entry->folder});
}

}  // namespace obj::directory
