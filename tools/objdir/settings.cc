// SPDX-License-Identifier: Apache-2.0
#include "tools/objdir/settings.hh"

#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include "tools/daemon/etcd_settings.hh"
#include "tools/daemon/log_settings.hh"
#include "tools/daemon/port_settings.hh"
#include "tools/daemon/rdma_settings.hh"
#include "tools/daemon/secret_settings.hh"
#include "tools/daemon/setting.hh"
#include "tools/daemon/start_wait.hh"
#include "tools/daemon/state_directory.hh"
#include "tools/daemon/ucx_settings.hh"

namespace obj {
namespace {

Setting number(const std::string& key, const std::string& help, const std::string& by_default,
               uint32_t least, uint32_t most, uint32_t& target) {
  return {key, help, by_default, [least, most, &target](const std::string& value) {
            return apply_number(value, least, most, target);
          }};
}

// REQUIRES: `listen` has been applied.
Setting decisions_setting(ObjdirCommand& command) {
  // Nothing tells the next start of a directory on any port from another directory.
  const auto own_folder = [&listen = command.host.fabric.listen] {
    return listen.ends_with(":0") ? "" : default_state_folder("objdir-" + listen, listen);
  };
  const auto take = [&command](const std::string& folder, bool is_default) {
    if (folder.empty()) return;
    command.host.decision_paths = {folder + "/objdir.decisions"};
    if (is_default) command.default_state_directory = folder;
  };
  return state_directory_setting("a folder for the decisions, unless etcd keeps them", own_folder,
                                 take);
}

Setting memory_limit_setting(uint64_t& bytes) {
  return {"memory_limit", "all memory of objdir: 8G, or auto (the control group's)", "auto",
          [&bytes](const std::string& value) -> Problem {
            bytes = 0;
            if (trimmed(value) == "auto") return {};
            const auto size = parse_size(value);
            if (!size) return size.error() + "; or write auto";
            if (*size == 0) return "must be auto, or a size above 0";
            bytes = *size;
            return {};
          }};
}

std::vector<Setting> settings_of(ObjdirCommand& command) {
  UcxFabricOptions& fabric = command.host.fabric;
  directory::DirectoryOptions& directory = command.host.directory;
  std::vector<Setting> all{
      {"listen", "HOST:PORT, INTERFACE:PORT or SUBNET:PORT on which nodes connect",
       "127.0.0.1:7710",
       [&](const std::string& value) -> Problem {
         fabric.listen = trimmed(value);
         if (fabric.listen.empty()) return "must be HOST:PORT";
         return check_subnet_address(fabric.listen);
       }},
      port_range_setting(fabric.ports),
      allowed_networks_setting(fabric.ports),
      secret_file_setting(fabric.secret, [] { return true; }),
      accepted_secret_file_setting(fabric.secret, [] { return true; }),
      net_devices_setting(fabric.net_devices),
      number("lease_ms", "a node that is silent for so long is dead", "1000", 100, 600'000,
             directory.lease_ms),
      number("rebuild_grace_ms", "after the start, how long nodes may take to find the way back",
             "3000", 0, 3'600'000, directory.rebuild_grace_ms),
      number("inventory_stall_ms", "a node whose inventory stands still for so long is dead",
             "10000", 100, 3'600'000, directory.inventory_stall_ms),
      {"node_loss_timeout_s", "a node that is silent for so long is lost, with its objects", "10",
       [&](const std::string& value) {
         return apply_loss_timeout(value, directory.loss_timeout_ms);
       }},
      {"tombstone_retention_s", "how long deletes are kept for absent nodes", "604800",
       [&](const std::string& value) {
         return apply_retention(value, directory.tombstone_retention_s);
       }},
      number("tombstones_max", "deletes kept for absent nodes; each takes about 400 bytes",
             "1000000", 1, 100'000'000, directory.tombstones_max),
      number("nodes_max", "nodes alive at once", "16384", 1, 16'384, directory.nodes_max),
      number("objects_max", "objects known at once; each takes 90 to 100 bytes of memory",
             "1073741824", 1, directory::ObjectMap::kRecordsMax, directory.objects_max),
      number("subscriptions_per_peer_max", "objects that one node may subscribe to", "131072", 1,
             1u << 24, directory.subscriptions_per_peer_max),
      number("poll_us", "how long to poll after the last message before sleeping", "200", 0,
             1'000'000, command.host.poll_us),
      memory_limit_setting(command.memory_limit_bytes),
      decisions_setting(command),
  };
  std::ranges::move(rdma_settings_of(command.host.lanes.ports), std::back_inserter(all));
  std::ranges::move(etcd_settings_of(command.host.etcd), std::back_inserter(all));
  all.push_back(start_wait_setting(command.start_wait_s));
  all.push_back(log_level_setting(command.log_level));
  all.push_back(log_file_setting(command.log_file));
  return all;
}

}  // namespace

ObjdirCommand read_objdir_command_line(int argc, char** argv) {
  const Program objdir{.name = "objdir",
                       .version = OBJD_VERSION,
                       .purpose = "objdir knows which node of a cluster holds which object.",
                       .default_config_file = "/etc/objd/objdir.conf"};
  ObjdirCommand command;
  command.line = read_command_line(objdir, settings_of(command), argc, argv);
  return command;
}

}  // namespace obj
