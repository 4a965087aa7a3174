// SPDX-License-Identifier: Apache-2.0
#include "node/status/peer_report.hh"

#include <cstring>
#include <nlohmann/json.hpp>

#include "node/network/peer_tests.hh"

namespace obj {
namespace {

using PeerJson = nlohmann::ordered_json;

const char* name_of(ucx::ProbeFailure failure) {
  switch (failure) {
    case ucx::ProbeFailure::kNoTcp: return "no_tcp";
    case ucx::ProbeFailure::kNotObjd: return "not_objd";
    case ucx::ProbeFailure::kSilent: return "silent";
    case ucx::ProbeFailure::kNoDataPort: return "no_data_port";
    case ucx::ProbeFailure::kHandshake: return "handshake";
    case ucx::ProbeFailure::kMessages: return "messages";
    case ucx::ProbeFailure::kRead: return "read";
    case ucx::ProbeFailure::kNone: break;
  }
  return "";
}

PeerJson null_if_zero(uint64_t number) { return number == 0 ? PeerJson() : PeerJson(number); }

PeerJson failure_json(const ucx::ProbeResult& tcp) {
  if (!tcp.error) return {};
  const int system_errno = tcp.error->system_errno;
  std::string text = tcp.error->where;
  if (system_errno != 0) text += std::string(": ") + std::strerror(system_errno);
  return {{"kind", name_of(tcp.failure)}, {"errno", system_errno}, {"text", text}};
}

PeerJson rail_json(const RailTest& rail) {
  return {{"port", rail.port},
          {"peer_port", rail.peer_port},
          {"up", rail.is_up},
          {"optional", rail.is_optional},
          {"failure", rail.failure.empty() ? PeerJson() : PeerJson(rail.failure)},
          {"latency_ns", null_if_zero(rail.latency_ns)},
          {"bytes_per_s", null_if_zero(rail.bytes_per_s)}};
}

PeerJson result_json(const std::string& address, const PeerTestResult& result) {
  const ucx::ProbeResult& tcp = result.tcp;
  PeerJson rails = PeerJson::array();
  for (const RailTest& rail : result.rails) rails.push_back(rail_json(rail));
  return {
      {"address", address},
      {"node", tcp.peer ? PeerJson(tcp.peer->node) : PeerJson()},
      {"incarnation", tcp.peer ? PeerJson(incarnation_text(tcp.peer->incarnation)) : PeerJson()},
      {"failure", failure_json(tcp)},
      {"latency_ns", null_if_zero(tcp.latency_ns)},
      {"stream_port", null_if_zero(tcp.stream_port)},
      {"stream_up", tcp.is_stream_up},
      {"bytes_per_s", null_if_zero(tcp.bytes_per_s)},
      {"rails", rails},
      {"same_host", result.is_same_host}};
}

// Port names and failures come from the peer and may hold any bytes.
std::string peer_text(const PeerJson& json) {
  return json.dump(-1, ' ', false, PeerJson::error_handler_t::replace);
}

}  // namespace

void report_peer(Cluster* cluster, const std::string& address, const ReportReader& done) {
  if (cluster == nullptr) {
    return done(peer_text({{"error", "this objd is alone: it has no listen address"}}));
  }
  const auto started =
      cluster->peer_tests().start(address, [address, done](const PeerTestResult& result) {
        done(peer_text(result_json(address, result)));
      });
  if (!started) done(peer_text({{"error", started.error().where}}));
}

}  // namespace obj
