// SPDX-License-Identifier: Apache-2.0
#include <fmt/format.h>

#include <algorithm>

#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

constexpr uint32_t kQueuePairsOfANode = 6;  // three lanes, in each direction

std::string name_of(const RdmaPort& port) {
  return port.number == 0 ? port.device : fmt::format("{}:{}", port.device, port.number);
}

Finding check_port(const RdmaPort& port, bool is_needed) {
  if (port.obstacle.empty()) {
    return {"rdma_port", Verdict::kOk,
            fmt::format("{}: {}; GIDs in objd's order: {}", name_of(port), port.link, port.gids),
            ""};
  }
  const std::string says = name_of(port) + ": " + port.obstacle;
  if (!is_needed) return {"rdma_port", Verdict::kOk, says + "; objd does without", ""};
  return {"rdma_port", Verdict::kWarning, says,
          "rdma link   # shows the network device of each; then: ip link set DEVICE up"};
}

Finding check_limits(const RdmaPort& port) {
  return {"rdma_limits", Verdict::kOk,
          fmt::format("{}: {} queue pairs, for {} nodes; {} reads under way on each; memory is "
                      "registered in regions of up to {}",
                      port.device, port.queue_pairs_max, port.queue_pairs_max / kQueuePairsOfANode,
                      port.reads_max, human_size(port.region_bytes_max)),
          ""};
}

Finding check_ways(const std::vector<ReadWay>& ways) {
  const auto other = std::ranges::find(ways, false, &ReadWay::is_rdma);
  if (other == ways.end()) {
    return {"rdma_nodes", Verdict::kOk,
            fmt::format("all {} nodes that were read from answered the probe", ways.size()), ""};
  }
  return {"rdma_nodes", Verdict::kWarning,
          fmt::format("{} of {} nodes are not read over RDMA; node {}: {}",
                      std::ranges::count(ways, false, &ReadWay::is_rdma), ways.size(), other->node,
                      other->text),
          "objctl doctor   # on that node"};
}

}  // namespace

std::vector<Finding> check_rdma(const MachineFacts& facts) {
  if (facts.rdma_ports.empty()) {
    return {
        {"rdma", Verdict::kOk, "no RDMA device: objects travel over TCP and shared memory", ""}};
  }
  const bool has_usable = std::ranges::any_of(
      facts.rdma_ports, [](const RdmaPort& port) { return port.obstacle.empty(); });
  std::vector<Finding> findings;
  const std::string* device = nullptr;
  for (const RdmaPort& port : facts.rdma_ports) {
    findings.push_back(check_port(port, !has_usable));
    const bool is_new = device == nullptr || *device != port.device;
    if (is_new && port.queue_pairs_max > 0) findings.push_back(check_limits(port));
    device = &port.device;
  }
  if (!facts.ways.empty()) findings.push_back(check_ways(facts.ways));
  return findings;
}

}  // namespace objctl
