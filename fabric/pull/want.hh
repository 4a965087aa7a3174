// SPDX-License-Identifier: Apache-2.0
// fabric/pull/want.hh -- one call's interest in one object of another node.
#pragma once

#include <cstdint>

#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_class.hh"

namespace obj {

struct WantedObject;

// It is part of the call's own record of the object. PullManager::want() links it to the object.
// The link ends with PullManager::drop(), or when the object arrives or fails.
//
// Lifetime: it must stay in place while it is linked.
struct Want {
  enum class Purpose : uint8_t {
    kClient,
    kPrefetch,  // no reader waits for the object yet
    kReplica,
  };

  static constexpr uint64_t kTooLate = UINT64_MAX;

  bool is_linked() const { return object != nullptr; }
  // Says nothing unless the put that is being pulled has been replaced.
  bool may_take_replaced() const { return is_pulling && joined_at_bytes != kTooLate; }

  // Fixed while it is linked.
  PullClass pull_class = PullClass::kGet;
  Purpose purpose = Purpose::kClient;

  // The pull manager's.
  bool is_pulling = false;
  // How much the object's pull had asked for when the want was linked. Once
  // Pull::served_bytes() is more, a holder has shown that put after the call began.
  uint64_t joined_at_bytes = 0;
  WantedObject* object = nullptr;
  Want* next_want = nullptr;
  Want* previous_want = nullptr;
};

// The pull manager calls these from inside its own methods, so they must not call it.
class WantListener {
 public:
  virtual ~WantListener() = default;

  // The object's holders have changed. A copy takes `extent_bytes` of the arena; 0: none can be
  // had.
  virtual void on_located(Want& want, uint64_t extent_bytes) = 0;
  // The want is unlinked when these two are called.
  virtual void on_arrived(Want& want) = 0;
  virtual void on_failed(Want& want, const PullFailure& failure) = 0;
};

}  // namespace obj
