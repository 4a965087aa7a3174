// SPDX-License-Identifier: Apache-2.0
#include "directory/server/directory_server.hh"

#include <algorithm>
#include <functional>

#include "base/log.hh"
#include "base/memory_limit.hh"
#include "directory/server/loss_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/name_service.hh"
#include "directory/server/progress_service.hh"
#include "directory/server/replicas/replication_service.hh"
#include "directory/server/room_service.hh"
#include "directory/server/scope_service.hh"
#include "directory/server/writes/rival_puts.hh"
#include "directory/server/writes/write_service.hh"
#include "directory/wire/bundle.hh"

namespace obj::directory {
namespace {

// Who pulls an object subscribes to it until its own copy is reported. Each pull would end with the
// news of that copy, sent to the one node that knows. A change with a mark frames a snapshot.
bool is_echo(const LocationChange& change, NodeId subscriber) {
  const auto& [holder, copy] = change.location;
  return change.kind == ChangeKind::kAdded && !change.first && !change.last &&
         holder.node == subscriber && copy.role == CopyRole::kSecondary;
}

}  // namespace

template <class Service, class... Arguments>
Service& DirectoryServer::add_service(Topic topic, Arguments&&... arguments) {
  auto service = std::make_unique<Service>(state_, static_cast<NodeChannel&>(*this),
                                           std::forward<Arguments>(arguments)...);
  Service& added = *service;
  services_.at(static_cast<size_t>(topic)) = std::move(service);
  return added;
}

template <class Call>
void DirectoryServer::each_service(Call&& call) {
  for (const auto& service : services_) {
    if (service) call(*service);
  }
}

DirectoryServer::DirectoryServer(MessageTransport& transport, const DirectoryOptions& options,
                                 uint64_t seed, uint64_t started, uint64_t now_ns,
                                 DecisionStore* store)
    : transport_(transport),
      options_(options),
      started_(started),
      stepped_ns_(now_ns),
      state_(options, seed, now_ns, *this, store),
      answers_(wire::kLookupIdsMax) {
  state_.clock() = VersionClock(started, now_ns);
  folders_ = std::make_unique<ClusterFolders>(state_);
  auto& members = add_service<MemberService>(
      Topic::kMembers, folders_->folders(),
      MemberService::Events{
          .on_hello = [this](NodeId node) { writes_->on_hello(node); },
          .on_unlinked = [this](NodeId node,
                                const auto& orders) { writes_->on_unlinked(node, orders); },
          .on_removed =
              [this](NodeId node) {
                each_service(
                    [node](DirectoryService& service) { service.on_member_removed(node); });
              }});
  members_ = &members;
  auto& scopes = add_service<ScopeService>(Topic::kScopes);
  losses_ = &add_service<LossService>(
      Topic::kLosses,
      [&scopes](ScopeId scope, Version put) { return scopes.has_freed(scope, put); },
      [this] { return figures(); }, folders_->folders());
  rivals_ = std::make_unique<RivalPuts>(state_, members);
  add_service<ProgressService>(Topic::kProgress);
  if (options.memory_limit != nullptr) add_service<RoomService>(Topic::kRoom, members);
  auto& replicas = add_service<ReplicationService>(Topic::kReplicas, seed);
  replicas_ = &replicas;
  writes_ =
      &add_service<WriteService>(Topic::kWrites, members, losses_->missing(), replicas, *folders_);
  add_service<NameService>(Topic::kNames, started, losses_->missing(), replicas.reconciler(),
                           *folders_);
  folders_->set_services({&members, &losses_->missing(), &scopes, writes_, &replicas.reconciler()});
  begin_epoch();
}

DirectoryServer::~DirectoryServer() = default;

// A connection belongs to one epoch, so no order or request outlives it. The other services look
// at the members.
void DirectoryServer::begin_epoch() {
  const DecisionStore& store = state_.decisions().store();
  if (const auto& epoch = state_.decisions().epoch(); store.is_elected()) {
    log::info(epoch ? "directory_leads" : "directory_stands_by",
              {{"term", epoch ? epoch->term : 0}});
  }
  for (auto& [id, peer] : peers_) {
    if (peer.is_node())
      drop(peer, {ErrorCode::kStale, 0, "the epoch has changed"}, log::Level::kDebug);
  }
  state_.history().on_epoch(state_.clock());
  members_->on_epoch();
  each_service([&](DirectoryService& service) {
    if (&service != members_) service.on_epoch();
  });
}

uint32_t DirectoryServer::step(uint64_t now_ns) {
  const uint64_t began_ns = options_.work_clock_ns();
  stepped_ns_ = now_ns;
  if (state_.advance(now_ns)) begin_epoch();
  for (const NodeId node : std::exchange(hung_up_on_, {})) tell_disconnected(node);
  is_stepping_ = true;
  uint32_t work = go_on();
  is_stepping_ = false;
  work += state_.step(kSlice);
  send_held();
  rivals_->step();
  each_service([now_ns](DirectoryService& service) { service.step(now_ns); });
  send_held();  // the leader has ended some turns itself
  if (state_.decisions().has_changes()) state_.history().add_mark(state_.clock());
  if (state_.decisions().commit()) work++;
  if (now_ns >= trouble_ns_) announce_trouble();
  for (const PeerId id : with_news_) {
    Peer* peer = find(id);
    if (peer == nullptr) continue;
    peer->has_news = false;
    flush(*peer);
  }
  with_news_.clear();
  busy_ = work > 0;
  busy_ns_ += options_.work_clock_ns() - began_ns;
  return work;
}

void DirectoryServer::prepare_stop() { folders_->folders().settle_all(); }

uint64_t DirectoryServer::handed_on_ns() const { return replicas_->reconciler().handed_on_ns(); }

DirectoryFigures DirectoryServer::figures() const {
  const MemoryLimit* const limit = options_.memory_limit;
  const auto is_dead = [this](NodeId node) {
    return state_.node(node).status == NodeStatus::kDead;
  };
  const auto dead = std::ranges::count_if(state_.members().absent(), is_dead);
  return {.nodes_alive = state_.nodes_alive(),
          .nodes_dead = static_cast<uint32_t>(dead),
          .objects = state_.objects(),
          .memory_bytes = limit != nullptr ? limit->used_bytes() : state_.counts().bytes,
          .memory_limit_bytes = limit != nullptr ? limit->limit_bytes() : 0,
          .requests = requests_,
          .busy_ns = busy_ns_,
          .last_store_error = last_trouble_};
}

uint64_t DirectoryServer::next_step_ns() const {
  if (busy_ || !unfinished_.empty() || !with_news_.empty() || !hung_up_on_.empty())
    return stepped_ns_;
  uint64_t next_ns = stepped_ns_ + to_ns(options_.lease_ms) / 4;
  next_ns = std::min(next_ns, state_.decisions().next_deadline_ns());
  if (!held_lookups_.empty()) next_ns = std::min(next_ns, held_lookups_.front().until_ns);
  if (!with_held_.empty()) next_ns = std::min(next_ns, with_held_.front().second);
  for (const auto& service : services_) {
    if (service) next_ns = std::min(next_ns, service->next_deadline_ns());
  }
  return next_ns;
}

void DirectoryServer::on_peer_up(PeerId peer, bool) {
  Peer& added = peers_[peer];
  added.id = peer;
  added.news = wire::MessageWriter(&state_.clock());
  added.held = wire::MessageWriter(&state_.clock());
}

void DirectoryServer::on_message(PeerId id, std::span<const std::byte> message) {
  const auto bundled = wire::unbundle(message);
  if (bundled.empty()) receive(id, message);
  for (const auto each : bundled) receive(id, each);
}

void DirectoryServer::receive(PeerId id, std::span<const std::byte> message) {
  Peer* peer = find(id);
  if (peer == nullptr) return;
  const uint64_t began_ns = options_.work_clock_ns();
  const bool is_done = peer->inbox.empty() && handle(*peer, message);
  if (!is_done && !peer->hung_up) defer(*peer, message);
  busy_ns_ += options_.work_clock_ns() - began_ns;
}

void DirectoryServer::on_peer_down(PeerId id, const Error&) {
  state_.peer_gone(id);
  const auto peer = peers_.extract(id);
  if (!peer.empty() && peer.mapped().is_node()) hung_up_on_.push_back(peer.mapped().node);
}

// If the node has registered again, the services have heard of that.
void DirectoryServer::tell_disconnected(NodeId node) {
  const std::optional<PeerId> peer = state_.peer_of(node);
  if (peer && find(*peer) != nullptr) return;
  each_service([node](DirectoryService& service) { service.on_disconnected(node); });
}

// A node without a leader repeats it in its errors, and so does `objctl doctor`.
void DirectoryServer::announce_trouble() {
  constexpr uint64_t kPauseNs = 500'000'000;
  trouble_ns_ = stepped_ns_ + kPauseNs;
  const std::string trouble = state_.decisions().store().error().substr(0, kDecisionBytesMax);
  if (std::exchange(trouble_, trouble) == trouble) return;
  if (!trouble.empty()) last_trouble_ = trouble;
  for (auto& [id, peer] : peers_) tell_trouble(peer);
}

void DirectoryServer::tell_trouble(Peer& peer) {
  if (!peer.is_node()) return;
  reply(peer, wire::encode_store_trouble(topic_writer_, trouble_));
}

void DirectoryServer::on_change(PeerId subscriber, const LocationChange& change) {
  const Peer* const peer = find(subscriber);
  if (peer == nullptr || is_echo(change, peer->node)) return;
  add_news(subscriber, wire::Type::kChanges, change);
}

void DirectoryServer::on_free(PeerId holder, const FreeOrder& order) {
  if (const Peer* const peer = find(holder)) writes_->on_order(peer->node, order);
}

void DirectoryServer::on_promote(PeerId holder, const PromoteOrder& order) {
  add_news(holder, wire::Type::kPromoteOrders, order);
}

void DirectoryServer::on_hidden(PeerId holder, const LocationChange& change) {
  if (state_.is_leading()) add_news(holder, wire::Type::kChanges, change);
}

void DirectoryServer::on_expelled(PeerId id, const char* why) {
  if (Peer* const peer = find(id)) drop(*peer, {ErrorCode::kStale, 0, why});
}

void DirectoryServer::send(NodeId node, Topic topic, std::span<const std::byte> message) {
  const std::optional<PeerId> id = state_.peer_of(node);
  Peer* const peer = id ? find(*id) : nullptr;
  if (peer == nullptr) return;
  const StoreMark mark = state_.history().stored();
  if (std::exchange(peer->told_change, mark.change) < mark.change) {
    const ByteWriter stored = encode_message(membership::ToNode(membership::Stored{mark}));
    reply(*peer, wire::encode_topic(topic_writer_, {Topic::kMembers, stored.bytes()}));
  }
  reply(*peer, wire::encode_topic(topic_writer_, {topic, message}));
}

// Nothing for peers that we have hung up on.
DirectoryServer::Peer* DirectoryServer::find(PeerId id) {
  const auto found = peers_.find(id);
  return found == peers_.end() || found->second.hung_up ? nullptr : &found->second;
}

// The state hears of it when the transport says that the peer is down.
void DirectoryServer::drop(Peer& peer, const Error& why, log::Level level) {
  if (peer.hung_up) return;
  log::write(level, "directory_peer_dropped", {{"peer", peer.id}, {"why", why}});
  if (peer.is_node()) hung_up_on_.push_back(peer.node);
  peer.hung_up = true;
  peer.news.clear();
  transport_.hang_up(peer.id);
}

// Messages of one peer are handled in order, so those behind an unfinished one wait.
void DirectoryServer::defer(Peer& peer, std::span<const std::byte> message) {
  if (peer.inbox_bytes + message.size() > kInboxBytesMax) {
    return drop(peer, {ErrorCode::kLimit, 0, "too many messages without waiting for answers"});
  }
  if (peer.inbox.empty()) unfinished_.push_back(peer.id);
  peer.inbox.emplace_back(message.begin(), message.end());
  peer.inbox_bytes += message.size();
}

// One slice for each peer that has unfinished messages: those that waited for the step, or a part
// of a long report.
uint32_t DirectoryServer::go_on() {
  uint32_t handled = 0;
  for (size_t turn = unfinished_.size(); turn > 0; turn--) {
    const PeerId id = unfinished_.front();
    unfinished_.pop_front();
    Peer* peer = find(id);
    if (peer == nullptr) continue;
    handled++;
    for (size_t count = 0; count < kMessagesAtOnce && !peer->inbox.empty(); count++) {
      if (!handle(*peer, peer->inbox.front()) || peer->hung_up) break;
      peer->inbox_bytes -= peer->inbox.front().size();
      peer->inbox.pop_front();
    }
    if (!peer->inbox.empty()) unfinished_.push_back(id);
  }
  return handled;
}

bool DirectoryServer::handle(Peer& peer, std::span<const std::byte> bytes) {
  const auto message = wire::decode(bytes);
  if (!message) {
    drop(peer, message.error());
    return true;
  }
  state_.observe(wire::clock_of(bytes));
  // An idle node sends heartbeats, and renews its lease.
  const auto* const topic = std::get_if<wire::TopicMessage>(&*message);
  const bool is_idle = std::holds_alternative<wire::Heartbeat>(*message) ||
                       (topic != nullptr && topic->topic == Topic::kMembers);
  is_asked_ |= !is_idle && !std::holds_alternative<wire::Report>(*message);
  const bool is_done = std::visit([&](const auto& each) { return take(peer, each); }, *message);
  if (is_done && !is_idle && !std::holds_alternative<wire::NodeList>(*message)) requests_++;
  return is_done;
}

bool DirectoryServer::take(Peer& peer, const wire::Register& message) {
  const auto registration = state_.register_node(peer.id, message.info, message.is_first,
                                                 message.release, message.accepted);
  wire::Registered answer{.started = started_,
                          .applied_sequence = 0,
                          .lease_ms = options_.lease_ms,
                          .status = wire::RegisterStatus::kAccepted,
                          .inventory_needed = false,
                          .is_elected = state_.decisions().store().is_elected()};
  if (registration) {
    peer.node = message.info.node.node;
    answer.accepted = registration->accepted;
    answer.applied_sequence = registration->applied_sequence;
    answer.inventory_needed = registration->inventory_needed;
    if (check_store(message) && state_.is_leading() && (answer.is_elected || message.is_first)) {
      answer.epoch = *state_.decisions().epoch();
    }
    log::info("directory_node_up", {{"node", message.info.node.node},
                                    {"incarnation", message.info.node.incarnation},
                                    {"address", message.info.address},
                                    {"inventory", answer.inventory_needed}});
  } else {
    switch (registration.error().code) {
      case ErrorCode::kStale: answer.status = wire::RegisterStatus::kOldIncarnation; break;
      case ErrorCode::kLimit: answer.status = wire::RegisterStatus::kLimit; break;
      case ErrorCode::kExists: answer.status = wire::RegisterStatus::kTaken; break;
      default: answer.status = wire::RegisterStatus::kInvalid; break;
    }
  }
  reply(peer, wire::encode_registered(writer_, answer));
  if (!registration) {
    const Error& why = registration.error();
    if (peer.is_node()) drop(peer, why);  // it registers twice
    if (peer.hung_up) return true;
    log::write(level_of_refusal(message.info.node.node, why.code), "directory_peer_dropped",
               {{"peer", peer.id}, {"why", why}});
    // The node hangs up when it has read why. If we did, that could overtake the answer.
    peer.hung_up = true;
    return true;
  }
  if (!trouble_.empty()) tell_trouble(peer);
  each_service([&](DirectoryService& service) { service.on_connected(message.info.node); });
  return true;
}

// False: the store lacks decisions that the node has seen, and the epoch ends before the next step
// decides anything. Under a new identity, the nodes report those decisions again.
bool DirectoryServer::check_store(const wire::Register& message) {
  if (!state_.history().is_behind(message.seen)) return true;
  log::warn("decision_store_behind",
            {{"node", message.info.node.node},
             {"why", "this node has seen later decisions, as after a restore from a backup"},
             {"then", "the store takes a new identity"}});
  state_.decisions().change_identity();
  busy_ = true;
  return false;
}

// Who is refused tries again every two seconds, until somebody mends it.
log::Level DirectoryServer::level_of_refusal(NodeId node, ErrorCode why) {
  if (refused_.size() >= options_.nodes_max) refused_.clear();
  return refused_.emplace(node, why).second ? log::Level::kWarn : log::Level::kDebug;
}

bool DirectoryServer::take(Peer& peer, const wire::Heartbeat& message) {
  const auto done = state_.heartbeat(peer.id, message.load);
  if (!done) drop(peer, done.error());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::Report& message) {
  reports_.resize(message.reports.size());
  for (size_t i = peer.reports_done; i < reports_.size(); i++) reports_[i] = message.reports[i];
  const auto done =
      state_.report(peer.id, message.sequence, reports_, peer.reports_done, kSlice, peer.outcome);
  if (!done) {
    drop(peer, done.error());
    return true;
  }
  peer.reports_done = *done;
  if (*done < reports_.size()) return false;
  if (peer.outcome.refused > 0) members_->on_refused(peer.node);
  acknowledge(peer, message.sequence, peer.outcome);
  peer.reports_done = 0;
  peer.outcome = {};
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::InventoryBegin& message) {
  const auto done = state_.begin_inventory(peer.id, message.sequence);
  if (done)
    acknowledge(peer, message.sequence, {});
  else
    drop(peer, done.error());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::InventoryEnd& message) {
  const auto done = state_.end_inventory(peer.id, message.sequence);
  if (done)
    acknowledge(peer, message.sequence, {});
  else
    drop(peer, done.error());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::Lookup& message) {
  const auto ids = copy_ids(message.ids);
  OpenLookup lookup{peer.id, message.cookie, message.is_brief,
                    state_.holdings().turns().last_batch(),
                    held_lookups_.size() < kHeldLookupsMax ? stepped_ns_ + kHeldLookupNs : 0};
  if (answer_lookup(peer, lookup, ids)) return true;
  lookup.ids = ids_;
  held_lookups_.push_back(std::move(lookup));
  return true;
}

// The write of that turn may have returned before the lookup began. That of a later one has not,
// but it may have hidden the value which the name still has.
bool DirectoryServer::awaits_turn(const OpenLookup& lookup, const ObjectId& id,
                                  bool is_found) const {
  const Turns::Turn* const turn = state_.holdings().turns().find(id);
  if (turn == nullptr) return false;
  if (turn->batch <= lookup.turns) return turn->removes() || !is_found;
  return !is_found && (turn->node == kNoNode || !turn->before.copies.empty());
}

void DirectoryServer::send_held() {
  std::erase_if(held_lookups_, [this](const OpenLookup& lookup) {
    Peer* const peer = find(lookup.peer);
    if (peer == nullptr) return true;
    const bool is_awaiting = std::ranges::any_of(lookup.ids, [&](const ObjectId& id) {
      const Turns::Turn* const turn = state_.holdings().turns().find(id);
      return turn != nullptr && turn->batch <= lookup.turns;
    });
    return (!is_awaiting || stepped_ns_ >= lookup.until_ns) &&
           answer_lookup(*peer, lookup, lookup.ids);
  });
  for (; !with_held_.empty(); with_held_.pop_front()) {
    const auto [id, until_ns] = with_held_.front();
    Peer* const peer = find(id);
    if (peer == nullptr || peer->held_until_ns != until_ns) continue;
    if (stepped_ns_ < until_ns) break;
    send_bundle(*peer);
  }
}

// False: it must wait for a turn.
bool DirectoryServer::answer_lookup(Peer& peer, const OpenLookup& lookup,
                                    std::span<const ObjectId> ids) {
  state_.lookup(ids, answers_);
  for (size_t i = 0; i < ids.size() && state_.holdings().turns().size() > 0; i++) {
    if (!awaits_turn(lookup, ids[i], answers_[i].status == LookupStatus::kFound)) continue;
    if (stepped_ns_ < lookup.until_ns) return false;
    answers_[i] = {};
    answers_[i].status = LookupStatus::kRetry;
  }
  losses_->mark_losses(ids, answers_);
  if (lookup.is_brief) {
    reply(peer, wire::encode_records<Answer>(writer_, wire::Type::kBriefLocated, lookup.cookie,
                                             std::span(answers_).first(ids.size())));
    return true;
  }
  writer_.begin(wire::Type::kLocated, lookup.cookie);
  for (size_t i = 0; i < ids.size(); i++) {
    // Long names may not all fit. The node asks again for the rest.
    const size_t needed_bytes = wire::wire_bytes(answers_[i]) +
                                answers_[i].copies_shown * sizeof(wire::CopyRecord) +
                                (ids.size() - i - 1) * sizeof(wire::AnswerRecord);
    if (!writer_.fits(needed_bytes)) {
      answers_[i] = {};
      answers_[i].status = LookupStatus::kRetry;
    }
    writer_.add(answers_[i]);
  }
  reply(peer, writer_.finish());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::Subscribe& message) {
  const auto ids = copy_ids(message.ids);
  each_service([&](DirectoryService& service) { service.on_subscribed(peer.node, ids); });
  const auto done = state_.subscribe(peer.id, ids);
  if (done)
    confirm_subscriptions(peer, message.cookie);
  else
    drop(peer, done.error());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::Unsubscribe& message) {
  state_.unsubscribe(peer.id, copy_ids(message.ids));
  confirm_subscriptions(peer, message.cookie);
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::NodeQuery& message) {
  writer_.begin(wire::Type::kNodes, message.cookie);
  for (size_t i = 0; i < message.nodes.size(); i++) writer_.add(state_.node(message.nodes[i]));
  reply(peer, writer_.finish());
  return true;
}

bool DirectoryServer::take(Peer& peer, const wire::NodeList& message) {
  writer_.begin(wire::Type::kNodes, message.cookie);
  auto node = state_.next_node(message.after);
  for (uint32_t count = 0; node && count < wire::kNodesMax;
       node = state_.next_node(node->info.node.node)) {
    if (!is_listed(*node)) continue;
    writer_.add(*node);
    count++;
  }
  reply(peer, writer_.finish());
  return true;
}

// A node that has left, or is a former member, is no longer missed. Its entry stays for the nodes
// that ask whether it is dead. Only the leader knows the members.
bool DirectoryServer::is_listed(const NodeAnswer& node) const {
  return node.status != NodeStatus::kDead || !state_.is_leading() ||
         state_.members().is_member(node.info.node.node);
}

// A directory that was stopped must notice the end of its lease before it decides.
bool DirectoryServer::take(Peer& peer, const wire::TopicMessage& message) {
  if (needs_leader(message.topic) && peer.is_node()) {
    if (!is_stepping_) return false;
    if (!state_.is_leading()) return true;
    // What the leader grants now must outlast a whole loss timeout of the node's silence.
    state_.hear(peer.id);
  }
  const auto& service = services_.at(static_cast<size_t>(message.topic));
  if (!peer.is_node() || !service || !service->on_message(peer.node, message.body)) {
    drop(peer, {ErrorCode::kInvalid, 0, "a malformed message of a topic"});
  }
  return true;
}

template <class Other>
bool DirectoryServer::take(Peer& peer, const Other&) {
  drop(peer, {ErrorCode::kInvalid, 0, "a directory's message, sent to one"});
  return true;
}

void DirectoryServer::acknowledge(Peer& peer, uint64_t sequence, const ReportOutcome& outcome) {
  writer_.begin(wire::Type::kReported, sequence);
  writer_.add_body(wire::ReportedBody{outcome.refused, 0});
  if (!state_.holdings().turns().has_any_of(peer.node)) return reply(peer, writer_.finish());
  flush(peer);
  send_bundle(peer);
  wire::add_to_bundle(peer.held, writer_.finish());
  peer.held_until_ns = stepped_ns_ + kHeldAckNs;
  with_held_.emplace_back(peer.id, peer.held_until_ns);
}

// In one message with the last changes: a get waits for them, and a second one would be in its way
// at both ends.
void DirectoryServer::confirm_subscriptions(Peer& peer, uint64_t cookie) {
  if (peer.news.type() != wire::Type::kChanges) {
    return reply(peer, wire::encode_bare(writer_, wire::Type::kSubscribed, cookie));
  }
  peer.news.turn_into(wire::Type::kSubscribed, cookie);
  flush(peer);
}

// What the peer hears comes in the order in which it happened.
void DirectoryServer::reply(Peer& peer, std::span<const std::byte> message) {
  flush(peer);
  send(peer, message);
}

template <class News>
void DirectoryServer::add_news(PeerId id, wire::Type type, const News& news) {
  Peer* peer = find(id);
  if (peer == nullptr) return;
  if (peer->news.type() != type || !peer->news.fits(wire::wire_bytes(news))) {
    flush(*peer);
    if (peer->hung_up) return;
    peer->news.begin(type);
  }
  peer->news.add(news);
  if (!peer->has_news) with_news_.push_back(id);
  peer->has_news = true;
}

void DirectoryServer::flush(Peer& peer) {
  if (!peer.news.empty()) send(peer, peer.news.finish());
  peer.news.clear();
}

void DirectoryServer::send_bundle(Peer& peer) {
  if (std::exchange(peer.held_until_ns, 0) == 0) return;
  send(peer, peer.held.finish());
  peer.held.clear();
}

void DirectoryServer::send(Peer& peer, std::span<const std::byte> message) {
  if (peer.held_until_ns != 0) {
    const bool is_bundled = wire::add_to_bundle(peer.held, message);
    send_bundle(peer);
    if (is_bundled) return;
  }
  if (peer.hung_up) return;
  const auto sent = transport_.send(peer.id, message);
  if (sent) return;
  // kDisconnected: we shall hear of it from the transport.
  if (sent.error().code != ErrorCode::kDisconnected) drop(peer, sent.error());
}

std::span<const ObjectId> DirectoryServer::copy_ids(const wire::Records<ObjectId>& ids) {
  ids_.resize(ids.size());
  for (size_t i = 0; i < ids_.size(); i++) ids_[i] = ids[i];
  return ids_;
}

}  // namespace obj::directory
