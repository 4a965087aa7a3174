// SPDX-License-Identifier: Apache-2.0
// node/restart/manifest.hh -- what a daemon tells its successor. See docs/internals/restart.md.
//
// A change of its bytes raises kProtocol.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <span>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "base/byte_codec.hh"
#include "base/fields.hh"
#include "base/protocol.hh"
#include "directory/lease_time.hh"
#include "directory/scope_record.hh"
#include "store/succession.hh"

namespace obj::manifest {

// An inherited descriptor.
struct File {
  int32_t fd = -1;  // -1: none
  uint64_t inode = 0;

  static auto fields(auto& m) { return std::tie(m.fd, m.inode); }
};

struct Setting {
  std::string key{};
  std::string value{};
  bool is_default = false;

  static auto fields(auto& m) { return std::tie(m.key, m.value, m.is_default); }
};

// The only message of the check that precedes a restart.
struct Settings {
  std::vector<Setting> fixed{};  // those that a restart cannot change
  bool has_storage = false;

  static auto fields(auto& m) { return std::tie(m.fixed, m.has_storage); }
};

struct Memory {
  File read_write{};
  File read_only{};
  uint64_t size_bytes = 0;

  static auto fields(auto& m) { return std::tie(m.read_write, m.read_only, m.size_bytes); }
};

struct Daemon {
  uint64_t incarnation = 0;
  uint32_t node_id = 0;
  Version clock = 0;
  uint64_t paused_ns = 0;  // these two are monotonic times
  uint64_t saved_ns = 0;
  SessionId last_session = 0;
  File listener{};
  File lock{};
  File reply{};  // the socket for the session::RestartReply
  Memory arena{};
  uint64_t reserve_bytes = 0;
  uint64_t page_bytes = 0;
  std::string pages_text{};
  uint64_t small_page_bytes = 0;
  Memory fallback{};
  uint32_t slot_count = 0;
  uint64_t hash_seed = 0;
  bool is_table_in_pool = false;  // it has hugetlb pages
  SavedStore store{};
  Memory guest_file{};  // a sparse fallback file
  SessionId last_without_guest_file = 0;

  static auto fields(auto& m) {
    return std::tie(m.incarnation, m.node_id, m.clock, m.paused_ns, m.saved_ns, m.last_session,
                    m.listener, m.lock, m.reply, m.arena, m.reserve_bytes, m.page_bytes,
                    m.pages_text, m.small_page_bytes, m.fallback, m.slot_count, m.hash_seed,
                    m.is_table_in_pool, m.store, m.guest_file, m.last_without_guest_file);
  }
};

struct Session {
  SessionId id = 0;
  int32_t pid = 0;
  uint32_t uid = 0;
  bool read_only = false;
  std::string name{};
  uint64_t first_incarnation = 0;  // these two: session::ClientName
  uint64_t first_id = 0;
  uint32_t requests_max = 0;
  uint32_t pins_max = 0;
  uint32_t details_written = 0;
  File segment{};
  File bell_to_daemon{};
  File bell_to_client{};
  File socket{};
  File process{};
  std::vector<uint8_t> open_query{};

  static auto fields(auto& m) {
    return std::tie(m.id, m.pid, m.uid, m.read_only, m.name, m.first_incarnation, m.first_id,
                    m.requests_max, m.pins_max, m.details_written, m.segment, m.bell_to_daemon,
                    m.bell_to_client, m.socket, m.process, m.open_query);
  }
};

// A request that has no answer yet. The requests of a session keep their order.
struct Request {
  static constexpr size_t kBytes = 64;

  SessionId session = 0;
  uint64_t taken_ns = 0;
  std::array<uint8_t, kBytes> bytes{};

  static auto fields(auto& m) { return std::tie(m.session, m.taken_ns, m.bytes); }
};

// One id of a long multi-get. Those of a call are in their order.
struct CallId {
  SessionId session = 0;
  uint32_t call = 0;
  ObjectId id{};
  uint32_t holder = 0;
  bool if_exists = false;
  bool ends_call = false;  // it is the last, and the client is taking the views

  static auto fields(auto& m) {
    return std::tie(m.session, m.call, m.id, m.holder, m.if_exists, m.ends_call);
  }
};

struct Scope {
  directory::ScopeRecord record{};

  static auto fields(auto& m) { return std::tie(m.record); }
};

struct ScopeUse {
  SessionId session = 0;
  ScopeId scope = kNoScope;
  bool has_ended = false;

  static auto fields(auto& m) { return std::tie(m.session, m.scope, m.has_ended); }
};

struct Buffer {
  SessionId session = 0;
  uint32_t number = 0;
  File file{};
  uint64_t offset = 0;
  uint64_t size_bytes = 0;
  bool is_sealed = false;

  static auto fields(auto& m) {
    return std::tie(m.session, m.number, m.file, m.offset, m.size_bytes, m.is_sealed);
  }
};

struct LossSocket {
  SessionId session = 0;
  ScopeId scope = kNoScope;
  File socket{};

  static auto fields(auto& m) { return std::tie(m.session, m.scope, m.socket); }
};

// A connection that has not sent its hello.
struct Connection {
  File socket{};

  static auto fields(auto& m) { return std::tie(m.socket); }
};

// The node's lease, and some of the members that it must not read from.
struct Lease {
  directory::LeaseTime end{};
  std::vector<uint32_t> absent{};

  static auto fields(auto& m) { return std::tie(m.end, m.absent); }
};

// Some of the objects that the node holds for the pool.
struct Guests {
  std::vector<uint32_t> slots{};
  std::vector<uint32_t> foreign_slots{};  // of other primaries that have come from other nodes

  static auto fields(auto& m) { return std::tie(m.slots, m.foreign_slots); }
};

// Where the node listens, as HOST:PORT. The configuration may leave the ports to the kernel.
struct Addresses {
  std::string node{};
  std::string directory{};  // empty: it runs none, or one of a list

  static auto fields(auto& m) { return std::tie(m.node, m.directory); }
};

// A write that the successor must finish. A put is among the staged objects, or if it is durable
// among the records in storage.
struct Decided {
  ObjectId id{};
  Version version = 0;
  bool is_delete = false;

  static auto fields(auto& m) { return std::tie(m.id, m.version, m.is_delete); }
};

using Message = std::variant<Settings, Daemon, Session, Request, CallId, Scope, ScopeUse, Buffer,
                             LossSocket, Connection, Guests, Addresses, Lease, Decided>;

// The bytes are the magic, kProtocol as u64, and frames: a kind as u32, the length as u32, a
// checksum as u64, and the body. Each checksum covers all that came before. The first 16 bytes
// never change, so that any release can explain its refusal.
inline constexpr uint64_t kMagic = 0x494e414d444a424f;  // "OBJDMANI"
enum class Frame : uint32_t { kMessages = 0, kObjects = 1, kEnd = 2 };

// It does no I/O, and passes its bytes to the sink in pieces.
class Writer {
 public:
  using Sink = std::function<void(std::span<const std::byte>)>;

  explicit Writer(Sink sink);

  void add(const Message& message);
  void add(const SavedObject& object);
  void finish();

 private:
  void begin(Frame kind);
  void flush();

  const Sink sink_;
  ByteWriter body_;
  Frame kind_ = Frame::kMessages;
  uint64_t checksum_ = kProtocol;
};

// Lifetime: the bytes must outlive it.
class Reader {
 public:
  // It has checked all bytes when it returns. On failure: what is wrong with them.
  static std::expected<Reader, std::string> open(std::span<const std::byte> bytes);

  // The messages of one kind, in their order.
  template <class Kind>
  [[nodiscard]] std::vector<Kind> all() const {
    std::vector<Kind> found;
    for (const Message& each : messages_) {
      if (const Kind* const message = std::get_if<Kind>(&each)) found.push_back(*message);
    }
    return found;
  }
  // False: an object is malformed, or `take` has refused one.
  // `expect` sees each object a little before `take`.
  [[nodiscard]] bool read_objects(
      const std::function<bool(const SavedObject&)>& take,
      const std::function<void(const SavedObject&)>& expect = [](const SavedObject&) {}) const;

 private:
  std::vector<Message> messages_;
  std::vector<std::span<const std::byte>> objects_;
};

}  // namespace obj::manifest
