// SPDX-License-Identifier: Apache-2.0
// fabric/probe_object.hh -- the object that every node serves to `objctl doctor --peer`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace obj {

// The probe object has a slot that no table has. It lies outside the arena, so an empty node and a
// full node both serve it, and reading it evicts nothing.
inline constexpr uint32_t kProbeSlot = UINT32_MAX;
inline constexpr uint64_t kProbeGeneration = 0x65626f7270;  // "probe"
inline constexpr uint32_t kProbeBytes = 1 << 20;            // the default object_chunk_size

// A measurement stops at its count or after this time, so it loads a busy cluster only briefly.
inline constexpr uint64_t kProbeMeasureNs = 300'000'000;
inline constexpr uint64_t kProbeReads = 64;
inline constexpr uint32_t kProbeWindow = 4;

constexpr bool is_probe(uint32_t slot, uint64_t generation) {
  return slot == kProbeSlot && generation == kProbeGeneration;
}

// The content of the probe object. The first call allocates it.
inline std::span<const std::byte> probe_content() {
  static const std::vector<uint64_t> words = [] {
    std::vector<uint64_t> all(kProbeBytes / sizeof(uint64_t));
    uint64_t word = 0;
    for (uint64_t& each : all) each = word += 0x9e3779b97f4a7c15;
    return all;
  }();
  return std::as_bytes(std::span(words));
}

}  // namespace obj
