// SPDX-License-Identifier: Apache-2.0
// fabric/shm/same_host_wire.hh -- what two daemons say to find that they share a host, and to
// hand over memory. See docs/internals/same_host.md.
//
// Ask and Answer are messages of Service::kSameHost. The others are packets on the owner's socket.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "base/os/packet.hh"
#include "base/result.hh"

namespace obj {

// What two processes compare to learn that they run on one machine.
// Equal marks: one kernel, since it was booted, and one network namespace, so that an abstract
// socket of one can be reached by the other. Containers with a network of their own differ.
struct HostMark {
  std::array<uint8_t, 16> boot_id{};
  uint64_t net_namespace = 0;

  // kSystem: /proc does not say.
  static Result<HostMark> of_this_process();

  friend bool operator==(const HostMark&, const HostMark&) = default;
};

}  // namespace obj

namespace obj::same_host {

inline constexpr size_t kPacketBytesMax = 1024;
using Key = std::array<uint8_t, 16>;      // drawn for one connection, good once
using SocketName = std::array<char, 32>;  // in the abstract namespace, all of it significant

struct Ask {
  HostMark host;
  static auto fields(auto& m) { return std::tie(m.host.boot_id, m.host.net_namespace); }
};

enum class Verdict : uint8_t { kElsewhere, kHere, kOff, kLast = kOff };

struct Answer {
  Verdict verdict = Verdict::kElsewhere;
  Key key{};  // zero unless kHere; so is the name
  SocketName socket_name{};
  static auto fields(auto& m) { return std::tie(m.verdict, m.key, m.socket_name); }
};

struct Claim {
  Key key{};
  static auto fields(auto& m) { return std::tie(m.key); }
};

// Comes with two descriptors: the control segment and the arena, both read-only.
struct Grant {
  uint64_t incarnation = 0;
  static auto fields(auto& m) { return std::tie(m.incarnation); }
};
inline constexpr size_t kGrantFds = 2;

// The reader is in the middle of this copy: see fabric/lease_notices.hh. Not answered.
struct Reading {
  uint32_t slot = 0;
  uint64_t generation = 0;
  static auto fields(auto& m) { return std::tie(m.slot, m.generation); }
};

using Message = std::variant<Ask, Answer, Claim, Grant, Reading>;

inline std::vector<std::byte> encode(const Message& message) {
  const ByteWriter out = encode_message(message);
  return {out.bytes().begin(), out.bytes().end()};
}

// The message whose turn it is. kInvalid: the bytes are anything else.
template <class Expected>
Result<Expected> decode(std::span<const std::byte> bytes) {
  const auto batch = decode_batch<Message>(bytes);
  if (!batch || batch->size() != 1) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "same host: a malformed message"});
  }
  if (const auto* const message = std::get_if<Expected>(&batch->front())) return *message;
  return std::unexpected(Error{ErrorCode::kInvalid, 0, "same host: a message out of turn"});
}

// The same for the next packet of a socket, with its descriptors. kTimeout: there is none yet.
template <class Expected>
Result<std::pair<Expected, std::vector<UniqueFd>>> receive(int socket) {
  std::array<std::byte, kPacketBytesMax> bytes;
  OBJ_TRY(Packet packet, receive_packet(socket, bytes.data(), bytes.size(), 0));
  if (packet.is_cut) return std::unexpected(Error{ErrorCode::kInvalid, 0, "same host: too long"});
  OBJ_TRY(const Expected message, decode<Expected>(std::span(bytes).first(packet.size_bytes)));
  return std::pair(message, std::move(packet.fds));
}

}  // namespace obj::same_host

namespace obj {

// The address of a Unix socket that has no file.
class AbstractAddress {
 public:
  explicit AbstractAddress(const same_host::SocketName& name) {
    address_.sun_family = AF_UNIX;
    static_assert(sizeof name < sizeof address_.sun_path);
    std::ranges::copy(name, address_.sun_path + 1);  // behind a NUL: abstract, see unix(7)
  }

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address_); }
  socklen_t size() const {
    return offsetof(sockaddr_un, sun_path) + 1 + sizeof(same_host::SocketName);
  }

 private:
  sockaddr_un address_{};
};

}  // namespace obj
