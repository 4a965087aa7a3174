// SPDX-License-Identifier: Apache-2.0
// node/storage/spiller.hh -- decides which primaries are written to storage, and when.
//
//   only copy --write()--> being spilled --durable--> spilled: clean, may be evicted
//       ^                       |
//       '------- error ---------'      removed meanwhile: its record goes when the write has ended
//
// No I/O and no clock of its own: it works on the store and on the seam SpillTier. See
// docs/internals/spill.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/done_callback.hh"
#include "node/base/daemon_pins.hh"
#include "node/storage/file_copies.hh"
#include "node/storage/spilled_objects.hh"
#include "spill/spill_tier.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"

namespace obj {

struct SpillerOptions {
  double high = 0.8;                   // of the arena or table not clean: spilling begins
  double low = 0.7;                    // and goes on until no more than this is
  uint64_t batch_bytes_min = 1 << 20;  // less is not worth a write that nobody waits for
  size_t batch_objects_max = 2000;     // of one round
  uint64_t in_flight_bytes_max = 256 << 20;
  uint64_t retry_ns = 1'000'000'000;  // after an error of storage
  uint64_t capacity_bytes = 0;        // spill_capacity, for messages; 0: it is not set
};

struct SpillCounters {
  Holding written;
  uint64_t failed_writes = 0;
  uint64_t removed_while_written = 0;
};

// Of the primaries that are not in storage.
enum class Unsafe : uint8_t { kAll, kKept };

// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
// Limits:   in_flight_bytes_max, but for what was asked for by name or for a create that waits.
class Spiller {
 public:
  struct Events {
    // The put that the bytes at this place stem from, as the directory knows it.
    std::function<uint32_t(const Placement&)> origin_of;
    std::function<void(const SpilledObject&)> on_safe;  // durable now, and in memory still
    // Storage lacks so many bytes for this object. Returns the bytes of the records it removed.
    std::function<uint64_t(const SpillCopy&, uint64_t bytes)> on_full;
    // A withheld object is durable now, and has left memory.
    std::function<void(const FoundRecord&)> on_withheld_safe{};
    std::function<void(const FoundRecord&)> on_staged{};
  };

  // `fallback`: the fallback file, or null.
  Spiller(ObjectStore& store, Admission& admission, DaemonPins& pins,
          std::span<const std::byte> arena, const FallbackFile* fallback, Workers& workers,
          SpillTier& tier, SpilledObjects& spilled, const SpillerOptions& options, Events events);

  // Chooses and writes what is due. `waiting`: the create that waits for memory, if one does.
  void step(const CreateSpec* waiting, uint64_t now_ns);
  // When step() has something to do though nothing happened.
  uint64_t next_deadline_ns() const { return next_deadline_ns_; }

  // An object for which it returns true is leaving for another node, and is not written to make
  // room. It is asked again each time.
  void set_diversion(std::function<bool(const Placement&)> diverts) {
    diverts_ = std::move(diverts);
  }

  // Asked for by name: written whoever reads it. `done` is called at the next step() at the
  // earliest: Ok once it is durable; kNotFound, kCancelled (removed meanwhile), or what storage
  // said.
  void request(const ObjectId& id, const DoneCallback& done);
  // Writes a staged put as an extra record. `done` is called later, with kCancelled after
  // on_removed(), which keeps the memory from reuse for as long as the write needs it.
  void write_staged(const Placement& staged, const DoneCallback& done) {
    next_deadline_ns_ = 0;
    begin(staged, false).callbacks.push_back(done);
  }
  // A durable primary lacks its record. It is written as soon as storage works.
  void owe(const ObjectId& id) {
    owed_.push_back(id);
    next_deadline_ns_ = 0;
  }
  // All that could still be lost and is not on its way, for a clean end. How many.
  size_t request_all(Unsafe which = Unsafe::kAll);
  // What would be lost, were memory and the fallback file lost. O(slots).
  size_t count_unsafe(Unsafe which = Unsafe::kAll) const;
  // Part of step(): what is to be written of the fallback file comes nearer to it, and
  // writes for which storage has made room are repeated.
  void copy_from_file(uint64_t now_ns);

  void on_written(SpillCookie cookie, const Result<SpillPlace>& place, uint64_t now_ns);
  // That write may never end. It is not counted on any more: others are chosen in its place.
  void on_delayed(SpillCookie cookie);
  bool is_wanted(SpillCookie cookie) const { return !writes_[cookie].is_removed; }
  // A sealed object is being removed: it is out of the index, and its memory not given up yet.
  void on_removed(ObjectRef ref);
  // Writes are numbered from 1 as they begin.
  uint64_t last_write() const { return last_number_; }
  // Whether a write up to that number is still in flight although its object was deleted.
  bool is_writing_removed(uint64_t last_write) const {
    return !removed_writes_.empty() && *removed_writes_.begin() <= last_write;
  }
  // A record was found of the id of this sealed object, which has none. True: it is of the same
  // put, which is safe now. False: it is not wanted; the object is newer, another node's, or being
  // written.
  bool adopt(const Placement& placement, const FoundRecord& record);

  // Storage took nothing lately, or is full, and nothing is on its way: the sentence; else empty.
  std::string why_stuck() const;
  // The same, unless the create that waits does so for what is held, and not for storage.
  std::string why_no_room() const;

  // The last write that ended failed.
  bool is_failing() const { return failing_since_ns_ != kForeverNs; }
  // It failed for another reason than a lack of room.
  bool is_broken() const { return is_failing() && !is_full_; }
  // Storage that is neither free nor in a cache record, and will soon be one of the two.
  uint64_t passing_bytes() const { return cache_bytes_in_flight_ + evicting_bytes(); }

  // Both without those that are delayed.
  size_t writes_in_flight() const {
    return writes_.size() - free_writes_.size() - delayed_.objects;
  }
  uint64_t bytes_in_flight() const { return bytes_in_flight_; }
  const SpillCounters& counters() const { return counters_; }
  const std::string& last_error() const { return last_error_; }

 private:
  // Memory that becomes free to choose from (a view that is released) is not told.
  static constexpr uint64_t kLookEveryNs = 10'000'000;

  // Its index in writes_ is the tier's cookie.
  struct Write {
    SpillCopy copy;
    ObjectRef ref;
    uint64_t number = 0;  // of all that ever began; 0: it ended, and the next may have its place
    uint64_t bytes = 0;
    std::span<const std::byte> payload{};  // once it is posted
    std::vector<DoneCallback> callbacks;
    bool is_removed = false;
    bool is_for_create = false;
    bool is_delayed = false;
    bool is_staged = false;
  };
  struct Answer {
    DoneCallback done;
    Result<void> result;
  };

  uint64_t unsafe_bytes() const;
  uint64_t unsafe_slots() const;
  template <class Visit>
  void for_each_unsafe(Unsafe which, Visit visit) const;
  void write_owed();
  void relieve_create(const CreateSpec& waiting, uint64_t now_ns);
  void fill_batch();
  void relieve_watermark(uint64_t now_ns);
  void relieve_table(uint64_t now_ns);
  void write_withheld(uint64_t now_ns);
  bool may_write(uint64_t now_ns) const;
  bool may_look(uint64_t now_ns, uint64_t look_at_ns);
  void note_look(uint64_t now_ns, uint64_t& look_at_ns);
  // The write of this object that is in flight, or null. Valid until the next begin().
  Write* find_write(ObjectRef ref);
  Write& begin(const Placement& placement, bool is_for_create);
  void begin_chosen(bool is_for_create);
  void post();
  bool wait_for_room(SpillCookie cookie, uint64_t now_ns);
  uint64_t evicting_bytes() const { return tier_.are_removals_synced() ? 0 : evicted_bytes_; }
  void repeat_writes(uint64_t now_ns);
  void count_out(const Write& write);
  void look_again();
  SpillCopy copy_of(const Placement& placement) const;
  void note_safe(const SpilledObject& object);
  void answer_all(const std::vector<DoneCallback>& callbacks, const Result<void>& result);
  void note_error(const Error& error, uint64_t now_ns);

  ObjectStore& store_;
  Admission& admission_;
  DaemonPins& pins_;
  const std::span<const std::byte> arena_;
  SpillTier& tier_;
  SpilledObjects& spilled_;
  const SpillerOptions options_;
  const Events events_;
  std::function<bool(const Placement&)> diverts_;  // may be empty
  bool has_diverted_ = false;                      // some of the last choice

  std::vector<Write> writes_;
  std::vector<uint32_t> free_writes_;
  std::vector<uint32_t> write_of_slot_;  // of the store; out of date where no write names the slot
  std::set<uint64_t> removed_writes_;    // the numbers of those with is_removed
  uint64_t last_number_ = 0;
  uint64_t bytes_in_flight_ = 0;
  uint64_t cache_bytes_in_flight_ = 0;
  size_t for_creates_in_flight_ = 0;
  Holding delayed_;  // in none of these

  bool is_above_ = false;        // between the watermarks, on the way down
  bool is_table_above_ = false;  // the same for the slots of the object table
  uint64_t next_deadline_ns_ = kForeverNs;
  // When choosing is worth a try again, for a create and for the watermark: while readers hold what
  // one needs, the other may find something.
  uint64_t create_look_at_ns_ = 0;
  uint64_t look_at_ns_ = 0;
  uint64_t withheld_look_at_ns_ = 0;
  bool waits_for_readers_ = false;  // the create that waits: nothing is left to write for it
  uint64_t failing_since_ns_ = kForeverNs;  // kForeverNs: it is not
  uint64_t failed_up_to_ = 0;               // what began before the last failure proves nothing
  uint64_t retry_at_ns_ = 0;
  bool is_full_ = false;  // the last error
  std::string last_error_;
  SpillCounters counters_;

  // Writes that found storage full, until the removal of evicted records has made room.
  std::vector<SpillCookie> waiting_for_room_;
  uint64_t unclaimed_room_bytes_ = 0;
  uint64_t repeat_at_ns_ = 0;   // at the latest
  uint64_t evicted_bytes_ = 0;  // since all removals were last found synced
  uint64_t evicted_ns_ = 0;

  std::vector<ObjectId> owed_;
  FileCopies copies_;
  std::vector<WriteOrder> orders_;  // posted at the end of step()
  std::vector<Answer> answers_;     // told at the next step()
  std::vector<Placement> chosen_;   // scratch
};

// Says so, and removes it, so that it is in nobody's way for ever. Removed already: no effect.
void remove_lost(ObjectStore& store, ObjectRef ref);

}  // namespace obj
