// SPDX-License-Identifier: Apache-2.0
// node/base/io_driver.hh -- seam: the disks or the network, as NodeCore::step() drives them.
#pragma once

#include <cstdint>

namespace obj {

// Completions do not come through here: the reactor delivers them between two steps. A driver that
// has a deadline owns a Timer.
//
// Threads: the reactor thread.
class IoDriver {
 public:
  virtual ~IoDriver() = default;

  // Takes up what the completions have left, and submits queued work.
  virtual void step(uint64_t /*now_ns*/) {}
  // Sends what this iteration posted, before the reactor sleeps.
  virtual void flush() {}
};

}  // namespace obj
