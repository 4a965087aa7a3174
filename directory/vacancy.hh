// SPDX-License-Identifier: Apache-2.0
// directory/vacancy.hh -- whether a node has room for an object that another node must give up.
//
// The giver, the leader and the host all judge by fit_of(). See docs/internals/replicas.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <tuple>

#include "base/attributes.hh"

namespace obj::replication {

// Above any real size or age, and low enough that sums of a few cannot overflow.
inline constexpr uint64_t kPoolValueMax = uint64_t{1} << 60;

// An object that looks for a host.
struct Guest {
  uint64_t bytes = 0;     // of memory
  uint64_t age_ns = 0;    // since its last use
  bool is_cache = false;  // else it is kept
  bool has_disk = false;  // it displaces nothing, for example because its node can spill it
  ScopeId scope = kNoScope;
  uint64_t quota_bytes = 0;  // of its scope, which the host may not know; 0: none
  uint32_t giver = 0;

  [[nodiscard]] bool is_valid() const { return std::max(bytes, age_ns) <= kPoolValueMax; }
  static auto fields(auto& m) {
    return std::tie(m.bytes, m.age_ns, m.is_cache, m.has_disk, m.scope, m.quota_bytes, m.giver);
  }
};

// Objects that a guest may displace.
struct Victims {
  uint64_t bytes = 0;
  uint64_t age_ns = 0;  // of the coldest

  [[nodiscard]] bool is_valid() const { return std::max(bytes, age_ns) <= kPoolValueMax; }
  static auto fields(auto& m) { return std::tie(m.bytes, m.age_ns); }
};

// What a node offers to guests.
struct Vacancy {
  uint64_t free_bytes = 0;
  uint64_t kept_bytes = 0;  // that kept guests may take
  Victims clean{};          // cache objects, and copies of other nodes' objects

  [[nodiscard]] bool is_valid() const { return std::max(free_bytes, kept_bytes) <= kPoolValueMax; }
  static auto fields(auto& m) { return std::tie(m.free_bytes, m.kept_bytes, m.clean); }
};

// The vacancy after `elapsed_ns` in which the node has done nothing.
[[nodiscard]] inline Vacancy aged(Vacancy vacancy, uint64_t elapsed_ns) {
  Victims& clean = vacancy.clean;
  if (clean.bytes > 0) clean.age_ns = std::min(clean.age_ns + elapsed_ns, kPoolValueMax);
  return vacancy;
}

// A guest that fits into either also fits into the result.
[[nodiscard]] inline Vacancy best_of(const Vacancy& a, const Vacancy& b) {
  return {std::max(a.free_bytes, b.free_bytes),
          std::max(a.kept_bytes, b.kept_bytes),
          {std::max(a.clean.bytes, b.clean.bytes), std::max(a.clean.age_ns, b.clean.age_ns)}};
}

// The age of the coldest object that the guest could displace. 0: there is none.
[[nodiscard]] inline uint64_t victim_age_ns(const Vacancy& vacancy, const Guest& guest) {
  return guest.bytes <= vacancy.free_bytes + vacancy.clean.bytes ? vacancy.clean.age_ns : 0;
}

enum class Fit : uint8_t { kNone, kDisplacing, kFree };

[[nodiscard]] inline Fit fit_of(const Vacancy& vacancy, const Guest& guest) {
  // A victim must be older by this part, or equally busy nodes would trade objects for nothing.
  constexpr uint64_t kAgeMargin = 8;
  if (!guest.is_cache && guest.bytes > vacancy.kept_bytes) return Fit::kNone;
  if (guest.bytes <= vacancy.free_bytes) return Fit::kFree;
  if (guest.has_disk) return Fit::kNone;
  const bool is_warmer = guest.age_ns + guest.age_ns / kAgeMargin < victim_age_ns(vacancy, guest);
  return !guest.is_cache || is_warmer ? Fit::kDisplacing : Fit::kNone;
}

}  // namespace obj::replication
