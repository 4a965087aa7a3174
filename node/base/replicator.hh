// SPDX-License-Identifier: Apache-2.0
// node/base/replicator.hh -- seam: replicated puts and the drain, as the services need them. All
// calls are made on the reactor thread. See docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "client/session/layout.hh"
#include "store/ledger.hh"
#include "store/object_ref.hh"

namespace obj {

struct DrainStatus {
  enum class Stage : uint8_t { kOff, kRunning, kDrained };

  Stage stage = Stage::kOff;
  // kOff: why. kRunning: what it waits for, if not for transfers.
  session::Outcome outcome = session::Outcome::kCancelled;
  std::string why{};
  Holding total{};
  Holding done{};
  uint64_t short_objects = 0;    // have fewer replicas than their puts asked for
  uint64_t skipped_objects = 0;  // are damaged, or hidden by another put of their id
};

class Replicator {
 public:
  using PutDone = std::function<void(session::Outcome outcome, const std::string& why)>;

  virtual ~Replicator() = default;

  // Calls `done` once, from a later step: when enough nodes keep the sealed object, or when the put
  // has failed and its copies are deleted. A put whose object was deleted meanwhile succeeds.
  virtual void replicate(const Placement& object, uint64_t key, uint64_t deadline_ns,
                         uint64_t now_ns, PutDone done) = 0;
  // Makes that put fail with kCancelled. Unknown key: no effect.
  virtual void cancel_put(uint64_t key) = 0;

  // No effect while a drain runs. A drained node checks all its objects again.
  virtual void start_drain(uint64_t now_ns) = 0;
  virtual void cancel_drain() = 0;
  virtual const DrainStatus& drain_status() const = 0;
};

}  // namespace obj
