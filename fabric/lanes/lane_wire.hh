// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/lane_wire.hh -- the frames of message lanes. Layout: "Frames" in
// docs/internals/lanes.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <type_traits>

namespace obj::lanes {

enum class Kind : uint8_t {
  // On the lane.
  kMessage = 1,
  kProbe,
  kProbed,
  // Either way.
  kConfirm,
  // Over TCP.
  kOffer,
  kAnswer,
  kReady,
  kSwitch,
  kResume,
  kDrop,
};

// Why messages have left a lane, or have got none.
enum class Reason : uint8_t {
  kError,
  kStall,
  kProbe,
  kSetUp,
  kNoPort,
  kLimit,
  kRestart,
  kIdle,  // no fault, so it is not counted
};
inline constexpr std::array kReasonNames{"error",   "stall", "probe",  "set_up",
                                         "no_port", "limit", "restart"};

struct Header {
  uint32_t size_bytes;  // of the payload
  Kind kind;
  Reason reason;  // of kDrop
  uint16_t reserved;
  uint64_t number;     // of a message, also in kResume; otherwise of the lane
  uint64_t delivered;  // how many messages the frame's sender has delivered
};
static_assert(sizeof(Header) == 24 && std::is_trivially_copyable_v<Header>);

struct Frame {
  Header header;
  std::span<const std::byte> payload;
};

// Each SEND begins with it.
struct SlotHeader {
  uint16_t credits;     // receives that were posted again since the last SEND
  uint16_t size_bytes;  // of the stream that follow
};

}  // namespace obj::lanes
