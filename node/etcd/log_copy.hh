// SPDX-License-Identifier: Apache-2.0
// node/etcd/log_copy.hh -- reads the log's values from etcd. A standby keeps its copy fresh, so
// that it has little to read when it takes over.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "node/etcd/gateway.hh"
#include "node/etcd/packed_log.hh"

namespace obj::etcd {

// Lifetime: `gateway` must outlive it.  Threads: one.
class LogCopy {
 public:
  LogCopy(Gateway& gateway, std::string prefix) : gateway_(gateway), prefix_(std::move(prefix)) {}

  // Blocks. After a success during which nobody wrote, the copy is exact. An error keeps what has
  // been read.
  Answer<void> catch_up();
  // Empties the copy. Nothing: it has a value that this objd does not understand.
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

}  // namespace obj::etcd
