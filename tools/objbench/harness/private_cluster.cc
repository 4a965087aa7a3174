// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/private_cluster.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "base/os/unique_fd.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/cpu_place.hh"
#include "tools/objbench/harness/machine.hh"

namespace objbench {
namespace {

constexpr int kJoinMs = 20'000;
constexpr uint32_t kClusterPauseUs = 20'000;
// A node that dies is noticed by its client first, a little before it can be waited for.
constexpr int kNodeDeathMs = 200;

std::string secret_path(const std::string& directory) { return directory + "/secret"; }

Outcome<void> write_secret(const std::string& path) {
  const std::string& secret = PrivateCluster::secret();
  const obj::UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0 || ::write(file.get(), secret.data(), secret.size()) != std::ssize(secret)) {
    return system_failure("write " + path);
  }
  return {};
}

PrivateDaemon::Options node_options(const PrivateCluster::Options& options, size_t index,
                                    const std::string& directory_address) {
  const std::string any_port = options.address + ":0";
  PrivateDaemon::Options node{.binary = options.binary,
                              .directory = fmt::format("{}/node{}", options.directory, index + 1),
                              .memory_bytes = options.memory_bytes,
                              .objects_max = options.objects_max,
                              .arguments = {"--listen", any_port}};
  node.arguments.insert(node.arguments.end(), {"--secret-file", secret_path(node.directory)});
  // Nodes that have TCP alone stand for nodes of several hosts.
  if (options.transports == "tcp") {
    node.arguments.insert(node.arguments.end(), {"--same-host", "off"});
  }
  if (!options.storage.empty()) {
    const std::string folder = fmt::format("{}/node{}", options.storage, index + 1);
    std::error_code ignored;  // objd reports a folder that it cannot use
    std::filesystem::create_directory(folder, ignored);
    node.arguments.insert(node.arguments.end(), {"--spill-directory", folder});
  }
  const bool has_directory = directory_address.empty();
  node.arguments.emplace_back(has_directory ? "--directory-listen" : "--directory");
  node.arguments.push_back(has_directory ? any_port : directory_address);
  node.arguments.insert(node.arguments.end(), options.arguments.begin(), options.arguments.end());
  return node;
}

// The address of the directory that this node runs.
Outcome<std::string> directory_of(const PrivateDaemon& node) {
  OBJ_TRY(const Client client, Client::open(node.socket()));
  OBJ_TRY(const nlohmann::json status, client.status());
  std::string address = status.value("/cluster/directory"_json_pointer, std::string());
  if (address.empty()) return std::unexpected("objd does not tell its directory's address");
  return address;
}

size_t nodes_alive(const nlohmann::json& report) {
  const nlohmann::json nodes = report.value("nodes", nlohmann::json::array());
  return static_cast<size_t>(std::ranges::count_if(
      nodes, [](const nlohmann::json& node) { return node.value("status", "") == "alive"; }));
}

// Until the directory has told this node of `count` that live.
Outcome<void> wait_for_nodes(const PrivateDaemon& node, size_t count) {
  OBJ_TRY(const Client client, Client::open(node.socket()));
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kJoinMs);
  std::string last = "no answer";
  while (obj::monotonic_ns() < deadline_ns) {
    const auto report = client.status(OBJ_STATUS_NODES);
    if (report && nodes_alive(*report) == count) return {};
    last = report ? fmt::format("{} of {} nodes", nodes_alive(*report), count) : report.error();
    ::usleep(kClusterPauseUs);
  }
  return std::unexpected(
      fmt::format("the nodes did not find each other in {} s: {}", kJoinMs / 1000, last));
}

Outcome<void> require_cluster_memory(const PrivateCluster::Options& options) {
  const uint64_t needed_bytes = options.memory_bytes * options.nodes;
  if (available_memory_bytes() >= needed_bytes) return {};
  return std::unexpected(fmt::format("needs {} MiB of memory for {} arenas, {} MiB are available",
                                     needed_bytes >> 20, options.nodes,
                                     available_memory_bytes() >> 20));
}

}  // namespace

Outcome<PrivateCluster> PrivateCluster::start(const Options& options) {
  OBJ_DO(require_cluster_memory(options));
  PrivateCluster cluster;
  std::string directory_address;
  for (size_t index = 0; index < options.nodes; index++) {
    const PrivateDaemon::Options node = node_options(options, index, directory_address);
    std::error_code error;
    std::filesystem::create_directories(node.directory, error);
    if (error) return std::unexpected(node.directory + ": " + error.message());
    OBJ_DO(write_secret(secret_path(node.directory)));
    std::optional<CpuPlace> place;
    if (options.are_apart) place.emplace(index);
    OBJ_TRY(PrivateDaemon daemon, PrivateDaemon::start(node));
    cluster.nodes_.push_back(std::move(daemon));
    if (index == 0) {
      OBJ_TRY(directory_address, directory_of(cluster.nodes_.front()));
    }
  }
  for (const PrivateDaemon& node : cluster.nodes_) {
    OBJ_DO(cluster.explain(wait_for_nodes(node, options.nodes)));
  }
  return cluster;
}

// Nodes that stop together hand no objects to each other.
PrivateCluster::~PrivateCluster() {
  for (PrivateDaemon& node : nodes_) node.begin_stop();
  while (!nodes_.empty()) nodes_.pop_back();
}

const std::string& PrivateCluster::secret() {
  static const std::string kSecret = obj::to_hex(obj::random_object_id());
  return kSecret;
}

std::vector<std::string> PrivateCluster::sockets() const {
  std::vector<std::string> sockets;
  for (const PrivateDaemon& node : nodes_) sockets.push_back(node.socket());
  return sockets;
}

std::vector<pid_t> PrivateCluster::pids() const {
  std::vector<pid_t> pids;
  for (const PrivateDaemon& node : nodes_) pids.push_back(node.pid());
  return pids;
}

Outcome<std::vector<Client>> PrivateCluster::clients() const {
  std::vector<Client> clients;
  for (const PrivateDaemon& node : nodes_) {
    OBJ_TRY(Client client, Client::open(node.socket()));
    clients.push_back(std::move(client));
  }
  return clients;
}

std::string PrivateCluster::with_obituaries(const std::string& sentence) {
  std::string text = sentence;
  int patience_ms = kNodeDeathMs;
  for (size_t index = 0; index < nodes_.size(); index++) {
    const std::string obituary = nodes_[index].obituary(std::exchange(patience_ms, 0));
    if (!obituary.empty()) text += fmt::format(" (node {}: {})", index + 1, obituary);
  }
  return text;
}

}  // namespace objbench
