// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull_manager.hh"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.hh"
#include "base/jitter.hh"

namespace obj {

namespace {

// Far above any arena; below it, sums over kObjectsMax objects do not wrap.
constexpr uint64_t kExtentBytesMax = uint64_t{1} << 43;
static_assert(kExtentBytesMax <= UINT64_MAX / PullManager::kObjectsMax);

// More than it takes to locate one, up to 3 us (Skylake server, 2026-12): else large bundles would
// be parted although nothing is missing.
constexpr uint64_t kPartingNsPerObject = 4'000;
constexpr uint64_t kDeathIsToldNs = 5'000'000'000;  // at most, after its copies are off the record

// A spare bundle keeps room for so many objects.
constexpr size_t kSpareWantsMax = 256;

// Null: no node has all of it in memory.
const Source* whole_source(const ObjectRecord& record) {
  for (const Source& source : record.sources) {
    if (source.ready_bytes >= record.shape->transfer_bytes) return &source;
  }
  return nullptr;
}

}  // namespace

PullManager::PullManager(const PullOptions& options, uint64_t seed)
    : options_(options),
      choice_seed_(Jitter(seed).next()),
      objects_(seed),
      activation_(options_, budget_),
      starts_(options.starts_at_once),
      runner_(options_, *this, actions_, choice_seed_) {}

// ---- bundles ------------------------------------------------------------------------------------

Result<BundleId> PullManager::request(PullClass pull_class, std::span<const ObjectId> ids,
                                      uint64_t now_ns) {
  return open_bundle(pull_class, ids, Purpose::kPlain, now_ns);
}

Result<BundleId> PullManager::request_replica(const ObjectId& id, uint64_t now_ns) {
  return open_bundle(PullClass::kPrefetch, {&id, 1}, Purpose::kReplica, now_ns);
}

Result<BundleId> PullManager::request_controlled(std::span<const ObjectId> ids, uint64_t now_ns) {
  return open_bundle(PullClass::kGet, ids, Purpose::kControlled, now_ns);
}

void PullManager::set_pulling(BundleId id, bool is_pulling) {
  Bundle* const found = bundles_.find(id);
  if (found == nullptr) return;
  Bundle& bundle = *found;
  has_news_ = true;
  OBJ_CHECK(bundle.is_controlled);
  if (is_pulling == (bundle.state == Bundle::State::kActive)) return;
  is_pulling ? activation_.activate(bundle) : activation_.suspend(bundle);
  size_t passing = 0;  // its first pulls may begin ahead of those that wait
  for (const Want& want : bundle.wants) {
    const bool waits = is_pulling && want.object->pull == kNoPull && !want.object->local &&
                       passing++ >= options_.starts_at_once;
    waits ? starts_.add(want.object->id, PullClass::kGet) : mark(*want.object);
  }
}

Result<BundleId> PullManager::open_bundle(PullClass pull_class, std::span<const ObjectId> ids,
                                          Purpose purpose, uint64_t now_ns) {
  // The less urgent, the more it leaves to others: a get is not refused for a prefetch's sake.
  const size_t objects_max = kObjectsMax / 4 * (4 - index_of(pull_class));
  if (ids.size() > objects_max - std::min(objects_.size(), objects_max)) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "objects wanted at once"});
  }
  Bundle& bundle = add_bundle(pull_class, ids);
  const BundleId id = bundle.id;
  bundle.is_replica = purpose == Purpose::kReplica;
  bundle.is_controlled = purpose == Purpose::kControlled;
  if (bundle.is_controlled) controlled_bundles_++;
  bundle.place.turn = bundle.is_replica ? 0 : id;
  if (bundle.is_controlled && bundle.unlocated < bundle.wants.size()) {
    for (const Want& want : bundle.wants) {
      if (want.object->located) sizes_.push_back({want.object->id, want.object->extent_bytes});
    }
  }
  if (bundle.unlocated < bundle.missing) overdue_.on_located(bundle, now_ns);
  if (actions_.empty()) actions_.reserve(fresh_.size());
  for (WantedObject* object : fresh_) {
    object->timeline = {.requested_ns = now_ns};
    actions_.emplace_back(pull_action::Subscribe{object->id, bundle.is_controlled});
  }
  // A get of objects that nobody else wants only waits for the directory.
  if (bundle.is_controlled && !ids.empty() && fresh_.size() == bundle.wants.size()) return id;
  has_news_ = true;
  review(bundle, now_ns);
  return id;
}

Bundle& PullManager::add_bundle(PullClass pull_class, std::span<const ObjectId> ids) {
  const BundleId id = next_bundle_++;
  Bundle& bundle = *spare_bundles_.take().release();
  bundle.id = id;
  bundles_.find_or_insert(id, [&]() -> Bundle& { return bundle; });
  bundle.pull_class = pull_class;
  fresh_.clear();
  objects_.link(bundle, ids, fresh_);
  for (const Want& want : bundle.wants) {
    bundle.missing += want.object->local ? 0 : 1;
    bundle.unlocated += want.object->located ? 0 : 1;
    bundle.extent_bytes += want.object->extent_bytes;
  }
  return bundle;
}

// What follows from its counters. May end the bundle.
[[gnu::noinline]] void PullManager::review(Bundle& bundle, uint64_t now_ns) {
  note_whole(bundle);
  if (bundle.is_controlled || bundle.state != Bundle::State::kLocating) return;
  if (bundle.unlocated > 0) return plan_parting(bundle, now_ns);
  forget_parting(bundle);
  if (can_be_cut(bundle)) return cut(bundle, now_ns);
  activation_.enqueue(bundle, now_ns);
  if (bundle.missing > 0) refuse_too_large({&bundle});
}

void PullManager::plan_parting(Bundle& bundle, uint64_t now_ns) {
  const bool withholds_some = bundle.missing > bundle.unlocated;
  if (!withholds_some || bundle.parts_at_ns != kForeverNs) return;
  // All of it is looked through then: the larger, the rarer.
  const uint64_t wait_ns =
      uint64_t{options_.parting_ms} * 1'000'000 + bundle.wants.size() * kPartingNsPerObject;
  bundle.parts_at_ns = now_ns + wait_ns;
  partings_.emplace(bundle.parts_at_ns, bundle.id);
}

void PullManager::forget_parting(Bundle& bundle) {
  if (bundle.parts_at_ns == kForeverNs) return;
  partings_.erase({std::exchange(bundle.parts_at_ns, kForeverNs), bundle.id});
}

[[gnu::noinline]] void PullManager::part_bundles(uint64_t now_ns) {
  while (!partings_.empty() && partings_.begin()->first <= now_ns) {
    Bundle& bundle = *bundles_.find(partings_.begin()->second);
    forget_parting(bundle);
    if (bundle.missing > bundle.unlocated) part(bundle, now_ns);
  }
}

// REQUIRES: Locating.
void PullManager::part(Bundle& bundle, uint64_t now_ns) {
  std::vector<ObjectId> ids;
  for (const Want& want : bundle.wants) {
    if (want.object->located) ids.push_back(want.object->id);
  }
  WantedObjects::remove_located(bundle);
  Bundle& part = move_to_part(bundle, std::move(ids));
  overdue_.on_located(part, now_ns);
  review(part, now_ns);
}

// Nobody waits for all of a prefetch together, so it need not fit as a whole.
uint64_t PullManager::piece_bytes(const Bundle& bundle) const {
  constexpr uint64_t kPiecesInArena = 16;
  const bool is_whole = bundle.pull_class != PullClass::kPrefetch || budget_.capacity_bytes() == 0;
  return is_whole ? UINT64_MAX : budget_.capacity_bytes() / kPiecesInArena;
}

bool PullManager::can_be_cut(const Bundle& bundle) const {
  return bundle.wants.size() > 1 && bundle.extent_bytes > piece_bytes(bundle);
}

// Into pieces that queue in the order of the ids. REQUIRES: all its objects are located.
void PullManager::cut(Bundle& bundle, uint64_t now_ns) {
  std::vector<std::vector<ObjectId>> pieces(1);
  uint64_t bytes = 0;
  for (const Want& want : bundle.wants) {
    bytes += want.object->extent_bytes;
    if (bytes > piece_bytes(bundle) && !pieces.back().empty()) {
      pieces.emplace_back();
      bytes = want.object->extent_bytes;
    }
    pieces.back().push_back(want.object->id);
  }
  while (bundle.wants.size() > pieces.front().size()) WantedObjects::remove(bundle.wants.back());
  std::vector<Bundle*> bundles{&bundle};
  for (auto& ids : std::span(pieces).subspan(1)) {
    Bundle& piece = move_to_part(bundle, std::move(ids));
    piece.place.piece = bundle.place.piece + static_cast<uint32_t>(bundles.size());
    bundles.push_back(&piece);
  }
  for (Bundle* const each : bundles) review(*each, now_ns);
}

// REQUIRES: the bundle's wants of `ids` have been removed.
Bundle& PullManager::move_to_part(Bundle& bundle, std::vector<ObjectId> ids) {
  Bundle& part = add_bundle(bundle.pull_class, ids);  // its objects stay subscribed
  part.place = bundle.place;
  bundle.missing -= part.missing;
  bundle.extent_bytes -= part.extent_bytes;
  parted_.push_back({bundle.id, part.id, std::move(ids)});
  return part;
}

void PullManager::cancel(BundleId id) {
  if (Bundle* const bundle = bundles_.find(id)) end_bundle(*bundle);
}

void PullManager::stop(uint64_t now_ns) {
  std::vector<BundleId> ids;
  bundles_.for_each([&](const Bundle& bundle) { ids.push_back(bundle.id); });
  for (const BundleId id : ids) cancel(id);
  settle_marked(now_ns);
  runner_.hurry_all(now_ns);
  has_news_ = true;
}

void PullManager::end_bundle(Bundle& bundle) {
  has_news_ = true;
  forget_parting(bundle);
  overdue_.on_ended(bundle);
  if (bundle.is_controlled) controlled_bundles_--;
  activation_.suspend(bundle);
  if (!bundle.wants.empty()) {
    std::vector<WantedObject*> orphans;
    objects_.unlink(bundle, orphans);
    mark_all(bundle);
    for (WantedObject* object : orphans) let_go(*object);
  }
  bundles_.erase(bundle);
  std::unique_ptr<Bundle> ended(&bundle);
  if (bundle.wants.capacity() > kSpareWantsMax) return;
  bundle.wants.clear();
  bundle = Bundle{.wants = std::move(bundle.wants)};
  spare_bundles_.give(std::move(ended));
}

// REQUIRES: nobody wants it any more.
inline void PullManager::let_go(WantedObject& object) {
  actions_.emplace_back(pull_action::Unsubscribe{object.id});
  // From here on nobody tells us what becomes of it.
  object.record.clear();
  object.local = false;
  object.located = false;
  object.doomed_at_ns = kForeverNs;
}

// The object has arrived. True: some controlled bundle wanted it.
bool PullManager::leave_controlled(WantedObject& object) {
  bool has_left = false;
  for (Want* want = object.wants; want != nullptr;) {
    Want& here = *std::exchange(want, want->next);
    Bundle& bundle = *here.bundle;
    if (!bundle.is_controlled) continue;
    has_left = bundle.has_progressed = true;
    leave(here);
    if (bundle.missing == 0) whole_.push_back(bundle.id);
  }
  return has_left;
}

// A get has brought the object, so it leaves the prefetches that have not begun: brought again
// after it was read, it would lie there for nobody.
void PullManager::leave_waiting_prefetches(WantedObject& object) {
  for (Want* want = object.wants; want != nullptr;) {
    Want& here = *std::exchange(want, want->next);
    Bundle& bundle = *here.bundle;
    if (!bundle.awaits_reader() || bundle.state == Bundle::State::kActive) continue;
    leave(here);
    note_whole(bundle);
  }
}

// The bundle goes on without this object. The caller must settle the object.
inline void PullManager::leave(Want& want) {
  Bundle& bundle = *want.bundle;
  WantedObject& object = *want.object;
  activation_.give_up(bundle, object);
  bundle.missing -= object.local ? 0 : 1;
  bundle.unlocated -= object.located ? 0 : 1;
  bundle.extent_bytes -= object.extent_bytes;
  bundle.needs.reset();
  WantedObjects::remove(want);
  if (object.wants == nullptr) let_go(object);
}

bool PullManager::is_awaited(const ObjectId& id) const {
  const WantedObject* const object = objects_.find(id);
  return object != nullptr && object->wants != nullptr && !object->local && !is_ahead(*object);
}

// Those that are not controlled. They may end or split while the caller goes through them.
[[gnu::noinline]] std::vector<Bundle*> PullManager::planned_bundles_of(const WantedObject& object) {
  std::vector<Bundle*> bundles;
  for (const Want* want = object.wants; want != nullptr; want = want->next) {
    if (!want->bundle->is_controlled) bundles.push_back(want->bundle);
  }
  // Newest first in the list; answers go out in the order of the requests.
  std::reverse(bundles.begin(), bundles.end());
  return bundles;
}

// What a prefetch wants may be here and leave again before its reader comes, so it has its turn all
// the same: from then on it is kept for him.
bool PullManager::is_done(const Bundle& bundle) {
  const bool has_turn = !bundle.awaits_reader() || bundle.state == Bundle::State::kActive;
  return bundle.missing == 0 && (has_turn || bundle.wants.empty());
}

void PullManager::note_whole(const Bundle& bundle) {
  if (is_done(bundle)) whole_.push_back(bundle.id);
}

// Decided only now, and told before anything else: an object that no active bundle wants is not
// pinned, and may be evicted at any time before, also by what earlier actions make the driver do.
void PullManager::complete_bundles(std::vector<PullAction>& out) {
  for (const BundleId id : whole_) {
    Bundle* const bundle = bundles_.find(id);
    if (bundle == nullptr || !is_done(*bundle)) continue;
    out.emplace_back(pull_action::BundleDone{id});
    end_bundle(*bundle);
  }
  whole_.clear();
}

// Before how the parts end.
[[gnu::noinline]] void PullManager::tell_parted(std::vector<PullAction>& out) {
  for (pull_action::BundleParted& each : parted_) out.emplace_back(std::move(each));
  parted_.clear();
}

// Told in advance(), those of one bundle together: a node that dies takes thousands with it.
void PullManager::note_failure(const WantedObject& object, const PullFailure& failure,
                               bool active_only) {
  for (const Want* want = object.wants; want != nullptr; want = want->next) {
    if (active_only && want->bundle->state != Bundle::State::kActive) continue;
    failures_[want->bundle->id].push_back(failure);
  }
}

[[gnu::noinline]] void PullManager::tell_failures(uint64_t now_ns) {
  for (auto& [id, failures] : std::exchange(failures_, {})) {
    if (Bundle* const bundle = bundles_.find(id)) fail(*bundle, std::move(failures), now_ns);
  }
}

// What cannot be had keeps nobody from the rest.
void PullManager::fail(Bundle& bundle, std::vector<PullFailure> failures, uint64_t now_ns) {
  std::vector<ObjectId> ids;
  std::erase_if(failures, [&](const PullFailure& failure) {
    const WantedObject* const object = objects_.find(failure.object);
    Want* want = object == nullptr || object->local ? nullptr : object->wants;
    while (want != nullptr && want->bundle != &bundle) want = want->next;
    if (want == nullptr) return true;  // it came after all, or two things failed it
    ids.push_back(failure.object);
    mark(*want->object);
    leave(*want);
    return false;
  });
  if (failures.empty()) return;
  if (bundle.wants.empty()) {
    actions_.emplace_back(pull_action::BundleFailed{bundle.id, std::move(failures)});
    return end_bundle(bundle);
  }
  const BundleId part = next_bundle_++;
  parted_.push_back({bundle.id, part, std::move(ids)});
  actions_.emplace_back(pull_action::BundleFailed{part, std::move(failures)});
  review(bundle, now_ns);
}

[[gnu::noinline]] void PullManager::refuse_too_large(const std::vector<Bundle*>& bundles) {
  const uint64_t capacity_bytes = budget_.capacity_bytes();
  for (Bundle* bundle : bundles) {
    if (capacity_bytes == 0 || bundle->extent_bytes <= capacity_bytes) continue;
    if (bundle->state == Bundle::State::kLocating && can_be_cut(*bundle)) continue;  // it will be
    const auto largest = std::max_element(bundle->wants.begin(), bundle->wants.end(),
                                          [](const Want& a, const Want& b) {
                                            return a.object->extent_bytes < b.object->extent_bytes;
                                          });
    actions_.emplace_back(pull_action::BundleFailed{
        bundle->id,
        {{.error = {ErrorCode::kTooLarge, 0, "more than the arena's capacity"},
          .object = largest->object->id,
          .need_bytes = bundle->extent_bytes,
          .capacity_bytes = capacity_bytes}}});
    end_bundle(*bundle);
  }
}

[[gnu::noinline]] void PullManager::claim_overdue(uint64_t now_ns) {
  const auto find = [this](BundleId id) { return bundles_.find(id); };
  while (Bundle* const bundle = overdue_.take_due(now_ns, find)) {
    std::vector<ObjectId> ids;
    for (const Want& want : bundle->wants) {
      const WantedObject& object = *want.object;
      if (object.local || object.sealing || object.record.sources.empty()) continue;
      if (runner_.is_single_read(object.pull)) {
        overdue_.on_located(*bundle, now_ns);  // to look again, in case that read fails
      } else {
        ids.push_back(object.id);
      }
    }
    if (!ids.empty()) actions_.emplace_back(pull_action::Claim{std::move(ids)});
  }
}

// ---- what is known of objects -------------------------------------------------------------------

inline bool PullManager::is_plausible(const ObjectShape& shape) const {
  return shape.extent_bytes > 0 && shape.extent_bytes <= kExtentBytesMax &&
         shape.transfer_bytes <= shape.extent_bytes &&
         shape.transfer_bytes < uint64_t{runner_.chunk_bytes_min()} * (Pull::kCheckPart - 1);
}

// Without what is impossible, and more sources than are of use.
inline void PullManager::keep_usable(const ObjectId& id, ObjectRecord& record) const {
  if (!record.shape || !is_plausible(*record.shape)) {
    const bool being_made = record.being_made;
    record.clear();
    record.being_made = being_made;
  } else if (record.sources.size() > options_.sources_max) {
    record.sources = choose_sources(std::move(record.sources), record.shape->transfer_bytes,
                                    options_.sources_max, choice_seed_ ^ hash(id, 0));
  }
}

void PullManager::on_located(WantedObject& object, ObjectRecord& record, uint64_t now_ns) {
  keep_usable(object.id, record);
  if (&record == &object.record) return follow_record(object, now_ns);
  if (record == object.record) return;
  object.record.take(record);
  follow_record(object, now_ns);
}

void PullManager::follow_record(WantedObject& object, uint64_t now_ns) {
  has_news_ = true;
  note_holders(object, now_ns);
  const std::vector<Source>& sources = object.record.sources;
  if (!sources.empty() || object.record.spilled_at) {
    bool is_in_memory = false;
    for (const Source& source : sources) is_in_memory |= !source.is_record();
    object.timeline.on_located(is_in_memory, now_ns);
  }
  if (!sources.empty() || object.record.being_made) {
    object.doomed_at_ns = kForeverNs;
    for (Want* want = object.wants; want != nullptr; want = want->next) {
      overdue_.on_located(*want->bundle, now_ns);
    }
  } else if (is_bereft(object)) {
    doom(object, now_ns);
  }
  if (object.pull != kNoPull || object.active_class()) mark(object);
  if (object.pull != kNoPull) {
    runner_.on_record_changed(object.pull, now_ns);
  } else if (!object.local && !object.sealing && object.record.shape) {
    set_extent(object, object.record.shape->extent_bytes);
  }
  update_located(object, now_ns);
}

void PullManager::on_local(const ObjectId& id, uint64_t extent_bytes, uint64_t now_ns) {
  WantedObject* const object = objects_.find(id);
  if (object == nullptr) return;
  has_news_ = true;
  object->sealing = false;
  if (!object->local) {
    const bool is_for_get = leave_controlled(*object);
    if (object->wants != nullptr) note_local(*object, extent_bytes, is_for_get, now_ns);
  }
  const bool needs_settling =
      object->is_in_use() || object->charged_bytes > 0 || object->unsettled || object->pinned;
  needs_settling ? mark(*object) : objects_.erase(*object);
}

[[gnu::noinline]] void PullManager::note_local(WantedObject& object, uint64_t extent_bytes,
                                               bool is_for_get, uint64_t now_ns) {
  object.local = true;
  object.doomed_at_ns = kForeverNs;
  for (Bundle* const bundle : planned_bundles_of(object)) {
    bundle->missing--;
    bundle->has_progressed = true;
    note_whole(*bundle);
  }
  if (object.pull == kNoPull) set_extent(object, extent_bytes);
  update_located(object, now_ns);
  if (is_for_get || !is_ahead(object)) leave_waiting_prefetches(object);
}

void PullManager::on_local_gone(const ObjectId& id, uint64_t now_ns) {
  WantedObject* const object = objects_.find(id);
  if (object == nullptr || !object->local) return;
  has_news_ = true;
  object->local = false;
  object->pinned = false;
  object->timeline = {.requested_ns = now_ns};
  for (Want* want = object->wants; want != nullptr; want = want->next) want->bundle->missing++;
  mark(*object);
  update_located(*object, now_ns);
  // Still to be had elsewhere: then a bundle that waits for another object withholds it now.
  for (Bundle* bundle : planned_bundles_of(*object)) review(*bundle, now_ns);
}

void PullManager::on_seal_failed(const ObjectId& id, uint64_t now_ns) {
  WantedObject* const object = objects_.find(id);
  // Another put of that id may have been sealed here meanwhile, and answered everybody.
  if (object == nullptr || !object->sealing) return;
  has_news_ = true;
  object->sealing = false;
  mark(*object);
  update_located(*object, now_ns);
}

void PullManager::on_budget(uint64_t limit_bytes, uint64_t capacity_bytes) {
  const bool new_capacity = capacity_bytes != budget_.capacity_bytes();
  budget_.set(limit_bytes, capacity_bytes);
  if (!new_capacity) return;
  std::vector<Bundle*> bundles;
  bundles_.for_each([&](Bundle& bundle) {
    if (!bundle.is_controlled) bundles.push_back(&bundle);
  });
  refuse_too_large(bundles);
}

// REQUIRES: no pull of the object holds memory, since that is counted by its extent.
[[gnu::always_inline]] inline void PullManager::set_extent(WantedObject& object,
                                                           uint64_t extent_bytes) {
  if (object.extent_bytes == extent_bytes) return;
  bool has_planned_bundles = false;
  for (Want* want = object.wants; want != nullptr; want = want->next) {
    want->bundle->extent_bytes += extent_bytes - object.extent_bytes;
    has_planned_bundles |= !want->bundle->is_controlled;
  }
  object.extent_bytes = extent_bytes;
  if (has_planned_bundles) budget_.update(object);
  if (object.located) note_size(object);
  if (has_planned_bundles) refuse_too_large(planned_bundles_of(object));
}

inline void PullManager::note_size(const WantedObject& object) {
  if (object.local) return;
  const Want* want = object.wants;
  while (want != nullptr && !want->bundle->is_controlled) want = want->next;
  if (want != nullptr) sizes_.push_back({object.id, object.located ? object.extent_bytes : 0});
}

inline void PullManager::update_located(WantedObject& object, uint64_t now_ns) {
  // During the grace period after its last holder's death its bundles keep their place.
  const bool is_doomed = object.located && object.doomed_at_ns != kForeverNs;
  const bool located =
      object.local || (object.record.is_to_be_had() && !object.is_stalled) || is_doomed;
  if (located == object.located) return;
  object.located = located;
  note_size(object);
  bool has_planned_bundles = false;
  for (Want* want = object.wants; want != nullptr; want = want->next) {
    want->bundle->unlocated = located ? want->bundle->unlocated - 1 : want->bundle->unlocated + 1;
    has_planned_bundles |= !want->bundle->is_controlled;
  }
  if (has_planned_bundles) review_planned_bundles(object, now_ns);
}

[[gnu::noinline]] void PullManager::review_planned_bundles(WantedObject& object, uint64_t now_ns) {
  const bool located = object.located;
  for (Bundle* bundle : planned_bundles_of(object)) {
    if (!located && bundle->state != Bundle::State::kLocating) {
      activation_.suspend(*bundle);
      mark_all(*bundle);
    }
    review(*bundle, now_ns);
  }
}

// ---- deaths -------------------------------------------------------------------------------------

void PullManager::on_node_down(SourceNode node, uint64_t now_ns) {
  has_news_ = true;
  objects_.for_each([&](WantedObject& object) { forget_node(object, node, now_ns); });
}

// Partial copies are holders only as long as none is whole: they are being filled from elsewhere.
inline void PullManager::note_holders(WantedObject& object, uint64_t now_ns) {
  const ObjectRecord& record = object.record;
  const bool is_held = !record.sources.empty() || record.spilled_at || record.absent_holder;
  object.held_until_ns = is_held ? kForeverNs : std::min(object.held_until_ns, now_ns);
  const Source* const whole = whole_source(record);
  if (whole != nullptr) {
    object.last_holder = whole->node;
    object.holder_died = false;
  } else if (record.spilled_at || record.absent_holder) {
    object.last_holder = record.spilled_at ? *record.spilled_at : *record.absent_holder;
    object.holder_died = false;
  } else if (!record.sources.empty() && object.last_holder == SourceNode{}) {
    object.last_holder = record.sources.front().node;
  }
}

// The last node that held all of it died, and what it left behind in part is gone as well.
bool PullManager::is_bereft(const WantedObject& object) {
  const ObjectRecord& record = object.record;
  return object.holder_died && record.sources.empty() && !record.spilled_at && !record.being_made &&
         !object.local;
}

void PullManager::forget_node(WantedObject& object, SourceNode node, uint64_t now_ns) {
  ObjectRecord& record = object.record;
  const bool held_all = whole_source(record) != nullptr;
  const size_t copies =
      std::erase_if(record.sources, [&](const Source& source) { return source.node == node; });
  const bool holds_all = whole_source(record) != nullptr;
  const bool was_last = (copies > 0 && (held_all || record.sources.empty()) && !holds_all) ||
                        record.spilled_at == node;
  if (was_last) object.last_holder = node;
  if (record.spilled_at == node) record.spilled_at.reset();
  if (record.absent_holder == node) record.absent_holder.reset();
  // The directory may have taken the dead node's copies out before it told us of the death. Long
  // before, they were deleted.
  const bool was_deleted =
      object.held_until_ns != kForeverNs && now_ns - object.held_until_ns > kDeathIsToldNs;
  if (object.last_holder == node && !holds_all && !was_deleted) object.holder_died = true;
  if (object.pull != kNoPull) runner_.on_node_down(object.pull, node, now_ns);
  if (is_bereft(object)) doom(object, now_ns);
  mark(object);
  update_located(object, now_ns);
}

[[gnu::noinline]] void PullManager::doom(WantedObject& object, uint64_t now_ns) {
  if (object.wants == nullptr || object.doomed_at_ns != kForeverNs) return;
  object.doomed_at_ns = now_ns + uint64_t{options_.no_source_grace_ms} * 1'000'000;
  dooms_.push_back({object.doomed_at_ns, object.id});
}

[[gnu::noinline]] void PullManager::run_dooms(uint64_t now_ns) {
  while (!dooms_.empty() && dooms_.front().at_ns <= now_ns) {
    const Doom due = dooms_.front();
    dooms_.pop_front();
    WantedObject* const object = objects_.find(due.id);
    if (object == nullptr || object->doomed_at_ns != due.at_ns) continue;
    note_failure(*object,
                 {.error = {ErrorCode::kDisconnected, 0, "the last holder died"},
                  .object = object->id,
                  .node = object->last_holder},
                 false);
  }
}

// ---- what objects need --------------------------------------------------------------------------

void PullManager::mark_all(const Bundle& bundle) {
  for (const Want& want : bundle.wants) mark(*want.object);
}

// By index: settling one object may mark others.
void PullManager::settle_marked(uint64_t now_ns) {
  for (size_t i = 0; i < unsettled_.size(); i++) settle(*unsettled_[i], now_ns);
  unsettled_.clear();
}

// REQUIRES: no object is marked.
void PullManager::start_waiting(uint64_t now_ns) {
  while (const auto id = starts_.take_due(now_ns)) {
    if (WantedObject* const object = objects_.find(*id)) start_pull(*object, now_ns);
    if (!unsettled_.empty()) settle_marked(now_ns);
  }
}

void PullManager::settle(WantedObject& object, uint64_t now_ns) {
  object.unsettled = false;
  if (object.is_stalled && object.pull == kNoPull) {
    object.is_stalled = false;
    update_located(object, now_ns);
  }
  const bool needs_pin = object.local && object.active_class();
  if (needs_pin != object.pinned) {
    object.pinned = needs_pin;
    needs_pin ? actions_.emplace_back(pull_action::Pin{object.id, is_ahead(object)})
              : actions_.emplace_back(pull_action::Unpin{object.id});
  }
  if (object.wants != nullptr || object.pull != kNoPull) settle_pull(object, now_ns);
  if (activation_.has_planned_bundles() || object.charged_bytes > 0) budget_.update(object);
  if (!object.is_in_use() && !object.unsettled) objects_.erase(object);
}

void PullManager::settle_pull(WantedObject& object, uint64_t now_ns) {
  const ObjectRecord& record = object.record;
  const bool holds_memory = object.pull != kNoPull || object.sealing || object.local;
  if (!holds_memory && record.shape && object.extent_bytes != record.shape->extent_bytes) {
    set_extent(object, record.shape->extent_bytes);
  }
  // Only now: the bundle may have turned out too large.
  if (object.pull == kNoPull) return start_pull(object, now_ns);
  const bool may_pull = object.active_class() || (object.is_stalled && object.wants != nullptr);
  const bool needs_pull = !object.local && may_pull && record.shape && !record.being_made;
  // What another node left half done stands in the way of this node's own restore.
  const bool is_in_the_way =
      record.spilled_at && record.sources.empty() && runner_.wants_memory(object.pull);
  const bool is_right = needs_pull && !is_in_the_way && runner_.shape(object.pull) == *record.shape;
  is_right ? runner_.refresh(object.pull, now_ns) : runner_.cancel(object.pull, now_ns);
}

// If it needs one, and its turn has come.
inline void PullManager::start_pull(WantedObject& object, uint64_t now_ns) {
  if (object.pull != kNoPull || object.local || object.sealing || !object.record.is_to_be_had())
    return;
  const std::optional<PullClass> active = object.active_class();
  if (active && starts_.admit(object.id, *active, now_ns)) runner_.start(object, *active, now_ns);
}

void PullManager::on_pull_failed(const WantedObject& object, const PullFailure& failure) {
  note_failure(object, failure, !object.is_stalled);
}

void PullManager::park_stalled(bool is_memory_wanted, uint64_t now_ns) {
  has_news_ = true;
  const bool is_wanted_here = activation_.queued_bundles() > 0;
  for (WantedObject* const object :
       runner_.park_stalled(is_memory_wanted || is_wanted_here, now_ns)) {
    mark(*object);
    update_located(*object, now_ns);
  }
}

[[gnu::noinline]] void PullManager::plan(uint64_t now_ns) {
  activation_.plan(now_ns, replanned_);
  for (const Bundle* bundle : replanned_) {
    mark_all(*bundle);
    note_whole(*bundle);
  }
  replanned_.clear();
}

void PullManager::advance(uint64_t now_ns, std::vector<PullAction>& out) {
  if (!parted_.empty()) tell_parted(out);
  if (!whole_.empty()) complete_bundles(out);
  if (!dooms_.empty()) run_dooms(now_ns);
  if (!partings_.empty()) part_bundles(now_ns);
  runner_.run_timers(now_ns);
  do {
    if (!failures_.empty()) tell_failures(now_ns);
    if (!unsettled_.empty()) settle_marked(now_ns);
    if (activation_.has_planned_bundles()) plan(now_ns);
    // Last: a new get passes a large bundle.
    if (unsettled_.empty() && !starts_.empty()) start_waiting(now_ns);
  } while (!unsettled_.empty() || !failures_.empty());
  runner_.post_reads(now_ns);
  // Only after the driver has had the chance to grant memory, and so to post single reads.
  if (now_ns >= overdue_.next_deadline_ns() && actions_.empty()) claim_overdue(now_ns);
  if (!parted_.empty()) tell_parted(out);
  has_news_ = !whole_.empty();
  if (out.empty()) return out.swap(actions_);
  std::ranges::move(actions_, std::back_inserter(out));
  actions_.clear();
}

uint64_t PullManager::next_deadline_ns() {
  const uint64_t doom_ns = dooms_.empty() ? kForeverNs : dooms_.front().at_ns;
  const uint64_t parting_ns = partings_.empty() ? kForeverNs : partings_.begin()->first;
  return std::min({doom_ns, parting_ns, activation_.next_deadline_ns(), runner_.next_deadline_ns(),
                   starts_.next_deadline_ns(), overdue_.next_deadline_ns()});
}

// ---- invariants ---------------------------------------------------------------------------------

void PullManager::check_bundle(const Bundle& bundle) {
  uint32_t missing = 0;
  uint32_t unlocated = 0;
  uint64_t extent_bytes = 0;
  for (const Want& want : bundle.wants) {
    OBJ_CHECK(want.bundle == &bundle);
    missing += want.object->local ? 0 : 1;
    unlocated += want.object->located ? 0 : 1;
    extent_bytes += want.object->extent_bytes;
  }
  OBJ_CHECK(bundle.missing == missing);
  OBJ_CHECK(bundle.unlocated == unlocated);
  OBJ_CHECK(bundle.extent_bytes == extent_bytes);
  OBJ_CHECK(bundle.is_controlled ||
            (bundle.unlocated > 0) == (bundle.state == Bundle::State::kLocating));
}

void PullManager::check_object(const WantedObject& object) const {
  PerClass<uint32_t> active;
  uint32_t controlled = 0;
  for (const Want* want = object.wants; want != nullptr; want = want->next) {
    OBJ_CHECK(want->object == &object);
    if (want->bundle->state != Bundle::State::kActive) continue;
    (want->bundle->is_controlled ? controlled : active[want->bundle->pull_class])++;
  }
  OBJ_CHECK(active.values == object.active_bundles.values);
  OBJ_CHECK(controlled == object.active_controlled);
  OBJ_CHECK(object.charged_class == object.budget_class());
  const bool drains = object.charged_bytes > 0 && (object.pull != kNoPull || object.sealing);
  OBJ_CHECK(object.charged_bytes == (object.charged_class || drains ? object.weight_bytes() : 0));
  OBJ_CHECK(object.pull == kNoPull || runner_.has(object.pull));
  OBJ_CHECK(object.is_in_use());
}

void PullManager::check_invariants() {
  OBJ_CHECK(unsettled_.empty());
  bundles_.for_each(check_bundle);
  uint64_t held_bytes = 0;
  objects_.for_each([&](const WantedObject& object) {
    check_object(object);
    held_bytes += object.charged_bytes;
  });
  OBJ_CHECK(held_bytes == budget_.held_bytes());
  runner_.check_invariants();
}

}  // namespace obj
