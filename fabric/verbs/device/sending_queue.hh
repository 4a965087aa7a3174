// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/sending_queue.hh -- seam: one end of a queue pair that carries SENDs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/result.hh"

namespace obj::verbs {

struct QueueAddress;

// It grants its partner no access, and has memory of its own, which lasts until the queue pair is
// destroyed in the background. A SEND completes with the queue's tag, and a receive with that tag
// plus one.
class SendingQueue {
 public:
  static constexpr uint32_t kSlots = 32;  // each way
  static constexpr uint32_t kSlotBytes = 2048;
  static constexpr size_t kBytes = size_t{2} * kSlots * kSlotBytes;

  virtual ~SendingQueue() = default;

  // Told once; empty while it is under way. After a success, each incoming slot has its receive.
  // kLimit: the device has no more queue pairs, or the process no more locked memory.
  virtual std::optional<Result<void>> created() = 0;
  // REQUIRES, as does all below: created() has told success.
  [[nodiscard]] virtual QueueAddress address() const = 0;
  // Once. It only begins, and connected() tells the outcome once.
  virtual void connect(const QueueAddress& partner) = 0;
  virtual std::optional<Result<void>> connected() = 0;

  // Each has kSlotBytes.
  [[nodiscard]] virtual const std::byte* incoming(uint32_t slot) const = 0;
  [[nodiscard]] virtual std::byte* outgoing(uint32_t slot) = 0;
  // False: the queue is broken. A signalled SEND completes for all before it too.
  [[nodiscard]] virtual bool send(uint32_t slot, uint32_t size_bytes, bool is_signalled) = 0;
  [[nodiscard]] virtual bool receive(uint32_t slot) = 0;
};

}  // namespace obj::verbs
