// SPDX-License-Identifier: Apache-2.0
// directory/etcd/etcd_decision_store.hh -- the DecisionStore of directories that share an etcd.
// See docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/secrets.hh"
#include "directory/etcd/etcd_options.hh"
#include "directory/server/decision_store.hh"

namespace obj {

// One thread holds the lease, and another one loads and commits, so that a renewal never waits
// behind their work. A third watches etcd's health. The reactor thread only exchanges state with
// them.
//
// Lifetime: the reactor must outlive it.  Threads: the reactor thread.
class EtcdDecisionStore : public directory::DecisionStore, private FdHandler {
 public:
  // Does not wait for etcd. `secrets` are the cluster's, and `name` tells administrators who leads.
  // On failure: a sentence with cause and fix.
  static std::expected<std::unique_ptr<EtcdDecisionStore>, std::string> start(
      const EtcdOptions& options, const Secrets& secrets, const std::string& name, uint64_t random,
      Reactor& reactor);
  // Revokes the lease, which takes seconds if etcd does not answer.
  // REQUIRES: the directory answers nobody any more.
  ~EtcdDecisionStore() override;

  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return lease_ ? lease_->until_ns : kForeverNs; }
  std::optional<directory::Lease> lease() const override { return lease_; }
  std::vector<directory::Decision> load() override { return std::exchange(loaded_, {}); }
  void commit(const directory::Epoch& epoch, uint64_t number,
              std::vector<directory::Decision> changes) override;
  uint64_t committed() const override { return committed_; }
  void change_identity() override;
  bool is_elected() const override { return true; }
  std::string error() const override { return error_; }
  std::optional<directory::EtcdHealth> etcd_health() const override { return health_; }

 private:
  class Threads;

  EtcdDecisionStore(std::unique_ptr<Threads> threads, Reactor& reactor);
  void on_ready() override {}  // step() follows
  void set_error(const std::string& cause);

  const std::unique_ptr<Threads> threads_;
  Reactor& reactor_;
  bool is_watched_ = false;

  std::optional<directory::Lease> lease_;
  std::vector<directory::Decision> loaded_;
  uint64_t committed_ = 0;
  std::string error_;
  std::optional<directory::EtcdHealth> health_;
};

}  // namespace obj
