// SPDX-License-Identifier: Apache-2.0
// node/wiring/cluster.hh -- the node's network: its fabric, its place in the directory, and the
// directory itself if it runs one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/loop/reactor.hh"
#include "fabric/shm/memory_server.hh"
#include "fabric/shm/same_host_reads.hh"
#include "node/base/config.hh"
#include "node/base/node_parts.hh"
#include "node/network/data_plane.hh"
#include "node/wiring/remote_objects.hh"
#include "spill/why_away.hh"
#include "store/object_table.hh"

namespace obj {

class DirectGrants;
class MessageLanes;
class PeerTests;

// What the transports need besides NodeParts.
struct NetworkParts {
  const ObjectTable& table;
  OwnMemory memory;                         // for neighbours
  uint32_t poll_us;                         // of the reactor, and so of an embedded directory
  std::vector<std::string> decision_paths;  // where that directory may keep its decisions
  WhyAway why_away;                         // of their folders
  MemoryLimit* memory_limit = nullptr;      // of the process, and so of that directory
  bool is_successor = false;                // see DataPlaneParts
};

// Lifetime: all parts and the reactor must outlive it.
// Threads:  the reactor thread; an embedded directory has one of its own.
class Cluster : public IoDriver {
 public:
  // Listens, and starts to look for the directory in the background. On failure: a sentence with
  // cause and mend.
  static std::expected<std::unique_ptr<Cluster>, std::string> start(const ClusterConfig& config,
                                                                    uint64_t incarnation,
                                                                    NodeParts& parts,
                                                                    const NetworkParts& network,
                                                                    Reactor& reactor);
  ~Cluster() override;

  RemoteObjects& objects();
  PeerTests& peer_tests();
  MessageLanes& lanes();
  DataPlane& data_plane();
  DirectGrants& direct_grants();
  DirectPlane& direct_plane();

  // IoDriver.
  void step(uint64_t now_ns) override;
  void flush() override;

  void set_pull_bandwidth(const PullBandwidth& bandwidth);

  // For people.
  SourceNode self() const;
  const std::string& address() const;            // where other nodes reach this one
  const std::string& directory_address() const;  // as other nodes name it: one, or a list
  bool has_directory() const;                    // this node runs it, or one of them
  // See DirectoryHost::is_needed().
  bool is_directory_needed(uint64_t stop_ns, uint64_t patience_ns) const;
  std::string transport_text() const;
  SameHostCounts same_host() const;
  PayloadCounts payload() const;
  std::vector<ReadPath> read_paths() const;
  verbs::Downgrades downgrades() const;  // see DataPlane

 private:
  class Impl;
  explicit Cluster(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace obj
