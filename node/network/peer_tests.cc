// SPDX-License-Identifier: Apache-2.0
#include "node/network/peer_tests.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "fabric/ucx/socket_address.hh"
#include "fabric/ucx/ucx_reads.hh"

namespace obj {

Result<void> PeerTests::start(const std::string& address, Done done) {
  const auto where = ucx::parse_numeric_address(address);
  if (!where) {
    return std::unexpected(
        Error{ErrorCode::kInvalid, 0, "the address must be numeric, such as 10.0.0.7:7461"});
  }
  if (running_.size() >= kRunningMax) {
    return std::unexpected(
        Error{ErrorCode::kLimit, 0, "too many peer tests are running; try again when they end"});
  }
  const auto test = std::make_shared<Test>(Test{.address = address, .done = std::move(done)});
  running_.push_back(test);
  timer_.wake();
  data_plane_.ucx_reads().probe(*where, [test](const ucx::ProbeResult& result) {
    test->result.tcp = result;
    test->is_probed = true;
  });
  return {};
}

void PeerTests::on_due(uint64_t now_ns) {
  for (size_t i = 0; i < running_.size();) {
    const std::shared_ptr<Test> test = running_[i];
    if (!advance(test)) {
      i++;
      continue;
    }
    std::erase(running_, test);
    if (test->connected) disconnect(*test->connected);
    test->done(test->result);
  }
  if (!running_.empty()) timer_.fire_by(now_ns + ucx::ReadProbe::kStepNs);
}

// Returns true when the test has ended.
bool PeerTests::advance(const std::shared_ptr<Test>& test) {
  if (!test->is_probed) return false;
  // Verbs and the same-host path both connect by messages.
  const ucx::ProbeResult& tcp = test->result.tcp;
  if (tcp.latency_ns == 0 || !tcp.peer || tcp.peer->node == self_.node) return true;

  const SourceNode node = *tcp.peer;
  if (!test->connected) {
    test->connected = node;
    if (!routes_.is_connected(node)) same_host_.connect(node, test->address);
    if (lanes_.is_on()) {
      lanes_.test(test->address, [test](const LaneTest& lane) { test->result.lane = lane; });
    }
    data_plane_.test_rails(node, test->address, [test](std::vector<RailTest> rails) {
      test->result.rails = std::move(rails);
      test->has_rails = true;
    });
  }
  test->result.is_same_host = same_host_.reaches(node);
  return test->has_rails && (test->result.lane || !lanes_.is_on()) &&
         !same_host_.is_connecting(node);
}

void PeerTests::disconnect(SourceNode node) {
  const auto uses_it = [node](const auto& other) { return other->connected == node; };
  if (routes_.is_connected(node) || std::ranges::any_of(running_, uses_it)) return;
  same_host_.forget(node);
}

}  // namespace obj
