// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/client_wire.hh -- how a client gets a queue pair of its own. See "Over verbs" in
// docs/internals/direct.md.
//
//   its daemon -> client   ClientPath, in the grant
//   client -> holder       ClientOffer, once; after the answer, any number of UsedCopy
//   holder -> client       ClientAnswer, once
//
// On the socket the offer and the answer are each a length of 32 bits, and a record of
// base/fields.hh.
#pragma once

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <tuple>
#include <type_traits>
#include <vector>

#include "base/fields.hh"
#include "base/result.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

// What the daemon has found to work for a lane of its own. The client chooses and probes nothing.
struct ClientPath {
  std::array<char, 32> device;  // NUL-terminated
  PathSettings settings;
  QueueAddress address;  // without the numbers of a queue pair
  Gid holder_gid;
  bool has_fences;
};
static_assert(std::is_trivially_copyable_v<ClientPath>);

struct ClientOffer {
  QueueAddress reader;
  Gid holder_gid{};

  static auto fields(auto& m) { return std::tie(m.reader, m.holder_gid); }
  [[nodiscard]] bool is_valid() const { return reader.is_possible(); }
};

struct ClientAnswer {
  QueueAddress holder;
  NodeMemory memory;
  MemoryLayout marks;
  std::array<uint8_t, kSlotBytes> header{};  // the first line of the control segment

  static auto fields(auto& m) { return std::tie(m.holder, m.memory, m.marks, m.header); }
  [[nodiscard]] bool is_valid() const {
    return holder.is_possible() && memory.arena.is_possible() && memory.table.is_possible() &&
           marks.is_possible();
  }
};

// The holder sees no READ, so the client tells it what counts for the order of eviction.
struct UsedCopy {
  uint64_t generation;
  uint32_t slot;
  uint32_t flags = 0;

  friend bool operator==(const UsedCopy&, const UsedCopy&) = default;
};
static_assert(sizeof(UsedCopy) == 16);
// The client is in the middle of the copy.
inline constexpr uint32_t kWantsLease = 1;

// Never waits. Calls `take` with each UsedCopy that has come, and keeps a part of one in `inbox`.
// False: the connection has ended.
template <class Take>
bool receive_uses(int socket, std::vector<std::byte>& inbox, Take take) {
  std::array<std::byte, 1024 * sizeof(UsedCopy)> bytes;
  const size_t known = inbox.size();
  std::ranges::copy(inbox, bytes.begin());
  const ssize_t result = ::recv(socket, &bytes[known], bytes.size() - known, MSG_DONTWAIT);
  if (result <= 0) return result < 0 && (errno == EAGAIN || errno == EINTR);
  std::span rest = std::span(bytes).first(known + static_cast<size_t>(result));
  for (; rest.size() >= sizeof(UsedCopy); rest = rest.subspan(sizeof(UsedCopy))) {
    UsedCopy used{};
    std::memcpy(&used, rest.data(), sizeof used);
    take(used);
  }
  inbox.assign(rest.begin(), rest.end());
  return true;
}

// Never waits. False: the socket has not taken all of it.
template <class Record>
bool send_record(int socket, const Record& record) {
  const ByteWriter body = encode_record(record);
  ByteWriter message;
  message.u32(static_cast<uint32_t>(body.size())).raw(body.bytes());
  return ::send(socket, message.bytes().data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL) ==
         static_cast<ssize_t>(message.size());
}

// Never waits, and collects the bytes in `inbox`. Nothing: the record is not complete yet.
// kDisconnected; kInvalid: it is malformed, or something follows it.
template <class Record>
Result<std::optional<Record>> receive_record(int socket, std::vector<std::byte>& inbox) {
  constexpr size_t kBytesMax = 8192;  // the keys of three memories fit
  const size_t known = inbox.size();
  inbox.resize(kBytesMax + 1);
  const ssize_t result = ::recv(socket, &inbox[known], inbox.size() - known, MSG_DONTWAIT);
  if (result == 0 || (result < 0 && errno != EAGAIN && errno != EINTR)) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "direct connection"});
  }
  inbox.resize(known + static_cast<size_t>(result < 0 ? 0 : result));
  uint32_t length = 0;
  if (inbox.size() < sizeof length) return std::nullopt;
  std::memcpy(&length, inbox.data(), sizeof length);
  const std::span body = std::span(inbox).subspan(sizeof length);
  if (body.size() < length && length <= kBytesMax - sizeof length) return std::nullopt;
  std::optional<Record> record = body.size() == length ? decode_record<Record>(body) : std::nullopt;
  if (!record) return std::unexpected(Error{ErrorCode::kInvalid, 0, "direct connection"});
  return record;
}

}  // namespace obj::verbs
