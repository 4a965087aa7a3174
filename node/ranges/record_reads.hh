// SPDX-License-Identifier: Apache-2.0
// node/ranges/record_reads.hh -- reads records from the storage that this node reaches, with the
// orders and completions of a ReadTransport.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "fabric/read_transport.hh"
#include "node/cluster/cluster_parts.hh"
#include "node/cluster/record_server.hh"

namespace obj {

// A RecordServer of its own does the reading, so a record is verified as it is for another node,
// and local readers take nothing of the window that serves other nodes.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class RecordReads {
 public:
  RecordReads(const ClusterParts& parts, ReadCompletions& completions);

  // An order of no bytes is a check. `foreign`: the record, if another node wrote it to shared
  // storage. Each order completes once, from step().
  void post(const ReadOrder& order, const SpilledObject* foreign);
  // Makes the order fail at the next step(). Its destination is not written any more.
  void cancel(ReadCookie cookie);

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const { return ended_.empty() ? server_.next_deadline_ns() : 0; }
  // False: nothing is due until the next post().
  bool is_active() const { return !posted_.empty() || next_deadline_ns() != kForeverNs; }

 private:
  struct Posted {
    ReadOrder order;
    bool is_foreign = false;
    std::optional<RecordSource::Ticket> ticket{};  // nothing: released
    std::optional<Result<SlotSighting>> result{};
  };

  void on_reply(ReadCookie cookie, const Result<RecordReply>& reply);
  void complete(ReadCookie cookie);

  ReadCompletions& completions_;
  ForeignRecords foreign_;
  RecordServer server_;
  std::unordered_map<ReadCookie, Posted> posted_;
  std::vector<ReadCookie> ended_;
};

}  // namespace obj
