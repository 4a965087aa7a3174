// SPDX-License-Identifier: Apache-2.0
// node/storage/storage.hh -- the node's storage: what is in it, what goes there, what comes back.
//
// Joins the Spiller and the Restorer to the store, to the tier and to those who ask. No I/O and no
// clock of its own. See docs/internals/spill.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/done_callback.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "directory/tombstone.hh"
#include "node/base/daemon_pins.hh"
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

class Lifetimes;
struct NodeParts;

struct ExtraRecord {
  FoundRecord record;
  // Otherwise a start has found it behind a newer record, which may be a staged put's. It takes
  // that one's place if that is removed, and goes once that is served.
  bool is_staged = false;
};

// The records that stand beside the one of their id. Pure.
class ExtraRecords {
 public:
  // False: there is one of that put.
  bool add(const FoundRecord& record, bool is_staged) {
    const directory::PutName put{record.copy.id, record.copy.version};
    return records_.emplace(put, ExtraRecord{record, is_staged}).second;
  }
  std::optional<FoundRecord> take(const directory::PutName& put) {
    auto taken = records_.extract(put);
    return taken.empty() ? std::nullopt : std::optional(std::move(taken.mapped().record));
  }
  // The oldest first.
  [[nodiscard]] std::vector<ExtraRecord> of(const ObjectId& id) const {
    std::vector<ExtraRecord> found;
    for (auto each = records_.lower_bound({id, 0}); each != records_.end() && each->first.id == id;
         ++each) {
      found.push_back(each->second);
    }
    return found;
  }
  [[nodiscard]] std::vector<ObjectId> ids() const {
    std::vector<ObjectId> ids;
    for (const auto& [put, extra] : records_) ids.push_back(put.id);
    return ids;
  }

  // False: none was at `from`.
  bool on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) {
    for (auto each = records_.lower_bound({id, 0}); each != records_.end() && each->first.id == id;
         ++each) {
      if (each->second.record.place != from) continue;
      each->second.record.place = to;
      return true;
    }
    return false;
  }
  void on_store_lost(uint16_t store) {
    std::erase_if(records_,
                  [store](const auto& each) { return each.second.record.place.store == store; });
  }

 private:
  std::map<directory::PutName, ExtraRecord> records_;
};

// For so long a create waits for a spill before costly moves make its room.
inline constexpr uint64_t kSpillPatienceNs = 100'000'000;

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

// Finds a replacement on other nodes for a record that cannot be read.
class RecordRecovery {
 public:
  virtual ~RecordRecovery() = default;
  // Asks who else has the object: in memory, or, unless `only_in_memory`, in storage. `done` is
  // told once whether anybody has, never from inside. False: nobody can be asked.
  virtual bool find_elsewhere(const ObjectId& id, bool only_in_memory,
                              std::function<void(bool)> done) = 0;
  // What restore_shared() should bring cannot be read here. True: it is pulled from its writer.
  virtual bool on_unreadable(const ObjectId& id) = 0;
};

// What becomes of a record that turns up after the start.
enum class Screening : uint8_t { kServe, kWithhold, kRemove };

class RestoreListener {
 public:
  virtual ~RestoreListener() = default;

  // It is in memory, sealed, at least until this call returns.
  virtual void on_restored(const Placement& placement) = 0;
  // kInvalid: the record is damaged; kNotFound: it is gone; kSystem; kOutOfMemory: no room in time;
  // kCancelled: deleted. `why` is a sentence.
  virtual void on_restore_failed(const ObjectId& id, const Error& error,
                                 const std::string& why) = 0;
  // Its record could not be read and is gone, since another node has the object: who waits for it
  // must get it from there.
  virtual void on_record_dropped(const ObjectId& id) = 0;
  // The same for a cache object whose record was evicted. It may be nowhere else.
  virtual void on_record_evicted(const ObjectId& id) { on_record_dropped(id); }
  // Its withheld record is gone. This must not change the storage.
  virtual void on_withheld_gone(const ObjectId& /*id*/) {}
  // Its record turned up late, in storage that was away: who waits for the object can have it now.
  virtual void on_record_found(const ObjectId& id) = 0;
};

// A node without spill_directory has none.
//
// Lifetime: the parts and the tier must outlive it.
// Threads: the reactor thread.
class Storage : public SpillCompletions, private ChangeListener {
 public:
  Storage(NodeParts& parts, SpillTier& tier, const StorageOptions& options);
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

  // The record of this id, whether the object is in memory too or not. Null: there is none. Valid
  // until the next call of anything here.
  const SpilledObject* find(const ObjectId& id) const { return spilled_.find(id); }
  // All records that are not withheld.
  const SpilledObjects& spilled() const { return spilled_; }
  // Evicts the records of the coldest cache objects that are not in memory. Returns how many.
  uint64_t evict_cold_cache(uint64_t count_max, uint64_t age_ns_min = 0);
  // For how long the first of those has been unused. Nothing: there is none.
  std::optional<uint64_t> cold_cache_age_ns() const;

  // Takes no memory of the arena.
  void read_range(RangeRead read) {
    spilled_.touch(read.copy.id, now_ns_);
    ranges_.read(std::move(read));
  }
  // Whether read_range() takes a range that is cut at blocks, and verifies it.
  bool has_block_sums(const SpilledObject& object) const {
    const SpillCopy& copy = object.copy;
    return tier_.has_block_sums(object.place, transfer_bytes(copy.data_bytes, copy.metadata_bytes));
  }
  // False: a read of the record would only wait for its server.
  bool is_answering(const SpilledObject& object) const { return tier_.is_answering(object.place); }
  // What that place is called on this node. REQUIRES: reaches(place).
  SpillPlace local_place(const SharedPlace& place) const { return tier_.place(place).value(); }
  // The ranges of this record do not add up to its checksum.
  void on_damage_found(const SpillCopy& copy);
  // Whether that record is in a spill directory or bucket that does not answer.
  bool is_unresponsive(const ObjectId& id) const {
    const SpilledObject* const object = spilled_.find(id);
    return object != nullptr && !tier_.is_answering(object->place);
  }

  // Brings the object back into memory, if there is room before the deadline.
  // RestoreListener::on_restored() or on_restore_failed() follows, never from inside this call,
  // unless the deadline or a remove() comes first. Asked often, it is read once.
  // No record: no effect.
  void restore(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns);
  // The same for a record that another node wrote to storage which this one reaches as well. It
  // becomes a secondary copy. In memory, with a record of its own, or not reached: no effect.
  void restore_shared(const SpillCopy& copy, const SharedPlace& place, uint64_t deadline_ns,
                      uint64_t now_ns);
  bool reaches(const SharedPlace& place) const { return tier_.place(place).has_value(); }
  // For people. Empty: this node does not reach the place.
  std::string url(const SharedPlace& place) const;
  // Of this node's record of that id. Empty: there is none.
  std::string url(const ObjectId& id) const;
  // How other nodes know a record of this one. Nothing: they do not reach it.
  std::optional<SharedPlace> shared_place(const SpilledObject& object) const {
    return tier_.shared_place(object.place);
  }

  // The object is deleted: so is its record, and what of it is on its way. Absent: no effect.
  void remove(const ObjectId& id);
  // Calls `done` when no record of an object that was deleted so far can return after a crash; at
  // the next step if there is none. Callers share one sync. kTimeout: a disk or bucket has not
  // confirmed a removal for some seconds. Spill directories and buckets that are not open do not
  // count.
  void sync_removals(const DoneCallback& done) { removal_sync_.request(done); }
  // Other nodes keep the object, so its record goes, and waiting gets pull it from them.
  void drop_record(const ObjectId& id);
  // What storage can take of kept objects, for which cache records make way. 0 while it is broken.
  uint64_t room_bytes() const;
  uint64_t write_progress() const { return tier_.write_progress(); }
  // False: a spill directory or bucket is away, and its records are unknown.
  bool are_all_open() const { return !lacks_a_store_ && tier_.are_all_open(); }

  // Withheld records stay in storage, but no other call here sees them.
  const SpilledObjects& withheld() const { return withheld_; }
  // REQUIRES: there is a record. A copy in memory must be removed at once.
  void withhold(const ObjectId& id);
  // REQUIRES: before the first step.
  void withhold_all();
  // Treats it as a record that has turned up. These two have no effect if it is not withheld.
  void release_withheld(const ObjectId& id);
  void remove_withheld(const ObjectId& id);
  void set_screen(std::function<Screening(const SpillCopy&)> screen) {
    screen_ = std::move(screen);
  }

  // Records beside the one that their id has. No other call sees them.
  std::vector<ExtraRecord> extras(const ObjectId& id) const { return extras_.of(id); }
  // These two have no effect without such a record. The first treats it as one that has turned up.
  void offer_extra(const directory::PutName& put) {
    if (const auto record = extras_.take(put)) on_found(*record);
  }
  void remove_extra(const directory::PutName& put) {
    if (const auto record = extras_.take(put)) tier_.remove(record->place);
  }

  // Why nothing that storage could do will make room for what waits: a sentence; empty: it may.
  std::string why_hopeless(uint64_t now_ns) const;
  // The listener must live until it is removed, or the storage is gone.
  void add_record_listener(RecordListener& listener) { watchers_.push_back(&listener); }
  void remove_record_listener(RecordListener& listener) { std::erase(watchers_, &listener); }
  // Until another is set; null: nobody.
  void set_recovery(RecordRecovery* recovery) { recovery_ = recovery; }
  // The ids of all that is in storage only.
  std::vector<ObjectId> list_cold() const;
  // Those whose records other nodes reach, in memory or not.
  std::vector<ObjectId> list_shared() const;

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

  // Its parts.
  SpillTier& tier() const { return tier_; }
  Spiller& spiller() { return spiller_; }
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
  const SpilledObject* coldest_cache(bool in_memory) const;
  void note_left_memory(const Placement& placement);
  void evict_record(const SpilledObject& record);
  void on_range_failed(const SpillCopy& copy, const Error& error);
  void tell_failure(const ObjectId& id, const SpillPlace& place, const Error& error);
  bool ask_elsewhere(const ObjectId& id, const Error& error, const std::string& why);
  void leave_to_others(const ObjectId& id);

  ObjectStore& store_;
  Admission& admission_;
  SpillTier& tier_;
  RestoreListener& listener_;
  Lifetimes* const scopes_;
  std::vector<RecordListener*> watchers_;
  RecordRecovery* recovery_ = nullptr;
  const uint64_t grace_ns_;
  const bool lacks_a_store_;
  ObjectId front_id_{};                   // the create that waits
  uint64_t front_since_ns_ = kForeverNs;  // kForeverNs: none does
  uint64_t now_ns_ = 0;                   // of the last step()
  // The last long search for cache records to evict that found none.
  struct VainSearch {
    uint64_t blocks = 0;
    uint64_t until_ns = 0;
  };
  std::array<VainSearch, 2> vain_searches_{};  // for a cache object, and for any other
  SpilledObjects spilled_;
  SpilledObjects withheld_;
  ExtraRecords extras_;
  bool has_stepped_ = false;
  std::function<Screening(const SpillCopy&)> screen_;  // may be empty
  std::function<void()> before_found_;                 // the same
  // Whose records could not be read, while it is found out who else has them.
  std::unordered_set<ObjectId, SeededIdHash> unreadable_{16, SeededIdHash::random()};
  Holding evicted_;
  Spiller spiller_;
  Restorer restorer_;
  RangeReader ranges_;
  Scrubber scrubber_;
  RemovalSync removal_sync_;
  Timer alarm_;
};

}  // namespace obj
