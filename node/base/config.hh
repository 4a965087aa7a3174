// SPDX-License-Identifier: Apache-2.0
// node/base/config.hh -- what an operator can choose about one node.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/access.hh"
#include "base/loop/adaptive_spin.hh"
#include "base/secrets.hh"
#include "client/session/layout.hh"
#include "directory/etcd/etcd_options.hh"
#include "directory/replication_messages.hh"
#include "fabric/port_rules.hh"
#include "fabric/pull/pull_class.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/verbs/port_settings.hh"
#include "node/base/numa_plan.hh"
#include "spill/segment_format.hh"
#include "store/host/arena.hh"
#include "store/host/control_groups.hh"

namespace obj {

// Whether a full node hands objects to other nodes, and takes theirs.
enum class PoolMode : uint8_t { kOff, kGive, kOn };

// What a node does with objects that may have been deleted while it was away.
enum class UnconfirmedPolicy : uint8_t { kWithhold, kServe, kDrop };

// A setting as `objd --print-config` and `objctl status` show it.
struct ShownSetting {
  std::string key;
  std::string value;
  std::string origin;  // "default", "environment NAME", "flag", or the configuration file's path
};

// Bytes per second of pulls to this node; 0: no limit. What can be changed while it runs.
struct PullBandwidth {
  uint64_t all = 0;
  PerClass<uint64_t> of_class;
};

// What reads of other nodes go over. kAuto: RDMA verbs to nodes where that works, UCX to the rest.
enum class Transport : uint8_t { kAuto, kVerbs, kUcx };

// Over what clients may read straight from other nodes, and those of other nodes from this one.
enum class DirectReadsMode : uint8_t { kOff, kTcp, kAll };

// Being one node of many. The HOST of `listen` and of `directory_listen` may be an interface or a
// subnet until on_this_host() has replaced it.
struct ClusterConfig {
  std::string listen;                    // HOST:PORT for other nodes; empty: this node is alone
  std::vector<std::string> directories;  // HOST:PORT each; empty: this node runs the only one
  // HOST:PORT of the one that this node runs, one of `directories` if there are any; empty: none of
  // them, or else host of `listen`, its port + 1.
  std::string directory_listen;
  PortRules ports;
  // Of the directory that this node runs.
  EtcdOptions etcd;
  uint32_t loss_timeout_ms = 10'000;
  uint32_t tombstone_retention_s = 7 * 24 * 3600;
  UnconfirmedPolicy unconfirmed = UnconfirmedPolicy::kWithhold;
  bool allows_stale_reads = false;
  Secrets secret;
  uint32_t node_id = 0;     // 0: drawn from the address
  std::string net_devices;  // UCX_NET_DEVICES; empty: chosen by the fabric
  Transport transport = Transport::kAuto;
  DirectReadsMode direct_reads = DirectReadsMode::kAll;
  verbs::PortSettings rdma;
  bool rdma_relaxed_ordering = true;
  uint32_t rdma_lanes = 2;
  PullOptions pull;
  static constexpr size_t kDomainBytesMax = replication::kDomainBytesMax;
  std::string failure_domain;  // empty: the node is a domain of its own
  PoolMode pool = PoolMode::kOn;
  uint32_t stop_timeout_s = 20;
  PullBandwidth pull_bandwidth;
  bool same_host = true;              // daemons on one host read from each other's memory
  uint32_t warm_connections = 64;     // nodes that are connected to before a read needs it
  std::optional<uint32_t> hints_max;  // nothing: by the size of the node
  uint32_t heartbeat_ms = 200;        // a peer that misses four is dead

  bool is_alone() const { return listen.empty(); }
  bool runs_directory() const { return directories.empty() || !directory_listen.empty(); }
};

// One entry of spill_directory.
struct SpillPath {
  std::string path;        // absolute, or s3://BUCKET/PREFIX with its parameters
  bool is_shared = false;  // other nodes reach it, too, and restore from it

  bool is_bucket() const { return path.starts_with("s3://"); }

  friend bool operator==(const SpillPath&, const SpillPath&) = default;
};

// Where objects go when memory runs short.
struct SpillConfig {
  std::vector<SpillPath> directories;    // and buckets; empty: objects live in memory only
  std::string s3_credentials_file;       // empty: they are in the environment
  double threshold = 0.8;                // of the arena not clean: spilling begins
  double low_watermark = 0.7;            // and ends
  uint64_t min_spilling_size = 1 << 20;  // less is not written before somebody waits
  uint32_t max_fused_object_count = 2000;
  double capacity_threshold = 0.95;  // of a file system: fuller than this, nothing is written
  uint64_t capacity_bytes = 0;       // of all spill directories together; 0: no limit
  SpillCodec compression = SpillCodec::kNone;
  uint32_t copies = 1;                       // 2: a second one in another directory
  uint32_t scrub_period_s = 14 * 24 * 3600;  // 0: never
  uint32_t oom_grace_period_s = 2;
  // What a clean end writes to storage.
  enum class Drain : uint8_t { kNothing, kKept, kAll };
  Drain drain_to_disk = Drain::kKept;
  bool is_ephemeral = false;  // the directories may end with this process

  bool is_wanted() const { return !directories.empty(); }
};

// Where creates go when neither memory nor storage has room.
struct FallbackConfig {
  std::string directory;        // an absolute path; empty: there is no fallback file
  uint64_t capacity_bytes = 0;  // a multiple of 2 MiB; 0: as large as the arena

  bool is_wanted() const { return !directory.empty(); }
};

struct NodeConfig {
  std::string socket_path;
  uint32_t socket_mode = 0600;
  AccessPolicy access;
  uint64_t object_store_memory_bytes = 0;  // a multiple of 2 MiB; 0: 30% of usable memory
  uint64_t memory_limit_bytes = 0;         // 0: the control group's, or the machine's memory
  HugePages huge_pages = HugePages::kAuto;
  bool huge_pages_reserve = false;
  int32_t numa_node = kNumaAuto;  // or kNumaOff, or the number of a node
  uint32_t objects_max = 1u << 20;
  uint32_t poll_us = kPollUsDefault;
  uint32_t workers = 1;  // threads for work on bytes, beside the core's
  uint32_t sessions_max = 1024;
  uint32_t client_requests_max = session::kRequestsMax;  // a power of two
  uint32_t client_pins_max = 4 * session::kPinsDefault;
  uint64_t registered_bytes_max = uint64_t{1} << 30;  // of all clients' registered buffers
  uint32_t scope_grace_period_s = 30;
  ClusterConfig cluster;
  SpillConfig spill;
  FallbackConfig fallback;
  std::string state_directory;    // for the journal; empty: that lies beside the socket
  bool is_state_default = false;  // nobody has chosen it, so it follows the host and the socket

  std::vector<ShownSetting> shown;  // for people; not read by the node
};

// The core mostly sleeps while workers are busy, so it needs no CPU of its own. Eight workers come
// near the memory bandwidth of a socket; the other CPUs belong to the programs that objd serves.
inline uint32_t default_workers(uint32_t cpus = usable_cpus()) {
  return cpus > 1 ? std::min(cpus, 8U) : 0;
}

}  // namespace obj
