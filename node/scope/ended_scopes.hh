// SPDX-License-Identifier: Apache-2.0
// node/scope/ended_scopes.hh -- seam: whoever is about to make a copy visible asks whether its
// scope has ended. Another node or a record may have the copy still.
#pragma once

#include <cstdint>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj {

enum class CopyArrival : uint8_t { kInMemory, kFromStorage };

// Threads: the reactor thread.
class EndedScopes {
 public:
  virtual ~EndedScopes() = default;

  // `copy` is a CreateSpec, a Placement or a SpillCopy.
  template <class Copy>
  [[nodiscard]] bool covers(const Copy& copy, CopyArrival arrival) const {
    return copy.attributes && copy.attributes->scope != kNoScope &&
           has_ended(copy.attributes->scope, copy.version, arrival);
  }
  // Deletes this node's covered copy, and counts it as freed with its scope.
  virtual void free_ended(const ObjectId& id, Version version, uint64_t size_bytes) = 0;

 private:
  [[nodiscard]] virtual bool has_ended(ScopeId scope, Version version,
                                       CopyArrival arrival) const = 0;
};

}  // namespace obj
