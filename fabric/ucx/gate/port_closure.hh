// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/port_closure.hh -- closes a gate to old peers, and remembers that for the next
// start.
#pragma once

#include <unistd.h>

#include <fstream>
#include <memory>
#include <string>
#include <utility>

#include "base/log.hh"
#include "base/loop/workers.hh"
#include "fabric/port_rules.hh"
#include "fabric/ucx/gate/gate.hh"

namespace obj {

// A file at `path` says that the ports have closed. With an empty path nothing is remembered.
// Lifetime: `gate` and `workers` must outlive the calls of close().
class PortClosure {
 public:
  // What the setting means at this start. kAccept forgets a closure.
  static OldPeers at_start(OldPeers setting, const std::string& path) {
    if (setting != OldPeers::kAccept) {
      return ::access(path.c_str(), F_OK) == 0 ? OldPeers::kRefuse : setting;
    }
    ::unlink(path.c_str());
    return setting;
  }

  PortClosure(ucx::Gate& gate, OldPeers setting, std::string path, Workers& workers)
      : gate_(gate),
        is_auto_(setting == OldPeers::kAuto),
        path_(std::move(path)),
        workers_(workers) {}

  void close() {
    if (!is_auto_ || gate_.is_closed()) return;
    gate_.close_to_old_peers();
    log::info("ports_closed", {{"note", "all nodes and directories prove the secret first"}});
    if (path_.empty()) return;
    jobs_ = workers_.open(JobKind::kMayHang, 1);
    jobs_->post([path = path_] { remember(path); }, nullptr);
  }

 private:
  static void remember(const std::string& path) {
    if (std::ofstream(path, std::ios::app)) return;
    log::warn("closure_not_saved", {{"file", path}, {"mend", "set old_peers = refuse"}});
  }

  ucx::Gate& gate_;
  const bool is_auto_;
  const std::string path_;
  Workers& workers_;
  std::unique_ptr<JobQueue> jobs_;
};

}  // namespace obj
