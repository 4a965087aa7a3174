// SPDX-License-Identifier: Apache-2.0
// node/storage/restorer.hh -- brings objects back from storage: each once, whoever asks how often.
//
//   asked for --> waits for memory --> is read --> sealed, clean: its record stays
//                      | deadline          | damaged, gone, disk error
//                      v                   v
//                  forgotten            its memory comes back, and who waits is told
//
// What the disk could not read it is asked for once more: some errors pass. So is a record that was
// moved meanwhile, and may not have been found where it was. What lies with a server that does not
// answer waits for that without memory.
//
// Memory comes from the admission queue, before creates, and from the reserve, which nobody else
// may take. Only what is larger than that ever waits for a spill, by waiting for memory; no spill
// ever waits for a restore, so the two cannot wait for each other. Where nothing can be spilled
// either, the fallback file has room for it.
//
// No I/O and no clock of its own: it works on the store and on the seam SpillTier.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "node/base/duration_histogram.hh"
#include "node/storage/file_arrivals.hh"
#include "node/storage/spilled_objects.hh"
#include "spill/spill_tier.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"

namespace obj {

struct RestorerOptions {
  // Of memory that is being read into from one directory or bucket, and so no use to anybody yet.
  // One is always read.
  uint64_t in_flight_bytes_max = 256 << 20;
  // Restores that wait for memory at once, and may get it beyond that. More than one, since those
  // that find no room must not keep small ones from the reserve.
  size_t waiting_max = 64;
};

struct RestoreCounters {
  Holding read;
  uint64_t damaged = 0;  // records whose bytes are not what was written, or gone
  uint64_t failed_reads = 0;
  DurationHistogram latency;  // from the first request until the object is sealed
};

// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
class Restorer : private AdmissionListener {
 public:
  struct Events {
    std::function<void(const Placement&)> on_restored;
    std::function<void(const ObjectId&, const SpillPlace&, const Error&)> on_failed;
  };

  // `fallback`: the fallback file, or null.
  Restorer(ObjectStore& store, Admission& admission, std::span<std::byte> arena,
           const FallbackFile* fallback, Workers& workers, SpillTier& tier, SpilledObjects& spilled,
           const RestorerOptions& options, Events events);

  // Has the record of `id` read, unless it is in memory or being read already. Events come from
  // step() and on_restored(), never from inside. REQUIRES: it has a record.
  void want(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns);
  // The same for a record that another node wrote: it comes to memory as a secondary copy.
  // REQUIRES: this node has no record of that id.
  void want_foreign(const SpillCopy& copy, const SpillPlace& place, uint64_t deadline_ns,
                    uint64_t now_ns);
  bool is_wanted(const ObjectId& id) const { return by_id_.contains(id); }

  // Asks for memory, posts reads in the order of their places, gives up what is late.
  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;

  void on_restored(SpillCookie cookie, const Result<void>& result);
  // The object is deleted: nobody is told of it any more. Its record may go.
  void on_removed(const ObjectId& id);

  size_t reads_in_flight() const;
  // Reads of records count also if they were no restores.
  void count_read(const SpillCopy& copy);
  void count_failure(const Error& error);
  size_t wanted() const { return by_id_.size(); }
  const RestoreCounters& counters() const { return counters_; }

 private:
  enum class Stage : uint8_t { kQueued, kWaitsForMemory, kReading };
  struct Restore {
    SpillCopy copy;
    SpillPlace place;
    uint64_t deadline_ns = 0;
    uint64_t requested_ns = 0;
    Stage stage = Stage::kQueued;
    ObjectRef ref{};
    uint64_t offset = 0;  // of its memory; from the arena's size on, in the fallback file
    uint64_t bytes = 0;
    bool is_repeated = false;
    bool is_removed = false;
    bool is_foreign = false;
  };
  // Its number, which also is its ticket in the admission queue and its cookie.
  using Number = uint32_t;
  using Restores = std::unordered_map<Number, Restore>;
  // A directory or bucket. One that does not answer keeps no other from being read.
  struct Source {
    std::deque<Number> queue;  // of Stage::kQueued; some may have ended
    size_t reading = 0;
    uint64_t reading_bytes = 0;  // of memory that is being read into
  };

  void on_admission(const CreateOutcome& outcome, uint64_t now_ns) override;
  void begin(Restore restore, uint64_t now_ns);
  Source& source_of(const Restore& restore) { return sources_[restore.place.store]; }
  void ask_for_memory(Source& source, uint64_t now_ns);
  bool may_ask(const Source& source, const Restore& restore) const;
  void queue_again(Number number);
  void stop_reading(Number number, const Restore& restore);
  uint64_t bytes_in_arena(const Restore& restore) const;
  void ask_for_memory(Number number, uint64_t now_ns);
  void give_up_late(uint64_t now_ns);
  void order_read(Number number);
  void bring_to_file();
  void post();
  bool has_moved(const Restore& restore) const;
  void finish(Number number, const Result<void>& result);
  Restore end(Number number);
  void fail(Number number, const Error& error);

  ObjectStore& store_;
  Admission& admission_;
  std::span<std::byte> arena_;
  SpillTier& tier_;
  SpilledObjects& spilled_;
  const RestorerOptions options_;
  const Events events_;

  Restores restores_;
  FlatMap<ObjectId, Number, SeededIdHash> by_id_{16, SeededIdHash::random()};
  std::map<uint16_t, Source> sources_;                 // by store
  std::set<std::pair<uint64_t, Number>> by_deadline_;  // those that have one which is yet to come
  Number last_number_ = 0;
  size_t waiting_ = 0;  // for memory
  RestoreCounters counters_;
  // When each was requested. Completions carry no time, so the next step() measures them.
  std::vector<uint64_t> finished_;

  FileArrivals arrivals_;
  std::vector<RestoreOrder> orders_;  // posted at the end of step()
};

}  // namespace obj
