// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/reopening.hh -- when a port that was lost is tried again, and the trying.
#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "base/loop/workers.hh"
#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {

using OpenedAdapter = std::expected<std::unique_ptr<Adapter>, std::string>;

// Each attempt, and each closing, is a blocking job: registering hundreds of gigabytes takes
// seconds, in which the reactor would be silent, and the node dead to others.
//
// Threads:  the reactor thread; what is passed to step() is called on others.
// Lifetime: destruction waits for an attempt under way.
class Reopening {
 public:
  Reopening(Workers& workers, uint64_t seed)
      : jitter_(seed), queue_(workers.open(JobKind::kBlocking, 1)) {}

  // `close` gives the port back. It takes as long as opening, and comes before that.
  // REQUIRES: not lost already.
  void on_lost(uint64_t now_ns, const std::function<void()>& close) {
    std::packaged_task<void()> job(close);
    closing_ = job.get_future();
    queue_->post(std::move(job), nullptr);
    // One that comes and goes is tried less and less often, too.
    if (now_ns - regained_ns_ > kMostNs) backoff_.reset();
    next_ns_ = now_ns + backoff_.next(jitter_);
  }

  // The next step() begins an attempt, as for a port that was not opened at the start.
  void on_not_ready() { next_ns_ = 0; }

  // Whether an attempt has begun whose outcome step() has not returned yet.
  bool is_opening() const { return attempt_.valid(); }
  bool is_closing() const { return closing_.valid() && !is_ready(closing_); }
  // Blocks until the attempt that is under way has ended.
  void wait() const {
    if (is_opening()) attempt_.wait();
  }

  // Of a lost port, now and then: begins an attempt that is due. Returns what came of a successful
  // one.
  std::unique_ptr<Adapter> step(uint64_t now_ns, const std::function<OpenedAdapter()>& open) {
    if (!attempt_.valid()) {
      if (now_ns >= next_ns_) begin(open);
      return nullptr;
    }
    if (!is_ready(attempt_)) return nullptr;
    OpenedAdapter opened = attempt_.get();
    if (opened) {
      regained_ns_ = now_ns;
      last_error_.clear();
      return std::move(*opened);
    }
    last_error_ = opened.error();
    put_off(now_ns, {"why", opened.error()});
    return nullptr;
  }

  // Why the last attempt failed; empty if none has since the port was lost.
  const std::string& last_error() const { return last_error_; }

 private:
  static constexpr uint64_t kLeastNs = 1'000'000'000;
  static constexpr uint64_t kMostNs = 60'000'000'000;

  static bool is_ready(const auto& future) {
    return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  }
  void begin(const std::function<OpenedAdapter()>& open) {
    std::packaged_task<OpenedAdapter()> attempt(open);
    attempt_ = attempt.get_future();
    queue_->post(std::move(attempt), nullptr);
  }
  void put_off(uint64_t now_ns, const log::Field& why) {
    log::debug("verbs_port_still_lost", {why});
    next_ns_ = now_ns + backoff_.next(jitter_);
  }

  Jitter jitter_;
  Backoff backoff_{kLeastNs, kMostNs};
  uint64_t regained_ns_ = 0;
  uint64_t next_ns_ = kForeverNs;
  std::string last_error_;
  std::future<OpenedAdapter> attempt_;
  std::future<void> closing_;
  std::unique_ptr<JobQueue> queue_;  // last, since it waits for the job that runs
};

}  // namespace obj::verbs
