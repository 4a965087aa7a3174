// SPDX-License-Identifier: Apache-2.0
// node/etcd/fenced_log.hh -- writes a PackedLog to etcd, for as long as one tenure lasts.
// See "Decisions" in docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "node/etcd/election.hh"
#include "node/etcd/gateway.hh"
#include "node/etcd/packed_log.hh"

namespace obj::etcd {

// Lifetime: `gateway` must outlive it.  Threads: one.
class FencedLog {
 public:
  enum class Progress : uint8_t {
    kMore,     // call again
    kDone,     // all is written
    kDeposed,  // the tenure is over
  };

  // REQUIRES: `packed` was read during the tenure.
  FencedLog(Gateway& gateway, std::string prefix, const Tenure& tenure, PackedLog packed)
      : gateway_(gateway),
        prefix_(std::move(prefix)),
        tenure_(tenure),
        packed_(std::move(packed)) {}

  // Blocks for one transaction. After an error, the next call repeats it.
  Answer<Progress> write_some();
  PackedLog& packed() { return packed_; }

  // Discards etcd's history if enough has been written since the last time. Compaction concerns
  // all keys, so this leaves an etcd alone that has others than ours.
  void compact_if_due();

 private:
  std::string key_of(uint64_t number) const;
  Json fence() const;

  Gateway& gateway_;
  const std::string prefix_;
  const Tenure tenure_;
  PackedLog packed_;
  uint64_t history_bytes_ = 0;  // written in this tenure, roughly
  uint64_t compact_at_bytes_ = 1;
  bool has_told_of_sharing_ = false;
};

}  // namespace obj::etcd
