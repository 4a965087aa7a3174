// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/pull_manager.hh"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/jitter.hh"

namespace obj {

namespace {

// Far above any arena; below it, sums over kObjectsMax objects do not wrap.
constexpr uint64_t kExtentBytesMax = uint64_t{1} << 43;
static_assert(kExtentBytesMax <= UINT64_MAX / PullManager::kObjectsMax);

constexpr uint64_t kDeathIsToldNs = 5'000'000'000;  // at most, after its copies are off the record

// Null: no node has all of it in memory.
const Source* whole_source(const ObjectRecord& record) {
  for (const Source& source : record.sources) {
    if (source.ready_bytes >= record.shape->transfer_bytes) return &source;
  }
  return nullptr;
}

}  // namespace

std::vector<Source> choose_sources(std::vector<Source> sources, uint64_t transfer_bytes,
                                   size_t count_max, uint64_t seed) {
  if (sources.size() <= count_max) return sources;
  const auto rank = [&](const Source& source) {
    return Jitter::mix(seed ^ SourceNodeHash{}(source.node) ^ source.generation);
  };
  // Whole copies first, each kind in an order of its own for each reader.
  const auto order = [&](const Source& source) {
    return std::pair(source.ready_bytes < transfer_bytes, rank(source));
  };
  std::sort(sources.begin(), sources.end(),
            [&](const Source& a, const Source& b) { return order(a) < order(b); });
  const auto whole_end = std::find_if(sources.begin(), sources.end(), [&](const Source& source) {
    return source.ready_bytes < transfer_bytes;
  });
  const size_t whole = static_cast<size_t>(whole_end - sources.begin());
  const size_t partial = sources.size() - whole;
  const size_t whole_used =
      std::max(std::min(whole, (count_max + 1) / 2), count_max - std::min(partial, count_max));
  std::rotate(sources.begin() + static_cast<ptrdiff_t>(whole_used), whole_end, sources.end());
  sources.resize(count_max);
  return sources;
}

PullManager::PullManager(const PullOptions& options, WantListener& listener, uint64_t seed)
    : options_(options),
      listener_(listener),
      choice_seed_(Jitter(seed).next()),
      objects_(SeededIdHash{seed}),
      starts_(options.starts_at_once),
      runner_(options_, *this, actions_, choice_seed_) {}

// ---- wants --------------------------------------------------------------------------------------

Result<uint64_t> PullManager::want(Want& want, const ObjectId& id, uint64_t now_ns) {
  // The less urgent, the more it leaves to others: a get is not refused for a prefetch's sake.
  if (objects_.size() >= kObjectsMax / 4 * (4 - index_of(want.pull_class))) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "objects wanted at once"});
  }
  bool is_new = false;
  WantedObject& object = objects_.find_or_insert(id, [&]() -> WantedObject& {
    is_new = true;
    WantedObject& spare = *spares_.take().release();
    spare.id = id;
    spare.deaths_seen = death_count_;
    return spare;
  });
  if (!is_new) [[unlikely]] {
    want.joined_at_bytes = object.sealing ? Want::kTooLate : 0;
    if (object.pull != kNoPull) want.joined_at_bytes = runner_.asked_bytes(object.pull);
  }
  want.object = &object;
  want.next_want = nullptr;
  want.previous_want = std::exchange(object.last_want, &want);
  if (want.previous_want != nullptr) {
    want.previous_want->next_want = &want;
  } else {
    object.wants = &want;
    object.timeline = {.requested_ns = now_ns};
    actions_.emplace_back(pull_action::Subscribe{id});
  }
  return object.located_bytes;
}

void PullManager::set_pulling(Want& want, bool is_pulling) {
  if (std::exchange(want.is_pulling, is_pulling) == is_pulling) return;
  uint32_t& pulling = want.object->pulling[want.pull_class];
  pulling = is_pulling ? pulling + 1 : pulling - 1;
  mark(*want.object);
}

void PullManager::drop(Want& want) {
  mark(*want.object);
  unlink(want);
}

// The caller must mark or erase the object.
inline void PullManager::unlink(Want& want) {
  WantedObject& object = *std::exchange(want.object, nullptr);
  if (std::exchange(want.is_pulling, false)) object.pulling[want.pull_class]--;
  (want.previous_want != nullptr ? want.previous_want->next_want : object.wants) = want.next_want;
  (want.next_want != nullptr ? want.next_want->previous_want : object.last_want) =
      want.previous_want;
  if (object.wants != nullptr) return;
  actions_.emplace_back(pull_action::Unsubscribe{object.id});
  // From here on the directory does not say what becomes of it.
  object.record.clear();
  object.located_bytes = 0;
  object.fails_at_ns = kForeverNs;
}

// REQUIRES: it is neither in use nor marked.
void PullManager::erase(WantedObject& object) {
  objects_.erase(object);
  // The other members are as in a new object by now.
  object.is_stalled = object.holder_died = false;
  object.slow_stalls = 0;
  object.refused_since_ns = object.held_until_ns = kForeverNs;
  object.last_holder = {};
  spares_.give(std::unique_ptr<WantedObject>(&object));
}

void PullManager::stop(uint64_t now_ns) {
  objects_.for_each([this](WantedObject& object) {
    while (object.wants != nullptr) drop(*object.wants);
  });
  settle_marked(now_ns);
  runner_.cancel_all_parts(now_ns);
  has_news_ = true;
}

// One action tells of all: a node that dies takes thousands of objects with it.
[[gnu::noinline]] void PullManager::tell_failures() {
  std::optional<pull_action::Failed> failed;
  for (const Failure& failure : std::exchange(failures_, {})) {
    WantedObject* const object = objects_.find(failure.why.object);
    for (Want* next = object == nullptr ? nullptr : object->wants; next != nullptr;) {
      Want& want = *std::exchange(next, next->next_want);
      if (!failure.is_for_all && !want.is_pulling) continue;
      drop(want);
      listener_.on_failed(want, failure.why);
      if (!failed) failed = pull_action::Failed{failure.why, 0};
      failed->wants++;
    }
  }
  if (failed) actions_.emplace_back(*failed);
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
  note_holders(object, now_ns);
  const std::vector<Source>& sources = object.record.sources;
  if (!sources.empty() || object.record.spilled_at) {
    bool is_in_memory = false;
    for (const Source& source : sources) is_in_memory |= !source.is_record();
    object.timeline.on_located(is_in_memory, now_ns);
  }
  if (!sources.empty() || object.record.being_made) {
    object.fails_at_ns = kForeverNs;
  } else {
    expire_if_orphaned(object, now_ns);
  }
  has_news_ = true;
  if (object.pull != kNoPull || object.active_class()) mark(object);
  if (object.pull != kNoPull) runner_.on_record_changed(object.pull, now_ns);
  update_located(object, !sources.empty());
}

inline void PullManager::update_located(WantedObject& object, bool has_new_holders) {
  uint64_t bytes = 0;
  if (object.record.is_to_be_had() && !object.is_stalled) {
    bytes = object.record.shape->extent_bytes;
  } else if (object.fails_at_ns != kForeverNs) {
    bytes = object.located_bytes;  // its calls keep their place during the grace period
  }
  if (std::exchange(object.located_bytes, bytes) == bytes && !has_new_holders) return;
  has_located_ = true;
  for (Want* want = object.wants; want != nullptr; want = want->next_want) {
    listener_.on_located(*want, bytes);
  }
}

void PullManager::on_local(const ObjectId& id) {
  WantedObject* const object = objects_.find(id);
  if (object == nullptr) return;
  object->sealing = false;
  while (Want* const want = object->wants) {
    unlink(*want);
    listener_.on_arrived(*want);
  }
  object->pull != kNoPull || object->unsettled ? mark(*object) : erase(*object);
}

void PullManager::on_seal_failed(const ObjectId& id) {
  WantedObject* const object = objects_.find(id);
  // Another put of that id may have been sealed here meanwhile, and answered everybody.
  if (object == nullptr || !object->sealing) return;
  object->sealing = false;
  on_pull_ended(*object);
}

void PullManager::on_pull_ended(WantedObject& object) {
  mark(object);
  if (object.sealing) return;
  for (Want* want = object.wants; want != nullptr; want = want->next_want) {
    want->joined_at_bytes = 0;
  }
}

void PullManager::finish_replaced(WantedObject& object,
                                  const std::function<bool(const Want&)>& takes, uint64_t now_ns) {
  for (Want* want = object.wants; want != nullptr; want = want->next_want) {
    if (!takes(*want)) want->joined_at_bytes = Want::kTooLate;
  }
  has_news_ = true;
  runner_.outdate(object.pull, now_ns);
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

// ---- deaths -------------------------------------------------------------------------------------

void PullManager::on_node_down(SourceNode node, uint64_t now_ns) {
  death_count_++;
  deaths_.push_back({node, now_ns});
  has_news_ = true;
  run_slice(now_ns);
}

// A turn is told by its time.
uint64_t PullManager::next_slice_ns() const {
  if (!deaths_.empty()) return sliced_at_ns_ + 1;
  return expiries_.empty() ? kForeverNs : std::max(sliced_at_ns_ + 1, expiries_.front().at_ns);
}

[[gnu::noinline]] void PullManager::run_slice(uint64_t now_ns) {
  sliced_at_ns_ = now_ns;
  if (!deaths_.empty()) {
    if (sweep_cursor_ == 0) swept_deaths_ = deaths_.size();
    sweep_cursor_ = objects_.for_some(sweep_cursor_, kSliceObjects,
                                      [&](WantedObject& object) { apply_deaths(object, now_ns); });
    if (sweep_cursor_ == 0) {
      deaths_.erase(deaths_.begin(), deaths_.begin() + static_cast<ptrdiff_t>(swept_deaths_));
    }
  }
  for (size_t left = kSliceObjects; left > 0 && !expiries_.empty(); left--) {
    const Expiry due = expiries_.front();
    if (due.at_ns > now_ns) break;
    expiries_.pop_front();
    WantedObject* const object = objects_.find(due.id);
    if (object == nullptr || object->fails_at_ns != due.at_ns) continue;
    if (failed_paths().is_expected(object->last_holder.node, now_ns)) {
      object->fails_at_ns = kForeverNs;
      expire_if_orphaned(*object, now_ns);
      continue;
    }
    const PullFailure why{.error = {ErrorCode::kDisconnected, 0, "the last holder died"},
                          .object = object->id,
                          .node = object->last_holder};
    failures_.push_back({why, true});
  }
}

// An object sees each death once, and before any later word of the directory: that may name the
// node again.
void PullManager::apply_deaths(WantedObject& object, uint64_t now_ns) {
  for (; object.deaths_seen < death_count_; object.deaths_seen++) {
    forget_node(object, deaths_[deaths_.size() - (death_count_ - object.deaths_seen)], now_ns);
  }
}

void PullManager::forget_node(WantedObject& object, const Death& death, uint64_t now_ns) {
  const SourceNode node = death.node;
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
      object.held_until_ns != kForeverNs && death.at_ns > object.held_until_ns + kDeathIsToldNs;
  if (object.last_holder == node && !holds_all && !was_deleted) object.holder_died = true;
  if (object.pull != kNoPull) runner_.on_node_down(object.pull, node, now_ns);
  expire_if_orphaned(object, now_ns);
  mark(object);
  update_located(object);
}

// The last node that held all of it died, and what it left behind in part is gone as well.
void PullManager::expire_if_orphaned(WantedObject& object, uint64_t now_ns) {
  const ObjectRecord& record = object.record;
  const bool is_orphaned =
      object.holder_died && record.sources.empty() && !record.spilled_at && !record.being_made;
  if (!is_orphaned || object.wants == nullptr || object.fails_at_ns != kForeverNs) return;
  object.fails_at_ns = now_ns + uint64_t{options_.no_source_grace_ms} * 1'000'000;
  expiries_.push_back({object.fails_at_ns, object.id});
}

// ---- pulls --------------------------------------------------------------------------------------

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
    update_located(object);
  }
  object.pull == kNoPull ? start_pull(object, now_ns) : settle_pull(object, now_ns);
  if (!object.is_in_use() && !object.unsettled) erase(object);
}

void PullManager::settle_pull(WantedObject& object, uint64_t now_ns) {
  const ObjectRecord& record = object.record;
  const bool may_pull = object.active_class() || (object.is_stalled && object.wants != nullptr);
  const bool needs_pull = may_pull && record.shape && !record.being_made;
  // What another node left half done stands in the way of this node's own restore.
  const bool is_in_the_way =
      record.spilled_at && record.sources.empty() && runner_.wants_memory(object.pull);
  const bool is_right = is_finishing(object) || (needs_pull && !is_in_the_way &&
                                                 runner_.shape(object.pull) == *record.shape);
  is_right ? runner_.refresh(object.pull, now_ns) : runner_.cancel(object.pull, now_ns);
}

// If it needs one, and its turn has come.
inline void PullManager::start_pull(WantedObject& object, uint64_t now_ns) {
  if (object.pull != kNoPull || object.sealing || !object.record.is_to_be_had()) return;
  const std::optional<PullClass> active = object.active_class();
  if (active && starts_.admit(object.id, *active, now_ns)) runner_.start(object, *active, now_ns);
}

void PullManager::park_stalled(bool is_memory_wanted, uint64_t now_ns) {
  has_news_ = true;
  for (WantedObject* const object : runner_.park_stalled(is_memory_wanted, now_ns)) {
    mark(*object);
    update_located(*object);
  }
}

void PullManager::advance(uint64_t now_ns, std::vector<PullAction>& out) {
  if (next_slice_ns() <= now_ns) run_slice(now_ns);
  runner_.run_timers(now_ns);
  do {
    if (!failures_.empty()) tell_failures();
    if (!unsettled_.empty()) settle_marked(now_ns);
    // Last: a new get passes the rest of a large call.
    if (!starts_.empty()) start_waiting(now_ns);
  } while (!unsettled_.empty() || !failures_.empty());
  runner_.post_reads(now_ns);
  has_news_ = false;
  if (out.empty()) return out.swap(actions_);
  std::ranges::move(actions_, std::back_inserter(out));
  actions_.clear();
}

uint64_t PullManager::next_deadline_ns() const {
  return std::min({next_slice_ns(), runner_.next_deadline_ns(), starts_.next_deadline_ns()});
}

void PullManager::check_invariants() {
  OBJ_CHECK(unsettled_.empty());
  objects_.for_each([this](const WantedObject& object) {
    PerClass<uint32_t> pulling;
    for (const Want* want = object.wants; want != nullptr; want = want->next_want) {
      OBJ_CHECK(want->object == &object);
      pulling[want->pull_class] += want->is_pulling ? 1 : 0;
    }
    OBJ_CHECK(pulling.values == object.pulling.values);
    OBJ_CHECK(object.pull == kNoPull || runner_.has(object.pull));
    OBJ_CHECK(object.is_in_use());
  });
  runner_.check_invariants();
}

}  // namespace obj
