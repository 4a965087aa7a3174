// SPDX-License-Identifier: Apache-2.0
// directory/replication_messages.hh -- what nodes and the directory's reconciler tell each other.
//
// See docs/internals/replicas.md. fields() lists a message's fields in their order on the wire.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <variant>

#include "base/object_id.hh"
#include "directory/location.hh"

namespace obj::replication {

using directory::NodeId;

inline constexpr size_t kDomainBytesMax = 63;
// A node that confirms a copy does not release it for this long, and a release order is void after
// half of it. The other half allows for clocks that run at different rates.
inline constexpr uint64_t kPromiseNs = 2'000'000'000;

// Why a node asks that an object be secured.
enum class Purpose : uint8_t {
  kPut,
  kDrain,           // the node has a primary copy
  kDrainSecondary,  // a primary copy on another node is enough
  kLast = kDrainSecondary,
};

enum class Action : uint8_t {
  kKeepForPut,     // pull the object if necessary, and keep it; a client waits
  kKeepForRepair,  // the same in the background
  kKeepForDrain,   // the same in the background
  kConfirm,        // keep a copy that is already there
  kRelease,        // give up a surplus copy
  kCancel,
  kLast = kCancel,
};

// How a node ended an order.
enum class Reply : uint8_t { kDone, kNoRoom, kFailed, kDamaged, kNotNow, kLast = kNotNow };

// How the reconciler ended a request.
enum class Verdict : uint8_t {
  kSecured,
  kTooFewNodes,
  kNoRoom,
  kCopyFailed,
  kDamaged,   // its records cannot be read, and no node has it in memory
  kOtherPut,  // the directory shows another put of the id
  kUnknown,   // the directory has no record of the object
  kLast = kUnknown,
};

// ---- from a node --------------------------------------------------------------------------------

// Begins each batch.
struct NodeState {
  std::string domain;  // empty: the node is a failure domain of its own
  bool is_draining = false;
  uint64_t capacity_bytes = 0;   // of the largest possible object
  uint64_t free_bytes = 0;       // of memory that is free or holds clean copies
  uint64_t droppable_bytes = 0;  // of only copies that a put would drop
  uint64_t storage_bytes = 0;    // that storage can still take
  uint64_t stamp_ns = 0;         // the node's monotonic clock

  static auto fields(auto& m) {
    return std::tie(m.domain, m.is_draining, m.capacity_bytes, m.free_bytes, m.droppable_bytes,
                    m.storage_bytes, m.stamp_ns);
  }
  friend bool operator==(const NodeState&, const NodeState&) = default;
};

// Asks for an Answer once enough nodes that are not draining keep this put.
struct Request {
  ObjectId id;
  uint32_t origin = 0;
  Purpose purpose = Purpose::kPut;
  bool is_withdrawn = false;

  static auto fields(auto& m) { return std::tie(m.id, m.origin, m.purpose, m.is_withdrawn); }
};

struct OrderEnded {
  ObjectId id;
  uint64_t number = 0;
  Reply reply = Reply::kDone;

  static auto fields(auto& m) { return std::tie(m.id, m.number, m.reply); }
};

// Answered by one MemberInfo for each member, and a last one whose node is 0.
struct ListMembers {
  static auto fields(auto&) { return std::tie(); }
};

using ToDirectory = std::variant<NodeState, Request, OrderEnded, ListMembers>;

// ---- from the reconciler ------------------------------------------------------------------------

// Replaces the node's earlier order about the id.
struct Order {
  ObjectId id;
  uint32_t origin = 0;
  uint64_t number = 0;
  Action action = Action::kCancel;
  bool may_drop = false;  // the pull may drop only copies that are not kept, as a put would
  uint64_t stamp_ns = 0;  // kRelease: a stamp that the node sent before the others confirmed

  static auto fields(auto& m) {
    return std::tie(m.id, m.origin, m.number, m.action, m.may_drop, m.stamp_ns);
  }
};

struct Answer {
  ObjectId id;
  uint32_t origin = 0;
  Purpose purpose = Purpose::kPut;
  Verdict verdict = Verdict::kSecured;
  uint32_t wanted = 0;    // the put's number of replicas
  uint32_t possible = 0;  // nodes that keep it, or could
  NodeId node = 0;        // kCopyFailed: one that could not fetch it

  static auto fields(auto& m) {
    return std::tie(m.id, m.origin, m.purpose, m.verdict, m.wanted, m.possible, m.node);
  }
};

// To a draining node: a node that confirmed some of its objects has disconnected.
struct HeirLost {
  static auto fields(auto&) { return std::tie(); }
};

// Of the whole cluster.
struct Summary {
  uint64_t under_replicated = 0;  // objects, without puts in progress
  uint64_t repairs = 0;           // objects that are being repaired

  static auto fields(auto& m) { return std::tie(m.under_replicated, m.repairs); }
  friend bool operator==(const Summary&, const Summary&) = default;
};

struct MemberInfo {
  NodeId node = 0;
  std::string domain;
  bool is_draining = false;

  static auto fields(auto& m) { return std::tie(m.node, m.domain, m.is_draining); }
};

using ToNode = std::variant<Order, Answer, HeirLost, Summary, MemberInfo>;

}  // namespace obj::replication
