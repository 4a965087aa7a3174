// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/private_cluster.hh -- several objd of our own on this machine, one
// cluster.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/outcome.hh"

namespace objbench {

// The first node runs the directory.
class PrivateCluster {
 public:
  struct Options {
    std::string binary;
    std::string directory;  // each node gets a folder in it
    uint32_t nodes = 2;
    uint64_t memory_bytes = 0;  // of each node's arena
    uint32_t objects_max = 1u << 17;
    std::string transports = "tcp";           // UCX_TLS
    std::string address = "127.0.0.1";        // that all listen on, at ports of their own
    std::vector<std::string> arguments = {};  // further flags, of each node
    bool are_apart = false;                   // each at the CpuPlace of its index
    std::string storage = {};  // each node gets a spill directory in it; empty: no storage
  };

  // Returns once the directory knows all nodes.
  static Outcome<PrivateCluster> start(const Options& options);

  PrivateCluster(PrivateCluster&&) noexcept = default;
  PrivateCluster& operator=(PrivateCluster&&) = delete;
  ~PrivateCluster();

  // Of all clusters that this process starts.
  static const std::string& secret();

  std::vector<std::string> sockets() const;
  std::vector<pid_t> pids() const;
  // Opens a client on each node.
  Outcome<std::vector<Client>> clients() const;

  // Returns `outcome`. If it is a failure, the message also says how each dead node has died.
  template <class T>
  Outcome<T> explain(Outcome<T> outcome) {
    if (!outcome) outcome.error() = with_obituaries(outcome.error());
    return outcome;
  }

 private:
  PrivateCluster() = default;
  std::string with_obituaries(const std::string& sentence);

  std::vector<PrivateDaemon> nodes_;
};

}  // namespace objbench
