// SPDX-License-Identifier: Apache-2.0
// directory/host/directory_host.hh -- a directory with its network and its loop: the whole of
// objdir, and what an objd embeds.
#pragma once

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/worker_pool.hh"
#include "directory/etcd/etcd_options.hh"
#include "directory/server/decision_store.hh"
#include "directory/server/directory_server.hh"
#include "fabric/lanes/message_lanes.hh"
#include "fabric/ucx/ucx_fabric.hh"
#include "spill/why_away.hh"

namespace obj {

struct DirectoryHostOptions {
  UcxFabricOptions fabric;  // listen must be given
  LaneOptions lanes;        // the host sets their bounds
  directory::DirectoryOptions directory;
  uint32_t poll_us = kPollUsDefault;
  // The decisions are in etcd; without that, in a file at one of the paths; or else in memory.
  EtcdOptions etcd;
  std::vector<std::string> decision_paths;
  WhyAway why_away = never_away;  // of their folders
};

// Threads: start(), run() and the destructor on one, as UCX demands; request_stop() from any.
class DirectoryHost {
 public:
  // Listens: nodes can connect, and are answered from run() on. On failure: a sentence with cause
  // and mend.
  static std::expected<std::unique_ptr<DirectoryHost>, std::string> start(
      const DirectoryHostOptions& options);

  ~DirectoryHost() { lanes_.pause(); }

  // Serves until stop() or request_stop().
  void run();
  void stop() { stop_bell_.stop(); }
  void request_stop() { stop_bell_.ring(); }
  // Whether a directory that was told to stop at `stop_ns` should go on for nodes that stop with
  // it. Without it they would wait for their whole timeout. It is false when none has handed
  // bytes on for `patience_ns`. Any thread may call this.
  bool is_needed(uint64_t stop_ns, uint64_t patience_ns) const;
  // Serves after run() for as long as it is needed.
  void linger(const std::function<bool()>& may_go_on);

  Reactor& reactor() { return *reactor_; }
  // "host:port", with the real port.
  const std::string& address() const { return fabric_->listen_address(); }
  const directory::DirectoryState& state() const { return server_.state(); }
  const directory::DecisionStore& store() const { return *store_; }

 private:
  DirectoryHost(const DirectoryHostOptions& options, std::unique_ptr<Reactor> reactor,
                std::unique_ptr<WorkerPool> workers, std::unique_ptr<UcxFabric> fabric,
                std::unique_ptr<directory::DecisionStore> store);

  void step_before(uint64_t deadline_ns);

  // In the order of construction: the reactor polls the fabric, and the store wakes the reactor.
  std::unique_ptr<UcxFabric> fabric_;
  std::unique_ptr<Reactor> reactor_;
  std::unique_ptr<WorkerPool> workers_;  // for the journal and the lanes
  TimerQueue timers_;                    // of the lanes
  MessageLanes lanes_;
  std::unique_ptr<directory::DecisionStore> store_;
  directory::DirectoryServer server_;
  StopBell stop_bell_;
  uint64_t asked_ns_ = 0;
  std::atomic<bool> has_members_ = false;
  std::atomic<uint64_t> member_stopped_ns_ = 0;  // kForeverNs: one is stopping now
  std::atomic<uint64_t> handed_on_ns_ = 0;
};

// A directory on a thread of its own, so that its load does not delay the clients of this node.
class DirectoryThread {
 public:
  static std::expected<std::unique_ptr<DirectoryThread>, std::string> start(
      const DirectoryHostOptions& options);
  // Ends the directory, and waits for it.
  ~DirectoryThread();

  const std::string& address() const { return address_; }
  bool is_needed(uint64_t stop_ns, uint64_t patience_ns) const {
    return host_->is_needed(stop_ns, patience_ns);
  }

 private:
  using Started = std::expected<DirectoryHost*, std::string>;

  DirectoryThread() = default;
  Started launch(const DirectoryHostOptions& options);
  void serve(const DirectoryHostOptions& options, std::promise<Started> started);

  std::string address_;
  DirectoryHost* host_ = nullptr;  // the thread's; alive until may_end_
  std::promise<void> may_end_;
  std::thread thread_;
};

}  // namespace obj
