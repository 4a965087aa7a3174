// SPDX-License-Identifier: Apache-2.0
#include "directory/server/member_service.hh"

#include <algorithm>
#include <variant>

#include "base/clock.hh"
#include "base/fields.hh"
#include "base/log.hh"
#include "base/memory_limit.hh"

namespace obj::directory {
namespace {

constexpr const char* kCannotRecord =
    "the directory cannot store a new member; check its state_directory";

void note_lives(const membership::Hello& hello, MemberRecord& record) {
  const auto has_ended = [](uint64_t& known, uint64_t life) {
    const uint64_t before = std::exchange(known, life);
    return before != 0 && before != life;
  };
  if (has_ended(record.life, hello.life)) record.forgot = std::max(record.forgot, Forgot::kMemory);
  if (has_ended(record.storage_life, hello.storage_life)) record.forgot = Forgot::kStorage;
}

}  // namespace

// Adds the member if it is new. Returns the store's change, or 0 if its record is the same.
template <class Change>
uint64_t MemberService::update(NodeId node, Change&& change) {
  const bool is_new = !members_.is_member(node);
  uint64_t stored = 0;
  members_.change(node, [&](Members::Entry& entry) {
    const MemberRecord before = entry.record;
    if (is_new) entry.absent_since_ns = state_.now_ns();
    change(entry);
    if (is_new || entry.record != before) {
      stored = state_.decisions().put(DecisionTable::kMembers, decision_key(node), entry.record);
    }
    if (entry.record.is_absent && !before.is_absent) absence_change_ = stored;
  });
  const Members::Entry& entry = *members_.find(node);
  const MemberRecord& record = entry.record;
  removals_.set_cursor(node, record.owes_log ? std::optional(record.log_cursor) : std::nullopt);
  state_.set_known_absentee(node, record.is_absent && entry.are_copies_known);
  may_lack_cursors_ = true;
  return stored;
}

void MemberService::on_epoch() {
  for (const NodeId node : members_.absent()) state_.set_known_absentee(node, false);
  members_ = {};
  notices_.clear();
  may_lack_cursors_ = true;
  queues_.clear();
  absences_.on_epoch();
  links_.clear();
  pending_.clear();
  removed_.clear();
  mail_.clear();
  replies_.clear();
  has_lost_store_ = false;
  state_.set_knows_members(state_.decisions().epoch().has_value());
  absence_change_ = inherited_until_ns_ = told_owed_ = 0;
  clock_change_ = clock_lead_ns_ = 0;
  const auto records = state_.decisions().load<MemberRecord>(DecisionTable::kMembers);
  earlier_leases_end_ns_ = 0;
  for (const MemberRecord& record : records) {
    earlier_leases_end_ns_ =
        std::max(earlier_leases_end_ns_, state_.now_ns() + to_ns(record.lease_ms));
  }
  for (const MemberRecord& record : records) {
    if (record.former_since != 0) {
      members_.add_former(record);
      continue;
    }
    members_.change(record.node, [&](Members::Entry& entry) {
      entry.record = record;
      entry.absent_since_ns = state_.now_ns();
      entry.is_refused = true;
      if (record.lease_ms != 0) entry.silent_until_ns = earlier_leases_end_ns_;
    });
    if (record.owes_log) removals_.set_cursor(record.node, record.log_cursor);
  }
  for (const auto& each : folders_.on_epoch()) {
    if (members_.is_member(each.first))
      update(each.first, [&](Members::Entry& entry) { entry.record.life = each.second; });
  }
  had_members_ = !members_.all().empty() || !members_.former().empty();
  count_unaccounted();
}

// ---- leases -------------------------------------------------------------------------------------

// The notice precedes each later renewal. So when the member's silence ends, every node has heard
// of it or has no lease, and nobody acknowledges anything.
void MemberService::set_refused(NodeId node, bool is_refused) {
  if (members_.find(node)->is_refused == is_refused) return;
  tell_all(membership::Absence{node, is_refused});
  const uint64_t leases_end_ns = state_.now_ns() + to_ns(state_.options().loss_timeout_ms);
  members_.change(node, [&](Members::Entry& entry) {
    entry.is_refused = is_refused;
    entry.silent_until_ns = is_refused ? std::max(leases_end_ns, earlier_leases_end_ns_) : 0;
  });
}

// False: a predecessor on another host may be frozen, and its clients may still read.
bool MemberService::record_lease(NodeId node, Link& link) {
  const uint64_t host = hash(object_id_from_name(host_of(state_.node(node).info.address)), 0);
  const Members::Entry& entry = *members_.find(node);
  if (entry.record.host != host && entry.record.host != 0 && is_silent(node)) return false;
  const uint64_t change = update(node, [&](Members::Entry& changed) {
    changed.record.lease_ms = std::max(changed.record.lease_ms, state_.options().loss_timeout_ms);
    changed.record.host = host;
  });
  link.lease_change = std::max(link.lease_change, change);
  link.change = std::max(link.change, change);
  return true;
}

// A long inventory for a new leader must not cost the lease, so such a member stays silent instead.
void MemberService::take(NodeId from, const membership::Renew& renew) {
  const Members::Entry& entry = *members_.find(from);
  const uint32_t lease_ms = state_.options().loss_timeout_ms;
  if (!state_.decisions().is_stored(links_.at(from).lease_change) &&
      (cannot_record() || !state_.decisions().is_failing())) {
    return;
  }
  if (entry.stage != MemberStage::kPresent) {
    if (entry.stage < MemberStage::kListing || entry.record.is_absent || !is_silent(from)) return;
    members_.change(from, [&](Members::Entry& changed) {
      changed.silent_until_ns =
          std::max(changed.silent_until_ns, state_.now_ns() + to_ns(lease_ms));
    });
  }
  tell(from, membership::Renewed{renew.sent, lease_ms});
}

// A member that joins again fetches under its old lease, and reports such a copy only in its list.
void MemberService::on_subscribed(NodeId node, std::span<const ObjectId> ids) {
  if (members_.has_listed(node) || !is_silent(node)) return;
  const Members::Entry& entry = *members_.find(node);
  for (const ObjectId& id : ids) {
    if (!entry.held.contains(id)) members_.note_held(node, id, state_.describe(id).shape);
  }
}

NodeId MemberService::silent_holder(const ObjectId& id) {
  std::vector<NodeId> nodes(members_.unreported().begin(), members_.unreported().end());
  // The table has a member's copies for a second after its connection's end.
  state_.holdings().for_each_put(id,
                                 [&](NodeId node, Version, const Copy&) { nodes.push_back(node); });
  for (const auto& [node, held] : members_.holders_away(id)) nodes.push_back(node);
  const auto found = std::ranges::find_if(nodes, std::bind_front(&MemberService::is_silent, this));
  return found == nodes.end() ? kNoNode : *found;
}

// ---- for writes ---------------------------------------------------------------------------------

bool MemberService::has_stored_clock() {
  const uint64_t lead_ns = state_.clock().now() - state_.now_ns();
  if (static_cast<int64_t>(lead_ns - clock_lead_ns_) > int64_t{kClockToleranceNs}) {
    clock_lead_ns_ = lead_ns;
    clock_change_ = state_.history().add_mark(state_.clock());
  }
  return state_.decisions().is_stored_or_failing(clock_change_);
}

void MemberService::note_delete() {
  absence_change_ = std::max(absence_change_, state_.history().note_delete(state_.clock()));
}

// One that has been absent for the loss timeout no longer counts, also if its heartbeats pass. A
// leader in the minority still waits for one with storage, so that a power cut frees no name.
bool MemberService::may_return(NodeId node) const {
  const Members::Entry& entry = *members_.find(node);
  const uint64_t away_ms = (state_.now_ns() - entry.absent_since_ns) / 1'000'000;
  const bool is_overdue = away_ms >= state_.options().loss_timeout_ms &&
                          (members_.hears_half() || entry.record.lacks_storage) &&
                          state_.restart_ns_left(node) == 0 && !is_silent(node);
  return entry.record.is_absent && !entry.record.is_lost && !is_overdue;
}

uint64_t MemberService::owe(NodeId node, const Tombstone& tombstone) {
  const Members::Entry* const entry = members_.find(node);
  if (entry == nullptr || entry->record.is_written_off) return absence_change_;
  const uint64_t change = removals_.owe(node, tombstone);
  return std::max(change, limit_removals());
}

// A member's cursor precedes its first entry in the store.
uint64_t MemberService::owe_unreported(const Tombstone& tombstone) {
  if (members_.unreported().empty()) return 0;
  if (may_lack_cursors_) {
    for (const NodeId node : std::set(members_.unreported())) {
      update(node, [this](Members::Entry& entry) {
        if (entry.is_linked() || entry.record.is_written_off || entry.record.owes_log) return;
        entry.record.owes_log = true;
        entry.record.log_cursor = removals_.next_cursor();
      });
    }
    may_lack_cursors_ = false;
  }
  const uint64_t change = removals_.append_to_log(tombstone);
  return std::max({change, limit_removals(), absence_change_});
}

// Returns the store's change, or 0 if nobody was written off.
uint64_t MemberService::limit_removals() {
  uint64_t removals_max = state_.options().tombstones_max;
  if (const MemoryLimit* const limit = state_.options().memory_limit) {
    const uint64_t quarter_bytes = limit->limit_bytes() - limit->mark_bytes();
    removals_max = std::min(removals_max, quarter_bytes / kRemovalBytes);
  }
  uint64_t change = 0;
  while (removals_.owed_count() > removals_max) {
    const NodeId debtor = removals_.greatest_debtor();
    if (debtor == kNoNode) break;
    change = std::max(
        change,
        write_off(debtor, "it owes more removals than tombstones_max, or than fit memory_limit"));
  }
  return change;
}

void MemberService::settle(NodeId node, const Tombstone& tombstone) {
  const uint64_t change = removals_.settle(node, tombstone);
  if (change != 0) links_.at(node).change = change;
}

// A holder that joins again serves every staged record whose removal it does not owe. So it must
// not join before the commit is stored.
void MemberService::settle_committed(NodeId holder, const Tombstone& staged) {
  const uint64_t change = removals_.settle(holder, staged);
  const auto link = links_.find(holder);
  if (change != 0 && link != links_.end()) link->second.commit_change = change;
}

// The record comes first, so that no epoch finds the member without both.
uint64_t MemberService::write_off(NodeId node, const char* why) {
  log::warn("member_written_off",
            {{"node", node},
             {"why", why},
             {"note", "if it returns, it withholds the objects that no other node confirms"}});
  const uint64_t change = update(node, [](Members::Entry& entry) {
    entry.record.is_written_off = true;
    entry.record.owes_log = false;
    entry.record.retained_ms = 0;
  });
  absence_change_ = std::max(absence_change_, change);
  removals_.settle_all(node);
  removals_.trim_log();
  return change;
}

// ---- joining ------------------------------------------------------------------------------------

bool MemberService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto batch = decode_batch<membership::ToLeader>(message);
  if (!batch) return false;
  for (const membership::ToLeader& each : *batch) {
    // The rest of an earlier connection may precede the Hello.
    const bool is_greeting = std::holds_alternative<membership::Hello>(each) ||
                             std::holds_alternative<membership::Inherited>(each);
    if (is_greeting == (queues_.find(from) != nullptr)) continue;
    std::visit([&](const auto& decoded) { take(from, decoded); }, each);
  }
  return true;
}

void MemberService::take(NodeId from, const membership::Hello& hello) {
  const bool is_new = !members_.is_member(from) && !members_.former().contains(from);
  if (is_new && cannot_record()) return state_.expel(from, kCannotRecord);
  if (is_new && !make_room_for_member()) {
    return state_.expel(from, "too many members; remove dead ones with objctl forget");
  }
  const Members::Entry* const known = members_.find(from);
  const bool has_stayed = hello.was_admitted && known != nullptr && !known->record.is_lost;
  const bool may_start_cluster = !has_stayed && !members_.hears_those_who_stay();
  const uint64_t voided = may_start_cluster ? void_goodbyes() : 0;
  has_standby_ = has_standby_ || hello.has_standby;
  const bool is_of_this_store = hello.store == state_.decisions().epoch()->store;
  if (hello.store != 0 && !is_of_this_store && !std::exchange(has_lost_store_, true))
    state_.await_strangers(to_ns(state_.options().loss_timeout_ms));
  // It has left, or its record is gone, so nobody knows which deletes it has missed.
  const bool was_removed = is_new && (is_of_this_store || (hello.store == hello.mark.store &&
                                                           state_.history().contains(hello.mark)));
  Link& link = links_[from];
  if (is_new && !was_removed) {
    link.is_new = hello.store != 0 || hello.has_records;
    link.is_stranger = hello.store != 0;
  }
  // It has lost its journal, or never had one, so no admission will end its absence.
  if (removed_.erase(from) > 0 && !was_removed) tell_all(membership::Absence{from, false});
  // The store has kept no removals for it. advance() lifts this if memory had them all.
  const bool has_missed = link.is_stranger && (!has_all_removals() || !removals_.recent().empty());
  const uint64_t change = update(from, [&](Members::Entry& entry) {
    const uint64_t lost_ns = entry.absent_since_ns + to_ns(state_.options().loss_timeout_ms);
    entry.was_lost = entry.record.is_lost || (entry.record.is_absent && state_.now_ns() >= lost_ns);
    entry.stage = MemberStage::kOwing;
    entry.is_stopping = entry.record.has_stopped = false;
    note_lives(hello, entry.record);
    entry.record.lacks_storage = !hello.has_storage;
    if (was_removed) entry.record.is_absent = entry.record.is_written_off = true;
    if (entry.record.is_absent) entry.is_refused = true;
    if (has_missed) entry.record.is_written_off = true;
  });
  queues_.open(from);
  link.turns = state_.holdings().turns().last_batch();
  link.notices_told = notices_.size();
  tell(from, membership::Welcome{state_.clock().now()});
  tell(from, membership::Owed{told_owed_});
  for (const auto& [node, entry] : members_.all()) {
    if (entry.is_refused) tell(from, membership::Absence{node, true});
  }
  // One that is only cut off still serves what has been deleted since.
  for (const auto& [node, record] : members_.former()) tell(from, membership::Absence{node, true});
  queue_missed_removals(from, link);
  events_.on_hello(from);
  link.incarnation = state_.node(from).info.node.incarnation;
  link.has_records = hello.has_records;
  link.is_goodbye_void = false;
  link.needs_record = link.needs_record || is_new || members_.find(from)->record.is_written_off;
  link.orders = queues_.find(from)->end();
  link.change = std::max({link.change, change, voided});
  link.applied = 0;
  link.moved_ns = state_.now_ns();
  record_lease(from, link);
  pending_.insert(from);
  count_unaccounted();
}

// The oldest former member gives way. Returns false if there is none.
bool MemberService::make_room_for_member() {
  const auto& former = members_.former();
  if (members_.all().size() + former.size() < state_.options().members_max) return true;
  if (former.empty()) return false;
  const auto since = [](const auto& each) { return each.second.former_since; };
  const NodeId oldest = std::ranges::min_element(former, {}, since)->first;
  remove(oldest);
  return true;
}

// If the cluster has stopped as a whole, those who return first must not outvote the others.
// Returns the store's change, or 0.
uint64_t MemberService::void_goodbyes() {
  uint64_t change = 0;
  for (const auto& [node, entry] : members_.all()) {
    if (entry.is_linked() && entry.is_stopping) links_.at(node).is_goodbye_void = true;
    if (!entry.record.has_stopped) continue;
    change = update(node, [](Members::Entry& changed) { changed.record.has_stopped = false; });
  }
  return change;
}

// The recent removals also reach what the member put or pulled and could not report.
void MemberService::queue_missed_removals(NodeId node, Link& link) {
  const Members::Entry& entry = *members_.find(node);
  for (const NodeId debtor : {kNoNode, node}) {
    const auto owed = removals_.owed().find(debtor);
    if (owed == removals_.owed().end() || (debtor == kNoNode && !entry.record.owes_log)) continue;
    for (const auto& [key, debt] : owed->second) {
      if (debtor == kNoNode && debt.number < entry.record.log_cursor) continue;
      queues_.add(node, {.order = {.tombstone = spare_survivors(debt.tombstone, false)},
                         .owed = debt.tombstone});
    }
  }
  if (link.is_new) {
    link.may_have_missed = !has_all_removals();
    return queue_first_removals(node);
  }
  if (!entry.record.is_absent) {
    link.may_have_missed = false;
    return;
  }
  // It was silent before the leader noticed. Only the same process knows when it made its puts.
  const bool is_same = link.incarnation == state_.node(node).info.node.incarnation;
  const uint64_t silence_ns = is_same ? 2 * to_ns(state_.options().lease_ms) : 0;
  const uint64_t from_ns = entry.absent_since_ns - std::min(entry.absent_since_ns, silence_ns);
  link.may_have_missed = link.may_have_missed || removals_.forgotten_ns() > from_ns;
  for (const Removals::Recent& each : removals_.recent()) {
    if (each.number <= link.heard_of || each.decided_ns < from_ns || each.asker == node) continue;
    queues_.add(node, {{.tombstone = spare_survivors(each.tombstone, true)}});
  }
}

// The node's clock may have been ahead of this leader's. The leader has observed it by now, so a
// tombstone that names no put gets the version that the clock would have shown at its decision.
void MemberService::queue_first_removals(NodeId node) {
  const Version now = state_.clock().now();
  for (const Removals::Recent& each : removals_.recent()) {
    if (each.asker == node) continue;
    Tombstone tombstone = each.tombstone;
    if (!tombstone.names_put()) {
      const uint64_t ago_ns = state_.now_ns() - each.decided_ns;
      tombstone.version = std::max(tombstone.version, now - std::min(now, ago_ns));
    }
    queues_.add(node, {{.tombstone = spare_survivors(tombstone, true)}});
  }
}

// The recent removals are all that were decided under the store's identity.
bool MemberService::has_all_removals() const {
  return removals_.forgotten_ns() == 0 && !state_.history().had_deleted();
}

// A put that follows a delete has a lower version if its node's clock was behind, and the member
// may have received a copy of it since. A delete of this epoch has removed all puts that the leader
// knew. After one of an earlier epoch, the copies of an absent member prove nothing.
Tombstone MemberService::spare_survivors(Tombstone tombstone, bool is_of_this_epoch) {
  // The table shows a writer's old copy until the end of its turn.
  if (tombstone.names_put() || state_.holdings().turns().is_removing(tombstone.id))
    return tombstone;
  const auto spare = [&tombstone](Version put) {
    if (put == 0 || !tombstone.covers(put)) return;
    if (tombstone.spared == 0) {
      tombstone.spared = put;
    } else {
      tombstone.version = put - 1;
    }
  };
  state_.holdings().for_each_put(tombstone.id, [&](NodeId holder, Version put, const Copy& copy) {
    if (copy.role == CopyRole::kPrimary && (is_of_this_epoch || members_.is_present(holder))) {
      spare(put);
    }
  });
  if (!is_of_this_epoch) return tombstone;
  for (const auto& [node, held] : members_.holders_away(tombstone.id)) spare(held.put);
  return tombstone;
}

void MemberService::take(NodeId from, const membership::Ready& ready) {
  const MemberStage stage = members_.find(from)->stage;
  if (stage < MemberStage::kListing) return;
  update(from, [&](Members::Entry& entry) {
    entry.stage = std::max(stage, MemberStage::kClearing);
    entry.are_copies_known = !ready.has_hidden_copies;
    entry.free_held();
    if (ready.has_dropped) entry.record.forgot = Forgot::kStorage;
  });
  folders_.counts().review_soon();
  if (stage != MemberStage::kListing) return;
  links_.at(from).orders = queues_.find(from)->end();
  pending_.insert(from);
  count_unaccounted();
}

// Without a stored record, the next leader would make a node withhold all that it holds. A store
// that was never written gets a new identity instead, which nobody can have left.
bool MemberService::cannot_record() const {
  const Decisions& decisions = state_.decisions();
  return decisions.is_failing() && (had_members_ || decisions.is_stored(1));
}

bool MemberService::awaits_store(const Link& link) const {
  const Decisions& decisions = state_.decisions();
  if (link.needs_record && cannot_record()) return !decisions.is_stored(link.change);
  return !decisions.is_stored_or_failing(link.change);
}

// The store failed after this new node's Hello. Deletes would wait for it until the store recovers.
bool MemberService::is_unrecorded_newcomer(NodeId node, const Members::Entry& entry) const {
  if (!entry.is_joining() || entry.record.is_written_off || !cannot_record()) return false;
  const Link& link = links_.at(node);
  return link.needs_record && !state_.decisions().is_stored(link.change);
}

// The name of a put that a lost member has may have been granted again. The leader can only tell
// when it has the reports of all members that were not lost.
bool MemberService::must_let_others_list(NodeId node) const {
  if (!members_.find(node)->was_lost) return false;
  if (!state_.holdings().turns().have_others_ended(links_.at(node).turns, node)) return true;
  return std::ranges::any_of(members_.unreported(), [&](NodeId other) {
    const Members::Entry& entry = *members_.find(other);
    if (entry.stage >= MemberStage::kClearing) return false;
    return entry.is_linked() ? !entry.was_lost : entry.is_expected() || may_return(other);
  });
}

// True: the link waits for nothing more.
bool MemberService::advance(NodeId node, Link& link) {
  const Members::Entry& entry = *members_.find(node);
  const OrderQueues::Queue& queue = *queues_.find(node);
  if (queue.applied < link.orders) return false;
  if (entry.record.owes_log) {
    link.change = update(node, [](Members::Entry& changed) { changed.record.owes_log = false; });
  }
  if (!record_lease(node, link) || awaits_store(link)) return false;
  if (entry.stage == MemberStage::kOwing) {
    if (!state_.decisions().is_stored(link.commit_change) || must_let_others_list(node))
      return false;
    if (link.has_records && members_.is_any_expected() && inherited_until_ns_ != 0) return false;
    Doubt doubt = link.may_have_missed ? Doubt::kPulledCopies : Doubt::kNone;
    update(node, [&link](Members::Entry& changed) {
      changed.stage = MemberStage::kListing;
      if (link.is_stranger && !link.may_have_missed) changed.record.is_written_off = false;
    });
    if (entry.record.is_written_off) doubt = Doubt::kAll;
    tell(node, membership::Proceed{doubt});
    link.is_new = link.is_stranger = false;
  }
  // Or the next leader would make the node withhold all that it has got since its admission.
  if (entry.stage == MemberStage::kClearing && entry.record.is_written_off) {
    link.change =
        update(node, [](Members::Entry& changed) { changed.record.is_written_off = false; });
    if (awaits_store(link)) return false;
  }
  if (entry.stage == MemberStage::kClearing) admit(node, link);
  return true;
}

void MemberService::admit(NodeId node, Link& link) {
  if (members_.is_absent(node)) log::info("member_present", {{"node", node}});
  update(node, [](Members::Entry& entry) {
    entry.stage = MemberStage::kPresent;
    entry.record.is_absent = entry.record.is_lost = false;
    entry.record.retained_ms = 0;
  });
  set_refused(node, false);
  link.may_have_missed = link.needs_record = false;
  link.heard_of = removals_.last_number();
  tell(node, membership::Admitted{});
}

// Every such journal names all members, but only some have the tombstones.
void MemberService::take(NodeId from, const membership::Inherited& page) {
  if (inherited_until_ns_ == 0) {
    inherited_until_ns_ = state_.now_ns() + to_ns(state_.options().loss_timeout_ms);
  }
  for (const membership::InheritedMember& member : page.members) {
    const Members::Entry* const known = members_.find(member.node);
    if (known == nullptr ? !make_room_for_member() : known->is_linked()) continue;
    update(member.node, [&](Members::Entry& entry) {
      entry.record.is_written_off = entry.record.is_written_off || member.is_written_off;
    });
    set_refused(member.node, true);
  }
  uint64_t change = 0;
  for (const auto& [node, entry] : members_.all()) {
    if (page.tombstones.empty()) break;
    update(node, [](Members::Entry& changed) {
      changed.record.owes_log = true;
      changed.record.log_cursor = 0;
    });
    if (!entry.is_linked()) continue;
    for (const Tombstone& each : page.tombstones) queues_.add(node, {{.tombstone = each}});
    links_.at(node).orders = queues_.find(node)->end();
    pending_.insert(node);
  }
  for (const Tombstone& each : page.tombstones) {
    change = removals_.owe(kNoNode, each);
    state_.delete_up_to(each);
  }
  replies_.push_back({from, membership::More{}, change});
  count_unaccounted();
}

// ---- other messages -----------------------------------------------------------------------------

void MemberService::on_refused(NodeId node) {
  if (members_.is_present(node)) links_.at(node).heard_of = removals_.last_number();
}

void MemberService::take(NodeId from, const membership::Confirm& confirm) {
  membership::Confirmed answer{.cookie = confirm.cookie};
  if (confirm.is_stopping) members_.note_stopping(from);
  const auto counts = [&](NodeId node) {
    return !confirm.is_stopping || (members_.is_present(node) && !members_.find(node)->is_stopping);
  };
  for (const PutName& put : confirm.puts) {
    bool is_held =
        state_.holdings().has_put(put.id, [&](NodeId holder, Version version, const Copy& copy) {
          // An absent member that lists its copies again may have the same doubt.
          const bool is_trusted = copy.state != CopyState::kPartial && !members_.is_absent(holder);
          return holder != from && version == put.version && is_trusted && counts(holder);
        });
    // The name of an older put is taken, also if the newer one is lost.
    Version newest = 0;
    for (const auto& [node, held] : members_.holders_away(put.id))
      newest = std::max(newest, held.put);
    const auto is_newer = [&](NodeId, Version other, const Copy&) { return other > put.version; };
    is_held = is_held || (newest == put.version && !confirm.is_stopping &&
                          !state_.holdings().has_put(put.id, is_newer));
    answer.answers.push_back(is_held ? 1 : 0);
  }
  tell(from, answer);
}

// ---- going --------------------------------------------------------------------------------------

void MemberService::on_disconnected(NodeId node) {
  std::erase_if(replies_, [node](const Reply& reply) { return reply.node == node; });
  mail_.erase(node);
  if (queues_.find(node) == nullptr) return;
  if (!members_.is_absent(node)) {
    log::warn("member_absent", {{"node", node}, {"why", "its connection has ended"}});
  }
  mark_absent(node);
}

void MemberService::mark_absent(NodeId node) {
  update(node, [&](Members::Entry& entry) {
    if (!entry.record.is_absent && entry.is_linked()) entry.absent_since_ns = state_.now_ns();
    entry.stage = MemberStage::kAway;
    entry.record.is_absent = true;
  });
  set_refused(node, true);
  unlink(node);
  count_unaccounted();
}

void MemberService::unlink(NodeId node) {
  pending_.erase(node);
  events_.on_unlinked(node, queues_.close(node));
}

void MemberService::take(NodeId from, const membership::Goodbye& goodbye) {
  log::info(goodbye.is_leaving ? "member_left" : "member_stopped", {{"node", from}});
  members_.note_stopping(from);
  mark_absent(from);
  const auto stop = [&](Members::Entry& entry) {
    entry.record.has_stopped = !entry.record.is_lost && !links_.at(from).is_goodbye_void;
    entry.record.lease_ms = 0;
    entry.silent_until_ns = 0;
  };
  folders_.settle_all();
  const uint64_t change = goodbye.is_leaving ? remove(from) : update(from, stop);
  replies_.push_back({from, membership::Left{}, change});
}

void MemberService::take(NodeId from, const membership::Restarting& /*restarting*/) {
  log::info("member_restarting", {{"node", from}});
  state_.expect_restart(from);
  tell_all(membership::Restarting{from});
}

void MemberService::take(NodeId from, const membership::Forget& forget) {
  using enum membership::Forgotten::Outcome;
  membership::Forgotten answer{.cookie = forget.cookie};
  const auto former = members_.former().find(forget.node);
  const bool was_written_off = former != members_.former().end() && !former->second.is_forgotten;
  uint64_t change = 0;
  if (forget.node == kNoNode) {
    log::warn("gaps_forgotten", {{"by", from}});
    change = folders_.counts().end_all_gaps();
  } else if (forget.node == membership::kUnknownNodes) {
    state_.await_strangers(0);
  } else if (state_.is_alive(forget.node)) {
    answer.outcome = kAlive;
  } else if (members_.is_member(forget.node) || was_written_off) {
    log::warn("member_forgotten", {{"node", forget.node}, {"by", from}});
    mark_absent(forget.node);
    change = make_former(forget.node, true);
    state_.forget_node(forget.node);
  } else if (!state_.forget_node(forget.node)) {
    answer.outcome = kUnknown;
  }
  replies_.push_back({from, answer, change});
}

// The record makes it doubt all its objects if it returns, also without its journal.
uint64_t MemberService::make_former(NodeId node, bool is_forgotten) {
  return remove(node, MemberRecord{.node = node,
                                   .is_absent = true,
                                   .is_lost = true,
                                   .is_written_off = true,
                                   .former_since = state_.clock().stamp(),
                                   .is_forgotten = is_forgotten});
}

// The nodes go on refusing it as a source until it is admitted again. Without a `former` record,
// they also stop when they join anew, or when very many others have left.
// REQUIRES: it is absent and away, or a former member.
uint64_t MemberService::remove(NodeId node, const std::optional<MemberRecord>& former) {
  folders_.counts().on_removed(node);
  state_.set_known_absentee(node, false);
  members_.erase(node);
  links_.erase(node);
  if (former) {
    members_.add_former(*former);
    absence_change_ = state_.decisions().put(DecisionTable::kMembers, decision_key(node), *former);
  } else {
    if (removed_.size() >= state_.options().members_max) {
      tell_all(membership::Absence{removed_.extract(removed_.begin()).value(), false});
    }
    removed_.insert(node);
    absence_change_ = state_.decisions().erase(DecisionTable::kMembers, decision_key(node));
  }
  removals_.settle_all(node);
  removals_.set_cursor(node, std::nullopt);
  count_unaccounted();
  events_.on_removed(node);
  return absence_change_;
}

bool MemberService::forget_lost_copies() {
  bool has_freed = false;
  for (const NodeId node : std::set(members_.holding())) {
    const Members::Entry& entry = *members_.find(node);
    if (entry.is_linked() || (!entry.record.is_lost && !state_.is_lost(node))) continue;
    update(node, [](Members::Entry& changed) {
      changed.are_copies_known = false;
      changed.free_held();
    });
    has_freed = true;
  }
  return has_freed;
}

// ---- steps --------------------------------------------------------------------------------------

void MemberService::step(uint64_t now_ns) {
  if (!state_.is_leading()) return;
  absences_.advance();
  if (now_ns >= maintain_ns_) maintain();
  std::erase_if(pending_, [this](NodeId node) { return advance(node, links_.at(node)); });
  std::erase_if(replies_, [this](Reply& reply) {
    if (!state_.decisions().is_stored_or_failing(reply.change)) return false;
    auto* const forgotten = std::get_if<membership::Forgotten>(&reply.message);
    if (forgotten != nullptr && !state_.decisions().is_stored(reply.change)) {
      forgotten->outcome = membership::Forgotten::Outcome::kNotStored;
    }
    tell(reply.node, reply.message);
    return true;
  });
  if (members_.is_any_linked()) has_stored_clock();
  if (notices_.size() > 0 && now_ns >= notices_ns_) spread_notices();
  send_mail();
  queues_.send();
}

uint64_t MemberService::next_deadline_ns() const {
  if (!state_.is_leading()) return kForeverNs;
  if (!mail_.empty() || queues_.has_work()) return 0;
  const bool waits = members_.is_any_unsynced() || !pending_.empty();
  return std::min(
      {waits ? maintain_ns_ : kForeverNs, notices_.size() > 0 ? notices_ns_ : kForeverNs});
}

void MemberService::maintain() {
  const uint64_t now_ns = state_.now_ns();
  const uint64_t pause_ns = members_.all().size() * kPauseNsEach;
  maintain_ns_ = now_ns + std::max(kMaintainEveryNs, pause_ns);
  run_retention();
  for (auto next = members_.all().begin(); next != members_.all().end();) {
    const auto& [node, entry] = *next++;
    review(node, entry);
  }
  if (members_.holding().size() > std::max(kHoldingMin, members_.linked())) forget_lost_copies();
  removals_.trim_log();
  // Long enough for a late report, and for a member whose silence has not been noticed yet.
  const uint64_t keep_ns = 4 * to_ns(state_.options().lease_ms);
  // A store that is new does not know which nodes are still to come.
  if (members_.absent().empty() && !has_all_removals()) {
    removals_.forget_before(now_ns - std::min(now_ns, keep_ns));
  }
  if (now_ns >= tell_owed_ns_ && told_owed_ != removals_.owed_count()) {
    told_owed_ = removals_.owed_count();
    tell_owed_ns_ = now_ns + 100 * pause_ns;  // it is only for the status
    tell_all(membership::Owed{told_owed_});
  }
  count_unaccounted();
}

// The retention does not run for a member that still counts and has missed nothing.
void MemberService::run_retention() {
  const uint64_t part_ms = absences_.take_part_ms();
  if (part_ms == 0) return;
  for (const auto& [node, entry] : members_.all()) {
    const MemberRecord& record = entry.record;
    const bool runs = record.is_lost || record.owes_log || removals_.owed().contains(node);
    if (!runs || entry.is_linked() || !record.is_absent || record.is_written_off) continue;
    update(node, [part_ms](Members::Entry& changed) { changed.record.retained_ms += part_ms; });
    if (absences_.has_expired(record)) {
      write_off(node, "it has been absent for tombstone_retention_s");
    }
  }
}

// It may remove the member.
void MemberService::review(NodeId node, const Members::Entry& entry) {
  const uint64_t now_ns = state_.now_ns();
  const uint64_t away_ns = now_ns - entry.absent_since_ns;
  const DirectoryOptions& options = state_.options();
  if (is_unrecorded_newcomer(node, entry)) {
    mark_absent(node);
    remove(node);
    state_.expel(node, kCannotRecord);
  } else if (entry.is_linked()) {
    if (entry.record.forgot != Forgot::kNothing && !entry.is_unsynced() &&
        !folders_.counts().has_doubts() && folders_.host().is_accounted_for(node)) {
      update(node, [](Members::Entry& changed) { changed.record.forgot = Forgot::kNothing; });
    }
    expel_if_stalled(node, links_.at(node));
  } else if (entry.is_expected()) {
    const bool may_come = state_.is_alive(node) ? away_ns < to_ns(options.loss_timeout_ms)
                                                : state_.is_in_grace() || state_.nodes_alive() == 0;
    if (may_come || now_ns < inherited_until_ns_) return;
    log::warn("member_absent", {{"node", node}, {"why", "it has not joined this leader"}});
    mark_absent(node);
  } else if (entry.is_silent(now_ns)) {
    return;
  } else if (entry.record.lease_ms != 0) {
    update(node, [](Members::Entry& changed) { changed.record.lease_ms = 0; });
  } else if (!entry.record.is_lost) {
    const bool is_lost = state_.is_lost(node) && members_.hears_majority();
    if (!is_lost && !absences_.is_outvoted(entry)) return;
    update(node, [](Members::Entry& changed) {
      changed.record.is_lost = true;
      changed.record.has_stopped = false;
    });
  } else if (entry.record.is_written_off && !state_.is_alive(node)) {
    make_former(node, false);
  }
}

// Its heartbeats pass, but it holds up deletes.
void MemberService::expel_if_stalled(NodeId node, Link& link) {
  const OrderQueues::Queue& queue = *queues_.find(node);
  if (queue.items.empty() || std::exchange(link.applied, queue.applied) != queue.applied) {
    link.moved_ns = state_.now_ns();
  }
  if (state_.now_ns() - link.moved_ns >= to_ns(state_.options().inventory_stall_ms)) {
    state_.expel(node, "it does not acknowledge the leader's orders");
  }
}

// Members that may hold objects of which the leader has not heard.
void MemberService::count_unaccounted() {
  const uint64_t loss_ns = to_ns(state_.options().loss_timeout_ms);
  const auto may_list = [&](NodeId node) {
    const Members::Entry& entry = *members_.find(node);
    return members_.holds_unknown(node) && entry.stage < MemberStage::kClearing &&
           !entry.record.is_lost && state_.now_ns() - entry.absent_since_ns < loss_ns;
  };
  state_.set_awaits_members(members_.is_any_expected() || members_.is_any_joining() ||
                            std::ranges::any_of(members_.unreported(), may_list));
}

// ---- mail ---------------------------------------------------------------------------------------

void MemberService::tell(NodeId node, const membership::ToNode& message) {
  if (const auto link = links_.find(node); link != links_.end()) tell_notices(node, link->second);
  mail_[node].add(message);
}

void MemberService::tell_all(const membership::ToNode& message) {
  if (notices_.size() >= kNoticeBytesMax) spread_notices();
  write_message(notices_, message);
}

void MemberService::tell_notices(NodeId node, Link& link) {
  const auto untold = notices_.bytes().subspan(std::exchange(link.notices_told, notices_.size()));
  if (!untold.empty() && queues_.find(node) != nullptr) mail_[node].add_encoded(untold);
}

void MemberService::spread_notices() {
  for (auto& [node, link] : links_) {
    tell_notices(node, link);
    link.notices_told = 0;
  }
  notices_.clear();
  notices_ns_ = state_.now_ns() + members_.linked() * kPauseNsEach;
}

void MemberService::send_mail() {
  for (auto& [node, batch] : std::exchange(mail_, {})) {
    for (const ByteWriter& part : batch.take()) channel_.send(node, Topic::kMembers, part.bytes());
  }
}

}  // namespace obj::directory
