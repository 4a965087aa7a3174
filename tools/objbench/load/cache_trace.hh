// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/cache_trace.hh -- the requests that `objbench cache` replays. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <streambuf>
#include <vector>

#include "tools/outcome.hh"

namespace objbench {

// The blocks of one prompt, from its beginning. A block is of use only with all before it.
using CacheRequest = std::vector<uint64_t>;
using CacheTrace = std::vector<CacheRequest>;

// The format is in objbench(1). It reads no further than `requests_max` requests. An error names
// the line.
Outcome<CacheTrace> parse_cache_trace(std::streambuf& text, size_t requests_max = SIZE_MAX);

// Conversations that begin with one of a few system prompts, and grow with each turn. Equal seeds
// give equal traces.
[[nodiscard]] CacheTrace chat_trace(uint32_t requests, uint64_t seed);

// The leading blocks that one LRU cache of `capacity` blocks finds, summed over all requests. Of a
// request it evicts the later blocks first.
[[nodiscard]] uint64_t ideal_hits(std::span<const CacheRequest> trace, uint64_t capacity);

// The nodes of a cache, as replay_cache_trace() uses them.
class BlockCache {
 public:
  BlockCache() = default;
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;
  virtual ~BlockCache() = default;

  // Whether each block exists on any node.
  virtual Outcome<std::vector<bool>> look_up(uint32_t node, std::span<const uint64_t> blocks) = 0;
  // Returns how many of the leading blocks it has read.
  virtual Outcome<size_t> read(uint32_t node, std::span<const uint64_t> blocks) = 0;
  virtual Outcome<void> put(uint32_t node, std::span<const uint64_t> blocks) = 0;
};

// Nodes 0 to writers - 1 take the requests in turn. Each looks up its blocks, reads the leading
// hits, and puts those that are missing. Returns the number of blocks read.
Outcome<uint64_t> replay_cache_trace(std::span<const CacheRequest> trace, uint32_t writers,
                                     BlockCache& cache);

}  // namespace objbench
