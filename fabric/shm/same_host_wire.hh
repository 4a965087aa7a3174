// SPDX-License-Identifier: Apache-2.0
// fabric/shm/same_host_wire.hh -- what two daemons say to find that they share a host, and to
// hand over memory. Byte offsets: docs/internals/same_host.md.
//
// Ask and Answer are messages of Service::kSameHost, little-endian. Claim, Grant and Reading are
// packets on the owner's socket, and so in host order.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>

#include "fabric/shm/host_mark.hh"

namespace obj::same_host {

inline constexpr uint32_t kMagic = 0x48534a4f;  // "OJSH" as bytes
inline constexpr uint16_t kVersion = 2;
using Key = std::array<uint8_t, 16>;      // drawn for one connection, good once
using SocketName = std::array<char, 32>;  // in the abstract namespace, all of it significant

struct Ask {
  uint32_t magic = kMagic;
  uint16_t version = kVersion;
  uint16_t reserved = 0;
  HostMark host;
};
static_assert(sizeof(Ask) == 32 && offsetof(Ask, host) == 8);
inline bool is_valid(const Ask& ask) { return ask.reserved == 0; }

enum class Verdict : uint16_t { kElsewhere = 0, kHere = 1, kOff = 2 };

struct Answer {
  uint32_t magic = kMagic;
  uint16_t version = kVersion;
  Verdict verdict = Verdict::kElsewhere;
  Key key{};  // zero unless kHere; so is the name
  SocketName socket_name{};
};
static_assert(sizeof(Answer) == 56 && offsetof(Answer, key) == 8);
inline bool is_valid(const Answer& answer) {
  if (answer.verdict == Verdict::kHere) return true;
  const bool is_known = answer.verdict == Verdict::kElsewhere || answer.verdict == Verdict::kOff;
  return is_known && answer.key == Key{} && answer.socket_name == SocketName{};
}

struct Claim {
  uint32_t magic = kMagic;
  uint32_t reserved = 0;
  Key key{};
};
static_assert(sizeof(Claim) == 24);

// Comes with two descriptors: the control segment and the arena, both read-only.
struct Grant {
  uint32_t magic = kMagic;
  uint32_t reserved = 0;
  uint64_t incarnation = 0;
};
static_assert(sizeof(Grant) == 16);
inline constexpr size_t kGrantFds = 2;

// The reader is in the middle of this copy: see fabric/lease_notices.hh. Not answered.
struct Reading {
  uint32_t magic = kMagic;
  uint32_t slot = 0;
  uint64_t generation = 0;
};
static_assert(sizeof(Reading) == 16);

// The bytes as a T. Nothing: another size, magic or version, or what no daemon says.
template <class T>
std::optional<T> decode(std::span<const std::byte> bytes) {
  T message;
  if (bytes.size() != sizeof message) return std::nullopt;
  std::memcpy(static_cast<void*>(&message), bytes.data(), sizeof message);
  if (message.magic != kMagic) return std::nullopt;
  if constexpr (requires { message.version; }) {
    if (message.version != kVersion) return std::nullopt;
  }
  if constexpr (requires { is_valid(message); }) {
    if (!is_valid(message)) return std::nullopt;
  }
  return message;
}

template <class T>
std::span<const std::byte> bytes_of(const T& message) {
  return std::as_bytes(std::span(&message, 1));
}

}  // namespace obj::same_host
