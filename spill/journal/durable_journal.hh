// SPDX-License-Identifier: Apache-2.0
// spill/journal/durable_journal.hh -- the Journal of a daemon: a file that jobs write.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "spill/journal/journal.hh"
#include "spill/journal/journal_file.hh"
#include "spill/why_away.hh"

namespace obj {

// Group commit: its timer hands all changes that have gathered to a job, which writes them with one
// sync. One job runs at a time. A failed write is repeated every second. One that finds no space
// is first repeated quickly for a second, while its callers wait: a spill directory on the same
// file system gives up its Ballast meanwhile.
//
// Lifetime: the timer queue and the workers must outlive it.
// Threads:  the reactor thread.
class DurableJournal : public Journal {
 public:
  // sync() fails when the disk has not answered for this long.
  static constexpr uint64_t kTimeoutNs = 5'000'000'000;

  // Reads the file; blocks. A file that cannot be used is logged, and fails sync(). It waits up to
  // `lock_timeout_ns` for another objd, such as the one that is being restarted, to let go of it.
  DurableJournal(const std::string& path, TimerQueue& timers, Workers& workers,
                 uint64_t lock_timeout_ns = 0, const WhyAway& why_away = never_away);
  // Takes over a file that has been read.
  DurableJournal(JournalFile loaded, TimerQueue& timers, Workers& workers);
  // Waits up to 3 s for the last changes to be written.
  ~DurableJournal() override;

  // It is not empty if another objd has kept the file locked. The node must then not start, since
  // it lacks its tombstones.
  const std::string& why_refused() const { return why_refused_; }
  // Whether the file had entries at the last sync() that load() did not return.
  bool has_found_entries() const { return has_found_entries_; }

  std::vector<JournalEntry> load(JournalTable table) override;
  void put(JournalTable table, const ObjectId& key, std::span<const std::byte> value) override;
  void erase(JournalTable table, const ObjectId& key) override;
  void sync(DoneCallback done) override;

 private:
  struct Writer;
  struct Outcome {
    uint64_t batch = 0;  // the last one that was tried; a success covers all earlier ones
    Result<void> result{};
    std::string why{};
    bool has_found_entries = false;
  };
  struct Waiter {
    uint64_t batch = 0;
    uint64_t deadline_ns = 0;  // 0: no step() has seen it
    DoneCallback done;
  };

  bool is_writing() const { return outcome_.batch < last_batch_; }
  bool awaits_space() const;
  void copy_entries();
  void step(uint64_t now_ns);
  void hand_over();
  void on_written(Outcome outcome);
  void answer_waiters(uint64_t now_ns);

  const std::string path_;
  const std::shared_ptr<Writer> writer_;  // outlives this if the disk hangs
  const std::unique_ptr<JobQueue> writes_;
  std::string why_refused_;
  bool has_found_entries_ = false;

  std::array<std::vector<JournalEntry>, kJournalTables> at_start_;
  std::vector<JournalChange> changes_;  // for the next batch
  uint64_t last_batch_ = 0;             // batches are numbered from 1
  Outcome outcome_;
  uint64_t retry_ns_ = kForeverNs;  // 0: a write has failed, and no step() has seen it
  uint32_t refusals_in_a_row_ = 0;  // for lack of space
  std::deque<Waiter> waiters_;
  Timer timer_;
};

}  // namespace obj
