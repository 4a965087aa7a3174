// SPDX-License-Identifier: Apache-2.0
#include "node/base/spilled_objects.hh"

#include "base/check.hh"
#include "store/shared/slot.hh"

namespace obj {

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
  gone.is_used = false;
  index_.erase(hash_of_id, number);
  records_.release(number);
}

void SpilledObjects::came_to_memory(const ObjectId& id, ObjectRef ref) {
  SpilledObject& object = at(id);
  OBJ_CHECK(!object.in_memory);
  object.in_memory = true;
  object.ref = ref;
  totals_.only_objects--;
}

void SpilledObjects::left_memory(const ObjectId& id) {
  SpilledObject& object = at(id);
  OBJ_CHECK(object.in_memory);
  object.in_memory = false;
  totals_.only_objects++;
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
