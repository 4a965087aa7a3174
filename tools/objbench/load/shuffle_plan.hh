// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/shuffle_plan.hh -- the partitions of a shuffle, and their bytes.
//
// All of it is a function of the spec, so each process computes its own part.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace objbench {

struct ShuffleSpec {
  uint32_t nodes = 3;
  uint32_t clients = 2;  // processes on each node; each is a mapper and then a reducer
  uint64_t memory_bytes = uint64_t{64} << 20;  // of each node
  double ratio = 1;                            // of all data to the memory of all nodes
  uint32_t timeout_s = 120;                    // of each call

  uint32_t workers() const { return nodes * clients; }
  uint64_t total_bytes() const {
    return static_cast<uint64_t>(ratio * static_cast<double>(memory_bytes * nodes));
  }
  // The limits of a partition and of a multi-get. Two such calls do not fit into one arena.
  uint64_t partition_bytes_max() const { return memory_bytes / 4; }
  uint64_t call_bytes_max() const { return memory_bytes / 5 * 3; }
};

struct Partition {
  uint32_t mapper;
  uint32_t reducer;
  uint64_t number;  // among those of this pair
  uint64_t size_bytes;
};

// What one mapper puts, in its order. Sizes are spread evenly over the powers of two.
std::vector<Partition> partitions_of_mapper(const ShuffleSpec& spec, uint32_t mapper);
// The multi-gets of one reducer. Each takes partitions from all mappers in turn.
std::vector<std::vector<Partition>> calls_of_reducer(const ShuffleSpec& spec, uint32_t reducer);

// Each 8 bytes depend on the partition and on their position in it.
void fill_partition(const Partition& partition, std::span<std::byte> data);
// The offset of the first byte that is wrong, missing or too many. It is empty if all are right.
std::optional<uint64_t> first_wrong_byte(const Partition& partition,
                                         std::span<const std::byte> data);

}  // namespace objbench
