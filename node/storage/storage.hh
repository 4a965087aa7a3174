// SPDX-License-Identifier: Apache-2.0
// node/storage/storage.hh -- the node's storage: what is in it, what goes there, what comes back.
//
// Joins the Spiller and the Restorer to the store, to the tier and to those who ask. No I/O and no
// clock of its own. See docs/internals/spill.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "node/base/daemon_pins.hh"
#include "node/scope/ended_scopes.hh"
#include "node/storage/cold_storage.hh"
#include "node/storage/extra_records.hh"
#include "node/storage/range_reader.hh"
#include "node/storage/removal_sync.hh"
#include "node/storage/restorer.hh"
#include "node/storage/scrubber.hh"
#include "node/storage/spilled_objects.hh"
#include "node/storage/spiller.hh"
#include "spill/spill_tier.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"
#include "store/shared/slot.hh"
#include "store/store_listener.hh"

namespace obj {

struct StorageOptions {
  SpillerOptions spiller;
  RestorerOptions restorer;
  // How long a create waits for storage that fails, before it fails too. Longer than
  // spiller.retry_ns, so that storage that works again is found to.
  uint64_t grace_ns = 2'000'000'000;
  // How long sync_removals() waits for storage.
  uint64_t removal_timeout_ns = 5'000'000'000;
  ScrubOptions scrub{};
  // A configured bucket is not part of the tier, and a later start may find its records.
  bool lacks_a_store = false;
};

// All must outlive it. `pins` are those that Readers shows as kSpillSession's.
struct StorageParts {
  ObjectStore& store;
  Admission& admission;
  DaemonPins& pins;
  std::span<std::byte> arena;
  TimerQueue& timers;
  Workers& workers;
  RestoreListener& listener;
  // The put that a primary in memory stems from, as other nodes know it.
  std::function<uint32_t(const Placement&)> origin_of;
  const FallbackFile* fallback = nullptr;  // null: there is none
  EndedScopes* scopes = nullptr;           // null: there are none
};

// Threads: the reactor thread.
class Storage : public ColdStorage, public SpillCompletions, private ChangeListener {
 public:
  Storage(const StorageParts& parts, SpillTier& tier, const StorageOptions& options);
  ~Storage() override;

  // A record that was there when the node started. Of several of one id, the first counts: tiers
  // name the newest first. Those of older puts become extra records. Before the first step().
  void found(const FoundRecord& record);

  // The store has taken over objects that found() has records of. A record of another put than
  // memory has is removed, unless it is about to be withheld. Before the first step().
  void pair_with_memory(bool will_withhold);

  // Decides and acts. Call it in each iteration: whatever allocates may have given it work.
  void step(uint64_t now_ns);
  // Call it before the loop sleeps.
  void set_alarm();

  // Called before each record that turns up later is screened. It may remove objects.
  void set_before_found(std::function<void()> before_found) {
    before_found_ = std::move(before_found);
  }

  // Begins to write all that could be lost. How many.
  size_t drain(Unsafe which = Unsafe::kAll) { return spiller_.request_all(which); }
  // While they are written, and step() is called no more.
  void go_on_draining(uint64_t now_ns) { spiller_.copy_from_file(now_ns); }
  // Primaries that are not in storage.
  size_t count_unsafe(Unsafe which = Unsafe::kAll) const { return spiller_.count_unsafe(which); }

  // ColdStorage.
  const SpilledObject* find(const ObjectId& id) const override { return spilled_.find(id); }
  const SpilledObjects& spilled() const override { return spilled_; }
  uint64_t evict_cold_cache(uint64_t count_max) override;
  void read_range(RangeRead read) override {
    spilled_.touch(read.copy.id);
    ranges_.read(std::move(read));
  }
  bool has_block_sums(const SpilledObject& object) const override {
    const SpillCopy& copy = object.copy;
    return tier_.has_block_sums(object.place, transfer_bytes(copy.data_bytes, copy.metadata_bytes));
  }
  bool is_answering(const SpilledObject& object) const override {
    return tier_.is_answering(object.place);
  }
  SpillPlace local_place(const SharedPlace& place) const override {
    return tier_.place(place).value();
  }
  void on_damage_found(const SpillCopy& copy) override;
  bool is_unresponsive(const ObjectId& id) const override {
    const SpilledObject* const object = spilled_.find(id);
    return object != nullptr && !tier_.is_answering(object->place);
  }
  void restore(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns) override;
  void restore_shared(const SpillCopy& copy, const SharedPlace& place, uint64_t deadline_ns,
                      uint64_t now_ns) override;
  bool reaches(const SharedPlace& place) const override { return tier_.place(place).has_value(); }
  std::string url(const SharedPlace& place) const override;
  std::string url(const ObjectId& id) const override;
  std::optional<SharedPlace> shared_place(const SpilledObject& object) const override {
    return tier_.shared_place(object.place);
  }
  void remove(const ObjectId& id) override;
  void sync_removals(const DoneCallback& done) override { removal_sync_.request(done); }
  void drop_record(const ObjectId& id) override;
  uint64_t room_bytes() const override { return spiller_.is_failing() ? 0 : tier_.room_bytes(); }
  bool are_all_open() const override { return !lacks_a_store_ && tier_.are_all_open(); }
  const SpilledObjects& withheld() const override { return withheld_; }
  void withhold(const ObjectId& id) override;
  void withhold_all() override;
  void release_withheld(const ObjectId& id) override;
  void remove_withheld(const ObjectId& id) override;
  void set_screen(std::function<Screening(const SpillCopy&)> screen) override {
    screen_ = std::move(screen);
  }
  std::vector<ExtraRecord> extras(const ObjectId& id) const override { return extras_.of(id); }
  void offer_extra(const directory::PutName& put) override {
    if (const auto record = extras_.take(put)) on_found(*record);
  }
  void remove_extra(const directory::PutName& put) override {
    if (const auto record = extras_.take(put)) tier_.remove(record->place);
  }
  void write_staged(const Placement& staged, const DoneCallback& done) override {
    spiller_.write_staged(staged, done);
  }
  void cancel_staged(ObjectRef ref) override { spiller_.on_removed(ref); }
  void remove_left(const LeftRecord& record) override { tier_.remove_left(record); }
  void look_for_left() override { tier_.look_for_left(); }
  bool is_looking_for_left() const override { return tier_.is_looking_for_left(); }
  void spill(const ObjectId& id, const DoneCallback& done) override { spiller_.request(id, done); }
  std::string why_hopeless(uint64_t now_ns) const override;
  std::string why_no_room() const override { return spiller_.why_no_room(); }
  void add_record_listener(RecordListener& listener) override { watchers_.push_back(&listener); }
  void remove_record_listener(RecordListener& listener) override {
    std::erase(watchers_, &listener);
  }
  void set_diversion(const std::function<bool(const Placement&)>& diverts) override {
    spiller_.set_diversion(diverts);
  }
  void set_recovery(RecordRecovery* recovery) override { recovery_ = recovery; }
  std::vector<ObjectId> list_cold() const override;
  std::vector<ObjectId> list_shared() const override;

  // SpillCompletions.
  void on_written(SpillCookie cookie, const Result<SpillPlace>& place) override;
  void on_delayed(SpillCookie cookie) override { spiller_.on_delayed(cookie); }
  bool is_wanted(SpillCookie cookie) const override { return spiller_.is_wanted(cookie); }
  void on_restored(SpillCookie cookie, const Result<void>& result) override;
  void on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) override;
  void on_store_lost(uint16_t store) override;
  void on_found(const FoundRecord& record) override;
  void on_left_removed(const LeftRecord& record) override {
    for (RecordListener* const watcher : watchers_) watcher->on_left_removed(record);
  }
  void on_left_found(const std::vector<LeftRecord>& records) override {
    for (RecordListener* const watcher : watchers_) watcher->on_left_found(records);
  }

  // The bytes of an object in memory are lost. True: there is a record of it, which is all there is
  // of it from now on; the object must be removed from the store at once.
  bool outlives(const Placement& placement);

  // For people, and for whoever waits for the end.
  const Spiller& spiller() const { return spiller_; }
  const Restorer& restorer() const { return restorer_; }
  // The records of cache objects that made room for others.
  const Holding& evicted() const { return evicted_; }
  size_t in_flight() const {
    return spiller_.writes_in_flight() + restorer_.reads_in_flight() + ranges_.in_flight();
  }

 private:
  // ChangeListener.
  void on_gone(const Placement& placement, Departure why) override;
  void on_withheld_removed(ObjectRef ref) override { spiller_.on_removed(ref); }
  void on_relocated(const Placement& from, const Placement& to) override;

  void remove_superseded(const FoundRecord& record);
  void add_found(const FoundRecord& record, SpilledObjects& to);
  void add_withheld(const FoundRecord& record);
  void serve_found(const FoundRecord& record);
  void forget(const ObjectId& id);
  void erase_withheld(const ObjectId& id);
  void uncover(const ObjectId& id);
  void remove_older(const ObjectId& id);
  uint64_t evict_cache(const SpillCopy& waiting, uint64_t bytes);
  void evict_record(const SpilledObject& record);
  void on_range_failed(const SpillCopy& copy, const Error& error);
  void tell_failure(const ObjectId& id, const SpillPlace& place, const Error& error);
  bool ask_elsewhere(const ObjectId& id, const Error& error, const std::string& why);
  void leave_to_others(const ObjectId& id);

  ObjectStore& store_;
  Admission& admission_;
  SpillTier& tier_;
  RestoreListener& listener_;
  EndedScopes* const scopes_;
  std::vector<RecordListener*> watchers_;
  RecordRecovery* recovery_ = nullptr;
  const uint64_t grace_ns_;
  const bool lacks_a_store_;
  ObjectId front_id_{};                   // the create that waits
  uint64_t front_since_ns_ = kForeverNs;  // kForeverNs: none does
  uint64_t now_ns_ = 0;                   // of the last step()
  SpilledObjects spilled_;
  SpilledObjects withheld_;
  ExtraRecords extras_;
  bool has_stepped_ = false;
  std::function<Screening(const SpillCopy&)> screen_;  // may be empty
  std::function<void()> before_found_;                 // the same
  // Whose records could not be read, while it is found out who else has them.
  std::unordered_set<ObjectId, SeededIdHash> unreadable_{16, SeededIdHash::random()};
  std::string logged_failure_;  // of a restore, the last one
  Holding evicted_;
  Spiller spiller_;
  Restorer restorer_;
  RangeReader ranges_;
  Scrubber scrubber_;
  RemovalSync removal_sync_;
  Timer alarm_;
};

}  // namespace obj
