// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/doctor/peer_checks.hh"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "base/host_port.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

constexpr const char* kSeeListen =
    "listen = HOST:PORT   # on that node; `objctl status` there shows the address to give";
constexpr const char* kOpenDataPorts =
    "allow TCP between the two hosts on all ports of net.ipv4.ip_local_port_range, both ways";

std::string latency_text(uint64_t latency_ns) {
  return fmt::format("{:.1f} us", static_cast<double>(latency_ns) / 1e3);
}

std::string rate_text(uint64_t bytes_per_s) {
  const auto rate = static_cast<double>(bytes_per_s);
  return fmt::format("{} ({:.2f} Gbit/s)", human_rate(rate), rate * 8 / 1e9);
}

Finding tcp_problem(const std::string& address, const Json& failure) {
  const std::string says = address + ": " + as_text(field(failure, "text"));
  const std::string host = obj::host_part(address);
  const std::string port = obj::port_part(address);
  const uint64_t system_errno = as_count(field(failure, "errno")).value_or(0);
  if (system_errno == ECONNREFUSED) {
    return {"connect", Verdict::kProblem,
            says + "; no objd listens there, or a firewall rejects the port",
            "listen = " + address + "   # in objd.conf of that node, then start its objd"};
  }
  if (system_errno == ENETUNREACH) {
    return {"connect", Verdict::kProblem, says + "; this host has no route to " + host,
            "listen = HOST:PORT   # on that node, with an address that this host can reach"};
  }
  return {"connect", Verdict::kProblem, says + "; the host is down, or a firewall blocks the port",
          "allow TCP port " + port + " on " + host + "; check `listen` of that node"};
}

Finding handshake_problem(const std::string& address, const std::string& text) {
  if (text.contains("secret_file")) {
    return {"connect", Verdict::kProblem, address + " has another secret than this node",
            "secret_file = FILE   # in objd.conf, with the same content on all nodes"};
  }
  if (text.contains("allowed_networks")) {
    return {"connect", Verdict::kProblem, address + ": " + text,
            "allowed_networks = SUBNETS   # on that node, with the address that its log names"};
  }
  if (text.contains("is not objd")) {
    return {"connect", Verdict::kProblem, "the server at " + address + " is not objd", kSeeListen};
  }
  if (text.contains("upgrade")) {
    return {"connect", Verdict::kProblem, address + ": " + text,
            "objd --version   # on both nodes; stop the cluster, and upgrade all daemons"};
  }
  if (text.contains("does not offer this service")) {
    return {"connect", Verdict::kProblem, address + " is a directory, not a node", kSeeListen};
  }
  if (text.contains("nobody answers")) {
    return {"connect", Verdict::kProblem,
            address + " takes TCP connections, but UCX cannot connect: the server is not objd, " +
                "or a firewall rejects the data ports",
            std::string("check `listen` of that node and `net_devices`; ") + kOpenDataPorts};
  }
  return {"connect", Verdict::kProblem, address + ": " + text,
          "objctl status   # on both nodes: compare version, listen, net_devices"};
}

Finding connect_problem_of(const std::string& address, const Json& failure) {
  const std::string kind = as_text(field(failure, "kind"));
  if (kind == "no_tcp") return tcp_problem(address, failure);
  if (kind == "not_objd") {
    return {"connect", Verdict::kProblem, "the server at " + address + " is not objd", kSeeListen};
  }
  if (kind == "silent") {
    return {"connect", Verdict::kProblem,
            address + " takes TCP connections but does not answer: its objd is stopped or " +
                "overloaded, or the server is not objd",
            "objctl status   # on that node: it must answer, and show this address as `listen`"};
  }
  if (kind == "no_data_port") {
    return {"connect", Verdict::kProblem,
            address + " answers, but UCX's data port is blocked on one of the two hosts",
            std::string(kOpenDataPorts) + "; check `net_devices`"};
  }
  return handshake_problem(address, as_text(field(failure, "text")));
}

Finding check_connect(const Json& report, const Json& status) {
  const std::string address = as_text(field(report, "address"));
  const Json& node = field(report, "node");
  if (node.is_null()) return connect_problem_of(address, field(report, "failure"));
  const std::string says = fmt::format("node {} answers at {}", as_text(node), address);
  if (node != field(status, "cluster", "node")) return {"connect", Verdict::kOk, says, ""};
  if (field(report, "incarnation") == field(status, "incarnation")) {
    return {"connect", Verdict::kWarning, says + ", but that is this node itself",
            "objctl nodes   # lists the others"};
  }
  return {"connect", Verdict::kProblem, says + ", and this node has the same id",
          "node_id = NUMBER   # in objd.conf, another one on each node"};
}

Finding check_messages(const Json& report) {
  const std::string address = as_text(field(report, "address"));
  const auto latency_ns = as_count(field(report, "latency_ns"));
  const PathFigures path{"ucx", address, latency_ns};
  if (latency_ns) {
    return {"messages", Verdict::kOk,
            fmt::format("ucx to {}: latency {} (round trip)", address, latency_text(*latency_ns)),
            "", path};
  }
  return {"messages", Verdict::kProblem,
          "ucx to " + address + ": " + as_text(field(report, "failure", "text")),
          "heartbeat_ms = 1000   # if a node is overloaded; the peer's log says why it hung up",
          path};
}

// Messages use TCP without a lane, so its failure is only a warning.
Finding check_message_lane(const Json& lane) {
  const PathFigures path{"verbs", as_text(field(lane, "port")),
                         as_count(field(lane, "latency_ns"))};
  if (!path.latency_ns) {
    return {"lane", Verdict::kWarning, "messages stay on TCP: " + as_text(field(lane, "failure")),
            "objctl doctor   # on both nodes; compare their rdma_* settings", path};
  }
  return {"lane", Verdict::kOk,
          fmt::format("messages by RDMA over {}: latency {} (round trip)", path.port,
                      latency_text(*path.latency_ns)),
          "", path};
}

Finding check_tcp_read(const Json& report) {
  const std::string address = as_text(field(report, "address"));
  const Json& stream_port = field(report, "stream_port");
  const std::string stream = obj::host_part(address) + ":" + as_text(stream_port);
  const bool is_stream_up = as_flag(field(report, "stream_up")).value_or(false);
  const PathFigures path{is_stream_up ? "tcp" : "ucx", is_stream_up ? stream : address,
                         as_count(field(report, "latency_ns")),
                         as_count(field(report, "bytes_per_s"))};
  const std::string from = path.transport + " from " + path.port + ": ";
  if (!path.bytes_per_s) {
    const std::string text = as_text(field(report, "failure", "text"));
    return {"read", Verdict::kProblem, from + "messages pass, but large reads fail: " + text,
            "ip link   # on both hosts: the mtu must be equal, and the switches must carry it",
            path};
  }
  const std::string says = from + "rate " + rate_text(*path.bytes_per_s);
  if (is_stream_up || stream_port.is_null()) return {"read", Verdict::kOk, says, "", path};
  return {"read", Verdict::kProblem,
          says + "; the data port " + stream + " is blocked, so large reads take this slower path",
          kOpenDataPorts, path};
}

auto rails_up(const Json& report) {
  const Json& rails = field(report, "rails");
  return std::count_if(rails.begin(), rails.end(),
                       [](const Json& rail) { return field(rail, "up") == true; });
}

Finding check_rail(const Json& rail, const Json& report) {
  const PathFigures path{"verbs", as_text(field(rail, "port")), as_count(field(rail, "latency_ns")),
                         as_count(field(rail, "bytes_per_s"))};
  const std::string peer_port = as_text(field(rail, "peer_port"));
  const std::string over =
      "verbs over " + path.port + (peer_port.empty() ? "" : " to ") + peer_port;
  if (!as_flag(field(rail, "up")).value_or(false)) {
    const bool is_harmless = field(rail, "optional") == true && rails_up(report) > 0;
    return {"rail", is_harmless ? Verdict::kWarning : Verdict::kProblem,
            over + ": " + as_text(field(rail, "failure")),
            "objctl doctor   # on both nodes; compare their `transport` and rdma_* settings", path};
  }
  return {"rail", Verdict::kOk,
          fmt::format("{}: rate {}, latency {}", over, rate_text(path.bytes_per_s.value_or(0)),
                      latency_text(path.latency_ns.value_or(0))),
          "", path};
}

// The path that gets take.
Finding check_peer_transport(const Json& report, const Json& status) {
  if (as_flag(field(report, "same_host")).value_or(false)) {
    return {"transport", Verdict::kOk, "gets copy from the peer's shared memory on this host", ""};
  }
  const Json& rails = field(report, "rails");
  const auto up = rails_up(report);
  if (up > 0) {
    return {"transport", Verdict::kOk,
            fmt::format("gets use verbs, over {} of {} rails", up, rails.size()), ""};
  }
  if (field(field(status, "config", "transport"), "value") == "verbs") {
    return {"transport", Verdict::kProblem, "gets fail: no rail works, and `transport` is verbs",
            "transport = auto   # in objd.conf, to use TCP until a rail works"};
  }
  const bool has_idle_card = field(field(status, "cluster", "downgrades"), "everywhere") == true;
  if (rails.empty() && !has_idle_card) return {"transport", Verdict::kOk, "gets use TCP", ""};
  return {"transport", Verdict::kWarning,
          "gets fall back from verbs to TCP: " +
              (has_idle_card ? as_text(field(status, "cluster", "transport")) : "no rail works"),
          "rdma_device = PORT   # one that `objctl doctor` lists as usable; or transport = ucx"};
}

Finding check_membership(const Json& report, const Json& status, const Json& nodes) {
  const std::string name = "node " + as_text(field(report, "node"));
  for (const Json& node : field(nodes, "nodes")) {
    const bool is_it = field(node, "node") == field(report, "node") &&
                       field(node, "incarnation") == field(report, "incarnation");
    if (is_it && field(node, "status") == "alive") {
      return {"membership", Verdict::kOk, name + " has joined this cluster", ""};
    }
  }
  return {"membership", Verdict::kWarning,
          name + " has not joined this cluster, so the two nodes share no objects",
          "directory = " + as_text(field(status, "cluster", "directory")) +
              "   # in objd.conf of that node; if it is set, run `objctl doctor` there"};
}

}  // namespace

std::vector<Finding> check_peer(const Json& report, const Json& status, const Json& nodes) {
  std::vector<Finding> findings{check_connect(report, status)};
  if (field(report, "node").is_null()) return findings;
  findings.push_back(check_messages(report));
  if (field(report, "latency_ns").is_null()) return findings;
  findings.push_back(check_tcp_read(report));
  // objd tests no other path to a node with its own id.
  if (field(report, "node") == field(status, "cluster", "node")) return findings;
  if (const Json& lane = field(report, "message_lane"); lane.is_object())
    findings.push_back(check_message_lane(lane));
  for (const Json& rail : field(report, "rails")) findings.push_back(check_rail(rail, report));
  findings.push_back(check_peer_transport(report, status));
  if (!nodes.is_null()) findings.push_back(check_membership(report, status, nodes));
  return findings;
}

Finding alone_finding() {
  return {"listen", Verdict::kProblem,
          "this objd has no listen address, so it reaches no other node",
          "listen = HOST:PORT   # in objd.conf, with an address of this host; then restart objd"};
}

}  // namespace objctl
