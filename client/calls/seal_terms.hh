// SPDX-License-Identifier: Apache-2.0
// client/calls/seal_terms.hh -- what the seal of a buffer needs to know of its obj_create_with().
#pragma once

#include <cstdint>
#include <mutex>
#include <new>
#include <optional>
#include <unordered_map>

#include "base/object_id.hh"
#include "client/session/layout.hh"

namespace obj::client {

// The seal of an object with options may wait for other nodes and fail, and struct obj_buffer has
// no room for a timeout and an id.
//
// Threads: any.
class SealTerms {
 public:
  struct Terms {
    ObjectId id;
    int32_t timeout_ms;
    session::PutTerms put{};
  };

  // False: this process has no memory left, and the seal gets a timeout of 0.
  bool add(uint32_t slot, const Terms& terms) noexcept {
    const std::lock_guard lock(mutex_);
    try {
      by_slot_.insert_or_assign(slot, terms);
      return true;
    } catch (const std::bad_alloc&) {
      return false;
    }
  }

  std::optional<Terms> find(uint32_t slot) const {
    const std::lock_guard lock(mutex_);
    const auto found = by_slot_.find(slot);
    return found == by_slot_.end() ? std::nullopt : std::optional(found->second);
  }

  void erase(uint32_t slot) {
    const std::lock_guard lock(mutex_);
    by_slot_.erase(slot);
  }

 private:
  mutable std::mutex mutex_;
  std::unordered_map<uint32_t, Terms> by_slot_;
};

}  // namespace obj::client
