// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/handshake.hh -- both sides prove that they know the cluster's secret. Pure.
//
//   dialler    hello ->            <- challenge      proof ->         <- welcome
//   listener            (checks)                               (checks)
//   Either may send a refusal instead of what is its turn, and is done then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hh"
#include "base/secrets.hh"
#include "fabric/pull/source.hh"
#include "fabric/ucx/handshake_wire.hh"

namespace obj::ucx {

// Proves that a side knows the cluster's secret, without telling it.
// HMAC-SHA256 under `secret`, which may be empty, of `role` and of all that both sides have said.
// Nobody in between can therefore lower a version or clear a feature.
Proof make_proof(const std::string& secret, std::string_view role, std::span<const std::byte> hello,
                 std::span<const std::byte> listener);

// Whether `proof` is make_proof() of the other arguments under either secret. All handshakes
// check with it. Its time does not depend on the proof.
bool is_proof(std::span<const std::byte> proof, const Secrets& secrets, std::string_view role,
              std::span<const std::byte> hello, std::span<const std::byte> listener);

// From getrandom(2).
Nonce random_nonce();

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

class DialHandshake {
 public:
  DialHandshake(SourceNode self, Service service, Secrets secrets, const Nonce& nonce,
                const Protocol& ours = kFabricProtocol);

  HandshakeFrame hello() const;
  HandshakeStep on_frame(FrameKind kind, std::span<const std::byte> payload);

  // The listener's, once passed.
  SourceNode peer() const { return peer_; }
  // What both sides have, once passed.
  const Protocol& protocol() const { return protocol_; }

 private:
  enum class State : uint8_t { kAwaitsChallenge, kAwaitsWelcome, kDone };
  HandshakeStep on_challenge(std::span<const std::byte> payload);

  HelloFrame hello_;
  Secrets secrets_;
  Protocol protocol_;
  SourceNode peer_;
  State state_ = State::kAwaitsChallenge;
};

class ListenHandshake {
 public:
  // `offered[s]`: service s is attached here.
  ListenHandshake(SourceNode self, std::span<const bool, kServices> offered, Secrets secrets,
                  const Nonce& nonce, const Protocol& ours = kFabricProtocol);

  HandshakeStep on_frame(FrameKind kind, std::span<const std::byte> payload);

  // The dialler's, once passed.
  SourceNode peer() const { return {hello_.node, hello_.incarnation}; }
  Service service() const { return static_cast<Service>(hello_.service); }
  // What both sides have, once passed.
  const Protocol& protocol() const { return protocol_; }

 private:
  enum class State : uint8_t { kAwaitsHello, kAwaitsProof, kDone };
  HandshakeStep on_hello(std::span<const std::byte> payload);
  HandshakeStep on_proof(std::span<const std::byte> payload);

  std::array<bool, kServices> offered_{};
  Secrets secrets_;
  ListenerFields self_;
  Protocol protocol_;
  HelloFrame hello_{};
  std::vector<std::byte> whole_hello_;  // with the fields of a later release
  State state_ = State::kAwaitsHello;
};

}  // namespace obj::ucx
