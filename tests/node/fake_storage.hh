// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_storage.hh -- storage that reads nothing by itself: what was asked for comes back
// when the test says so.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/storage/cold_storage.hh"

namespace obj {

class FakeColdStorage : public ColdStorage {
 public:
  // A record of an object that is not in memory.
  void add(const ObjectId& id, uint64_t data_bytes) {
    SpilledObject& object = objects[id];
    object.copy.id = id;
    object.copy.data_bytes = data_bytes;
  }

  const SpilledObject* find(const ObjectId& id) const override {
    const auto found = objects.find(id);
    return found == objects.end() ? nullptr : &found->second;
  }
  void restore(const ObjectId& id, uint64_t deadline_ns, uint64_t) override {
    restored[id] = deadline_ns;
  }
  void remove(const ObjectId& id) override { objects.erase(id); }
  void sync_removals(const DoneCallback& done) override { syncs.push_back(done); }

  bool is_unresponsive(const ObjectId& id) const override { return id == unresponsive; }

  // Nothing of these happens here.
  void restore_shared(const SpillCopy&, const SharedPlace&, uint64_t, uint64_t) override {}
  bool reaches(const SharedPlace&) const override { return false; }
  std::string url(const SharedPlace&) const override { return {}; }
  std::string url(const ObjectId&) const override { return {}; }
  std::optional<SharedPlace> shared_place(const SpilledObject&) const override { return {}; }
  void drop_record(const ObjectId& id) override { remove(id); }
  uint64_t room_bytes() const override { return 0; }
  void remove_left(const LeftRecord&) override {}
  void look_for_left() override {}
  bool are_all_open() const override { return true; }
  const SpilledObjects& spilled() const override { return none_; }
  uint64_t evict_cold_cache(uint64_t) override { return 0; }
  const SpilledObjects& withheld() const override { return none_; }
  void withhold(const ObjectId&) override {}
  void withhold_all() override {}
  void release_withheld(const ObjectId&) override {}
  void remove_withheld(const ObjectId&) override {}
  void set_screen(std::function<Screening(const SpillCopy&)>) override {}
  std::vector<ExtraRecord> extras(const ObjectId&) const override { return {}; }
  void offer_extra(const directory::PutName&) override {}
  void remove_extra(const directory::PutName&) override {}
  void write_staged(const Placement&, const DoneCallback&) override {}
  void cancel_staged(ObjectRef) override {}
  void spill(const ObjectId&, const DoneCallback&) override {}
  std::string why_hopeless(uint64_t) const override { return {}; }
  std::string why_no_room() const override { return {}; }
  void add_record_listener(RecordListener&) override {}
  void remove_record_listener(RecordListener&) override {}
  void read_range(RangeRead) override {}
  bool is_answering(const SpilledObject&) const override { return true; }
  void on_damage_found(const SpillCopy&) override {}
  void set_recovery(RecordRecovery*) override {}
  std::vector<ObjectId> list_cold() const override { return {}; }
  std::vector<ObjectId> list_shared() const override { return {}; }

  std::optional<ObjectId> unresponsive;
  std::map<ObjectId, SpilledObject> objects;
  std::map<ObjectId, uint64_t> restored;  // and until when it is wanted
  std::vector<DoneCallback> syncs;        // for the test to call

 private:
  SpilledObjects none_;
};

}  // namespace obj
