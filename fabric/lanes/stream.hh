// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/stream.hh -- a stream of frames each way, in the SENDs of one queue pair.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/result.hh"
#include "fabric/lanes/lane_wire.hh"
#include "fabric/verbs/device/sending_queue.hh"

namespace obj::lanes {

// Each SEND spends a credit, which stands for a receive that the partner has posted.
//
// Lifetime: the queue is connected, and outlives it.
class Stream {
 public:
  explicit Stream(verbs::SendingQueue& queue) : queue_(queue) {}

  // Sends as much as the credits allow, and keeps the rest.
  void write(const Header& header, std::span<const std::byte> payload);
  // A signalled SEND has completed.
  void on_sent();
  // A receive has completed. False: its slot is malformed.
  [[nodiscard]] bool on_received();
  // The next whole frame, valid until on_received(). kInvalid: its size is impossible.
  Result<std::optional<Frame>> read();
  // After the frames of a receive are handled, since their answers may have returned the credits.
  void flush();

  // The card has refused a work, or the partner takes no bytes. Nothing is sent any more.
  [[nodiscard]] bool is_broken() const { return is_broken_; }

 private:
  static constexpr uint32_t kSlots = verbs::SendingQueue::kSlots;
  static constexpr size_t kDataBytes = verbs::SendingQueue::kSlotBytes - sizeof(SlotHeader);
  static constexpr uint32_t kSignalEvery = 8;
  // A channel has less than a third of this unconfirmed.
  static constexpr size_t kLeavingBytesMax = 1 << 20;

  [[nodiscard]] bool may_post() const;

  verbs::SendingQueue& queue_;
  uint32_t credits_ = kSlots;
  uint32_t owed_ = 0;  // credits
  uint32_t posted_ = 0;
  uint32_t completed_ = 0;
  uint32_t received_ = 0;
  bool is_broken_ = false;
  std::vector<std::byte> leaving_;
  size_t left_bytes_ = 0;  // of those
  std::vector<std::byte> arriving_;
  size_t read_bytes_ = 0;  // of those
};

}  // namespace obj::lanes
