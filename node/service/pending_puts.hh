// SPDX-License-Identifier: Apache-2.0
// node/service/pending_puts.hh -- holds the answer to a replicated or durable put until its copies
// are confirmed, and removes the put if it fails. See docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "base/timer_queue.hh"
#include "node/service/object_deleter.hh"
#include "node/service/service_context.hh"

namespace obj {

// Threads: the reactor thread.
class PendingPuts {
 public:
  // Copying and writing get this long whatever the put's timeout. It covers a new directory's grace
  // period and the reconciler's patience.
  static constexpr uint64_t kLeastNs = 6'000'000'000;

  PendingPuts(ServiceContext& context, ObjectDeleter& deleter);

  static bool must_wait(const AttributesRef& attributes) {
    return attributes && (attributes->replicas > 1 || attributes->is_durable);
  }
  // REQUIRES: must_wait(), and the node has the cluster or the storage that the put needs.
  void add(RequestId request, const Placement& sealed, uint64_t deadline_ns);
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
    kRemoving,  // it has failed, and the answer waits for the other nodes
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
  };

  bool is_here(const Name& name) const;
  void on_deleted(const ObjectId& id);
  void on_stored(const Name& name, const Result<void>& result, const std::string& why);
  void on_news(const Name& name, const PutNews& news);
  void check_all();
  void check(const Name& name, Put& put);
  void fail(const Name& name, Put& put, session::Outcome outcome, std::string why);
  void remove_elsewhere(const Name& name, Put& put);
  void withdraw(const Put& put);
  void finish(const Name& name);

  ServiceContext& context_;
  ObjectDeleter& deleter_;
  std::map<Name, Put> puts_;
  Timer timer_{context_.timers, [this](uint64_t) { check_all(); }};
};

}  // namespace obj
