// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/handshake_wire.hh -- handshake frames. Layout: "Frames" in docs/internals/ucx.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <type_traits>

#include "fabric/ucx/frame.hh"

namespace obj {

// What a connection is for. Its hello names it, so the numbers are part of the wire format.
enum class Service : uint8_t { kDirectory, kNode, kReads, kVerbs, kSameHost };
inline constexpr size_t kServices = 5;

}  // namespace obj

namespace obj::ucx {

inline constexpr uint32_t kHandshakeMagic = 0x42464a4f;  // "OJFB"
inline constexpr uint8_t kFeatureLanes = 1;              // the daemon can have message lanes

// How a hello and a refusal begin. It is the same in all releases.
struct Preface {
  uint32_t magic;
  uint16_t protocol;
  uint8_t subject;   // of a hello the Service, of a refusal the RefusalReason
  uint8_t features;  // of a hello
};
static_assert(sizeof(Preface) == 8);

struct HelloFrame {
  Preface preface;
  uint32_t node;
  uint32_t reserved;  // must stay 0, or a listener of release 0.5 may not refuse the protocol
  uint64_t incarnation;
};
static_assert(sizeof(HelloFrame) == 24);
static_assert(sizeof(FrameHeader) + sizeof(HelloFrame) <= kHelloFrameBytesMax);

enum class RefusalReason : uint8_t { kProtocol = 1, kService, kMalformed };

struct HeartbeatFrame {
  uint32_t silent_ms_max;
  uint8_t rests;  // these two as in Liveness::Beat
  uint8_t is_long;
  uint8_t asks_to_leave;  // the listener needs the connection's place
  uint8_t reserved;
};
static_assert(sizeof(HeartbeatFrame) == 8);

// False: the bytes are too few.
template <class Frame>
bool load_frame(std::span<const std::byte> bytes, Frame& frame) {
  static_assert(std::is_trivially_copyable_v<Frame>);
  if (bytes.size() < sizeof(Frame)) return false;
  std::memcpy(&frame, bytes.data(), sizeof(Frame));
  return true;
}

}  // namespace obj::ucx
