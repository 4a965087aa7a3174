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

bool is_whole(const directory::Location& location) {
  return location.copy.state != directory::CopyState::kPartial;
}

RemoteCopy copy_of(const ObjectId& id, const Source& source) {
  return {source.node, id, source.slot, source.generation, source.offset};
}

}  // namespace

PullDriver::PullDriver(const ClusterParts& parts, directory::DirectoryClient& directory,
                       DirectoryQueries& queries, RemoteRestores& restores, LossWatch& losses,
                       WarmUp warm_up, const PullOptions& options, uint64_t seed)
    : store_(parts.store),
      admission_(parts.admission),
      pins_(parts.pins),
      arena_(parts.arena),
      directory_(directory),
      restores_(restores),
      losses_(losses),
      listeners_(parts.listeners),
      manager_(options, seed),
      peers_(
          queries, *this,
          [this](SourceNode node) {
            manager_.on_node_down(node, now_ns_);
            is_unsettled_ = true;
          },
          std::move(warm_up)),
      claims_(parts.self, peers_, [this](const ObjectId& id) { return manager_.is_awaited(id); }),
      has_storage_(parts.storage != nullptr),
      objects_(16, SeededIdHash{seed}) {
  store_.add_listener(*this);
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  manager_.on_budget(capacity_bytes, capacity_bytes);
}

Result<BundleId> PullDriver::request(PullClass pull_class, std::span<const ObjectId> ids,
                                     uint64_t now_ns) {
  if (is_stopped_) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "this node is ending"});
  }
  is_unsettled_ = true;
  if (pull_class == PullClass::kGet) return manager_.request_controlled(ids, now_ns);
  return manager_.request(pull_class, ids, now_ns);
}

Result<BundleId> PullDriver::request_replica(const ObjectId& id, uint64_t now_ns) {
  if (is_stopped_) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "this node is ending"});
  }
  is_unsettled_ = true;
  return manager_.request_replica(id, now_ns);
}

void PullDriver::set_pulling(BundleId bundle, bool is_pulling) {
  is_unsettled_ = true;
  manager_.set_pulling(bundle, is_pulling);
}

void PullDriver::cancel(BundleId bundle) {
  is_unsettled_ = true;
  manager_.cancel(bundle);
}

// ---- what happened ------------------------------------------------------------------------------

void PullDriver::on_locations(const ObjectId& id, const directory::Located& located,
                              uint64_t now_ns) {
  Object* const object = find_watched(id);
  if (object == nullptr) return;
  ObjectRecord record = restores_.sources_of(id, located);
  record.being_made = losses_.is_expected(id) && !record.spilled_at &&
                      std::ranges::none_of(located.copies, is_whole);
  if (!record.sources.empty() || record.spilled_at) {
    object->timeline.on_located(!std::ranges::all_of(record.sources, &Source::is_record), now_ns);
  }
  SourceNode& last_holder = object->last_holder;
  if (!record.sources.empty()) {
    last_holder = record.sources.front().node;
  } else if (record.restores_here) {
    last_holder = {};  // nobody else is needed
  } else if (const SourceNode holder = std::exchange(last_holder, {}); holder.node != 0) {
    peers_.suspect(holder, now_ns);  // withdrawn, or its holder died: that is a difference
  }
  claims_.on_located(id, record, now_ns);
  manager_.on_located(id, std::move(record), now_ns);
  is_unsettled_ = true;
}

void PullDriver::on_sealed(const Placement& placement) {
  claims_.end(placement.id);
  if (find_watched(placement.id) != nullptr) tell_local(placement);
}

void PullDriver::on_gone(const Placement& placement, Departure) {
  Object* const object = find_watched(placement.id);
  if (object == nullptr) return;
  object->timeline = PullTimeline(now_ns_);
  unpin(placement.id);
  manager_.on_local_gone(placement.id, now_ns_);
  is_unsettled_ = true;
  // Evicted to storage before the manager could pin it.
  if (manager_.is_wanted(placement.id)) restores_.restore_here(placement.id);
}

PullDriver::Object* PullDriver::find_watched(const ObjectId& id) {
  const auto found = objects_.find(id);
  return found != objects_.end() && found->second.is_watched ? &found.value() : nullptr;
}

void PullDriver::tell_local(const Placement& placement) {
  manager_.on_local(placement.id, extent_bytes(placement), LocalHold::kPulls, now_ns_);
  is_unsettled_ = true;
}

void PullDriver::on_read_done(ReadCookie cookie, const Result<ReadProof>& result) {
  if (cookie >> 32 == kDirectReads) return direct_reads_->on_read_done(cookie, result);
  completions_.push_back({cookie, result});
}

void PullDriver::on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) {
  if (cookie >> 32 == kDirectReads) return direct_reads_->on_read_arrived(cookie, proof, via);
  completions_.push_back({cookie, Result<ReadProof>(proof), via});
}

void PullDriver::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  if (cookie >> 32 == kDirectReads) return direct_reads_->on_check_done(cookie, result);
  if (ClaimSender::owns(cookie)) return claims_.on_reply(cookie, result);
  completions_.push_back({cookie, result});
}

void PullDriver::note_end(const Posted& posted, const Error* error, ReadVia via) {
  if (error == nullptr) {
    pulled_bytes_ += posted.size_bytes;
    if (posted.size_bytes > 0) received_bytes_.add(via, posted.node.node, posted.size_bytes);
    peers_.heard_from(posted.node);
  } else if (error->code == ErrorCode::kDisconnected) {
    peers_.suspect(posted.node, now_ns_);
  }
}

void PullDriver::on_admission(const CreateOutcome& outcome, uint64_t now_ns) {
  const auto pull = static_cast<PullKey>(outcome.ticket.tag);
  is_unsettled_ = true;
  if (!outcome.result) {
    copies_.erase(pull);
    return manager_.on_refused(pull, outcome.result.error(), now_ns);
  }
  reserved_bytes_ += extent_bytes(*outcome.result);
  copies_.at(pull).placement = *outcome.result;
  manager_.on_granted(pull, outcome.result->offset, now_ns);
}

// ---- decisions and what follows -----------------------------------------------------------------

void PullDriver::settle(uint64_t now_ns) {
  now_ns_ = now_ns;
  do {
    is_unsettled_ = false;
    tell_completions();
    peers_.step(now_ns);
    stop_trusting(now_ns);
    claims_.step(now_ns);
    park_stalled();
    tell_sizes();
    tell_budget();
    manager_.advance(now_ns, actions_);
    for (const PullAction& action : actions_) carry_out(action);
    if (std::exchange(has_pulled_, false)) listeners_.pulls.on_pulled_batch();
    is_unsettled_ =
        is_unsettled_ || !actions_.empty() || !completions_.empty() || manager_.has_sizes();
    actions_.clear();
    if (!is_unsettled_) resubmit_sparing();
  } while (is_unsettled_);
}

uint64_t PullDriver::next_step_ns() {
  if (is_unsettled_ || !completions_.empty()) return 0;
  MemoryBudget& budget = admission_.budget();
  const bool lacks_room = views_matter();
  if (lacks_room && budget.spare_bytes() != spare_bytes_) return 0;
  // A view that goes makes room, as does a prefetched object that was read, and nobody tells.
  const bool looks_at_views =
      lacks_room && (budget.viewed().slots > 0 || store_.unread_bytes() > 0);
  return std::min({manager_.next_deadline_ns(), peers_.next_deadline_ns(),
                   claims_.next_deadline_ns(),
                   manager_.running_pulls() > 0 ? stalls_due_ns_ : kForeverNs,
                   trusted_.empty() ? kForeverNs : trusted_.front().until_ns,
                   looks_at_views ? budget.counted_at_ns() + kViewsEveryNs : kForeverNs});
}

void PullDriver::park_stalled() {
  if (now_ns_ < stalls_due_ns_ || manager_.running_pulls() == 0) return;
  stalls_due_ns_ = now_ns_ + kStallsEveryNs;
  manager_.park_stalled(admission_.waiting() > 0 || admission_.budget().has_waiting_calls(),
                        now_ns_);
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

// The listener admits gets, and so may start their bundles.
void PullDriver::tell_sizes() {
  if (!manager_.has_sizes()) return;
  manager_.take_sizes(sizes_);
  for (const auto& [id, bytes] : sizes_) listeners_.pulls.on_located(id, bytes);
  sizes_.clear();
  listeners_.pulls.on_located_batch(now_ns_);
}

// Waits and prefetches get what admitted calls leave. The manager counts the pulls of those calls
// against its limit too, so they are added to it.
void PullDriver::tell_budget() {
  if (manager_.wanted_objects() == 0) return;
  MemoryBudget& budget = admission_.budget();
  if (views_matter() && now_ns_ >= budget.counted_at_ns() + kViewsEveryNs)
    budget.count_views(now_ns_);
  spare_bytes_ = budget.spare_bytes();
  manager_.on_budget(spare_bytes_ + manager_.budget().active_bytes(PullClass::kGet),
                     budget.capacity().bytes);
  manager_.set_strict_limit(budget.admitted_bytes() > 0);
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
  if (manager_.wanted_objects() == 0) return false;
  return manager_.activation().queued_bundles() > 0 || admission_.waiting() > 0;
}

// ---- directory ----------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Subscribe& action) {
  Object& object = objects_[action.id];
  object.is_watched = true;
  object.last_holder = {};
  object.timeline = PullTimeline(now_ns_);
  if (const auto placement = find_here(action.id)) {
    tell_local(*placement);
  } else {
    restores_.restore_here(action.id);  // whatever the directory knows of it
  }
  const auto* const located = directory_.known(action.id);
  if (located == nullptr) return directory_.subscribe(action.id);
  trusted_.push_back({action.id, now_ns_ + kTrustNs});
  on_locations(action.id, *located, now_ns_);
}

void PullDriver::stop_trusting(uint64_t now_ns) {
  for (; !trusted_.empty() && trusted_.front().until_ns <= now_ns; trusted_.pop_front()) {
    const ObjectId& id = trusted_.front().id;
    if (find_watched(id) != nullptr) directory_.subscribe(id);
  }
}

void PullDriver::handle(const pull_action::Unsubscribe& action) {
  Object& object = objects_[action.id];
  object.is_watched = false;
  if (!object.pinned) objects_.erase(action.id);
  directory_.unsubscribe(action.id);
  losses_.forget(action.id);
  claims_.end(action.id);
}

void PullDriver::handle(const pull_action::ReportStale& action) {
  directory_.invalidate(action.id, action.source.node);
  if (find_watched(action.id) != nullptr) directory_.subscribe(action.id);
}

void PullDriver::handle(const pull_action::AskRestore& action) {
  restores_.restore_shared(action.id);
}

// ---- memory -------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Pin& action) {
  const auto placement = find_here(action.id);
  if (!placement) return manager_.on_local_gone(action.id, now_ns_);
  pins_.add(placement->ref);
  if (action.is_ahead) listeners_.prefetches.on_prefetched(placement->ref);
  Object& object = objects_[action.id];
  OBJ_CHECK(!object.pinned);
  object.pinned = placement->ref;
}

void PullDriver::handle(const pull_action::Unpin& action) { unpin(action.id); }

// No effect if it was gone before it could be pinned, or since.
void PullDriver::unpin(const ObjectId& id) {
  const auto found = objects_.find(id);
  if (found == objects_.end() || !found->second.pinned) return;
  pins_.remove(*std::exchange(found.value().pinned, std::nullopt));
  if (!found->second.is_watched) objects_.erase(id);
  admission_.wake();
}

// A pull that would drop only copies claims its object first. Of two nodes that want each other's
// objects at the same moment, at least one then knows of the other's claim before it evicts.
void PullDriver::handle(const pull_action::Reserve& action) {
  copies_.emplace(action.pull, Copy{action.id, action.shape});
  const bool would_drop = !has_storage_ && store_.room_for_copies() < action.shape.extent_bytes;
  const auto go_on = [this, pull = action.pull] {
    if (copies_.contains(pull)) submit(pull);
  };
  if (!would_drop || !claims_.claim_first(action.id, go_on, now_ns_)) submit(action.pull);
}

void PullDriver::submit(PullKey pull) {
  const Copy& copy = copies_.at(pull);
  const CreateSpec spec{.id = copy.id,
                        .data_bytes = copy.shape.data_bytes,
                        .metadata_bytes = copy.shape.metadata_bytes,
                        .creator = kPullSession,
                        .role = CopyRole::kSecondary,
                        .origin = copy.shape.origin,
                        .spares_only_copies = replicas_->spares_only_copies(copy.id),
                        .version = copy.shape.version,
                        .attributes = copy.shape.attributes};
  const auto outcome = admission_.submit(spec, {this, pull}, now_ns_, kForeverNs);
  if (outcome) {
    on_admission(*outcome, now_ns_);
  } else {
    if (spec.spares_only_copies) sparing_.push_back(pull);
    admission_.wake();  // it is in the queue now: whoever serves that must know
  }
}

// A pull outlives its drain order if a client wants the object too. It may then drop only copies,
// as any other pull does. REQUIRES: the manager has released the pulls that nobody wants.
void PullDriver::resubmit_sparing() {
  for (const PullKey pull : std::exchange(sparing_, {})) {
    const auto found = copies_.find(pull);
    if (found == copies_.end() || found->second.placement) continue;
    if (replicas_->spares_only_copies(found->second.id)) {
      sparing_.push_back(pull);
    } else if (admission_.cancel({this, pull})) {
      submit(pull);
    }
  }
}

void PullDriver::handle(const pull_action::Seal& action) {
  const Copy copy = extract(copies_, action.pull).value();
  const Placement& placement = copy.placement.value();
  reserved_bytes_ -= extent_bytes(placement);
  if (!store_.look(placement.ref)) {
    // Deleted while it was pulled.
    give_up(placement);
    return manager_.on_seal_failed(action.id, now_ns_);
  }
  const auto sealed = store_.seal(placement.ref, kPullSession);
  OBJ_CHECK(sealed.has_value());
  if (action.is_ahead) listeners_.prefetches.on_prefetched(sealed->ref);
  // If the last request was cancelled, on_sealed() did not notify the manager.
  if (const Object* const object = find_watched(action.id); object == nullptr) {
    manager_.on_local(action.id, extent_bytes(*sealed), LocalHold::kPulls, now_ns_);
  } else if (!action.is_ahead && !replicas_->is_pulling(action.id)) {
    object->timeline.record(copy.first_read_ns.value_or(now_ns_), now_ns_, latency_);
  }
  listeners_.pulls.on_pulled(*sealed);
  has_pulled_ = true;
}

void PullDriver::handle(const pull_action::Release& action) {
  const auto copy = extract(copies_, action.pull);
  if (!copy) return;  // refused in this very turn
  if (!copy->placement) {
    admission_.cancel({this, action.pull});
    return;
  }
  const ObjectRef ref = copy->placement->ref;
  reserved_bytes_ -= extent_bytes(*copy->placement);
  // One that was deleted was withdrawn then. By now another copy may have its id.
  if (copy->is_shown && store_.look(ref)) directory_.withdraw(copy->id, ref.slot, ref.generation);
  give_up(*copy->placement);
}

// While it is on its way to other nodes its memory is not ours to give back.
void PullDriver::give_up(const Placement& copy) {
  const ObjectRef ref = copy.ref;
  if (pins_.holds(ref)) {
    lingering_.emplace(make_pin(ref.slot, ref.generation), copy);
  } else {
    give_back(copy);
  }
}

void PullDriver::on_unheld(ObjectRef ref) {
  const auto lingering = lingering_.extract(make_pin(ref.slot, ref.generation));
  if (!lingering.empty()) give_back(lingering.mapped());
  admission_.wake();
}

void PullDriver::give_back(const Placement& copy) {
  const auto aborted = store_.abort(copy.ref, kPullSession);
  // It may have been deleted meanwhile, which gives the memory back just the same.
  if (!aborted) log::debug("pull_abort", {{"id", to_hex(copy.id)}, {"", aborted.error()}});
  admission_.wake();
}

void PullDriver::handle(const pull_action::ShowReady& action) {
  Copy& copy = copies_.at(action.pull);
  const auto shown = store_.show_ready(copy.placement->ref, kPullSession, action.ready_bytes);
  if (!shown || std::exchange(copy.is_shown, true)) return;
  directory_.report(copy.id,
                    {copy.shape.data_bytes, copy.shape.metadata_bytes, copy.shape.origin,
                     copy.shape.version, copy.shape.attributes},
                    obj::copy_of(*copy.placement, directory::CopyState::kPartial));
}

// ---- reads --------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::PostRead& action) {
  Copy& copy = copies_.at(action.ticket.pull);
  if (!copy.first_read_ns) copy.first_read_ns = now_ns_;
  const ObjectShape& shape = copy.shape;
  const bool is_part = action.size_bytes < transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  post(action.source.node, ReadOrder{.cookie = cookie_of(action.ticket),
                                     .copy = copy_of(action.id, action.source),
                                     .object_offset = action.object_offset,
                                     .size_bytes = action.size_bytes,
                                     .destination = arena_.data() + action.destination_offset,
                                     .is_part = is_part,
                                     .data_bytes = shape.data_bytes,
                                     .metadata_bytes = shape.metadata_bytes});
}

void PullDriver::handle(const pull_action::PostCheck& action) {
  post(action.source.node,
       CheckOrder{.cookie = cookie_of(action.ticket), .copy = copy_of(action.id, action.source)});
}

void PullDriver::post(SourceNode node, const ReadPost& post) {
  const auto* const read = std::get_if<ReadOrder>(&post);
  posted_.emplace(obj::cookie_of(post), Posted{node, read != nullptr ? read->size_bytes : 0});
  peers_.post(node, post);
}

void PullDriver::handle(const pull_action::HurryPart& action) {
  const ReadCookie cookie = cookie_of(action.ticket);
  const auto posted = posted_.find(cookie);
  if (posted != posted_.end()) peers_.cancel(posted->second.node, cookie);
}

// ---- ends ---------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::BundleDone& action) {
  if (replicas_->on_bundle_ended(action.bundle, nullptr)) return;
  listeners_.pulls.on_bundle_done(action.bundle, now_ns_);
}

void PullDriver::handle(const pull_action::BundleFailed& action) {
  log::warn("pull_failed",
            {{"why", to_text(action.failures.front())}, {"others", action.failures.size() - 1}});
  if (replicas_->on_bundle_ended(action.bundle, &action.failures.front())) return;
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
