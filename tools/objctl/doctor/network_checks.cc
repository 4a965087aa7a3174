// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/network_checks.cc -- whether the node can reach others and be reached.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/host_port.hh"
#include "tools/objctl/doctor/examination.hh"
#include "base/shell_word.hh"

namespace objctl {
namespace {

using State = PortFact::State;

bool daemon_runs(const MachineFacts& facts) { return facts.daemon_absent.empty(); }

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

std::string port_of(const std::string& address) {
  const auto parts = obj::host_port_from(address);
  return parts ? std::to_string(parts->port) : "PORT";
}

std::string who_listens(const std::string& address) {
  return "ss -ltnp 'sport = :" + port_of(address) + "'";
}

Finding unknown_host(const char* check, const std::string& address) {
  const auto parts = obj::host_port_from(address);
  const std::string host = parts ? parts->host : address;
  return {check, Verdict::kProblem, "the host of " + address + " has no address",
          "getent hosts " + host + "   # or write a numeric address"};
}

// A numeric one, as objd reports its own.
bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address.starts_with("[::1]");
}

// Why nobody can connect to an address where something should listen.
std::string connect_problem(const PortFact& port) {
  return fmt::format("{} takes no TCP connection: {}", port.address,
                     std::strerror(port.problem_errno));
}

// Silence is a firewall's way of saying no; a refusal comes from the machine itself.
std::string connect_mend(const PortFact& port, const std::string& start_line) {
  const bool is_silent = port.problem_errno == ETIMEDOUT || port.problem_errno == EHOSTUNREACH ||
                         port.problem_errno == ENETUNREACH;
  if (!is_silent) return start_line;
  return "nft add rule inet filter input tcp dport " + port_of(port.address) +
         " accept   # on that machine";
}

Finding listen_of_planned(const PortFact& port) {
  if (port.state == State::kHiddenLoopback) {
    const auto parts = obj::host_port_from(port.address);
    return {"listen", Verdict::kProblem,
            port.address + " is a name for a loopback address: no other machine could connect",
            "getent ahosts " + (parts ? parts->host : port.address) +
                "   # shows it: mend /etc/hosts, or listen on a numeric address"};
  }
  if (port.state == State::kFree) {
    return {"listen", Verdict::kOk, port.address + " is free", ""};
  }
  if (port.problem_errno == EADDRINUSE) {
    return {"listen", Verdict::kProblem, port.address + " is in use by another program",
            who_listens(port.address)};
  }
  if (port.problem_errno == EADDRNOTAVAIL) {
    return {"listen", Verdict::kProblem, port.address + " is no address of this machine",
            "ip -brief address   # shows those that are"};
  }
  return {"listen", Verdict::kProblem,
          fmt::format("{} cannot be used: {}", port.address, std::strerror(port.problem_errno)),
          "objd --listen HOST:0   # takes any free port"};
}

// It is on a port that nobody typed.
Finding own_directory(const PortFact& port) {
  const std::string at = "no directory is named: objd runs its own";
  if (port.state == State::kNotAsked) return {"directory", Verdict::kOk, at, ""};
  if (port.state == State::kUnknownHost) return unknown_host("directory", port.address);
  Finding finding = listen_of_planned(port);
  finding.check = "directory";
  finding.says = at + " on the port after `listen`, and " + finding.says;
  return finding;
}

// As it was: an objdir in the place of an objd would keep that one from coming back.
std::string directory_start(const std::string& secret_file) {
  const std::string secret =
      secret_file.empty() ? "" : ", with --secret-file " + obj::shell_word(secret_file);
  return "start the objd (or objdir) that runs the directory there" + secret;
}

Finding directory_not_connected(const MachineFacts& facts) {
  const PortFact& port = facts.directory;
  const std::string& trouble = facts.directory_trouble;
  for (const std::string key : {"allowed_networks", "`listen`"}) {
    if (port.state != State::kConnected || !trouble.contains(key)) continue;
    return {"directory", Verdict::kProblem,
            port.address + " does not let objd at " + facts.listen.address + " in: " + trouble,
            "objd --print-config   # on both hosts, to check " + key};
  }
  const bool is_unanswered = trouble.contains("no answer in") || trouble.contains("nobody answers");
  if (port.state == State::kConnected && is_unanswered) {
    return {"directory", Verdict::kProblem,
            port.address +
                " takes TCP connections, but objd's gets no further: a firewall may "
                "close UCX's data ports, or no directory "
                "runs there",
            "port_range = 7461-7476   # on all nodes and directories; open it in both directions"};
  }
  if (port.state == State::kConnected && !trouble.empty()) {
    return {
        "directory", Verdict::kProblem, port.address + " does not let objd in: " + trouble,
        "objctl status   # on the directory's node, to compare secret_file, node_id and version"};
  }
  if (port.state == State::kConnected) {
    return {"directory", Verdict::kProblem,
            port.address +
                " takes TCP connections, but objd is not connected: another secret, "
                "another version, or no directory at all",
            "secret_file = FILE   # in objd.conf, with the same content on all nodes"};
  }
  if (port.state == State::kUnknownHost) return unknown_host("directory", port.address);
  if (port.state == State::kNotAsked) {
    return {"directory", Verdict::kProblem, "objd is not connected to its directory",
            "directory = HOST:PORT   # in objd.conf; `objctl status` of its node shows it"};
  }
  return {"directory", Verdict::kProblem, connect_problem(port),
          connect_mend(port, directory_start(facts.secret_file))};
}

}  // namespace

Finding check_transports(const MachineFacts& facts) {
  if (!facts.bypassed_tunnel.empty()) {
    return {"transports", Verdict::kWarning,
            "objd listens on the tunnel " + facts.bypassed_tunnel +
                ", but RDMA bypasses it, so objects travel without its encryption",
            "transport = ucx   # in objd.conf of all nodes"};
  }
  // There is a card, and objd says why it does without.
  const bool is_downgrade =
      facts.transport_in_use.starts_with("ucx (auto:") && !facts.rdma_ports.empty();
  if (is_downgrade) {
    return {"transports", Verdict::kWarning, "objd uses " + facts.transport_in_use,
            "transport = ucx   # in objd.conf, if that is meant"};
  }
  if (facts.reads_over_verbs())
    return {"transports", Verdict::kOk, "objd uses " + facts.transport_in_use, ""};
  if (!facts.ucx_transports) {
    if (!facts.transport_in_use.empty()) {
      return {"transports", Verdict::kOk, "objd uses " + facts.transport_in_use, ""};
    }
    return {"transports", Verdict::kWarning,
            "ucx_info is not installed, so UCX's transports are not known",
            "apt-get install ucx-utils"};
  }
  const std::string all = joined(*facts.ucx_transports);
  if (std::ranges::find(*facts.ucx_transports, "tcp") == facts.ucx_transports->end()) {
    return {"transports", Verdict::kProblem,
            "UCX has no transport tcp, which connections begin with; it has: " +
                (all.empty() ? "none" : all),
            "unset UCX_TLS UCX_NET_DEVICES   # then: ip link set DEVICE up"};
  }
  return {"transports", Verdict::kOk, "UCX has " + all, ""};
}

Finding check_listen(const MachineFacts& facts) {
  const PortFact& port = facts.listen;
  if (port.state == State::kNotAsked) {
    return {"listen", Verdict::kOk,
            daemon_runs(facts) && !facts.is_alone
                ? "objd does not tell where it listens"
                : "this node is alone: there is no listen address",
            ""};
  }
  if (port.state == State::kUnknownHost) return unknown_host("listen", port.address);
  if (!daemon_runs(facts)) return listen_of_planned(port);
  if (port.state == State::kConnected && is_loopback(port.address)) {
    return {"listen", Verdict::kOk, "only nodes on this machine reach objd at " + port.address, ""};
  }
  if (port.state == State::kConnected) {
    return {"listen", Verdict::kOk, "other nodes reach objd at " + port.address, ""};
  }
  return {"listen", Verdict::kProblem, connect_problem(port),
          connect_mend(port, who_listens(port.address))};
}

std::vector<Finding> check_secret(const MachineFacts& facts) {
  const std::string& address = facts.listen.address;
  if (!facts.outdated_secrets.empty()) {
    return {
        {"secret", Verdict::kWarning,
         "the secret in use is not the content of " + joined(facts.outdated_secrets) +
             ", which has changed since objd started; a reload does not apply it",
         "objctl restart   # once all peers accept it: see accepted_secret_file in objd.conf(5)"}};
  }
  if (!daemon_runs(facts) || address.empty() || is_loopback(address)) return {};
  const std::string second =
      facts.accepted_secret_file.empty() ? "" : " or in " + facts.accepted_secret_file;
  return {
      {"secret", Verdict::kOk, "peers must know the secret in " + facts.secret_file + second, ""}};
}

Finding check_directory(const MachineFacts& facts) {
  const PortFact& port = facts.directory;
  if (daemon_runs(facts) && facts.is_alone) {
    return {"directory", Verdict::kOk, "this node is alone: it needs no directory", ""};
  }
  const bool is_connected = facts.directory_connected.value_or(false);
  if (is_connected && !facts.directories_missing.empty()) {
    return {"directory", Verdict::kWarning,
            "objd asks the directory at " + port.address + ", and does not reach " +
                facts.directories_missing,
            directory_start(facts.secret_file)};
  }
  if (is_connected) {
    return {"directory", Verdict::kOk, "objd is connected to the directory at " + port.address, ""};
  }
  if (facts.directory_connected) return directory_not_connected(facts);
  switch (port.state) {
    case State::kNotAsked: return own_directory(facts.own_directory);
    case State::kConnected:
      return {"directory", Verdict::kOk, port.address + " takes TCP connections", ""};
    case State::kUnknownHost:
    case State::kHiddenLoopback:
    case State::kFree:
    case State::kFailed: break;
  }
  return directory_not_connected(facts);
}

}  // namespace objctl
