// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/cache_command.hh -- `objbench cache`: the hit rate of a cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/objbench/harness/supervisor.hh"

namespace objbench {

struct CacheOptions {
  static constexpr uint32_t kChatRequests = 4000;

  std::optional<std::string> file;  // nothing: a synthetic trace
  uint32_t requests = 0;            // 0: all of the file, or kChatRequests
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t writers = 1;
  uint64_t memory_bytes = 16 << 20;  // of each node
  uint64_t block_bytes = 64 << 10;
  std::string transports = "tcp";  // UCX_TLS
  std::string objd;                // empty: find one
  bool as_json = false;
};

// Prints on standard output; problems on standard error. Returns the exit status: 2 for wrong
// options or a bad file, 1 if the replay failed.
[[nodiscard]] int run_cache(const CacheOptions& options, Supervisor& supervisor);

}  // namespace objbench
