// SPDX-License-Identifier: Apache-2.0
#include "node/base/local_puts.hh"

namespace obj {
namespace {

LocalPut in_storage(const SpillCopy& copy, LocalPut::Hidden hidden) {
  return {copy.version, copy.origin, LocalPut::Place::kStorage, hidden, true, copy.attributes};
}

}  // namespace

LocalPut LocalPuts::in_memory(const Placement& placement, LocalPut::Hidden hidden) const {
  return {placement.version,
          origin_of(placement),
          LocalPut::Place::kMemory,
          hidden,
          placement.role == CopyRole::kPrimary,
          placement.attributes};
}

std::optional<LocalPut> LocalPuts::indexed(const ObjectId& id) const {
  const auto object = store_.look_up(id);
  if (!object) return std::nullopt;
  return in_memory(object->placement,
                   object->sealed ? LocalPut::Hidden::kNo : LocalPut::Hidden::kFilling);
}

std::vector<LocalPut> LocalPuts::list(const ObjectId& id) const {
  using enum LocalPut::Hidden;
  std::vector<LocalPut> puts;
  for (const Placement& each : staged_.of(id)) puts.push_back(in_memory(each, kStaged));
  if (storage_ != nullptr) {
    for (const ExtraRecord& each : storage_->extras(id)) {
      puts.push_back(in_storage(each.record.copy, each.is_staged ? kStaged : kSuperseded));
    }
    if (const auto* const record = storage_->withheld().find(id)) {
      puts.push_back(in_storage(record->copy, kWithheld));
    }
  }
  if (const auto held = store_.withheld().find(id)) puts.push_back(in_memory(*held, kWithheld));
  if (const auto object = indexed(id)) puts.push_back(*object);
  if (const auto* const record = storage_ != nullptr ? storage_->find(id) : nullptr) {
    puts.push_back(in_storage(record->copy, kNo));
  }
  return puts;
}

std::optional<LocalPut> LocalPuts::current(const ObjectId& id) const {
  const SpilledObject* const record = storage_ != nullptr ? storage_->find(id) : nullptr;
  return record != nullptr ? in_storage(record->copy, LocalPut::Hidden::kNo) : indexed(id);
}

std::optional<LocalPut> LocalPuts::withheld(const ObjectId& id, Version version) const {
  std::optional<LocalPut> found;
  if (withheld_count() == 0) return found;
  for (const LocalPut& each : list(id)) {
    if (each.hidden != LocalPut::Hidden::kWithheld || (version != 0 && each.version != version))
      continue;
    if (!found || each.version >= found->version) found = each;
  }
  return found;
}

std::vector<directory::PutName> LocalPuts::all_withheld() const {
  std::vector<directory::PutName> puts;
  for (const Placement& each : store_.withheld().list(SIZE_MAX))
    puts.push_back({each.id, each.version});
  if (storage_ == nullptr) return puts;
  storage_->withheld().for_each(
      [&](const SpilledObject& each) { puts.push_back({each.copy.id, each.copy.version}); });
  return puts;
}

}  // namespace obj
