// SPDX-License-Identifier: Apache-2.0
// directory/client/directory_client.hh -- a node's side of the directory: reports, lookups and
// subscriptions.
//
// All calls only queue; step() sends. What is asked ends: with an answer, or at its deadline. What
// was reported is told again, in full, to a directory that was started again. Where there are
// several directories all are told, and one is asked: the leader, or else the first that is there.
// See docs/internals/directory.md.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>
#include <deque>
#include <set>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "base/result.hh"
#include "directory/client/batch_lookups.hh"
#include "directory/client/directory_client_owner.hh"
#include "directory/client/directory_link.hh"
#include "directory/client/pending_answers.hh"
#include "directory/client/replica.hh"
#include "directory/client/send_timer.hh"
#include "directory/client/subscription_set.hh"
#include "directory/epoch.hh"
#include "directory/wire/message_writer.hh"
#include "directory/wire/messages.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

struct DirectoryClientOptions {
  std::vector<std::string> addresses = {};  // of the directories, "host:port"; alike on all nodes
  LinkOptions link;
  NodeInfo node;                          // this node; another incarnation after each start
  size_t pending_reports_max = 1u << 20;  // beyond that, an inventory instead
  size_t questions_max = 1u << 20;        // lookups and node queries, each
  bool locates_by_standby = true;         // else lookups and subscriptions wait for a leader
};

// A directory, for people.
struct ReplicaStatus {
  std::string address;
  bool is_connected = false;
  bool is_asked = false;
  bool is_leader = false;
  std::optional<Error> trouble;  // why it is not connected, as far as is known
  std::string store_trouble{};   // why it cannot use its decision store, as it last said
};

// How long the directory, or another node, may take to answer.
inline constexpr uint64_t kQueryTimeoutNs = 5'000'000'000;

template <class Answer>
using OnAnswer = std::function<void(const Result<Answer>&)>;
using NodeList = std::vector<NodeAnswer>;

// A part of the list of nodes, which is taken as a ring in the order of their numbers.
struct NodeSample {
  NodeId after = kNoNode;
  size_t alive_min = SIZE_MAX;  // the list ends with the page that has so many live nodes in all
};

struct NodeAddress {
  uint64_t incarnation;
  std::string text;
};

// Where the directory last said that each node lives.
class NodeAddresses {
 public:
  // Null if the directory has not named the node, or has called it dead.
  const NodeAddress* find(NodeId node) const {
    const auto found = addresses_.find(node);
    return found == addresses_.end() ? nullptr : &found->second;
  }
  void note(const NodeAnswer& answer) {
    const NodeRef node = answer.info.node;
    if (answer.status == NodeStatus::kDead) addresses_.erase(node.node);
    if (answer.status != NodeStatus::kAlive) return;
    addresses_[node.node] = {node.incarnation, answer.info.address};
  }
  // The node has restarted at its address.
  void on_restarted(NodeRef node) {
    const auto found = addresses_.find(node.node);
    if (found != addresses_.end()) found->second.incarnation = node.incarnation;
  }

 private:
  std::map<NodeId, NodeAddress> addresses_;
};

// Lifetime: `transport` and `owner` must outlive it.
// Threads:  the reactor thread.
// Limits:   see DirectoryClientOptions; at most one batch of reports, one of subscriptions and
//           kQuestionBatchesMax of each kind of question are in flight.
class DirectoryClient : public MessageHandler {
 public:
  // `seed`: random and secret; of hash tables and jitter. REQUIRES: options.addresses has some.
  DirectoryClient(MessageTransport& transport, DirectoryClientOwner& owner,
                  const DirectoryClientOptions& options, uint64_t seed, uint64_t now_ns);

  // Time passes, and what was queued is sent. Call it after each progress() of the transport and
  // at next_step_ns() at the latest.
  void step(uint64_t now_ns) {
    advance(now_ns);
    flush();
  }
  // The two halves of step(), for an owner that queues more between them. flush() does not call the
  // owner's on_...() functions.
  void advance(uint64_t now_ns) {
    now_ns_ = now_ns;
    if (!tick_.take(now_ns) && now_ns < review_ns_) return;
    review();
    tell_owner();
  }
  void flush() {
    if (now_ns_ >= next_step_ns()) send_due();
  }
  // 0: there is something to send now.
  uint64_t next_step_ns() const {
    if (has_new_put_ || bundling_ != nullptr) return 0;
    return std::min({review_ns_, report_timer_.due_ns(), subscriptions_due_ns()});
  }

  // ---- what this node holds --------------------------------------------------------------------
  // A copy that is being filled, is sealed, changed its role: the last state counts. A report may
  // wait for others: see send_timer.hh.
  void report(const ObjectId& id, const ObjectShape& shape, const Copy& copy);
  // REQUIRES: in the order in which it happened: before the report of the next copy of `id`, also
  // if readers keep the deleted one in memory for a while. Call it before the copy's memory is
  // reused. The directory may still name it for a moment; its readers find out by the generation.
  void withdraw(const ObjectId& id, uint32_t slot, uint64_t generation,
                bool is_cache_eviction = false);
  // The report of a cache object's put waits for this call, or for kCacheDelay.
  void end_cache_puts() { has_new_put_ = true; }
  // The leader answers it with on_hidden(), or else with on_acknowledged().
  void report_unconfirmed(const ObjectId& id, const ObjectShape& shape, const Copy& copy);
  // As report(), for a record on shared storage; `writer`: this node, or a dead one for which it
  // speaks.
  void report_stored(const ObjectId& id, const ObjectShape& shape, const Copy& record,
                     NodeId writer);
  void withdraw_stored(const ObjectId& id, NodeId writer);
  // While it is held, no inventory begins, and the directories go on rebuilding.
  void hold_inventory(bool is_held) {
    is_inventory_held_ = is_held;
    wake();
  }
  void report_all_again() {
    for (const auto& replica : replicas_) replica->list_again();
    wake();
  }
  // News of cache objects waits, for half a second at most. It joins the next message.
  bool has_riders() const { return has_riders_; }
  // The next flush() sends that message.
  bool riders_leave() const { return has_riders_ && is_about_to_send(); }
  // The reports that wait go with the next flush().
  void hurry_reports();
  // The report of a put waits for further puts, until next_step_ns().
  bool holds_put() const { return report_timer_.has(kPutDelay); }
  void set_load(const NodeLoad& load) { load_ = load; }

  // ---- questions --------------------------------------------------------------------------------
  // lookup(), find_node() and list_nodes() call `done` once, as the owner is called, and never from
  // inside the call. Its errors: kTimeout, no answer came or nobody could say yet; kDisconnected,
  // the directory could not be reached. If the call itself fails (kLimit), `done` is dropped.
  //
  // `done` gets kNotFound if no node holds the object.
  Result<void> lookup(const ObjectId& id, uint64_t deadline_ns, OnAnswer<Located> done);
  // Looks up 1 to wire::kLookupIdsMax ids in one message. `done` must not call
  // this class, and the caller handles LookupStatus::kRetry and its own deadline.
  // Of an answer's attributes, the caller may use only `retention` and `is_replacing`.
  BatchLookups::Ticket lookup_batch(std::span<const ObjectId> ids, BatchLookups::Done done) {
    wake();
    return batches_.add(ids, std::move(done));
  }
  void cancel_batch(BatchLookups::Ticket ticket) { batches_.cancel(ticket); }
  Result<void> find_node(NodeId node, uint64_t deadline_ns, OnAnswer<NodeAnswer> done);
  // All nodes or a sample, asked for page by page. The deadline is for the whole list.
  Result<void> list_nodes(uint64_t deadline_ns, OnAnswer<NodeList> done, NodeSample sample = {}) {
    return list_rest({.sample = sample, .after = sample.after}, deadline_ns, std::move(done));
  }
  // The answers of these two keep it up to date.
  NodeAddresses& addresses() { return addresses_; }

  // What is known by subscription. Null: nothing. Valid until the next call of anything here.
  const Located* known(const ObjectId& id);
  // A member that is not present may hold deleted objects, so it is no source. The leader says
  // which these are.
  bool is_absent(NodeId node) const { return !absent_.empty() && absent_.contains(node); }
  const std::set<NodeId>& absent() const { return absent_; }
  void set_absent(NodeId node, bool is_absent);
  void forget_absences();

  // REQUIRES: before the first subscribe(); `listener` lives until the last step().
  void listen(LocationListener& listener) { locations_ = &listener; }
  // Repeats have no effect. on_locations() says what is known, and then each change.
  void subscribe(const ObjectId& id) {
    if (gate_ == nullptr || !gate_->defers(id)) subscriptions_.add(id);
  }
  void unsubscribe(const ObjectId& id);
  // The leader has revoked what it has shown of the id, and owes a snapshot.
  void forget_locations(const ObjectId& id) { subscriptions_.forget(id); }
  const SubscriptionSet& subscriptions() const { return subscriptions_; }
  // Null: there is none.
  void set_gate(SubscriptionGate* gate) { gate_ = gate; }

  // ---- topics: see TopicListener ---------------------------------------------------------------
  // REQUIRES: before the first step(); `listener` lives until the last.
  void listen(Topic topic, TopicListener& listener) {
    listeners_.at(static_cast<size_t>(topic)) = &listener;
  }
  // Sends at once, so the message may overtake queued reports. False: that directory is not
  // connected. REQUIRES: at most kTopicMessageBytesMax.
  bool send(size_t directory, Topic topic, std::span<const std::byte> message);
  bool send_to_queried(Topic topic, std::span<const std::byte> message);
  bool send_to_leader(Topic topic, std::span<const std::byte> message) {
    return has_leader() && send_to_queried(topic, message);
  }
  // The same, behind the reports and subscriptions so far. It is lost with the connection.
  void send_after_reports(Topic topic, std::span<const std::byte> message);
  // The same without hurrying them. It shares their message.
  void send_with_reports(Topic topic, std::span<const std::byte> message);
  // All that goes to the leader until the end of the next flush() travels as one message.
  void bundle_until_flush();
  // While it is set, a leader that stays silent is given up, as for a lookup.
  void set_awaits_leader(bool awaits) { awaits_leader_ = awaits; }
  // With a listener for Topic::kMembers, a new leader gets no reports before this call.
  void report_to_leader() {
    holds_reports_ = false;
    wake();
  }
  // The queried directory has not been sent this node's whole inventory.
  bool is_listing() const { return !connected() || asked_->is_listing(); }
  // The queried directory leads.
  bool has_leader() const { return connected() && leads(*asked_); }
  std::optional<Epoch> epoch() const {
    return has_leader() ? std::optional(asked_->epoch()) : std::nullopt;
  }
  // The last commit that a leader has named. Directories compare their store with it.
  const StoreMark& mark() const { return seen_.mark; }
  void set_mark(const StoreMark& mark) { seen_.mark = mark; }
  // Why a request to the leader gets no answer, as a sentence that names the fix.
  std::string why_no_leader() const;
  // The directory that this node queries. Nothing: none is connected.
  std::optional<size_t> queried() const;

  // Each directory that is connected knows all that was reported (but for what it refused).
  bool caught_up() const;
  // None of them has an inventory under way, or much else to be told: there may be more.
  bool may_report_much() const;
  bool connected() const { return asked_ != nullptr && asked_->link().ready(); }
  // It is connected to a directory that answers lookups and subscriptions.
  bool can_locate() const { return options_.locates_by_standby ? connected() : has_leader(); }
  void set_locates_by_standby(bool locates);
  // Why it is not connected, as far as is known.
  const std::optional<Error>& trouble() const;
  std::vector<ReplicaStatus> replicas() const;
  uint64_t reports_refused() const { return reports_refused_; }

  void on_peer_up(PeerId peer, bool is_ours) override;
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;

  static constexpr size_t kQuestionBatchesMax = 8;

 private:
  // Told to the owner when our own state is in order.
  using News = std::function<void(DirectoryClientOwner&)>;

  // Whatever changes a connection, a question or the news must call it.
  void wake() { review_ns_ = 0; }
  void review();
  uint64_t next_review_ns();

  void put_report(const CopyReport& report);
  void time_new_put();
  void add_get(SendTimer& timer, const ObjectShape& shape);
  bool is_about_to_send() const;
  void tell_locations(const ObjectId& id);
  void tell_locations_on(const std::set<NodeId>& nodes);
  uint64_t subscriptions_due_ns() const {
    if (subscription_in_flight_ || (holds_leaving_ && !subscriptions_.can_join()))
      return kForeverNs;
    return subscriptions_.has_urgent() ? 0 : leaving_timer_.due_ns();
  }
  bool answer_due() const;

  Replica* find(PeerId peer);
  size_t index_of(const Replica& replica) const;
  void tell_listeners(void (TopicListener::*tell)(size_t), const Replica& replica);
  bool may_take_stock(const Replica& replica) const;
  bool may_report(const Replica& replica) const { return !holds_reports_ || &replica != asked_; }
  bool leads(const Replica& replica) const;
  void pick_replica();
  Replica* best_replica() const;
  void stop_asking();

  void send_due();
  void send_waiting();
  void send_subscriptions();
  void send_questions();
  template <class Questions, class Encode>
  void send_each(Questions& questions, size_t count_max, Encode&& encode);
  struct Listing {
    // Adds the page that follows `after`. Returns true if the list is complete.
    bool add(const NodeList& page);

    NodeSample sample;
    NodeId after;
    bool has_wrapped = false;
    size_t alive = 0;
    NodeList nodes{};
  };
  Result<void> list_rest(Listing listing, uint64_t deadline_ns, OnAnswer<NodeList> done);
  void expire();
  void tell_owner();

  bool receive(Replica& from, std::span<const std::byte> bytes);
  // Each returns false if the message cannot be: a broken directory.
  bool take(Replica& from, const wire::Registered& message);
  bool take(Replica& from, const wire::Reported& message);
  bool take(Replica& from, const wire::PromoteOrders& message);
  bool take(Replica& from, const wire::TopicMessage& message);
  static bool take(Replica& from, const wire::StoreTrouble& message) {
    from.link().on_store_trouble(message.text);
    return true;
  }
  // All else answers a question.
  template <class Answer>
  bool take(Replica& from, const Answer& answer) {
    return &from == asked_ && take(answer);
  }
  bool take(const wire::Located& message);
  bool take(const wire::Subscribed& message);
  bool take(const wire::Changes& message);
  bool take(const wire::Nodes& message);
  template <class Other>
  bool take(const Other&) {
    return false;
  }  // not for a node
  void take_answer(const ObjectId& id, const Answer& answer);
  // Ends the questions under `key`: each callback gets `result`.
  template <class Questions, class Key, class Answered>
  void finish(Questions& questions, const Key& key, Result<Answered> result);
  bool take_node_page(uint64_t cookie, wire::NodeAnswers answers);

  // Fixed after construction.
  DirectoryClientOwner& owner_;
  LocationListener* locations_ = nullptr;
  DirectoryClientOptions options_;
  NodeLoad load_;

  uint64_t now_ns_;
  // Everything but the subscriptions and the two timers is looked at only by review().
  uint64_t review_ns_ = 0;
  Tick tick_;
  std::vector<std::unique_ptr<Replica>> replicas_;  // fixed after construction
  Replica* asked_ = nullptr;                        // one of them; null: none is there
  uint64_t reports_refused_ = 0;
  bool is_inventory_held_ = false;
  bool holds_reports_ = false;  // from the leader that is asked
  SeenStoreState seen_;
  bool awaits_leader_ = false;
  bool has_warned_of_etcd_ = false;
  std::set<NodeId> absent_;
  struct Waiting {
    Topic topic;
    std::vector<std::byte> message;
    uint64_t reported;  // that must have gone before it
  };
  std::deque<Waiting> after_reports_;
  SendTimer report_timer_;
  bool has_new_put_ = false;      // it is queued, and flush() is yet to set the timer
  uint64_t stream_until_ns_ = 0;  // a put before this time is part of a stream

  bool has_riders_ = false;
  DirectoryLink* bundling_ = nullptr;  // flush() is yet to end its bundle

  // Questions.
  wire::MessageWriter writer_{options_.link.clock};
  uint64_t last_cookie_ = 0;
  PendingAnswers<ObjectId, SeededIdHash, OnAnswer<Located>> lookups_;
  BatchLookups batches_;
  PendingAnswers<NodeId, NumberHash, OnAnswer<NodeAnswer>> node_queries_;
  // By the id after which the page begins.
  PendingAnswers<NodeId, NumberHash, OnAnswer<NodeList>> node_lists_;
  NodeAddresses addresses_;

  SubscriptionSet subscriptions_;
  SubscriptionGate* gate_ = nullptr;
  bool subscription_in_flight_ = false;
  bool holds_leaving_ = false;  // until the next review()
  SendTimer leaving_timer_;     // when what we unsubscribed from must be told

  std::array<TopicListener*, kTopics> listeners_{};
  std::vector<News> news_;
};

}  // namespace obj::directory
