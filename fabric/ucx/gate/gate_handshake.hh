// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/gate_handshake.hh -- both ends of a TCP connection prove the secret before
// anything else is said. See "The handshake" in docs/internals/gate.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/secrets.hh"

namespace obj::ucx {

using Nonce = std::array<std::byte, 16>;
using Proof = std::array<std::byte, 32>;  // HMAC-SHA256

enum class GateVerdict : uint8_t {
  // A listener sends these numbers.
  kPending,
  kProved,
  kOtherSecret,
  kOtherNetwork,  // allowed_networks lacks the dialler's address
  kNoDataPort,    // UCX has none at the address that was dialled
  // These stay on the side that finds them.
  kForeign,
  kOldRelease,  // the secrets differ, and the peer is of release 0.5 or older
  kSilent,
  kHungUp,
};

// All but advance() is pure.
class GateHandshake {
 public:
  enum class Side : uint8_t { kDialler, kListener };

  static constexpr std::string_view kGreeting = "OBJGATE1";
  static constexpr size_t kAnswerBytes = 40;
  static constexpr size_t kClaimBytes = sizeof(Nonce) + sizeof(Proof);

  // `listener` is that side's address and port. A listener answers a greeting with its `objection`.
  GateHandshake(Side side, Secrets secrets, std::string listener, const Nonce& nonce,
                GateVerdict objection = GateVerdict::kPending);
  static GateHandshake on_socket(int socket, Side side, Secrets secrets,
                                 GateVerdict objection = GateVerdict::kPending);

  // How many bytes complete the peer's next record. 0: there is a verdict.
  [[nodiscard]] size_t missing() const;
  // REQUIRES: at least one byte, and at most missing().
  void take(std::string_view bytes);
  std::string take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] GateVerdict verdict() const { return verdict_; }
  [[nodiscard]] bool has_heard() const { return is_second_ || !input_.empty(); }

  // Sends and receives what it can without waiting, and reads no byte beyond the handshake.
  GateVerdict advance(int socket);

 private:
  void take_as_listener(std::string_view record);
  void take_as_dialler(std::string_view record);
  void answer(GateVerdict verdict, std::string_view content = {});
  [[nodiscard]] std::string proof_of(Side side, const std::string& secret) const;
  [[nodiscard]] bool is_proof_of(Side side, std::string_view proof) const;

  Side side_;
  Secrets secrets_;
  std::string listener_;
  std::string nonces_;  // its own, and later both, the listener's first
  GateVerdict objection_;
  GateVerdict verdict_ = GateVerdict::kPending;
  bool is_second_ = false;  // the peer's first record has come
  bool is_listener_old_ = false;
  std::string input_;
  std::string output_;
};

}  // namespace obj::ucx
