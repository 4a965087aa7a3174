// SPDX-License-Identifier: Apache-2.0
// fabric/tcp/destinations.hh -- where the data of the reads that were asked of one holder goes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <unordered_map>

namespace obj::ucx {

// The holder chooses the stream of a read, or answers it over UCX. Whoever takes a destination out
// of this table is the only one that may write to it.
//
// Threads: any.
class Destinations {
 public:
  void add(uint32_t number, std::span<std::byte> destination) {
    const std::scoped_lock lock(mutex_);
    spans_.emplace(number, destination);
  }

  // Empty: no read of that number and size waits.
  std::span<std::byte> take(uint32_t number, size_t size_bytes) {
    const std::scoped_lock lock(mutex_);
    const auto found = spans_.find(number);
    if (found == spans_.end() || found->second.size() != size_bytes) return {};
    return spans_.extract(found).mapped();
  }

 private:
  std::mutex mutex_;
  std::unordered_map<uint32_t, std::span<std::byte>> spans_;  // guarded by mutex_
};

}  // namespace obj::ucx
