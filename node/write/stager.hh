// SPDX-License-Identifier: Apache-2.0
// node/write/stager.hh -- makes this node's copies of replicated and durable puts, before those
// take effect. See "Staged puts" in docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "node/write/staged_fetches.hh"

namespace obj {

class WriteLink;

// It decides nothing: a staged copy stays until the leader has it granted or dropped.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Stager {
 public:
  using PutName = directory::PutName;

  Stager(NodeParts& parts, PullDriver& driver, WriteLink& link);

  // Tells the leader of a put that this node has staged for its client.
  void begin(const PutName& put);
  void take(const directory::writes::Stage& order);
  // Ends the fetches that a removal covers. Call it before the removal is carried out.
  void on_removal(const directory::Tombstone& tombstone);
  // Ends all fetches without a reply.
  void cancel_fetches();
  // The node stops, so it ends the stages that it has not confirmed.
  void refuse_fetches();
  [[nodiscard]] size_t reads_in_flight() const { return fetches_.reads_in_flight(); }

 private:
  void on_fetched(const PutName& put, replication::Reply reply, const std::string& why);
  void answer(const PutName& put, uint64_t number, replication::Reply reply,
              const std::string& why = {});
  void confirm(const PutName& put, uint64_t number);

  NodeParts& parts_;
  WriteLink& link_;
  StagedFetches fetches_;
  std::map<PutName, uint64_t> fetching_;  // with the number of the latest order
};

}  // namespace obj
