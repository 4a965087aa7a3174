// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/write_service.hh"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "base/fields.hh"

namespace obj::directory {

namespace {

// The shape of the put that a claim announces. Its real version is `version`, or above.
ObjectShape claimed_shape(const writes::Claim& claim, Version version) {
  return {claim.data_bytes, claim.metadata_bytes, 0, version, claim.attributes};
}

writes::Order revoke_for(const writes::Claim& claim) {
  return claim.is_delete() ? writes::Order::kDeleted : writes::Order::kReplaced;
}

}  // namespace

WriteService::WriteService(DirectoryState& state, NodeChannel& nodes, MemberService& members,
                           MissingObjects& missing, ReplicationService& replicas,
                           ClusterFolders& folders)
    : state_(state),
      members_(members),
      queues_(members.queues()),
      missing_(missing),
      reconciler_(replicas.reconciler()),
      turns_(state.holdings().turns()),
      folders_(folders),
      rules_(state, members, missing, folders),
      staging_(state, nodes, members, replicas,
               [this](const ObjectId& id) { due_.push_back(id); }) {
  // The holder may not have a queue yet.
  state_.holdings().set_on_give_way([&nodes](NodeId holder, const PutName& put) {
    nodes.send(holder, Topic::kWrites,
               encode_message(writes::ToNode(writes::GiveWay{put})).bytes());
  });
  replicas.set_publishers([this](const ObjectId& id) {
    const Write* const write = find(id);
    if (write == nullptr || write->stage < Write::Stage::kLinking) return Nodes();
    Nodes publishers = write->awaited;
    if (write->stage == Write::Stage::kLinking && has_node(write->holders, write->writer))
      publishers.push_back(write->writer);
    return publishers;
  });
}

WriteService::Write* WriteService::find(const ObjectId& id) {
  const auto found = writes_.empty() ? writes_.end() : writes_.find(id);
  return found == writes_.end() ? nullptr : &found->second;
}

bool WriteService::is_writing(const ObjectId& id, ScopeId scope) const {
  const auto counts = [scope](const AttributesRef& put) {
    return scope == kNoScope || put->scope == scope;
  };
  const Turns::Turn* const turn = turns_.find(id);
  const auto write = writes_.find(id);
  const auto line = waiting_.find(id);
  const auto waits = [&](const Waiting& each) { return counts(each.claim.attributes); };
  return (turn != nullptr && counts(turn->put.attributes)) ||
         (write != writes_.end() && counts(write->second.claim.attributes)) ||
         (line != waiting_.end() && std::ranges::any_of(line->second, waits));
}

// ---- messages -----------------------------------------------------------------------------------

bool WriteService::on_message(NodeId from, std::span<const std::byte> message) {
  auto batch = decode_batch<writes::ToLeader>(message);
  if (!batch || queues_.find(from) == nullptr) return batch.has_value();
  return std::ranges::all_of(*batch, [&](writes::ToLeader& each) {
    return std::visit([&](auto& decoded) { return take(from, decoded); }, each);
  });
}

bool WriteService::take(NodeId from, writes::Claims& claims) {
  using enum Verdict::Kind;
  turns_.begin_batch();
  writes::Answers answers;
  for (Claim& claim : claims.claims) {
    const ObjectId id = claim.id;
    const bool has_line = !waiting_.empty() && waiting_.contains(id);
    std::optional<Verdict> rival = find_rival(id);
    if (!rival && has_line) rival = Verdict{.kind = kBusy};
    Verdict verdict = rival ? *rival : begin(from, claim);
    if (verdict.kind == kGranted) continue;
    verdict.id = id;
    // The attributes follow by themselves.
    if (verdict.kind == kInherit) verdict = {.id = id, .kind = kBusy};
    if (verdict.is_wait() && claim.kind == Claim::Kind::kExpected) verdict.kind = kExists;
    if (verdict.is_wait() && verdict.kind != kRevoking) {
      waiting_[id].push_back({.node = from, .claim = std::move(claim), .told = verdict});
      if (!rival && verdict.kind == kBusy) due_.push_back(id);
    }
    answers.others.push_back(std::move(verdict));
  }
  // Readers give their copies up at once, so the grants can share this message.
  const auto revoking = std::ranges::count(answers.others, kRevoking, &Verdict::kind);
  revoking > 0 && std::cmp_equal(revoking, claims.claims.size()) ? queues_.tell_later(from, answers)
                                                                 : queues_.tell(from, answers);
  return true;
}

// It goes before every new claim. A holder whose storage has failed in its turn sends it too.
bool WriteService::take(NodeId from, writes::Resume& resume) {
  const ObjectId id = resume.claim.id;
  Write* const write = find(id);
  if (write != nullptr && write->version == resume.version &&
      write->stage >= Write::Stage::kDeciding && write->stage < Write::Stage::kLinking) {
    if (resume.has_call) write->writer = from;
    if (!has_node(write->holders, from)) write->holders.push_back(from);
    write->is_resumed = true;
    enter(*write, std::min(write->stage, Write::Stage::kCommitting));
    due_.push_back(id);
    return true;
  }
  waiting_[id].push_front({from, std::move(resume.claim), resume.version, resume.has_call});
  if (write != nullptr) {
    if (write->stage >= Write::Stage::kLinking) std::erase(write->awaited, from);
    due_.push_back(id);
  } else if (const Turns::Turn* const turn = turns_.find(id);
             turn == nullptr || turn->node == from) {
    this->resume(id);
  }
  return true;
}

bool WriteService::take(NodeId from, const writes::Begin& begin) {
  Write* const write = find(begin.id);
  if (write == nullptr || write->stage != Write::Stage::kStaging || write->writer != from ||
      write->version != 0) {
    return true;
  }
  if (begin.source.location.node.node != from || !needs_copies(begin.source.shape.attributes))
    return false;
  write->version = begin.source.shape.version;
  write->awaited.clear();
  staging_.begin(begin);
  return true;
}

bool WriteService::take(NodeId from, const writes::Staged& staged) {
  staging_.take(from, staged);
  return true;
}

bool WriteService::take(NodeId from, const writes::Replies& replies) {
  for (const PutName& put : replies.items) {
    Write* const write = find(put.id);
    if (write == nullptr || (write->version != 0 && write->version != put.version) ||
        (write->stage != Write::Stage::kAsking && write->stage != Write::Stage::kDeciding) ||
        std::erase(write->awaited, from) == 0) {
      continue;
    }
    write->version = put.version;
    due_.push_back(put.id);
    if (replies.kind == writes::Reply::kDecided) continue;
    std::erase(write->holders, from);
    // The node may owe the removal of a record, which no commit will cancel.
    if (write->claim.is_staged()) staging_.drop(from, put);
    if (write->stage == Write::Stage::kAsking) abort(*write, std::nullopt);
  }
  return true;
}

bool WriteService::take(NodeId from, const writes::Ends& ends) {
  for (const ObjectId& id : ends.items)
    ends.kind == writes::End::kEnded ? on_ended(from, id) : on_declined(from, id);
  return true;
}

void WriteService::on_ended(NodeId node, const ObjectId& id) {
  if (Write* const write = find(id)) {
    if (write->stage < Write::Stage::kLinking || std::erase(write->awaited, node) == 0) return;
    staging_.on_published(node, write->put());
    return advance(*write);
  }
  const Turns::Turn* const turn = turns_.find(id);
  if (turn == nullptr || turn->node != node) return;
  const Tombstone older{id, turn->put.version};
  if (turn->removes()) {
    // A stream's reader may yet report its copy.
    const ObjectShape& old = turn->before.shape;
    if (turn->is_delete && old.version != 0)
      state_.removals().remember(Tombstone::of_put(id, old.version), kNoNode, state_.now_ns());
    state_.removals().remember(older, node, state_.now_ns());
    state_.delete_up_to(older, state_.peer_of(node));
  } else if (!state_.members().holding().empty()) {
    // Had the lost put gone at the grant, a put that fails would have left neither.
    for (const auto& [holder, held] : state_.members().holders_away(id)) {
      if (held.put == 0 || !older.covers(held.put)) continue;
      const Tombstone lost = Tombstone::of_put(id, held.put, held.origin);
      state_.members().forget_held(holder, id);
      (void)note_removal();
      state_.removals().remember(lost, kNoNode, state_.now_ns());
      members_.owe_and_order(holder, lost);
    }
  }
  end_turn(id);
}

void WriteService::on_declined(NodeId node, const ObjectId& id) {
  if (const auto line = waiting_.find(id); line != waiting_.end()) {
    const auto is_it = [node](const Waiting& each) {
      return each.node == node && each.decided == 0;
    };
    const bool has_waited = std::erase_if(line->second, is_it) > 0;
    if (line->second.empty()) waiting_.erase(line);
    if (has_waited) return;
  }
  if (Write* const write = find(id)) {
    if (write->writer != node) return;
    if (write->stage <= Write::Stage::kAsking) return abort(*write, std::nullopt);
    if (write->is_short) write->holders.clear();
    due_.push_back(id);
  } else if (const Turns::Turn* const turn = turns_.find(id);
             turn != nullptr && turn->node == node) {
    end_turn(id);
  }
}

bool WriteService::take(NodeId from, const writes::Applied& applied) {
  if (applied.count > queues_.find(from)->sent) return false;
  for (uint32_t i = 0; i < applied.count; i++) {
    const OrderQueues::Item item = queues_.take_applied(from);
    const Tombstone& removed = item.owed.version != 0 ? item.owed : item.order.tombstone;
    if (applied.is_durable && !item.kind) members_.settle(from, removed);
    // The cursor of a member in the shared log is about to go.
    const bool must_stay = item.waiter != 0 || item.owed.version != 0;
    if (!applied.is_durable && must_stay && item.kind != writes::Order::kSync) {
      const uint64_t change = members_.owe(from, removed);
      if (Write* const write = find(removed.id)) write->change = std::max(write->change, change);
    }
    on_applied(item);
  }
  return true;
}

void WriteService::on_applied(const OrderQueues::Item& item) {
  if (item.kind == writes::Order::kSync) {
    if (--syncs_.at(item.waiter) > 0) return;
    syncs_.erase(item.waiter);
    review_ns_ = 0;
  } else if (Write* const write = find(item.order.tombstone.id);
             write != nullptr && write->number == item.waiter && --write->revokes == 0) {
    due_.push_back(write->claim.id);
  }
}

bool WriteService::take(NodeId from, const writes::Unsynced& /*unsynced*/) {
  unsynced_.insert(from);
  return true;
}

// The revokes of a write reach the holders. Only the records of dead nodes need the table's orders.
void WriteService::on_order(NodeId node, const FreeOrder& order) {
  if (hiding_ == nullptr) return queues_.add(node, {order});
  if (order.writer == kNoNode || queues_.find(node) == nullptr) return;
  queues_.add(node, {.order = order, .waiter = hiding_->number});
  hiding_->revokes++;
}

// ---- claims -------------------------------------------------------------------------------------

std::optional<WriteService::Verdict> WriteService::find_rival(const ObjectId& id) const {
  const Turns::Turn* const turn = turns_.find(id);
  if (turn != nullptr && turn->node != kNoNode && !state_.members().is_present(turn->node))
    return Verdict{.kind = Verdict::Kind::kAwaiting, .node = turn->node};
  if (turn == nullptr && (writes_.empty() || !writes_.contains(id))) return std::nullopt;
  return Verdict{.kind = Verdict::Kind::kBusy};
}

// It leaves the claim as it is if that must wait. REQUIRES: the name has no rival.
WriteService::Verdict WriteService::begin(NodeId writer, Claim& claim) {
  using enum Verdict::Kind;
  const ObjectId id = claim.id;
  missing_.uncover({&id, 1});
  Located shown = state_.describe(id);
  if (Verdict verdict = rules_.judge(writer, claim, shown); verdict.kind != kGranted)
    return verdict;
  const Decisions& decisions = state_.decisions();
  if (decisions.is_failing() && (folders_.folders().files().is_manifest(*claim.attributes) ||
                                 (claim.is_staged() && Staging::needs_commit(claim.attributes)))) {
    return {.kind = kNotStored};
  }
  const AttributesRef old = put_of(id, shown);
  if (!is_prepared(writer, claim, old)) return {.kind = kStoring};
  if (claim.is_staged()) {
    open(writer, std::move(claim), Write::Stage::kStaging).awaited = {writer};
    return {.kind = kStage};
  }
  folders_.rules().on_passed(claim, old);
  if (!claim.needs_free_name()) {
    Parties parties = rules_.parties_of(writer, claim, {id, VersionClock::kObservedMax});
    if (parties.needs_store() && decisions.is_failing()) return {.kind = kNotStored};
    // A node that fetches the put for a move may be about to keep the only copy.
    if (parties.needs_store() || parties.is_valuable || !reconciler_.ordered(id).empty()) {
      open(writer, std::move(claim), Write::Stage::kAsking).awaited = {writer};
      return {.kind = kDecide};
    }
    std::erase(parties.revoked, writer);
    if (!parties.revoked.empty() || !unsynced_.empty() || !syncs_.empty() ||
        !decisions.is_stored_or_failing(note_removal())) {
      open(writer, std::move(claim), Write::Stage::kRevoking).is_short = true;
      due_.push_back(id);
      return {.kind = kRevoking};
    }
    revoke_at_joining(claim, {id, state_.clock().now()});
  }
  grant_short(writer, claim, std::move(shown));
  return {};
}

// The attributes of the put that has the name, which may be missing.
AttributesRef WriteService::put_of(const ObjectId& id, const Located& shown) {
  if (!shown.copies.empty() || missing_.empty()) return shown.shape.attributes;
  const MissingObjects::Entry* const missing = missing_.find(id);
  return missing != nullptr ? missing->attributes : AttributesRef();
}

// False: the write must wait until the store has what the next leader would need to know of it.
bool WriteService::is_prepared(NodeId writer, const Claim& claim, const AttributesRef& old) {
  if (!claim.is_delete() && claim.attributes->name.empty() && old->name.empty()) return true;
  const uint64_t change = folders_.folders().prepare(writer, claim, old);
  if (state_.decisions().is_stored_or_failing(change)) return true;
  storing_.emplace_back(claim.id, change);
  return false;
}

WriteService::Write& WriteService::open(NodeId writer, Claim claim, Write::Stage stage) {
  const ObjectId id = claim.id;
  Write write{++last_number_, writer, std::move(claim), stage, state_.now_ns()};
  write.old = put_of(id, state_.describe(id));
  write.holders = {writer};
  return writes_.insert_or_assign(id, std::move(write)).first->second;
}

// Waiting nodes ask the writer of a put at once, which saves them the trip of the report and of its
// news. That gains nothing for a large object, whose readers may need a tree instead.
void WriteService::grant_short(NodeId writer, Claim& claim, Located before) {
  constexpr uint64_t kSmallBytes = uint64_t{64} << 10;
  const bool removes = !claim.needs_free_name();
  if (!removes && claim.kind != Claim::Kind::kExpected && claim.data_bytes <= kSmallBytes) {
    for (const NodeId node : state_.subscribers_of(claim.id)) {
      if (node != writer) queues_.tell(node, writes::Coming{claim.id, writer});
    }
  }
  state_.holdings().begin_turn(claim.id,
                               {.node = writer,
                                .is_replace = claim.kind == Claim::Kind::kReplace,
                                .is_delete = claim.is_delete(),
                                .put = claimed_shape(claim, state_.clock().now()),
                                .before = std::move(before)},
                               state_.now_ns());
}

// Takes over the name's turn, if there is one. REQUIRES: the first in line is a decided write.
void WriteService::resume(const ObjectId& id) {
  std::list<Waiting>& line = waiting_.at(id);
  const Version version = line.front().decided;
  Write& write = open(line.front().node, line.front().claim, Write::Stage::kDeciding);
  write.version = version;
  write.is_resumed = true;
  write.holders.clear();
  std::erase_if(line, [&](const Waiting& each) {
    if (each.decided != version) return false;
    write.holders.push_back(each.node);
    if (each.has_call) write.writer = each.node;
    return true;
  });
  if (line.empty()) waiting_.erase(id);
  hold_answers(write);
  due_.push_back(id);
}

// A claim that must wait does not hold up those behind it, which may need less. One that waits for
// the store does, since they might store the opposite.
void WriteService::serve(const ObjectId& id) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  std::list<Waiting>& line = found->second;
  if (line.front().decided != 0 && !find_rival(id)) return resume(id);
  for (auto each = line.begin(); each != line.end();) {
    turns_.begin_batch();
    const std::optional<Verdict> rival = find_rival(id);
    if (rival && (rival->kind == Verdict::Kind::kBusy || each->decided != 0)) break;
    Verdict verdict = rival ? *rival : begin(each->node, each->claim);
    verdict.id = id;
    const bool stays = verdict.is_wait() && verdict.kind != Verdict::Kind::kRevoking;
    if (!stays || verdict.kind != each->told.kind || verdict.node != each->told.node)
      queues_.tell(each->node, verdict);
    each->told = std::move(verdict);
    if (each->told.kind == Verdict::Kind::kStoring) break;
    each = stays ? std::next(each) : line.erase(each);
  }
  if (line.empty()) waiting_.erase(found);
}

// ---- writes of several steps --------------------------------------------------------------------

void WriteService::enter(Write& write, Write::Stage stage) {
  write.stage = stage;
  write.moved_ns = state_.now_ns();
  if (stage == Write::Stage::kCommitting && Staging::needs_commit(write.claim.attributes))
    write.change = staging_.commit(write.put(), write.holders);
}

void WriteService::advance(Write& write) {
  using enum Write::Stage;
  if (!write.awaited.empty()) return;
  if (write.stage == kStaging) return end_staging(write);
  if (write.stage == kLinking) return grant_writer(write);
  if (write.stage == kAsking) {
    enter(write, kDeciding);
    for (const NodeId node : write.holders) {
      if (node == write.writer) continue;
      queues_.tell(node, writes::Step::kDecide, write.put());
      write.awaited.push_back(node);
    }
    if (!write.awaited.empty()) return;
  }
  // A delete needs its writer no longer once a copy is gone.
  const bool is_orphaned =
      write.holders.empty() && !(write.claim.is_delete() && write.has_revoked && !write.is_short);
  if (write.stage == kGranted || (is_orphaned && write.revokes == 0)) return finish(write);
  if (is_orphaned) return;
  if (write.stage == kDeciding) enter(write, kCommitting);
  const Decisions& decisions = state_.decisions();
  if (write.stage == kCommitting && decisions.is_stored(write.change)) enter(write, kRevoking);
  // The folder may have become quiet while the write was waiting.
  if (!is_prepared(write.writer, write.claim, write.old)) return;
  if (write.stage == kRevoking && !revoke(write)) return;

  const uint64_t noted = note_removal();
  if (decisions.is_stored(write.change) && decisions.is_stored_or_failing(noted))
    return grant(write);
  if (!decisions.is_failing()) storing_.emplace_back(write.claim.id, std::max(write.change, noted));
}

// The name may have changed meanwhile: by a loss, a TTL, or the return of a lost member.
void WriteService::end_staging(Write& write) {
  using enum Staging::Progress;
  const ObjectId& id = write.claim.id;
  const Staging::Progress progress = staging_.progress(write.put());
  if (progress == kNotStored) return abort(write, Verdict{.kind = Verdict::Kind::kNotStored});
  std::optional<Verdict> verdict;
  if (progress == kComplete) verdict = rules_.judge(write.writer, write.claim, state_.describe(id));
  if (!verdict || verdict->is_wait()) {
    const auto line = waiting_.find(id);
    const auto may_pass = [&](const Waiting& each) {
      return progress != kCopying || each.claim.is_delete();
    };
    if (line != waiting_.end() && state_.now_ns() >= write.moved_ns + kYieldNs &&
        std::ranges::any_of(line->second, may_pass)) {
      abort(write, Verdict{.kind = Verdict::Kind::kAgain});
    }
    return;
  }
  if (verdict->kind != Verdict::Kind::kGranted) return abort(write, verdict);
  folders_.rules().on_passed(write.claim, write.old);
  write.holders = staging_.end(write.put(), false);
  enter(write, Write::Stage::kAsking);
  write.awaited = {write.writer};
  queues_.tell(write.writer, writes::Step::kDecide, write.put());
}

// It runs again after each wait, and so reaches the nodes that have shown up since. True: no other
// node has an older put that anybody may read.
bool WriteService::revoke(Write& write) {
  const ObjectId& id = write.claim.id;
  if (write.revokes > 0 || (!syncs_.empty() && syncs_.begin()->first <= write.sync)) return false;
  // A short write takes its version at its grant.
  const Tombstone older =
      write.is_short ? Tombstone{id, state_.clock().now()} : Tombstone::of_older(write.put());
  const auto is_newer = [&](NodeId, Version put, const Copy&) { return put > write.version; };
  if (!write.is_short && state_.holdings().has_put(id, is_newer)) {
    for (const NodeId node : std::exchange(write.holders, {}))
      queues_.tell(node, writes::Step::kDrop, write.put());
    write.has_revoked = false;
    due_.push_back(id);
    return false;
  }
  // The name of a put is free, unless the leader has changed.
  const bool may_have_value = !write.claim.needs_free_name() || write.is_resumed;
  if (may_have_value && rules_.find_obstacle(id)) return false;

  if (!std::exchange(write.has_revoked, true)) {
    hold_answers(write);
    // A put deletes no value that the leader does not know. That one gives way if it shows up.
    if (may_have_value) {
      write.sync = begin_sync();
      revoke_at_joining(write.claim, older);
      state_.removals().remember(older, write.writer, state_.now_ns());
    }
  }
  Parties parties = rules_.parties_of(write.writer, write.claim, older);
  // Its holders may have removed an older record, and not durably.
  if (write.is_resumed) std::ranges::copy(write.holders, std::back_inserter(parties.revoked));
  if (const auto line = waiting_.find(id); line != waiting_.end()) {
    std::erase_if(line->second, [&](const Waiting& each) {
      const bool is_older = each.decided != 0 && older.covers(each.decided);
      if (is_older) queues_.tell(each.node, writes::Step::kDrop, {id, each.decided});
      return is_older;
    });
    if (line->second.empty()) waiting_.erase(line);
  }
  for (const NodeId node : parties.revoked) {
    if (node != swapper_of(write)) revoke_at(node, write, older);
  }
  for (const NodeId node : parties.debtors) {
    if (has_node(write.revoked, node)) continue;
    write.revoked.push_back(node);
    state_.members().forget_held(node, id, older.version);
    write.change = std::max(write.change, members_.owe_and_order(node, older));
  }
  if (parties.has_unknown_debtors && !has_node(write.revoked, kNoNode)) {
    write.revoked.push_back(kNoNode);
    write.change = std::max(write.change, members_.owe_unreported(older));
  }
  if (!write.is_short) hide(write, older);
  if (parties.has_stored_loss) write.change = state_.decisions().last_change();
  return write.revokes == 0 && (syncs_.empty() || syncs_.begin()->first > write.sync);
}

void WriteService::hold_answers(const Write& write) {
  const ObjectId& id = write.claim.id;
  const Turns::Turn* const earlier = turns_.find(id);
  Located before = earlier != nullptr ? earlier->before : state_.describe(id);
  turns_.begin_batch();
  state_.holdings().begin_turn(id,
                               {.is_replace = !write.claim.is_delete(),
                                .is_delete = write.claim.is_delete(),
                                .before = std::move(before)},
                               state_.now_ns());
}

void WriteService::revoke_at(NodeId node, Write& write, const Tombstone& older) {
  if (has_node(write.revoked, node)) return;
  write.revoked.push_back(node);
  write.revokes++;
  queues_.add(node, {{older}, revoke_for(write.claim), write.number});
}

// A member that has not listed its copies may be pulling the put. It applies all orders before its
// admission, so the write does not wait for it.
void WriteService::revoke_at_joining(const Claim& claim, const Tombstone& older) {
  for (const NodeId node : state_.members().linked_unsynced()) {
    if (!state_.members().has_listed(node)) queues_.add(node, {{older}, revoke_for(claim)});
  }
}

// The older puts are deleted from now on, also if their copies are reported later.
void WriteService::hide(Write& write, const Tombstone& older) {
  Version last = 0;
  state_.holdings().for_each_put(older.id, [&](NodeId /*holder*/, Version put, const Copy&) {
    if (older.covers(put) && std::exchange(last, put) != put)
      state_.removals().remember(Tombstone::of_put(older.id, put), kNoNode, state_.now_ns());
  });
  hiding_ = &write;
  state_.delete_up_to(older,
                      state_.peer_of(write.holders.empty() ? kNoNode : write.holders.front()));
  hiding_ = nullptr;
}

// The node that exchanges its own copy for the new one in one step. Of several holders none may,
// since one would show the new value beside another's old one.
NodeId WriteService::swapper_of(const Write& write) {
  const bool swaps = write.is_short || (write.claim.attributes->replicas == 1 &&
                                        !write.claim.is_delete() && !write.is_resumed);
  return swaps ? write.writer : kNoNode;
}

// Returns the store's change that must be durable before a put is removed. The next leader must
// know who was absent, and which gaps have ended.
uint64_t WriteService::note_removal() {
  members_.note_delete();
  return std::max(members_.absence_change(), folders_.folders().gap_change());
}

// Returns the number of the last sync.
uint64_t WriteService::begin_sync() {
  if (!unsynced_.empty()) syncs_[++last_number_] = unsynced_.size();
  for (const NodeId node : std::exchange(unsynced_, {}))
    queues_.add(node, {.order = {}, .kind = writes::Order::kSync, .waiter = last_number_});
  return last_number_;
}

void WriteService::grant(Write& write) {
  const ObjectId id = write.claim.id;
  if (write.is_short) {
    queues_.tell(write.writer, Verdict{.id = id});
    turns_.begin_batch();
    grant_short(write.writer, write.claim, turns_.find(id)->before);
    writes_.erase(id);
    return;
  }
  enter(write, Write::Stage::kLinking);
  for (const NodeId node : write.holders) {
    if (node == write.writer) continue;
    queues_.tell(node, writes::Step::kGrant, write.put());
    if (!write.claim.is_delete()) write.awaited.push_back(node);
  }
  if (write.awaited.empty()) grant_writer(write);
}

void WriteService::grant_writer(Write& write) {
  if (!has_node(write.holders, write.writer)) return finish(write);
  size_t copies = write.holders.size();
  for (const auto& [holder, copy] : state_.describe(write.claim.id).copies) {
    if (copy.role == CopyRole::kPrimary && copy.state != CopyState::kShared &&
        !has_node(write.holders, holder.node)) {
      copies++;
    }
  }
  using enum writes::Step;
  const writes::Step step = copies < write.claim.attributes->replicas ? kGrantShort : kGrant;
  queues_.tell(write.writer, write.writer == swapper_of(write) ? kSwap : step, write.put());
  enter(write, Write::Stage::kGranted);
  if (write.claim.is_delete()) return finish(write);
  write.awaited = {write.writer};
}

// REQUIRES: the write is not decided, as far as this leader knows.
void WriteService::abort(Write& write, std::optional<Verdict> verdict) {
  if (write.stage == Write::Stage::kStaging && write.version != 0) {
    staging_.end(write.put(), true);
  } else if (write.claim.is_staged() && write.version != 0) {
    for (const NodeId node : write.holders) staging_.drop(node, write.put());
  }
  if (verdict) {
    verdict->id = write.claim.id;
    queues_.tell(write.writer, *verdict);
  }
  finish(write);
}

void WriteService::finish(Write& write) {
  const ObjectId id = write.claim.id;
  // This leader or an earlier one has revoked the old value, and the new one went with its last
  // holder.
  const bool is_missing = write.left != kNoNode && (write.has_revoked || write.is_resumed) &&
                          !write.claim.is_delete() && !state_.holdings().has_put(id);
  if (is_missing)
    missing_.note_unreported(id, claimed_shape(write.claim, write.version), write.left);
  // The reconciler has counted on the copies of all holders.
  if (write.claim.attributes->replicas > 1 && (write.left != kNoNode || write.is_resumed))
    reconciler_.on_copies_changed(id, write.left);
  queues_.release(write.writer);
  writes_.erase(id);
  end_turn(id);
}

// What has waited for the turn is answered before the next one can begin.
void WriteService::end_turn(const ObjectId& id) {
  if (const auto line = waiting_.empty() ? waiting_.end() : waiting_.find(id);
      line != waiting_.end()) {
    if (line->second.front().decided != 0) return resume(id);
    due_.push_back(id);
  }
  if (turns_.find(id) != nullptr) state_.holdings().end_turn(id);
}

// ---- lost connections ---------------------------------------------------------------------------

void WriteService::on_unlinked(NodeId node, const std::deque<OrderQueues::Item>& unapplied) {
  unsynced_.erase(node);
  for (auto line = waiting_.begin(); line != waiting_.end();) {
    std::erase_if(line->second, [&](const Waiting& each) {
      if (each.node == node && each.decided != 0)
        state_.members().note_held(node, each.claim.id, claimed_shape(each.claim, each.decided));
      return each.node == node;
    });
    line = line->second.empty() ? waiting_.erase(line) : std::next(line);
  }
  staging_.on_disconnected(node);
  std::vector<ObjectId> ids;
  for (const auto& [id, write] : writes_) ids.push_back(id);
  for (const ObjectId& id : ids) leave(node, writes_.at(id));
  for (const OrderQueues::Item& item : unapplied) {
    const ObjectId& id = item.order.tombstone.id;
    if (item.waiter != 0 && item.kind && item.kind != writes::Order::kSync)
      state_.members().note_held(node, id, {}, turns_.find(id)->before.shape.attributes->scope);
    on_applied(item);
  }
  note_unreported_turns(node);
}

// The node may have the write as a decided one, or have finished it.
void WriteService::leave(NodeId node, Write& write) {
  using enum Write::Stage;
  const ObjectId id = write.claim.id;
  std::erase(write.revoked, node);
  const bool was_awaited = std::erase(write.awaited, node) > 0;
  const bool has_ended = write.stage >= kLinking && !was_awaited && node != write.writer;
  if (std::erase(write.holders, node) == 0 || has_ended) return;
  const bool may_have_record =
      write.claim.attributes.is_durable() && !Staging::needs_commit(write.claim.attributes);
  if (write.stage == kStaging ? may_have_record : !write.is_short) {
    // It may still have the put that it was to swap.
    const Version put = node == swapper_of(write) || write.claim.is_delete() ? 0 : write.version;
    state_.members().note_held(node, id, claimed_shape(write.claim, put));
    write.left = node;
  }
  due_.push_back(id);
  if (node == write.writer && write.stage <= kAsking && (was_awaited || write.stage == kStaging))
    abort(write, std::nullopt);
}

// The node may have finished these writes and answered their clients.
void WriteService::note_unreported_turns(NodeId node) {
  const Members::Entry* const member = state_.members().find(node);
  if (member == nullptr || !turns_.has_any_of(node)) return;
  Unreported& unreported = unreported_.try_emplace(node, member->record.life).first->second;
  unreported.has_turns = true;
  for (const ObjectId& id : turns_.ids_of(node)) {
    const Turns::Turn turn = *turns_.find(id);
    const auto is_new = [&](NodeId holder, Version put, const Copy&) {
      return holder == node && put > turn.put.version;
    };
    if (state_.holdings().has_put(id, is_new)) continue;
    if (!member->held.contains(id))
      state_.members().note_held(node, id, claimed_shape({.attributes = turn.put.attributes}, 0));
    if (turn.is_delete) {
      unreported.deletes.push_back({id, turn.put.version});
    } else {
      missing_.note_unreported(id, turn.put, node);
      unreported.puts.push_back(id);
    }
  }
}

// The table may show a copy that the node has swapped or deleted, so its turns last until it has
// reported again or the table has given it up. True: nothing is left to do.
bool WriteService::settle(NodeId node, Unreported& unreported) {
  const Members::Entry* const member = state_.members().find(node);
  const bool has_listed = state_.members().has_listed(node);
  if (has_listed) {
    // A node that has not crashed has listed every put that it has made.
    if (member->record.life != unreported.life) unreported.puts.clear();
    for (const ObjectId& id : unreported.puts) missing_.forget_unreported(id, node);
    for (const Tombstone& each : unreported.deletes) {
      if (!state_.holdings().has_put(each.id)) state_.tell_of_delete(each);
    }
  }
  if ((has_listed || !state_.is_alive(node) || !members_.is_silent(node)) &&
      std::exchange(unreported.has_turns, false)) {
    for (const ObjectId& id : turns_.ids_of(node)) end_turn(id);
  }
  return has_listed || member == nullptr;
}

// ---- steps --------------------------------------------------------------------------------------

// The table may be that of a standby, which has not heard of what absent members owe.
void WriteService::on_epoch() {
  waiting_.clear();
  writes_.clear();
  due_.clear();
  storing_.clear();
  unsynced_.clear();
  syncs_.clear();
  unreported_.clear();
  for (const ObjectId& id : turns_.ids()) state_.holdings().end_turn(id);
  staging_.on_epoch();
  for (const auto& [member, owed] : state_.removals().owed()) {
    for (const auto& [key, debt] : owed) {
      if (!debt.tombstone.is_staged) state_.delete_up_to(debt.tombstone);
    }
  }
}

void WriteService::step(uint64_t now_ns) {
  if (!state_.is_leading()) return;
  staging_.step();
  for (; !storing_.empty() && state_.decisions().is_stored_or_failing(storing_.front().second);
       storing_.pop_front()) {
    due_.push_back(storing_.front().first);
  }
  if (now_ns >= review_ns_) review();
  for (const ObjectId& id : std::exchange(due_, {})) {
    Write* const write = find(id);
    write != nullptr ? advance(*write) : serve(id);
  }
  for (auto each = unreported_.begin(); each != unreported_.end();)
    each = settle(each->first, each->second) ? unreported_.erase(each) : std::next(each);
}

// What waits for members, or for time, is looked at again in a tenth of the leader's time at most.
void WriteService::review() {
  constexpr uint64_t kPauseNs = 2'000'000;
  constexpr uint64_t kPauseNsEach = 20'000;
  const uint64_t now_ns = state_.now_ns();
  const uint64_t stall_ns = to_ns(state_.options().inventory_stall_ms);
  review_ns_ = now_ns + std::max(kPauseNs, (writes_.size() + waiting_.size()) * kPauseNsEach);
  Nodes stalled;
  for (const auto& [id, write] : writes_) {
    due_.push_back(id);
    if (write.is_short && now_ns >= write.moved_ns + (kPauseNs / 2)) queues_.release(write.writer);
    if (now_ns >= write.moved_ns + stall_ns)
      std::ranges::copy(write.awaited, std::back_inserter(stalled));
  }
  for (const auto& [id, line] : waiting_) {
    if (!writes_.contains(id)) due_.push_back(id);
  }
  const Turns::Batch* const oldest = turns_.oldest();
  if (oldest != nullptr && !unreported_.contains(oldest->node) &&
      now_ns >= oldest->granted_ns + stall_ns) {
    stalled.push_back(oldest->node);
  }
  for (const NodeId node : stalled) state_.expel(node, "it does not go on with its writes");
  staging_.trim(
      [this](const ObjectId& id) { return writes_.contains(id) || waiting_.contains(id); });
}

uint64_t WriteService::next_deadline_ns() const {
  if (!due_.empty()) return 0;
  return writes_.empty() && waiting_.empty() ? kForeverNs : review_ns_;
}

}  // namespace obj::directory
