// SPDX-License-Identifier: Apache-2.0
// node/storage/cold_storage.hh -- seam: objects in storage, as the local service and the cluster
// need them.
//
// Implemented by Storage (node/storage/). Absent without spill_directory. See
// docs/internals/spill.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/object_id.hh"
#include "base/result.hh"
#include "directory/tombstone.hh"
#include "node/base/done_callback.hh"
#include "node/storage/spilled_objects.hh"
#include "spill/spill_tier.hh"
#include "store/object_ref.hh"

namespace obj {

// For so long a create waits for a spill before costly moves make its room.
inline constexpr uint64_t kSpillPatienceNs = 100'000'000;

// Hears of the records that come and go.
class RecordListener {
 public:
  virtual ~RecordListener() = default;
  // These two must not change the storage.
  // An object in memory is durable now, or one that nobody knew was found in storage.
  virtual void on_recorded(const SpilledObject& object) = 0;
  // The record of an object, which was in memory too or not, is about to go.
  virtual void on_forgotten(const SpilledObject& object) = 0;
  virtual void on_left_removed(const LeftRecord& /*record*/) {}
  virtual void on_left_found(const std::vector<LeftRecord>& /*records*/) {}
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

// A read of a part of a record into the caller's memory, under the rules of RangeOrder.
struct RangeRead {
  SpillCopy copy;
  uint64_t offset = 0;
  std::span<std::byte> destination;
  bool prefers_second = false;
  RangeSums* sums = nullptr;
  // Called once, later; until then `destination` and `sums` belong to storage. kStale: there is no
  // record of that put any more. kInvalid: it is damaged or missing. Others: it cannot be read now.
  std::function<void(const Result<void>&)> done;
  std::optional<SpillPlace> foreign_place{};  // nothing: it is this node's record
  bool is_exposed = false;                    // see RangeOrder
};

struct ExtraRecord {
  FoundRecord record;
  // Otherwise a start has found it behind a newer record, which may be a staged put's. It takes
  // that one's place if that is removed, and goes once that is served.
  bool is_staged = false;
};

// What becomes of a record that turns up after the start.
enum class Screening : uint8_t { kServe, kWithhold, kRemove };

// Threads: the reactor thread.
class ColdStorage {
 public:
  virtual ~ColdStorage() = default;

  // The record of this id, whether the object is in memory too or not. Null: there is none. Valid
  // until the next call of anything here.
  virtual const SpilledObject* find(const ObjectId& id) const = 0;
  // All records that are not withheld.
  virtual const SpilledObjects& spilled() const = 0;
  // Evicts the records of the coldest cache objects that are not in memory. Returns how many.
  virtual uint64_t evict_cold_cache(uint64_t count_max) = 0;
  // Whether that record is in a spill directory or bucket that does not answer.
  virtual bool is_unresponsive(const ObjectId&) const { return false; }

  // Takes no memory of the arena.
  virtual void read_range(RangeRead read) = 0;
  // False: a read of the record would only wait for its server.
  virtual bool is_answering(const SpilledObject& object) const = 0;
  // Whether read_range() takes a range that is cut at blocks, and verifies it.
  virtual bool has_block_sums(const SpilledObject&) const { return false; }
  // The ranges of this record do not add up to its checksum.
  virtual void on_damage_found(const SpillCopy& copy) = 0;

  // Brings the object back into memory, if there is room before the deadline.
  // RestoreListener::on_restored() or on_restore_failed() follows, never from inside this call,
  // unless the deadline or a remove() comes first. Asked often, it is read once.
  // No record: no effect.
  virtual void restore(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns) = 0;

  // The same for a record that another node wrote to storage which this one reaches as well. It
  // becomes a secondary copy. In memory, with a record of its own, or not reached: no effect.
  virtual void restore_shared(const SpillCopy& copy, const SharedPlace& place, uint64_t deadline_ns,
                              uint64_t now_ns) = 0;
  virtual bool reaches(const SharedPlace& place) const = 0;
  // What that place is called on this node. REQUIRES: reaches(place).
  virtual SpillPlace local_place(const SharedPlace&) const { return {}; }
  // For people; empty: not reached.
  virtual std::string url(const SharedPlace& place) const = 0;
  // Of this node's record of that id; empty: there is none.
  virtual std::string url(const ObjectId& id) const = 0;
  // How other nodes know a record of this one. Nothing: they do not reach it.
  virtual std::optional<SharedPlace> shared_place(const SpilledObject& object) const = 0;

  // The object is deleted: so is its record, and what of it is on its way. Absent: no effect.
  virtual void remove(const ObjectId& id) = 0;
  // Calls `done` when no record of an object that was deleted so far can return after a crash; at
  // the next step if there is none. Callers share one sync. kTimeout: a disk or bucket has not
  // confirmed a removal for some seconds. Spill directories and buckets that are not open do not
  // count.
  virtual void sync_removals(const DoneCallback& done) = 0;
  // False: a spill directory or bucket is away, and its records are unknown.
  virtual bool are_all_open() const = 0;

  // Withheld records stay in storage, but no other call here sees them.
  virtual const SpilledObjects& withheld() const = 0;
  // REQUIRES: there is a record. A copy in memory must be removed at once.
  virtual void withhold(const ObjectId& id) = 0;
  // REQUIRES: before the first step.
  virtual void withhold_all() = 0;
  // Treats it as a record that has turned up. These two have no effect if it is not withheld.
  virtual void release_withheld(const ObjectId& id) = 0;
  virtual void remove_withheld(const ObjectId& id) = 0;
  virtual void set_screen(std::function<Screening(const SpillCopy&)> screen) = 0;

  // Records beside the one that their id has. No other call sees them.
  virtual std::vector<ExtraRecord> extras(const ObjectId& id) const = 0;
  // These two have no effect without such a record. The first treats it as one that has turned up.
  virtual void offer_extra(const directory::PutName& put) = 0;
  virtual void remove_extra(const directory::PutName& put) = 0;
  // Writes a staged put as an extra record. `done` is called later, with kCancelled after
  // cancel_staged(), which keeps the memory from reuse for as long as the write needs it.
  virtual void write_staged(const Placement& staged, const DoneCallback& done) = 0;
  virtual void cancel_staged(ObjectRef ref) = 0;

  // An object for which it returns true is leaving for another node, and is not written to make
  // room. It is asked again each time.
  virtual void set_diversion(const std::function<bool(const Placement&)>& /*diverts*/) {}
  // Other nodes keep the object, so its record goes, and waiting gets pull it from them.
  virtual void drop_record(const ObjectId& id) = 0;
  // What storage can still take; 0 while it fails.
  virtual uint64_t room_bytes() const = 0;

  // The object is deleted whose record a dead node left on storage that this one reaches.
  // RecordListener::on_left_removed() follows once it is gone for good, if that can be.
  virtual void remove_left(const LeftRecord& record) = 0;
  // The directory knows nothing any more, perhaps: RecordListener::on_left_found() follows if
  // dead nodes left records of which this node is to tell it.
  virtual void look_for_left() = 0;
  // See SpillTier.
  virtual bool is_looking_for_left() const { return false; }

  // Makes the primary `id` safe. kNotFound, kCancelled (deleted meanwhile), or storage's error.
  virtual void spill(const ObjectId& id, const DoneCallback& done) = 0;

  // Why nothing that storage could do will make room for what waits: a sentence; empty: it may.
  virtual std::string why_hopeless(uint64_t now_ns) const = 0;
  // The same for what waited last, however short it did.
  virtual std::string why_no_room() const = 0;

  // The listener must live until it is removed, or the storage is gone.
  virtual void add_record_listener(RecordListener& listener) = 0;
  virtual void remove_record_listener(RecordListener& listener) = 0;
  // Until another is set; null: nobody.
  virtual void set_recovery(RecordRecovery* recovery) = 0;

  // The ids of all that is in storage only.
  virtual std::vector<ObjectId> list_cold() const = 0;
  // Those whose records other nodes reach, in memory or not.
  virtual std::vector<ObjectId> list_shared() const = 0;
};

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

}  // namespace obj
