// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/handshake.hh"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

#include <algorithm>
#include <utility>

#include "base/byte_codec.hh"
#include "base/check.hh"

namespace obj::ucx {
namespace {

using Outcome = HandshakeStep::Outcome;

constexpr uint16_t kLastVersionWithoutRange = 5;
constexpr Error kFirstRelease{ErrorCode::kVersion, 0,
                              "handshake: the peer runs objd 0.1, which cannot be mixed with later "
                              "releases; upgrade it, and restart all nodes and directories of 0.1"};
constexpr Error kOlderRelease{ErrorCode::kVersion, 0,
                              "handshake: the peer's release of objd is too old for this one; "
                              "upgrade the peer"};
constexpr Error kNewerRelease{ErrorCode::kVersion, 0,
                              "handshake: the peer's release of objd is too new for this one; "
                              "upgrade this machine"};
constexpr Error kOtherSecret{ErrorCode::kInvalid, 0,
                             "handshake: the peer has another cluster secret; give all nodes the "
                             "same secret_file"};
constexpr Error kNoService{ErrorCode::kInvalid, 0,
                           "handshake: the peer does not offer this service; check that the "
                           "address and port are those of the right program"};
constexpr Error kMalformed{ErrorCode::kInvalid, 0,
                           "handshake: not a frame of this protocol; check that the port is "
                           "objd's"};
constexpr Error kFull{ErrorCode::kLimit, 0,
                      "handshake: the peer has as many connections as it takes; raise its "
                      "limit of open files"};

Error error_of_versions(const Protocol& ours, uint16_t their_newest) {
  if (their_newest <= kLastVersionWithoutRange) return kFirstRelease;
  return their_newest < ours.oldest ? kOlderRelease : kNewerRelease;
}

Error error_of(RefusalReason reason, const Protocol& ours, uint16_t their_newest) {
  switch (reason) {
    case RefusalReason::kVersion: return error_of_versions(ours, their_newest);
    case RefusalReason::kSecret: return kOtherSecret;
    case RefusalReason::kService: return kNoService;
    case RefusalReason::kMalformed: return kMalformed;
    case RefusalReason::kFull: return kFull;
  }
  return kMalformed;  // a number that a peer made up
}

template <class Frame>
std::span<const std::byte> frame_bytes(const Frame& frame) {
  return std::as_bytes(std::span(&frame, 1));
}

HandshakeFrame frame_of(FrameKind kind, std::span<const std::byte> bytes) {
  return {kind, {bytes.begin(), bytes.end()}};
}

HandshakeStep refuse(RefusalReason reason, const Protocol& ours, uint16_t their_newest = 0) {
  const RefusalFrame refusal{kHandshakeMagic, ours.newest, reason, 0};
  return {Outcome::kRefused, frame_of(FrameKind::kRefusal, frame_bytes(refusal)),
          error_of(reason, ours, their_newest)};
}

HandshakeStep refused_by_peer(std::span<const std::byte> payload, const Protocol& ours) {
  RefusalFrame frame;
  if (!load_frame(payload, frame) || frame.magic != kHandshakeMagic) {
    return {Outcome::kRefused, {}, kMalformed};
  }
  return {Outcome::kRefused, {}, error_of(frame.reason, ours, frame.newest)};
}

}  // namespace

DialHandshake::DialHandshake(SourceNode self, Service service, Secrets secrets, const Nonce& nonce,
                             const Protocol& ours)
    : hello_{.magic = kHandshakeMagic,
             .newest = ours.newest,
             .service = static_cast<uint8_t>(service),
             .reserved0 = 0,
             .node = self.node,
             .oldest = ours.oldest,
             .reserved1 = 0,
             .incarnation = self.incarnation,
             .nonce = nonce,
             .features = ours.features},
      secrets_(std::move(secrets)),
      protocol_(ours) {}

HandshakeFrame DialHandshake::hello() const {
  return frame_of(FrameKind::kHello, frame_bytes(hello_));
}

HandshakeStep DialHandshake::on_frame(FrameKind kind, std::span<const std::byte> payload) {
  const State state = std::exchange(state_, State::kDone);
  if (kind == FrameKind::kRefusal) return refused_by_peer(payload, protocol_);
  if (state == State::kAwaitsChallenge && kind == FrameKind::kChallenge) {
    return on_challenge(payload);
  }
  if (state == State::kAwaitsWelcome && kind == FrameKind::kWelcome) {
    return {Outcome::kPassed};
  }
  return refuse(RefusalReason::kMalformed, protocol_);
}

HandshakeStep DialHandshake::on_challenge(std::span<const std::byte> payload) {
  ListenerFields listener;
  if (payload.size() < sizeof(listener) + sizeof(Proof))
    return refuse(RefusalReason::kMalformed, protocol_);
  const auto said = payload.first(payload.size() - sizeof(Proof));
  load_frame(said, listener);
  if (!is_proof(payload.last(sizeof(Proof)), secrets_, "listener", frame_bytes(hello_), said)) {
    return refuse(RefusalReason::kSecret, protocol_);
  }
  const auto common = in_common(protocol_, {listener.oldest, listener.newest, listener.features});
  if (!common) return refuse(RefusalReason::kVersion, protocol_, listener.newest);
  protocol_ = *common;
  peer_ = {listener.node, listener.incarnation};
  state_ = State::kAwaitsWelcome;
  const Proof proof = make_proof(secrets_.own, "dialler", frame_bytes(hello_), said);
  return {Outcome::kWaits, frame_of(FrameKind::kProof, proof)};
}

ListenHandshake::ListenHandshake(SourceNode self, std::span<const bool, kServices> offered,
                                 Secrets secrets, const Nonce& nonce, const Protocol& ours)
    : secrets_(std::move(secrets)),
      self_{self.node, ours.oldest, ours.newest, self.incarnation, nonce, ours.features},
      protocol_(ours) {
  std::copy(offered.begin(), offered.end(), offered_.begin());
}

HandshakeStep ListenHandshake::on_frame(FrameKind kind, std::span<const std::byte> payload) {
  const State state = std::exchange(state_, State::kDone);
  if (kind == FrameKind::kRefusal) return refused_by_peer(payload, protocol_);
  if (state == State::kAwaitsHello && kind == FrameKind::kHello) return on_hello(payload);
  if (state == State::kAwaitsProof && kind == FrameKind::kProof) return on_proof(payload);
  return refuse(RefusalReason::kMalformed, protocol_);
}

HandshakeStep ListenHandshake::on_hello(std::span<const std::byte> payload) {
  // The versions come first, because the hello of another version may be shorter.
  std::ranges::copy(payload.first(std::min(payload.size(), sizeof(hello_))),
                    reinterpret_cast<std::byte*>(&hello_));
  if (payload.size() < offsetof(HelloFrame, service) || hello_.magic != kHandshakeMagic) {
    return refuse(RefusalReason::kMalformed, protocol_);
  }
  const uint16_t oldest = hello_.oldest == 0 ? hello_.newest : hello_.oldest;
  const auto common = in_common(protocol_, {oldest, hello_.newest, hello_.features});
  if (!common) return refuse(RefusalReason::kVersion, protocol_, hello_.newest);
  if (payload.size() < sizeof(hello_)) return refuse(RefusalReason::kMalformed, protocol_);
  if (hello_.service >= kServices || !offered_[hello_.service]) {
    return refuse(RefusalReason::kService, protocol_);
  }
  protocol_ = *common;
  whole_hello_.assign(payload.begin(), payload.end());
  state_ = State::kAwaitsProof;
  ByteWriter challenge;
  challenge.raw(frame_bytes(self_))
      .raw(make_proof(secrets_.own, "listener", payload, frame_bytes(self_)));
  return {Outcome::kWaits, frame_of(FrameKind::kChallenge, challenge.bytes())};
}

HandshakeStep ListenHandshake::on_proof(std::span<const std::byte> payload) {
  Proof proof;
  if (!load_frame(payload, proof)) return refuse(RefusalReason::kMalformed, protocol_);
  if (!is_proof(proof, secrets_, "dialler", whole_hello_, frame_bytes(self_))) {
    return refuse(RefusalReason::kSecret, protocol_);
  }
  return {Outcome::kPassed, HandshakeFrame{FrameKind::kWelcome, {}}};
}

Proof make_proof(const std::string& secret, std::string_view role, std::span<const std::byte> hello,
                 std::span<const std::byte> listener) {
  ByteWriter text;
  text.text(role).u64(hello.size()).raw(hello).raw(listener);

  Proof proof;
  unsigned int proof_bytes = 0;
  // c_str(): HMAC() takes a null key for "the one of the last call".
  OBJ_CHECK(::HMAC(::EVP_sha256(), secret.c_str(), static_cast<int>(secret.size()),
                   reinterpret_cast<const unsigned char*>(text.bytes().data()), text.size(),
                   reinterpret_cast<unsigned char*>(proof.data()), &proof_bytes) != nullptr);
  OBJ_CHECK(proof_bytes == proof.size());
  return proof;
}

bool is_proof(std::span<const std::byte> proof, const Secrets& secrets, std::string_view role,
              std::span<const std::byte> hello, std::span<const std::byte> listener) {
  const auto fits = [&](const std::string& secret) {
    const Proof right = make_proof(secret, role, hello, listener);
    return proof.size() == right.size() &&
           ::CRYPTO_memcmp(proof.data(), right.data(), right.size()) == 0;
  };
  const bool is_of_accepted = secrets.accepted && fits(*secrets.accepted);
  return fits(secrets.own) || is_of_accepted;
}

Nonce random_nonce() {
  Nonce nonce;
  // Up to 256 bytes come whole, once the kernel has entropy at all (getrandom(2)).
  OBJ_CHECK(::getrandom(nonce.data(), nonce.size(), 0) == static_cast<ssize_t>(nonce.size()));
  return nonce;
}

}  // namespace obj::ucx
