// SPDX-License-Identifier: Apache-2.0
// node/base/io_driver.hh -- seam: the disks or the network, as NodeCore::step() drives them.
#pragma once

#include <cstdint>

#include "base/clock.hh"

namespace obj {

// Completions do not come through here: the reactor delivers them between two steps.
//
// Threads: the reactor thread.
class IoDriver {
 public:
  virtual ~IoDriver() = default;

  // Runs timers and submits queued work.
  virtual void step(uint64_t /*now_ns*/) {}
  // Sends what this iteration posted, before the reactor sleeps.
  virtual void flush() {}
  // When step() is due. 0: now.
  virtual uint64_t next_deadline_ns() { return kForeverNs; }
};

}  // namespace obj
