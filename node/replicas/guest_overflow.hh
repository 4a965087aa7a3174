// SPDX-License-Identifier: Apache-2.0
// node/replicas/guest_overflow.hh -- moves kept guests to the fallback file when a call of this
// node's clients needs their memory. See "Guests give way" in docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "node/base/node_parts.hh"
#include "node/replicas/pool_host.hh"
#include "store/file/file_residents.hh"

namespace obj {

// One job writes at a time. FallbackMover brings the guests back.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class GuestOverflow {
 public:
  GuestOverflow(NodeParts& parts, const PoolHost& host) : parts_(parts), host_(host) {}

  // Call it again for as long as the bytes are missing. Up to `ahead_bytes` more may leave.
  void make_room(uint64_t missing_bytes, uint64_t ahead_bytes);
  // What guests hold and why they stay, as a clause for an error. Empty: there are none.
  [[nodiscard]] std::string describe() const;

 private:
  [[nodiscard]] uint64_t bytes_in_memory() const;
  void choose(uint64_t missing_bytes, uint64_t ahead_bytes);
  [[nodiscard]] Result<void> write() const;
  void finish();
  void fail(std::string why);

  NodeParts& parts_;
  const PoolHost& host_;
  std::vector<FileResidents::Arrival> leaving_;
  Result<void> written_;  // the job's, while it runs
  std::string trouble_;   // of the last attempt
  uint64_t retry_ns_ = 0;
  Timer finish_timer_{parts_.timers, [this](uint64_t) { finish(); }};
  Timer return_timer_{parts_.timers, [this](uint64_t) { parts_.store.file().hold_back(false); }};
  std::unique_ptr<JobQueue> jobs_;  // made for the first job
};

}  // namespace obj
