// SPDX-License-Identifier: Apache-2.0
#include "tools/objd/settings.hh"

#include <grp.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "base/attributes.hh"
#include "base/host_port.hh"
#include "base/os/default_socket.hh"
#include "base/parse.hh"
#include "fabric/listen_address.hh"
#include "node/base/config.hh"
#include "node/network/own_addresses.hh"
#include "node/storage/spill_entries.hh"
#include "tools/daemon/etcd_settings.hh"
#include "tools/daemon/log_settings.hh"
#include "tools/daemon/port_settings.hh"
#include "tools/daemon/rdma_settings.hh"
#include "tools/daemon/secret_settings.hh"
#include "tools/daemon/setting.hh"
#include "tools/daemon/start_wait.hh"
#include "tools/objd/state_setting.hh"
#include "tools/daemon/ucx_settings.hh"

namespace obj {
namespace {

constexpr size_t kDirectoriesMax = 7;
constexpr uint64_t kArenaGranule = uint64_t{2} << 20;

// "0.8", "80%" or "80 %", as 0.8. Empty if the text is no number.
std::optional<double> share_in(std::string_view text) {
  text = trimmed(text);
  const bool is_percent = text.ends_with('%');
  if (is_percent) text = trimmed(text.substr(0, text.size() - 1));
  double value = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || stop != text.data() + text.size()) return std::nullopt;
  return is_percent ? value / 100 : value;
}

std::string comma_hint(const std::string& text) {
  return text.contains(',') ? "; write a decimal point, not a comma" : "";
}

Problem apply_workers(const std::string& text, NodeConfig& node) {
  if (text != "auto") {
    const Problem problem = apply_number(text, 0, 256, node.workers);
    return problem ? Problem(*problem + ", or auto") : problem;
  }
  node.workers = default_workers();
  return {};
}

Problem apply_share_or_size(const std::string& text, uint64_t& bytes,
                            uint64_t whole_bytes = usable_memory_bytes()) {
  if (trimmed(text).ends_with('%')) {
    const double share = share_in(text).value_or(0);
    if (!(share >= 0.01 && share <= 0.95)) return "must be 1% to 95%, or a size" + comma_hint(text);
    const uint64_t percent_bytes = whole_bytes / 100;
    bytes = percent_bytes * static_cast<uint64_t>(std::lround(share * 10'000)) / 100;
  } else {
    const auto size = parse_size(text);
    if (!size) return size.error();
    bytes = *size;
  }
  return {};
}

Problem apply_memory_limit(const std::string& text, NodeConfig& node) {
  node.memory_limit_bytes = 0;
  if (trimmed(text) == "auto") return {};
  if (Problem problem = apply_share_or_size(text, node.memory_limit_bytes))
    return *problem + "; or write auto";
  if (node.memory_limit_bytes == 0) return "must be auto, or a size above 0";
  return {};
}

// REQUIRES: memory_limit has been applied.
uint64_t limited_memory_bytes(const NodeConfig& node) {
  const uint64_t usable_bytes = usable_memory_bytes();
  return node.memory_limit_bytes == 0 ? usable_bytes
                                      : std::min(node.memory_limit_bytes, usable_bytes);
}

// The table takes at most a fifth of what the arena leaves. An arena beyond the limit is on pages
// that the limit does not count.
std::string fitted_objects_max(const NodeConfig& node) {
  constexpr uint64_t kBytesPerObject = 384;
  constexpr uint64_t kObjectsMin = 1024;
  const uint64_t limit_bytes = limited_memory_bytes(node);
  const uint64_t arena_bytes = node.object_store_memory_bytes;
  const uint64_t left_bytes = arena_bytes < limit_bytes ? limit_bytes - arena_bytes : limit_bytes;
  return std::to_string(
      std::clamp<uint64_t>(left_bytes / kBytesPerObject, kObjectsMin, NodeConfig().objects_max));
}

Problem apply_memory(const std::string& text, NodeConfig& node) {
  uint64_t bytes = 0;
  if (Problem problem = apply_share_or_size(text, bytes, limited_memory_bytes(node)))
    return problem;
  bytes -= bytes % kArenaGranule;
  if (bytes == 0) return "must be at least 2 MiB; a number without a unit means bytes";
  node.object_store_memory_bytes = bytes;
  return {};
}

Problem apply_domain(const std::string& typed, std::string& domain) {
  const std::string_view text = trimmed(typed);
  const auto is_control = [](char each) { return static_cast<unsigned char>(each) < ' '; };
  if (text.size() > ClusterConfig::kDomainBytesMax || std::ranges::any_of(text, is_control)) {
    return "must be a name of at most 63 bytes, without control characters";
  }
  domain = text;
  return {};
}

Problem apply_mode(const std::string& typed, NodeConfig& node) {
  const std::string_view text = trimmed(typed);
  uint32_t mode = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc{} || end != text.data() + text.size() || mode > 0777) {
    return "must be an octal file mode such as 0660";
  }
  node.socket_mode = mode;
  return {};
}

Problem apply_access(const std::string& text, AccessPolicy& access) {
  access.daemon_user = ::geteuid();
  return apply_choice(text, {{"all", false}, {"owner", true}}, access.is_for_owners);
}

Problem apply_admin_group(const std::string& typed, AccessPolicy& access) {
  const std::string text(trimmed(typed));
  if (text.empty()) return {};
  uint32_t number = 0;
  if (const group* const found = ::getgrnam(text.c_str())) {
    number = found->gr_gid;
  } else if (apply_number(text, 0, UINT32_MAX - 1, number)) {
    return "names no group; create it, or give its number";
  }
  access.admin_group = number;
  return {};
}

// A number goes first, since 0 and 1 also spell false and true.
Problem apply_numa_node(const std::string& text, int32_t& target) {
  static const std::map<std::string, int32_t> kWords{{"auto", kNumaAuto}, {"off", kNumaOff}};
  const auto number = parse_count(text);
  if (number && *number <= INT16_MAX) {
    target = static_cast<int32_t>(*number);
  } else if (apply_choice(text, kWords, target)) {
    return "must be auto, off or the number of one NUMA node";
  }
  return {};
}

Problem apply_size(const std::string& text, uint64_t least, uint64_t most, uint64_t& target) {
  const auto size = parse_size(text);
  if (!size) return size.error();
  if (*size < least || *size > most) {
    return "must be a size from " + size_text(least) + " to " + size_text(most);
  }
  target = *size;
  return {};
}

Problem apply_chunk_size(const std::string& text, PullOptions& pull) {
  uint64_t bytes = 0;
  if (const Problem problem = apply_size(text, 4096, uint64_t{1} << 30, bytes)) return problem;
  pull.object_chunk_size = static_cast<uint32_t>(bytes);
  return {};
}

// "HOST:PORT", "[V6]:PORT", or nothing.
constexpr const char* kNeedsListen = "needs a `listen` address for other nodes";

Problem apply_address(const std::string& typed, std::string& target) {
  const std::string text(trimmed(typed));
  if (text.find_first_of(" \t;,/") != std::string::npos) {
    return "must be HOST:PORT without blanks or a scheme; only `directory` takes several, "
           "separated by commas";
  }
  uint32_t port = 0;
  const bool has_host = text.contains(':') && !host_part(text).empty();
  if (!text.empty() &&
      (!has_host || apply_number(port_part(text), 0, UINT16_MAX, port).has_value())) {
    return "must be HOST:PORT, such as 10.0.0.7:7461";
  }
  target = text;
  return {};
}

// The host of an address that this node listens on may be a subnet.
Problem apply_own_address(const std::string& text, std::string& target) {
  if (!text.contains('/')) return apply_address(text, target);
  target = trimmed(text);
  return check_subnet_address(target);
}

// Others are told this address, so it must lead here from there.
Problem apply_listen(const std::string& text, ClusterConfig& cluster) {
  if (Problem problem = apply_own_address(text, cluster.listen)) return problem;
  const std::string host = host_part(cluster.listen);
  const bool is_wildcard = host == "0.0.0.0" || host == "*" || host == "[::]" || host == "::";
  if (is_wildcard) return "must name the address at which other nodes reach this one";
  return {};
}

// A size, with or without "/s".
Problem apply_bandwidth(const std::string& typed, uint64_t& target) {
  std::string_view text = trimmed(typed);
  if (text.ends_with("/s")) text.remove_suffix(2);
  // Link rates are given in bits, so "10Gb" may mean an eighth of "10GB".
  const std::string lower = lower_case(text);
  if (text.ends_with('b') || lower.ends_with("bit") || lower.ends_with("bps")) {
    return "may mean bits; give bytes per second, such as 100MiB";
  }
  return apply_size(std::string(text), 0, uint64_t{1} << 50, target);
}

Setting bandwidth_setting(const std::string& key, const std::string& whose, uint64_t& target) {
  return {key, "bytes per second of " + whose + "; 0: no limit", "0",
          [&target](const std::string& value) { return apply_bandwidth(value, target); }};
}

// Alone, a node would run as if it had no directory. REQUIRES: `listen` has been applied.
Problem check_directory_address(const std::string& target, const ClusterConfig& cluster) {
  if (target.empty()) return {};
  if (cluster.listen.empty()) return kNeedsListen;
  if (!target.ends_with(":0") && target == cluster.listen) {
    return "is `listen` of this node; a directory has a port of its own, mostly the one after it";
  }
  return {};
}

// One, or several with commas.
Problem apply_directories(const std::string& text, ClusterConfig& cluster) {
  std::vector<std::string> directories;
  for (std::string& address : split_list(text)) {
    if (Problem problem = apply_address(address, address)) return problem;
    if (Problem problem = check_directory_address(address, cluster)) return problem;
    if (address.empty()) return "has an empty place in its list";
    if (std::ranges::find(directories, address) != directories.end()) {
      return "names " + address + " twice";
    }
    directories.push_back(std::move(address));
  }
  if (directories.size() > kDirectoriesMax) return "must be 1 to 7 addresses";
  cluster.directories = std::move(directories);
  return {};
}

// REQUIRES: `listen` and `directory` have been applied.
Problem apply_directory_listen(const std::string& text, ClusterConfig& cluster) {
  if (Problem problem = apply_own_address(text, cluster.directory_listen)) return problem;
  const std::vector<std::string>& all = cluster.directories;
  const std::string& own = cluster.directory_listen;
  if (Problem problem = check_directory_address(own, cluster)) return problem;
  // The interface of `listen` may come late. The start finds out whether the list has the address.
  const bool is_name_of_listen =
      host_part(own) == host_part(cluster.listen) && !parse_subnet(host_part(own));
  if (is_name_of_listen || names_interface_or_subnet(own)) return {};
  if (!own.empty() && !all.empty() && std::ranges::find(all, own) == all.end()) {
    return "is not in the list `directory`, so that nobody would ask it: add it there, on all "
           "nodes";
  }
  return {};
}

// REQUIRES: `listen`, `directory` and `directory_listen` have been applied.
Problem apply_embedded(const std::string& text, const ClusterConfig& cluster) {
  bool is_embedded = false;
  if (Problem problem = apply_bool(text, is_embedded)) return problem;
  if (is_embedded && !cluster.directories.empty() && cluster.directory_listen.empty()) {
    return "needs `directory_listen`: which one of `directory` does this objd run?";
  }
  if (is_embedded && cluster.listen.empty()) return kNeedsListen;
  return {};
}

// REQUIRES: `listen`, `directory` and `directory_listen` have been applied.
Problem apply_node_ports(const std::string& text, ClusterConfig& cluster) {
  if (Problem problem = apply_port_range(text, cluster.ports)) return problem;
  if (cluster.is_alone() || !cluster.ports.has_range()) return {};
  const uint32_t needed = ports_needed(cluster);
  if (cluster.ports.first + needed - 1 <= cluster.ports.last) return {};
  return "is too small: objd needs " + std::to_string(needed) +
         " ports, and as many again for `objctl restart`";
}

// Being one node of many.
std::vector<Setting> cluster_settings_of(ClusterConfig& cluster) {
  static const std::map<std::string, Transport> kTransports{
      {"auto", Transport::kAuto}, {"verbs", Transport::kVerbs}, {"ucx", Transport::kUcx}};
  const auto listens = [&cluster] { return !cluster.is_alone(); };
  Setting port_range = port_range_setting(cluster.ports);
  port_range.apply = [&](const std::string& value) { return apply_node_ports(value, cluster); };
  return {
      {"listen", "HOST:PORT, INTERFACE:PORT or SUBNET:PORT for other nodes; empty: it is alone", "",
       [&](const std::string& value) { return apply_listen(value, cluster); }},
      {"directory", "HOST:PORT of the directory, or several with commas; empty: this objd runs one",
       "", [&](const std::string& value) { return apply_directories(value, cluster); }},
      {"directory_listen",
       "HOST:PORT of the directory that this objd runs; empty: the port after that of `listen`", "",
       [&](const std::string& value) { return apply_directory_listen(value, cluster); }},
      port_range,
      allowed_networks_setting(cluster.ports),
      {"node_loss_timeout_s",
       "for the directory that this objd runs: a node that is silent for so long is lost", "10",
       [&](const std::string& value) {
         return apply_loss_timeout(value, cluster.loss_timeout_ms);
       }},
      {"tombstone_retention_s",
       "for the directory that this objd runs: how long it keeps deletes for absent nodes",
       "604800",
       [&](const std::string& value) {
         return apply_retention(value, cluster.tombstone_retention_s);
       }},
      {"unconfirmed_objects",
       "withhold, serve or drop objects that may have been deleted while this node was away",
       "withhold",
       [&](const std::string& value) {
         using enum UnconfirmedPolicy;
         return apply_choice(value, {{"withhold", kWithhold}, {"serve", kServe}, {"drop", kDrop}},
                             cluster.unconfirmed);
       }},
      {"stale_reads", "refuse or allow reads while this node cannot hear of deletes and replaces",
       "refuse",
       [&](const std::string& value) {
         return apply_choice(value, {{"refuse", false}, {"allow", true}},
                             cluster.allows_stale_reads);
       }},
      {"embedded_directory", "run the directory in this objd, as it does if `directory` is empty",
       "false", [&](const std::string& value) { return apply_embedded(value, cluster); }, "default",
       true},
      secret_file_setting(cluster.secret, listens),
      accepted_secret_file_setting(cluster.secret, listens),
      {"node_id", "number of this node in the cluster; 0: chosen once, and saved", "0",
       [&](const std::string& value) {
         return apply_number(value, 0, UINT32_MAX, cluster.node_id);
       }},
      net_devices_setting(cluster.net_devices),
      {"same_host",
       "with transport auto: read from the memory of daemons on this host: auto or off", "auto",
       [&](const std::string& value) {
         static const std::map<std::string, bool> kSameHost{{"auto", true}, {"off", false}};
         return apply_choice(value, kSameHost, cluster.same_host);
       }},
      {"failure_domain", "rack or zone; replicas go to different ones; empty: this node alone", "",
       [&](const std::string& value) { return apply_domain(value, cluster.failure_domain); }},
      {"pool", "on: a full node hands cold objects to others; give: it takes none itself; off",
       "on",
       [&](const std::string& value) {
         using enum PoolMode;
         return apply_choice(value, {{"on", kOn}, {"give", kGive}, {"off", kOff}}, cluster.pool);
       }},
      {"stop_timeout_s", "how long a stop goes on without progress; 0: it hands no objects on",
       "20",
       [&](const std::string& value) {
         return apply_number(value, 0, 86'400, cluster.stop_timeout_s);
       }},
      {"warm_connections", "nodes that are connected to before anything is read from them; 0: none",
       "64",
       [&](const std::string& value) {
         return apply_number(value, 0, 256, cluster.warm_connections);
       }},
      {"hints_max", "objects of other nodes whose holders this node remembers, or auto; 0: none",
       "auto",
       [&](const std::string& value) {
         cluster.hints_max.reset();
         return value == "auto" ? Problem()
                                : apply_number(value, 0, 1 << 30, cluster.hints_max.emplace());
       }},
      {"transport", "what reads of other nodes go over: auto, verbs (RDMA) or ucx", "auto",
       [&](const std::string& value) {
         return apply_choice(value, kTransports, cluster.transport);
       }},
      {"direct_reads", "clients read straight from other nodes: all, tcp (not over RDMA) or off",
       "all",
       [&](const std::string& value) {
         using enum DirectReadsMode;
         return apply_choice(value, {{"all", kAll}, {"tcp", kTcp}, {"off", kOff}},
                             cluster.direct_reads);
       }},
      {"rdma_relaxed_ordering", "let the card reorder its PCIe accesses to the arena", "true",
       [&](const std::string& value) { return apply_bool(value, cluster.rdma_relaxed_ordering); }},
      {"rdma_lanes", "queue pairs on each port to each node that is read from", "2",
       [&](const std::string& value) { return apply_number(value, 1, 16, cluster.rdma_lanes); }},
      {"object_chunk_size", "how much of an object one read brings", "1M",
       [&](const std::string& value) { return apply_chunk_size(value, cluster.pull); }},
      {"max_bytes_in_flight", "bytes that reads of other nodes may have under way", "256M",
       [&](const std::string& value) {
         return apply_size(value, 1 << 16, uint64_t{1} << 40, cluster.pull.max_bytes_in_flight);
       }},
      {"pull_timeout_ms", "a source that delivers nothing for so long is left for another", "10000",
       [&](const std::string& value) {
         return apply_number(value, 10, 3'600'000, cluster.pull.pull_timeout_ms);
       }},
      bandwidth_setting("pull_bandwidth", "all pulls to this node", cluster.pull_bandwidth.all),
      bandwidth_setting("pull_bandwidth_get", "pulls that gets wait for",
                        cluster.pull_bandwidth.of_class[PullClass::kGet]),
      bandwidth_setting("pull_bandwidth_wait", "pulls that obj_wait() waits for",
                        cluster.pull_bandwidth.of_class[PullClass::kWait]),
      bandwidth_setting("pull_bandwidth_prefetch", "prefetches and what others push",
                        cluster.pull_bandwidth.of_class[PullClass::kPrefetch]),
      {"heartbeat_ms", "how often idle peers are asked for a sign of life", "200",
       [&](const std::string& value) {
         return apply_number(value, 10, 60'000, cluster.heartbeat_ms);
       }},
  };
}

Problem apply_directories(const std::string& text, std::vector<SpillPath>& target) {
  auto entries = parse_spill_entries(text);
  if (!entries) return entries.error();
  for (const SpillPath& entry : *entries) {
    const std::string& path = entry.path;
    const bool looks_like_list = path.contains(" /") || path.contains(";/") || path.contains(":/");
    if (!entry.is_bucket() && looks_like_list && ::access(path.c_str(), F_OK) != 0) {
      return "names '" + path + "', which does not exist; separate several paths by commas";
    }
  }
  target = std::move(*entries);
  return {};
}

// 0.8, or 80%.
Problem apply_share(const std::string& text, double& target) {
  const double value = share_in(text).value_or(0);
  if (!(value > 0 && value <= 1)) return "must be a share such as 0.8 or 80%" + comma_hint(text);
  target = value;
  return {};
}

// As apply_share() reads it back.
std::string share_text(double share) {
  char text[32];
  return {text, std::to_chars(std::begin(text), std::end(text), share).ptr};
}

// REQUIRES: the threshold has been applied.
Problem apply_low_watermark(const std::string& text, SpillConfig& spill) {
  double low = 0;
  if (const Problem problem = apply_share(text, low)) return problem;
  if (low > spill.threshold) {
    return "must not be above object_spilling_threshold = " + share_text(spill.threshold);
  }
  spill.low_watermark = low;
  return {};
}

// Who sets a threshold below the usual low watermark need not set that too.
std::string fitted_low_watermark(const SpillConfig& spill) {
  return share_text(std::min(SpillConfig().low_watermark, spill.threshold));
}

// REQUIRES: the directories have been applied.
Problem apply_spill_capacity(const std::string& text, SpillConfig& spill) {
  constexpr uint64_t kDirectoryBytesMin = uint64_t{16} << 20;
  if (Problem problem = apply_size(text, 0, uint64_t{1} << 60, spill.capacity_bytes))
    return problem;
  const auto folders = std::ranges::count(spill.directories, false, &SpillPath::is_bucket);
  if (spill.capacity_bytes == 0) return {};
  if (folders == 0 && spill.is_wanted())
    return "does not apply to buckets, and spill_directory names no folder";
  if (spill.capacity_bytes >= static_cast<uint64_t>(folders) * kDirectoryBytesMin) return {};
  return "must be 0, or at least " + size_text(kDirectoryBytesMin) + " for each spill directory";
}

// REQUIRES: the directories have been applied.
Problem apply_drain(const std::string& text, SpillConfig& spill) {
  spill.drain_to_disk = SpillConfig::Drain::kKept;
  if (text == "kept") return {};
  bool is_all = false;
  if (apply_bool(text, is_all)) return "must be true, false or kept";
  if (is_all && !spill.is_wanted()) return "needs a spill_directory to write to";
  spill.drain_to_disk = is_all ? SpillConfig::Drain::kAll : SpillConfig::Drain::kNothing;
  return {};
}

std::vector<Setting> spill_settings_of(SpillConfig& spill) {
  static const std::map<std::string, SpillCodec> kCodecs{
      {"none", SpillCodec::kNone}, {"lz4", SpillCodec::kLz4}, {"zstd", SpillCodec::kZstd}};
  return {
      {"spill_directory",
       "directories and s3:// buckets for objects that leave memory, by commas; empty: only "
       "cache objects leave",
       "", [&](const std::string& value) { return apply_directories(value, spill.directories); }},
      {"s3_credentials_file", "keys for s3:// entries; empty: AWS_ACCESS_KEY_ID and the like", "",
       [&](const std::string& value) -> Problem {
         if (!value.empty() && !value.starts_with('/')) return "must be an absolute path";
         spill.s3_credentials_file = value;
         return {};
       }},
      {"object_spilling_threshold", "share of the arena that only memory holds: spilling begins",
       "0.8", [&](const std::string& value) { return apply_share(value, spill.threshold); }},
      {"object_spilling_low_watermark", "the same, at which it ends", "0.7",
       [&](const std::string& value) { return apply_low_watermark(value, spill); }, "default",
       false, [&] { return fitted_low_watermark(spill); }},
      {"min_spilling_size", "less than this is not spilled before somebody waits for memory", "1M",
       [&](const std::string& value) {
         return apply_size(value, 0, uint64_t{1} << 40, spill.min_spilling_size);
       }},
      {"max_fused_object_count", "small objects written together at most", "2000",
       [&](const std::string& value) {
         return apply_number(value, 1, 1'000'000, spill.max_fused_object_count);
       }},
      {"local_fs_capacity_threshold",
       "share of a file system beyond which nothing is spilled to it", "0.95",
       [&](const std::string& value) { return apply_share(value, spill.capacity_threshold); }},
      {"spill_capacity", "disk space of all spill directories together; 0: no limit", "0",
       [&](const std::string& value) { return apply_spill_capacity(value, spill); }},
      {"spill_compression", "none, lz4 or zstd: objects below 1 MiB that get smaller by it", "none",
       [&](const std::string& value) { return apply_choice(value, kCodecs, spill.compression); }},
      {"spill_copies", "2: each object in two of the directories", "1",
       [&](const std::string& value) { return apply_number(value, 1, 2, spill.copies); }},
      {"spill_scrub_period_s", "each record on disk is read and verified once in so long; 0: never",
       "1209600",
       [&](const std::string& value) {
         return apply_number(value, 0, 366 * 24 * 3600, spill.scrub_period_s);
       }},
      {"oom_grace_period_s",
       "how long a create waits for storage that fails, or before it goes to the fallback file",
       "2",
       [&](const std::string& value) {
         return apply_number(value, 0, 3600, spill.oom_grace_period_s);
       }},
      {"drain_to_disk", "what a clean end spills: true (all objects), kept or false", "kept",
       [&](const std::string& value) { return apply_drain(value, spill); }},
      {"spill_is_ephemeral", "storage ends with this node, so a stop hands on stored objects too",
       "false", [&](const std::string& value) { return apply_bool(value, spill.is_ephemeral); }},
  };
}

std::vector<Setting> fallback_settings_of(FallbackConfig& fallback) {
  return {
      {"fallback_directory",
       "a directory for creates that memory has no room for; empty: they fail", "",
       [&](const std::string& value) -> Problem {
         if (!value.empty() && !value.starts_with('/')) return "must be an absolute path";
         fallback.directory = value;
         return {};
       }},
      {"fallback_capacity", "size of the file there; 0: that of the arena", "0",
       [&](const std::string& value) -> Problem {
         constexpr uint64_t kUnit = uint64_t{2} << 20;
         if (Problem problem = apply_size(value, 0, uint64_t{1} << 50, fallback.capacity_bytes)) {
           return problem;
         }
         fallback.capacity_bytes = (fallback.capacity_bytes + kUnit - 1) / kUnit * kUnit;
         return {};
       }},
  };
}

std::vector<Setting> settings_of(ObjdCommand& command) {
  NodeConfig& node = command.node;
  static const std::map<std::string, HugePages> kHugePages{{"auto", HugePages::kAuto},
                                                           {"off", HugePages::kOff},
                                                           {"transparent", HugePages::kTransparent},
                                                           {"2M", HugePages::k2M},
                                                           {"1G", HugePages::k1G}};
  std::vector<Setting> all{
      {"socket", "Unix socket on which clients connect", default_socket_path(),
       [&](const std::string& value) -> Problem {
         if (value.empty()) return "must be a path";
         node.socket_path = value;
         return {};
       },
       std::getenv("OBJD_SOCKET") != nullptr ? "environment OBJD_SOCKET" : "default"},
      {"socket_mode", "file mode of the socket, octal: who may connect", "0600",
       [&](const std::string& value) { return apply_mode(value, node); }, "default", false,
       // The service's group is made for its clients. A user's group may hold everybody.
       [&] { return node.socket_path == kMachineSocketPath ? "0660" : "0600"; }},
      {"access", "who may delete objects and end scopes: all, or owner (and administrators)", "all",
       [&](const std::string& value) { return apply_access(value, node.access); }},
      {"admin_group", "with access = owner: a group of administrators, beside root and objd's user",
       "", [&](const std::string& value) { return apply_admin_group(value, node.access); }},
      {"memory_limit", "all memory of objd, with the arena: 8G, or auto (the control group's)",
       "auto", [&](const std::string& value) { return apply_memory_limit(value, node); }},
      {"object_store_memory", "size of the arena: bytes, 8G, or 30% of memory", "30%",
       [&](const std::string& value) { return apply_memory(value, node); }},
      {"huge_pages", "auto, off, transparent, 2M or 1G", "auto",
       [&](const std::string& value) { return apply_choice(value, kHugePages, node.huge_pages); }},
      {"huge_pages_reserve", "raise nr_overcommit_hugepages if the pool is too small", "false",
       [&](const std::string& value) { return apply_bool(value, node.huge_pages_reserve); }},
      {"numa_node",
       "NUMA node of the arena and the reactor: auto (the RDMA ports'), off or a number", "auto",
       [&](const std::string& value) { return apply_numa_node(value, node.numa_node); }},
      {"objects_max", "objects that the table holds, up to 10000000", "1048576",
       [&](const std::string& value) {
         return apply_number(value, 16, 10'000'000, node.objects_max);
       },
       "default", false, [&] { return fitted_objects_max(node); }},
      {"poll_us", "how long to poll after the last request before sleeping", "200",
       [&](const std::string& value) { return apply_number(value, 0, 1'000'000, node.poll_us); }},
      {"workers", "threads that move bytes: auto (by the CPUs that objd may use) or a number",
       "auto", [&](const std::string& value) { return apply_workers(value, node); }},
      {"sessions_max", "clients connected at once", "1024",
       [&](const std::string& value) { return apply_number(value, 1, 65536, node.sessions_max); }},
      {"client_requests_max", "operations in flight that one client may ask for", "65536",
       [&](const std::string& value) {
         return apply_power_of_two(value, session::kRequestsMin, session::kRequestsMax,
                                   node.client_requests_max);
       }},
      {"client_pins_max", "views at once that one client may ask for", "65536",
       [&](const std::string& value) {
         return apply_number(value, 1, session::kPinsMax, node.client_pins_max);
       }},
      {"registered_memory_max", "size of all clients' registered buffers: 8G, or 50% of memory",
       "50%",
       [&](const std::string& value) {
         // The clients pay for them, so objd's own control group sets no bound.
         const auto host_bytes = ::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE);
         return apply_share_or_size(value, node.registered_bytes_max,
                                    static_cast<uint64_t>(host_bytes));
       }},
      {"scope_grace_period_s", "how long a scope outlives its last member, unless it says so", "30",
       [&](const std::string& value) {
         return apply_number(value, 0, kScopeGraceMsMax / 1000, node.scope_grace_period_s);
       }},
  };
  std::ranges::move(cluster_settings_of(node.cluster), std::back_inserter(all));
  std::ranges::move(rdma_settings_of(node.cluster.rdma), std::back_inserter(all));
  std::ranges::move(etcd_settings_of(node.cluster.etcd), std::back_inserter(all));
  std::ranges::move(spill_settings_of(node.spill), std::back_inserter(all));
  std::ranges::move(fallback_settings_of(node.fallback), std::back_inserter(all));
  all.push_back(state_setting(node));
  all.push_back(start_wait_setting(command.start_wait_s));
  all.push_back(log_level_setting(command.log_level));
  all.push_back(log_file_setting(command.log_file));
  return all;
}

}  // namespace

bool changes_live(const std::string& key) {
  return key == "log_level" || key == "unconfirmed_objects" || key == "stop_timeout_s" ||
         key == "stale_reads" || key.starts_with("pull_bandwidth");
}

ObjdCommand read_command_line(int argc, char** argv) {
  const Program objd{
      .name = "objd",
      .version = OBJD_VERSION,
      .purpose = "objd keeps immutable objects in shared memory for the processes of this node.",
      .default_config_file = "/etc/objd/objd.conf"};
  ObjdCommand command;
  const CommandLine line = read_command_line(objd, settings_of(command), argc, argv);
  command.what = line.what;
  command.exit_code = line.exit_code;
  command.problem = line.problem;
  command.node.shown = line.shown;
  return command;
}

}  // namespace obj
