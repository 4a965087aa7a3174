// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/gate_handshake.hh"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <span>

#include "base/byte_codec.hh"
#include "base/check.hh"
#include "base/protocol.hh"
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

Nonce random_nonce() {
  Nonce nonce;
  // Up to 256 bytes come whole, once the kernel has entropy at all (getrandom(2)).
  OBJ_CHECK(::getrandom(nonce.data(), nonce.size(), 0) == std::ssize(nonce));
  return nonce;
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
  if (!is_second_)
    return answer(objection_, nonces_ + as_text(ByteWriter().u16(kProtocol).bytes()));
  nonces_ += record.substr(0, sizeof(Nonce));
  const std::string_view proof = record.substr(sizeof(Nonce));
  if (is_proof_of(Side::kDialler, proof)) {
    return answer(GateVerdict::kProved, proof_of(Side::kListener, secrets_.own));
  }
  answer(GateVerdict::kOtherSecret);
  // Only those releases can run without a secret.
  if (proof == proof_of(Side::kDialler, "")) verdict_ = GateVerdict::kOldRelease;
}

void GateHandshake::take_as_dialler(std::string_view record) {
  using enum GateVerdict;
  const auto said = static_cast<GateVerdict>(record[kAnswerMagic.size()]);
  const std::string_view content = record.substr(kAnswerMagic.size() + 1);
  if (said != (is_second_ ? kProved : kPending)) {
    verdict_ = said > kProved && said < kForeign ? said : kForeign;
    if (verdict_ == kOtherSecret && is_listener_old_) verdict_ = kOldRelease;
  } else if (is_second_) {
    verdict_ = is_proof_of(Side::kListener, content) ? kProved : kOtherSecret;
  } else {
    output_ += nonces_;
    nonces_.insert(0, content.substr(0, sizeof(Nonce)));
    output_ += proof_of(Side::kDialler, secrets_.own);
    is_listener_old_ = ByteReader(text_bytes(content.substr(sizeof(Nonce)))).u16() == 0;
  }
}

void GateHandshake::answer(GateVerdict verdict, std::string_view content) {
  verdict_ = verdict;
  const size_t end = output_.size() + kAnswerBytes;
  output_.append(kAnswerMagic).append(1, static_cast<char>(verdict)).append(content).resize(end);
}

std::string GateHandshake::proof_of(Side side, const std::string& secret) const {
  ByteWriter text;
  text.text(label_of(side)).u64(nonces_.size()).raw(text_bytes(nonces_)).raw(text_bytes(listener_));
  Proof proof;
  // c_str(): HMAC() takes a null key for "the one of the last call".
  OBJ_CHECK(::HMAC(::EVP_sha256(), secret.c_str(), static_cast<int>(secret.size()),
                   reinterpret_cast<const unsigned char*>(text.bytes().data()), text.size(),
                   reinterpret_cast<unsigned char*>(proof.data()), nullptr) != nullptr);
  return as_text(proof);
}

// Its time does not depend on the proof.
bool GateHandshake::is_proof_of(Side side, std::string_view proof) const {
  const auto fits = [&](const std::string& secret) {
    return ::CRYPTO_memcmp(proof.data(), proof_of(side, secret).data(), sizeof(Proof)) == 0;
  };
  const bool is_of_accepted = secrets_.accepted && fits(*secrets_.accepted);
  return fits(secrets_.own) || is_of_accepted;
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
