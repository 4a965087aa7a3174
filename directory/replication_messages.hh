// SPDX-License-Identifier: Apache-2.0
// directory/replication_messages.hh -- what nodes and the directory's reconciler tell each other.
//
// See docs/internals/replicas.md, and base/fields.hh for the encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "directory/location.hh"
#include "directory/topic.hh"
#include "directory/vacancy.hh"

namespace obj::replication {

using directory::NodeId;

inline constexpr size_t kDomainBytesMax = 63;
// Of the sentence in which a node says why it has failed.
inline constexpr size_t kWhyBytesMax = 300;
// A release order is void after this time, because the other copies may have gone meanwhile.
inline constexpr uint64_t kReleaseValidNs = 1'000'000'000;

// Why a node asks that an object be secured.
enum class Purpose : uint8_t {
  kPut,
  kDrain,           // the node has a primary copy
  kDrainSecondary,  // a primary copy on another node is enough
  kTakeBack,        // the drain has failed, so its heirs release their copies
  kLast = kTakeBack,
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
enum class Reply : uint8_t {
  kDone,
  kNoRoom,
  kFailed,
  kDamaged,
  kNotNow,
  kOtherPut,
  kLast = kOtherPut
};

// How the reconciler answers a request.
enum class AnswerCode : uint8_t {
  kSecured,
  kDamaged,   // its records cannot be read, and no node has it in memory
  kOtherPut,  // the directory shows another put of the id, or the heirs have one
  kUnknown,   // the directory has no record of the object
  // The rest are shortages. They end a drain's request, but a put's stays open.
  kTooFewNodes,
  kTooFewWithStorage,
  kNoRoom,
  kCopyFailed,
  kRival,  // a node that the put needs has another put of the id
  kLast = kRival,
};

inline bool is_shortage(AnswerCode code) { return code >= AnswerCode::kTooFewNodes; }

// A put must match this to stand in for another put of its id.
struct Fingerprint {
  ObjectId digest{};  // of data and metadata
  // It must not be freed for a reason that the other put lacks.
  ScopeId scope = kNoScope;
  bool has_ttl = false;
  bool is_cache = false;

  static auto fields(auto& m) { return std::tie(m.digest, m.scope, m.has_ttl, m.is_cache); }
};

// How a copy must be held, beyond what its attributes say.
struct Terms {
  bool must_store = false;
  bool must_keep = false;
  std::optional<Fingerprint> fingerprint{};  // any put of the id that matches it counts
  // Its node stops without a drain, or it is a cache object. A cache object takes only free
  // memory.
  std::optional<Guest> guest{};

  static auto fields(auto& m) {
    return std::tie(m.must_store, m.must_keep, m.fingerprint, m.guest);
  }
};

// ---- from a node --------------------------------------------------------------------------------

// Begins each batch.
struct NodeState {
  std::string domain;  // empty: the node is a failure domain of its own
  bool is_draining = false;
  uint64_t capacity_bytes = 0;  // of the largest possible object
  uint64_t free_bytes = 0;      // of memory that is free or holds clean copies
  uint64_t storage_bytes = 0;   // that storage can take, also in place of cache records
  uint64_t stamp_ns = 0;        // the node's monotonic clock
  bool has_storage = false;
  bool is_stopping = false;  // it drains too, and has a deadline
  // Of memory on a node with storage: cache objects without a record, and all that is being
  // written.
  uint64_t unstored_bytes = 0;

  bool is_valid() const { return domain.size() <= kDomainBytesMax; }
  static auto fields(auto& m) {
    return std::tie(m.domain, m.is_draining, m.capacity_bytes, m.free_bytes, m.storage_bytes,
                    m.stamp_ns, m.has_storage, m.is_stopping, m.unstored_bytes);
  }
  friend bool operator==(const NodeState&, const NodeState&) = default;
};

// Asks for an Answer once enough nodes that are not draining keep this put. It replaces the node's
// earlier request about the put, but those of a put and of a drain do not replace each other.
struct Request {
  ObjectId id;
  uint32_t origin = 0;
  Purpose purpose = Purpose::kPut;
  bool is_withdrawn = false;
  uint8_t replicas = 1;  // of this put, in case another one stands in for it
  Terms terms{};
  bool is_for_any_node = false;  // the guest may also go to a node that takes no others

  bool is_valid() const { return replicas <= kReplicasMax; }
  static auto fields(auto& m) {
    return std::tie(m.id, m.origin, m.purpose, m.is_withdrawn, m.replicas, m.terms,
                    m.is_for_any_node);
  }
};

struct OrderEnded {
  ObjectId id;
  uint64_t number = 0;
  Reply reply = Reply::kDone;
  std::string why{};  // of kFailed

  static auto fields(auto& m) { return std::tie(m.id, m.number, m.reply, m.why); }
};

// Answered by one MemberInfo for each member, and a last one whose node is 0.
struct ListMembers {
  static auto fields(auto&) { return std::tie(); }
};

// A full node asks that its primary copy move to another node. It gets an order to release the
// copy, or Declined.
struct Offer {
  ObjectId id;
  uint32_t origin = 0;
  Guest guest{};

  static auto fields(auto& m) { return std::tie(m.id, m.origin, m.guest); }
};

// Bytes of a copy for a drain have reached its heir, or the heir's storage. The leader passes this
// on to the draining node if that stops, which cannot see one-sided reads of its memory.
struct OrderAdvanced {
  ObjectId id;
  uint64_t number = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.number); }
};

// A Vacancy follows the NodeState of a node that takes guests.
using ToDirectory =
    std::variant<NodeState, Request, OrderEnded, ListMembers, Vacancy, Offer, OrderAdvanced>;

// ---- from the reconciler ------------------------------------------------------------------------

// Replaces the node's earlier order about the id.
struct Order {
  ObjectId id;
  uint32_t origin = 0;
  uint64_t number = 0;
  Action action = Action::kCancel;
  uint64_t stamp_ns = 0;  // kRelease: a stamp that the node sent before the others confirmed
  Terms terms{};
  uint64_t bytes = 0;      // that the new copy takes
  bool is_urgent = false;  // the object is kept, and its node stops

  static auto fields(auto& m) {
    return std::tie(m.id, m.origin, m.number, m.action, m.stamp_ns, m.terms, m.bytes, m.is_urgent);
  }
};

struct Answer {
  ObjectId id;
  uint32_t origin = 0;
  Purpose purpose = Purpose::kPut;
  AnswerCode code = AnswerCode::kSecured;
  uint32_t wanted = 0;     // the put's number of replicas
  uint32_t possible = 0;   // nodes that keep it, or could
  NodeId node = 0;         // kCopyFailed: one that could not fetch it. kRival: the rival
  bool is_copied = false;  // an heir had no primary copy before
  std::string why{};       // kCopyFailed: what that node has said
  bool may_pass = false;   // a stop's shortage: a further node may take copies soon

  std::string cause() const { return why.empty() ? "see its log" : why; }
  static auto fields(auto& m) {
    return std::tie(m.id, m.origin, m.purpose, m.code, m.wanted, m.possible, m.node, m.is_copied,
                    m.why, m.may_pass);
  }
};

// To a draining node: a node that confirmed some of its objects has disconnected.
struct HeirLost {
  static auto fields(auto&) { return std::tie(); }
};

// The state of replication in the whole cluster.
struct Summary {
  uint64_t under_replicated = 0;  // objects, without puts in progress
  uint64_t repairs = 0;           // objects that are being repaired
  bool is_partial = false;        // more objects may lack replicas than were counted

  static auto fields(auto& m) { return std::tie(m.under_replicated, m.repairs, m.is_partial); }
  friend bool operator==(const Summary&, const Summary&) = default;
};

struct MemberInfo {
  NodeId node = 0;
  std::string domain;
  bool is_draining = false;

  bool is_valid() const { return domain.size() <= kDomainBytesMax; }
  static auto fields(auto& m) { return std::tie(m.node, m.domain, m.is_draining); }
};

// An order to keep a copy, which the node refuses if the guest does not fit.
struct GuestOrder {
  Order order{};
  Guest guest{};

  static auto fields(auto& m) { return std::tie(m.order, m.guest); }
};

struct Declined {
  ObjectId id;
  uint32_t origin = 0;
  Vacancy vacancy{};        // the best of the other nodes
  bool has_failed = false;  // a node had room, and could not fetch the object

  static auto fields(auto& m) { return std::tie(m.id, m.origin, m.vacancy, m.has_failed); }
};

using ToNode =
    std::variant<Order, Answer, HeirLost, Summary, MemberInfo, GuestOrder, Declined, OrderAdvanced>;

}  // namespace obj::replication
