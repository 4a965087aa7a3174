// SPDX-License-Identifier: Apache-2.0
// client/session/hello.hh -- the packets on the session socket (SOCK_SEQPACKET, host byte order).
//
//   client -> daemon   Hello                                        once, first
//   daemon -> client   Welcome, with descriptors if accepted        once; refused: closed after it
//   client -> daemon   StatusQuery, PeerQuery or ListQuery          any time later, one at a time
//   daemon -> client   StatusReply, with 1 descriptor: a memfd that holds JSON text
//
// The socket stays open for the life of the session: its end is how each side learns of the other's
// death. See docs/internals/session_protocol.md.
//
// A change of these bytes raises kProtocol. So that any two releases can explain a refusal, the
// first 6 bytes of Hello never change, nor do a refused Welcome's size, magic, version, status and
// text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <type_traits>

#include "base/protocol.hh"

namespace obj::session {

inline constexpr uint32_t kHelloMagic = 0x484a424f;   // "OBJH"
inline constexpr uint32_t kStatusMagic = 0x534a424f;  // "OBJS"
inline constexpr uint32_t kPeerMagic = 0x504a424f;    // "OBJP"
// Begins a packet that goes on with a ListQuery (base/listing.hh). The reply holds a ListPage.
inline constexpr uint32_t kListMagic = 0x4c4a424f;  // "OBJL"
inline constexpr uint16_t kHelloReadOnly = 1;       // Hello::flags
inline constexpr uint32_t kNameBytes = 32;

struct Hello {
  uint32_t magic;         // 0
  uint16_t version;       // 4: kProtocol
  uint16_t flags;         // 6
  uint32_t pins_max;      // 8: 0: the daemon's default
  uint32_t requests_max;  // 12: 0: the daemon's default
  char name[kNameBytes];  // 16: for people; NUL-terminated or full
};
static_assert(sizeof(Hello) == 48 && std::is_trivially_copyable_v<Hello>);

enum class WelcomeStatus : uint16_t { kAccepted, kBadHello, kLimit, kSystem, kVersion };

// Descriptors that come with an accepted Welcome, in this order.
enum WelcomeFd : uint32_t {
  kFdControl,
  kFdArena,
  kFdSegment,
  kFdBellToDaemon,
  kFdBellToClient,
  kWelcomeFdCount,
  kFdFallback = kWelcomeFdCount,  // one more, if fallback_bytes is not 0
};

struct Welcome {
  uint32_t magic;           // 0: kHelloMagic
  uint16_t version;         // 4: kProtocol; with kVersion the Hello's, so that its text is shown
  WelcomeStatus status;     // 6
  uint32_t session_id;      // 8
  uint32_t pins_max;        // 12: granted
  uint32_t requests_max;    // 16: granted
  uint32_t page_bytes;      // 20: of the arena: mappings must be aligned to it
  uint64_t control_bytes;   // 24: size of the control segment to map
  uint64_t arena_bytes;     // 32
  uint64_t incarnation;     // 40
  uint64_t fallback_bytes;  // 48: size of the fallback file; 0: there is none
  char text[192];           // 56: why it was refused, NUL-terminated
  uint32_t node;            // 248: its number in the cluster; 0: it is alone
  uint32_t reserved;        // 252
};
static_assert(sizeof(Welcome) == 256 && std::is_trivially_copyable_v<Welcome>);

// What a StatusQuery asks for. Those after the first two are asked of the directory as well.
enum class StatusTopic : uint32_t {
  kStatus = 0,
  kStatusAudit = 1,  // recount the ledger
  kTransfers = 2,    // the pulls that run
  kNodes = 3,        // of the cluster
  kWhere = 4,        // the copies of the object `id`
  kStored = 5,       // objects in storage only: client/session/stored_page.hh, not JSON
  kRecordUrl = 6,    // where the object `id` lies in this node's storage: a URL, not JSON
  kScopes = 13,      // of the cluster
  kLosses = 19,      // a socket for LossPackets, not JSON; `id` begins with the ScopeId
  // Each is answered with a socket that brings one BufferReply.
  kRegisterBuffer = 20,    // `id` is a BufferExtent; the client sends a BufferFile on the socket
  kUnregisterBuffer = 21,  // `id` begins with the buffer's number
  kResume = 22,   // `id` is the ClientName of a client that has reconnected; the answer is empty
  kRestart = 23,  // answered with a socket that brings one RestartReply
  kControlSegment = 24,  // answered with that descriptor
  // `id` begins with a node's number, and the caller's NUMA node + 1 or 0, 32 bits each. Answered
  // with a socket that brings a DirectGrant, or ends.
  kDirectConnection = 25,
  kHintTable = 26,  // answered with that descriptor
  kScopeLife = 27,  // `id` is a ScopeLifeQuery; the text is one ScopeLife
};
struct ScopeLifeQuery {
  uint64_t scope;
  int64_t timeout_ms;
};
// Whether the scope has a member on a node that is not lost.
enum class ScopeLife : char {
  kHasMember = 'y',
  kHasNone = 'n',
  kUnanswered = '?',
};
constexpr bool is_known(StatusTopic topic) {
  return topic <= StatusTopic::kRecordUrl || topic == StatusTopic::kScopes ||
         (topic >= StatusTopic::kLosses && topic <= StatusTopic::kScopeLife);
}

struct StatusQuery {
  uint32_t magic;     // 0: kStatusMagic
  StatusTopic topic;  // 4
  uint8_t id[16];     // 8: kWhere, kRecordUrl; kStored: a StoredFrom; else zero
};
static_assert(sizeof(StatusQuery) == 24);

// For the topics whose `id` begins with an argument.
template <class Argument>
StatusQuery query_with(StatusTopic topic, const Argument& argument) {
  StatusQuery query{kStatusMagic, topic, {}};
  static_assert(sizeof argument <= sizeof query.id);
  std::memcpy(query.id, &argument, sizeof argument);
  return query;
}
template <class Argument>
Argument argument_of(const StatusQuery& query) {
  Argument argument{};
  static_assert(sizeof argument <= sizeof query.id);
  std::memcpy(&argument, query.id, sizeof argument);
  return argument;
}

// Names a client in all its sessions, by the welcome of the first.
struct ClientName {
  uint64_t incarnation;  // 0
  uint64_t session_id;   // 8

  friend bool operator==(const ClientName&, const ClientName&) = default;
};

// The part of a file that is a registered buffer. See docs/internals/buffers.md.
struct BufferExtent {
  uint64_t offset;      // 0
  uint64_t size_bytes;  // 8

  constexpr bool is_valid() const {
    constexpr uint64_t kBytesMax = uint64_t{1} << 50;
    return size_bytes > 0 && size_bytes <= kBytesMax && offset <= kBytesMax;
  }
};

// Comes with the file's descriptor.
struct BufferFile {
  uint32_t flags;  // 0: unknown ones are ignored
};
inline constexpr uint32_t kSealBuffer = 1;  // objd seals the file when it has mapped it

enum class BufferStatus : uint32_t { kOk, kInvalid, kLimit, kSystem };

struct BufferReply {
  BufferStatus status;  // 0
  uint32_t number;      // 4: of the buffer that was registered
  char text[248];       // 8: why it was refused, NUL-terminated
};
static_assert(sizeof(BufferReply) == 256);

// Comes with a TCP socket to the holder that has passed its handshake. See
// docs/internals/direct.md.
struct DirectGrant {
  uint64_t incarnation;         // 0: of the table whose ControlHeader has the epoch
  uint64_t call_bytes_max;      // 8: objd reads more than that faster
  uint32_t epoch;               // 16
  uint32_t is_for_verbs;        // 20: not 0: the socket only sets up a queue pair
  std::byte path[96];           // 24: then a verbs::ClientPath, which only the plug-in reads
  uint64_t holder_incarnation;  // 120
};
inline constexpr uint32_t kGrantsRelaxedOrdering = 2;  // a further bit of `is_for_verbs`
static_assert(sizeof(DirectGrant) == 128);

enum class RestartStatus : uint32_t { kDone, kRefused, kNotAllowed };

// From the new daemon if it is done, and else from the old one, which goes on.
struct RestartReply {
  RestartStatus status;  // 0
  char text[1020];       // 4: why not, NUL-terminated
};
static_assert(sizeof(RestartReply) == 1024);

// Asks objd to test its path to another node.
struct PeerQuery {
  uint32_t magic;    // 0: kPeerMagic
  char address[76];  // 4: numeric HOST:PORT; NUL-terminated or full
};
static_assert(sizeof(PeerQuery) == 80);
// objd answers a PeerQuery within this time, even with 16 rails (node/network/peer_tests.hh).
inline constexpr uint64_t kPeerTestNsMax = 70'000'000'000;

// An event on the socket of StatusTopic::kLosses. The packet ends with the name.
struct LossPacket {
  uint8_t id[16];   // 0
  uint32_t node;    // 16
  char name[1024];  // 20: without a NUL
};

struct StatusReply {
  uint32_t magic;       // 0
  uint32_t error;       // 4: 0, or an errno, and then no descriptor
  uint64_t text_bytes;  // 8: of JSON in the descriptor, without a NUL; kStored: of the page
};
static_assert(sizeof(StatusReply) == 16);

}  // namespace obj::session
