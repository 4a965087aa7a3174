// SPDX-License-Identifier: Apache-2.0
// spill/s3/background_transport.hh -- runs another HttpTransport, with its TLS and its copies, in
// jobs.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <unordered_set>
#include <utility>

#include "base/loop/worker_pool.hh"
#include "base/os/unique_fd.hh"
#include "spill/s3/http.hh"

namespace obj::s3 {

// A job drives the inner transport until an exchange ends. A second job waits behind it, so the
// other exchanges go on while the owner handles that end. The jobs have a pool of their own,
// because a bucket is also opened and closed while no reactor runs.
//
// Threads: one, and the jobs'. cancel() waits while the inner transport handles one event.
class BackgroundTransport final : public HttpTransport, private HttpCompletions {
 public:
  // REQUIRES: `inner` needs no arm(), and any thread may use it, one at a time. kSystem.
  static Result<std::unique_ptr<HttpTransport>> create(std::unique_ptr<HttpTransport> inner);
  BackgroundTransport(const BackgroundTransport&) = delete;
  BackgroundTransport& operator=(const BackgroundTransport&) = delete;
  ~BackgroundTransport() override;

  void start(const HttpRequest& request, uint64_t cookie) override;
  void cancel(uint64_t cookie) override;
  uint64_t bytes_moved() const override { return bytes_moved_; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }

  int fd() const override { return pool_->fd(); }
  uint32_t progress(uint32_t events_max) override { return pool_->progress(events_max); }
  [[nodiscard]] bool arm() override;
  void disarm() override { pool_->disarm(); }

 private:
  BackgroundTransport(std::unique_ptr<HttpTransport> inner, std::unique_ptr<WorkerPool> pool,
                      UniqueFd bell);
  void post_jobs();
  void tell_ended();
  // These two run in a job.
  void drive();
  void on_http_done(uint64_t cookie, const Result<HttpAnswer>& answer) override;

  // Only the owner's thread uses these.
  HttpCompletions* completions_ = nullptr;
  std::unordered_set<uint64_t> in_flight_;
  uint32_t jobs_posted_ = 0;

  const UniqueFd bell_;  // wakes the job
  std::atomic<uint64_t> bytes_moved_ = 0;
  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> is_cancelling_ = false;  // the job leaves inner_mutex_ to cancel()

  std::mutex inner_mutex_;  // taken before mutex_
  // Guarded by inner_mutex_.
  const std::unique_ptr<HttpTransport> inner_;
  bool has_ended_ = false;

  std::mutex mutex_;
  // Guarded by mutex_.
  std::deque<std::pair<uint64_t, HttpRequest>> unstarted_;
  std::deque<std::pair<uint64_t, Result<HttpAnswer>>> ended_;

  const std::unique_ptr<WorkerPool> pool_;
  const std::unique_ptr<JobQueue> jobs_;  // last, so that it waits for the job first
};

}  // namespace obj::s3
