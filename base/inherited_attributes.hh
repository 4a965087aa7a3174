// SPDX-License-Identifier: Apache-2.0
// base/inherited_attributes.hh -- what a replace takes over from the put that it replaces.
#pragma once

#include <cstdint>
#include <utility>

#include "base/attributes.hh"

namespace obj {

// A bit for each attribute that the call has not named.
using Inherits = uint8_t;
inline constexpr Inherits kInheritReplicas = 1;
inline constexpr Inherits kInheritDurability = 2;
inline constexpr Inherits kInheritScope = 4;
inline constexpr Inherits kInheritTtl = 8;  // the time at which it ends

// The TTL is that of `old`, and the caller shortens it by the age of that put. A cache object has
// neither replicas nor durability.
inline AttributesRef inherit(const AttributesRef& own, Inherits inherits,
                             const AttributesRef& old) {
  if (own.is_cache()) inherits &= kInheritScope | kInheritTtl;
  const auto pick = [&](Inherits bit) -> const Attributes& {
    return (inherits & bit) != 0 ? *old : *own;
  };
  const uint8_t replicas = pick(kInheritReplicas).replicas;
  const bool is_durable = pick(kInheritDurability).is_durable;
  const ScopeId scope = pick(kInheritScope).scope;
  const uint64_t ttl_ms = pick(kInheritTtl).ttl_ms;
  if (replicas == own->replicas && is_durable == own->is_durable && scope == own->scope &&
      ttl_ms == own->ttl_ms) {
    return own;
  }
  Attributes attributes = *own;
  attributes.replicas = replicas;
  attributes.is_durable = is_durable;
  attributes.scope = scope;
  attributes.ttl_ms = ttl_ms;
  return AttributesRef(std::move(attributes));
}

}  // namespace obj
