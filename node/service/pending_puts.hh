// SPDX-License-Identifier: Apache-2.0
// node/service/pending_puts.hh -- holds the answer to a sealed put until its copies are confirmed,
// other nodes find it, and the puts that it replaces are gone. It removes a put that fails. See
// docs/internals/replicas.md and replace.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "base/timer_queue.hh"
#include "node/service/object_deleter.hh"
#include "node/service/service_context.hh"

namespace obj {

// A put whose bytes are in place, and whose request is not answered yet.
struct FilledPut {
  RequestId request;
  ObjectRef ref;         // unsealed; that of a seal comes from the client, and is not checked yet
  uint64_t deadline_ns;  // for other nodes; libobj waits 10 s longer
  session::PutTerms terms{};
  Access access{};
};

// Threads: the reactor thread.
class PendingPuts {
 public:
  // Copying and writing get this long whatever the put's timeout. It covers a new directory's grace
  // period and the reconciler's patience.
  static constexpr uint64_t kLeastNs = 6'000'000'000;

  PendingPuts(ServiceContext& context, ObjectDeleter& deleter);

  // It needs other nodes or storage after its seal.
  static bool may_fail(const AttributesRef& attributes) {
    return attributes && (attributes->replicas > 1 || attributes->is_durable);
  }
  // Of a put that replaces nothing.
  [[nodiscard]] bool must_wait(const AttributesRef& attributes, session::PutTerms terms) const {
    const bool is_visible = terms.is_visible() || (attributes && attributes->is_exclusive);
    return may_fail(attributes) || (is_visible && context_.cluster != nullptr);
  }
  // `replaced`: what this node had of the id. REQUIRES: must_wait() or it is a replacing put, and
  // the node has the cluster or the storage that the put needs.
  void add(const FilledPut& filled, const Placement& sealed,
           const directory::deletes::OwnCopy& replaced = {});
  // `listener` hears of the answer to each replacing put, perhaps from inside add().
  void on_replace_answered(std::function<void(const ObjectId&)> listener) {
    on_replace_answered_ = std::move(listener);
  }
  // The put answers by itself, once it is removed. Unknown request: no effect.
  void cancel(RequestId request);
  // The session's puts go on, but wait for no further node or room.
  void end_session(SessionId session);

 private:
  using Name = std::pair<ObjectId, Version>;
  enum class Stage : uint8_t {
    kWaiting,
    kCancelled,
    kDeleted,
    kSuperseding,  // an exclusive put waits until the leader has made a lost one give way
    kRemoving,  // the answer waits until other nodes have removed it, or the puts that it replaces
    kAnswered,  // the same, but it could not wait any longer
  };
  struct Put {
    RequestId request;
    Placement sealed;
    uint64_t shortage_ends_ns;  // until then it waits for nodes and for room
    uint64_t deadline_ns;       // of its stage
    Stage stage = Stage::kWaiting;
    // The failure, or the last shortage and its time.
    session::Outcome outcome = session::Outcome::kOk;
    std::string why{};
    uint64_t short_at_ns = 0;
    bool is_removal_open = false;
    bool awaits_report = false;  // for other nodes to find it, once it is stored
    bool is_reporting = false;
    directory::deletes::OwnCopy replaced{};
  };

  bool is_here(const Name& name) const;
  void on_deleted(const ObjectId& id);
  void on_stored(const Name& name, const Result<void>& result, const std::string& why);
  void on_news(const Name& name, const PutNews& news);
  void check_all();
  void check(const Name& name, Put& put);
  void time_out(const Name& name, Put& put);
  void await_report(const Name& name, Put& put);
  void succeed(const Name& name, Put& put);
  bool supersede(const Name& name, Put& put);
  void fail(const Name& name, Put& put, session::Outcome outcome, std::string why);
  void remove_elsewhere(const Name& name, Put& put);
  void withdraw(const Put& put);
  void finish(const Name& name);
  void answer(const Put& put, session::Outcome outcome, const std::string& why);

  ServiceContext& context_;
  ObjectDeleter& deleter_;
  std::map<Name, Put> puts_;
  std::function<void(const ObjectId&)> on_replace_answered_;
  Timer timer_{context_.timers, [this](uint64_t) { check_all(); }};
};

}  // namespace obj
