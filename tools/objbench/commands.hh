// SPDX-License-Identifier: Apache-2.0
// tools/objbench/commands.hh -- objbench's commands and their options.
//
// Each run function prints its report on standard output and problems on standard error. It returns
// the exit status: 2 for a mistake of the caller, and 1 if the load failed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/objbench/harness/supervisor.hh"
#include "tools/objbench/load/load_run.hh"
#include "tools/objbench/load/remote_load.hh"
#include "tools/objbench/load/shuffle_plan.hh"

namespace objbench {

struct FiguresOptions {
  std::vector<std::string> names;  // empty: all
  std::string objd;                // empty: find one
  std::string rdma_device;         // empty: the first that is up
  uint32_t repeat = 3;
  bool as_json = false;
  bool as_markdown = false;
  bool list = false;
};

// Returns 0 whether the targets are met or not.
int run_figures(const FiguresOptions& options, Supervisor& supervisor);

struct LocalOptions {
  LoadSpec load;
  std::string socket;         // of a running objd; empty: a private one
  std::string objd;           // binary of the private one; empty: find one
  uint64_t memory_bytes = 0;  // its arena; 0: as much as the load needs
  bool as_json = false;
};

int run_local(const LocalOptions& options, Supervisor& supervisor);

struct RemoteOptions {
  RemoteSpec load;
  std::vector<std::string> sockets;  // of a running cluster; empty: a private one
  uint32_t spawn = 0;                // nodes of the private one; 0: as many as the load needs
  uint64_t chunk_bytes = 0;          // its object_chunk_size; 0: objd's default
  uint64_t memory_bytes = 0;         // of each arena; 0: as much as the load needs
  std::string transport;             // its data plane: "verbs", "ucx"; empty: as objd chooses
  std::string rdma_device;           // for verbs; empty: the first that is up
  std::string transports = "tcp";    // its UCX_TLS, and that of the comparison
  std::string objd;                  // its binary; empty: find one
  bool compare = false;              // with ucx_perftest, or perftest for verbs
  bool as_json = false;
};

int run_remote(const RemoteOptions& options, Supervisor& supervisor);

struct ShuffleOptions {
  ShuffleSpec spec;  // its ratio is not used
  std::vector<double> ratios = {0.5, 2, 10};
  std::string directory;           // for the spill directories; empty: $TMPDIR
  std::string transports = "tcp";  // UCX_TLS
  std::string objd;                // empty: find one
  bool as_json = false;
};

int run_shuffle(const ShuffleOptions& options, Supervisor& supervisor);

struct CacheOptions {
  static constexpr uint32_t kChatRequests = 4000;

  std::optional<std::string> file;  // nothing: a synthetic trace
  uint32_t requests = 0;            // 0: all of the file, or kChatRequests
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t writers = 1;
  uint64_t memory_bytes = 16 << 20;  // of each node
  uint64_t block_bytes = 64 << 10;
  std::string transports = "tcp";  // UCX_TLS
  std::string objd;                // empty: find one
  bool as_json = false;
};

int run_cache(const CacheOptions& options, Supervisor& supervisor);

struct SpillOptions {
  std::vector<uint64_t> sizes_bytes = {4 << 10, 64 << 10, 1 << 20};
  uint64_t total_bytes = 0;  // of each size; 0: 1 GiB, or 4 arenas if that is more
  uint64_t memory_bytes = uint64_t{256} << 20;  // of the arena
  uint32_t in_flight = 0;                       // gets; 0: 32, or as many as fit
  uint32_t copies = 1;
  std::string compression = "none";
  std::string directory;  // where objects are spilled; empty: the one for temporary files
  std::string objd;       // the daemon's binary; empty: find one
  bool compare = false;   // with fio
  bool as_json = false;
};

int run_spill(const SpillOptions& options, Supervisor& supervisor);

struct AcceptOptions {
  std::string report = "objd-accept.json";
  bool allows_tcp = false;
  uint32_t rounds = 1000;
  int32_t timeout_s = 120;
};

// Rank 0 writes the report and prints a summary. Returns the exit status: 1 if a check failed on
// any host, 2 if it was started wrongly.
int run_accept(const AcceptOptions& options);

}  // namespace objbench
