// SPDX-License-Identifier: Apache-2.0
// directory/etcd/fenced_log.hh -- reads a PackedLog from etcd, and writes it there for as long as
// one term lasts. See "Decisions" in docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "directory/etcd/election.hh"
#include "directory/etcd/gateway.hh"
#include "directory/etcd/packed_log.hh"

namespace obj::etcd {

// Reads the log's values. A standby keeps its copy fresh, so that it has little to read when it
// takes over.
//
// Lifetime: `gateway` must outlive it.  Threads: one.
class LogCopy {
 public:
  LogCopy(Gateway& gateway, std::string prefix) : gateway_(gateway), prefix_(std::move(prefix)) {}

  // Blocks. After a success during which nobody wrote, the copy is exact. An error keeps what has
  // been read.
  Answer<void> catch_up();
  // Returns the log and empties the copy. It returns nothing if the log has a value that this objd
  // does not understand.
  std::optional<PackedLog> take();

 private:
  struct Value {
    uint64_t revision = 0;
    std::string bytes{};
  };

  Answer<void> drop_stale_values();

  Gateway& gateway_;
  const std::string prefix_;
  std::string identity_;
  std::map<std::string, Value> values_;  // by key
};

// Lifetime: `gateway` must outlive it.  Threads: one.
class FencedLog {
 public:
  enum class Progress : uint8_t {
    kMore,     // call again
    kDone,     // all is written
    kDeposed,  // the term is over
  };

  // REQUIRES: `packed` was read during the term.
  FencedLog(Gateway& gateway, std::string prefix, const Leadership& leadership, PackedLog packed)
      : gateway_(gateway),
        prefix_(std::move(prefix)),
        leadership_(leadership),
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
  const Leadership leadership_;
  PackedLog packed_;
  uint64_t history_bytes_ = 0;  // written in this term, roughly
  uint64_t compact_at_bytes_ = 1;
  bool has_told_of_sharing_ = false;
};

}  // namespace obj::etcd
