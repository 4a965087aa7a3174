// SPDX-License-Identifier: Apache-2.0
// node/replicas/drainer.hh -- asks the reconciler to secure each of this node's objects on other
// nodes, a window at a time, and to take them back if the drain fails.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "client/session/layout.hh"
#include "node/base/node_parts.hh"
#include "node/replicas/put_digests.hh"
#include "node/session/operation.hh"

namespace obj {

class Replication;

struct DrainStatus {
  enum class Stage : uint8_t { kOff, kRunning, kDrained };

  Stage stage = Stage::kOff;
  // kOff: why. kRunning: what it waits for, if not for transfers.
  session::Outcome outcome = session::Outcome::kCancelled;
  std::string why{};
  Holding total{};
  Holding done{};
  uint64_t short_objects = 0;    // have fewer replicas than their puts asked for
  uint64_t skipped_objects = 0;  // are damaged, or differ from another put of their id
  bool is_taking_back = false;   // kOff: the heirs are still releasing their copies
};

// Lifetime: the constructor's arguments must outlive it. `timer` must call step().
// Threads:  the reactor thread.
// Limits:   about 100 bytes for each object while it runs.
class Drainer {
 public:
  Drainer(NodeParts& parts, Replication& link, PutDigests& digests, Timer& timer, uint64_t seed)
      : parts_(parts),
        link_(link),
        digests_(digests),
        timer_(timer),
        listed_(0, SeededIdHash{seed}) {}

  // Replication::start_drain() and cancel_drain() call these two.
  void start(bool may_evict, uint64_t now_ns);
  void cancel();
  const DrainStatus& status() const { return status_; }

  // The node stops during or after a drain. The drainer asks for its objects once more, and calls
  // `erase` for each that other nodes confirm. It passes over the rest, and takes nothing back.
  void leave(std::function<void(const ObjectId&)> erase, uint64_t now_ns);
  bool is_leaving() const { return erase_ && !has_left_; }

  void on_answer(const replication::Answer& answer);
  // What other nodes have confirmed may be gone, so a running drain asks for all objects again.
  void start_over();
  void step(uint64_t now_ns);

 private:
  struct Item {
    ObjectId id;
    uint32_t origin;
    replication::Purpose purpose;
    uint64_t bytes;
    bool is_droppable;       // neither kept nor a cache object
    bool is_hashed = false;  // its digest was asked for
  };

  bool is_running() const { return status_.stage == DrainStatus::Stage::kRunning; }
  void check(uint64_t now_ns);
  void list_objects(bool with_secondaries);
  void add(const Item& item, bool is_kept);
  void fill_window();
  replication::Request request_for(const Item& item) const;
  void ask_with_likeness(Item& item);
  void skip(const Item& item, session::Outcome outcome, const char* why);
  bool is_gone(const Item& item) const;
  void count_done(const Item& item);
  void close(const ObjectId& id, bool is_answered);
  void finish_if_empty();
  void confirm_droppables();
  void stop(session::Outcome outcome, std::string why);
  void take_back();
  void withdraw(const Item& item);
  void forget_objects();

  NodeParts& parts_;
  Replication& link_;
  PutDigests& digests_;
  Timer& timer_;
  DrainStatus status_;
  bool may_evict_ = false;
  FlatMap<ObjectId, Item, SeededIdHash> listed_;
  std::deque<Item> queue_;
  std::map<ObjectId, Item> open_;  // requests without an answer
  uint64_t open_bytes_ = 0;
  // Droppable objects that heirs have copied in this round and in the one before.
  uint64_t copied_ = 0;
  uint64_t copied_before_ = UINT64_MAX;
  // How the drain will fail at its end, if it has skipped an object.
  session::Outcome skip_outcome_ = session::Outcome::kOk;
  std::string skip_why_;
  uint64_t check_at_ns_ = 0;
  uint64_t connected_ns_ = 0;                   // when the directory was last reachable
  std::function<void(const ObjectId&)> erase_;  // empty: the node does not stop
  bool was_drained_ = false;                    // when it began to stop
  bool has_left_ = false;
};

// Starts and cancels the drain for clients, and answers those that wait for its end.
//
// Threads: the reactor thread.
class DrainService {
 public:
  explicit DrainService(NodeParts& parts) : parts_(parts) {}

  void handle(RequestId request, const op::Drain& drain, const Access& access);
  void end_session(SessionId session);

 private:
  // How soon a waiting client hears that the drain has ended.
  static constexpr uint64_t kLookEveryNs = 10'000'000;

  struct Wait {
    RequestId request;
    uint64_t deadline_ns;
  };

  void advance();
  bool answer(const Wait& wait) const;

  NodeParts& parts_;
  std::vector<Wait> waits_;
  Timer timer_{parts_.timers, [this](uint64_t) { advance(); }};
};

}  // namespace obj
