// SPDX-License-Identifier: Apache-2.0
#include "node/write/staged_puts.hh"

#include <algorithm>
#include <string>
#include <utility>

#include "node/base/node_parts.hh"
#include "node/write/object_deleter.hh"
#include "node/get/get_service.hh"
#include "node/write/write_link.hh"
#include "node/write/writes.hh"

namespace obj {

Placement StagedPuts::add(ObjectRef ref, Version version, uint32_t origin) {
  Placement object = parts_.store.staged().complete(ref, version, origin);
  entries_.emplace(PutName{object.id, version}, Entry{object});
  return object;
}

const Placement* StagedPuts::find(const PutName& put) const {
  const auto found = entries_.find(put);
  return found == entries_.end() ? nullptr : &found->second.object;
}

std::vector<Placement> StagedPuts::of(const ObjectId& id) const {
  std::vector<Placement> objects;
  for (auto each = entries_.lower_bound({id, 0}); each != entries_.end() && each->first.id == id;
       ++each) {
    objects.push_back(each->second.object);
  }
  return objects;
}

std::vector<StagedPuts::PutName> StagedPuts::all() const {
  std::vector<PutName> puts;
  for (const auto& [put, entry] : entries_) puts.push_back(put);
  return puts;
}

// ---- records ------------------------------------------------------------------------------------

bool StagedPuts::has_record(const PutName& put) const {
  return std::ranges::any_of(parts_.storage->extras(put.id), [&](const ExtraRecord& each) {
    return each.record.copy.version == put.version;
  });
}

void StagedPuts::store(const PutName& put, DoneCallback done) {
  Entry& entry = entries_.at(put);
  if (has_record(put)) return done({}, "");
  entry.waiters.push_back(std::move(done));
  if (std::exchange(entry.is_writing, true)) return;
  parts_.storage->spiller().write_staged(
      entry.object,
      [this, put, ref = entry.object.ref](const Result<void>& result, const std::string& why) {
        const auto found = entries_.find(put);
        if (found == entries_.end() || found->second.object.ref != ref) return;
        found->second.is_writing = false;
        for (const DoneCallback& waiter : std::exchange(found->second.waiters, {}))
          waiter(result, why);
        parts_.writes->on_stored(put, result, why);
      });
}

// ---- ends ---------------------------------------------------------------------------------------

std::optional<Placement> StagedPuts::extract(const PutName& put) {
  const auto entry = entries_.extract(put);
  if (entry.empty()) return std::nullopt;
  if (entry.mapped().is_writing) parts_.storage->spiller().on_removed(entry.mapped().object.ref);
  return entry.mapped().object;
}

// No get runs between the removal and the seal, and a client that misses the object in the table
// asks. The reports of the two changes merge into one.
std::optional<Placement> StagedPuts::publish(const PutName& put) {
  if (!parts_.store.staged().can_link(put.id)) drop(put);
  const std::optional<Placement> staged = extract(put);
  if (!staged) return std::nullopt;
  parts_.deleter->make_way(put.id);
  parts_.store.staged().link(staged->ref);
  Placement object = parts_.store.seal(staged->ref, kStagedSession).value();
  if (object.role == CopyRole::kSecondary) object = parts_.store.promote(object.ref).value();
  if (object.attributes.is_durable() && parts_.storage != nullptr) parts_.storage->offer_extra(put);
  parts_.gets->on_sealed(object);
  return object;
}

void StagedPuts::take_back(const PutName& put) {
  if (const auto staged = extract(put)) remove_record(*staged);
}

void StagedPuts::remove_record(const Placement& staged) {
  if (!staged.attributes.is_durable() || parts_.storage == nullptr) return;
  parts_.storage->remove_extra({staged.id, staged.version});
  parts_.tombstones->note_removal(staged.id);
}

void StagedPuts::drop(const PutName& put) {
  const std::optional<Placement> staged = extract(put);
  if (!staged) return;
  remove_record(*staged);
  parts_.store.staged().drop(staged->ref);
  parts_.admission.wake();
  if (parts_.cluster != nullptr) parts_.cluster->write_link.holdership().on_dropped(put);
  parts_.writes->on_dropped(put);
}

}  // namespace obj
