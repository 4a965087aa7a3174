// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/workarounds/silent_diallers.hh -- ends TCP connections whose dialler never says a
// word.
//
// UCX accepts whoever connects to its ports, and keeps him until he hangs up. Descriptors end some
// day; then UCX 1.13 tries to accept the next one without a pause, and says each time that it
// cannot.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <utility>
#include <vector>

namespace obj::ucx {

// Threads: one.
class SilentDiallers {
 public:
  // `ports`: of listening sockets of this process, in network order. `patience_ms`: from connecting
  // to the first byte.
  SilentDiallers(std::vector<in_port_t> ports, uint32_t patience_ms)
      : ports_(std::move(ports)), patience_ms_(patience_ms) {}

  // Looks at a few descriptors a second until it has seen all, and then rests for some times
  // `patience_ms`. If none is left to be had, looks at all with less patience. Harmless at any
  // time.
  void step(uint64_t now_ns);
  // Ends all, whenever they came. Returns how many there were.
  uint32_t end_all();

 private:
  uint32_t end_those(int first, int end, uint32_t patience_ms) const;

  std::vector<in_port_t> ports_;
  uint32_t patience_ms_;
  uint64_t next_ns_ = 0;
  uint64_t sweep_ns_ = 0;  // when the next one begins
  int next_ = 0;           // descriptor
  int end_ = 0;
};

}  // namespace obj::ucx
