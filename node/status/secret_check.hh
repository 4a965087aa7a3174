// SPDX-License-Identifier: Apache-2.0
// node/status/secret_check.hh -- whether the files of the secrets still hold those that are in use.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "node/base/config.hh"

namespace obj {

// The daemon compares, because objctl may not be allowed to read the files, or may see others.
//
// Lifetime: the arguments must outlive it.  Threads: the core's.
class SecretCheck {
 public:
  SecretCheck(const NodeConfig& config, Workers& workers, TimerQueue& timers);

  // Reads the files on another thread, and calls `done`. A file system that hangs delays that only
  // for a moment, and outdated() then stays as it was. `done` may be called from inside this call.
  void run(std::function<void()> done);
  // Calls each `done` now. A client whose query a restart dropped would wait for good.
  void answer();
  // The keys of the settings whose files are gone, or hold something else.
  [[nodiscard]] const std::vector<std::string>& outdated() const { return outdated_; }

 private:
  const NodeConfig& config_;
  std::vector<std::string> outdated_;
  std::vector<std::function<void()>> waiting_;
  bool is_reading_ = false;
  Timer timer_;
  std::unique_ptr<JobQueue> jobs_;
};

}  // namespace obj
