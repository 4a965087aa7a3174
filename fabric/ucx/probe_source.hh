// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/probe_source.hh -- adds the probe object to what other nodes can read from this one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "fabric/read_source.hh"

namespace obj::ucx {

// The probe object has a slot that no table has. It lies outside the arena, so an empty node and a
// full node both serve it, and reading it evicts nothing.
inline constexpr uint32_t kProbeSlot = UINT32_MAX;
inline constexpr uint64_t kProbeGeneration = 0x65626f7270;  // "probe"
inline constexpr uint32_t kProbeBytes = 1 << 20;            // the default object_chunk_size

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

// Lifetime: `objects` outlives it.
class ProbeSource final : public ReadSource {
 public:
  explicit ProbeSource(ReadSource& objects) : objects_(objects) {}

  Result<Held> hold(const ObjectId& id, uint32_t slot, uint64_t generation) override {
    if (!is_probe(slot, generation)) return objects_.hold(id, slot, generation);
    return Held{probe_content(), {}};
  }
  void let_go(uint32_t slot, uint64_t generation) override {
    if (!is_probe(slot, generation)) objects_.let_go(slot, generation);
  }
  void lease(uint32_t slot, uint64_t generation) override { objects_.lease(slot, generation); }
  RecordSource* records() override { return objects_.records(); }
  void on_sent(uint64_t size_bytes) override { objects_.on_sent(size_bytes); }
  Result<SlotSighting> look(const ObjectId& id, uint32_t slot, uint64_t generation) override {
    if (!is_probe(slot, generation)) return objects_.look(id, slot, generation);
    return SlotSighting{};
  }

 private:
  static bool is_probe(uint32_t slot, uint64_t generation) {
    return slot == kProbeSlot && generation == kProbeGeneration;
  }

  ReadSource& objects_;
};

}  // namespace obj::ucx
