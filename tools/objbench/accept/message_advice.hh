// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/message_advice.hh -- whether a site should send messages over RDMA. Pure.
#pragma once

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <string>

namespace objbench {

struct MessageAdvice {
  bool turn_on = false;
  std::string why;
};

// The arguments are the last member's results of run_trial(). REQUIRES: `over_tcp` has no failure.
[[nodiscard]] inline MessageAdvice advise_on_messages(const nlohmann::json& over_tcp,
                                                      const nlohmann::json& over_rdma) {
  if (over_rdma.contains("failure"))
    return {false, "they failed " + over_rdma.value("failure", "")};
  // UCX takes TCP where it cannot use RDMA. A lookup then sends at least one packet.
  const double packets = over_rdma.at("lookup").at("tcp_packets");
  if (packets >= 1) {
    return {false, fmt::format("the host still sent {:.1f} TCP packets for each lookup, so UCX did "
                               "not use RDMA, or other programs sent them",
                               packets)};
  }
  const double tcp_us = over_tcp.at("lookup").at("p50_us");
  const double rdma_us = over_rdma.at("lookup").at("p50_us");
  return {rdma_us < tcp_us, fmt::format("all transfers passed, and a lookup takes {:.1f} us, "
                                        "against {:.1f} us over TCP",
                                        rdma_us, tcp_us)};
}

}  // namespace objbench
