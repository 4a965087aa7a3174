// SPDX-License-Identifier: Apache-2.0
// node/replicas/drainer.hh -- asks the reconciler to secure each of this node's objects on other
// nodes, a window at a time, for a drain or a stop. It takes them back if a drain fails.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "client/session/layout.hh"
#include "node/base/node_parts.hh"
#include "node/replicas/put_digests.hh"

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

// How the drain of a node that stops differs from others.
struct StopTerms {
  enum class Need : uint8_t {
    kNone,      // the object stays
    kOptional,  // it goes after the others, and waits for no absent node
    kUrgent,    // it may displace cache objects
  };

  std::function<Need(const ObjectId& id, bool is_kept)> need_of{};
  // All objects follow the rules of the pool. Otherwise only cache objects are guests, and those
  // that find no free memory within `cache_patience_ns` after handed_on_ns() end with the node.
  bool makes_guests = false;
  bool has_lasting_records = true;
  uint64_t cache_patience_ns = kForeverNs;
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
  void start(uint64_t now_ns);
  void cancel();
  // Goes on with a drain that a crash has interrupted. It waits for the first leader without limit.
  void resume();
  const DrainStatus& status() const { return status_; }

  // The node stops. From now on the drain neither fails nor completes, and takes nothing back.
  void leave(StopTerms terms, uint64_t now_ns);
  // The object has come, or its need has changed.
  void consider(const ObjectId& id);
  // An object may still leave.
  bool is_busy() const;
  // When bytes have last reached another node, or the stop began. Repetitions do not count.
  uint64_t handed_on_ns() const { return handed_on_ns_; }
  // The leader has said that no other node takes objects, or will soon.
  bool is_alone() const { return is_alone_; }
  bool is_secured(const ObjectId& id) const;
  // Returns each primary that other nodes have confirmed, or that ends with the node.
  std::optional<ObjectId> take_erasable();
  // Withdraws all requests, and makes no more.
  void end();

  void on_answer(const replication::Answer& answer);
  void on_advanced(const replication::OrderAdvanced& advanced);
  // What other nodes have confirmed may be gone, so a running drain asks for all objects again.
  void start_over();
  void on_new_session();
  void step(uint64_t now_ns);

 private:
  struct Item {
    ObjectId id;
    uint32_t origin;
    replication::Purpose purpose;
    uint64_t bytes;
    bool is_cache = false;
    bool is_hashed = false;  // its digest was asked for
    bool is_optional = false;
    bool is_secured = false;  // in listed_
    uint64_t refused_ns = 0;  // when the leader first said that no node will take it
  };

  bool is_running() const { return status_.stage == DrainStatus::Stage::kRunning && !has_ended_; }
  bool is_leaving() const { return stop_.need_of != nullptr; }
  bool is_guest(const Item& item) const {
    return stop_.makes_guests || (is_leaving() && item.is_cache);
  }
  void enqueue(const Item& item);
  bool has_only_spare_guests() const;
  void check(uint64_t now_ns);
  void list_objects(bool with_secondaries);
  bool list_some(uint32_t& cursor, size_t count_max, bool with_secondaries);
  void add(const ObjectInfo& object);
  void add(Item item);
  void fill_window();
  bool send_from(std::deque<Item>& queue);
  void note_secured(const Item& item, const replication::Answer& answer);
  void on_refused_stop(Item item, const replication::Answer& answer);
  uint64_t patience_ns(const Item& item, const replication::Answer& answer) const;
  bool has_urgent() const;
  void give_up();
  replication::Request request_for(const Item& item) const;
  void ask_with_fingerprint(Item& item);
  void skip(const Item& item, session::Outcome outcome, const char* why);
  bool is_gone(const Item& item) const;
  void count_done(const Item& item);
  void close(const ObjectId& id, bool is_answered);
  void finish_if_empty();
  void stop(session::Outcome outcome, std::string why);
  void take_back();
  void withdraw(const Item& item);
  void forget_objects();

  NodeParts& parts_;
  Replication& link_;
  PutDigests& digests_;
  Timer& timer_;
  DrainStatus status_;
  FlatMap<ObjectId, Item, SeededIdHash> listed_;
  std::deque<Item> queue_;
  std::deque<Item> optional_;      // behind that, with the cache objects last
  std::map<ObjectId, Item> open_;  // requests without an answer
  uint64_t open_bytes_ = 0;
  // How the drain will fail at its end, if it has skipped an object.
  session::Outcome skip_outcome_ = session::Outcome::kOk;
  std::string skip_why_;
  uint64_t check_at_ns_ = 0;
  uint64_t connected_ns_ = 0;            // when the directory was last reachable
  std::optional<uint32_t> list_cursor_;  // a stop lists a part in each turn, to keep its lease
  std::vector<ObjectId> erasable_;
  uint64_t progress_ns_ = 0;  // the wait of optional objects counts from here
  uint64_t handed_on_ns_ = 0;
  uint64_t secured_ = 0;                                    // objects, since the last start_over()
  uint64_t secured_most_ = 0;                               // in any round of the stop
  std::map<ObjectId, std::set<uint64_t>> advanced_orders_;  // their numbers
  bool is_alone_ = false;
  bool has_had_session_ = false;
  uint64_t rejoining_until_ns_ = 0;  // other nodes may be on their way back to the leader
  bool is_paused_ = false;           // until the next check
  bool has_ended_ = false;
  StopTerms stop_;
};

}  // namespace obj
