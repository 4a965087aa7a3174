// SPDX-License-Identifier: Apache-2.0
// directory/wire/loss_message.hh -- the messages of Topic::kLosses.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/location.hh"

namespace obj::directory {

// Of a kept object.
enum class LossState : uint8_t {
  kNone,
  kMissing,  // its last holder is silent, and may return
  kAwaited,  // it is lost, and a subscriber of its scope may put it again
  kLost,
};

struct Loss {
  ObjectId id{};
  NodeId node = kNoNode;  // its last holder
  std::string name{};

  friend bool operator==(const Loss&, const Loss&) = default;
};

namespace wire {

// kind u8, state u8, subscription u32, scope u64, then losses to the end: id, node u32, name.
struct LossMessage {
  enum class Kind : uint8_t {
    kSubscribe,    // node: to the losses of `scope`, beginning with the present ones
    kUnsubscribe,  // node
    kMore,         // node: the last events were delivered
    kEvents,       // directory: for `subscription`; no more come before a kMore
    kState,        // directory: of objects whose locations the node subscribes to
  };
  // So many fit with the longest names.
  static constexpr size_t kLossesMax = 60;

  Kind kind = Kind::kSubscribe;
  LossState state = LossState::kNone;
  uint32_t subscription = 0;  // the node's number for it
  ScopeId scope = kNoScope;
  std::vector<Loss> losses{};

  ByteWriter encode() const {
    ByteWriter out;
    out.choice(kind).choice(state).u32(subscription).u64(scope);
    for (const Loss& loss : losses) out.id(loss.id).u32(loss.node).text(loss.name);
    return out;
  }
  static std::optional<LossMessage> decode(std::span<const std::byte> bytes) {
    ByteReader in(bytes);
    LossMessage message{in.choice(Kind::kState), in.choice(LossState::kLost), in.u32(), in.u64()};
    while (in.left() > 0) message.losses.push_back({in.id(), in.u32(), in.text(kNameBytesMax)});
    return in.is_complete() ? std::optional(std::move(message)) : std::nullopt;
  }
};

}  // namespace wire
}  // namespace obj::directory
