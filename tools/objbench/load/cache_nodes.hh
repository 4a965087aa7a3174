// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/cache_nodes.hh -- running daemons as the nodes of a cache of blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/objbench/load/cache_trace.hh"

namespace objbench {

// A block is a cache object whose content follows from its number. read() checks every byte.
class CacheNodes final : public BlockCache {
 public:
  // REQUIRES: `block_bytes` is a multiple of 8.
  CacheNodes(std::vector<Client> clients, uint64_t block_bytes)
      : clients_(std::move(clients)), block_words_(block_bytes / sizeof(uint64_t)) {}

  Outcome<std::vector<bool>> look_up(uint32_t node, std::span<const uint64_t> blocks) override;
  Outcome<size_t> read(uint32_t node, std::span<const uint64_t> blocks) override;
  Outcome<void> put(uint32_t node, std::span<const uint64_t> blocks) override;

  // What all nodes have received from each other, and the part of it that read() asked for.
  [[nodiscard]] Outcome<uint64_t> received_bytes() const;
  [[nodiscard]] uint64_t remote_read_bytes() const { return remote_read_bytes_; }

 private:
  std::span<uint64_t> buffer_of(size_t index) {
    return std::span(words_).subspan(index * block_words_, block_words_);
  }

  std::vector<Client> clients_;
  size_t block_words_;
  std::vector<uint64_t> words_;      // of the blocks of one call
  std::vector<obj_presence> found_;  // by the last lookup
  uint64_t remote_read_bytes_ = 0;
};

}  // namespace objbench
