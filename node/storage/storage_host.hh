// SPDX-License-Identifier: Apache-2.0
// node/storage/storage_host.hh -- the node's storage with its directories: what drives it.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "node/base/config.hh"
#include "node/base/node_parts.hh"
#include "node/storage/storage.hh"
#include "spill/driven_tier.hh"
#include "spill/why_away.hh"

namespace obj {

class DrainLimit;

// Lifetime: all parts must outlive it, and so must the reactor that it is added to.
// Threads:  the reactor thread.
class StorageHost : public IoDriver {
 public:
  // Opens the directories and takes stock of what is in them. On failure: a sentence with cause and
  // mend. `node_id` names this node's records where other nodes write too, and `identity` tells
  // this daemon from another with that id. `jobs` reports the jobs of the parts' workers while the
  // node stops.
  static std::expected<std::unique_ptr<StorageHost>, std::string> start(
      const SpillConfig& config, uint32_t node_id, NodeParts& parts, Reactor& reactor,
      EventSource& jobs, const WhyAway& why_away = never_away, uint64_t identity = 0);
  // Waits for what the disks have still to do.
  ~StorageHost() override;

  Storage& storage() { return storage_; }
  // Of what could not be opened as well.
  SpillStatus tier_status() const;

  // IoDriver.
  void step(uint64_t now_ns) override { has_more_ = tier_->step(now_ns); }
  void flush() override { alarm_.fire_at(has_more_ ? 0 : tier_->due_ns()); }

  // For a clean end: writes everything that could be lost, and tries again what fails. It blocks
  // until the writes keep failing, storage has taken no bytes for `patience_ns`, or may_go_on()
  // says false, which is asked several times a second. How many objects are left that would be
  // lost.
  uint64_t drain(uint64_t patience_ns, const std::function<bool()>& may_go_on,
                 Unsafe which = Unsafe::kAll);

 private:
  StorageHost(std::unique_ptr<DrivenTier> tier, NodeParts& parts, const StorageOptions& options,
              EventSource& jobs);
  void finish_writes(DrainLimit& limit);

  EventSource& jobs_;
  std::unique_ptr<DrivenTier> tier_;
  std::vector<SpillDirectoryStatus> left_out_;
  Storage storage_;
  Timer alarm_;
  bool has_more_ = false;
};

}  // namespace obj
