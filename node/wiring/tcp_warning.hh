// SPDX-License-Identifier: Apache-2.0
// node/wiring/tcp_warning.hh -- tells whoever has started the node that it reads without RDMA.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/loop/timer_queue.hh"
#include "node/base/config.hh"
#include "node/wiring/cluster.hh"

namespace obj {

// It warns once: when the host has a device but the node has no usable port, or when bytes come
// over TCP from a node that verbs does not reach. A broken path alone is no reason, because each
// node that ends leaves one.
//
// Lifetime: the cluster and the timers outlive it.
class TcpWarning {
 public:
  struct Starter {
    std::function<void(const std::string&)> tell;  // gets the cause and the fix, as sentences
    std::function<bool()> is_restarting;           // for which the node closes its ports
  };

  // REQUIRES: the node has Transport::kAuto.
  TcpWarning(Cluster& cluster, TimerQueue& timers, Starter starter);
  TcpWarning(const TcpWarning&) = delete;
  TcpWarning& operator=(const TcpWarning&) = delete;
  ~TcpWarning();

  // Not for the successor of a restart, which opens its ports in the background.
  void check_start(const ClusterConfig& config);

 private:
  void check_ports(uint64_t now_ns);
  void on_tcp_bytes(SourceNode holder);
  void warn_of_ports();
  void warn(const std::string& whom, const std::string& cause_and_fix);

  Cluster& cluster_;
  Starter starter_;
  Timer timer_;
  bool has_warned_ = false;
};

}  // namespace obj
