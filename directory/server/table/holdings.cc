// SPDX-License-Identifier: Apache-2.0
#include "directory/server/table/holdings.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"

namespace obj::directory {
namespace {

// A record that lists so many copies of its put takes further secondary ones as spare copies.
constexpr uint32_t kListedMin = kCopiesShownMax;

// Room on storage is reused without a generation that says so: there the put must be the same, too.
bool is_same_copy(const CopyEntry& entry, uint32_t origin, const CopyReport& report) {
  const Copy& copy = report.copy;
  if (entry.slot != copy.slot || entry.generation() != copy.generation) return false;
  return !entry.is_shared() || (entry.offset == copy.offset && origin == report.shape.origin);
}

bool lies_in_arena(const CopyReport& report, uint64_t arena_bytes) {
  // In storage, and of any size.
  if (report.copy.state == CopyState::kSpilled || report.copy.state == CopyState::kShared) {
    return true;
  }
  uint64_t room = arena_bytes;
  for (const uint64_t part :
       {report.copy.offset, report.shape.data_bytes, uint64_t{report.shape.metadata_bytes}}) {
    if (part > room) return false;
    room -= part;
  }
  return true;
}

}  // namespace

Holdings::Holdings(uint64_t seed, uint32_t objects_max, uint32_t subscriptions_per_peer_max,
                   uint32_t chunk_bytes, const NodeRegistry& nodes, Members& members,
                   const Removals& removals, DirectoryListener& listener)
    : nodes_(nodes),
      members_(members),
      removals_(removals),
      listener_(listener),
      objects_max_(objects_max),
      objects_(seed),
      spares_(seed),
      subscriptions_(subscriptions_per_peer_max),
      broadcasts_(seed, chunk_bytes, listener),
      turns_(seed) {
  OBJ_CHECK(objects_max <= ObjectMap::kRecordsMax);
}

void Holdings::retire(TenureNumber tenure) {
  tenures_.retire(tenure);
  if (tenures_.retired_copies() == 0) return;
  watches_to_sweep_ = subscriptions_.end();
  records_to_sweep_ = objects_.end();
}

void Holdings::end_inventory(NodeId writer) {
  for (const TenureNumber tenure : writers_.end_inventory(writer)) retire(tenure);
}

Holdings::Outcome Holdings::apply_one(const Holder& holder, const CopyReport& report,
                                      uint64_t hash) {
  work_++;
  const std::optional<Holder> by = speaker(holder, report);
  if (!by) return Outcome::kTaken;
  if (report.kind != ReportKind::kHeld) {
    remove(*by, report, hash);
    return Outcome::kTaken;
  }
  const Outcome outcome = hold(*by, report, hash);
  if (outcome != Outcome::kTaken) {
    tell_hidden(report.id, report.shape, {tenures_.node(by->tenure), report.copy});
  }
  return outcome;
}

// Others may report what a node wrote to shared storage only when it is dead: it knows better. They
// withdraw a record on the order of the leader, to which the writer may be dead although it is not
// here.
std::optional<Holder> Holdings::speaker(const Holder& holder, const CopyReport& report) {
  if (report.writer == kNoNode) return holder;
  const bool is_foreign = report.writer != holder.node && report.kind == ReportKind::kHeld;
  if (is_foreign && is_alive(report.writer)) return std::nullopt;
  return Holder{report.writer, writers_.tenure(report.writer), UINT64_MAX, true};
}

Holdings::Outcome Holdings::hold(const Holder& holder, const CopyReport& report, uint64_t hash) {
  if (!lies_in_arena(report, holder.arena_bytes)) return Outcome::kRefused;
  if (report.is_unconfirmed && is_leading_ && !confirms(report, hash)) return Outcome::kHidden;
  const uint32_t number = objects_.find_or_add(report.id, hash, objects_max_);
  if (number == 0) return Outcome::kRefused;
  ObjectRecord& record = objects_[number];
  settle(record);
  if (record.more != 0 && hold_spare(holder, report, record)) return Outcome::kTaken;
  const Outcome outcome = hold_in(holder, report, record);
  promote_one(record);
  erase_if_unused(number);
  return outcome;
}

// Any write since the node's read has removed that put from the table, or has its turn now.
bool Holdings::confirms(const CopyReport& report, uint64_t hash) {
  const uint32_t number = objects_.find(report.id, hash);
  if (number == 0 || turns_.find(report.id) != nullptr) return false;
  ObjectRecord& record = objects_[number];
  settle(record);
  const bool is_shown =
      Copies::shows_any(record) && record.shape() == report.shape && is_vouched_for(record);
  erase_if_unused(number);
  return is_shown;
}

Holdings::Outcome Holdings::hold_in(const Holder& holder, const CopyReport& report,
                                    ObjectRecord& record) {
  const Copies::Position own = own_copy(record, holder);
  if (own.found &&
      tenures_.node(copies_.entry(record, own).tenure) != tenures_.node(holder.tenure)) {
    return hold_inherited(holder, report, record, own);
  }
  if (own.found &&
      is_same_copy(copies_.entry(record, own), copies_.shape(record, own).origin, report)) {
    return hold_same(holder, report, record, own);
  }
  // The copy that we know of is gone. If the new one has the same bytes, it takes its place, which
  // is one change and not two.
  if (own.found && copies_.is_shown(record, own) && record.shape() == report.shape) {
    replace(copies_.entry(record, own), CopyEntry::of(report.copy, holder.tenure));
    tell_all(record, ChangeKind::kChanged, report.shape, location(copies_.entry(record, own)));
    return Outcome::kTaken;
  }
  // What was freed stays so, also if its holder moved it before the order could reach it.
  const bool was_freed = own.found && copies_.entry(record, own).is_deleted() &&
                         copies_.shape(record, own) == report.shape;
  if (!own.found) return hold_new(holder, report, record, was_freed);
  const bool is_postponing = copies_.is_shown(record, own) && postpone_removals(record);
  const bool is_replaced = replaces(report.shape, copies_.shape(record, own).version);
  erase_copy(record, own, is_replaced ? ChangeCause::kOutranked : ChangeCause::kReport);
  const Outcome outcome = hold_new(holder, report, record, was_freed);
  if (is_postponing) tell_postponed(record);
  return outcome;
}

// The copy that we know is of the node's last incarnation. If the restart has failed, the same slot
// and generation may now hold another put.
Holdings::Outcome Holdings::hold_inherited(const Holder& holder, const CopyReport& report,
                                           ObjectRecord& record, Copies::Position own) {
  CopyEntry& entry = copies_.entry(record, own);
  const bool is_same_put = copies_.shape(record, own) == report.shape;
  const bool is_demoted = entry.is_kept() && report.copy.role != CopyRole::kPrimary;
  if (is_same_put && !is_demoted && copies_.is_shown(record, own)) {
    replace(entry, CopyEntry::of(report.copy, holder.tenure));
    tell_all(record, ChangeKind::kChanged, report.shape, location(entry));
    return Outcome::kTaken;
  }
  const bool was_freed = is_same_put && entry.is_deleted();
  erase_dead_copy(record, own);
  return hold_new(holder, report, record, was_freed);
}

// The report is about the generation that we know.
Holdings::Outcome Holdings::hold_same(const Holder& holder, const CopyReport& report,
                                      ObjectRecord& record, Copies::Position own) {
  CopyEntry& entry = copies_.entry(record, own);
  const Copy known = entry.copy();
  const bool runs_back =
      known.state == CopyState::kSealed && report.copy.state == CopyState::kPartial;
  if (copies_.shape(record, own) != report.shape || known.offset != report.copy.offset ||
      runs_back) {
    return Outcome::kRefused;
  }
  const bool in_new_inventory = entry.tenure != holder.tenure;
  CopyEntry updated = CopyEntry::of(report.copy, holder.tenure);
  updated.generation_and_flags |=
      entry.generation_and_flags &
      (CopyEntry::kFreeing | CopyEntry::kHeldBack | CopyEntry::kGivingWay);
  if (entry.promoting() && !updated.is_kept()) {
    updated.generation_and_flags |= CopyEntry::kPromoting;
  }
  replace(entry, updated);

  // Only an inventory says that an order got lost; other reports may have crossed it.
  if (entry.freeing()) {
    if (in_new_inventory) order_free(record, entry, report.shape, std::nullopt);
    return Outcome::kHidden;
  }
  if (entry.promoting() && in_new_inventory) order_promotion(record, entry);
  if (!copies_.is_shown(record, own)) return Outcome::kHidden;
  if (known != report.copy) {
    tell_all(record, ChangeKind::kChanged, report.shape, location(entry));
  }
  return Outcome::kTaken;
}

Holdings::Outcome Holdings::hold_new(const Holder& holder, const CopyReport& report,
                                     ObjectRecord& record, bool was_freed) {
  bool contradicts = false;
  bool has_rival = false;
  copies_.for_each(record, [&](const CopyEntry& entry, const ObjectShape& shape) {
    contradicts |= !entry.freeing() && shape.origin == report.shape.origin && shape != report.shape;
    has_rival |= !entry.freeing() && shape.origin != report.shape.origin;
  });
  if (contradicts) return Outcome::kRefused;
  if (has_rival && on_rivals_) on_rivals_(record.id);

  CopyEntry entry = CopyEntry::of(report.copy, holder.tenure);
  was_freed = was_freed || removals_.covers(holder.node, report.id, report.shape);
  if (was_freed) {
    entry.generation_and_flags |= CopyEntry::kFreeing;
  } else if (is_leading_ && must_give_way(holder, report, record)) {
    entry.generation_and_flags |= CopyEntry::kFreeing | CopyEntry::kGivingWay;
  }
  const Copies::Position position = copies_.add(record, entry, report.shape);
  tenures_.count(entry);
  if (entry.freeing()) {
    order_free(record, entry, report.shape, std::nullopt);
    return Outcome::kHidden;
  }
  const bool is_first = position.more == 0;
  if (is_first ? plain_observer_ != nullptr : !copies_.is_shown(record, position)) {
    if (is_first) Copies::hold_back(record, true);
    choose_put(record);
    const bool is_shown = Copies::shows_any(record) && record.origin == report.shape.origin;
    return is_shown ? Outcome::kTaken : Outcome::kHidden;
  }
  tell_all(record, ChangeKind::kAdded, report.shape, location(entry));
  return Outcome::kTaken;
}

// The leader has granted the name again since this put, as it does when all holders are lost. Or
// the nodes of a release that granted nothing have stored two puts, and the other came first.
bool Holdings::must_give_way(const Holder& holder, const CopyReport& report, ObjectRecord& record) {
  const ObjectShape& put = report.shape;
  if (const Turns::Turn* const turn = turns_.find(report.id); turn != nullptr && !turn->removes())
    return turn->node != holder.node && put.version <= turn->put.version;
  bool is_taken = false;
  copies_.for_each(record, [&](const CopyEntry& entry, const ObjectShape& other) {
    if (entry.freeing() || other.origin == put.origin || replaces(put, other.version) ||
        replaces(other, put.version)) {
      return;
    }
    const bool is_in_use = prefers_present_ && entry.is_kept() && other.attributes.is_kept() &&
                           members_.is_present(tenures_.node(entry.tenure).node);
    is_taken = is_taken || is_in_use || outranks(other, put);
  });
  return is_taken;
}

void Holdings::make_hidden_give_way(const ObjectId& id) {
  const uint32_t number = objects_.find(id, objects_.hash_of(id));
  if (number == 0 || !Copies::shows_any(objects_[number])) return;
  ObjectRecord& record = objects_[number];
  copies_.for_each(record, [&](CopyEntry& entry, const ObjectShape& shape) {
    if (entry.freeing() || shape.origin == record.origin) return;
    mark(entry, CopyEntry::kFreeing | CopyEntry::kGivingWay);
    order_free(record, entry, shape, std::nullopt);
  });
}

void Holdings::remove(const Holder& holder, const CopyReport& report, uint64_t hash) {
  const uint32_t number = objects_.find(report.id, hash);
  if (number == 0) return;
  ObjectRecord& record = objects_[number];
  settle(record);
  if (!holder.is_writer) drop_spare(record, holder.node);
  const Copies::Position own = own_copy(record, holder);
  // Whatever its generation: the copy that was removed may be one that came and went between two
  // reports, in the place of the one that we know. A node's reports are in order, so none comes
  // late.
  if (own.found) erase_copy(record, own);
  promote_one(record);
  erase_if_unused(number);
}

// REQUIRES: the record is settled, so each node has at most one copy in it, and wrote one record.
Copies::Position Holdings::own_copy(const ObjectRecord& record, const Holder& holder) const {
  return copies_.find(record, [&](const CopyEntry& entry) {
    return entry.tenure == holder.tenure || (tenures_.node(entry.tenure).node == holder.node &&
                                             entry.is_shared() == holder.is_writer);
  });
}

void Holdings::replace(CopyEntry& entry, const CopyEntry& by) {
  tenures_.discount(entry);
  entry = by;
  tenures_.count(entry);
}

void Holdings::mark(CopyEntry& entry, uint64_t flag) {
  CopyEntry marked = entry;
  marked.generation_and_flags |= flag;
  replace(entry, marked);
}

// When memory runs short each node gives up its secondary copies first, for somebody else has a
// primary. Where nobody has one any more, one of them takes its place.
// REQUIRES: the record is settled.
void Holdings::promote_one(ObjectRecord& record) {
  if (!copies_.shows_any(record) || record.first.is_kept()) return;
  bool is_kept = false;
  CopyEntry* heir = nullptr;
  const auto is_connected = [&](const CopyEntry& entry) {
    return tenures_.peer(entry.tenure).has_value();
  };
  copies_.for_each_shown(record, [&](CopyEntry& entry) {
    is_kept |= entry.is_kept();
    if (!entry.is_sealed()) return;
    if (heir == nullptr || (!is_connected(*heir) && is_connected(entry))) heir = &entry;
  });
  if (is_kept || heir == nullptr) return;
  if (rebuilding() || !is_leading_) {
    lacks_primaries_ = true;  // or the node that has it was not heard yet
    return;
  }
  mark(*heir, CopyEntry::kPromoting);
  heir_ = heir->tenure;
  order_promotion(record, *heir);
}

void Holdings::order_promotion(const ObjectRecord& record, const CopyEntry& entry) {
  const std::optional<PeerId> peer = tenures_.peer(entry.tenure);
  if (peer) listener_.on_promote(*peer, {record.id, entry.generation(), entry.slot});
}

void Holdings::erase_copy(ObjectRecord& record, Copies::Position position, ChangeCause cause) {
  const bool was_shown = copies_.is_shown(record, position);
  if (was_shown && !spares_.of(record).empty()) list_one_spare(record, position);
  const CopyEntry entry = copies_.entry(record, position);
  const ObjectShape shape = copies_.shape(record, position);
  const Location gone = location(entry);
  const bool is_postponing =
      was_shown && would_uncover(record, position) && postpone_removals(record);
  copies_.erase(record, position);
  tenures_.discount(entry);
  if (was_shown && entry.is_kept() && missing_ != nullptr) {
    if (cause == ChangeCause::kRetired) missing_->on_retiring(record.id, shape, gone.node.node);
    if (cause == ChangeCause::kReport && gone.copy.role == CopyRole::kPrimary &&
        !turns_.is_removing(record.id))
      missing_->on_withdrawn(record.id, shape, gone.node.node);
  }
  if (was_shown) tell_all(record, ChangeKind::kRemoved, shape, gone, cause);
  if (record.first.is_held_back()) choose_put(record);
  if (is_postponing) tell_postponed(record);
}

// The node of a retired copy may still have it, and return.
void Holdings::note_held(const ObjectId& id, const CopyEntry& entry, const ObjectShape& shape) {
  const NodeEntry* const holder = nodes_.find(tenures_.node(entry.tenure).node);
  if (holder == nullptr || holder->stage == NodeStage::kComplete || entry.freeing()) return;
  members_.note_held(holder->info.node.node, id, shape);
}

// It has been shown where these objects are, and may have a copy that it has not reported.
void Holdings::note_subscriptions(NodeId node, PeerId peer) {
  for (uint32_t watch = subscriptions_.first_of(peer); watch != 0;
       watch = subscriptions_[watch].subscriber_next) {
    const ObjectRecord& record = objects_[subscriptions_[watch].record];
    if (Copies::shows_any(record)) members_.note_held(node, record.id, record.shape());
  }
}

void Holdings::erase_dead_copy(ObjectRecord& record, Copies::Position position) {
  note_held(record.id, copies_.entry(record, position), copies_.shape(record, position));
  erase_copy(record, position, ChangeCause::kRetired);
}

// Takes out the copies of retired tenures. Those that are not shown go first: they must not come
// forward only to be removed.
void Holdings::settle(ObjectRecord& record) {
  if (tenures_.retired_copies() == 0) return;
  for (size_t left = spares_.of(record).size(); left > 0; left--) {
    const auto [node, entry] = spares_.of(record)[left - 1];
    if (tenures_.is_live(entry.tenure)) continue;
    note_held(record.id, entry, record.shape());
    drop_spare(record, node);
  }
  bool is_changed = false;
  for (const bool shown : {false, true}) {
    for (;;) {
      const Copies::Position dead = copies_.find_at(record, [&](Copies::Position position) {
        return !tenures_.is_live(copies_.entry(record, position).tenure) &&
               copies_.is_shown(record, position) == shown;
      });
      if (!dead.found) break;
      erase_dead_copy(record, dead);
      is_changed = true;
    }
  }
  if (is_changed) promote_one(record);
}

void Holdings::erase_if_unused(uint32_t number) {
  // A listing goes by the numbers of the records, so one stays through a replace.
  if (!objects_[number].in_use() && !turns_.is_removing(objects_[number].id))
    objects_.erase(number);
}

void Holdings::order_free(const ObjectRecord& record, const CopyEntry& entry,
                          const ObjectShape& shape, std::optional<PeerId> asker) {
  FreeOrder order{.tombstone = Tombstone::of_put(record.id, shape.version, shape.origin)};
  const NodeId holder = tenures_.node(entry.tenure).node;
  if (entry.gives_way()) {
    if (on_give_way_) on_give_way_(holder, {record.id, shape.version});
    return;
  }
  std::optional<PeerId> peer = tenures_.peer(entry.tenure);
  if (entry.is_shared() && guards_records(holder)) {
    peer = nodes_.find(holder)->peer;
  } else if (entry.is_shared()) {
    order.writer = holder;
    order.origin = shape.origin;
    order.record = {.offset = entry.offset, .generation = entry.generation(), .slot = entry.slot};
    peer = asker ? asker : nodes_.any_peer();
  }
  if (peer) listener_.on_free(*peer, order);
}

uint32_t Holdings::free(const Tombstone& tombstone, std::optional<PeerId> asker) {
  const uint32_t number = objects_.find(tombstone.id, objects_.hash_of(tombstone.id));
  if (number == 0) return 0;
  ObjectRecord& record = objects_[number];
  settle(record);
  const bool hides_shown =
      Copies::shows_any(record) && tombstone.covers(record.version, record.origin);
  const bool was_broadcast = hides_shown && broadcasts_.end(record.id);
  bool uncovers = false;
  copies_.for_each(record, [&](const CopyEntry& entry, const ObjectShape& shape) {
    uncovers = uncovers || (!entry.freeing() && !tombstone.covers(shape.version, shape.origin));
  });
  const bool is_postponing = hides_shown && uncovers && postpone_removals(record);
  if (hides_shown) {
    copies_.for_each_shown(record, [&](const CopyEntry& entry) {
      tell_all(record, ChangeKind::kRemoved, record.shape(), location(entry), ChangeCause::kDelete);
    });
    list_all_spares(record);
  }
  uint32_t covered = 0;
  copies_.for_each(record, [&](CopyEntry& entry, const ObjectShape& shape) {
    if (!tombstone.covers(shape.version, shape.origin)) return;
    covered++;
    if (entry.freeing()) return;
    mark(entry, CopyEntry::kFreeing);
    order_free(record, entry, shape, asker);
  });
  if (hides_shown) {
    copies_.replace_freed_first(record);
    if (was_broadcast) tell_copies_to_all(record);
    copies_.for_each_shown(record, [&](const CopyEntry& entry) {
      tell_all(record, ChangeKind::kAdded, record.shape(), location(entry));
    });
  }
  if (is_postponing) tell_postponed(record);
  erase_if_unused(number);
  return covered;
}

void Holdings::lookup(std::span<const ObjectId> ids, std::span<Answer> answers) {
  OBJ_CHECK(answers.size() >= ids.size());
  for (size_t done = 0; done < ids.size(); done += kGroup) {
    const auto group = ids.subspan(done, std::min(kGroup, ids.size() - done));
    prefetch(group);
    for (size_t i = 0; i < group.size(); i++) {
      answer(group[i], objects_.find(group[i], hashes_[i]), answers[done + i]);
    }
  }
}

Located Holdings::describe(const ObjectId& id) {
  Located located;
  const uint32_t number = objects_.find(id, objects_.hash_of(id));
  if (number == 0) return located;
  ObjectRecord& record = objects_[number];
  settle(record);
  copies_.for_each_shown(
      record, [&](const CopyEntry& entry) { located.copies.push_back(location(entry)); });
  located.copies_known = static_cast<uint32_t>(located.copies.size() + spares_.of(record).size());
  if (!located.copies.empty()) located.shape = record.shape();
  erase_if_unused(number);
  return located;
}

Located Holdings::describe_listed(const ObjectId& id) {
  Located located = describe(id);
  const Turns::Turn* const turn = located.copies.empty() ? turns_.find(id) : nullptr;
  return turn != nullptr && turn->removes() ? turn->before : located;
}

// A record on shared storage outlives its writer's membership.
bool Holdings::vouches(const Location& copy) const {
  const Members::Entry* const member = members_.find(copy.node.node);
  return member == nullptr || member->are_copies_known || member->stage >= MemberStage::kClearing ||
         (copy.copy.state == CopyState::kShared && member->record.lease_ms == 0);
}

bool Holdings::is_vouched_for(ObjectRecord& record) {
  if (rebuild_ != Rebuild::kAnyId || !is_leading_) return true;
  bool is_vouched = false;
  copies_.for_each_shown(
      record, [&](const CopyEntry& entry) { is_vouched = is_vouched || vouches(location(entry)); });
  return is_vouched;
}

uint32_t Holdings::list(uint32_t cursor, uint32_t count_max, std::vector<ObjectId>& ids) const {
  uint32_t number = std::max(cursor, 1U);
  for (; number < objects_.end() && count_max > 0; number++, count_max--) {
    if (objects_[number].has_copies() ||
        (turns_.is_removing(objects_[number].id) &&
         objects_.find(objects_[number].id, objects_.hash_of(objects_[number].id)) == number))
      ids.push_back(objects_[number].id);
  }
  return number < objects_.end() ? number : 0;
}

void Holdings::answer(const ObjectId& id, uint32_t number, Answer& answer) {
  if (number != 0) {
    ObjectRecord& record = objects_[number];
    settle(record);
    if (Copies::shows_any(record) && is_vouched_for(record)) return show_copies(record, answer);
    erase_if_unused(number);
  }
  answer.status = may_miss(id) ? LookupStatus::kRetry : LookupStatus::kUnknown;
  answer.shape = {};
  answer.copies_known = 0;
  answer.copies_shown = 0;
}

void Holdings::show_copies(ObjectRecord& record, Answer& answer) {
  const auto spares = spares_.of(record);
  uint32_t listed = 0;
  copies_.for_each_shown(record, [&](const CopyEntry&) { listed++; });
  const uint32_t known = listed + static_cast<uint32_t>(spares.size());
  const uint32_t first = known > kCopiesShownMax ? rotation_++ % known : 0;
  uint32_t index = 0;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    const uint32_t place = (index++ + known - first) % known;
    if (place < kCopiesShownMax) answer.copies[place] = location(entry);
  });
  answer.status = LookupStatus::kFound;
  answer.shape = record.shape();
  answer.copies_known = known;
  answer.copies_shown = std::min(known, kCopiesShownMax);
  for (uint32_t place = 0; !spares.empty() && place < answer.copies_shown; place++) {
    index = (first + place) % known;
    if (index >= listed) answer.copies[place] = location(spares[index - listed].entry);
  }
}

// ---- spare copies -------------------------------------------------------------------------------

// True: the reported copy is a spare one. The readers of a large object need their tree instead.
bool Holdings::hold_spare(const Holder& holder, const CopyReport& report, ObjectRecord& record) {
  if (holder.is_writer) return false;
  drop_spare(record, holder.node);
  if (report.copy.role != CopyRole::kSecondary) return false;
  uint32_t listed = 0;
  bool is_kept = false;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    listed++;
    is_kept = is_kept || entry.is_kept();
  });
  if (listed < kListedMin || !is_kept || broadcasts_.is_large(record.data_bytes) ||
      report.shape != record.shape() || own_copy(record, holder).found ||
      removals_.covers(holder.node, report.id, report.shape)) {
    return false;
  }
  const CopyEntry entry = CopyEntry::of(report.copy, holder.tenure);
  spares_.add(record, {holder.node, entry});
  tenures_.count(entry);
  return true;
}

void Holdings::drop_spare(const ObjectRecord& record, NodeId node) {
  if (const auto entry = spares_.take(record, node)) tenures_.discount(*entry);
}

// Subscribers hear of the spare copy before they hear that the other one has gone. A sealed copy
// stays listed while there is one, so that it can be promoted. REQUIRES: there is a spare copy.
void Holdings::list_one_spare(ObjectRecord& record, Copies::Position leaving) {
  uint32_t others = 0;
  bool has_sealed = false;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    if (&entry == &copies_.entry(record, leaving)) return;
    others++;
    has_sealed = has_sealed || entry.is_sealed();
  });
  if (others >= kListedMin && has_sealed) return;
  const auto spares = spares_.of(record);
  auto chosen =
      std::ranges::find_if(spares, [](const auto& each) { return each.entry.is_sealed(); });
  if (chosen == spares.end()) chosen = spares.begin();
  const CopyEntry entry = *spares_.take(record, NodeId{chosen->node});
  copies_.add_second(record, entry);
  tell_all(record, ChangeKind::kAdded, record.shape(), location(entry));
}

// Their put is about to be hidden, so nobody is told.
void Holdings::list_all_spares(ObjectRecord& record) {
  while (!spares_.of(record).empty()) {
    copies_.add_second(record, *spares_.take(record, spares_.of(record).back().node));
  }
}

// ---- two puts of one id -------------------------------------------------------------------------

void Holdings::choose_put(const ObjectId& id) {
  const uint32_t number = objects_.find(id, objects_.hash_of(id));
  if (number == 0) return;
  settle(objects_[number]);
  choose_put(objects_[number]);
  promote_one(objects_[number]);
  erase_if_unused(number);
}

// Shows the put that outranks the others, unless a missing one outranks it.
[[gnu::noinline]] void Holdings::choose_put(ObjectRecord& record) {
  const Copies::Position best = copies_.best(record);
  if (!best.found || (best.more == 0 && Copies::shows_any(record))) return;
  Located before{.shape = record.shape(), .copies = {}};
  copies_.for_each_shown(record,
                         [&](const CopyEntry& entry) { before.copies.push_back(location(entry)); });
  for (const auto& spare : spares_.of(record)) {
    tell_hidden(record.id, before.shape, location(spare.entry));
  }
  list_all_spares(record);
  copies_.bring_forward(record, best);
  Copies::hold_back(record, missing_ != nullptr && missing_->holds_back(record.id, record.shape()));
  if (!before.copies.empty() && broadcasts_.end(record.id)) tell_copies_to_all(record);
  // In this order, so that no subscriber takes the object for absent in between.
  copies_.for_each_shown(record, [&](const CopyEntry& shown) {
    tell_all(record, ChangeKind::kAdded, record.shape(), location(shown));
  });
  tell_outranked(record, before);
}

// A broadcast tree is of the put that is shown, so it does not hear of these.
void Holdings::tell_outranked(ObjectRecord& record, const Located& put) {
  for (const Location& copy : put.copies) {
    const LocationChange change{
        .id = record.id, .kind = ChangeKind::kRemoved, .shape = put.shape, .location = copy};
    subscriptions_.for_each(record, [&](PeerId peer) { tell(peer, change); });
    tell_hidden(record.id, put.shape, copy);
    if (!put.shape.attributes) continue;
    for (ObjectObserver* const observer : observers_) {
      observer->on_copy_changed(change, ChangeCause::kOutranked);
    }
  }
}

UserId Holdings::foreign_owner(const ObjectId& id, const Access& access) {
  const uint32_t number = objects_.find(id, objects_.hash_of(id));
  UserId owner = kNoUser;
  if (number == 0) return owner;
  copies_.for_each(objects_[number], [&](const CopyEntry& entry, const ObjectShape& shape) {
    if (!entry.freeing() && !access.may_change(shape.attributes->owner))
      owner = shape.attributes->owner;
  });
  return owner;
}

// The copy is the last one of the shown put, and there is another put.
bool Holdings::would_uncover(ObjectRecord& record, Copies::Position position) {
  if (position.more != 0 || record.more == 0 || record.watches == 0) return false;
  size_t shown = 0;
  size_t live = 0;
  copies_.for_each_shown(record, [&](const CopyEntry&) { shown++; });
  copies_.for_each(record, [&](const CopyEntry& entry, const ObjectShape&) {
    live += entry.freeing() ? 0U : 1U;
  });
  return shown == 1 && live > 1;
}

// Subscribers must hear of the next put before they hear that the shown one is gone. The two
// changes may travel in different messages, and a get would end with "not found" between them.
// True: the caller must call tell_postponed(). REQUIRES: the shown put has not changed yet.
bool Holdings::postpone_removals(ObjectRecord& record) {
  if (record.watches == 0 || is_postponing_) return false;
  if (broadcasts_.end(record.id)) tell_copies_to_all(record);
  is_postponing_ = true;
  return true;
}

void Holdings::tell_postponed(ObjectRecord& record) {
  is_postponing_ = false;
  for (const LocationChange& change : std::exchange(postponed_, {})) {
    // Room on storage is reused, and a subscriber knows a copy by its location.
    bool is_reused = false;
    copies_.for_each_shown(record, [&](const CopyEntry& entry) {
      is_reused = is_reused || location(entry) == change.location;
    });
    if (is_reused) continue;
    subscriptions_.for_each(record, [&](PeerId peer) {
      tell(peer, change);
      work_++;
    });
  }
}

// ---- notifications ------------------------------------------------------------------------------

// Clients read from holders without a lookup, so a holder must know what a lookup would not show.
[[gnu::noinline]] void Holdings::tell_hidden(const ObjectId& id, const ObjectShape& shape,
                                             const Location& copy) {
  const NodeEntry* const holder = nodes_.find(copy.node.node);
  if (copy.copy.state == CopyState::kShared || holder == nullptr || !holder->peer) return;
  listener_.on_hidden(*holder->peer,
                      {.id = id, .kind = ChangeKind::kHidden, .shape = shape, .location = copy});
}

void Holdings::tell_all(ObjectRecord& record, ChangeKind kind, const ObjectShape& shape,
                        const Location& location, ChangeCause cause) {
  const bool is_large = broadcasts_.is_large(shape.data_bytes);
  if (record.watches == 0 && !shape.attributes && plain_observer_ == nullptr && !is_large) return;
  const LocationChange change{.id = record.id, .kind = kind, .shape = shape, .location = location};
  if (shape.attributes) {
    for (ObjectObserver* const observer : observers_) observer->on_copy_changed(change, cause);
  } else if (plain_observer_ != nullptr) {
    plain_observer_->on_copy_changed(change, cause);
  }
  if (is_postponing_ && kind == ChangeKind::kRemoved) return postponed_.push_back(change);
  const bool is_broadcast = is_large && tell_broadcast(record, change);
  subscriptions_.for_each(record, [&](PeerId peer) {
    if (!is_broadcast || nodes_.find_by_peer(peer) == nullptr) tell(peer, change);
    work_++;
  });
}

// True: the nodes among the subscribers have been told what they need.
bool Holdings::tell_broadcast(ObjectRecord& record, const LocationChange& change) {
  if (!broadcasts_.has(record.id)) {
    const bool is_whole = change.location.copy.state != CopyState::kPartial;
    return change.kind != ChangeKind::kRemoved && is_whole && start_broadcast(record);
  }
  if (broadcasts_.on_change(change)) return true;
  broadcasts_.end(record.id);
  tell_copies_to_all(record);
  return true;
}

// An object gets a tree when two nodes subscribe to it, or one after several others have read it.
// REQUIRES: it has none, and shows a copy.
bool Holdings::start_broadcast(ObjectRecord& record) {
  constexpr size_t kEarlierReaders = 3;
  if (record.watches == 0) return false;
  size_t secondaries = 0;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    secondaries += entry.is_sealed() && !entry.is_kept() ? 1U : 0U;
  });
  const size_t subscribers_min = secondaries < kEarlierReaders ? 2 : 1;
  if (subscribers_min > 1 && subscriptions_[record.watches].next == 0) return false;
  return start_tree(record, subscribers_min);
}

bool Holdings::start_tree(ObjectRecord& record, size_t subscribers_min) {
  if (turns_.is_removing(record.id)) return false;
  std::vector<Broadcasts::Subscriber> subscribers;
  subscriptions_.for_each(record, [&](PeerId peer) {
    const NodeEntry* const node = nodes_.find_by_peer(peer);
    if (node != nullptr) subscribers.push_back({peer, node->info.node.node});
  });
  if (subscribers.size() < subscribers_min) return false;
  Located located{.shape = record.shape(), .copies = {}};
  copies_.for_each_shown(
      record, [&](const CopyEntry& entry) { located.copies.push_back(location(entry)); });
  return broadcasts_.start(record.id, located, subscribers);
}

// True: the object has a tree, which has told the peer its sources.
bool Holdings::joins_broadcast(PeerId peer, ObjectRecord& record) {
  const NodeEntry* const node = nodes_.find_by_peer(peer);
  if (node == nullptr || !Copies::shows_any(record)) return false;
  if (!broadcasts_.has(record.id)) return start_broadcast(record);
  broadcasts_.on_subscribed(record.id, {peer, node->info.node.node});
  return true;
}

// The ranks of a job often get one object together, but the first may finish before the second has
// asked. So the copy that it has made of a scope's object starts a tree, which waits for the
// others.
void Holdings::leave_broadcast(PeerId peer, ObjectRecord& record) {
  if (broadcasts_.has(record.id)) return broadcasts_.on_unsubscribed(record.id, peer);
  if (record.attributes->scope == kNoScope || record.attributes->replicas > 1) return;
  const NodeEntry* const reader = nodes_.find_by_peer(peer);
  if (reader == nullptr) return;
  bool has_copy = false;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    has_copy |= !entry.is_kept() && location(entry).node == reader->info.node;
  });
  if (has_copy) start_tree(record, 0);
}

// Replaces what a tree has told the nodes.
void Holdings::tell_copies_to_all(ObjectRecord& record) {
  const bool is_complete = knows_all_of(record.id);
  subscriptions_.for_each(record, [&](PeerId peer) {
    if (nodes_.find_by_peer(peer) != nullptr) tell_copies(peer, record, is_complete);
  });
  if (is_complete) return;
  for (uint32_t watch = record.watches; watch != 0; watch = subscriptions_[watch].next) {
    if (subscriptions_.is_live(watch)) subscriptions_.owe_snapshot(watch);
  }
}

void Holdings::set_leading(bool is_leading) {
  if (std::exchange(is_leading_, is_leading) || !is_leading) return;
  if (subscriptions_.snapshots_owed() > 0) watches_to_sweep_ = subscriptions_.end();
  if (lacks_primaries_) records_to_sweep_ = objects_.end();
}

void Holdings::begin_turn(const ObjectId& id, Turns::Turn turn, uint64_t now_ns) {
  const bool removes = turn.removes();
  if (removes && turns_.find(id) != nullptr) turns_.end(id);
  turns_.begin(id, std::move(turn), now_ns);
  const uint32_t number = removes ? objects_.find(id, objects_.hash_of(id)) : 0;
  if (number == 0) return;
  if (broadcasts_.is_large(objects_[number].data_bytes)) broadcasts_.end(id);
  for (uint32_t watch = objects_[number].watches; watch != 0; watch = subscriptions_[watch].next) {
    if (subscriptions_.is_live(watch)) subscriptions_.owe_snapshot(watch);
  }
}

void Holdings::end_turn(const ObjectId& id) {
  const Turns::Turn turn = turns_.end(id);
  if (subscriptions_.snapshots_owed() == 0 && !turn.removes()) return;
  const uint32_t number = objects_.find(id, objects_.hash_of(id));
  if (number == 0) return;
  ObjectRecord& record = objects_[number];
  settle(record);
  for (uint32_t watch = record.watches; watch != 0; watch = subscriptions_[watch].next) {
    if (subscriptions_[watch].owes_snapshot && subscriptions_.is_live(watch) &&
        (turn.removes() || !may_miss(id))) {
      give_snapshot(watch, !may_miss(id));
    }
  }
  // Listings have shown that put until now.
  if (!Copies::shows_any(record) && turn.removes() && turn.before.shape.attributes) {
    const LocationChange gone{.id = id,
                              .kind = ChangeKind::kRemoved,
                              .shape = turn.before.shape,
                              .location = turn.before.copies.front()};
    for (ObjectObserver* const observer : observers_)
      observer->on_copy_changed(gone, ChangeCause::kDelete);
  }
  erase_if_unused(number);
}

void Holdings::set_rebuild(Rebuild rebuild) {
  if (std::exchange(rebuild_, rebuild) <= rebuild) return;
  if (subscriptions_.snapshots_owed() > 0) watches_to_sweep_ = subscriptions_.end();
  if (lacks_primaries_ && !rebuilding()) records_to_sweep_ = objects_.end();
}

bool Holdings::is_held_by_returning(const ObjectId& id) const {
  return std::ranges::any_of(nodes_.returning(),
                             [&](NodeId node) { return members_.find(node)->held.contains(id); });
}

// The sweep may not have noted yet what a returning member held.
bool Holdings::may_miss_any() const {
  if (rebuild_ != Rebuild::kKnownIds) return rebuilding();
  const auto has_held = [this](NodeId node) { return !members_.find(node)->held.empty(); };
  return tenures_.retired_copies() > 0 || std::ranges::any_of(nodes_.returning(), has_held);
}

Result<void> Holdings::subscribe(PeerId peer, std::span<const ObjectId> ids) {
  for (const ObjectId& id : ids) {
    const auto subscribed = subscribe_one(peer, id);
    if (!subscribed) return subscribed;
  }
  return {};
}

Result<void> Holdings::subscribe_one(PeerId peer, const ObjectId& id) {
  const uint32_t number = objects_.find_or_add(id, objects_.hash_of(id));
  if (number == 0) return std::unexpected(Error{ErrorCode::kLimit, 0, "objects"});
  settle(objects_[number]);
  const auto added = subscriptions_.add(peer, objects_[number], number);
  if (!added) {
    erase_if_unused(number);
    return std::unexpected(added.error());
  }
  // Who asks again is answered again: the first answer may be what it lost.
  const bool is_complete = knows_all_of(id);
  give_snapshot(added->watch, is_complete);
  if (!is_complete) subscriptions_.owe_snapshot(added->watch);
  return {};
}

// `complete`: as a snapshot that says so; else as additions, for more may come.
void Holdings::give_snapshot(uint32_t watch, bool complete) {
  const PeerId peer = subscriptions_.peer(watch);
  ObjectRecord& record = objects_[subscriptions_[watch].record];
  if (complete) subscriptions_.snapshot_given(watch);
  if (broadcasts_.is_large(record.data_bytes) && joins_broadcast(peer, record)) {
    work_++;
  } else {
    tell_copies(peer, record, complete);
  }
}

void Holdings::tell_copies(PeerId peer, ObjectRecord& record, bool complete) {
  if (turns_.is_removing(record.id)) return;
  uint32_t left = 0;
  copies_.for_each_shown(record, [&](const CopyEntry&) { left++; });
  work_ += 1 + left;
  if (left == 0) {
    if (complete)
      listener_.on_change(
          peer, {.id = record.id, .first = true, .last = true, .shape = {}, .location = {}});
    return;
  }
  bool first = complete;
  copies_.for_each_shown(record, [&](const CopyEntry& entry) {
    left--;
    listener_.on_change(peer, {.id = record.id,
                               .kind = ChangeKind::kAdded,
                               .first = first,
                               .last = complete && left == 0,
                               .shape = record.shape(),
                               .location = location(entry)});
    first = false;
  });
}

void Holdings::unsubscribe(PeerId peer, std::span<const ObjectId> ids) {
  for (const ObjectId& id : ids) {
    const uint32_t number = objects_.find(id, objects_.hash_of(id));
    if (number == 0) continue;
    subscriptions_.remove(peer, objects_[number], number);
    if (broadcasts_.is_large(objects_[number].data_bytes)) leave_broadcast(peer, objects_[number]);
    erase_if_unused(number);
  }
}

uint32_t Holdings::sweep(uint32_t work_max) {
  uint32_t done = reap_watches(work_max);
  if (done < work_max) done += sweep_watches(work_max - done);
  if (done < work_max) done += sweep_records(work_max - done);
  return done;
}

uint32_t Holdings::reap_watches(uint32_t work_max) {
  uint32_t done = 0;
  while (done < work_max) {
    const uint32_t number =
        subscriptions_.reap_one([&](uint32_t record) -> ObjectRecord& { return objects_[record]; });
    if (number == 0) break;
    erase_if_unused(number);
    done++;
  }
  return done;
}

// Subscribers must hear of a dead node's copies soon, and not after millions of records that nobody
// waits for; and get the snapshots that were put off.
uint32_t Holdings::sweep_watches(uint32_t work_max) {
  const bool give = rebuild_ != Rebuild::kAnyId && subscriptions_.snapshots_owed() > 0;
  if (tenures_.retired_copies() == 0 && !give) watches_to_sweep_ = 0;
  work_ = 0;
  for (; watches_to_sweep_ > 0 && work_ < work_max; watches_to_sweep_--, next_watch_++, work_++) {
    if (next_watch_ >= subscriptions_.end()) next_watch_ = 1;
    if (next_watch_ >= subscriptions_.end()) continue;
    const Watch& watch = subscriptions_[next_watch_];
    if (watch.record == 0 || !subscriptions_.is_live(next_watch_)) continue;
    settle(objects_[watch.record]);
    if (watch.owes_snapshot && knows_all_of(objects_[watch.record].id))
      give_snapshot(next_watch_, true);
  }
  return work_;
}

uint32_t Holdings::sweep_records(uint32_t work_max) {
  const bool promotes = !rebuilding() && is_leading_ && lacks_primaries_;
  if (tenures_.retired_copies() == 0 && !promotes) records_to_sweep_ = 0;
  work_ = 0;
  for (; records_to_sweep_ > 0 && work_ < work_max && !is_heir_busy();
       records_to_sweep_--, next_record_++, work_++) {
    if (next_record_ >= objects_.end()) next_record_ = 1;
    if (next_record_ >= objects_.end() || !objects_[next_record_].in_use()) continue;
    settle(objects_[next_record_]);
    if (promotes) promote_one(objects_[next_record_]);
    erase_if_unused(next_record_);
  }
  if (promotes && records_to_sweep_ == 0) lacks_primaries_ = false;
  return work_;
}

}  // namespace obj::directory
