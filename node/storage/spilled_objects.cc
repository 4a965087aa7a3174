// SPDX-License-Identifier: Apache-2.0
#include "node/storage/spilled_objects.hh"

#include "base/check.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

bool is_evictable(const SpilledObject& object) { return object.copy.attributes.is_cache(); }

}  // namespace

SpilledObjects::SpilledObjects() : seed_(hash(random_object_id(), 0)) {}

uint32_t SpilledObjects::number_of(uint64_t hash_of_id, const ObjectId& id) const {
  return index_.find(hash_of_id,
                     [&](uint32_t number) { return records_[number].object.copy.id == id; });
}

const SpilledObject* SpilledObjects::find(const ObjectId& id) const {
  const uint32_t number = number_of(hash(id, seed_), id);
  return number == 0 ? nullptr : &records_[number].object;
}

SpilledObject& SpilledObjects::at(const ObjectId& id) {
  const uint32_t number = number_of(hash(id, seed_), id);
  OBJ_CHECK(number != 0);
  return records_[number].object;
}

void SpilledObjects::add(const SpilledObject& object) {
  const uint64_t hash_of_id = hash(object.copy.id, seed_);
  OBJ_CHECK(number_of(hash_of_id, object.copy.id) == 0);
  const uint32_t number = records_.allocate();
  records_[number] = {object, true};
  index_.insert(hash_of_id, number);
  names_.insert(object.copy.attributes);
  link_cache(number, object.in_memory);  // a start adds the newest records first
  totals_.objects++;
  totals_.bytes += object.place.size;
  if (!object.in_memory) totals_.only_objects++;
  largest_bytes_ =
      std::max(largest_bytes_, transfer_bytes(object.copy.data_bytes, object.copy.metadata_bytes));
}

void SpilledObjects::erase(const ObjectId& id) {
  const uint64_t hash_of_id = hash(id, seed_);
  const uint32_t number = number_of(hash_of_id, id);
  OBJ_CHECK(number != 0);
  Record& gone = records_[number];
  totals_.objects--;
  totals_.bytes -= gone.object.place.size;
  if (!gone.object.in_memory) totals_.only_objects--;
  if (totals_.objects == 0) largest_bytes_ = 0;
  unlink_cache(number);
  gone.is_used = false;
  index_.erase(hash_of_id, number);
  names_.erase(gone.object.copy.attributes);
  records_.release(number);
}

void SpilledObjects::came_to_memory(const ObjectId& id, ObjectRef ref) {
  set_in_memory(id, true).ref = ref;
  totals_.only_objects--;
}

void SpilledObjects::left_memory(const ObjectId& id, uint64_t used_ns) {
  set_in_memory(id, false).used_ticks = SpilledObject::ticks_of(used_ns);
  totals_.only_objects++;
}

void SpilledObjects::touch(const ObjectId& id, uint64_t now_ns) {
  const uint32_t number = number_of(hash(id, seed_), id);
  if (number == 0) return;
  records_[number].object.used_ticks = SpilledObject::ticks_of(now_ns);
  unlink_cache(number);
  link_cache(number, true);
}

SpilledObject& SpilledObjects::set_in_memory(const ObjectId& id, bool in_memory) {
  const uint32_t number = number_of(hash(id, seed_), id);
  OBJ_CHECK(number != 0);
  SpilledObject& object = records_[number].object;
  OBJ_CHECK(object.in_memory != in_memory);
  unlink_cache(number);
  object.in_memory = in_memory;
  link_cache(number, true);
  return object;
}

void SpilledObjects::link_cache(uint32_t number, bool is_newest) {
  Record& record = records_[number];
  if (!is_evictable(record.object)) return;
  CacheList& list = cache_[record.object.in_memory ? 1 : 0];
  record.older = is_newest ? list.newest : 0;
  record.newer = is_newest ? 0 : list.oldest;
  (record.older != 0 ? records_[record.older].newer : list.oldest) = number;
  (record.newer != 0 ? records_[record.newer].older : list.newest) = number;
  list.bytes += record.object.place.size;
}

void SpilledObjects::unlink_cache(uint32_t number) {
  const Record& record = records_[number];
  if (!is_evictable(record.object)) return;
  CacheList& list = cache_[record.object.in_memory ? 1 : 0];
  (record.older != 0 ? records_[record.older].newer : list.oldest) = record.newer;
  (record.newer != 0 ? records_[record.newer].older : list.newest) = record.older;
  list.bytes -= record.object.place.size;
}

SpilledTotals SpilledObjects::recount() const {
  SpilledTotals totals;
  for_each([&](const SpilledObject& object) {
    totals.objects++;
    totals.bytes += object.place.size;
    if (!object.in_memory) totals.only_objects++;
  });
  return totals;
}

}  // namespace obj
