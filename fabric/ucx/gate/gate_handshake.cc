// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/gate_handshake.hh"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <span>

#include "fabric/ucx/handshake.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {
namespace {

constexpr std::string_view kAnswerMagic = "objgate";

std::string as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

std::span<const std::byte> text_bytes(std::string_view text) {
  return std::as_bytes(std::span(text));
}

const char* label_of(GateHandshake::Side side) {
  return side == GateHandshake::Side::kDialler ? "gate dialler" : "gate listener";
}

}  // namespace

GateHandshake::GateHandshake(Side side, Secrets secrets, std::string listener, const Nonce& nonce,
                             GateVerdict objection)
    : side_(side),
      secrets_(std::move(secrets)),
      listener_(std::move(listener)),
      nonces_(as_text(nonce)),
      objection_(objection),
      output_(side == Side::kDialler ? kGreeting : "") {}

GateHandshake GateHandshake::on_socket(int socket, Side side, Secrets secrets,
                                       GateVerdict objection) {
  const SocketAddress listener = side == Side::kListener ? own_end(socket) : peer_end(socket);
  return {side, std::move(secrets), to_string(listener.storage), random_nonce(), objection};
}

size_t GateHandshake::missing() const {
  if (verdict_ != GateVerdict::kPending) return 0;
  if (side_ == Side::kDialler) return kAnswerBytes - input_.size();
  return (is_second_ ? kClaimBytes : kGreeting.size()) - input_.size();
}

void GateHandshake::take(std::string_view bytes) {
  input_ += bytes;
  const bool dials = side_ == Side::kDialler;
  const std::string_view magic = dials ? kAnswerMagic : kGreeting;
  if ((dials || !is_second_) && !magic.starts_with(input_.substr(0, magic.size()))) {
    verdict_ = GateVerdict::kForeign;
  } else if (missing() == 0) {
    dials ? take_as_dialler(input_) : take_as_listener(input_);
    input_.clear();
    is_second_ = true;
  }
}

void GateHandshake::take_as_listener(std::string_view record) {
  if (!is_second_) return answer(objection_, nonces_);
  nonces_ += record.substr(0, sizeof(Nonce));
  if (!is_proof_of(Side::kDialler, record.substr(sizeof(Nonce)))) {
    return answer(GateVerdict::kOtherSecret);
  }
  answer(GateVerdict::kProved, proof_of(Side::kListener));
}

void GateHandshake::take_as_dialler(std::string_view record) {
  using enum GateVerdict;
  const auto said = static_cast<GateVerdict>(record[kAnswerMagic.size()]);
  const std::string_view content = record.substr(kAnswerMagic.size() + 1);
  if (said != (is_second_ ? kProved : kPending)) {
    verdict_ = said > kProved && said < kForeign ? said : kForeign;
  } else if (is_second_) {
    verdict_ = is_proof_of(Side::kListener, content) ? kProved : kOtherSecret;
  } else {
    output_ += nonces_;
    nonces_.insert(0, content.substr(0, sizeof(Nonce)));
    output_ += proof_of(Side::kDialler);
  }
}

void GateHandshake::answer(GateVerdict verdict, std::string_view content) {
  verdict_ = verdict;
  const size_t end = output_.size() + kAnswerBytes;
  output_.append(kAnswerMagic).append(1, static_cast<char>(verdict)).append(content).resize(end);
}

std::string GateHandshake::proof_of(Side side) const {
  return as_text(
      make_proof(secrets_.own, label_of(side), text_bytes(nonces_), text_bytes(listener_)));
}

bool GateHandshake::is_proof_of(Side side, std::string_view proof) const {
  return is_proof(text_bytes(proof), secrets_, label_of(side), text_bytes(nonces_),
                  text_bytes(listener_));
}

// A new socket has room for a whole handshake.
GateVerdict GateHandshake::advance(int socket) {
  for (std::array<char, kClaimBytes> bytes{};;) {
    const std::string output = take_output();
    if (!output.empty() && ::send(socket, output.data(), output.size(),
                                  MSG_DONTWAIT | MSG_NOSIGNAL) != std::ssize(output)) {
      break;
    }
    if (missing() == 0) return verdict_;
    const ssize_t size = ::recv(socket, bytes.data(), missing(), MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return verdict_;
    if (size <= 0) break;
    take({bytes.data(), static_cast<size_t>(size)});
  }
  return verdict_ = GateVerdict::kHungUp;
}

}  // namespace obj::ucx
