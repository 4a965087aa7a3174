// SPDX-License-Identifier: Apache-2.0
#include "node/put/memory_governor.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/containers/name_index.hh"
#include "base/fields.hh"
#include "base/log.hh"
#include "base/parse.hh"

namespace obj {
namespace {

// One scan of the pins serves so many.
constexpr uint32_t kGovernorBatch = 256;
// Each notice of a directory costs a node with cold objects at least this share of its objects.
constexpr uint64_t kNoticeShare = 64;
constexpr uint64_t kNoticeLifeNs = 1'000'000'000;

// A spill adds a record and index entries, which hold the name once more. A stop begins the writes
// of all kept objects at once. A start holds each record a second time while it reads the indexes.
constexpr uint64_t kReservedForRecord = 256;
constexpr uint64_t kReservedForWrite = 512;
constexpr uint64_t kReservedForStart = 128;
// A start also holds the index of one segment a second time. Few objects have a small index.
constexpr uint64_t kReservedForSegment = uint64_t{24} << 20;
constexpr uint64_t kSegmentShareOfObject = 4096;

}  // namespace

MemoryGovernor::MemoryGovernor(NodeParts& parts)
    : parts_(parts), timer_(parts.timers, [this](uint64_t) { keep_house(); }) {}

uint64_t MemoryGovernor::objects() const {
  const Storage* const storage = parts_.storage;
  const uint64_t stored = storage == nullptr ? 0
                                             : storage->spilled().totals().only_objects +
                                                   storage->withheld().totals().objects;
  return parts_.store.table().slots_taken() + stored + parts_.admission.waiting_creates();
}

// A node at its limit must still be able to spill all that it has, and to start again with that.
uint64_t MemoryGovernor::reserved_bytes() const {
  if (parts_.storage == nullptr) return 0;
  const Ledger& ledger = parts_.store.ledger();
  const uint64_t unspilled = ledger.sealed.objects + ledger.fallback.objects -
                             ledger.secondary.objects - ledger.spilled.objects;
  const NameIndex& names = parts_.store.names();
  const uint64_t name_bytes = names.name_bytes() / std::max<uint64_t>(names.size(), 1);
  return unspilled * kReservedForRecord + std::min(unspilled, names.size()) * name_bytes * 3 / 2 +
         std::min(unspilled, ledger.kept.objects) * kReservedForWrite +
         (unspilled + parts_.storage->spilled().totals().objects) * kReservedForStart +
         std::min(objects() * kSegmentShareOfObject, kReservedForSegment);
}

void MemoryGovernor::measure_if_due(uint64_t objects) {
  if (!headroom_.is_due(objects, parts_.now_ns)) return;
  limit_->set_reserved(reserved_bytes());
  headroom_.measure(objects, parts_.now_ns);
  const Pressure pressure = headroom_.pressure(objects);
  parts_.admission.budget().set_takes_objects(pressure != Pressure::kFull);
  if (pressure == Pressure::kNone) return;
  log::remind(log::Level::kWarn, "memory_limit_reached",
              {{"limit", size_text(limit_->limit_bytes())},
               {"objects", objects},
               {"note", "objd evicts cache objects and pulled copies, and then refuses puts"},
               {"mend", "raise memory_limit, or lower object_store_memory"}});
}

bool MemoryGovernor::admits(const ObjectId& id) {
  const uint64_t count = objects();
  measure_if_due(count);
  if (!is_over(count)) return true;
  // Such a create adds no object.
  if (parts_.store.look_up(id) || parts_.is_cold(id)) return true;
  if (make_way(count)) return true;
  const bool is_full = headroom_.pressure(count) == Pressure::kFull ||
                       (is_directory_full_ && count >= directory_allows_);
  if (is_full) counters_.refused_puts++;
  return !is_full;
}

std::string MemoryGovernor::why_refused() const {
  const uint64_t count = objects();
  if (headroom_.pressure(count) != Pressure::kFull) {
    return "the directory is at its memory_limit (that of objdir, or of the node that runs it), "
           "and this node has no object that it may drop";
  }
  return "objd is at its memory_limit of " + size_text(limit_->limit_bytes()) +
         " with the names and records of " + std::to_string(count) +
         " objects, and may drop none of them";
}

// A cache record is colder than any object in memory.
bool MemoryGovernor::evict() {
  ObjectStore& store = parts_.store;
  Storage* const storage = parts_.storage;
  uint64_t evicted = storage != nullptr ? storage->evict_cold_cache(kGovernorBatch) : 0;
  // Other objects with a record would leave memory and gain nothing.
  const bool is_worth_it = storage == nullptr || storage->spilled().cache_bytes(true) > 0 ||
                           store.room().has_unrecorded_droppable();
  if (evicted == 0 && is_worth_it) {
    if (store.table().moving()) return true;  // it ends within a few steps
    evicted = store.room().evict_coldest(kGovernorBatch);
    parts_.admission.wake();
  }
  counters_.evicted_objects += evicted;
  return evicted > 0;
}

bool MemoryGovernor::on_topic_message(size_t directory, std::span<const std::byte> message) {
  const auto notice = decode_record<directory::RoomNotice>(message);
  if (!notice) return false;
  on_notice(directory, *notice);
  answer(directory);
  if (notice->pressure == Pressure::kFull) return true;
  // Without new reports, no node would find the objects that the directory had no room for.
  directory::DirectoryClient& client = parts_.cluster->directory;
  const uint64_t refused = client.reports_refused();
  if (std::exchange(refused_reports_, refused) != refused) client.report_all_again();
  return true;
}

void MemoryGovernor::answer(size_t directory) {
  const Coldest coldest = find_coldest(UINT64_MAX, 1);
  const uint64_t age_ns = coldest.is_hidden ? 0 : coldest.age_ns.value_or(0);
  const ByteWriter message = encode_record(directory::RoomAnswer{age_ns});
  parts_.cluster->directory.send(directory, directory::Topic::kRoom, message.bytes());
}

// When its cold objects are gone, a node must only keep a full directory from growing. That costs a
// node with few objects few of them.
bool MemoryGovernor::make_way(uint64_t objects) {
  if (objects >= headroom_.high_from()) return evict();
  if (parts_.store.table().moving()) return true;  // it ends within a few steps
  const uint64_t excess = objects - std::min(objects, directory_allows_);
  const uint64_t count = std::max(excess, objects / kGovernorBatch + 1);
  if (evict_for_directory(std::min<uint64_t>(count, kGovernorBatch))) return true;
  if (std::exchange(age_ns_min_, 0) == 0) return false;
  directory_allows_ = is_directory_full_ ? objects + 1 : UINT64_MAX;
  return true;
}

bool MemoryGovernor::evict_for_directory(uint64_t count_max) {
  Storage* const storage = parts_.storage;
  uint64_t evicted = storage != nullptr ? storage->evict_cold_cache(count_max, age_ns_min_) : 0;
  if (evicted == 0) {
    const Coldest coldest = find_coldest(age_ns_min_, count_max);
    if (coldest.is_hidden) return coldest.age_ns >= age_ns_min_ && evict();
    if (coldest.victims.empty()) return false;
    parts_.store.room().evict(coldest.victims);
    parts_.admission.wake();
    evicted = coldest.victims.size();
  }
  counters_.evicted_objects += evicted;
  return true;
}

// Pulled copies count as cache objects. On a node with storage, kept objects lie among them.
MemoryGovernor::Coldest MemoryGovernor::find_coldest(uint64_t age_ns_min, uint64_t count_max) {
  constexpr uint64_t kLooksMax = 1 << 16;  // a few milliseconds
  constexpr uint64_t kCandidatesMax = 16 * uint64_t{kGovernorBatch};
  ObjectStore& store = parts_.store;
  const Storage* const storage = parts_.storage;
  Coldest found{.age_ns = storage != nullptr ? storage->cold_cache_age_ns() : std::nullopt};
  if (storage != nullptr && storage->spilled().cache_bytes(true) == 0 &&
      !store.room().has_unrecorded_droppable()) {
    return found;
  }
  uint64_t looks = 0;
  uint64_t candidates = 0;
  store.room().visit_coldest(Shelf::kEvictable, kLooksMax, [&](const ColdObject& cold) {
    const Placement& each = cold.placement;
    const uint64_t age_ns = store.uses().age_ns(each.ref).value_or(0);
    if (++looks == kLooksMax && !found.age_ns) found = {.age_ns = age_ns, .is_hidden = true};
    const bool is_cache = each.role == CopyRole::kSecondary || each.attributes.is_cache();
    if (!is_cache || cold.is_pinned) return true;
    found.age_ns = std::max(found.age_ns.value_or(0), age_ns);
    if (age_ns >= age_ns_min) found.victims.push_back(each.ref);
    return found.victims.size() < count_max && ++candidates < kCandidatesMax;
  });
  return found;
}

// The number of objects that this node may have until the next notice.
uint64_t MemoryGovernor::allowed_by(const directory::RoomNotice& notice) {
  const uint64_t count = objects();
  age_ns_min_ = notice.age_ns;
  const std::optional<uint64_t> age_ns = find_coldest(age_ns_min_, 1).age_ns;
  if (age_ns >= age_ns_min_) {
    return count - std::min(count, std::max<uint64_t>(count / kNoticeShare + 1, notice.quota));
  }
  age_ns_min_ = 0;
  if (notice.pressure != Pressure::kFull) return UINT64_MAX;
  return age_ns ? count : count + notice.allowance;
}

void MemoryGovernor::on_notice(size_t directory, const directory::RoomNotice& notice) {
  if (notice.pressure == Pressure::kNone) {
    notices_.erase(directory);
  } else {
    notices_.insert_or_assign(directory, Notice{notice.pressure, parts_.now_ns + kNoticeLifeNs});
    directory_allows_ = allowed_by(notice);
    timer_.wake();
  }
  review_notices();
}

void MemoryGovernor::review_notices() {
  std::erase_if(notices_, [&](const auto& each) { return each.second.until_ns <= parts_.now_ns; });
  is_directory_full_ = std::ranges::any_of(
      notices_, [](const auto& each) { return each.second.pressure == Pressure::kFull; });
  if (notices_.empty()) directory_allows_ = UINT64_MAX;
}

void MemoryGovernor::keep_house() {
  constexpr uint64_t kPauseNs = 1'000'000;
  if (!notices_.empty()) review_notices();
  const uint64_t count = objects();
  measure_if_due(count);
  if (count > 0 && is_over(count - 1) && make_way(count)) timer_.fire_by(parts_.now_ns + kPauseNs);
}

}  // namespace obj
