// SPDX-License-Identifier: Apache-2.0
#include "node/scope/lone_folders.hh"

#include <algorithm>

#include "base/fields.hh"
#include "base/files.hh"
#include "node/write/writes.hh"

namespace obj {

using directory::Forgot;

LoneFolders::LoneFolders(NodeParts& parts, directory::Decisions& decisions,
                         directory::ScopeCoordinator& scopes, Timer& timer, Start start)
    : parts_(parts),
      decisions_(decisions),
      scopes_(scopes),
      timer_(timer),
      folders_(*this, decisions, parts.store.clock()) {
  folders_.on_epoch();
  load(start);
  parts_.store.listeners().add(static_cast<StoreListener&>(*this));
  for (uint32_t slot = 0; slot < parts_.store.table().first_unused(); slot++) {
    if (const auto object = parts_.store.look_at_slot(slot); object && object->sealed)
      on_added(object->placement);
  }
  if (parts_.storage != nullptr) {
    parts_.storage->add_record_listener(*this);
    parts_.storage->spilled().for_each([this](const SpilledObject& each) { on_added(each.copy); });
  }
  while (!folders_.counts().is_judged()) folders_.step();
  timer_.wake();
}

LoneFolders::~LoneFolders() { parts_.store.listeners().remove(static_cast<StoreListener&>(*this)); }

// ---- the journal --------------------------------------------------------------------------------

void LoneFolders::load(Start start) {
  if (parts_.journal == nullptr) return;
  const auto entries = parts_.journal->load(JournalTable::kAlone);
  for (const JournalEntry& entry : entries)
    record_ = decode_record<Record>(entry.value).value_or(Record());
  const bool has_crashed = record_.is_running && !start.has_memory;
  if (has_crashed) record_.forgot = std::max(record_.forgot, Forgot::kMemory);
  if (start.lacks_storage) record_.forgot = Forgot::kStorage;
  const bool has_lost_counts = entries.empty() && start.lacks_storage;
  if (std::exchange(record_.former_gap, 0) != 0 || has_lost_counts) {
    folders_.counts().add_former("", kSelf, true);
    decisions_.commit();
  }
  record_.is_running = true;
  save();
}

void LoneFolders::save() const {
  if (parts_.journal != nullptr)
    parts_.journal->put(JournalTable::kAlone, {}, encode_record(record_).bytes());
}

void LoneFolders::step() {
  folders_.step();
  if (record_.forgot != Forgot::kNothing && !folders_.counts().has_doubts()) {
    decisions_.commit();  // the gaps come first in the journal
    record_.forgot = Forgot::kNothing;
    save();
  }
  if (awaited_change_ != 0 && decisions_.is_stored_or_failing(awaited_change_)) {
    awaited_change_ = 0;
    parts_.writes->look_again();
  }
}

// A folder with TTLs has no count that could show what a stop has lost.
void LoneFolders::stop(bool has_lost) {
  folders_.settle_all();
  decisions_.commit();
  record_.is_running = has_lost;
  save();
}

void LoneFolders::forget_gaps() {
  folders_.counts().end_all_gaps();
  timer_.wake();
}

directory::Health LoneFolders::health() {
  directory::Health health;
  folders_.describe(health);
  return health;
}

// ---- writes -------------------------------------------------------------------------------------

std::optional<Write::Verdict> LoneFolders::judge(const Write::Claim& claim) {
  using Verdict = Write::Verdict;
  if (std::optional<Verdict> verdict = rules_.judge(claim)) return verdict;
  const std::optional<directory::ObjectShape> held = parts_.held_put(claim.id);
  const Version version = held ? held->version : 0;
  const bool is_gap = claim.is_delete() && folders_.counts().is_gap(claim.id);
  if (claim.needs_free_name() && held) return Verdict{.kind = Verdict::Kind::kExists};
  if (claim.condition.value_or(version) != version && !is_gap && !parts_.is_withheld(claim.id))
    return Verdict{.kind = Verdict::Kind::kMismatch, .version = version};
  if (decisions_.is_failing() && folders_.files().is_manifest(*claim.attributes))
    return Verdict{.kind = Verdict::Kind::kNotStored};

  const AttributesRef old = held ? held->attributes : AttributesRef();
  const uint64_t change = folders_.prepare(kSelf, claim, old);
  if (decisions_.has_changes() || !folders_.files().is_empty()) timer_.wake();
  if (!decisions_.is_stored_or_failing(change)) {
    awaited_change_ = awaited_change_ != 0 ? std::min(awaited_change_, change) : change;
    return Verdict{.kind = Verdict::Kind::kStoring};
  }
  rules_.on_passed(claim, old);
  return std::nullopt;
}

bool LoneFolders::is_writing(const ObjectId& id, ScopeId scope) {
  return parts_.writes->is_open(id, scope);
}

uint64_t LoneFolders::oldest_open_write() { return parts_.writes->oldest_began_ns(); }

// ---- names come and go --------------------------------------------------------------------------

// `copy` is a Placement or a SpillCopy.
template <class Copy>
bool LoneFolders::follows(const Copy& copy) {
  if (!copy.attributes) return false;
  const std::string& name = copy.attributes->name;
  if (name.empty() || name.contains('/')) return !name.empty();
  const bool is_suspect = may_be_manifest(copy.data_bytes, copy.attributes);
  has_top_names_ = has_top_names_ || is_suspect;
  return is_suspect || (has_top_names_ && folders_.names().contains(name));
}

template <class Copy>
void LoneFolders::on_added(const Copy& copy) {
  if (!follows(copy)) return;
  folders_.on_put({copy.data_bytes, 0, 0, copy.version, copy.attributes}, kSelf);
  if (decisions_.has_changes()) timer_.wake();
}

template <class Copy>
void LoneFolders::on_removed(const Copy& copy, bool is_accident) {
  if (!follows(copy)) return;
  folders_.on_doubt(copy.attributes, is_accident);
  timer_.wake();
}

void LoneFolders::on_sealed(const Placement& placement) { on_added(placement); }

void LoneFolders::on_gone(const Placement& placement, Departure /*why*/) {
  on_removed(placement, false);
}

void LoneFolders::on_recorded(const SpilledObject& object) {
  if (!object.in_memory) on_added(object.copy);
}

void LoneFolders::on_forgotten(const SpilledObject& object) {
  if (!object.in_memory) on_removed(object.copy, !parts_.tombstones->is_deleting());
}

std::optional<ListedObject> LoneFolders::find(const ObjectId& id) { return parts_.find_listed(id); }

}  // namespace obj
