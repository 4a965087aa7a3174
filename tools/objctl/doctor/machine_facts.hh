// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/machine_facts.hh -- what doctor knows of a machine and its objd before it
// judges.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace objctl {

// A TCP address of objd or of its directory, and what became of an attempt on it.
struct PortFact {
  enum class State : uint8_t {
    kNotAsked,   // there is no such address
    kConnected,  // something accepts connections there
    kFree,       // nothing is bound there, and something could be
    kFailed,     // neither; `problem_errno` says why
    kUnknownHost,
    kHiddenLoopback,  // the host is a name, not localhost, and leads to this machine alone
  };
  State state = State::kNotAsked;
  std::string address;
  int problem_errno = 0;
};

struct RdmaPort {
  std::string device;
  uint32_t number = 0;
  std::string obstacle{};  // why objd cannot use it; empty: it can
  std::string link{};      // e.g. "RoCE, 100 Gbit/s, MTU 4096"
  std::string gids{};      // one of each kind, in the order in which objd tries them
  // Of its device.
  uint32_t queue_pairs_max = 0;
  uint32_t reads_max = 0;  // under way on a queue pair
  uint64_t region_bytes_max = 0;
};

// How objd reaches another node's memory.
struct ReadWay {
  uint64_t node = 0;
  bool is_rdma = false;
  std::string text;  // what it goes over, or why not over RDMA
};

// This user may not connect to objd.
struct SocketRefusal {
  std::string path;  // what keeps the user out: the socket, or a folder above it
  bool is_folder = false;
  std::string group;  // whose members are let in; empty: no group that one should join
  std::string user;
};

struct SpillDirectoryFact {
  std::string path;
  bool is_working = true;
  std::string failure{};  // why it does not
  uint64_t damaged_records = 0;
};

struct StorageFact {
  std::string trouble;  // why nothing can be written now, in objd's words; empty: it can
  std::vector<SpillDirectoryFact> directories;
};

// What the leader has last seen of its etcd.
struct EtcdFact {
  uint64_t members = 0;   // 0: there is no etcd
  std::string down_urls;  // of the members that are down
  uint64_t size_bytes = 0;
  uint64_t quota_bytes = 0;  // 0: unknown
  uint64_t alarms = 0;
};

// Of this node's clients.
struct DirectFact {
  uint64_t reads = 0;
  uint64_t refused = 0;
  bool has_unused_queue_pairs = false;  // objd has granted some, and no byte has come over one
  std::string trouble{};
  bool are_set_ups_failing = false;
};

// Where the messages to nodes and directories travel.
struct MessageFact {
  bool is_known = false;  // objd runs, and is in a cluster
  std::string why_off{};
  uint64_t sent_by_rdma = 0;
  uint64_t sent_by_ucx = 0;
  uint64_t fallen_back = 0;  // connections
  std::string trouble{};
};

// What objd has heard of the whole cluster.
struct GapFact {
  uint64_t away = 0;   // a node that may yet return with the files
  std::string folder;  // empty: all
};

struct FolderFacts {
  std::vector<GapFact> gaps{};
  // What killed writers of release 0.5 have left.
  std::vector<std::string> nameless_scopes{};
  bool has_intents = false;
};

struct ClusterFact {
  std::string leader;          // its address; empty: objd reaches none
  std::string leader_error;    // why not
  bool refuses_reads = false;  // objd's lease has ended
  std::string store_error;     // why the leader cannot store its decisions
  uint64_t nodes_absent = 0;
  std::string absent_nodes;  // their numbers
  uint64_t missing_objects = 0;
  uint64_t lost_objects = 0;
  uint64_t under_replicated_objects = 0;
  uint64_t repairs = 0;
  uint64_t node = 0;                // the number of this one
  uint64_t withheld_objects = 0;    // on this node
  std::string withheld_examples{};  // their names, fit to print
  EtcdFact etcd{};
  DirectFact direct{};
  MessageFact messages{};
};

// Nothing, in an optional, means: this could not be found out.
struct MachineFacts {
  // The daemon.
  std::string socket;         // where objctl was told to look; empty: the default place
  std::string daemon_absent;  // why none answers; empty: one does
  FolderFacts folders{};
  bool is_daemon_there = false;  // something has the socket, though it does not answer us
  std::optional<SocketRefusal> refusal;
  std::string arena_pages;               // what the running one's arena is made of; empty: unknown
  uint64_t arena_bytes = 0;              // of the running one, or of the one that is planned
  uint64_t small_page_bytes = 0;         // of the running one's arena
  uint64_t buffer_small_page_bytes = 0;  // of its clients' registered buffers
  std::string numa;                      // its NUMA placement; empty: unknown
  std::string numa_warning;              // what of that could not be done

  // Memory.
  uint64_t memory_bytes = 0;  // the machine's, or what its cgroup leaves objd
  uint64_t available_bytes = 0;
  std::string memory_limit;  // the cgroup's file that leaves no more; empty: none does
  std::optional<uint64_t> shm_free_bytes;  // of /dev/shm; nothing: it is not there
  bool may_lock_all = false;               // CAP_IPC_LOCK
  std::optional<uint64_t> memlock_bytes;   // RLIMIT_MEMLOCK; nothing: unlimited
  uint64_t huge_pages_free = 0;            // 2 MiB each
  uint64_t huge_pages_overcommit = 0;
  bool gets_transparent_pages = false;  // in a trial with 2 MiB of shared memory

  std::optional<StorageFact> storage;  // nothing: the running objd has none, or none runs

  // Devices and the kernel.
  std::vector<RdmaPort> rdma_ports;
  int io_uring_disabled = 0;  // kernel.io_uring_disabled; 0 also where there is no such setting
  int io_uring_errno = 0;     // of an attempt to set one up; 0: it worked

  // The network.
  std::optional<std::vector<std::string>> ucx_transports;  // as ucx_info lists them
  bool is_alone = true;                                    // objd has no listen address
  std::string transport_in_use;                            // as objd reports it; may be empty
  std::vector<ReadWay> ways;                               // known only to one that uses RDMA
  PortFact listen;
  PortFact directory;                       // of several: one that cannot be reached, if any
  PortFact own_directory;                   // where a planned objd that is told of none runs it
  std::optional<bool> directory_connected;  // as objd reports it
  std::string directories_missing;          // of several, those to which it is not, with commas
  std::string directory_trouble;            // why not, in its words; may be empty
  std::string secret_file;                  // of the running objd; may be empty
  std::string accepted_secret_file;         // the same

  std::vector<std::string> outdated_secrets;  // keys whose files no longer hold what is in use
  std::string bypassed_tunnel;                // the interface of `listen`, if RDMA goes around it

  std::optional<ClusterFact> cluster;  // nothing: the running objd does not tell, or none runs

  bool reads_over_verbs() const { return transport_in_use.starts_with("verbs over "); }
};

}  // namespace objctl
