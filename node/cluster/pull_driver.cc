// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/pull_driver.hh"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/check.hh"
#include "base/log.hh"
#include "node/cluster/locations.hh"
#include "store/object_extent.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

ReadCookie cookie_of(ReadTicket ticket) { return uint64_t{ticket.pull} << 32 | ticket.part; }
ReadTicket ticket_of(ReadCookie cookie) {
  return {static_cast<PullKey>(cookie >> 32), static_cast<uint32_t>(cookie)};
}

RemoteCopy copy_of(const ObjectId& id, const Source& source) {
  return {source.node, id, source.slot, source.generation, source.offset};
}

}  // namespace

PullDriver::PullDriver(const PullParts& parts, const PullOptions& options, SourceNode self,
                       uint64_t seed, const ClusterListeners& listeners)
    : store_(parts.store),
      admission_(parts.admission),
      pins_(parts.pins),
      arena_(parts.arena),
      directory_(parts.directory),
      restore_(parts.restore),
      reaches_(parts.reaches),
      ask_restore_(parts.ask_restore),
      self_(self),
      listeners_(listeners),
      manager_(options, seed),
      watched_(16, SeededIdHash{seed}),
      pinned_(16, SeededIdHash{seed}) {
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  manager_.on_budget(capacity_bytes, capacity_bytes);
}

Result<BundleId> PullDriver::request(PullClass pull_class, std::span<const ObjectId> ids,
                                     uint64_t now_ns) {
  if (is_stopped_) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "this node is ending"});
  }
  is_unsettled_ = true;
  return manager_.request(pull_class, ids, now_ns);
}

void PullDriver::cancel(BundleId bundle) {
  is_unsettled_ = true;
  manager_.cancel(bundle);
}

// ---- what happened ------------------------------------------------------------------------------

void PullDriver::on_locations(const ObjectId& id, const directory::Located& located,
                              uint64_t now_ns) {
  const auto watched = watched_.find(id);
  if (watched == watched_.end()) return;
  ObjectRecord record = record_of(located, self_, reaches_);
  if (!record.sources.empty() || record.spilled_at) {
    watched.value().timeline.on_located(!record.sources.empty(), now_ns);
  }
  SourceNode& last_holder = watched.value().last_holder;
  if (!record.sources.empty()) {
    last_holder = record.sources.front().node;
  } else if (record.restores_here) {
    last_holder = {};  // nobody else is needed
  } else if (record.spilled_at) {
    last_holder = *record.spilled_at;
  } else if (const SourceNode holder = std::exchange(last_holder, {}); holder.node != 0) {
    suspects_.add(holder, now_ns);  // withdrawn, or its holder died: that is a difference
  }
  manager_.on_located(id, std::move(record), now_ns);
  is_unsettled_ = true;
}

void PullDriver::on_sealed(const Placement& placement, uint64_t now_ns) {
  const auto watched = watched_.find(placement.id);
  if (watched == watched_.end()) return;
  now_ns_ = now_ns;
  tell_local(watched.value(), placement);
}

void PullDriver::on_gone(const Placement& placement, uint64_t now_ns) {
  const auto watched = watched_.find(placement.id);
  if (watched == watched_.end()) return;
  forget_local(watched.value());
  watched.value().timeline = PullTimeline(now_ns);
  unpin(placement.id);
  manager_.on_local_gone(placement.id, now_ns);
  is_unsettled_ = true;
  // Evicted to storage before the manager could pin it.
  if (manager_.is_wanted(placement.id)) restore_(placement.id);
}

// It is sealed here; who else holds it is found out when views are looked at.
void PullDriver::tell_local(Watched& watched, const Placement& placement) {
  forget_local(watched);
  watched.local = static_cast<uint32_t>(local_.size());
  local_.push_back({placement.id, placement.ref, extent_bytes(placement)});
  manager_.on_local(placement.id, extent_bytes(placement), LocalHold::kPulls, now_ns_);
  is_unsettled_ = true;
}

// The last one moves into its place.
void PullDriver::forget_local(Watched& watched) {
  if (!watched.local) return;
  local_[*watched.local] = local_.back();
  watched_.at(local_.back().id).local = watched.local;
  local_.pop_back();
  watched.local.reset();
}

void PullDriver::on_read_done(ReadCookie cookie, const Result<ReadProof>& result) {
  completions_.push_back({cookie, result});
}

void PullDriver::on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) {
  completions_.push_back({cookie, Result<ReadProof>(proof), via});
}

void PullDriver::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  completions_.push_back({cookie, result});
}

void PullDriver::note_end(const Posted& posted, const Error* error, ReadVia via) {
  if (error == nullptr) {
    pulled_bytes_ += posted.size_bytes;
    if (posted.size_bytes > 0) received_bytes_.add(via, posted.node.node, posted.size_bytes);
    suspects_.remove(posted.node);
  } else if (error->code == ErrorCode::kDisconnected) {
    suspects_.add(posted.node, now_ns_);
  }
}

void PullDriver::ask_about(SourceNode node) {
  const auto asked = directory_.find_node(node.node, node.node, now_ns_ + kNodeAnswerNs);
  if (!asked) log::debug("node_question", {{"node", node.node}, {"", asked.error()}});
}

void PullDriver::on_admission(const CreateOutcome& outcome, uint64_t now_ns) {
  const auto pull = static_cast<PullKey>(outcome.ticket.tag);
  const auto asked = extract(asked_, pull);
  OBJ_CHECK(asked.has_value());
  is_unsettled_ = true;
  if (!outcome.result) return manager_.on_refused(pull, outcome.result.error(), now_ns);
  reserved_bytes_ += extent_bytes(*outcome.result);
  reserved_.emplace(pull, Reserved{outcome.result->id, *asked, *outcome.result});
  manager_.on_granted(pull, outcome.result->offset, now_ns);
}

// ---- decisions and what follows -----------------------------------------------------------------

void PullDriver::settle(uint64_t now_ns) {
  now_ns_ = now_ns;
  do {
    is_unsettled_ = false;
    tell_completions();
    for (const SourceNode node : suspects_.due(now_ns)) ask_about(node);
    stop_trusting(now_ns);
    tell_budget();
    manager_.advance(now_ns, actions_);
    for (const PullAction& action : actions_) carry_out(action);
    if (std::exchange(has_pulled_, false)) listeners_.pulls.on_pulled_batch();
    is_unsettled_ = is_unsettled_ || !actions_.empty() || !completions_.empty();
    actions_.clear();
  } while (is_unsettled_);
}

uint64_t PullDriver::next_step_ns() {
  if (is_unsettled_ || !completions_.empty()) return 0;
  // A view that goes makes room, as does a prefetched object that was read, and nobody tells.
  const bool looks_at_views = views_matter() && (viewed_bytes_ > 0 || store_.unread_bytes() > 0);
  return std::min({manager_.next_deadline_ns(), suspects_.next_ns(),
                   trusted_.empty() ? kForeverNs : trusted_.front().until_ns,
                   looks_at_views ? next_look_ns() : kForeverNs});
}

void PullDriver::tell_completions() {
  for (const Completion& done : completions_) {
    // The transport promises one completion for each post: another one would be a bug of ours.
    const auto posted = extract(posted_, done.cookie);
    OBJ_CHECK(posted.has_value());
    const ReadTicket ticket = ticket_of(done.cookie);
    const auto tell = [&](const auto& result) {
      note_end(*posted, result ? nullptr : &result.error(), done.via);
      if constexpr (std::is_same_v<decltype(result), const Result<ReadProof>&>) {
        manager_.on_read_done(ticket, result, now_ns_);
      } else {
        manager_.on_check_done(ticket, result, now_ns_);
      }
    };
    std::visit(tell, done.result);
  }
  completions_.clear();
}

void PullDriver::carry_out(const PullAction& action) {
  std::visit([this](const auto& each) { handle(each); }, action);
}

// What pulls may hold: the arena less what others hold.
void PullDriver::tell_budget() {
  if (watched_.empty()) return;
  if (views_matter() && now_ns_ >= next_look_ns()) look_at_views();
  const Ledger& ledger = store_.ledger();
  const uint64_t others_bytes = ledger.unsealed.bytes - reserved_bytes_ +
                                ledger.owner_pinned.bytes + ledger.withdrawn.bytes + viewed_bytes_;
  const uint64_t capacity_bytes = ledger.capacity_bytes;
  manager_.on_budget(capacity_bytes - std::min(others_bytes, capacity_bytes), capacity_bytes);
  manager_.on_unread(store_.unread_bytes(), store_.room_for_copies() + reserved_bytes_);
}

// Without having used it, as find_sealed() would.
std::optional<Placement> PullDriver::find_here(const ObjectId& id) const {
  const auto sight = store_.look_up(id);
  return sight && sight->sealed ? std::optional(sight->placement) : std::nullopt;
}

// They decide which bundle may start, and which has to make way. While all run, and all find
// memory, there is nothing to decide.
bool PullDriver::views_matter() const {
  return !watched_.empty() && (!manager_.are_all_bundles_active() || admission_.waiting() > 0);
}

// What clients view shows only when all their pin cells are read: now and then.
void PullDriver::look_at_views() {
  viewed_at_ns_ = now_ns_;
  viewed_bytes_ = 0;
  std::vector<uint32_t> viewed;  // slots, ascending
  for (const Placement& placement : store_.viewed()) {
    viewed_bytes_ += extent_bytes(placement);
    viewed.push_back(placement.ref.slot);
  }
  const auto is_owner_pinned = [this](ObjectRef ref) {
    const auto sight = store_.look(ref);
    return sight && sight->owner_pinned;
  };
  for (Local& local : local_) {
    const ObjectRef ref = local.ref;
    const bool others_too = std::ranges::binary_search(viewed, ref.slot) || is_owner_pinned(ref);
    const LocalHold hold = others_too ? LocalHold::kOthersToo : LocalHold::kPulls;
    if (std::exchange(local.hold, hold) == hold) continue;
    manager_.on_local(local.id, local.extent_bytes, hold, now_ns_);
  }
}

// ---- directory ----------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Subscribe& action) {
  Watched& watched = watched_[action.id];
  watched.timeline = PullTimeline(now_ns_);
  if (const auto placement = find_here(action.id)) {
    tell_local(watched, *placement);
  } else {
    restore_(action.id);  // whatever the directory knows of it
  }
  const auto* const located = directory_.known(action.id);
  if (located == nullptr) return directory_.subscribe(action.id);
  trusted_.push_back({action.id, now_ns_ + kTrustNs});
  on_locations(action.id, *located, now_ns_);
}

void PullDriver::stop_trusting(uint64_t now_ns) {
  for (; !trusted_.empty() && trusted_.front().until_ns <= now_ns; trusted_.pop_front()) {
    const ObjectId& id = trusted_.front().id;
    if (watched_.contains(id)) directory_.subscribe(id);
  }
}

void PullDriver::handle(const pull_action::Unsubscribe& action) {
  forget_local(watched_[action.id]);
  watched_.erase(action.id);
  directory_.unsubscribe(action.id);
}

void PullDriver::handle(const pull_action::ReportStale& action) {
  directory_.invalidate(action.id, action.source.node);
  if (watched_.contains(action.id)) directory_.subscribe(action.id);
}

void PullDriver::handle(const pull_action::AskRestore& action) {
  ask_restore_(action.id, action.node);
}

// ---- memory -------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Pin& action) {
  const auto placement = find_here(action.id);
  if (!placement) return manager_.on_local_gone(action.id, now_ns_);
  pins_.add(placement->ref);
  if (action.is_ahead) listeners_.prefetches.on_prefetched(placement->ref);
  const bool is_new = pinned_.emplace(action.id, placement->ref).second;
  OBJ_CHECK(is_new);
}

void PullDriver::handle(const pull_action::Unpin& action) { unpin(action.id); }

// No effect if it was gone before it could be pinned, or since.
void PullDriver::unpin(const ObjectId& id) {
  const auto pinned = extract(pinned_, id);
  if (!pinned) return;
  pins_.remove(*pinned);
  admission_.wake();
}

void PullDriver::handle(const pull_action::Reserve& action) {
  const CreateSpec spec{.id = action.id,
                        .data_bytes = action.shape.data_bytes,
                        .metadata_bytes = action.shape.metadata_bytes,
                        .creator = kPullSession,
                        .role = CopyRole::kSecondary,
                        .origin = action.shape.origin};
  asked_.emplace(action.pull, action.shape);
  const auto outcome = admission_.submit(spec, {this, action.pull}, now_ns_, kForeverNs);
  if (outcome) {
    on_admission(*outcome, now_ns_);
  } else {
    admission_.wake();  // it is in the queue now: whoever serves that must know
  }
}

void PullDriver::handle(const pull_action::Seal& action) {
  const auto reserved = extract(reserved_, action.pull);
  OBJ_CHECK(reserved.has_value());
  const Reserved& copy = *reserved;
  reserved_bytes_ -= extent_bytes(copy.placement);
  if (!store_.look(copy.placement.ref)) {
    // Deleted while it was pulled.
    give_up(copy);
    return manager_.on_seal_failed(action.id, now_ns_);
  }
  const auto sealed = store_.seal(copy.placement.ref, kPullSession);
  OBJ_CHECK(sealed.has_value());
  if (action.is_ahead) listeners_.prefetches.on_prefetched(sealed->ref);
  // Whoever wanted it has gone meanwhile, and with him the word on what is sealed here.
  if (const auto watched = watched_.find(action.id); watched == watched_.end()) {
    manager_.on_local(action.id, extent_bytes(*sealed), LocalHold::kPulls, now_ns_);
  } else if (!action.is_ahead) {
    watched->second.timeline.record(copy.first_read_ns.value_or(now_ns_), now_ns_, latency_);
  }
  listeners_.pulls.on_pulled(*sealed);
  has_pulled_ = true;
}

void PullDriver::handle(const pull_action::Release& action) {
  if (admission_.cancel({this, action.pull})) {
    asked_.erase(action.pull);
    return;
  }
  const auto reserved = extract(reserved_, action.pull);
  if (!reserved) return;  // refused in this very turn
  const Reserved& copy = *reserved;
  const ObjectRef ref = copy.placement.ref;
  reserved_bytes_ -= extent_bytes(copy.placement);
  // One that was deleted was withdrawn then. By now another copy may have its id.
  if (copy.is_shown && store_.look(ref)) directory_.withdraw(copy.id, ref.slot, ref.generation);
  give_up(copy);
}

// While it is on its way to other nodes its memory is not ours to give back.
void PullDriver::give_up(const Reserved& reserved) {
  const ObjectRef ref = reserved.placement.ref;
  if (pins_.holds(ref)) {
    lingering_.emplace(make_pin(ref.slot, ref.generation), reserved);
  } else {
    give_back(reserved);
  }
}

void PullDriver::on_unheld(ObjectRef ref) {
  const auto lingering = lingering_.extract(make_pin(ref.slot, ref.generation));
  if (!lingering.empty()) give_back(lingering.mapped());
  admission_.wake();
}

void PullDriver::give_back(const Reserved& reserved) {
  const auto aborted = store_.abort(reserved.placement.ref, kPullSession);
  // It may have been deleted meanwhile, which gives the memory back just the same.
  if (!aborted) log::debug("pull_abort", {{"id", to_hex(reserved.id)}, {"", aborted.error()}});
  admission_.wake();
}

void PullDriver::handle(const pull_action::ShowReady& action) {
  Reserved& copy = reserved_.at(action.pull);
  const auto shown = store_.show_ready(copy.placement.ref, kPullSession, action.ready_bytes);
  if (!shown || std::exchange(copy.is_shown, true)) return;
  directory_.report(copy.id, {copy.shape.data_bytes, copy.shape.metadata_bytes, copy.shape.origin},
                    obj::copy_of(copy.placement, directory::CopyState::kPartial));
}

// ---- reads --------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::PostRead& action) {
  Reserved& copy = reserved_.at(action.ticket.pull);
  if (!copy.first_read_ns) copy.first_read_ns = now_ns_;
  const ObjectShape& shape = copy.shape;
  const bool is_part = action.size_bytes < transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  post(action.source.node, ReadOrder{.cookie = cookie_of(action.ticket),
                                     .copy = copy_of(action.id, action.source),
                                     .object_offset = action.object_offset,
                                     .size_bytes = action.size_bytes,
                                     .destination = arena_.data() + action.destination_offset,
                                     .is_part = is_part});
}

void PullDriver::handle(const pull_action::PostCheck& action) {
  post(action.source.node,
       CheckOrder{.cookie = cookie_of(action.ticket), .copy = copy_of(action.id, action.source)});
}

void PullDriver::post(SourceNode node, const ReadPost& post) {
  const auto* const read = std::get_if<ReadOrder>(&post);
  posted_.emplace(obj::cookie_of(post), Posted{node, read != nullptr ? read->size_bytes : 0});
  switch (nodes_.known(node)) {
    case NodeBook::Known::kKnown: return send(post);
    case NodeBook::Known::kAsked: return nodes_.wait(node, post);
    case NodeBook::Known::kUnknown: break;
  }
  nodes_.asked(node);
  nodes_.wait(node, post);
  const auto asked = directory_.find_node(node.node, node.node, now_ns_ + kNodeAnswerNs);
  if (!asked) fail(nodes_.forget(node), asked.error());
}

void PullDriver::send(const ReadPost& post) {
  if (const auto* const read = std::get_if<ReadOrder>(&post)) {
    reads_->post_read(*read);
  } else {
    reads_->post_check(std::get<CheckOrder>(post));
  }
}

void PullDriver::fail(const std::vector<ReadPost>& posts, const Error& why) {
  for (const ReadPost& post : posts) {
    const ReadCookie cookie = obj::cookie_of(post);
    if (std::holds_alternative<ReadOrder>(post)) {
      on_read_done(cookie, std::unexpected(why));
    } else {
      on_check_done(cookie, std::unexpected(why));
    }
  }
}

void PullDriver::on_node(directory::RequestTag tag, const Result<directory::NodeAnswer>& answer,
                         uint64_t now_ns) {
  using directory::NodeStatus;
  const auto number = static_cast<uint32_t>(tag);
  // A directory that was started again does not know yet who lives.
  const bool is_known = answer && answer->status != NodeStatus::kUnknown;
  const auto is_over = [&](SourceNode node) {
    return is_known && (answer->status == NodeStatus::kDead ||
                        answer->info.node.incarnation != node.incarnation);
  };
  for (const SourceNode node : suspects_.lives_of(number)) {
    if (!is_over(node)) continue;
    suspects_.remove(node);
    forget_dead(node, now_ns);
  }
  for (const SourceNode node : nodes_.asked_of(number)) {
    if (is_over(node)) {
      forget_dead(node, now_ns);
    } else if (is_known) {
      reads_->connect(node, answer->info.address);
      for (const ReadPost& post : nodes_.found(node)) send(post);
    } else {
      // That says nothing of the node, which may live: the pull goes on trying.
      const char* const why = answer ? "the directory does not know the node yet"
                                     : "the directory does not tell the node's address";
      fail(nodes_.forget(node), {ErrorCode::kTimeout, 0, why});
    }
  }
  is_unsettled_ = true;
}

// That life of the node is over, as far as the directory knows.
void PullDriver::forget_dead(SourceNode node, uint64_t now_ns) {
  fail(nodes_.forget(node), Error{ErrorCode::kDisconnected, 0, "the node is dead"});
  reads_->forget(node);
  manager_.on_node_down(node, now_ns);
}

// One that a read is asking the directory about is connected to when the answer comes.
void PullDriver::connect(SourceNode node, const std::string& address) {
  if (nodes_.known(node) != NodeBook::Known::kUnknown) return;
  reads_->connect(node, address);
  nodes_.found(node);
}

void PullDriver::disconnect(SourceNode node) {
  if (nodes_.known(node) != NodeBook::Known::kKnown) return;
  nodes_.forget(node);
  reads_->forget(node);
}

void PullDriver::handle(const pull_action::HurryPart& action) {
  const ReadCookie cookie = cookie_of(action.ticket);
  const auto posted = posted_.find(cookie);
  if (posted == posted_.end()) return;
  if (auto waiting = nodes_.take(posted->second.node, cookie)) {
    fail({*waiting}, Error{ErrorCode::kCancelled, 0, "hurried before it was posted"});
  } else {
    reads_->hurry(cookie);
  }
}

// ---- ends ---------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::BundleDone& action) {
  listeners_.pulls.on_bundle_done(action.bundle, now_ns_);
}

void PullDriver::handle(const pull_action::BundleFailed& action) {
  log::warn("pull_failed",
            {{"why", to_text(action.failures.front())}, {"others", action.failures.size() - 1}});
  listeners_.pulls.on_bundle_failed(action.bundle, action.failures, now_ns_);
}

void PullDriver::handle(const pull_action::BundleParted& action) {
  listeners_.pulls.on_bundle_split(action.bundle, action.part, action.ids);
}

void PullDriver::stop(uint64_t now_ns) {
  now_ns_ = now_ns;
  is_stopped_ = true;
  manager_.cancel_all();
  is_unsettled_ = true;
  for (const auto& [cookie, posted] : decltype(posted_)(posted_)) {
    handle(pull_action::HurryPart{ticket_of(cookie), posted.node});
  }
}

}  // namespace obj
