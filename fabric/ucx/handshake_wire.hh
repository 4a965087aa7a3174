// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/handshake_wire.hh -- handshake frames. Layout: "Frames" in docs/internals/ucx.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <type_traits>

#include "base/protocol.hh"
#include "fabric/ucx/frame.hh"

namespace obj {

// What a connection is for. Its hello names it, so the numbers are part of the wire format.
enum class Service : uint8_t { kDirectory, kNode, kReads, kVerbs, kSameHost };
inline constexpr size_t kServices = 5;

}  // namespace obj

namespace obj::ucx {

inline constexpr uint32_t kHandshakeMagic = 0x42464a4f;  // "OJFB"
// A holder names its port for direct connections. Without it, that offer is of a stream of 0.2.
inline constexpr uint64_t kFeatureDirectPort = 1;
inline constexpr uint64_t kFeatureBegunReads = 2;  // OrderRecord::has_begun
// Not in kFabricProtocol: only a daemon that can have message lanes names it.
inline constexpr uint64_t kFeatureLanes = 4;
inline constexpr uint64_t kFeatureRest = 8;  // all of HeartbeatFrame
// Of frames, reads and the messages between nodes. Release 0.1 has version 5.
inline constexpr Protocol kFabricProtocol{
    .oldest = 6, .newest = 6, .features = kFeatureDirectPort | kFeatureBegunReads | kFeatureRest};

using Nonce = std::array<std::byte, 16>;
using Proof = std::array<std::byte, 32>;  // HMAC-SHA256

// A later release may append fields.
struct HelloFrame {
  uint32_t magic;
  uint16_t newest;
  uint8_t service;
  uint8_t reserved0;
  uint32_t node;
  uint16_t oldest;  // 0: `newest` is the only version
  uint16_t reserved1;
  uint64_t incarnation;
  Nonce nonce;
  uint64_t features;
};
static_assert(sizeof(HelloFrame) == 48 && offsetof(HelloFrame, nonce) == 24);
static_assert(sizeof(FrameHeader) + sizeof(HelloFrame) <= kHelloFrameBytesMax);

// A challenge is these fields, those that a later release appends, and the listener's proof.
struct ListenerFields {
  uint32_t node;
  uint16_t oldest;
  uint16_t newest;
  uint64_t incarnation;
  Nonce nonce;
  uint64_t features;
};
static_assert(sizeof(ListenerFields) == 40);

enum class RefusalReason : uint8_t { kVersion = 1, kSecret, kService, kMalformed, kFull };

// The same in all releases.
struct RefusalFrame {
  uint32_t magic;
  uint16_t newest;  // the refuser's
  RefusalReason reason;
  uint8_t reserved;
};
static_assert(sizeof(RefusalFrame) == 8);

// Without kFeatureRest, only the first field counts.
struct HeartbeatFrame {
  uint32_t silent_ms_max;
  uint8_t rests;  // these two as in Liveness::Beat
  uint8_t is_long;
  uint8_t asks_to_leave;  // the listener needs the connection's place
  uint8_t reserved;
};
static_assert(sizeof(HeartbeatFrame) == 8);

// False: the bytes are too few. Those that follow are of a later release.
template <class Frame>
bool load_frame(std::span<const std::byte> bytes, Frame& frame) {
  static_assert(std::is_trivially_copyable_v<Frame>);
  if (bytes.size() < sizeof(Frame)) return false;
  std::memcpy(&frame, bytes.data(), sizeof(Frame));
  return true;
}

}  // namespace obj::ucx
