// SPDX-License-Identifier: Apache-2.0
// node/ranges/record_reads.hh -- reads records from the storage that this node reaches, and objects
// from its fallback file, with the orders and completions of a ReadTransport.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "fabric/read_transport.hh"
#include "node/base/node_parts.hh"
#include "node/serve/record_server.hh"

namespace obj {

// How the bytes of successful reads came to their destinations.
struct RecordReadCounters {
  uint64_t direct_bytes = 0;  // the disk wrote them there
  uint64_t copied_bytes = 0;  // out of the window
};

// Whole blocks of a record with block sums go from the disk straight to an aligned destination. All
// other reads, and direct ones that fail, go through a RecordServer of its own. So only private
// memory decides that a record is damaged, and local readers take nothing of the window that serves
// other nodes. See "Reads from this node's storage" in docs/internals/reads.md.
//
// Lifetime: the constructor's arguments must outlive it, and it must outlive storage's reads.
// Threads:  the reactor thread.
class RecordReads {
 public:
  RecordReads(NodeParts& parts, ReadCompletions& completions);

  // `foreign`: the record, if another node wrote it to shared
  // storage. Each order completes once, from a timer; until then its destination may be written.
  void post(const ReadOrder& order, const SpilledObject* foreign);
  // Makes the order fail soon, or when the disk lets go of its destination.
  void cancel(ReadCookie cookie);

  const RecordReadCounters& counters() const { return counters_; }

 private:
  struct Posted {
    ReadOrder order;
    bool is_foreign = false;
    bool is_cancelled = false;
    uint16_t store = 0;                            // of a direct read
    RangeSums sums{};                              // the same
    std::optional<RecordSource::Ticket> ticket{};  // nothing: not requested, or released
    std::optional<Result<void>> result{};
  };
  // The direct reads of one spill directory.
  struct Disk {
    uint32_t reads = 0;
    std::optional<uint64_t> quiet_since_ns{};  // nothing: since the last step
  };

  void step(uint64_t now_ns);
  bool may_read_directly(const ReadOrder& order, uint64_t now_ns) const;
  void read_directly(Posted& posted);
  void on_direct_read(Posted& posted, const Result<void>& result);
  void read_through_window(Posted& posted);
  void end(Posted& posted, const Result<void>& result);
  void complete(ReadCookie cookie);

  ReadCompletions& completions_;
  ForeignRecords foreign_;
  NodeParts& parts_;
  RecordServer server_;
  Timer timer_;
  std::unordered_map<ReadCookie, Posted> posted_;
  std::vector<ReadCookie> unstarted_;
  std::vector<ReadCookie> ended_;
  std::map<uint16_t, Disk> disks_;
  RecordReadCounters counters_;
};

}  // namespace obj
