// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/rail_test.hh -- how reads from one node fare over one of this node's ports.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace obj {

struct RailTest {
  std::string port{};       // "mlx5_0:1 RoCEv2 IPv4 10.1.0.1"
  std::string peer_port{};  // the GID that answered; empty if none did
  bool is_up = false;
  bool is_optional = false;  // it failed, but is a spare or has no usable port
  std::string failure{};     // the cause, and the settings to look at
  uint64_t latency_ns = 0;   // of a 64-byte read, including a turn of the reactor
  uint64_t bytes_per_s = 0;  // of one lane
};

using RailTestsDone = std::function<void(std::vector<RailTest>)>;

}  // namespace obj
