// SPDX-License-Identifier: Apache-2.0
#include "node/write/writes.hh"

#include <algorithm>
#include <utility>

#include "node/get/get_service.hh"
#include "node/get/use_notices.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"
#include "node/scope/lifetimes.hh"
#include "node/write/object_deleter.hh"
#include "node/write/write_link.hh"

namespace obj {

using session::Outcome;

namespace {

// A turn that no put has used is given back after so long.
constexpr uint64_t kEarlyNs = 20'000'000;
// Open writes are looked at so often, which notices the loss of the leader.
constexpr uint64_t kReviewNs = 20'000'000;
// A put that misses fast waits so long for a write or a join that is under way.
constexpr uint64_t kBriefNs = 100'000'000;
// A staged put gets this long whatever its timeout. It covers the time for which the reconciler
// retries.
constexpr uint64_t kStagingNs = 6'000'000'000;
// And a decided write this long. The sum stays below the 10 s that libobj waits beyond a deadline.
constexpr uint64_t kDecidedNs = 3'000'000'000;

// If this node dies in an early turn, the end of that claim's scope ends the loss of the name.
bool covers(const Write& early, ScopeId scope) {
  return early.claim.attributes->scope == kNoScope || early.claim.attributes->scope == scope;
}

// The object is not the session's, or is gone. A replace or the replica of another node's put may
// have taken its place.
void refuse_seal(const NodeParts& parts, const FilledPut& filled) {
  const ObjectTable& table = parts.store.table();
  const bool is_taken = table.holds(filled.ref) && parts.held_put(table.id(filled.ref.slot));
  const Error error = parts.store.seal(filled.ref, filled.request.session).error();
  parts.answer(filled.request,
               is_taken && error.code == ErrorCode::kStale ? Outcome::kExists : outcome_of(error));
}

WriteFailure stopping() {
  return {Outcome::kUnavailable, "this node is stopping: use another node"};
}

}  // namespace

// One by one, so that a long line does not nest its destructors.
Writes::~Writes() {
  for (auto line = lines_.begin(); line != lines_.end(); ++line) {
    while (line->second) line.value() = std::move(line->second->next);
  }
}

// ---- the lines ----------------------------------------------------------------------------------

Write* Writes::first(const ObjectId& id) const {
  const auto found = lines_.empty() ? lines_.end() : lines_.find(id);
  return found == lines_.end() ? nullptr : found->second.get();
}

Write* Writes::find(const PutName& put, Stage stage) const {
  Write* const write = first(put.id);
  return write != nullptr && write->version == put.version && write->stage == stage ? write
                                                                                    : nullptr;
}

Write* Writes::find(RequestId request) {
  for (const auto& [id, line] : lines_) {
    for (Write* each = line.get(); each != nullptr; each = each->next.get()) {
      if (each->request == request && !each->is_answered && each->claimant == nullptr) return each;
    }
  }
  return nullptr;
}

bool Writes::has_open(const ObjectId& id) const {
  const Write* const write = first(id);
  return write != nullptr && (write->next || (write->stage != Stage::kEarly &&
                                              write->claim.kind != Claim::Kind::kExpected));
}

bool Writes::is_open(const ObjectId& id, ScopeId scope) const {
  const Write* each = first(id);
  while (each != nullptr && scope != kNoScope && each->claim.attributes->scope != scope)
    each = each->next.get();
  return each != nullptr;
}

uint64_t Writes::oldest_began_ns() const {
  uint64_t oldest_ns = kForeverNs;
  for (const auto& [id, write] : lines_) oldest_ns = std::min(oldest_ns, write->began_ns);
  return oldest_ns;
}

// `visit` may end its write, and no other one of that line.
void Writes::for_each(const std::function<void(Write&)>& visit) {
  std::vector<ObjectId> ids;
  for (const auto& [id, line] : lines_) ids.push_back(id);
  std::vector<Write*> line;
  for (const ObjectId& id : ids) {
    line.clear();
    for (Write* each = first(id); each != nullptr; each = each->next.get()) line.push_back(each);
    for (Write* const each : line) visit(*each);
  }
}

// An early claim that nobody waits for does not hold up a write, unless its answer is on the way.
void Writes::enqueue(Write write) {
  write.began_ns = parts_.now_ns;
  if (Write* const early = first(write.id());
      early != nullptr && early->is_answered && early->claim.needs_free_name() &&
      !early->has_object() && early->stage != Stage::kSent) {
    decline(*early);
    end(*early);
  }
  std::unique_ptr<Write>* place = &lines_[write.id()];
  const bool is_first = !*place;
  while (*place) place = &(*place)->next;
  Write& added = *(*place = std::make_unique<Write>(std::move(write)));
  count(added, true);
  const bool is_hopeless = added.misses_fast && must_give_up(added);
  look_by(is_hopeless ? 0 : parts_.now_ns + kReviewNs);
  if (is_first) begin(added);
}

void Writes::begin(Write& write) {
  // The leader sends the claim back unless this guess is right.
  if (write.claim.inherits != 0) {
    if (const std::optional<LocalPut> own = parts_.puts.current(write.id());
        own && own->hidden == LocalPut::Hidden::kNo) {
      const bool is_manifest = parts_.is_file_scope(own->attributes->scope);
      inherit_from(write, own->version,
                   is_manifest ? without_scope(own->attributes) : own->attributes);
    }
  }
  if (parts_.cluster == nullptr) return follow(write, judge_alone(write));
  write.stage = Stage::kQueued;
  queue_.push_back(write.id());
}

void Writes::end(Write& write) {
  count(write, false);
  const ObjectId id = write.id();
  const bool is_for_lifetimes = write.is_for_lifetimes;
  const auto line = lines_.find(id);
  std::unique_ptr<Write>* place = &line.value();
  const bool was_first = place->get() == &write;
  while (place->get() != &write) place = &(*place)->next;
  *place = std::unique_ptr<Write>(std::move(write.next));
  if (!line->second) {
    extract(lines_, id);
  } else if (was_first) {
    // A node that is alone waits for the timer, so that a long line does not nest its calls.
    parts_.cluster != nullptr ? begin(*line->second) : look_by(0);
  }
  if (is_for_lifetimes) parts_.lifetimes->on_late_put_removed();
}

void Writes::count(Write& write, bool counts) {
  const ScopeId scope = write.claim.attributes->scope;
  if (scope == kNoScope || !write.has_object() || std::exchange(write.is_counted, counts) == counts)
    return;
  const uint64_t own_bytes = write.claim.data_bytes + write.claim.metadata_bytes;
  uint64_t& bytes = unpublished_bytes_[scope];
  bytes = counts ? bytes + own_bytes : bytes - own_bytes;
  if (bytes == 0) extract(unpublished_bytes_, scope);
}

uint64_t Writes::unpublished_bytes(ScopeId scope) const {
  const auto found = unpublished_bytes_.find(scope);
  return found != unpublished_bytes_.end() ? found->second : 0;
}

// ---- requests -----------------------------------------------------------------------------------

[[gnu::noinline]] void Writes::add_write(const FilledPut& filled) {
  const SessionId session = filled.request.session;
  std::optional<Placement> object = parts_.store.staged().find(filled.ref, session);
  if (const auto indexed = object ? std::nullopt : parts_.store.look(filled.ref);
      indexed && indexed->creator == session) {
    object = indexed->placement;
  }
  if (!object) return refuse_seal(parts_, filled);
  const bool is_plain = !object->attributes.is_replacing() && !filled.terms.is_file() &&
                        !directory::needs_copies(object->attributes);
  if (is_plain && parts_.cluster == nullptr) return (void)seal(filled.request, filled.ref);

  const bool is_replace = object->attributes.is_replacing();
  Write write{
      .claim = {object->id, is_replace ? Claim::Kind::kReplace : Claim::Kind::kPut,
                object->data_bytes, object->metadata_bytes, object->attributes, filled.access},
      .request = filled.request,
      .ref = filled.ref,
      .deadline_ns = filled.deadline_ns,
      .misses_fast = filled.terms.misses_fast()};
  write.claim.is_file = filled.terms.is_file() && !object->attributes->name.empty();
  write.claim.guard = filled.terms.guard();
  if (is_replace) {
    write.claim.condition = filled.terms.condition();
    write.claim.inherits = filled.terms.inherits();
    write.asked = object->attributes;
  }
  if (!is_plain || !has_turn(object->id, object->attributes->scope))
    return enqueue(std::move(write));
  end(*first(object->id));
  seal_in_turn(write);
}

bool Writes::seal(RequestId request, ObjectRef ref) {
  const auto sealed = parts_.store.seal(ref, request.session);
  if (!sealed) {
    parts_.answer(request, outcome_of(sealed.error()));
    return false;
  }
  parts_.gets->on_sealed(*sealed);
  parts_.answer(request, *sealed);
  return true;
}

// The reports of a batch of cache objects share one message.
void Writes::seal_in_turn(const Write& write) {
  WriteLink& link = parts_.cluster->write_link;
  seal(write.request, write.ref) ? link.end_turn(write.id()) : link.decline(write.id());
  if (write.claim.attributes.is_cache() && !parts_.store.is_creating_cache(write.request.session))
    parts_.cluster->directory.end_cache_puts();
  parts_.admission.wake();  // the object can be evicted or spilled from now on
}

void Writes::remove(RequestId request, const ObjectId& id, const Access& access,
                    const session::PutTerms& terms) {
  if (!parts_.permits(request, access, "delete", id)) return;
  parts_.counters.deletes++;
  const bool is_alone = parts_.cluster == nullptr;
  if (is_alone && terms.flags == 0 && parts_.lifetimes->folders().is_empty())
    return parts_.deleter->delete_alone(request, id);
  Write write{.claim = {.id = id,
                        .kind = Claim::Kind::kDelete,
                        .access = access,
                        .condition = terms.condition(),
                        .is_file = terms.is_file(),
                        .guard = terms.guard()},
              .request = request,
              .deadline_ns = parts_.now_ns + kWriteTimeoutNs};
  // A staged put, which may wait for a disk, comes after the delete.
  if (is_alone && judge_alone(write).kind == Verdict::Kind::kGranted)
    return parts_.deleter->delete_alone(request, id);
  enqueue(std::move(write));
}

void Writes::remove_put(const PutName& put) {
  enqueue({.claim = {.id = put.id, .kind = Claim::Kind::kDelete, .condition = put.version},
           .is_for_lifetimes = true,
           .is_answered = true});
}

void Writes::claim_early(Claim claim, Claimant& claimant, RequestId request, uint64_t deadline_ns,
                         bool misses_fast) {
  claim.kind = Claim::Kind::kEarly;
  enqueue({.claim = std::move(claim),
           .request = request,
           .claimant = &claimant,
           .deadline_ns = deadline_ns,
           .misses_fast = misses_fast});
}

void Writes::claim_expected(const ObjectId& id, ScopeId scope) {
  if (lines_.size() >= directory::writes::kListMax || lines_.contains(id) ||
      !parts_.cluster->membership.is_admitted() || parts_.cluster->replication.is_closed()) {
    return;
  }
  enqueue({.claim = {.id = id,
                     .kind = Claim::Kind::kExpected,
                     .attributes = AttributesRef(Attributes{.scope = scope})},
           .deadline_ns = 0,
           .is_answered = true});
}

bool Writes::has_turn(const ObjectId& id, ScopeId scope) const {
  const Write* const write = first(id);
  return write != nullptr && write->stage == Stage::kEarly && covers(*write, scope) &&
         parts_.now_ns < write->deadline_ns && parts_.cluster->write_link.may_use_grant();
}

void Writes::give_back(const ObjectId& id, const std::optional<RequestId>& create) {
  for (Write* each = first(id); each != nullptr; each = each->next.get()) {
    if (create ? each->claimant == nullptr || each->request != *create
               : each->stage != Stage::kEarly) {
      continue;
    }
    decline(*each);
    return end(*each);
  }
}

// ---- claims and verdicts ------------------------------------------------------------------------

directory::writes::Claims Writes::take_claims() {
  constexpr size_t kClaimBytesMax = 80;  // without its attributes
  constexpr size_t kClaimsMax = 768;     // so that their verdicts fit into one message too
  directory::writes::Claims batch;
  size_t bytes = 0;
  size_t taken = 0;
  for (; taken < queue_.size() && batch.claims.size() < kClaimsMax; taken++) {
    Write* const write = first(queue_[taken]);
    if (write == nullptr || write->stage != Stage::kQueued) continue;
    bytes += kClaimBytesMax + encoded_bytes(write->claim.attributes);
    if (bytes > directory::kTopicMessageBytesMax) break;
    write->stage = Stage::kSent;
    batch.claims.push_back(write->claim);
    in_flight_.push_back(write->id());
  }
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(taken));
  return batch;
}

// A write that has ended meanwhile has declined its claim.
bool Writes::on_answers(const directory::writes::Answers& answers) {
  if (in_flight_.empty()) return false;
  const Verdict granted;
  auto other = answers.others.begin();
  for (const ObjectId& id : in_flight_) {
    const bool is_other = other != answers.others.end() && other->id == id;
    const Verdict& verdict = is_other ? *other++ : granted;
    if (Write* const write = first(id); write != nullptr && write->stage == Stage::kSent)
      follow(*write, verdict);
  }
  in_flight_.clear();
  return true;
}

void Writes::on_verdict(const Verdict& verdict) {
  Write* const write = first(verdict.id);
  if (write != nullptr && (write->stage == Stage::kWaiting || write->stage == Stage::kStaging))
    follow(*write, verdict);
}

void Writes::follow(Write& write, const Verdict& verdict) {
  using enum Verdict::Kind;
  if (verdict.kind <= kStage) {
    write.stage = Stage::kWaiting;
    return go_ahead(write, verdict.kind);
  }
  if (verdict.is_wait()) {
    write.stage = parts_.cluster != nullptr ? Stage::kWaiting : Stage::kInLine;
    write.wait = verdict.kind;
    write.awaited = verdict.node;
    if (write.misses_fast && parts_.cluster != nullptr) check(write);
    return;
  }
  if (verdict.kind > kInherit) return refuse(write, verdict);
  begin_again(write);
  if (verdict.kind == kInherit) inherit_from(write, verdict.version, verdict.attributes);
}

// The leader may have given this node up, and the name to another, if the node has no lease.
void Writes::go_ahead(Write& write, Verdict::Kind kind) {
  if (parts_.cluster != nullptr && !parts_.cluster->write_link.may_use_grant()) {
    decline(write);
    return begin_again(write);
  }
  if (!write.has_object() && !write.claim.is_delete()) return hold_early(write);
  if (write.claim.kind == Claim::Kind::kReplace &&
      !parts_.permits(write.request, write.claim.access, "replace", write.id())) {
    write.is_answered = true;
    return fail(write, {});
  }
  if (const auto failure = find_objection(write)) return fail(write, *failure);
  if (write.claim.kind == Claim::Kind::kPut && kind == Verdict::Kind::kGranted) {
    parts_.cluster != nullptr ? seal_in_turn(write) : (void)seal(write.request, write.ref);
    return end(write);
  }
  if (parts_.cluster == nullptr && write.claim.is_delete()) return delete_alone(write);

  take_version(write);
  const PutName put = write.put();
  if (kind == Verdict::Kind::kStage) {
    write.stage = Stage::kStaging;
    if (parts_.cluster != nullptr) return parts_.cluster->write_link.stager().begin(put);
    return parts_.staged.store(put, [](const Result<void>&, const std::string&) {});
  }
  if (parts_.cluster == nullptr) return publish_alone(write);
  write.stage = Stage::kStaging;
  Holdership& holder = parts_.cluster->write_link.holdership();
  const bool is_delete = write.claim.is_delete();
  kind == Verdict::Kind::kDecide ? holder.decide(put, is_delete) : holder.swap(put, is_delete);
}

// A filled put that has come meanwhile takes the turn over.
void Writes::hold_early(Write& write) {
  const ObjectId id = write.id();
  write.stage = Stage::kEarly;
  write.is_answered = true;
  write.deadline_ns = parts_.now_ns + kEarlyNs;
  look_by(write.deadline_ns);
  const RequestId request = write.request;
  Claimant* const claimant = std::exchange(write.claimant, nullptr);
  if (Write* const next = write.next.get()) {
    const bool is_plain =
        next->claim.needs_free_name() && !next->claim.is_staged() && !next->claim.is_file;
    const bool takes_over = is_plain && covers(write, next->claim.attributes->scope);
    if (takes_over && !next->has_object()) next->claim.attributes = write.claim.attributes;
    if (!takes_over) decline(write);
    end(write);
    if (takes_over) follow(*next, {});
  } else if (directory::needs_copies(write.claim.attributes)) {
    give_back(id);
  }
  if (claimant != nullptr) claimant->on_granted(request);
}

// What this node has against the put.
std::optional<WriteFailure> Writes::find_objection(const Write& write) const {
  if (!write.has_object()) return std::nullopt;
  const ObjectId& id = write.id();
  const bool is_staged = parts_.store.staged().find(write.ref, write.creator()).has_value();
  if (!is_staged && !parts_.store.look(write.ref)) {  // by a replace, or the end of its scope
    const bool is_taken = write.claim.needs_free_name() && parts_.held_put(id);
    return WriteFailure{is_taken ? Outcome::kExists : Outcome::kNotFound};
  }
  if (parts_.cluster != nullptr && parts_.cluster->replication.is_closed()) return stopping();
  if (write.claim.basis != 0) {
    if (auto lack = find_lack(parts_, write.claim.attributes)) {
      lack->why = "it inherits that from the object that it replaces: " + lack->why;
      return lack;
    }
  }
  if (!is_staged) return std::nullopt;
  if (!parts_.store.staged().can_link(id))
    return WriteFailure{Outcome::kLimit, "its index chain is full"};
  const std::optional<Version> wanted = write.claim.condition;
  if (wanted && parts_.is_withheld(id) && (*wanted == 0 || parts_.cluster == nullptr)) {
    return WriteFailure{Outcome::kUnavailable,
                        "its version cannot be compared: this node withholds an object with this "
                        "id until it knows whether that was deleted; try again, or delete the id"};
  }
  return std::nullopt;
}

Write::Verdict Writes::judge_alone(const Write& write) const {
  const auto kind = write.claim.is_staged() ? Verdict::Kind::kStage : Verdict::Kind::kGranted;
  return parts_.lifetimes->folders().judge(write.claim).value_or(Verdict{.kind = kind});
}

// With version 0 the name is free.
void Writes::inherit_from(Write& write, Version basis, const AttributesRef& old) {
  Inherits inherits = write.claim.inherits;
  if (parts_.cluster == nullptr) inherits &= kInheritDurability | kInheritScope | kInheritTtl;
  write.claim.basis = basis;
  set_attributes(write, basis != 0 ? inherit(write.asked, inherits, old) : write.asked);
}

void Writes::set_attributes(Write& write, const AttributesRef& attributes) {
  if (attributes == write.claim.attributes) return;
  count(write, false);
  write.claim.attributes = attributes;
  count(write, true);
}

// The verdict has carried the leader's clock, so the version is above all that the leader knows.
void Writes::take_version(Write& write) {
  VersionClock& clock = parts_.store.clock();
  const SessionId creator = write.creator();
  write.version = clock.stamp();
  if (!write.has_object()) return;
  StagedObjects& staged = parts_.store.staged();
  if (!staged.find(write.ref, creator)) staged.unlink(write.ref);
  AttributesRef attributes = write.claim.attributes;
  if ((write.claim.inherits & kInheritTtl) != 0 && attributes->ttl_ms != 0) {
    // Counted in whole milliseconds of the clock, so that many updates do not move the end.
    const uint64_t age_ns = parts_.saved_clock.save(clock).age_ns(write.claim.basis);
    const uint64_t age_ms = (write.version / to_ns(1)) - ((write.version - age_ns) / to_ns(1));
    Attributes shortened = *attributes;
    shortened.ttl_ms -= std::min(shortened.ttl_ms - 1, age_ms);
    attributes = AttributesRef(std::move(shortened));
  }
  if (write.claim.inherits != 0) staged.set_attributes(write.ref, attributes);
  const Placement object = staged.find(write.ref, creator).value();
  write.origin = parts_.staged.add(write.ref, write.version, choose_origin(write, object)).origin;
}

// The origin of another put of the id would make the two one. Returns 0 if the put keeps the origin
// of its slot.
uint32_t Writes::choose_origin(const Write& write, const Placement& object) const {
  const std::optional<uint32_t> taken = parts_.held_origin(write.id());
  const uint32_t own = parts_.puts.origin_of(object);
  // Storage tells records apart by their origin, so each attempt has its own.
  if (!write.claim.is_staged() && own != taken) return 0;
  auto origin = static_cast<uint32_t>(hash(write.id(), write.version ^ own));
  while (origin == 0 || origin == taken) origin++;
  return origin;
}

// Its client hears of it when no older record can return.
void Writes::publish_alone(Write& write) {
  const PutName put = write.put();
  const RequestId request = write.request;
  const bool is_answered = write.is_answered;
  const bool has_replaced = parts_.puts.current(put.id).has_value();
  end(write);
  const Placement object = parts_.staged.publish(put).value();
  parts_.deleter->delete_older(put);
  if (is_answered) return;
  parts_.deleter->secure(
      directory::Tombstone::of_older(put), has_replaced,
      [this, request, object](const Result<void>& result, const std::string& why) {
        result ? parts_.answer(request, object)
               : parts_.answer_unknown(request, Outcome::kUnavailable,
                                       "it is replaced, and the old value is " + why);
      });
}

void Writes::delete_alone(Write& write) {
  const RequestId request = write.request;
  const ObjectId id = write.id();
  end(write);
  parts_.deleter->delete_alone(request, id);
}

// REQUIRES: the leader has no claim of it any more.
void Writes::begin_again(Write& write) {
  if (write.stage == Stage::kStaging) parts_.staged.take_back(write.put());
  write.stage = Stage::kInLine;
  write.wait = Verdict::Kind::kGranted;
  if (parts_.cluster == nullptr) return look_by(0);
  write.stage = Stage::kQueued;
  queue_.push_back(write.id());
}

// The turns of the last connection are void, and its claims unanswered.
void Writes::on_new_connection() {
  queue_.clear();
  in_flight_.clear();
  std::vector<ObjectId> void_turns;
  for (const auto& [id, write] : lines_) {
    if (write->stage == Stage::kEarly || write->claim.kind == Claim::Kind::kExpected) {
      void_turns.push_back(id);
    } else if (write->stage < Stage::kDecided) {
      begin_again(*write);
    }
  }
  for (const ObjectId& id : void_turns) end(*first(id));
}

// ---- staged and decided writes ------------------------------------------------------------------

void Writes::on_stored(const PutName& put, const Result<void>& result, const std::string& why) {
  Write* const write = find(put, Stage::kStaging);
  if (write == nullptr) return;
  if (!result) return fail(*write, storage_failure(why));
  if (parts_.cluster != nullptr) return;
  if (const Verdict verdict = judge_alone(*write); verdict.kind != Verdict::Kind::kStage)
    return verdict.is_wait() ? begin_again(*write) : refuse(*write, verdict);
  if (const auto failure = find_objection(*write)) return fail(*write, *failure);
  // A start would prefer the record of a put that was made meanwhile.
  const std::optional<LocalPut> current = parts_.puts.current(put.id);
  current && current->version > put.version ? begin_again(*write) : publish_alone(*write);
}

void Writes::on_replicas(const replication::Answer& answer) {
  Write* const write = first(answer.id);
  if (write == nullptr || write->origin != answer.origin) return;
  if (write->stage != Stage::kStaging && write->stage != Stage::kRepairing) return;
  std::optional<WriteFailure> failure = failure_of(answer);
  // A holder that has dropped out may return before the timeout.
  if (failure && replication::is_shortage(answer.code)) {
    if (write->short_at_ns == 0 && write->deadline_ns == kForeverNs)
      log::warn("put_waits_without_timeout", {{"id", to_hex(answer.id)}, {"why", failure->why}});
    write->shortage = std::make_unique<WriteFailure>(std::move(*failure));
    write->short_at_ns = parts_.now_ns;
  } else if (write->stage == Stage::kStaging) {
    if (failure) fail(*write, *failure);
  } else {
    const auto object = parts_.store.look_up(answer.id);
    Placement put = object ? object->placement : Placement{};
    put.version = write->version;
    if (!failure && !std::exchange(write->is_answered, true)) parts_.answer(write->request, put);
    if (failure) doubt(*write, "it is stored, but lacks replicas for now: " + failure->why);
    check(*write);
  }
}

void Writes::on_admitted() {
  for (const auto& [id, write] : lines_) {
    if (write->stage == Stage::kRepairing)
      parts_.cluster->replication.replicate(id, write->origin, false);
  }
}

void Writes::on_decided(const PutName& put) {
  Write* const write = find(put, Stage::kStaging);
  if (write == nullptr) return;
  write->stage = Stage::kDecided;
  write->deadline_ns = std::max(write->deadline_ns, parts_.now_ns + kDecidedNs);
}

void Writes::on_finished(const PutName& put, const Placement* object, bool has_replicas) {
  Write* const write = find(put, Stage::kDecided);
  if (write == nullptr) return;
  if (write->is_answered) return end(*write);
  if (!has_replicas) {
    count(*write, false);
    write->stage = Stage::kRepairing;
    return parts_.cluster->replication.replicate(put.id, write->origin, false);
  }
  object != nullptr ? parts_.answer(write->request, *object)
                    : parts_.answer(write->request, Outcome::kOk);
  end(*write);
}

void Writes::on_dropped(const PutName& put) {
  if (Write* const staged = find(put, Stage::kStaging)) {
    fail(*staged, {Outcome::kUnavailable, "its copy was removed before it took effect: try again"});
  } else if (Write* const decided = find(put, Stage::kDecided)) {
    doubt(
        *decided,
        "this node lost the leader during the write, which may have taken effect: read the value");
    end(*decided);
  }
}

// ---- time passes --------------------------------------------------------------------------------

void Writes::look_by(uint64_t due_ns) {
  review_ns_ = std::min(review_ns_, due_ns);
  timer_.fire_by(review_ns_);
}

void Writes::review() {
  review_ns_ = kForeverNs;
  if (lines_.empty()) return lines_.rehash(0);
  look_by(parts_.now_ns + kReviewNs);
  for_each([this](Write& write) { check(write); });
}

void Writes::check(Write& write) {
  // The reconciler repeats a shortage that lasts within this time.
  constexpr uint64_t kShortageValidNs = 5'000'000'000;
  const uint64_t now_ns = parts_.now_ns;
  const bool is_late = now_ns >= write.deadline_ns;
  const bool is_short = write.shortage && now_ns < write.short_at_ns + kShortageValidNs;
  if (write.stage == Stage::kEarly) {
    is_late ? give_back(ObjectId(write.id())) : look_by(write.deadline_ns);
  } else if (write.stage == Stage::kDecided) {
    if (!is_late) return;
    doubt(write, "the write is decided and will take effect, but has not ended in time: " +
                     parts_.cluster->directory.why_no_leader());
  } else if (write.stage == Stage::kRepairing) {
    if (!is_late && !write.next && !write.is_answered) return;
    doubt(write, "it is stored, but lacks replicas for now: " +
                     (is_short ? write.shortage->why : "a holder has failed"));
    parts_.cluster->replication.replicate(write.id(), write.origin, true);
    end(write);
  } else if (is_short && (is_late || (write.next && write.next->claim.is_delete()))) {
    fail(write, WriteFailure(*write.shortage));
  } else if (write.stage == Stage::kStaging) {
    if (is_late && now_ns >= write.began_ns + kStagingNs)
      fail(write, unstaged_failure(parts_, write));
  } else if (must_give_up(write)) {
    fail(write, undecided_failure(parts_, write));
  } else if (write.stage == Stage::kInLine && first(write.id()) == &write) {
    begin(write);
  }
}

bool Writes::must_give_up(const Write& write) const {
  const uint64_t waited_ns = parts_.now_ns - write.began_ns;
  if (parts_.now_ns >= write.deadline_ns && waited_ns >= kLeastNs) return true;
  if (!write.misses_fast || parts_.cluster == nullptr) return false;
  const directory::DirectoryClient& directory = parts_.cluster->directory;
  if (!directory.has_leader())
    return directory.connected() || directory.trouble() || waited_ns >= kBriefNs;
  if (write.wait == Verdict::Kind::kAwaiting && write.awaited != directory::kNoNode) return true;
  return waited_ns >= kBriefNs && write.stage != Stage::kSent &&
         write.wait != Verdict::Kind::kRevoking && write.wait != Verdict::Kind::kStoring;
}

// ---- failures -----------------------------------------------------------------------------------

void Writes::refuse(Write& write, const Verdict& verdict) {
  if (write.stage == Stage::kStaging) parts_.staged.take_back(write.put());
  write.stage = Stage::kInLine;  // the leader has ended the claim
  if (verdict.kind == Verdict::Kind::kExists && verdict.node != directory::kNoNode &&
      !write.is_answered) {
    parts_.cluster->uses.note(verdict.node, write.id(), 0);
  }
  // A leader that has lost its store shows the record of an earlier attempt.
  if (verdict.kind == Verdict::Kind::kMismatch && verdict.version == write.version &&
      write.version != 0)
    doubt(write, "the directory has lost its state during the write: read the value");
  const bool is_not_owner = verdict.kind == Verdict::Kind::kNotOwner;
  if (write.is_answered || (!is_not_owner && verdict.kind != Verdict::Kind::kNoRoom))
    return fail(write, refusal_of(write, verdict));
  const RequestId request = write.request;
  const WriteFailure failure = refusal_of(write, verdict);
  const Claim claim = write.claim;
  write.is_answered = true;
  fail(write, failure);
  if (!is_not_owner)
    return parts_.answer(request, failure.outcome, failure.why, session::kFullMemoryLimit);
  const std::string what = claim.needs_free_name() ? "lost object " : "object ";
  parts_.refuse(request, claim.access,
                {claim.is_delete() ? "delete" : "replace", what + to_hex(claim.id), verdict.owner});
}

// A record that the put has written would be served after a crash, so the answer waits until it is
// gone for good. REQUIRES: the write is not decided.
void Writes::fail(Write& write, const WriteFailure& failure) {
  if (write.stage == Stage::kStaging) parts_.staged.take_back(write.put());
  decline(write);
  const RequestId request = write.request;
  const PutName put = write.put();
  const bool is_answered = write.is_answered;
  const bool is_cache = write.claim.attributes.is_cache();
  const bool had_record = put.version != 0 && write.claim.attributes.is_durable();
  if (write.claimant != nullptr) write.claimant->on_refused(request);
  if (write.has_object() && put.version == 0) {
    (void)parts_.store.abort(write.ref, request.session);
  } else if (write.has_object() && parts_.store.staged().find(write.ref, kStagedSession)) {
    parts_.store.staged().drop(write.ref);
  }
  parts_.admission.wake();
  end(write);
  if (is_cache && parts_.cluster != nullptr && !parts_.store.is_creating_cache(request.session))
    parts_.cluster->directory.end_cache_puts();
  const auto answer = [=, this](const Result<void>& result, const std::string& why) {
    if (is_answered) return;
    result ? parts_.answer(request, failure.outcome, failure.why)
           : parts_.answer_unknown(request, failure.outcome, "the new value is " + why);
  };
  had_record ? parts_.deleter->secure(directory::Tombstone::of_staged(put), false, answer)
             : answer({}, "");
}

void Writes::decline(Write& write) const {
  if (parts_.cluster != nullptr && write.stage >= Stage::kSent)
    parts_.cluster->write_link.decline(write.id());
  write.stage = Stage::kInLine;
}

void Writes::doubt(Write& write, const std::string& why) const {
  if (!std::exchange(write.is_answered, true))
    parts_.answer_unknown(write.request, Outcome::kUnavailable, why);
}

// ---- ends from outside --------------------------------------------------------------------------

void Writes::cancel(RequestId request) {
  Write* const write = find(request);
  if (write == nullptr || !write->has_object()) return;
  if (write->stage < Stage::kDecided) return fail(*write, {Outcome::kCancelled});
  write->deadline_ns = std::min(write->deadline_ns, parts_.now_ns + kDecidedNs);
}

void Writes::end_session(SessionId session) {
  for_each([&](Write& write) {
    if (write.request.session != session || write.claimant != nullptr ||
        std::exchange(write.is_answered, true)) {
      return;
    }
    if (write.has_object() && write.stage < Stage::kDecided) fail(write, {});
  });
}

// The end of a scope frees only older versions, and some of these puts have yet to take theirs.
void Writes::on_scope_ended(ScopeId scope) {
  for_each([&](Write& write) {
    if (!write.has_object() || write.claim.attributes->scope != scope) return;
    const std::string why = "its scope has ended during the put";
    write.stage < Stage::kDecided ? fail(write, {Outcome::kNotFound, why}) : doubt(write, why);
  });
  // A grant would link these after the end.
  for (const PutName& put : parts_.staged.all()) {
    if (parts_.staged.find(put)->attributes->scope == scope) parts_.staged.drop(put);
  }
}

void Writes::fail_undecided_puts() {
  for_each([this](Write& write) {
    if (write.has_object() && write.stage < Stage::kDecided) fail(write, stopping());
  });
}

bool Writes::can_repeat(RequestId request) {
  const Write* const write = find(request);
  return write != nullptr && write->version == 0;
}

void Writes::take_back(RequestId request, bool is_inline) {
  Write* const write = find(request);
  if (write == nullptr) return;
  if (is_inline) (void)parts_.store.abort(write->ref, request.session);
  decline(*write);
  end(*write);
  parts_.answer(request, Outcome::kCancelled);
}

void Writes::give_up_unrepeatable() {
  for_each([this](Write& write) {
    if (write.version == 0) return;
    if (write.stage < Stage::kDecided) return fail(write, unstaged_failure(parts_, write));
    write.deadline_ns = 0;
    check(write);
  });
}

void Writes::give_back_all() {
  for_each([this](Write& write) {
    if (write.stage >= Stage::kStaging) return;
    decline(write);
    end(write);
  });
}

}  // namespace obj
