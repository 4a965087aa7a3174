// SPDX-License-Identifier: Apache-2.0
#include "spill/journal/durable_journal.hh"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <future>
#include <optional>
#include <thread>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"

namespace obj {

// What the jobs work on.
struct DurableJournal::Writer {
  explicit Writer(JournalFile opened) : file(std::move(opened)) {}
  Outcome write(uint64_t batch, std::vector<JournalChange> changes);

  JournalFile file;
  std::string logged_failure;
};

DurableJournal::Outcome DurableJournal::Writer::write(uint64_t batch,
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

DurableJournal::DurableJournal(const std::string& path, TimerQueue& timers, Workers& workers,
                               uint64_t lock_timeout_ns, const WhyAway& why_away)
    : path_(path),
      writer_(std::make_shared<Writer>(JournalFile(path, why_away))),
      writes_(workers.open(JobKind::kMayHang, 1)),
      timer_(timers, [this](uint64_t now_ns) { step(now_ns); }) {
  JournalFile& file = writer_->file;
  const uint64_t until_ns = monotonic_ns() + lock_timeout_ns;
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

DurableJournal::DurableJournal(JournalFile loaded, TimerQueue& timers, Workers& workers)
    : path_(loaded.path()),
      writer_(std::make_shared<Writer>(std::move(loaded))),
      writes_(workers.open(JobKind::kMayHang, 1)),
      timer_(timers, [this](uint64_t now_ns) { step(now_ns); }) {
  copy_entries();
}

void DurableJournal::copy_entries() {
  for (const auto& [key, value] : writer_->file.state()) {
    if (key.first < kJournalTables) at_start_.at(key.first).push_back({key.second, value});
  }
}

DurableJournal::~DurableJournal() {
  constexpr std::chrono::seconds kLastWriteTimeout{3};
  if (!changes_.empty() || !outcome_.result) hand_over();
  if (!is_writing()) return;
  std::promise<void> written;
  const std::future<void> all_written = written.get_future();
  writes_->post([promise = std::move(written)]() mutable { promise.set_value(); }, nullptr);
  all_written.wait_for(kLastWriteTimeout);
}

std::vector<JournalEntry> DurableJournal::load(JournalTable table) {
  return std::exchange(at_start_.at(static_cast<size_t>(table)), {});
}

void DurableJournal::put(JournalTable table, const ObjectId& key,
                         std::span<const std::byte> value) {
  OBJ_CHECK(value.size() <= kValueBytesMax);
  changes_.push_back(
      {{static_cast<uint8_t>(table), key}, std::vector<std::byte>(value.begin(), value.end())});
  timer_.wake();
}

void DurableJournal::erase(JournalTable table, const ObjectId& key) {
  changes_.push_back({{static_cast<uint8_t>(table), key}, std::nullopt});
  timer_.wake();
}

void DurableJournal::sync(DoneCallback done) {
  waiters_.push_back({.batch = last_batch_ + (changes_.empty() ? 0 : 1), .done = std::move(done)});
  timer_.wake();
}

void DurableJournal::step(uint64_t now_ns) {
  constexpr uint64_t kRetryPauseNs = 1'000'000'000;
  constexpr uint64_t kSpacePauseNs = 100'000'000;
  if (retry_ns_ == 0) retry_ns_ = now_ns + (awaits_space() ? kSpacePauseNs : kRetryPauseNs);
  if (!waiters_.empty()) answer_waiters(now_ns);
  if (changes_.empty() || awaits_space() ? now_ns >= retry_ns_ : !is_writing()) hand_over();
  timer_.fire_by(retry_ns_);
  if (!waiters_.empty()) timer_.fire_by(waiters_.front().deadline_ns);
}

void DurableJournal::hand_over() {
  retry_ns_ = kForeverNs;
  const auto written = std::make_shared<Outcome>();
  writes_->post(
      [writer = writer_, written, batch = ++last_batch_,
       changes = std::exchange(changes_, {})]() mutable {
        *written = writer->write(batch, std::move(changes));
      },
      [this, written] { on_written(std::move(*written)); });
}

void DurableJournal::on_written(Outcome outcome) {
  outcome_ = std::move(outcome);
  const int error = outcome_.result ? 0 : outcome_.result.error().system_errno;
  refusals_in_a_row_ = error == ENOSPC || error == EDQUOT ? refusals_in_a_row_ + 1 : 0;
  if (!outcome_.result) retry_ns_ = 0;
  timer_.wake();
}

bool DurableJournal::awaits_space() const {
  constexpr uint32_t kRefusalsMax = 10;
  return refusals_in_a_row_ > 0 && refusals_in_a_row_ <= kRefusalsMax;
}

void DurableJournal::answer_waiters(uint64_t now_ns) {
  for (auto at = waiters_.rbegin(); at != waiters_.rend() && at->deadline_ns == 0; ++at) {
    at->deadline_ns = now_ns + kTimeoutNs;
  }
  has_found_entries_ = outcome_.has_found_entries;
  // A waiter that a callback adds has no deadline yet, and waits for the next step.
  while (!waiters_.empty() && waiters_.front().deadline_ns != 0) {
    const bool has_ended = waiters_.front().batch <= outcome_.batch && !awaits_space();
    if (!has_ended && now_ns < waiters_.front().deadline_ns) return;
    const DoneCallback done = std::move(waiters_.front().done);
    waiters_.pop_front();
    if (has_ended) {
      done(outcome_.result, outcome_.why);
    } else {
      done(std::unexpected(Error{ErrorCode::kTimeout, 0, "journal"}),
           "the disk of the journal " + path_ + " does not answer");
    }
  }
}

}  // namespace obj
