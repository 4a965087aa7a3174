// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/handshake.hh -- two daemons that have passed the gate say who they are. Pure.
//
//   dialler    hello ->                  (checks)  welcome ->
//   listener            (checks) <- hello
//   Either may send a refusal instead of what is its turn, and is done then.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/result.hh"
#include "fabric/pull/source.hh"
#include "fabric/ucx/handshake_wire.hh"

namespace obj::ucx {

// A frame to send.
struct HandshakeFrame {
  FrameKind kind;
  std::vector<std::byte> payload;
};

struct HandshakeStep {
  enum class Outcome : uint8_t { kWaits, kPassed, kRefused };

  Outcome outcome = Outcome::kWaits;
  std::optional<HandshakeFrame> reply{};  // to be sent first
  Error why{ErrorCode::kInvalid};         // if refused; by them, or by us
};

class Handshake {
 public:
  using Services = std::bitset<kServices>;

  static Handshake of_dialler(SourceNode self, uint8_t features, Service service);
  static Handshake of_listener(SourceNode self, uint8_t features, Services offered);

  // The dialler sends it first.
  HandshakeFrame hello() const;
  HandshakeStep on_frame(FrameKind kind, std::span<const std::byte> payload);

  bool is_of_dialler() const { return is_of_dialler_; }
  // A listener knows it once passed.
  Service service() const { return static_cast<Service>(own_.preface.subject); }
  // These two are known once passed.
  SourceNode peer() const { return {theirs_.node, theirs_.incarnation}; }
  uint8_t common_features() const { return own_.preface.features & theirs_.preface.features; }

 private:
  enum class State : uint8_t { kAwaitsHello, kAwaitsWelcome, kDone };

  Handshake(SourceNode self, uint8_t features, Services services);
  HandshakeStep on_hello(std::span<const std::byte> payload);

  HelloFrame own_;
  HelloFrame theirs_{};
  Services services_;  // that the peer may name
  bool is_of_dialler_ = false;
  State state_ = State::kAwaitsHello;
};

}  // namespace obj::ucx
