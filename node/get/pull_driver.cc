// SPDX-License-Identifier: Apache-2.0
#include "node/get/pull_driver.hh"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.hh"
#include "base/log.hh"
#include "node/base/location_reporter.hh"
#include "node/base/peer_wire.hh"
#include "node/get/awaited_puts.hh"
#include "node/get/get_service.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/scope/lifetimes.hh"
#include "store/extent_allocator.hh"
#include "store/object_entry.hh"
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

}  // namespace

ObjectShape shape_of(const directory::ObjectShape& shape) {
  const uint64_t bytes = transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  return {.data_bytes = shape.data_bytes,
          .metadata_bytes = shape.metadata_bytes,
          .origin = shape.origin,
          .transfer_bytes = bytes,
          .extent_bytes = ExtentAllocator::extent_bytes(bytes),
          .version = shape.version,
          .attributes = shape.attributes};
}

bool fill_record(const directory::ObjectShape& shape, std::span<const directory::Location> copies,
                 SourceNode self, const directory::DirectoryClient& directory,
                 ObjectRecord& record) {
  record.clear();
  if (copies.empty() || shape.data_bytes > kDataBytesMax) return false;
  const uint64_t whole_bytes = record.shape.emplace(shape_of(shape)).transfer_bytes;
  bool has_shared = false;
  for (const auto& [node, copy] : copies) {
    if (node.node == self.node) continue;
    if (copy.state == directory::CopyState::kShared) {
      has_shared = true;
    } else if (directory.is_absent(node.node)) {
      if (!record.absent_holder) record.absent_holder = node;
    } else {
      const bool is_whole = copy.state != directory::CopyState::kPartial;
      record.sources.push_back(
          {node, copy.slot, copy.generation, copy.offset, is_whole ? whole_bytes : 0, copy.use});
    }
  }
  if (!record.sources.empty()) record.absent_holder.reset();
  return has_shared;
}

PullDriver::PullDriver(NodeParts& parts, directory::DirectoryClient& directory,
                       RemoteRestores& restores, LossWatch& losses, UseNotices& uses,
                       WarmUp warm_up, const PullOptions& options, uint64_t seed)
    : parts_(parts),
      self_(parts.self),
      store_(parts.store),
      admission_(parts.admission),
      pins_(parts.pins),
      arena_(parts.arena),
      directory_(directory),
      restores_(restores),
      losses_(losses),
      uses_(uses),
      calls_(*parts.gets),
      scopes_(*parts.lifetimes),
      manager_(options, calls_.wants(), seed),
      peers_(
          directory, parts.timers, *this, manager_.failed_paths(),
          [this](SourceNode node) { manager().on_node_down(node, news_timer_.now_ns()); },
          std::move(warm_up)),
      claims_(parts.self, peers_, parts.timers,
              [this](const ObjectId& id) { return is_awaited(id); }),
      has_storage_(parts.storage != nullptr),
      news_timer_(parts.timers, [this](uint64_t now_ns) { work(false, now_ns); }),
      deadline_timer_(parts.timers, [this](uint64_t now_ns) { work(true, now_ns); }),
      stalls_timer_(parts.timers, [this](uint64_t now_ns) { park_stalled(now_ns); }) {
  store_.listeners().add(*this);
  directory_.listen(*this);
}

// ---- what is wanted -----------------------------------------------------------------------------

Result<uint64_t> PullDriver::want(Want& want, const ObjectId& id, uint64_t now_ns) {
  if (is_stopped_) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "this node is ending"});
  }
  if (parts_.cluster->awaited.is_awaited(id)) shared_.push_back(id);
  if (losses_.has_states()) losses_.on_requested(id, now_ns);
  if (unconfirmed_.contains(id)) unconfirmed_.on_wanted(id);
  const Result<uint64_t> bytes = manager().want(want, id, now_ns);
  if (want.previous_want != nullptr) parts_.cluster->locator.holders().on_joined(id);
  return bytes;
}

bool PullDriver::claim_copy(const Want& want, uint64_t now_ns) {
  const WantedObject& object = *want.object;
  if (object.sealing || object.record.sources.empty()) return true;
  if (manager_.is_single_read(object)) return false;
  claims_.claim(object.id, object.record, now_ns);
  return true;
}

void PullDriver::set_displacing(const ObjectId& id, bool is_displacing) {
  if (is_displacing) {
    displacing_.insert(id);
  } else {
    displacing_.erase(id);
  }
}

bool PullDriver::is_awaited(const ObjectId& id) const {
  using enum Want::Purpose;
  const WantedObject* const object = manager_.find_wanted(id);
  return object != nullptr && (object->is_wanted_for(kClient) || object->is_wanted_for(kReplica));
}

// ---- what happened ------------------------------------------------------------------------------

void PullDriver::on_locations(const ObjectId& id, const directory::Located& located) {
  // A hint would add a hundredth to the cost of each object of a large multi-get.
  constexpr size_t kHintedPullsMax = 256;
  if (unconfirmed_.contains(id)) [[unlikely]] {
    const directory::Located shown = located;
    unconfirmed_.on_shown(id, shown.copies.empty() ? directory::ObjectShape() : shown.shape);
    return on_locations(id, shown);
  }
  if (AwaitedPuts& awaited = parts_.cluster->awaited; awaited.is_awaited(id)) {
    calls_.watch().on_change(id);
    awaited.on_locations(id, located);
    if (manager_.find_wanted(id) == nullptr) return;
  }
  if (!located.copies.empty()) {
    if (manager_.wanted_objects() <= kHintedPullsMax)
      parts_.cluster->locator.on_copies(id, located);
    return locate(id, located, parts_.now_ns);
  }
  // The object was deleted. If this node is reading another node's record of it, that must stop.
  if (has_storage_ && parts_.find_record(id) == nullptr) parts_.storage->remove(id);
  locate(id, located, parts_.now_ns);
  parts_.cluster->locator.on_no_copies(id);
}

void PullDriver::locate(const ObjectId& id, const directory::Located& located, uint64_t now_ns) {
  if (!refused_.empty()) retry_refused(id, located.shape.version);
  WantedObject* const object = manager_.find_to_locate(id, now_ns);
  if (object == nullptr) return;
  wake();
  const bool is_first = !object->record.shape && object->pull == kNoPull;
  ObjectRecord& record = is_first ? object->record : record_;
  const bool has_shared = fill_record(located.shape, located.copies, self_, directory_, record);
  if (has_shared && restores_.is_shared(id, located)) {
    record.spilled_at = self_;
    std::erase_if(record.sources, [](const Source& source) { return source.is_record(); });
  }
  record.being_made = losses_.has_states() && losses_.is_expected(id) && !record.spilled_at &&
                      std::ranges::none_of(located.copies, is_whole);
  // The last copy was withdrawn, or its holder died: that is a difference. The last sources may
  // have been partial copies, whose nodes live.
  if (record.sources.empty() && !record.spilled_at && !object->record.sources.empty()) {
    peers_.suspect(object->last_holder, now_ns);
  }
  if (const auto& absent = object->record.absent_holder) peers_.suspect(*absent, now_ns);
  // The claim of a replaced put keeps it at its holder.
  if (!claims_.empty() && (is_first || !manager_.is_finishing(*object))) {
    claims_.on_located(id, record);
  }
  manager_.on_located(*object, record, now_ns);
}

// The write is not granted before this node answers, so each waiting get may take the put that the
// subscription shows. A reader would starve beside a stream of replaces if its pull did not begin.
void PullDriver::on_revoked(const ObjectId& id, bool is_replaced) {
  const directory::Located* const known = directory_.known(id);
  const Version shown = known != nullptr && is_replaced ? known->shape.version : 0;
  if (shown != 0 && manager_.find_wanted(id) != nullptr) work(false, parts_.now_ns);
  directory_.forget_locations(id);
  if (unconfirmed_.contains(id)) unconfirmed_.drop(id);
  WantedObject* const object = manager_.find_to_locate(id, parts_.now_ns);
  if (object == nullptr) return;
  wake();
  if (object->pull != kNoPull && !manager_.is_finishing(*object) &&
      manager_.pulled_shape(*object).version == shown) {
    manager_.finish_replaced(
        *object, [this](const Want& want) { return calls_.takes_replaced(want); }, parts_.now_ns);
  }
  ObjectRecord none;
  none.being_made = true;
  manager_.on_located(*object, none, parts_.now_ns);
}

void PullDriver::retry_refused(const ObjectId& id, Version shown) {
  const auto refused = refused_.find(id);
  if (refused == refused_.end() || shown <= refused->second) return;
  refused_.erase(refused);
  manager().on_seal_failed(id);
}

void PullDriver::on_sealed(const Placement& placement) {
  if (manager_.wanted_objects() == 0) return;
  if (!claims_.empty()) claims_.end(placement.id);
  manager_.on_local(placement.id);
  if (!is_awake_ && has_news()) wake();
}

void PullDriver::on_read_done(ReadCookie cookie, const Result<ReadProof>& result) {
  if (result) return on_read_arrived(cookie, *result, ReadVia::kVerbs);
  wake();
  completions_.push_back({cookie, ReadVia::kVerbs, ReadProof::kNone, true});
  details_.emplace_back(std::unexpected(result.error()));
}

void PullDriver::on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) {
  wake();
  completions_.push_back({cookie, via, proof, false});
}

void PullDriver::on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) {
  if (PeerTable::reader_of(cookie) == PeerTable::Reader::kClaims) {
    return claims_.on_reply(cookie, result);
  }
  wake();
  completions_.push_back({cookie, ReadVia::kVerbs, ReadProof::kNone, true});
  details_.emplace_back(result);
}

void PullDriver::on_admission(const CreateOutcome& outcome, uint64_t now_ns) {
  const auto pull = static_cast<PullKey>(outcome.ticket.tag);
  Copy* const copy = find_copy(pull);
  OBJ_CHECK(copy != nullptr);
  if (!outcome.result) {
    copy->pull = kNoPull;
    return manager().on_refused(pull, outcome.result.error(), now_ns);
  }
  copy->ref = outcome.result->ref;
  manager().on_granted(pull, outcome.result->offset, now_ns);
}

// ---- decisions and what follows -----------------------------------------------------------------

// Decides and acts until there is nothing left to do.
void PullDriver::work(bool is_due, uint64_t now_ns) {
  now_ns_ = now_ns;
  is_awake_ = true;
  if (!offers_.empty()) offers_.expire(now_ns);
  if (!completions_.empty()) tell_completions();
  while (true) {
    if (!shared_.empty()) locate_shared();
    if (manager_.take_located()) calls_.on_located_batch(now_ns_);
    if (std::exchange(is_due, false) || manager_.has_news()) {
      manager_.advance(now_ns_, actions_);
    } else if (manager_.has_actions()) {
      manager_.take_actions(actions_);
    } else {
      if (!has_news()) break;
    }
    for (const PullAction& action : actions_) carry_out(action);
    actions_.clear();
    if (std::exchange(has_pulled_, false)) {
      calls_.on_pulled_batch();
      count_latency();
    }
    if (!completions_.empty()) tell_completions();
  }
  if (batch_uses_ > 0 && manager_.running_pulls() == 0) end_use_batch();
  if (!offers_.empty()) deadline_timer_.fire_by(offers_.next_expiry_ns());
  is_awake_ = false;
  deadline_timer_.fire_by(manager_.next_deadline_ns());
  if (manager_.running_pulls() > 0 || !refused_.empty()) {
    stalls_timer_.fire_by(now_ns + kStallsEveryNs);
  }
}

void PullDriver::park_stalled(uint64_t now_ns) {
  if (manager_.running_pulls() == 0 && refused_.empty()) return;
  for (const auto& [id, version] : std::exchange(refused_, {})) manager_.on_seal_failed(id);
  manager().park_stalled(admission_.waiting() > 0 || calls_.has_waiting_calls(), now_ns);
}

// The reads of one turn mostly come from one node, so they are counted in runs.
void PullDriver::tell_completions() {
  SourceNode node;
  ReadVia via{};
  uint64_t size_bytes = 0;
  const auto count_run = [&] {
    if (node.node == 0) return;
    peers_.on_delivered(std::exchange(node, {}), via, std::exchange(size_bytes, 0));
  };
  auto detail = details_.cbegin();
  for (const Completion& done : completions_) {
    const ReadTicket ticket = ticket_of(done.cookie);
    const Error* const error = done.has_detail && !*detail ? &detail->error() : nullptr;
    const CompletedPart part = done.has_detail ? tell_detail(ticket, *detail++)
                                               : manager_.on_read_done(ticket, done.proof, now_ns_);
    if (error != nullptr || part.node != node || done.via != via) count_run();
    if (error == nullptr) {
      node = part.node;
      via = done.via;
      size_bytes += part.size_bytes;
      if (via != ReadVia::kUcx && part.size_bytes > 0) note_use(ticket.pull, part, via);
    } else {
      peers_.on_failed(part.node, *error, now_ns_);
    }
  }
  count_run();
  parts_in_flight_ -= completions_.size();
  completions_.clear();
  details_.clear();
}

// A cache object is noted when its read is posted, with ReadVia::kUcx whatever will carry it: the
// holder cannot see the order of a batch, and reads end in any order. Another object is noted when
// a one-sided read has ended.
[[gnu::noinline]] void PullDriver::note_use(PullKey pull, const CompletedPart& part, ReadVia via) {
  constexpr uint64_t kBatchNsMax = 100'000'000;
  const Copy* const copy = find_copy(pull);
  if (copy == nullptr) return;
  if (copy->spec.attributes.is_cache() != (via == ReadVia::kUcx)) return;
  const WantedObject* const object = manager_.find_wanted(copy->spec.id);
  if (object == nullptr || !(object->is_wanted_for(Want::Purpose::kClient) ||
                             object->is_wanted_for(Want::Purpose::kPrefetch))) {
    return;
  }
  if (batch_uses_ > 0 && now_ns_ - batch_begun_ns_ > kBatchNsMax) end_use_batch();
  if (batch_uses_++ == 0) batch_begun_ns_ = now_ns_;
  uses_.note(part.node.node, copy->spec.id, batch_of(kPullSession, use_batch_));
}

void PullDriver::end_use_batch() {
  use_batch_++;
  if (std::exchange(batch_uses_, 0) > 1) uses_.flush();
}

CompletedPart PullDriver::tell_detail(ReadTicket ticket, const Result<SlotSighting>& detail) {
  if (ticket.part >= Pull::kCheckPart) return manager_.on_check_done(ticket, detail, now_ns_);
  return manager_.on_read_done(ticket, std::unexpected(detail.error()), now_ns_);
}

inline void PullDriver::carry_out(const PullAction& action) {
  std::visit([this](const auto& each) { this->handle(each); }, action);
}

// ---- directory ----------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Subscribe& action) { directory_.subscribe(action.id); }

void PullDriver::handle(const pull_action::Unsubscribe& action) {
  if (!offers_.empty()) [[unlikely]]
    offers_.drop(action.id);
  if (!claims_.empty()) claims_.end(action.id);
  if (parts_.cluster->awaited.is_awaited(action.id)) return leave_subscription(action.id);
  directory_.unsubscribe(action.id);
  if (losses_.has_states()) losses_.forget(action.id);
}

// AwaitedPuts goes on with it. A get by ticket may have kept it back so far.
[[gnu::noinline]] void PullDriver::leave_subscription(const ObjectId& id) {
  parts_.cluster->locator.holders().on_unsubscribed(id);
  if (!directory_.subscriptions().contains(id)) directory_.subscribe(id);
  if (manager_.find_wanted(id) != nullptr) shared_.push_back(id);
}

// A subscription that runs already brings no snapshot.
[[gnu::noinline]] void PullDriver::locate_shared() {
  for (const ObjectId& id : std::exchange(shared_, {})) {
    if (const directory::Located* const known = directory_.known(id)) locate(id, *known, now_ns_);
  }
}

void PullDriver::handle(const pull_action::ReportStale& action) {
  if (manager_.find_wanted(action.id) != nullptr) directory_.subscribe(action.id);
}

void PullDriver::handle(const pull_action::AskRestore& action) {
  restores_.restore_shared(action.id);
}

// ---- memory -------------------------------------------------------------------------------------

PullDriver::Copy* PullDriver::find_copy(PullKey pull) {
  Copy& copy = copies_[slot_of_pull(pull)];
  return copy.pull == pull ? &copy : nullptr;
}

// A pull that would drop only copies claims its object first. Of two nodes that want each other's
// objects at the same moment, at least one then knows of the other's claim before it evicts.
void PullDriver::handle(const pull_action::Reserve& action) {
  const uint32_t slot = slot_of_pull(action.pull);
  if (slot >= copies_.size()) copies_.resize(size_t{slot} + 1);
  if (unconfirmed_.contains(action.id)) unconfirmed_.drop(action.id);
  const ObjectShape& shape = action.shape;
  Copy& copy = copies_[slot];
  OBJ_CHECK(copy.pull == kNoPull);
  copy.pull = action.pull;
  copy.spec.id = action.id;
  copy.spec.data_bytes = shape.data_bytes;
  copy.spec.metadata_bytes = shape.metadata_bytes;
  copy.spec.origin = shape.origin;
  copy.spec.version = shape.version;
  copy.spec.attributes = shape.attributes;
  if (shape.attributes.is_cache()) has_pulled_cache_ = true;
  copy.ref.reset();
  copy.is_shown = false;
  copy.is_confirmed = is_confirmed(copy.spec);
  const bool would_drop = !has_storage_ && store_.room().room_for_copies() < shape.extent_bytes;
  const WantedObject* const object = would_drop ? manager_.find_wanted(action.id) : nullptr;
  const auto go_on = [this, pull = action.pull] {
    now_ns_ = news_timer_.now_ns();
    if (Copy* const waiting = find_copy(pull)) submit(*waiting);
  };
  if (object == nullptr || !claims_.claim_first(action.id, object->record, go_on, now_ns_)) {
    submit(copy);
  }
}

inline void PullDriver::submit(Copy& copy) {
  copy.spec.is_urgent = !displacing_.empty() && displacing_.contains(copy.spec.id);
  const auto outcome = admission_.submit(copy.spec, {this, copy.pull}, now_ns_, kForeverNs);
  if (outcome) {
    on_admission(*outcome, now_ns_);
  } else {
    admission_.wake();  // it is in the queue now: whoever serves that must know
  }
}

// The store tells on_sealed(), and that tells the manager.
void PullDriver::handle(const pull_action::Seal& action) {
  Copy& copy = copies_[slot_of_pull(action.pull)];
  OBJ_CHECK(copy.pull == action.pull && copy.ref);
  copy.pull = kNoPull;
  if (action.is_outdated) [[unlikely]]
    return deliver_replaced(copy);
  // If it was deleted meanwhile, seal() frees it, which must wait while another node reads it.
  if (pins_.size() > 0 && pins_.holds(*copy.ref) && !store_.look(*copy.ref)) {
    give_up(*copy.ref);
    return manager_.on_seal_failed(action.id);
  }
  // A holder that has not heard of a scope's end still serves its copy. The next pull comes after
  // a pause, in which that holder may go, or this node may hear of the scope's next life.
  if (scopes_.covers(copy.spec, CopyArrival::kInMemory)) {
    refused_[action.id] = copy.spec.version;
    return withdraw(copy, action.id);
  }
  if (!copy.is_confirmed && !is_confirmed(copy.spec) && store_.look(*copy.ref)) {
    deliver_unconfirmed(copy);
  } else if (const auto sealed = store_.seal(*copy.ref, kPullSession)) {
    calls_.on_sealed(*sealed);
  } else {
    admission_.wake();
    return manager_.on_seal_failed(action.id);
  }
  if (action.is_awaited) {
    if (action.timeline != timeline_) count_latency();
    timeline_ = action.timeline;
    timeline_count_++;
  }
  has_pulled_ = true;
}

// The leader has shown this node the put. A stream uses no name twice.
inline bool PullDriver::is_confirmed(const CreateSpec& spec) {
  const directory::Located* const known = directory_.known(spec.id);
  if (known != nullptr && known->shape.version == spec.version) return true;
  const WantedObject* const object = manager_.find_wanted(spec.id);
  return object != nullptr && calls_.is_wanted_by_stream(*object);
}

// The calls that are left keep the object from being pulled again, and wait for the leader's word.
[[gnu::noinline]] void PullDriver::deliver_unconfirmed(const Copy& copy) {
  const Placement placement = store_.look(copy.ref.value())->placement;
  const ObjectId& id = placement.id;
  if (!claims_.empty()) claims_.end(id);
  calls_.on_unconfirmed_pulled(placement);
  const WantedObject* const object = manager_.find_wanted(id);
  if (object != nullptr && object->wants != nullptr) {
    parts_.cluster->locator.holders().subscribe_now(id);
  } else {
    manager_.on_seal_failed(id);
  }
  unconfirmed_.add(placement);
}

// The copy never becomes visible, so no later call finds it.
[[gnu::noinline]] void PullDriver::deliver_replaced(const Copy& copy) {
  const Placement replaced = store_.seal_withdrawn(*copy.ref);
  claims_.end(replaced.id);
  if (!scopes_.covers(copy.spec, CopyArrival::kInMemory)) calls_.on_replaced_pulled(replaced);
  has_pulled_ = true;
  admission_.wake();
  manager_.on_seal_failed(replaced.id);
}

void PullDriver::count_latency() {
  if (timeline_count_ > 0) latency_.add(timeline_, now_ns_, std::exchange(timeline_count_, 0));
}

void PullDriver::handle(const pull_action::Release& action) {
  Copy* const copy = find_copy(action.pull);
  if (copy == nullptr) return;  // refused in this very turn
  copy->pull = kNoPull;
  if (!copy->ref) {
    admission_.cancel({this, action.pull});
    return;
  }
  withdraw(*copy, action.id);
}

void PullDriver::withdraw(const Copy& copy, const ObjectId& id) {
  const ObjectRef ref = copy.ref.value();
  // One that was deleted was withdrawn then. By now another copy may have its id.
  if (copy.is_shown && store_.look(ref)) directory_.withdraw(id, ref.slot, ref.generation);
  give_up(ref);
}

// While it is on its way to other nodes its memory is not ours to give back.
void PullDriver::give_up(ObjectRef copy) {
  if (pins_.holds(copy)) {
    lingering_.insert(make_pin(copy.slot, copy.generation));
  } else {
    give_back(copy);
  }
}

void PullDriver::on_unheld(ObjectRef ref) {
  if (lingering_.erase(make_pin(ref.slot, ref.generation)) > 0) give_back(ref);
  admission_.wake();
}

void PullDriver::give_back(ObjectRef copy) {
  const auto aborted = store_.abort(copy, kPullSession);
  // It may have been deleted meanwhile, which gives the memory back just the same.
  if (!aborted) log::debug("pull_abort", {{"slot", copy.slot}, {"", aborted.error()}});
  admission_.wake();
}

void PullDriver::handle(const pull_action::ShowReady& action) {
  Copy& copy = copies_[slot_of_pull(action.pull)];
  const auto shown = store_.show_ready(*copy.ref, kPullSession, action.ready_bytes);
  if (!shown || copy.is_shown || !(copy.is_confirmed || is_confirmed(copy.spec))) return;
  copy.is_shown = copy.is_confirmed = true;
  const CreateSpec& spec = copy.spec;
  directory_.report(
      spec.id, {spec.data_bytes, spec.metadata_bytes, spec.origin, spec.version, spec.attributes},
      obj::copy_of(store_.look(*copy.ref)->placement, directory::CopyState::kPartial));
}

// ---- reads --------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::PostRead& action) {
  const CreateSpec& spec = copies_[slot_of_pull(action.ticket.pull)].spec;
  const bool is_part = action.size_bytes < transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  if (has_pulled_cache_) {
    note_use(action.ticket.pull, {action.source.node, action.size_bytes}, ReadVia::kUcx);
  }
  parts_in_flight_++;
  const ReadOrder order{.cookie = cookie_of(action.ticket),
                        .copy = remote_copy(action.id, action.source),
                        .object_offset = action.object_offset,
                        .size_bytes = action.size_bytes,
                        .destination = arena_.data() + action.destination_offset,
                        .is_part = is_part,
                        .data_bytes = spec.data_bytes,
                        .metadata_bytes = spec.metadata_bytes};
  if (offers_.empty() || !take_offer(order)) peers_.post(order);
}

[[gnu::noinline]] bool PullDriver::take_offer(const ReadOrder& order) {
  const std::optional<ReadVia> via = offers_.take(order);
  if (via) on_read_arrived(order.cookie, ReadProof::kSameGeneration, *via);
  return via.has_value();
}

void PullDriver::handle(const pull_action::PostCheck& action) {
  parts_in_flight_++;
  peers_.post(CheckOrder{.cookie = cookie_of(action.ticket),
                         .copy = remote_copy(action.id, action.source)});
}

void PullDriver::handle(const pull_action::CancelPart& action) {
  peers_.cancel(action.node, cookie_of(action.ticket));
}

// ---- ends ---------------------------------------------------------------------------------------

void PullDriver::handle(const pull_action::Failed& action) {
  log::warn("pull_failed", {{"why", to_text(action.first)}, {"others", action.wants - 1}});
}

void PullDriver::stop(uint64_t now_ns) {
  is_stopped_ = true;
  unconfirmed_.drop_all();
  manager().stop(now_ns);
}

}  // namespace obj
