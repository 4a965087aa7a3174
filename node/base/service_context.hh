// SPDX-License-Identifier: Apache-2.0
// node/base/service_context.hh -- the state and the ways to answer that all services share.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "node/base/answers.hh"
#include "node/base/cluster_client.hh"
#include "node/lookup/locator.hh"
#include "node/put/local_puts.hh"
#include "node/replicas/replicator.hh"
#include "node/session/access_log.hh"
#include "node/storage/cold_storage.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"

namespace obj {

struct RequestId {
  SessionId session;
  uint32_t tag;
};

// Hears of answers before they are sent. `placement`: null unless the answer tells one.
class AnswerObserver {
 public:
  virtual ~AnswerObserver() = default;
  virtual void on_answer(RequestId request, const Placement* placement) = 0;
};

struct ServiceCounters {
  uint64_t puts = 0;  // inline
  uint64_t creates = 0;
  uint64_t seals = 0;
  uint64_t aborts = 0;
  uint64_t slow_gets = 0;  // those that came as a message
  uint64_t waits = 0;
  uint64_t deletes = 0;
  uint64_t out_of_memory = 0;
  uint64_t prefetches = 0;
  uint64_t pushes = 0;
  uint64_t remote_failures = 0;  // gets and waits that ended because a pull failed
  uint64_t spills = 0;           // asked for by name
  uint64_t restores = 0;         // gets and restores of objects that were only in storage
  uint64_t restore_failures = 0;
};

inline constexpr const char* kNoClusterText = "this objd is alone: it has no `listen` address";

// The outcome for an error of the store.
session::Outcome outcome_of(const Error& error);
// A successful completion that tells where the object is.
session::Completion completion_of(uint32_t tag, const Placement& placement);

// Threads: the reactor thread.
struct ServiceContext {
  void answer(RequestId request, session::Outcome outcome, const std::string& detail = {},
              uint16_t what_is_full = 0) const;
  void answer(RequestId request, const Result<void>& store_result) const;
  void answer(RequestId request, const Placement& placement) const;
  // For a request that has failed, but may have taken effect or may yet. A failure of answer()
  // promises that it has changed nothing.
  void answer_unknown(RequestId request, session::Outcome outcome, const std::string& detail) const;
  // A callback that answers the request with kOk or kUnavailable. The outcome of a failure is
  // unknown, unless it is a refusal with kNotFound or kExists.
  DoneCallback answer_when_done(RequestId request) const;

  // These three apply the rule, and log. False: they have answered the request with a refusal.
  bool permits(RequestId request, const Access& access, const Deed& deed);
  // For this node's copy of the object, in any state. Other nodes' copies are the leader's matter.
  bool permits(RequestId request, const Access& access, const char* verb, const ObjectId& id);
  // For what only an administrator may do.
  bool permits_command(RequestId request, const Access& access, const char* verb,
                       const std::string& target = "this node");
  // Logs and answers what the rule, here or at the leader, has forbidden.
  void refuse(RequestId request, const Access& access, const Deed& deed);
  // Of this node's copy; empty if there is none.
  AttributesRef attributes_of(const ObjectId& id) const;

  // The record of an object that is in storage and not (yet) sealed in memory. Null otherwise.
  const SpillCopy* find_cold(const ObjectId& id) const;
  // This node has the object, but does not know yet whether it was deleted.
  bool is_withheld(const ObjectId& id) const { return puts.withheld(id).has_value(); }
  bool is_cold(const ObjectId& id) const { return find_cold(id) != nullptr; }

  // The name of a scope, or "id:" and its id in hex if this node does not know the name.
  std::string scope_text(ScopeId scope) const;

  bool is_draining() const {
    return replicator != nullptr && replicator->drain_status().stage != DrainStatus::Stage::kOff;
  }

  // A message that names who holds the memory. Making it reads all pins, and many requests can time
  // out at once, so it is cached for the iteration.
  const std::string& memory_holders();

  ObjectStore& store;
  Admission& admission;
  Answers& answers;
  TimerQueue& timers;
  Workers& workers;
  ClusterClient* cluster = nullptr;  // null: the node is alone
  ColdStorage* storage = nullptr;    // null: nothing is spilled
  Replicator* replicator = nullptr;  // null: the node is alone
  Locator* locator = nullptr;        // null: the node is alone
  uint64_t now_ns = 0;               // of the request or event being handled
  ServiceCounters counters{};
  std::string cached_holders{};
  Fragmentation cached_fragmentation{};                 // made with cached_holders
  std::function<std::string(ScopeId)> name_of_scope{};  // empty on a node without scopes
  AnswerObserver* observer = nullptr;  // null unless a create in a scope is unanswered
  AccessLog access_log{};
  StagedPuts staged{store, admission};
  LocalPuts puts{store, staged};
};

}  // namespace obj
