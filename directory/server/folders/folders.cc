// SPDX-License-Identifier: Apache-2.0
#include "directory/server/folders/folders.hh"

#include <algorithm>
#include <vector>

#include "base/files.hh"

namespace obj::directory {
namespace {

// Whether two puts of one name count in the same way.
bool count_alike(const Attributes& one, const Attributes& other) {
  return one.retention == other.retention && one.scope == other.scope &&
         (one.ttl_ms == 0) == (other.ttl_ms == 0);
}

}  // namespace

std::map<NodeId, uint64_t> Folders::on_epoch() {
  walk_from_.clear();
  gap_change_ = 0;
  files_.on_epoch();
  return counts_.on_epoch();
}

AttributesRef Folders::handed_on(const AttributesRef& put) const {
  return files_.is_manifest(*put) ? without_scope(put) : put;
}

// ---- names come and go --------------------------------------------------------------------------

void Folders::on_put(const ObjectShape& put, NodeId holder) {
  const std::string& name = put.attributes->name;
  if (is_mark(name)) marks_[name] = put.version;
  if (!files_.is_empty()) files_.note_change(object_id_from_name(name));
  const bool is_manifest =
      put.data_bytes == kManifestBytes && is_counted(name) && files_.is_manifest(*put.attributes);
  if (is_manifest) files_.note_manifest(*put.attributes);
  const AttributesRef& own = is_manifest ? handed_on(put.attributes) : put.attributes;
  set(own, put.version);
  if (holder != kNoNode) counts_.note_holder(*own, holder);
}

void Folders::set(const AttributesRef& put, Version version) {
  const AttributesRef old = names_.insert_unless_known(put);
  if (old && count_alike(*old, *put)) return;
  if (old) {
    names_.erase(old);
    names_.insert(put);
  }
  if (!is_counted(put->name)) return;
  if (old) counts_.remove(*old, false);
  counts_.add(*put, old ? VersionClock::kObservedMax : version);
}

void Folders::on_doubt(const AttributesRef& put, bool is_accident) {
  if (put->name.empty()) return;
  // The end of the same copy is also reported as a plain removal, which must not come first.
  is_accident ? doubts_.emplace_front(put, true) : doubts_.emplace_back(put, false);
  if (!is_mark(put->name)) return;
  ended_marks_.emplace_back(clock_.stamp(), parent_of(put->name));
  if (ended_marks_.size() <= kEndedMarksMax) return;
  remembers_from_ = ended_marks_.front().first;
  ended_marks_.pop_front();
}

void Folders::resolve(const AttributesRef& put, bool is_accident) {
  const std::string& name = put->name;
  const ObjectId id = object_id_from_name(name);
  files_.note_change(id);
  if (const auto now = host_.find(id); now && now->attributes->name == name)
    return on_put({now->data_bytes, 0, 0, now->version, now->attributes}, kNoNode);
  // It may have taken that look for the host to notice the accident.
  if (!doubts_.empty() && doubts_.front().second && doubts_.front().first->name == name)
    is_accident = true;
  const AttributesRef gone = names_.erase(put);
  if (gone && is_counted(name)) counts_.remove(*gone, is_accident);
  if (is_mark(name) && marks_.erase(name) > 0) counts_.settle(parent_of(name));
}

void Folders::step() {
  for (uint32_t visits = 0; visits < kVisitsMax && !doubts_.empty(); visits++) {
    const auto [put, is_accident] = std::move(doubts_.front());
    doubts_.pop_front();
    resolve(put, is_accident);
  }
  if (!counts_.is_judged() && host_.has_all_names()) walk();
  if (!counts_.is_judged()) return;
  files_.step(clock_.now_ns());
  if (doubts_.empty()) counts_.step();
}

uint64_t Folders::next_deadline_ns() const {
  if (!doubts_.empty() || (!counts_.is_judged() && host_.has_all_names())) return 0;
  return counts_.next_deadline_ns();
}

// Counts the names that came before the records of this epoch could tell where they belong.
void Folders::walk() {
  std::vector<AttributesRef> slice;
  names_.visit_from(walk_from_, [&](const AttributesRef& put) {
    slice.push_back(put);
    return slice.size() < kVisitsMax;
  });
  for (AttributesRef& put : slice) {
    if (files_.is_manifest(*put)) {
      files_.note_manifest(*put);
      names_.erase(put);
      names_.insert(put = handed_on(put));
    }
    counts_.add(*put, 0);
    walk_from_ = put->name + '\0';
  }
  if (slice.size() == kVisitsMax || !doubts_.empty()) return;
  remembers_from_ = clock_.stamp();
  files_.judge();
  counts_.judge();
}

// ---- writes -------------------------------------------------------------------------------------

// Only deletes and the puts of files wait. If another put outruns its record, the folder has more
// names than its count, which is no gap.
uint64_t Folders::prepare(NodeId writer, const writes::Claim& claim, const AttributesRef& old) {
  if (files_.is_manifest(*old)) files_.note_manifest(*old);
  const AttributesRef before = old->name.empty() ? AttributesRef() : handed_on(old);
  if (claim.is_delete()) {
    if (counts_.is_gap(claim.id)) gap_change_ = counts_.end_gap(claim.id);
    return std::max(files_.prepare_delete(claim.id), counts_.prepare(*before, kNoNode, true));
  }
  const AttributesRef after = handed_on(claim.attributes);
  const bool stays = before->name == after->name && count_alike(*before, *after);
  const uint64_t added = counts_.prepare(*after, writer, !stays);
  uint64_t change = claim.is_file ? added : 0;
  if (!stays) change = std::max(change, counts_.prepare(*before, kNoNode, true));
  if (after->scope != claim.attributes->scope)
    change = std::max(change, files_.prepare_put(*claim.attributes));
  return change;
}

// ---- queries ------------------------------------------------------------------------------------

std::optional<ListedObject> Folders::find_lost(const ObjectId& id) const {
  if (lost_names_.size() == 0) return std::nullopt;
  std::optional<ListedObject> gap = counts_.find_gap(id);
  return gap ? gap : files_.find_lost(id);
}

std::optional<ListedObject> Folders::first_below(std::string_view prefix, std::string_view from) {
  std::optional<ListedObject> found;
  names_.visit_from(std::max(prefix, from), [&](const AttributesRef& put) {
    if (put->name.starts_with(prefix)) found = host_.find(object_id_from_name(put->name));
    return put->name.starts_with(prefix) && !found;
  });
  return found;
}

bool Folders::has_mark_ended(std::string_view prefix, bool and_below, Version since) const {
  if (since <= remembers_from_) return true;
  for (auto each = ended_marks_.rbegin(); each != ended_marks_.rend() && each->first > since;
       ++each) {
    const std::string& folder = each->second;
    if (prefix.starts_with(folder) || (and_below && folder.starts_with(prefix))) return true;
  }
  return false;
}

void Folders::describe(Health& health) {
  if (!counts_.is_judged()) return;
  counts_.describe(health);
  files_.describe(health);
  health.has_intents = first_below(".objd-intents/").has_value();
}

}  // namespace obj::directory
