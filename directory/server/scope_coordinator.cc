// SPDX-License-Identifier: Apache-2.0
#include "directory/server/scope_coordinator.hh"

#include <algorithm>
#include <variant>

#include "base/log.hh"

namespace obj::directory {
namespace {

// A member that runs finds a new leader within this time: a node redials every 2 s at least.
constexpr uint64_t kMembersConnectNs = 3'000'000'000;

// Whether a member that no fault has cut off may not have connected to this leader yet.
bool expects_member(const auto& nodes, const ScopeNodes& cluster, uint64_t awake_ns) {
  return awake_ns < kMembersConnectNs && cluster.is_rebuilding() &&
         std::ranges::any_of(nodes, [](const auto& each) { return each.second.incarnation == 0; });
}

bool would_change(const ScopeRequest& request, const ScopeRecord& record) {
  return request.grace_ms.value_or(record.grace_period_ms()) != record.grace_period_ms() ||
         request.is_lasting.value_or(record.is_lasting()) != record.is_lasting() ||
         request.quota_bytes.value_or(record.quota()) != record.quota();
}

}  // namespace

ScopeCoordinator::ScopeCoordinator(ScopeNodes& nodes, Decisions& decisions, VersionClock& clock,
                                   const Options& options)
    : cluster_(nodes),
      decisions_(decisions),
      clock_(clock),
      store_(decisions.epoch()->store),
      loss_timeout_ns_(options.loss_timeout_ns),
      gap_max_ns_(options.gap_max_ns),
      advanced_ns_(clock.now_ns()) {
  for (const NodeId id : options.members) nodes_[id].is_inherited = true;
  for (const StoredScope& stored : decisions_.load<StoredScope>(DecisionTable::kScopes)) {
    if (stored.end) ends_[{stored.end->id, stored.end->version}].end = *stored.end;
    if (!stored.record) continue;
    clock_.observe(stored.record->newest_version());
    scopes_[stored.record->id] = {.record = stored.record, .doubted = kEarlierEpochs};
    restart_grace(stored.record->id);
  }
  for (auto& [key, end] : ends_) {
    clock_.observe(key.second);
    // The last epoch may have stored an end without the erasure of its record.
    const auto scope = scopes_.find(key.first);
    if (scope != scopes_.end() && scope->second.record->is_ended_by(end.end)) {
      last_change_ = decisions_.erase(DecisionTable::kScopes, scope_record_key(key.first));
      scope->second.record.reset();
      forget_if_unused(key.first);
    }
    announce(end);
  }
}

void ScopeCoordinator::advance() {
  const uint64_t passed_ns = std::min(clock_.now_ns() - advanced_ns_, gap_max_ns_);
  advanced_ns_ = clock_.now_ns();
  awake_ns_ += passed_ns;
  if (cluster_.hears_majority()) majority_ns_ += passed_ns;
  // While the store fails, no new member can join and report its uses.
  if (decisions_.is_failing()) inherited_report_ns_ = awake_ns_;
}

void ScopeCoordinator::step() {
  advance();
  for (size_t done = 0; done < kScopesAtOnce; done++) {
    if (timers_.empty() || timers_.begin()->first > awake_ns_) break;
    review(timers_.begin()->second);
  }
  expire_ends();
  if (!waiting_.empty()) answer_waiting();
  if (awake_ns_ >= announce_at_ns_) announce_stored();
  if (!outbox_.empty() && awake_ns_ >= store_error_at_ns_) send_store_error();
  send_mail();
}

uint64_t ScopeCoordinator::next_deadline_ns() const {
  if (!with_mail_.empty()) return 0;
  uint64_t next_ns = kept_.empty() ? kForeverNs : awake_ns_ + kRecentNs;
  if (!outbox_.empty() && decisions_.is_stored(outbox_.front().change)) {
    if (announce_at_ns_ <= awake_ns_) return 0;
    next_ns = std::min(next_ns, announce_at_ns_);
  }
  if (!timers_.empty()) next_ns = std::min(next_ns, timers_.begin()->first);
  if (!recent_.empty()) next_ns = std::min(next_ns, recent_.front().first);
  return next_ns == kForeverNs ? next_ns : advanced_ns_ + (next_ns - std::min(next_ns, awake_ns_));
}

// ---- nodes come and go --------------------------------------------------------------------------

void ScopeCoordinator::on_connected(const NodeRef& node_ref) {
  advance();
  const NodeId id = node_ref.node;
  const bool is_stranger = !nodes_.contains(id);
  Node& node = nodes_[id];
  node.is_connected = true;
  // A former member may have a put that the list of an absent member still confirms.
  for (auto each = ends_.begin(); is_stranger && each != ends_.end(); ++each) {
    if (each->second.is_announced) owe(node, each->second);
  }
  node.is_new |= std::exchange(node.incarnation, node_ref.incarnation) != node_ref.incarnation;
  node.unconfirmed = node.used;
  node.mail = {};
  node.next_page = kNoScope;
  for (const auto& [until, key] : kept_) owe(node, ends_.at(key));
  send_owed(id);
  send_mail();
}

void ScopeCoordinator::on_disconnected(NodeId id, uint64_t excused_ns) {
  advance();
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || !found->second.is_connected) return;
  Node& node = found->second;
  node.is_connected = false;
  node.silent_since_ns = majority_ns_ + excused_ns;
  node.heard_until = announced_;
  for (const ScopeId scope : node.used) review_at(scope, awake_ns_);
  for (const ScopeId scope : std::exchange(node.blocked, {})) review_at(scope, awake_ns_);
}

void ScopeCoordinator::on_member_removed(NodeId id) {
  advance();
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || found->second.is_connected) return;
  Node& node = found->second;
  for (const ScopeId scope : std::set(node.used)) take(id, ScopeUse{.id = scope});
  for (const ScopeId scope : node.blocked) review_at(scope, awake_ns_);
  for (const EndKey& key : node.owed) pay(key);
  nodes_.erase(found);
}

void ScopeCoordinator::set_orphans(std::map<ScopeId, ScopeUse> uses) {
  orphans_ = std::move(uses);
  for (const auto& [id, use] : orphans_) clock_.observe(use.newest);
}

// ---- messages -----------------------------------------------------------------------------------

bool ScopeCoordinator::on_message(NodeId from, std::span<const std::byte> batch) {
  const auto messages = decode_batch<ScopeMessage>(batch);
  const auto node = nodes_.find(from);
  if (!messages || node == nodes_.end()) return false;
  advance();
  for (const ScopeMessage& message : *messages) {
    std::visit([&](const auto& each) { take(from, each); }, message);
  }
  return true;
}

void ScopeCoordinator::take(NodeId from, const ScopeHello& /*hello*/) {
  nodes_.at(from).next_page = kNoScope;
  send_owed(from);
  send_page(from);
}

// The store may be new, or the record from release 0.1.
void ScopeCoordinator::take(NodeId from, const ScopeRecord& record) {
  const Node& node = nodes_.at(from);
  clock_.observe(record.newest_version());
  for (auto end = ends_.lower_bound({record.id, 0});
       end != ends_.end() && end->first.first == record.id; ++end) {
    const bool is_on_its_way = !end->second.is_announced || node.owed.contains(end->first);
    if (is_on_its_way && record.is_ended_by(end->second.end)) return;
  }
  Scope& scope = scopes_[record.id];
  if (!scope.record || record.store != store_) {
    ScopeRecord adopted = scope.record.value_or(record);
    if (!scope.record) adopted.born = clock_.stamp();
    adopted.store = store_;
    adopted.is_adopted = true;
    adopted.take_newer_settings(record);
    scope.doubted = std::max(scope.doubted, kEarlierEpochs);
    if (adopted != scope.record) store(scope, adopted);
  }
  if (node.is_new) restart_grace(record.id);
}

// An end from release 0.1. Other nodes may still have the scope's record or objects.
void ScopeCoordinator::take(NodeId /*from*/, const ScopeEnd& end) {
  clock_.observe(end.version);
  ScopeEnd kept = end;
  kept.kept_until = std::max(end.kept_until, clock_.now() + kKeptNs);
  store(kept);
}

void ScopeCoordinator::take(NodeId from, const ScopeUse& use) {
  clock_.observe(use.newest);
  Node& node = nodes_.at(from);
  node.unconfirmed.erase(use.id);
  auto& uses = scopes_[use.id].uses;
  if (std::exchange(uses[from], use).is_held() && !use.is_held()) restart_grace(use.id);
  node.used.insert(use.id);
  if (!use.is_empty()) return;
  uses.erase(from);
  node.used.erase(use.id);
  forget_if_unused(use.id);
}

void ScopeCoordinator::take(NodeId from, const ScopeFlush& flush) {
  Node& node = nodes_.at(from);
  node.flushed = std::max(node.flushed, std::min(flush.number, announced_));
  node.is_new = false;
  if (std::exchange(node.is_inherited, false)) inherited_report_ns_ = awake_ns_;
  for (const ScopeId id : std::exchange(node.unconfirmed, {})) take(from, ScopeUse{.id = id});
  for (const ScopeId id : std::exchange(node.blocked, {})) review_at(id, awake_ns_);
  if (node.next_page) send_page(from);
}

void ScopeCoordinator::take(NodeId from, const ScopeEndAck& ack) {
  std::set<EndKey>& owed = nodes_.at(from).owed;
  auto key = owed.lower_bound({ack.id, 0});
  for (; key != owed.end() && *key <= EndKey(ack.id, ack.version); key = owed.erase(key)) pay(*key);
}

void ScopeCoordinator::take(NodeId from, const ScopeRequest& request) {
  switch (request.kind) {
    case ScopeRequest::Kind::kOpen: return open(from, request);
    case ScopeRequest::Kind::kEnd: return end_by_hand(from, request);
    case ScopeRequest::Kind::kList: return waiting_.push_back({from, {request.number}, true, 0});
  }
}

void ScopeCoordinator::take(NodeId from, const ScopeLife& question) {
  mail(from, ScopeLife{question.id, may_have_member(question.id)});
}

// The end of a scope needs a majority, since it frees objects. This answer needs only a loss.
bool ScopeCoordinator::may_have_member(ScopeId id) const {
  const auto found = scopes_.find(id);
  if (found == scopes_.end() || !found->second.record) {
    const auto end = ends_.lower_bound({id, 0});
    return (end == ends_.end() || end->first.first != id) && cluster_.is_rebuilding();
  }
  const Scope& scope = found->second;
  const auto may_use = [&](const auto& each) {
    const auto& [number, node] = each;
    return node.flushed < scope.doubted && may_know(node, scope.known_from()) &&
           !cluster_.is_lost(number);
  };
  const auto uses = [&](const auto& each) {
    return each.second.is_held() && !cluster_.is_lost(each.first);
  };
  return std::ranges::any_of(scope.uses, uses) ||
         (scope.record->is_adopted && awake_ns_ < loss_timeout_ns_) ||
         (scope.doubted != 0 && std::ranges::any_of(nodes_, may_use));
}

// The node has reported the open as a use before this request.
void ScopeCoordinator::open(NodeId from, const ScopeRequest& request) {
  const Version now = clock_.stamp();
  // The writer of the parts names that setting. Anybody else has found the scope by its manifest.
  if (request.name.starts_with(kFileScopePrefix) && !request.is_lasting &&
      find(request.id) == nullptr)
    return mail(from, ScopeAnswer{request.number, now, ScopeAnswer::kHasEnded});
  Scope& scope = scopes_[request.id];
  ScopeRecord record =
      scope.record.value_or(ScopeRecord{.id = request.id,
                                        .born = now,
                                        .store = store_,
                                        .default_grace_ms = request.default_grace_ms,
                                        .owner = request.access.user()});
  if (!request.access.may_change(record.owner) && would_change(request, record)) {
    return mail(from, ScopeAnswer{request.number, now, record.owner});
  }
  record.name = request.name;
  const auto set = [now](ScopeSetting& setting, std::optional<uint64_t> value) {
    if (value && (setting.version == 0 || setting.value != *value)) setting = {now, *value};
  };
  set(record.grace_ms, request.grace_ms);
  set(record.lasting, request.is_lasting);
  set(record.quota_bytes, request.quota_bytes);
  const bool is_change = scope.record && record != scope.record;
  if (record != scope.record) {
    store(scope, record);
  } else if (nodes_.at(from).next_page) {
    post(from, record);
  }
  const ScopeAnswer answer{request.number, now};
  if (is_change) {
    waiting_.push_back({from, answer, false, post_flush()});
  } else {
    post(from, answer);
  }
}

void ScopeCoordinator::end_by_hand(NodeId from, const ScopeRequest& request) {
  const Version now = clock_.stamp();
  if (request.as_of == 0) return mail(from, ScopeAnswer{request.number, now});
  clock_.observe(request.as_of);
  ScopeEnd end{.id = request.id, .version = std::min(request.as_of, clock_.now())};
  const auto scope = scopes_.find(request.id);
  if (scope != scopes_.end() && scope->second.record && scope->second.record->is_ended_by(end)) {
    const ScopeRecord& record = *scope->second.record;
    if (!request.access.may_change(record.owner))
      return mail(from, ScopeAnswer{request.number, now, record.owner});
    end = end_of(record);
  } else if (awake_ns_ < loss_timeout_ns_) {
    end.kept_until = now + kKeptNs;  // a node that a new store has not met may use the scope
  }
  store(end);
  const uint64_t flush = expects_member(nodes_, cluster_, awake_ns_) ? 0 : post_flush();
  waiting_.push_back({from, {request.number, now}, false, flush, request.id});
}

ScopeEnd ScopeCoordinator::end_of(const ScopeRecord& record) {
  ScopeEnd end{.id = record.id, .version = clock_.stamp()};
  if (record.is_adopted)
    end.kept_until = end.version + (record.is_lasting() ? kLastingKeptNs : kKeptNs);
  return end;
}

uint64_t ScopeCoordinator::set_lasting(ScopeId id, bool is_lasting) {
  const ScopeRecord* const known = find(id);
  if (known == nullptr || known->is_lasting() == is_lasting) return 0;
  advance();
  ScopeRecord record = *known;
  record.lasting = {clock_.stamp(), is_lasting ? 1U : 0U};
  store(scopes_.at(id), record);
  return last_change_;
}

void ScopeCoordinator::end(ScopeId id) {
  if (const ScopeRecord* const record = find(id)) store(end_of(*record));
}

// ---- decisions ----------------------------------------------------------------------------------

void ScopeCoordinator::store(Scope& scope, const ScopeRecord& record) {
  last_change_ = decisions_.put(DecisionTable::kScopes, scope_record_key(record.id),
                                StoredScope{.record = record});
  const uint64_t number = post(kNoNode, record);
  if (!scope.record) scope.first = number;
  // Nodes let sessions use a lasting scope without asking.
  if (scope.record && scope.record->is_lasting() && !record.is_lasting()) {
    scope.doubted = post_flush();
  }
  scope.record = record;
  restart_grace(record.id);
}

void ScopeCoordinator::store(const ScopeEnd& end) {
  const auto [entry, is_new] = ends_.try_emplace({end.id, end.version});
  if (!is_new && (!entry->second.is_announced || entry->second.debts > 0)) return;
  entry->second = {.end = end};
  last_change_ = decisions_.put(DecisionTable::kScopes, scope_end_key(end.id, end.version),
                                StoredScope{.end = end});
  Scope& scope = scopes_[end.id];
  if (scope.record && scope.record->is_ended_by(end)) {
    entry->second.known_from = scope.known_from();
    last_change_ = decisions_.erase(DecisionTable::kScopes, scope_record_key(end.id));
    scope.record.reset();
    scope.doubted = 0;
  }
  post(kNoNode, end);
  if (scope.record) {
    // An adopted record may have the settings of the life that has ended.
    ScopeRecord record = *scope.record;
    if (!record.overrules(end)) record.clear_settings_up_to(end.version);
    if (record != scope.record) store(scope, record);
    return;
  }
  std::erase_if(scope.uses, [&](const auto& use) {
    Node& node = nodes_.at(use.first);
    return !node.is_connected && node.used.erase(end.id) > 0;
  });
  forget_if_unused(end.id);
}

void ScopeCoordinator::forget_if_unused(ScopeId id) {
  const Scope& scope = scopes_.at(id);
  if (scope.record || !scope.uses.empty()) return;
  timers_.erase({scope.review_ns, id});
  scopes_.erase(id);
}

void ScopeCoordinator::owe(Node& node, End& end) {
  if (node.owed.emplace(end.end.id, end.end.version).second) end.debts++;
}

void ScopeCoordinator::pay(const EndKey& key) {
  if (--ends_.at(key).debts > 0) return;
  decisions_.erase(DecisionTable::kScopes, scope_end_key(key.first, key.second));
  recent_.emplace_back(awake_ns_ + kRecentNs, key);
}

void ScopeCoordinator::expire_ends() {
  // The clock jumps when a node with a fast one joins, and that node may need the end.
  const Version now = awake_ns_ >= kKeptNs ? clock_.now() : 0;
  for (; !kept_.empty() && kept_.begin()->first <= now; kept_.erase(kept_.begin())) {
    pay(kept_.begin()->second);
  }
  for (; !recent_.empty() && recent_.front().first <= awake_ns_; recent_.pop_front()) {
    const auto end = ends_.find(recent_.front().second);
    if (end != ends_.end() && end->second.is_announced && end->second.debts == 0) ends_.erase(end);
  }
}

bool ScopeCoordinator::has_freed(ScopeId id, Version put) const {
  const auto scope = scopes_.find(id);
  const bool is_live = scope != scopes_.end() && scope->second.record;
  for (auto each = ends_.lower_bound({id, 0}); each != ends_.end() && each->first.first == id;
       ++each) {
    const ScopeEnd& end = each->second.end;
    if (!each->second.is_announced || (is_live && scope->second.record->overrules(end))) continue;
    // Users put objects until they hear of the end. A kept end may have a next life unreported.
    if (put <= end.version || (!is_live && end.kept_until == 0)) return true;
  }
  return false;
}

// ---- the automatic end --------------------------------------------------------------------------

void ScopeCoordinator::restart_grace(ScopeId id) {
  scopes_.at(id).idle_since_ns = awake_ns_;
  review_at(id, awake_ns_);
}

void ScopeCoordinator::review_at(ScopeId id, uint64_t at_ns) {
  const auto scope = scopes_.find(id);
  if (scope == scopes_.end()) return;
  timers_.erase({std::exchange(scope->second.review_ns, at_ns), id});
  if (at_ns != kForeverNs) timers_.emplace(at_ns, id);
}

void ScopeCoordinator::review(ScopeId id) {
  const Scope& scope = scopes_.at(id);
  if (!scope.record || scope.record->is_lasting()) return review_at(id, kForeverNs);
  const ScopeRecord& record = *scope.record;
  if (const uint64_t wait_ns = wait_for_users(id, scope); wait_ns > 0) {
    return review_at(id, wait_ns == kForeverNs ? wait_ns : awake_ns_ + std::max(wait_ns, kPollNs));
  }
  // An inherited member may have had users until it reported. Nodes that a new store has not met
  // get the loss timeout.
  const uint64_t idle_since_ns =
      std::max({scope.idle_since_ns, scope.doubted != 0 ? inherited_report_ns_ : 0,
                record.is_adopted ? loss_timeout_ns_ : 0});
  const uint64_t due_ns = idle_since_ns + record.grace_period_ms() * 1'000'000;
  if (awake_ns_ < due_ns) return review_at(id, due_ns);
  log::info("scope_ended", {{"scope", record.name}, {"grace_ms", record.grace_period_ms()}});
  review_at(id, kForeverNs);
  store(ScopeEnd{.id = id, .version = clock_.stamp(), .lasting_seen = record.lasting.version});
}

// How long at least a node may still use the scope. kForeverNs: until a connected node speaks.
uint64_t ScopeCoordinator::wait_for_users(ScopeId id, const Scope& scope) {
  const uint64_t grace_ns = scope.record->grace_period_ms() * 1'000'000;
  for (const auto& [node, use] : scope.uses) {
    const uint64_t wait_ns = use.is_held() ? until_lapse_ns(nodes_.at(node), grace_ns) : 0;
    if (wait_ns > 0) return wait_ns;
  }
  if (scope.doubted == 0) return 0;
  for (auto& [node_id, node] : nodes_) {
    if (node.flushed >= scope.doubted || !may_know(node, scope.known_from())) continue;
    const uint64_t wait_ns = until_lapse_ns(node, grace_ns);
    if (wait_ns == 0) continue;
    node.blocked.insert(id);
    return wait_ns;
  }
  return 0;
}

uint64_t ScopeCoordinator::until_lapse_ns(const Node& node, uint64_t grace_ns) const {
  if (node.is_connected) return kForeverNs;
  const uint64_t lapse_ns = node.silent_since_ns + loss_timeout_ns_ + grace_ns;
  return lapse_ns - std::min(lapse_ns, majority_ns_);
}

// ---- announcements ------------------------------------------------------------------------------

// Returns the number of the announcement.
uint64_t ScopeCoordinator::post(NodeId to, ScopeMessage message) {
  outbox_.push_back({last_change_, to, std::move(message)});
  return announced_ + outbox_.size();
}

uint64_t ScopeCoordinator::post_flush() {
  return post(kNoNode, ScopeFlush{announced_ + outbox_.size() + 1});
}

// What goes to all nodes is followed by a pause of ten times its cost, in which more collects.
void ScopeCoordinator::announce_stored() {
  constexpr size_t kFreeNodes = 8;
  constexpr uint64_t kCostNsEachNode = 20'000;  // a message over TCP, and its answer
  bool is_for_all = false;
  for (; !outbox_.empty() && decisions_.is_stored(outbox_.front().change); outbox_.pop_front()) {
    is_for_all = is_for_all || outbox_.front().to == kNoNode;
    announced_++;
    announce(outbox_.front());
  }
  const size_t connected = with_mail_.size();
  if (!is_for_all || connected <= kFreeNodes) return;
  announce_at_ns_ = awake_ns_ + (10 * kCostNsEachNode * (connected - kFreeNodes));
}

void ScopeCoordinator::announce(const Announcement& announcement) {
  if (const auto* const end = std::get_if<ScopeEnd>(&announcement.message)) {
    return announce(ends_.at({end->id, end->version}));
  }
  if (announcement.to != kNoNode) return mail(announcement.to, announcement.message);
  for (const auto& [id, node] : nodes_) mail(id, announcement.message);
}

// A member that has been absent for the scope's whole life has none of its objects.
void ScopeCoordinator::announce(End& end) {
  const EndKey key{end.end.id, end.end.version};
  end.is_announced = true;
  end.debts = 1;
  for (auto& [id, node] : nodes_) {
    if (may_know(node, end.known_from)) owe(node, end);
    mail(id, end.end);
  }
  if (end.end.kept_until != 0) {
    kept_.emplace(end.end.kept_until, key);
  } else {
    pay(key);
  }
}

void ScopeCoordinator::send_store_error() {
  const ScopeStoreError error{decisions_.store().error().substr(0, kDecisionBytesMax)};
  if (error.text.empty()) return;
  store_error_at_ns_ = awake_ns_ + kSecondNs;
  for (const auto& [id, node] : nodes_) mail(id, error);
}

// Until it has the record of a next life, the node frees every copy that arrives.
void ScopeCoordinator::send_owed(NodeId id) {
  const std::set<EndKey>& owed = nodes_.at(id).owed;
  for (const EndKey& key : owed) mail(id, ends_.at(key).end);
  for (const EndKey& key : owed) {
    const auto scope = scopes_.find(key.first);
    if (scope != scopes_.end()) send_record(id, scope->second);
  }
}

// A life that is not announced yet follows when it is stored.
void ScopeCoordinator::send_record(NodeId to, const Scope& scope) {
  if (scope.record && scope.first <= announced_) mail(to, *scope.record);
}

// The node's answer to the flush asks for the next page.
void ScopeCoordinator::send_page(NodeId id) {
  std::optional<ScopeId>& cursor = nodes_.at(id).next_page;
  auto scope = scopes_.upper_bound(*cursor);
  for (size_t done = 0; done < kScopesAtOnce && scope != scopes_.end(); done++, ++scope) {
    cursor = scope->first;
    send_record(id, scope->second);
  }
  if (scope == scopes_.end()) cursor.reset();
  mail(id, ScopeFlush{announced_});
}

void ScopeCoordinator::answer_waiting() {
  uint64_t flushed = announced_;
  for (const auto& [id, node] : nodes_) {
    if (node.is_connected) flushed = std::min(flushed, node.flushed);
  }
  for (WaitingAnswer& waiting : waiting_) {
    if (waiting.flush != 0) continue;
    const bool is_early =
        waiting.is_list ? cluster_.is_rebuilding() : expects_member(nodes_, cluster_, awake_ns_);
    if (!is_early) waiting.flush = post_flush();
  }
  std::erase_if(waiting_, [&](const WaitingAnswer& waiting) {
    const auto node = nodes_.find(waiting.to);
    if (node == nodes_.end() || !node->second.is_connected) return true;
    if (waiting.flush == 0 || waiting.flush > flushed || node->second.next_page) return false;
    if (waiting.ended != kNoScope && cluster_.has_silent_holder(waiting.ended)) return false;
    if (waiting.is_list) send_totals(waiting.to);
    mail(waiting.to, waiting.answer);
    return true;
  });
}

void ScopeCoordinator::send_totals(NodeId to) {
  std::map<ScopeId, ScopeUse> totals = orphans_;
  for (const auto& [id, scope] : scopes_) {
    for (const auto& [node, use] : scope.uses) {
      if (until_lapse_ns(nodes_.at(node), 0) == 0) continue;
      ScopeUse& sum = totals[id];
      sum.id = id;
      sum.members += use.members;
      sum.holds += use.holds;
      sum.copies += use.copies;
      sum.objects += use.objects;
      sum.bytes += use.bytes;
    }
  }
  for (const auto& [id, sum] : totals) mail(to, sum);
}

void ScopeCoordinator::mail(NodeId to, const ScopeMessage& message) {
  const auto node = nodes_.find(to);
  if (node == nodes_.end() || !node->second.is_connected) return;
  if (node->second.mail.empty()) with_mail_.push_back(to);
  node->second.mail.add(message);
}

void ScopeCoordinator::send_mail() {
  for (const NodeId id : std::exchange(with_mail_, {})) {
    const auto node = nodes_.find(id);
    if (node == nodes_.end()) continue;
    for (const ByteWriter& batch : node->second.mail.take()) cluster_.send_to(id, batch.bytes());
  }
}

}  // namespace obj::directory
