// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/handshake.hh"

#include <utility>

#include "base/protocol.hh"
#include "fabric/ucx/lasting_text.hh"

namespace obj::ucx {
namespace {

using Outcome = HandshakeStep::Outcome;

constexpr Error kNoService{ErrorCode::kInvalid, 0,
                           "handshake: the peer does not offer this service; check that the "
                           "address and port are those of the right program"};
constexpr Error kMalformed{ErrorCode::kInvalid, 0,
                           "handshake: not a frame of this protocol; check that the port is "
                           "objd's"};

Error error_of_protocol(uint16_t theirs) {
  return {ErrorCode::kVersion, 0,
          lasting_text("handshake: " + why_refused("the peer", theirs, "this daemon"))};
}

template <class Frame>
HandshakeFrame frame_of(FrameKind kind, const Frame& frame) {
  const auto bytes = std::as_bytes(std::span(&frame, 1));
  return {kind, {bytes.begin(), bytes.end()}};
}

HandshakeStep refuse(RefusalReason reason, const Error& why) {
  const Preface refusal{kHandshakeMagic, kProtocol, std::to_underlying(reason), 0};
  return {Outcome::kRefused, frame_of(FrameKind::kRefusal, refusal), why};
}

Error why_refused_by_peer(std::span<const std::byte> payload) {
  Preface refusal;
  if (!load_frame(payload, refusal) || refusal.magic != kHandshakeMagic) return kMalformed;
  if (refusal.protocol != kProtocol) return error_of_protocol(refusal.protocol);
  return RefusalReason{refusal.subject} == RefusalReason::kService ? kNoService : kMalformed;
}

}  // namespace

Handshake::Handshake(SourceNode self, uint8_t features, Services services)
    : own_{{kHandshakeMagic, kProtocol, 0, features}, self.node, 0, self.incarnation},
      services_(services) {}

Handshake Handshake::of_dialler(SourceNode self, uint8_t features, Service service) {
  Handshake handshake(self, features, Services().set(std::to_underlying(service)));
  handshake.own_.preface.subject = std::to_underlying(service);
  handshake.is_of_dialler_ = true;
  return handshake;
}

Handshake Handshake::of_listener(SourceNode self, uint8_t features, Services offered) {
  return {self, features, offered};
}

HandshakeFrame Handshake::hello() const { return frame_of(FrameKind::kHello, own_); }

HandshakeStep Handshake::on_frame(FrameKind kind, std::span<const std::byte> payload) {
  const State state = std::exchange(state_, State::kDone);
  if (kind == FrameKind::kRefusal) return {Outcome::kRefused, {}, why_refused_by_peer(payload)};
  if (state == State::kAwaitsHello && kind == FrameKind::kHello) return on_hello(payload);
  if (state == State::kAwaitsWelcome && kind == FrameKind::kWelcome) return {Outcome::kPassed};
  return refuse(RefusalReason::kMalformed, kMalformed);
}

HandshakeStep Handshake::on_hello(std::span<const std::byte> payload) {
  Preface preface;
  if (!load_frame(payload, preface) || preface.magic != kHandshakeMagic) {
    return refuse(RefusalReason::kMalformed, kMalformed);
  }
  if (preface.protocol != kProtocol) {
    return refuse(RefusalReason::kProtocol, error_of_protocol(preface.protocol));
  }
  if (!load_frame(payload, theirs_)) return refuse(RefusalReason::kMalformed, kMalformed);
  if (preface.subject >= kServices || !services_[preface.subject]) {
    return refuse(RefusalReason::kService, kNoService);
  }
  if (is_of_dialler_) return {Outcome::kPassed, HandshakeFrame{FrameKind::kWelcome, {}}};
  own_.preface.subject = preface.subject;
  state_ = State::kAwaitsWelcome;
  return {Outcome::kWaits, hello()};
}

}  // namespace obj::ucx
