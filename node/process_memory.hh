// SPDX-License-Identifier: Apache-2.0
// node/process_memory.hh -- the daemon's memory as the kernel counts it, and its limit.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <utility>

#include "base/memory_limit.hh"
#include "base/os/unique_fd.hh"
#include "node/base/config.hh"

namespace obj {

// Clients' buffers and neighbours' arenas are mapped here too, and their owners pay for them. So it
// counts anonymous memory, and adds the arena, the table and the program.
class ProcessMemory : private MemoryGauge {
 public:
  // Checks that the configured limit leaves room for objects. It allocates nothing.
  static std::expected<void, std::string> check(const NodeConfig& config);
  // On failure: a sentence with cause and fix.
  static std::expected<std::unique_ptr<ProcessMemory>, std::string> open(const NodeConfig& config,
                                                                         const Arena& arena);
  // For objdir. `limit_bytes`: 0 for that of the control group or the machine.
  static std::expected<std::unique_ptr<ProcessMemory>, std::string> open_for_directory(
      uint64_t limit_bytes);

  ProcessMemory(UniqueFd statm, uint64_t limit_bytes, uint64_t fixed_bytes)
      : statm_(std::move(statm)), limit_(*this, limit_bytes, fixed_bytes) {}

  [[nodiscard]] MemoryLimit& limit() { return limit_; }
  // The entries of the table of hints, which the limit counts.
  [[nodiscard]] uint32_t hints() const { return hints_; }

 private:
  uint64_t private_bytes() override;
  void trim() override;

  UniqueFd statm_;
  MemoryLimit limit_;
  uint32_t hints_ = 0;
};

}  // namespace obj
