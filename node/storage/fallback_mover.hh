// SPDX-License-Identifier: Apache-2.0
// node/storage/fallback_mover.hh -- empties the fallback file, cleans what was left there, and
// mends it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "node/base/daemon_pins.hh"
#include "store/file/fallback_file.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"

namespace obj {

struct FallbackCounters {
  Holding moved;            // into the arena
  uint64_t vain_moves = 0;  // copied, but somebody came to read the object meanwhile
};

// One job zeroes and one copies at a time. See "Leaving" in docs/internals/spill.md.
//
// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
class FallbackMover {
 public:
  // Whether storage has the object, whose bytes here are lost: Storage::outlives().
  using IsStored = std::function<bool(const Placement&)>;
  FallbackMover(FallbackFile& file, ObjectStore& store, const Admission& admission,
                DaemonPins& pins, std::span<std::byte> arena, TimerQueue& timers, Workers& workers,
                IsStored is_stored);

  // Call it in each iteration: whatever allocates or deletes may have given it work.
  void step(uint64_t now_ns);

  const FallbackCounters& counters() const { return counters_; }

 private:
  static constexpr uint64_t kCleanedBytes = 64 << 20;  // by one job: creates wait for that room
  static constexpr size_t kTriedMax = 16;  // objects that are offered to the arena at one look
  // Readers do not tell when they let go, nor does memory when it is there.
  static constexpr uint64_t kLookEveryNs = 20'000'000;
  static constexpr uint64_t kRetryNs = 1'000'000'000;  // after an error of the file, or a mend
  // Objects that could not be read are left where they are for so long.
  static constexpr uint64_t kUnreadableNs = 60'000'000'000;

  struct Move {
    Placement from;
    ObjectRef copy;
    std::span<std::byte> target;
    Result<void> read{};  // the job's, until is_read
    bool is_read = false;
  };
  struct Cleaning {
    FileRange range;
    Result<void> zeroed{};  // the job's, until is_done
    bool is_done = false;
  };

  uint64_t advance(uint64_t now_ns);
  void mend(uint64_t now_ns);
  void clean(uint64_t now_ns);
  void begin_move(uint64_t now_ns);
  void end_move(uint64_t now_ns);
  void give_up_move(const Error& error, uint64_t now_ns);
  bool is_unreadable(ObjectRef ref) const;
  void note_error(const Error& error, uint64_t now_ns);

  FallbackFile& file_;
  ObjectStore& store_;
  const Admission& admission_;
  DaemonPins& pins_;
  const std::span<std::byte> arena_;
  const IsStored is_stored_;

  std::optional<Cleaning> cleaning_;
  std::optional<Move> move_;
  std::unordered_map<uint32_t, uint64_t> unreadable_;  // generations by slot
  uint64_t unreadable_until_ns_ = 0;
  Timer alarm_;
  uint64_t look_at_ns_ = 0;
  uint64_t retry_at_ns_ = 0;
  bool is_failing_ = false;
  FallbackCounters counters_;
  const std::unique_ptr<JobQueue> jobs_;
};

}  // namespace obj
