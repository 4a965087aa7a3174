// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/shuffle_plan.hh"

#include <algorithm>
#include <bit>
#include <cstring>
#include <random>

namespace objbench {
namespace {

constexpr size_t kCallPartitionsMax = 2048;

// The pairs share the total evenly; the first pair also takes the remainder.
void add_partitions(const ShuffleSpec& spec, uint32_t mapper, uint32_t reducer,
                    std::vector<Partition>& out) {
  constexpr uint64_t kSmallestPower = 6;
  const uint64_t pairs = uint64_t{spec.workers()} * spec.workers();
  const uint64_t pair = uint64_t{mapper} * spec.workers() + reducer;
  const uint64_t powers =
      static_cast<uint64_t>(std::bit_width(spec.partition_bytes_max())) - kSmallestPower + 1;
  std::mt19937_64 random(pair);
  uint64_t left_bytes = spec.total_bytes() / pairs + (pair == 0 ? spec.total_bytes() % pairs : 0);
  for (uint64_t number = 0; left_bytes > 0; number++) {
    const uint64_t bound = uint64_t{1} << (kSmallestPower + random() % powers);
    const uint64_t size_bytes =
        std::min(1 + random() % std::min(bound, spec.partition_bytes_max()), left_bytes);
    out.push_back({mapper, reducer, number, size_bytes});
    left_bytes -= size_bytes;
  }
}

// With the most that alignment can add.
uint64_t arena_bytes_of(const Partition& partition) { return partition.size_bytes + 4096; }

class PartitionWords {
 public:
  explicit PartitionWords(const Partition& partition)
      : word_(std::mt19937_64(uint64_t{partition.mapper} << 48 ^ uint64_t{partition.reducer} << 32 ^
                              partition.number)()) {}
  uint64_t next() { return word_ += 0x9e3779b97f4a7c15; }

 private:
  uint64_t word_;
};

}  // namespace

std::vector<Partition> partitions_of_mapper(const ShuffleSpec& spec, uint32_t mapper) {
  std::vector<Partition> partitions;
  for (uint32_t reducer = 0; reducer < spec.workers(); reducer++) {
    add_partitions(spec, mapper, reducer, partitions);
  }
  std::ranges::stable_sort(partitions, {}, &Partition::number);
  return partitions;
}

std::vector<std::vector<Partition>> calls_of_reducer(const ShuffleSpec& spec, uint32_t reducer) {
  std::vector<Partition> partitions;
  for (uint32_t mapper = 0; mapper < spec.workers(); mapper++) {
    add_partitions(spec, mapper, reducer, partitions);
  }
  std::ranges::stable_sort(partitions, {}, &Partition::number);
  std::vector<std::vector<Partition>> calls;
  uint64_t call_bytes = 0;
  for (const Partition& partition : partitions) {
    call_bytes += arena_bytes_of(partition);
    if (calls.empty() || call_bytes > spec.call_bytes_max() ||
        calls.back().size() == kCallPartitionsMax) {
      calls.emplace_back();
      call_bytes = arena_bytes_of(partition);
    }
    calls.back().push_back(partition);
  }
  return calls;
}

void fill_partition(const Partition& partition, std::span<std::byte> data) {
  PartitionWords words(partition);
  std::byte* at = data.data();
  for (size_t left = data.size() / 8; left > 0; left--, at += 8) {
    const uint64_t word = words.next();
    std::memcpy(at, &word, 8);
  }
  const uint64_t last = words.next();
  std::memcpy(at, &last, data.size() % 8);
}

std::optional<uint64_t> first_wrong_byte(const Partition& partition,
                                         std::span<const std::byte> data) {
  const uint64_t size_bytes = std::min<uint64_t>(data.size(), partition.size_bytes);
  PartitionWords words(partition);
  const std::byte* const bytes = data.data();
  uint64_t offset = 0;
  uint64_t expected = words.next();
  for (; offset + 8 <= size_bytes; offset += 8, expected = words.next()) {
    uint64_t word;
    std::memcpy(&word, bytes + offset, 8);
    if (word != expected) break;
  }
  // The word that differs, or the tail. objd runs on little-endian machines only.
  for (; offset < size_bytes; offset++, expected >>= 8) {
    if (bytes[offset] != static_cast<std::byte>(expected & 0xff)) return offset;
  }
  return data.size() == partition.size_bytes ? std::nullopt : std::optional(size_bytes);
}

}  // namespace objbench
