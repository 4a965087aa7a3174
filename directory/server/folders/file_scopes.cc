// SPDX-License-Identifier: Apache-2.0
#include "directory/server/folders/file_scopes.hh"

#include <algorithm>
#include <ranges>

#include "base/files.hh"

namespace obj::directory {
namespace {

ObjectId key_of_name(const std::string& name, ScopeId scope) {
  return object_id_from_name(scope_id_text(scope) + name);
}

}  // namespace

void FileScopes::on_epoch() {
  for (Entry& entry : std::views::values(entries_)) set_lost(entry, false);
  entries_.clear();
  name_counts_.clear();
  due_.clear();
  stuck_.clear();
  nameless_.clear();
  for (Record& record : decisions_.load<Record>(DecisionTable::kFileNames)) add(std::move(record));
}

void FileScopes::judge() {
  host_.scopes()->for_each([&](const ScopeRecord& scope) {
    if (scope.is_of_file() && scope.is_lasting() && !name_counts_.contains(scope.id))
      nameless_.push_back(scope.id);
  });
}

bool FileScopes::is_manifest(const Attributes& put) const {
  if (put.scope == kNoScope || put.name.empty() || host_.scopes() == nullptr) return false;
  const ScopeRecord* const scope = host_.scopes()->find(put.scope);
  return scope != nullptr && scope->is_of_file();
}

FileScopes::Entry& FileScopes::add(Record record) {
  const Key key{object_id_from_name(record.name), record.scope};
  const auto [place, is_new] = entries_.try_emplace(key, Entry{std::move(record)});
  if (is_new) name_counts_[key.second]++;
  due_.insert(key);
  return place->second;
}

void FileScopes::store(Entry& entry) {
  entry.change = decisions_.put<Record>(DecisionTable::kFileNames,
                                        key_of_name(entry.name, entry.scope), entry);
}

// ---- writes -------------------------------------------------------------------------------------

// The name is stored first, so that no lasting scope is without one.
uint64_t FileScopes::prepare_put(const Attributes& put) {
  const bool is_new = !entries_.contains({object_id_from_name(put.name), put.scope});
  Entry& entry = add({put.name, put.scope});
  entry.is_claimed = entry.is_claimed || is_new;
  if (std::exchange(entry.is_leaving, false) || is_new) store(entry);
  return entry.change = std::max(entry.change, host_.scopes()->set_lasting(put.scope, true));
}

uint64_t FileScopes::prepare_delete(const ObjectId& id) {
  uint64_t change = 0;
  for (auto each = entries_.lower_bound({id, 0}); each != entries_.end() && each->first.first == id;
       ++each) {
    Entry& entry = each->second;
    if (!std::exchange(entry.is_leaving, true)) store(entry);
    change = std::max(change, entry.change);
    due_.insert(each->first);
  }
  return change;
}

void FileScopes::note_manifest(const Attributes& put) {
  if (const auto known = entries_.find({object_id_from_name(put.name), put.scope});
      known != entries_.end()) {
    known->second.was_shown = true;
    return;
  }
  Entry& entry = add({.name = put.name, .scope = put.scope, .is_learned = true});
  entry.was_shown = true;
  store(entry);
}

void FileScopes::note_change(const ObjectId& id) {
  for (auto each = entries_.lower_bound({id, 0}); each != entries_.end() && each->first.first == id;
       ++each)
    due_.insert(each->first);
}

// ---- names end ----------------------------------------------------------------------------------

void FileScopes::step(uint64_t now_ns) {
  constexpr uint64_t kPauseNs = 500'000'000;
  if (!stuck_.empty() && now_ns >= review_ns_) {
    review_ns_ = now_ns + kPauseNs;
    due_.merge(std::exchange(stuck_, {}));
  }
  if (due_.empty()) return;
  for (const Key& key : std::exchange(due_, {})) {
    const auto place = entries_.find(key);
    if (place != entries_.end() && !review(place)) due_.insert(key);
  }
}

// False: an open write decides what becomes of the name.
bool FileScopes::review(Entries::iterator place) {
  const auto [id, scope] = place->first;
  Entry& entry = place->second;
  if (host_.is_writing(id, scope)) return false;
  const std::optional<ListedObject> put = host_.find(id);
  const bool is_shown = put && !put->is_gone();
  const bool is_own = put && put->attributes->scope == scope;
  const bool is_replaced = is_shown && !is_own;
  entry.was_shown = entry.was_shown || (is_shown && is_own);
  if (!is_replaced && host_.is_writing(id, kNoScope)) return false;
  if (is_own && std::exchange(entry.is_leaving, false)) store(entry);

  const bool is_aborted = entry.is_claimed && !entry.was_shown && !host_.may_hide(id);
  const bool is_over = is_replaced || (!is_own && (entry.is_leaving || is_aborted));
  const bool may_have_others =
      entry.is_learned && name_counts_.at(scope) == 1 && host_.may_hide(id);
  if (host_.scopes()->find(scope) == nullptr || (is_over && !may_have_others)) {
    drop(place);
    return true;
  }
  set_lost(entry, !put && !is_over);
  if (!is_own) stuck_.insert(place->first);
  return true;
}

// The writer of a manifest that has never appeared may claim its name again, so that scope only
// stops being lasting.
void FileScopes::drop(Entries::iterator place) {
  Entry& entry = place->second;
  ScopeCoordinator& scopes = *host_.scopes();
  if (--name_counts_.at(entry.scope) == 0) {
    name_counts_.erase(entry.scope);
    if (entry.was_shown || (entry.is_leaving && !entry.is_claimed)) {
      scopes.end(entry.scope);
    } else {
      scopes.set_lasting(entry.scope, false);
    }
  }
  set_lost(entry, false);
  decisions_.erase(DecisionTable::kFileNames, key_of_name(entry.name, entry.scope));
  entries_.erase(place);
}

void FileScopes::set_lost(Entry& entry, bool is_lost) {
  if (is_lost == static_cast<bool>(entry.lost_name)) return;
  lost_names_.erase(std::exchange(entry.lost_name, {}));
  if (is_lost)
    entry.lost_name = AttributesRef(Attributes{.scope = entry.scope, .name = entry.name});
  lost_names_.insert(entry.lost_name);
}

std::optional<ListedObject> FileScopes::find_lost(const ObjectId& id) const {
  for (auto each = entries_.lower_bound({id, 0}); each != entries_.end() && each->first.first == id;
       ++each) {
    const Entry& entry = each->second;
    if (!entry.lost_name || (entry.is_leaving && !host_.is_writing(id, kNoScope))) continue;
    return ListedObject{
        .id = id, .state = ListedState::kLost, .copies = 0, .attributes = entry.lost_name};
  }
  return std::nullopt;
}

// A node that is away may have the name of such a scope.
void FileScopes::describe(Health& health) const {
  if (nameless_.empty() || host_.may_hide({})) return;
  for (const ScopeId id : nameless_) {
    const ScopeRecord* const scope = host_.scopes()->find(id);
    if (scope == nullptr || name_counts_.contains(id)) continue;
    health.nameless_scopes.push_back(scope->name);
    if (health.nameless_scopes.size() == Health::kGapsMax) return;
  }
}

}  // namespace obj::directory
