// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/disk_health.hh"

#include <algorithm>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {
namespace {

constexpr uint64_t kSuspendNsMin = 1'000'000'000;
constexpr uint64_t kSuspendNsMax = 60 * kSuspendNsMin;
constexpr uint64_t kPathCheckIntervalNs = 5'000'000'000;
constexpr uint32_t kErrorsInARowMax = 8;
constexpr Error kSilent{ErrorCode::kTimeout, 0, "spill: the disk or server does not answer"};

}  // namespace

void DiskHealth::on_failure(const Error& error) {
  if (!failure_ && is_of_medium(error) && ++errors_in_a_row_ < kErrorsInARowMax) {
    tolerated_errors_++;
    return;
  }
  if (!failure_) {
    log::error("spill_directory_failed",
               {{"directory", files_.options.path},
                {"cause", error},
                {"then", "nothing new is spilled there for a while, then it is tried again"}});
  }
  failure_ = error;
  is_gone_ |= is_removed(error);
  backoff_ns_ = std::clamp(backoff_ns_ * 2, kSuspendNsMin, kSuspendNsMax);
  retry_ns_ = now_ns_ + backoff_ns_;
  on_suspended_(error);
}

void DiskHealth::on_commit_succeeded() {
  errors_in_a_row_ = 0;
  report_retries();
  if (!failure_ || is_gone_) return;
  failure_.reset();
  backoff_ns_ = 0;
  log::info("spill_directory_works_again", {{"directory", files_.options.path}});
}

bool DiskHealth::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  const bool falls_silent = answers_.look(now_ns);
  if (falls_silent) on_failure(kSilent);
  // A dead disk fails every call, so no commit reaches its own path check. This one notices that
  // another disk was mounted in its place.
  if (now_ns >= next_path_check_ns()) {
    is_checking_path_ = true;
    path_check_ns_ = now_ns + kPathCheckIntervalNs;
    files_.work.post(files_.path_check(), *this, 0);
  }
  return !falls_silent;
}

// Only after a success, so that a dead disk is logged once.
void DiskHealth::report_retries() {
  const uint64_t retries = tolerated_errors_ + files_.work.repeated_writes();
  if (std::exchange(reported_retries_, retries) == retries) return;
  log::remind(log::Level::kWarn, "spill_disk_errors",
              {{"directory", files_.options.path},
               {"errors", retries},
               {"then", "objd repeats the failed writes; check the disk (dmesg, smartctl)"}},
              files_.options.path);
}

uint64_t DiskHealth::next_deadline_ns() const {
  return std::min(answers_.due_ns(), next_path_check_ns());
}

uint64_t DiskHealth::next_path_check_ns() const {
  const bool is_wanted = failure_ && !is_gone_ && !is_silent() && !is_stopped_;
  return is_wanted && !is_checking_path_ ? path_check_ns_ : kForeverNs;
}

void DiskHealth::on_work_done(uint64_t, const Result<void>& result) {
  is_checking_path_ = false;
  if (!result && is_removed(result.error())) on_failure(result.error());
}

}  // namespace obj
