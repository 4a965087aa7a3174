// SPDX-License-Identifier: Apache-2.0
// client/direct/holder_hints.hh -- where one client expects objects to be. Pure. See "Finding the
// holder" in docs/internals/direct.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"
#include "fabric/direct/holder_guess.hh"

namespace obj::client {

// An id displaces another that has its place in the table. A wrong hint costs one round trip.
//
// Threads: one at a time in reserve(), on_looked_up() and on_read(). Any others beside it, without
//          a lock.
class HolderHints {
 public:
  static constexpr size_t kEntries = 8192;

  // No later call allocates.
  void reserve() {
    if (!storage_.empty()) return;
    storage_ = std::vector<Entry>(kEntries);
    entries_ = storage_.data();
  }

  // The node of the id's hint, or else a guess. 0: neither.
  [[nodiscard]] uint32_t holder_of(const ObjectId& id) const {
    const Entry* const entry = place_of(id);
    if (entry == nullptr) return 0;
    const uint32_t node = entry->has(id) ? entry->node.load() : 0;
    return node != 0 ? node : guess().node();
  }

  // A lookup has found the object in the memory of that node; 0: of no other node. `version`: of a
  // replace, if the caller has asked for it, and else 0.
  void on_looked_up(const ObjectId& id, uint32_t node, uint64_t version) {
    if (node == 0 && version == 0 && (storage_.empty() || !place_of(id)->has(id))) return;
    Entry& entry = write(id, node, version);
    if (version > entry.floor) entry.floor = version;
  }
  // objd has read that version from that node.
  void on_read(const ObjectId& id, uint32_t node, uint64_t version) {
    write(id, node, version);
    on_hit(node);
  }

  // Whether the result of a direct read counts. While a replace is open, the old put's holder may
  // not know of it yet. A client that has seen the new version must not get the old value.
  [[nodiscard]] bool accepts(const ObjectId& id, uint64_t version) const {
    const Entry* const entry = place_of(id);
    if (entry == nullptr) return true;
    const uint32_t changes = entry->changes;
    const uint64_t own = entry->has(id) ? entry->version.load() : 0;
    return version >= (own != 0 ? own : entry->floor.load()) && changes % 2 == 0 &&
           entry->changes == changes;
  }
  // The result of a direct read from that node. Threads that stay with one node write nothing.
  void on_hit(uint32_t node) {
    const auto steady = std::bit_cast<uint64_t>(std::array{node, node});
    if (guess_[0] == steady && guess_[1] == steady) return;
    direct::HolderGuess next = guess();
    next.note(node);
    const auto words = std::bit_cast<Words>(next);
    for (size_t i = 0; i < words.size(); i++) {
      guess_[i].store(words[i], std::memory_order_relaxed);
    }
  }
  void on_miss(const ObjectId& id) {
    if (Entry* const entry = place_of(id); entry != nullptr && entry->has(id)) entry->node = 0;
    on_hit(0);
  }

 private:
  using Words = std::array<uint64_t, 2>;
  // A race may mix up nodes, which prove nothing. Only accepts() needs an entry whole.
  struct Entry {
    std::array<std::atomic<uint64_t>, 2> id{};
    std::atomic<uint64_t> version = 0;  // the highest that objd has told of this id; 0: none
    std::atomic<uint64_t> floor = 0;  // of the newest replace that a lookup has told in this place
    std::atomic<uint32_t> node = 0;
    std::atomic<uint32_t> changes = 0;  // odd while another id takes the place

    [[nodiscard]] bool has(const ObjectId& wanted) const {
      const auto words = std::bit_cast<Words>(wanted);
      return id[0] == words[0] && id[1] == words[1];
    }
  };

  [[nodiscard]] Entry* place_of(const ObjectId& id) const {
    Entry* const entries = entries_;
    return entries != nullptr ? entries + hash_(id) % kEntries : nullptr;
  }
  [[nodiscard]] direct::HolderGuess guess() const {
    return std::bit_cast<direct::HolderGuess>(Words{guess_[0], guess_[1]});
  }
  // Release: if accepts() loads one of these stores, it then sees that `changes` has moved.
  Entry& write(const ObjectId& id, uint32_t node, uint64_t version) {
    constexpr auto kOrder = std::memory_order_release;
    reserve();
    Entry& entry = storage_[hash_(id) % kEntries];
    if (!entry.has(id)) {
      entry.changes.store(entry.changes + 1, kOrder);
      for (const size_t i : {0U, 1U}) entry.id[i].store(std::bit_cast<Words>(id)[i], kOrder);
      entry.version.store(version, kOrder);
      entry.changes.store(entry.changes + 1, kOrder);
    }
    entry.node.store(node, kOrder);
    if (version > entry.version) entry.version.store(version, kOrder);
    return entry;
  }

  SeededIdHash hash_;
  std::vector<Entry> storage_;  // empty until the first hint
  std::atomic<Entry*> entries_ = nullptr;
  std::array<std::atomic<uint64_t>, 2> guess_{};
};

}  // namespace obj::client
