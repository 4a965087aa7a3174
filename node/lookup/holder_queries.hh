// SPDX-License-Identifier: Apache-2.0
// node/lookup/holder_queries.hh -- locates an object by asking the node that its ticket, a hint or
// a guess names. See docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"
#include "node/lookup/holder_links.hh"

namespace obj {

// A ticket supplies only the number of a node. The address comes from the directory, and all facts
// about the object come from that node.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class HolderQueries : private directory::SubscriptionGate {
 public:
  // For so long, a query keeps its object's subscription back.
  static constexpr uint64_t kWithoutDirectoryNs = 20'000'000;
  // A silent node delays a call for that time, so one with less than this asks the directory.
  static constexpr uint64_t kGuessingCallNsMin = 50'000'000;
  static constexpr uint64_t kHintedRangesNsMin = 200'000'000;
  // A larger get asks the directory, which serves many ids for less.
  static constexpr size_t kGuessingIdsMax = 16;

  struct Events {
    std::function<void(const ObjectId&, const directory::Located&)> on_held;
    // The holder lacks the object or is out of reach, so last_denied() has grown.
    std::function<void(const ObjectId&)> on_not_held;
  };

  HolderQueries(NodeParts& parts, ClusterParts& cluster, Events events);
  ~HolderQueries() override { directory_.set_gate(nullptr); }

  // Unless the get has `if_exists`, the holder keeps the ask until it has the object.
  void ask(const ObjectId& id, GetHints hints);
  // Asks the node of the id's hint, or else the one that has had the last small objects. Only a put
  // that the directory shows counts. REQUIRES: PullDriver is about to get a want for it.
  void guess(const ObjectId& id);
  // The leader has granted the name to that node, so a get that waits asks there, as by ticket.
  void on_coming(const ObjectId& id, uint32_t writer);
  // Numbers gets and questions in one sequence, which shows what began before a question was sent.
  uint64_t next_number() { return ++last_number_; }
  // For the gets up to this number, no holder has the object or may still say so.
  uint64_t last_denied(const ObjectId& id) const;
  // The holder's last answer may be out of date.
  void doubt(const ObjectId& id);
  // A delete may have passed this node and found no copy yet. Only a real read would notice that,
  // so the bytes that answers carry are void.
  void distrust(const ObjectId& id);
  void distrust_all();
  // A further get wants the object. Bytes that the holder has sent before are too old for it.
  void on_joined(const ObjectId& id);
  // These two send the subscriptions that were kept back.
  void subscribe_now(const ObjectId& id);
  void subscribe_all();
  // No get wants the id any more.
  void on_unsubscribed(const ObjectId& id) override;

  // For ranges, which subscribe to nothing. `done` is called from a later step, with null if the
  // holder is out of reach. There is no deadline. Returns a number for cancel_question().
  using OnAnswer = std::function<void(const peer_wire::HolderAnswer*)>;
  uint64_t question(uint32_t holder, std::vector<ObjectId> ids, OnAnswer done);
  void cancel_question(uint64_t number) { questions_.erase(number); }

  void take(PeerId peer, const peer_wire::HolderAnswer& answer);
  void on_lost(const HolderLinks::Nodes& nodes);

 private:
  static constexpr uint64_t kQuestionTag = uint64_t{1} << 63;

  using Wait = peer_wire::HolderQuery::Wait;

  enum class Stage : uint8_t {
    kAsked,
    kParked,  // it lacks the object, and answers at the seal
    kHeld,
    kPutOff,  // it has a copy, but the directory's answer is preferred, and it is asked again
  };
  struct Query {
    uint32_t holder = 0;
    uint64_t number = 0;       // a message with at least this tag was sent after the last ask()
    uint64_t last_denied = 0;  // the tag of its last answer, if that was a no
    uint64_t next_ask_ns = 0;
    Stage stage = Stage::kAsked;
    uint64_t defer_until_ns = 0;
    bool is_deferred = false;  // the object's subscription is kept back
    bool is_guess = false;
    bool is_hint = false;        // a guess by the table that is yet to be counted
    bool is_distrusted = false;  // since the last ask()
    bool may_be_parked = false;  // at the holder
    Wait wait = Wait::kNo;
    ScopeId scope = kNoScope;  // see GetHints
  };
  struct Question {
    uint32_t holder;
    OnAnswer done;
  };
  struct Deadline {
    ObjectId id;
    uint64_t due_ns;
  };

  // SubscriptionGate.
  bool defers(const ObjectId& id) override;

  // Of the request or the step that is being handled.
  uint64_t now_ns() const { return parts_.store.clock().now_ns(); }
  Query* find(const ObjectId& id);
  void enqueue(const ObjectId& id, Query& query);
  void start_timer(const ObjectId& id);
  void run_due();
  void on_timer(const ObjectId& id);
  void subscribe(const ObjectId& id, Query& query);
  void park(const ObjectId& id, Query& query);
  void unpark(const ObjectId& id, Query& query);
  void end(const ObjectId& id);
  void erase(const ObjectId& id);

  void send_queries();

  void take(const peer_wire::HolderAnswer& answer, const peer_wire::HolderAnswer::Entry& entry);

  NodeParts& parts_;
  ClusterParts& cluster_;
  HolderLinks& links_;
  directory::DirectoryClient& directory_;
  const Events events_;
  Timer timer_{parts_.timers, [this](uint64_t) { run_due(); }};
  uint64_t last_number_ = 0;
  bool is_subscribing_ = false;  // the gate is open
  FlatMap<ObjectId, Query, SeededIdHash> queries_{16, SeededIdHash::random()};
  uint64_t sent_number_ = 0;                // the queries up to this one have left
  std::map<uint64_t, Question> questions_;  // by tag
  std::map<std::tuple<uint32_t, Wait, ScopeId>, std::vector<ObjectId>> unsent_;  // by holder
  std::map<uint32_t, std::vector<ObjectId>> unparked_;                           // the same
  std::deque<Deadline> deadlines_;  // the earliest first
};

}  // namespace obj
