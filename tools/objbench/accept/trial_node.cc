// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/accept/trial_node.hh"

#include <sched.h>

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace objbench {
namespace {

bool is_network_setting(std::string_view key) {
  constexpr std::array kOthers{
      "allowed_networks", "direct_reads",      "heartbeat_ms", "max_bytes_in_flight",
      "net_devices",      "object_chunk_size", "poll_us",      "port_range",
      "pull_timeout_ms",  "same_host",         "secret_file",  "transport",
  };
  return key.starts_with("rdma_") || std::ranges::count(kOthers, key) > 0;
}

std::vector<std::string> trial_arguments(const nlohmann::json& job, const TrialNode::Plan& plan,
                                         const std::string& storage) {
  const std::string address = job.value("/cluster/address"_json_pointer, "");
  const std::string any_port = address.substr(0, address.rfind(':')) + ":0";
  std::map<std::string, std::string> settings{{"listen", any_port},
                                              {"node_id", json_text(job.at("cluster").at("node"))},
                                              {"spill_directory", storage},
                                              {"local_fs_capacity_threshold", "1"},
                                              {"pool", "off"},
                                              {"drain_to_disk", "false"}};
  if (plan.directory.empty()) {
    settings["directory_listen"] = any_port;
  } else {
    settings["directory"] = plan.directory;
  }
  for (const auto& [key, setting] : job.at("config").items()) {
    if (!is_network_setting(key) || setting.value("origin", "") == "default") continue;
    settings[key] = setting.value("value", "");
  }
  std::vector<std::string> arguments;
  for (const auto& [key, value] : settings) {
    arguments.push_back("--" + key);
    std::ranges::replace(arguments.back(), '_', '-');
    arguments.push_back(value);
  }
  return arguments;
}

}  // namespace

Outcome<TrialNode> TrialNode::start(const Ring& ring, const Plan& plan) {
  OBJ_TRY(const nlohmann::json job, ring.client().status());
  // A launcher binds each rank to one core, which the new daemon would have to share with it.
  if (cpu_set_t cpus; ::sched_getaffinity(job.value("pid", 0), sizeof cpus, &cpus) == 0) {
    ::sched_setaffinity(0, sizeof cpus, &cpus);
  }
  OBJ_TRY(const std::string binary, find_daemon_binary(""));
  OBJ_TRY(TemporaryDirectory folder, TemporaryDirectory::create());
  OBJ_TRY(PrivateDaemon daemon,
          PrivateDaemon::start({.binary = binary,
                                .directory = folder.path(),
                                .memory_bytes = plan.arena_bytes,
                                .objects_max = 16384,
                                .arguments = trial_arguments(job, plan, folder.path())}));
  OBJ_TRY(Client client, daemon.explain(Client::open(daemon.socket())));
  return TrialNode{std::move(folder), std::move(daemon), std::move(client)};
}

}  // namespace objbench
