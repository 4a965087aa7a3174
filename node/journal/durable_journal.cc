// SPDX-License-Identifier: Apache-2.0
#include "node/journal/durable_journal.hh"

#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <iterator>
#include <mutex>
#include <optional>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"

namespace obj {

// The state that the reactor thread shares with the writing thread.
struct DurableJournal::Writer {
  struct Outcome {
    uint64_t batch = 0;  // the last one that was tried; a success covers all earlier ones
    Result<void> result{};
    std::string why{};
    bool has_found_entries = false;
  };

  explicit Writer(JournalFile opened) : file(std::move(opened)) {}
  void run();
  Outcome write(uint64_t batch, std::vector<JournalChange> changes);

  // The writing thread's, once it runs.
  JournalFile file;
  std::string logged_failure;

  const UniqueFd bell{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};

  // Under the mutex, which is never held during I/O.
  std::mutex mutex;
  std::condition_variable has_changed;
  std::vector<JournalChange> queue;
  uint64_t queued_batch = 0;
  Outcome outcome;
  bool is_stopping = false;
  bool has_stopped = false;
};

void DurableJournal::Writer::run() {
  constexpr std::chrono::seconds kRetryPause{1};
  std::unique_lock lock(mutex);
  const auto has_work = [this] { return is_stopping || queued_batch > outcome.batch; };
  while (!has_stopped) {
    if (outcome.result) {
      has_changed.wait(lock, has_work);
    } else {
      has_changed.wait_for(lock, kRetryPause, has_work);
    }
    const bool is_last = is_stopping;
    if (queued_batch > outcome.batch || !outcome.result) {
      const uint64_t batch = queued_batch;
      std::vector<JournalChange> changes = std::exchange(queue, {});
      lock.unlock();
      Outcome written = write(batch, std::move(changes));
      lock.lock();
      outcome = std::move(written);
      ::eventfd_write(bell.get(), 1);
    }
    has_stopped = is_last;
  }
  has_changed.notify_all();
}

DurableJournal::Writer::Outcome DurableJournal::Writer::write(uint64_t batch,
                                                              std::vector<JournalChange> changes) {
  Outcome written{.batch = batch, .result = file.write(std::move(changes))};
  written.has_found_entries = written.result && file.has_found_entries();
  if (!written.result) written.why = file.describe(written.result.error());
  if (std::exchange(logged_failure, written.why) == written.why) return written;
  if (written.result) {
    log::info("journal_works_again");
  } else {
    log::error("journal_failed", {{"cause", written.why}, {"then", "objd keeps trying"}});
  }
  return written;
}

DurableJournal::DurableJournal(const std::string& path, Reactor& reactor, uint64_t lock_patience_ns,
                               const WhyAway& why_away)
    : path_(path),
      reactor_(reactor),
      writer_(std::make_shared<Writer>(JournalFile(path, why_away))) {
  JournalFile& file = writer_->file;
  const uint64_t until_ns = monotonic_ns() + lock_patience_ns;
  Result<void> loaded = file.load();
  const auto is_locked = [&] { return !loaded && loaded.error().code == ErrorCode::kExists; };
  if (is_locked()) log::info("journal_locked", {{"file", path}});
  while (is_locked() && monotonic_ns() < until_ns) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    loaded = file.load();
  }
  if (is_locked()) {
    why_refused_ = file.describe(loaded.error());
  } else if (!loaded) {
    writer_->logged_failure = file.describe(loaded.error());
    log::error("journal_failed",
               {{"cause", writer_->logged_failure}, {"then", "objd starts without its content"}});
  }
  copy_entries();
}

DurableJournal::DurableJournal(JournalFile loaded, Reactor& reactor)
    : path_(loaded.path()),
      reactor_(reactor),
      writer_(std::make_shared<Writer>(std::move(loaded))) {
  copy_entries();
}

void DurableJournal::copy_entries() {
  for (const auto& [key, value] : writer_->file.state()) {
    if (key.first < kJournalTables) at_start_.at(key.first).push_back({key.second, value});
  }
}

DurableJournal::~DurableJournal() {
  constexpr std::chrono::seconds kPatience{3};
  if (is_watched_) reactor_.unwatch(writer_->bell.get(), *this);
  if (!changes_.empty()) hand_over();
  if (!thread_.joinable()) return;
  std::unique_lock lock(writer_->mutex);
  writer_->is_stopping = true;
  writer_->has_changed.notify_all();
  const bool has_stopped =
      writer_->has_changed.wait_for(lock, kPatience, [this] { return writer_->has_stopped; });
  lock.unlock();
  has_stopped ? thread_.join() : thread_.detach();
}

Result<void> DurableJournal::start() {
  auto watched = reactor_.watch_edges(writer_->bell.get(), *this);
  is_watched_ = watched.has_value();
  return watched;
}

std::vector<JournalEntry> DurableJournal::load(JournalTable table) {
  return std::exchange(at_start_.at(static_cast<size_t>(table)), {});
}

void DurableJournal::put(JournalTable table, const ObjectId& key,
                         std::span<const std::byte> value) {
  OBJ_CHECK(value.size() <= kValueBytesMax);
  changes_.push_back(
      {{static_cast<uint8_t>(table), key}, std::vector<std::byte>(value.begin(), value.end())});
}

void DurableJournal::erase(JournalTable table, const ObjectId& key) {
  changes_.push_back({{static_cast<uint8_t>(table), key}, std::nullopt});
}

void DurableJournal::sync(DoneCallback done) {
  waiters_.push_back({.batch = last_batch_ + (changes_.empty() ? 0 : 1), .done = std::move(done)});
}

void DurableJournal::step(uint64_t now_ns) {
  if (!changes_.empty()) hand_over();
  if (!waiters_.empty()) answer_waiters(now_ns);
}

uint64_t DurableJournal::next_deadline_ns() const {
  if (!changes_.empty()) return 0;
  if (waiters_.empty()) return kForeverNs;
  return std::min(waiters_.front().deadline_ns, waiters_.back().deadline_ns);
}

[[gnu::noinline]] void DurableJournal::hand_over() {
  {
    const std::lock_guard lock(writer_->mutex);
    std::ranges::move(changes_, std::back_inserter(writer_->queue));
    writer_->queued_batch = ++last_batch_;
  }
  changes_.clear();
  writer_->has_changed.notify_all();
  if (!thread_.joinable()) thread_ = std::thread([writer = writer_] { writer->run(); });
}

[[gnu::noinline]] void DurableJournal::answer_waiters(uint64_t now_ns) {
  for (auto at = waiters_.rbegin(); at != waiters_.rend() && at->deadline_ns == 0; ++at) {
    at->deadline_ns = now_ns + kTimeoutNs;
  }
  std::unique_lock lock(writer_->mutex);
  const Writer::Outcome outcome = writer_->outcome;
  lock.unlock();
  has_found_entries_ = outcome.has_found_entries;
  // A waiter that a callback adds has no deadline yet, and waits for the next step.
  while (!waiters_.empty() && waiters_.front().deadline_ns != 0) {
    const bool has_ended = waiters_.front().batch <= outcome.batch;
    if (!has_ended && now_ns < waiters_.front().deadline_ns) return;
    const DoneCallback done = std::move(waiters_.front().done);
    waiters_.pop_front();
    if (has_ended) {
      done(outcome.result, outcome.why);
    } else {
      done(std::unexpected(Error{ErrorCode::kTimeout, 0, "journal"}),
           "the disk of the journal " + path_ + " does not answer");
    }
  }
}

}  // namespace obj
