// SPDX-License-Identifier: Apache-2.0
#include "directory/client/directory_client.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "directory/wire/bundle.hh"

namespace obj::directory {
namespace {

// When to ask again what the directory could not say yet.
uint64_t ask_again_after_ns(uint32_t attempts) {
  constexpr uint64_t kFirstNs = 20'000'000;
  return kFirstNs << std::min(attempts, 4u);
}

}  // namespace

DirectoryClient::DirectoryClient(MessageTransport& transport, DirectoryClientOwner& owner,
                                 const DirectoryClientOptions& options, uint64_t seed,
                                 uint64_t now_ns)
    : owner_(owner),
      options_(options),
      now_ns_(now_ns),
      lookups_(options.questions_max, SeededIdHash{seed}),
      node_queries_(options.questions_max, {}),
      node_lists_(options.questions_max, {}),
      subscriptions_(seed) {
  OBJ_CHECK(!options.addresses.empty());
  const size_t pending_max = options.pending_reports_max / options.addresses.size();
  for (const std::string& address : options.addresses) {
    LinkOptions link = options.link;
    link.is_first = replicas_.empty();
    link.seen = &seen_;
    replicas_.push_back(std::make_unique<Replica>(
        transport,
        [this](uint64_t& cursor, std::span<CopyReport> chunk) {
          return owner_.next_of_inventory(cursor, chunk);
        },
        address, ReplicaOptions{link, options.node, pending_max}, seed + replicas_.size(), now_ns));
  }
}

void DirectoryClient::review() {
  for (const auto& replica : replicas_) {
    replica->step(now_ns_, load_, replica.get() == asked_ && answer_due());
  }
  pick_replica();
  expire();
  if (!after_reports_.empty() && after_reports_.front().topic == Topic::kWrites)
    bundle_until_flush();
  for (const auto& replica : replicas_) {
    if (replica->link().ready() && may_report(*replica))
      replica->send_reports(may_take_stock(*replica));
  }
  holds_leaving_ = false;
  send_subscriptions();
  send_waiting();
  send_questions();
  pick_replica();  // a full transport costs the connection
  review_ns_ = next_review_ns();
}

uint64_t DirectoryClient::next_review_ns() {
  if (!news_.empty() || (batches_.can_send() && can_locate())) return 0;
  uint64_t next = UINT64_MAX;
  for (const auto& replica : replicas_) {
    next = std::min(next, may_report(*replica) ? replica->next_step_ns(may_take_stock(*replica))
                                               : replica->link().next_step_ns());
  }
  const auto consider = [&](auto& questions, bool has_directory) {
    if (questions.is_empty()) return;
    const bool can_send = has_directory && questions.batches_in_flight() < kQuestionBatchesMax;
    if (can_send && questions.has_unsent(now_ns_)) next = 0;
    if (can_send) next = std::min(next, questions.next_unsent_ns());
    next = std::min(next, questions.next_deadline_ns());
  };
  consider(lookups_, can_locate());
  consider(node_queries_, connected());
  consider(node_lists_, connected());
  return next;
}

// ---- several directories ------------------------------------------------------------------------

Replica* DirectoryClient::find(PeerId peer) {
  const auto found = std::ranges::find_if(
      replicas_, [&](const auto& replica) { return replica->link().is(peer); });
  return found == replicas_.end() ? nullptr : found->get();
}

// The one that is asked goes first, so that a slow one does not hold it up.
bool DirectoryClient::may_take_stock(const Replica& replica) const {
  if (is_inventory_held_) return false;
  const auto is_before = [&](const Replica& other) {
    return &replica != asked_ && (&other == asked_ || index_of(other) < index_of(replica));
  };
  return std::ranges::none_of(replicas_, [&](const auto& other) {
    if (other.get() == &replica || !may_report(*other)) return false;
    return other->is_taking_stock() || (is_before(*other) && other->owes_stock());
  });
}

// A directory that was stopped may not know yet that another one has been elected.
bool DirectoryClient::leads(const Replica& replica) const {
  const Epoch& epoch = replica.epoch();
  if (!replica.link().ready() || epoch.store == 0) return false;
  return !replica.is_elected() || epoch.store != seen_.newest.store ||
         epoch.term >= seen_.newest.term;
}

std::string DirectoryClient::why_no_leader() const {
  if (has_leader() && !asked_->link().store_trouble().empty()) {
    return "the leading directory " + asked_->link().address() +
           " cannot store its decisions: " + asked_->link().store_trouble();
  }
  if (has_leader()) {
    return "the leading directory " + asked_->link().address() +
           " has not decided in time; it may wait for a node" +
           (asked_->is_elected() ? " or for etcd" : "") + ": see its log and `objctl doctor`";
  }
  if (std::ranges::any_of(replicas_, &Replica::is_elected)) {
    const std::string why = "no directory that this node reaches holds the lease in etcd; ";
    for (const auto& replica : replicas_) {
      const DirectoryLink& link = replica->link();
      if (!link.ready() || link.store_trouble().empty()) continue;
      return why + link.address() + " says: " + link.store_trouble();
    }
    return why + "check that a majority of etcd's members runs, and see `objctl doctor`";
  }
  const DirectoryLink& first = replicas_.front()->link();
  std::string why = "the directory " + first.address() + " does not answer";
  if (first.trouble()) why += " (" + log::Field("", *first.trouble()).value + ")";
  // Only a directory that answers can say whether the cluster has an etcd.
  const auto is_ready = [](const auto& replica) { return replica->link().ready(); };
  const bool lacks_etcd = replicas_.size() > 1 && std::ranges::any_of(replicas_, is_ready);
  return why + (lacks_etcd ? "; without `etcd`, only the first of the list decides"
                           : "; see `objctl doctor`");
}

// All nodes ask the leader, or else the first one that they reach, so that they see the same. But
// one that was started just now, as together with this node, has not heard from all.
Replica* DirectoryClient::best_replica() const {
  const auto leader =
      std::ranges::find_if(replicas_, [&](const auto& each) { return leads(*each); });
  if (leader != replicas_.end()) return leader->get();
  Replica* best = asked_;
  for (const auto& replica : replicas_) {
    const bool is_newcomer = std::ranges::any_of(
        replicas_, [&](const auto& other) { return replica->is_newcomer_beside(*other); });
    if (is_newcomer) continue;
    if (replica->is_settled()) return replica.get();
    if (best == nullptr && replica->link().ready()) best = replica.get();
  }
  return best;
}

void DirectoryClient::pick_replica() {
  for (const auto& replica : replicas_) {
    if (replica->take_lost() && replica.get() == asked_) stop_asking();
  }
  Replica* const best = best_replica();
  if (best == asked_) return;
  if (asked_ != nullptr) {
    asked_->link().begin_anew();
    asked_->take_lost();
    stop_asking();
  }
  asked_ = best;
  holds_reports_ = has_leader() && listeners_.at(static_cast<size_t>(Topic::kMembers)) != nullptr;
  if (can_locate()) subscriptions_.tell_all_again();
  tell_listeners(&TopicListener::on_directory_queried, *asked_);
  if (replicas_.size() > 1) log::info("directory_asked", {{"address", asked_->link().address()}});
}

// A standby forgets this node's subscriptions only with its connection.
void DirectoryClient::set_locates_by_standby(bool locates) {
  if (std::exchange(options_.locates_by_standby, locates) == locates) return;
  if (connected() && !has_leader()) asked_->link().begin_anew();
  wake();
}

// What was in flight may or may not have arrived; all of it can be said twice.
void DirectoryClient::stop_asking() {
  asked_ = nullptr;
  holds_reports_ = awaits_leader_ = false;
  after_reports_.clear();
  lookups_.requeue();
  batches_.requeue();
  node_queries_.requeue();
  node_lists_.requeue();
  subscriptions_.tell_nothing();
  subscription_in_flight_ = false;
  leaving_timer_.reset();
}

const std::optional<Error>& DirectoryClient::trouble() const {
  return (asked_ != nullptr ? asked_ : replicas_.front().get())->link().trouble();
}

std::vector<ReplicaStatus> DirectoryClient::replicas() const {
  std::vector<ReplicaStatus> statuses;
  for (const auto& replica : replicas_) {
    const DirectoryLink& link = replica->link();
    statuses.push_back({link.address(), link.ready(), replica.get() == asked_, leads(*replica),
                        link.trouble(), link.store_trouble()});
  }
  return statuses;
}

// ---- topics -------------------------------------------------------------------------------------

size_t DirectoryClient::index_of(const Replica& replica) const {
  const auto found = std::ranges::find(replicas_, &replica, &std::unique_ptr<Replica>::get);
  return static_cast<size_t>(found - replicas_.begin());
}

std::optional<size_t> DirectoryClient::queried() const {
  return connected() ? std::optional(index_of(*asked_)) : std::nullopt;
}

bool DirectoryClient::send(size_t directory, Topic topic, std::span<const std::byte> message) {
  DirectoryLink& link = replicas_.at(directory)->link();
  if (!link.ready()) return false;
  link.send(wire::encode_topic(writer_, {topic, message}));
  if (!link.ready()) wake();
  return link.ready();
}

bool DirectoryClient::send_to_queried(Topic topic, std::span<const std::byte> message) {
  return connected() && send(index_of(*asked_), topic, message);
}

void DirectoryClient::send_after_reports(Topic topic, std::span<const std::byte> message) {
  if (!has_leader()) return;
  send_with_reports(topic, message);
  hurry_reports();
}

void DirectoryClient::send_with_reports(Topic topic, std::span<const std::byte> message) {
  if (!has_leader()) return;
  after_reports_.push_back({topic, {message.begin(), message.end()}, asked_->reported()});
  if (asked_->has_sent(asked_->reported())) wake();
}

void DirectoryClient::bundle_until_flush() {
  if (bundling_ != nullptr || !has_leader()) return;
  bundling_ = &asked_->link();
  bundling_->begin_bundle();
}

// An inventory is all of the reports.
void DirectoryClient::send_waiting() {
  while (!after_reports_.empty() && !is_listing() &&
         (after_reports_.front().topic == Topic::kWrites || !subscriptions_.can_join()) &&
         asked_->has_sent(after_reports_.front().reported)) {
    send_to_leader(after_reports_.front().topic, after_reports_.front().message);
    after_reports_.pop_front();
  }
}

void DirectoryClient::tell_listeners(void (TopicListener::*tell)(size_t), const Replica& replica) {
  for (TopicListener* const listener : listeners_) {
    if (listener == nullptr) continue;
    news_.push_back([listener, tell, index = index_of(replica)](DirectoryClientOwner&) {
      (listener->*tell)(index);
    });
  }
}

bool DirectoryClient::take(Replica& from, const wire::TopicMessage& message) {
  TopicListener* const listener = listeners_.at(static_cast<size_t>(message.topic));
  if (needs_leader(message.topic) && !(&from == asked_ && has_leader())) return true;
  if (listener == nullptr) return true;  // a tool that has no use for this topic
  news_.push_back(
      [this, listener, &from,
       body = std::vector(message.body.begin(), message.body.end())](DirectoryClientOwner&) {
        if (listener->on_topic_message(index_of(from), body) || !from.link().ready()) return;
        from.link().fail({ErrorCode::kInvalid, 0, "directory: a malformed message of a topic"});
      });
  return true;
}

// ---- what is said -------------------------------------------------------------------------------

void DirectoryClient::report(const ObjectId& id, const ObjectShape& shape, const Copy& copy) {
  put_report(held(id, shape, copy));
  if (copy.state != CopyState::kSealed) {
    hurry_reports();
  } else if (copy.role != CopyRole::kPrimary) {
    add_get(report_timer_, shape);
  } else if (shape.attributes.is_cache()) {
    report_timer_.add(kCacheDelay, now_ns_);
    has_riders_ = true;
  } else {
    has_new_put_ = true;
  }
}

void DirectoryClient::report_unconfirmed(const ObjectId& id, const ObjectShape& shape,
                                         const Copy& copy) {
  CopyReport report = held(id, shape, copy);
  report.is_unconfirmed = true;
  put_report(report);
  add_get(report_timer_, shape);
}

inline void DirectoryClient::add_get(SendTimer& timer, const ObjectShape& shape) {
  if (!shape.attributes.is_cache()) return timer.add_get(shape, now_ns_);
  timer.add(kRiderDelay, now_ns_);
  has_riders_ = true;
}

bool DirectoryClient::is_about_to_send() const {
  return has_new_put_ || now_ns_ >= std::min(report_timer_.due_ns(), subscriptions_due_ns()) ||
         batches_.can_send();
}

void DirectoryClient::withdraw(const ObjectId& id, uint32_t slot, uint64_t generation,
                               bool is_cache_eviction) {
  put_report(removed(id, slot, generation));
  report_timer_.add(is_cache_eviction ? kCacheDelay : kShortDelay, now_ns_);
  has_riders_ |= is_cache_eviction;
}

void DirectoryClient::report_stored(const ObjectId& id, const ObjectShape& shape,
                                    const Copy& record, NodeId writer) {
  put_report(stored(id, shape, record, writer));
  hurry_reports();
}

void DirectoryClient::withdraw_stored(const ObjectId& id, NodeId writer) {
  put_report(unstored(id, writer));
  report_timer_.add(kShortDelay, now_ns_);
}

void DirectoryClient::unsubscribe(const ObjectId& id) {
  if (gate_ != nullptr) gate_->on_unsubscribed(id);
  const Located* const last = subscriptions_.remove(id);
  if (last == nullptr) return;
  add_get(leaving_timer_, last->shape);
  if (subscriptions_.leaving() >= wire::kIdsMax) leaving_timer_.expire();
}

[[gnu::always_inline]] inline void DirectoryClient::put_report(const CopyReport& report) {
  OBJ_CHECK(report.copy.generation <= kCopyGenerationMax);
  for (const auto& replica : replicas_) {
    if (replica->put(report)) wake();
  }
}

// A put is reported between two steps, when now_ns_ may be old, so flush() sets its timer.
void DirectoryClient::time_new_put() {
  has_new_put_ = false;
  report_timer_.add(kPutDelay, now_ns_);
  if (now_ns_ >= stream_until_ns_) report_timer_.expire();
}

void DirectoryClient::hurry_reports() {
  if (holds_put()) stream_until_ns_ = now_ns_ + kPutDelay.most_ns;
  report_timer_.reset();
  has_new_put_ = false;
  for (const auto& replica : replicas_) replica->hurry();
  wake();
  if (!std::exchange(has_riders_, false)) return;
  bundle_until_flush();
  if (subscriptions_.leaving() > 0) leaving_timer_.expire();
}

Result<void> DirectoryClient::lookup(const ObjectId& id, uint64_t deadline_ns,
                                     OnAnswer<Located> done) {
  hurry_reports();  // the answer shows what this node holds
  return lookups_.add(id, std::move(done), deadline_ns);
}

// A pull that runs already goes on: it subscribes, so the leader's orders reach it.
void DirectoryClient::set_absent(NodeId node, bool is_absent) {
  if (is_absent && absent_.insert(node).second) owner_.on_absent(node);
  if (!is_absent && absent_.erase(node) > 0) tell_locations_on({node});
}

void DirectoryClient::forget_absences() {
  if (!absent_.empty()) tell_locations_on(std::exchange(absent_, {}));
}

void DirectoryClient::tell_locations_on(const std::set<NodeId>& nodes) {
  subscriptions_.for_each([&](const ObjectId& id, const Located& located) {
    const auto is_there = [&](const Location& each) { return nodes.contains(each.node.node); };
    if (std::ranges::any_of(located.copies, is_there)) tell_locations(id);
  });
}

// Unless it has been unsubscribed by then.
void DirectoryClient::tell_locations(const ObjectId& id) {
  news_.push_back([this, id](DirectoryClientOwner&) {
    if (const Located* const located = known(id)) locations_->on_locations(id, Located(*located));
  });
  wake();
}

Result<void> DirectoryClient::find_node(NodeId node, uint64_t deadline_ns,
                                        OnAnswer<NodeAnswer> done) {
  wake();
  auto on_answer = [this, done = std::move(done)](const Result<NodeAnswer>& answer) {
    if (answer) addresses_.note(*answer);
    done(answer);
  };
  return node_queries_.add(node, std::move(on_answer), deadline_ns);
}

// An empty page follows the node with the highest number.
bool DirectoryClient::Listing::add(const NodeList& page) {
  if (page.empty()) {
    after = kNoNode;
    return sample.after == kNoNode || std::exchange(has_wrapped, true);
  }
  for (const NodeAnswer& node : page) {
    after = node.info.node.node;
    if (has_wrapped && after > sample.after) return true;
    nodes.push_back(node);
    if (node.status == NodeStatus::kAlive) alive++;
  }
  return alive >= sample.alive_min;
}

Result<void> DirectoryClient::list_rest(Listing listing, uint64_t deadline_ns,
                                        OnAnswer<NodeList> done) {
  wake();
  const NodeId last = listing.after;
  auto on_page = [this, last, deadline_ns, listing = std::move(listing),
                  done = std::move(done)](const Result<NodeList>& page) mutable {
    if (!page) return done(page);
    for (const NodeAnswer& node : *page) addresses_.note(node);
    if (!page->empty() && page->back().info.node.node <= last) {
      return done(
          std::unexpected(Error{ErrorCode::kInvalid, 0, "the directory lists nodes twice"}));
    }
    if (listing.add(*page)) return done(std::move(listing.nodes));
    const auto sent = list_rest(std::move(listing), deadline_ns, done);
    if (!sent) done(std::unexpected(sent.error()));
  };
  return node_lists_.add(last, std::move(on_page), deadline_ns);
}

const Located* DirectoryClient::known(const ObjectId& id) {
  const Located* const located = subscriptions_.located(id);
  return located != nullptr && !located->copies.empty() ? located : nullptr;
}

bool DirectoryClient::caught_up() const {
  return connected() && !holds_reports_ && std::ranges::all_of(replicas_, [](const auto& replica) {
           return !replica->link().ready() || replica->is_up_to_date();
         });
}

bool DirectoryClient::may_report_much() const {
  return connected() && std::ranges::none_of(replicas_, [](const auto& replica) {
           return replica->link().ready() && replica->is_behind();
         });
}

void DirectoryClient::on_peer_up(PeerId peer, bool) {
  if (Replica* const replica = find(peer)) replica->link().on_up(now_ns_);
  wake();
}

void DirectoryClient::on_peer_down(PeerId peer, const Error& why) {
  Replica* const replica = find(peer);
  if (replica == nullptr) return;
  replica->link().on_down(why, now_ns_);
  pick_replica();
  wake();
}

bool DirectoryClient::answer_due() const {
  return awaits_leader_ || subscription_in_flight_ || lookups_.batches_in_flight() > 0 ||
         node_queries_.batches_in_flight() > 0 || node_lists_.batches_in_flight() > 0 ||
         batches_.has_sent();
}

void DirectoryClient::send_due() {
  if (has_new_put_) time_new_put();
  // A node that begins to wait has ended its stream of puts, and its partner may wait for them.
  const bool ends_stream = holds_put() && subscriptions_.has_urgent();
  if (ends_stream || now_ns_ >= report_timer_.due_ns() || riders_leave()) hurry_reports();
  if (now_ns_ >= review_ns_) {
    review();
  } else {
    send_subscriptions();
  }
  if (DirectoryLink* const link = std::exchange(bundling_, nullptr)) {
    link->end_bundle();
    if (!link->ready()) wake();
  }
}

void DirectoryClient::send_subscriptions() {
  if (now_ns_ < subscriptions_due_ns() || !connected()) return;
  // A delete finds a pulled copy by its report, or else by the subscription.
  if (!subscriptions_.can_join() && has_leader() && !asked_->has_sent(asked_->reported())) {
    hurry_reports();
    holds_leaving_ = true;
    return;
  }
  if (subscriptions_.has_untold()) {
    const SubscriptionSet::Batch& batch = subscriptions_.take_untold(wire::kIdsMax);
    const wire::Type type = batch.subscribe ? wire::Type::kSubscribe : wire::Type::kUnsubscribe;
    subscription_in_flight_ = true;
    asked_->link().send(wire::encode_records<ObjectId>(writer_, type, ++last_cookie_, batch.ids));
    if (!connected()) wake();
    send_waiting();
  }
  if (subscriptions_.leaving() == 0) leaving_timer_.reset();
}

template <class Questions, class Encode>
void DirectoryClient::send_each(Questions& questions, size_t count_max, Encode&& encode) {
  while (!questions.is_empty() && connected() &&
         questions.batches_in_flight() < kQuestionBatchesMax && questions.has_unsent(now_ns_)) {
    asked_->link().send(encode(questions.take_batch(++last_cookie_, count_max)));
  }
}

void DirectoryClient::send_questions() {
  while (batches_.can_send() && can_locate()) {
    const auto ids = batches_.take_next(++last_cookie_);
    asked_->link().send(
        wire::encode_records<ObjectId>(writer_, wire::Type::kBriefLookup, last_cookie_, ids));
  }
  if (can_locate()) {
    send_each(lookups_, wire::kLookupIdsMax, [&](const std::vector<ObjectId>& ids) {
      return wire::encode_records<ObjectId>(writer_, wire::Type::kLookup, last_cookie_, ids);
    });
  }
  send_each(node_queries_, wire::kNodesMax, [&](const std::vector<NodeId>& nodes) {
    return wire::encode_records<NodeId>(writer_, wire::Type::kNodeQuery, last_cookie_, nodes);
  });
  send_each(node_lists_, 1, [&](const std::vector<NodeId>& after) {
    return wire::encode_node_list(writer_, last_cookie_, after.front());
  });
}

void DirectoryClient::expire() {
  const std::unexpected why(can_locate() ? Error{ErrorCode::kTimeout, 0, "directory: answer"}
                                         : Error{ErrorCode::kDisconnected, 0, "directory"});
  const auto collect =
      [&]<class Key, class Hash, class Done>(PendingAnswers<Key, Hash, Done>& questions) {
        if (questions.is_empty()) return;
        std::vector<Done> late;
        questions.expire(now_ns_, late);
        for (Done& each : late) {
          news_.push_back([done = std::move(each), why](DirectoryClientOwner&) { done(why); });
        }
      };
  collect(lookups_);
  collect(node_queries_);
  collect(node_lists_);
}

void DirectoryClient::tell_owner() {
  if (news_.empty()) return;
  const std::vector<News> news = std::exchange(news_, {});
  for (const News& tell : news) tell(owner_);
}

// ---- answers ------------------------------------------------------------------------------------

template <class Questions, class Key, class Answered>
void DirectoryClient::finish(Questions& questions, const Key& key, Result<Answered> result) {
  std::vector<OnAnswer<Answered>> callbacks;
  questions.finish(key, callbacks);
  news_.push_back([all = std::move(callbacks), answer = std::move(result)](DirectoryClientOwner&) {
    for (const OnAnswer<Answered>& done : all) done(answer);
  });
}

void DirectoryClient::on_message(PeerId peer, std::span<const std::byte> bytes) {
  Replica* const from = find(peer);
  if (from == nullptr) return;
  from->link().on_heard(now_ns_);
  const auto bundled = wire::unbundle(bytes);
  bool is_routine = !bundled.empty() || receive(*from, bytes);
  for (const auto each : bundled)
    is_routine = from->link().is(peer) && receive(*from, each) && is_routine;
  if (is_routine) return;
  review();
  tell_owner();
}

// True: the message needs no review().
bool DirectoryClient::receive(Replica& from, std::span<const std::byte> bytes) {
  const auto message = wire::decode(bytes);
  if (message && options_.link.clock != nullptr)
    options_.link.clock->observe(wire::clock_of(bytes));
  if (!message) {
    from.link().fail(message.error());
  } else if (!std::visit([&](const auto& decoded) { return take(from, decoded); }, *message)) {
    from.link().fail({ErrorCode::kInvalid, 0, "directory: an answer to nothing"});
  }
  return message && from.link().ready() &&
         (std::holds_alternative<wire::Subscribed>(*message) ||
          std::holds_alternative<wire::Changes>(*message));
}

bool DirectoryClient::take(Replica& from, const wire::Registered& message) {
  const auto ousted = std::ranges::find_if(
      replicas_, [&](const auto& replica) { return replica->is_ousted_by(from, message.started); });
  if (ousted == replicas_.end()) {
    if (!from.take(message)) return false;
    if (from.is_elected() && leads(from)) seen_.newest = from.epoch();
    if (&from == replicas_.back().get() && replicas_.size() > 1 && !from.is_elected() &&
        !std::exchange(has_warned_of_etcd_, true)) {
      log::warn("directories_without_etcd",
                {{"note", "puts, deletes and scopes need the first directory"},
                 {"mend", "set `etcd` on the directories, so that another one can take over"}});
    }
    tell_listeners(&TopicListener::on_directory_connected, from);
    return true;
  }
  from.link().give_way_to((*ousted)->link().address());
  return true;
}

bool DirectoryClient::take(Replica& from, const wire::Reported& message) {
  if (&from == asked_ && has_leader()) owner_.on_acknowledged(from.batch_of(message));
  if (!from.take(message)) return false;
  if (&from != asked_) return true;  // those that are not asked need not tell of it, too
  if (message.refused > 0 && reports_refused_ == 0) {
    log::warn("directory_refused_reports", {{"count", message.refused}});
  }
  reports_refused_ += message.refused;
  return true;
}

bool DirectoryClient::take(const wire::Located& message) {
  const auto ids = lookups_.answered(message.cookie);
  wire::Answers answers = message.answers;
  if (!ids) return batches_.take(message);
  const bool fits = ids->size() == answers.left() && !answers.is_brief();
  Answer answer;
  for (const ObjectId& id : *ids) {
    if (fits && answers.next(answer))
      take_answer(id, answer);
    else
      lookups_.ask_later(id, now_ns_);
  }
  return fits;
}

void DirectoryClient::take_answer(const ObjectId& id, const Answer& answer) {
  if (answer.status == LookupStatus::kRetry) {
    return lookups_.ask_later(id, now_ns_ + ask_again_after_ns(lookups_.attempts(id)));
  }
  Result<Located> result = std::unexpected(Error{ErrorCode::kNotFound, 0, "directory: lookup"});
  if (answer.status == LookupStatus::kFound) {
    const auto shown = answer.shown();
    result = Located{answer.shape, answer.copies_known, {shown.begin(), shown.end()}};
  }
  if (answer.status > LookupStatus::kRetry) {
    result = Located{{}, 0, {}, answer.status, answer.last_holder};
  }
  finish(lookups_, id, std::move(result));
}

bool DirectoryClient::take(const wire::Subscribed& message) {
  return std::exchange(subscription_in_flight_, false) && take(wire::Changes{message.changes});
}

bool DirectoryClient::take(const wire::Changes& message) {
  tell_owner();  // what is queued is older
  for (size_t i = 0; i < message.changes.size(); i++) {
    const LocationChange change = message.changes[i];
    if (change.kind == ChangeKind::kHidden) {
      owner_.on_hidden(change.id, change.location.copy);
      continue;
    }
    // The end of a turn may have sent this before the question that is on its way.
    if (change.kind == ChangeKind::kNothing && subscription_in_flight_ &&
        subscriptions_.contains(change.id) && known(change.id) == nullptr &&
        !subscriptions_.is_nowhere(change.id)) {
      subscriptions_.remove(change.id);
      subscriptions_.add(change.id);
      continue;
    }
    // A copy that we have just pulled may be the last one.
    if (change.kind == ChangeKind::kRemoved) hurry_reports();
    const Located* const news = subscriptions_.apply(change);
    if (news != nullptr) locations_->on_locations(change.id, *news);
  }
  return true;
}

bool DirectoryClient::take(Replica& from, const wire::PromoteOrders& message) {
  if (!leads(from)) return true;
  for (size_t i = 0; i < message.orders.size(); i++) {
    const PromoteOrder order = message.orders[i];
    news_.push_back([order](DirectoryClientOwner& owner) { owner.on_promote_order(order); });
  }
  return true;
}

bool DirectoryClient::take(const wire::Nodes& message) {
  const auto asked = node_queries_.answered(message.cookie);
  if (!asked) return take_node_page(message.cookie, message.answers);
  wire::NodeAnswers answers = message.answers;
  const bool fits = asked->size() == answers.left();
  NodeAnswer answer;
  for (const NodeId node : *asked) {
    if (!fits || !answers.next(answer)) {
      node_queries_.ask_later(node, now_ns_);
      continue;
    }
    finish(node_queries_, node, Result<NodeAnswer>(answer));
  }
  return fits;
}

bool DirectoryClient::take_node_page(uint64_t cookie, wire::NodeAnswers answers) {
  const auto after = node_lists_.answered(cookie);
  if (!after) return false;
  std::vector<NodeAnswer> nodes(answers.left());
  for (NodeAnswer& node : nodes) {
    if (!answers.next(node)) return false;
  }
  finish(node_lists_, after->front(), Result<NodeList>(std::move(nodes)));
  return true;
}

}  // namespace obj::directory
