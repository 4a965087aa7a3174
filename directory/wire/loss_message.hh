// SPDX-License-Identifier: Apache-2.0
// directory/wire/loss_message.hh -- the messages of Topic::kLosses, as batches of base/fields.hh.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "directory/etcd_health.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

// See LookupStatus.
enum class LossState : uint8_t { kNone, kMissing, kAwaited, kLost, kSilent, kLast = kSilent };

inline LookupStatus status_of(LossState state) {
  switch (state) {
    case LossState::kMissing: return LookupStatus::kMissing;
    case LossState::kAwaited: return LookupStatus::kAwaited;
    case LossState::kLost: return LookupStatus::kLost;
    case LossState::kSilent: return LookupStatus::kSilent;
    case LossState::kNone: break;
  }
  return LookupStatus::kUnknown;
}

struct Loss {
  ObjectId id{};
  NodeId node = kNoNode;  // its last holder
  std::string name{};

  static auto fields(auto& m) { return std::tie(m.id, m.node, m.name); }
  bool is_valid() const { return name.size() <= kNameBytesMax; }
  friend bool operator==(const Loss&, const Loss&) = default;
};

// What a directory holds and does, for monitoring.
struct DirectoryFigures {
  uint32_t nodes_alive = 0;
  uint32_t nodes_dead = 0;  // without those that have left or were forgotten
  uint64_t objects = 0;
  uint64_t memory_bytes = 0;        // of its process; without a limit, of its table
  uint64_t memory_limit_bytes = 0;  // 0: there is none
  // These three are since its start.
  uint64_t requests = 0;  // messages, other than the heartbeats and node lists of idle nodes
  uint64_t busy_ns = 0;   // without the time of the transport's polls
  std::string last_store_error{};

  static auto fields(auto& m) {
    return std::tie(m.nodes_alive, m.nodes_dead, m.objects, m.memory_bytes, m.memory_limit_bytes,
                    m.requests, m.busy_ns, m.last_store_error);
  }
  friend bool operator==(const DirectoryFigures&, const DirectoryFigures&) = default;
};

// A folder that may lack kept objects, whose loss no leader has watched.
struct Gap {
  NodeId away = kNoNode;  // a node that may yet return with them
  Version since = 0;
  std::string folder{};  // empty: all folders

  static auto fields(auto& m) { return std::tie(m.away, m.since, m.folder); }
  friend bool operator==(const Gap&, const Gap&) = default;
};

// What is wrong with the cluster, as the leader sees it.
struct Health {
  static constexpr size_t kNamedNodesMax = 32;
  static constexpr size_t kGapsMax = 8;

  uint32_t nodes_absent = 0;           // members; a former one or one that left is none
  std::vector<NodeId> absent_nodes{};  // the first of them
  uint64_t missing_objects = 0;        // kept ones
  uint64_t lost_objects = 0;
  uint64_t declared = 0;        // losses since the directory started
  std::string store_trouble{};  // why decisions cannot be stored
  std::optional<DirectoryFigures> figures{};
  std::optional<EtcdHealth> etcd{};
  uint32_t gap_count = 0;
  std::vector<Gap> gaps{};  // the first of them
  // What killed writers of release 0.5 have left.
  std::vector<std::string> nameless_scopes{};  // the first kGapsMax of files that have no name
  bool has_intents = false;

  static auto fields(auto& m) {
    return std::tie(m.nodes_absent, m.absent_nodes, m.missing_objects, m.lost_objects, m.declared,
                    m.store_trouble, m.figures, m.etcd, m.gap_count, m.gaps, m.nameless_scopes,
                    m.has_intents);
  }
  friend bool operator==(const Health&, const Health&) = default;
};

namespace wire {

// Subscribes to the losses of a scope, beginning with the present ones. The node chooses the number
// `subscription`.
struct SubscribeLosses {
  uint32_t subscription = 0;
  ScopeId scope = kNoScope;

  static auto fields(auto& m) { return std::tie(m.subscription, m.scope); }
};

struct UnsubscribeLosses {
  uint32_t subscription = 0;

  static auto fields(auto& m) { return std::tie(m.subscription); }
};

// The last events were delivered.
struct MoreLosses {
  uint32_t subscription = 0;

  static auto fields(auto& m) { return std::tie(m.subscription); }
};

// Once for each connection. The leader answers with Health, and again whenever that changes.
struct WatchHealth {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

// The leader sends no further events until the node has answered with MoreLosses.
struct LossEvents {
  // So many fit with the longest names.
  static constexpr size_t kLossesMax = 60;

  uint32_t subscription = 0;
  std::vector<Loss> losses{};

  static auto fields(auto& m) { return std::tie(m.subscription, m.losses); }
};

// The loss state of an object whose locations the node subscribes to.
struct ObjectState {
  ObjectId id{};
  LossState state = LossState::kNone;
  NodeId node = kNoNode;  // its last holder

  static auto fields(auto& m) { return std::tie(m.id, m.state, m.node); }
};

using LossRequest = std::variant<SubscribeLosses, UnsubscribeLosses, MoreLosses, WatchHealth>;
using LossNews = std::variant<LossEvents, ObjectState, Health>;

}  // namespace wire
}  // namespace obj::directory
