// SPDX-License-Identifier: Apache-2.0
// spill/disk/disk_health.hh -- whether a spill directory accepts writes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "spill/answer_watch.hh"
#include "spill/disk/segment_files.hh"

namespace obj {

// A failure suspends the directory for a backoff that grows from 1 s to 1 min. Medium errors (EIO)
// do so only if eight occur with no successful commit between them. A server that does not answer
// suspends it until the first answer. A removed directory is gone for good.
//
// Lifetime: `files` must outlive it.
class DiskHealth : public DiskTask {
 public:
  using OnSuspended = std::function<void(const Error&)>;

  DiskHealth(const SegmentFiles& files, OnSuspended on_suspended)
      : files_(files), on_suspended_(std::move(on_suspended)), answers_(files.work) {}

  bool is_working() const {
    return !is_gone_ && !is_silent() && (!failure_ || now_ns_ >= retry_ns_);
  }
  // I/O is in flight, and none of it has completed for ten seconds.
  bool is_silent() const { return answers_.is_silent(); }
  // The directory or one of its segments was removed, so its records would not outlive objd.
  bool is_gone() const { return is_gone_; }
  // The cause of the last suspension. It stays set until a commit succeeds.
  const std::optional<Error>& failure() const { return failure_; }
  // When the last suspension ends.
  uint64_t retry_ns() const { return retry_ns_; }

  void on_failure(const Error& error);
  void on_commit_succeeded();

  // Returns false if the server has just fallen silent.
  bool step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  bool has_io_in_flight() const { return is_checking_path_; }
  // The directory is closing: no further path check begins.
  void stop() { is_stopped_ = true; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  uint64_t next_path_check_ns() const;
  void report_retries();

  const SegmentFiles& files_;
  const OnSuspended on_suspended_;
  AnswerWatch answers_;
  uint64_t now_ns_ = 0;
  std::optional<Error> failure_;
  uint64_t backoff_ns_ = 0;
  uint64_t retry_ns_ = 0;
  uint64_t path_check_ns_ = 0;
  uint32_t errors_in_a_row_ = 0;
  uint64_t tolerated_errors_ = 0;
  uint64_t reported_retries_ = 0;
  bool is_gone_ = false;
  bool is_checking_path_ = false;
  bool is_stopped_ = false;
};

}  // namespace obj
