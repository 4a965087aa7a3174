// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/spill_stage.hh -- a private daemon that spills, and what is timed on it.
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_daemon.hh"

namespace objbench {

// What one way to or from storage took.
struct SpillPass {
  uint64_t objects = 0;
  uint64_t bytes = 0;
  uint64_t restored_objects = 0;  // of those read, how many were not in memory
  double seconds = 0;
  double cpu_seconds = 0;           // of the daemon
  LatencyHistogram latencies = {};  // of gets, collected in the order in which they were begun

  double bytes_per_second() const { return static_cast<double>(bytes) / seconds; }
  double objects_per_second() const { return static_cast<double>(objects) / seconds; }
  double cpu_seconds_per_gib() const {
    return cpu_seconds * static_cast<double>(uint64_t{1} << 30) / static_cast<double>(bytes);
  }
  // The same time for those only that came from storage, so that a find in memory counts for
  // nothing.
  SpillPass restored() const;
};

struct SpillStageOptions {
  std::string objd;
  std::string directory;     // for socket and log
  std::string storage = {};  // for what is spilled; empty: in `directory`
  uint64_t memory_bytes = uint64_t{256} << 20;
  uint32_t objects_max = 1u << 20;
  uint32_t copies = 1;               // each in a folder of its own
  std::string compression = "none";  // lz4, zstd: objects are filled with what gets half as large
};

// The daemon spills whatever is put, at once.
class SpillStage {
 public:
  static Outcome<SpillStage> open(const SpillStageOptions& options);

  // Puts objects and waits until they are durable: all but the last 4 MiB, or more of a large
  // arena, which objd would keep back, is counted; that then is spilled by name. Without
  // compression the objects are not filled, so that no copy is timed.
  Outcome<SpillPass> write(const std::vector<obj_id>& ids, uint64_t size_bytes);
  // Gets the objects in this order, `in_flight` of them at once, and releases each.
  // REQUIRES: ids are of objects of size_bytes.
  Outcome<SpillPass> read(const std::vector<obj_id>& ids, uint64_t size_bytes, uint32_t in_flight);
  // The same in one multi-get. REQUIRES: the arena holds them all; at most kAtOnceMax.
  Outcome<SpillPass> read_at_once(const std::vector<obj_id>& ids, uint64_t size_bytes);
  static constexpr uint32_t kAtOnceMax = 1 << 17;
  Outcome<void> remove(const std::vector<obj_id>& ids);

  // Writes and deletes so much once, so that what is timed then goes to files that are written
  // already, as in a daemon that runs for long. In objects of the size that is timed: objd has
  // other files for small ones than for large ones.
  Outcome<void> warm_up(uint64_t bytes, uint64_t size_bytes);

  // How much memory the daemon has besides the arena, in bytes.
  Outcome<uint64_t> private_bytes() const;
  // Called now and then while write() runs.
  void set_watcher(std::function<void()> watcher) { watcher_ = std::move(watcher); }

  const std::string& pages() const { return pages_; }
  const std::string& socket() const { return daemon_.socket(); }
  // How the daemon reaches its disk, e.g. "io_uring".
  Outcome<std::string> driver() const;
  PrivateDaemon& daemon() { return daemon_; }

 private:
  SpillStage(const SpillStageOptions& options, PrivateDaemon daemon, Client client,
             std::string pages);

  Outcome<void> put_all(const std::vector<obj_id>& ids, uint64_t size_bytes);
  // Of the status report's storage.
  Outcome<uint64_t> counter(const char* name) const;
  Outcome<void> wait_until_durable(uint64_t objects);
  Outcome<void> wait_until_free();
  Outcome<SpillPass> timed(uint64_t objects, uint64_t bytes,
                           const std::function<Outcome<void>()>& work);

  PrivateDaemon daemon_;
  Client client_;
  std::string pages_;
  uint64_t tail_bytes_;              // how much objd may keep back
  std::vector<std::byte> contents_;  // what objects begin with; empty: whatever the arena holds
  std::function<void()> watcher_;
};

// Files with `bytes` of what a stage wrote to `storage`, or all that it filled if that is less.
// After a pass that wrote more than that, they are full.
Outcome<std::vector<std::string>> written_files(const std::string& storage, uint64_t bytes);

// For reading in random order.
void shuffle(std::vector<obj_id>& ids);

}  // namespace objbench
