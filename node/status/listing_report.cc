// SPDX-License-Identifier: Apache-2.0
#include "node/status/listing_report.hh"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/listing.hh"
#include "base/log.hh"
#include "directory/listed.hh"
#include "node/get/loss_watch.hh"
#include "node/get/unconfirmed_copies.hh"
#include "node/scope/lifetimes.hh"

namespace obj {
namespace {

// For one page, so that the daemon is not away from its other clients for long.
constexpr uint32_t kListingVisitsMax = 8192;
// ListCursor::epoch among the unnamed objects: the slots are done, and the position is a record's.
constexpr uint64_t kAmongRecords = 1;

ListedObject listed_from(const NodeParts& parts, const ObjectInfo& info) {
  const Placement& placement = info.placement;
  const bool is_whole = info.sealed || is_unconfirmed(parts, placement);
  return {.id = placement.id,
          .state = is_whole ? ListedState::kSealed : ListedState::kCreating,
          .data_bytes = placement.data_bytes,
          .metadata_bytes = placement.metadata_bytes,
          .generation = placement.ref.generation,
          .version = placement.version,
          .attributes = placement.attributes};
}

// An object that is being restored counts as spilled.
std::optional<ListedObject> find_listed(const NodeParts& parts, const ObjectId& id) {
  const auto info = parts.store.look_up(id);
  const SpilledObject* const record = parts.find_record(id);
  if (info && (info->sealed || record == nullptr)) return listed_from(parts, *info);
  if (record == nullptr) return std::nullopt;
  return ListedObject{.id = id,
                      .state = ListedState::kSpilled,
                      .data_bytes = record->copy.data_bytes,
                      .metadata_bytes = record->copy.metadata_bytes,
                      .version = record->copy.version,
                      .attributes = record->copy.attributes};
}

void list_names(const NodeParts& parts, const ListQuery& query, PageBuilder& builder) {
  if (!parts.store.complete_names()) return;  // an empty page, and the client asks again
  std::vector<const NameIndex*> indexes{&parts.store.names()};
  if (parts.storage != nullptr) indexes.push_back(&parts.storage->spilled().names());
  const auto find = [&](const std::string& name) {
    auto object = find_listed(parts, object_id_from_name(name));
    if (object && object->attributes->name != name) object.reset();
    if (object && query.is_of_files && object->state == ListedState::kCreating) object.reset();
    return object;
  };
  if (query.is_cluster)
    return parts.lifetimes->folders().rules().list(indexes, query, find, builder);
  std::vector<NameIndex::Walk> walks;
  for (const NameIndex* const index : indexes) walks.emplace_back(*index);
  add_named(walks, query, find, builder);
}

// An object with a record is left to list_records(): the record stays in its place, while a
// restore could put the object into a slot that was passed already.
void list_slots(const NodeParts& parts, PageBuilder& builder) {
  ListCursor& next = builder.page.next;
  for (uint32_t visits = 0; next.position < parts.store.table().first_unused(); visits++) {
    if (builder.room() == 0 || visits == kListingVisitsMax) return;
    const auto info = parts.store.look_at_slot(next.position++);
    if (!info || !info->placement.attributes->name.empty()) continue;
    if (parts.find_record(info->placement.id) == nullptr) builder.add(listed_from(parts, *info));
  }
  next.epoch = kAmongRecords;
  next.position = 0;
}

void list_records(const NodeParts& parts, PageBuilder& builder) {
  ListCursor& next = builder.page.next;
  uint32_t visits = 0;
  const auto visit = [&](const SpilledObject& record) {
    if (builder.room() == 0 || visits++ == kListingVisitsMax) return false;
    if (record.copy.attributes->name.empty()) builder.add(*find_listed(parts, record.copy.id));
    return true;
  };
  const uint64_t position =
      parts.storage != nullptr ? parts.storage->spilled().walk(next.position, visit) : 0;
  next.position = static_cast<uint32_t>(position);
  if (position == 0) next.part = ListPart::kEnd;
}

ListPage page_of_one(std::optional<ListedObject> object) {
  ListPage page{.next = {.part = ListPart::kEnd}};
  if (object) page.objects.push_back(std::move(*object));
  return page;
}

ListPage page_of_node(const NodeParts& parts, const ListQuery& query) {
  if (query.is_stat && query.is_cluster) return parts.lifetimes->folders().rules().stat(query);
  if (query.id) return page_of_one(find_listed(parts, *query.id));
  // A node that is alone has no replicas, and no other node to lose.
  if (query.selection != ListSelection::kAll) return page_of_one({});
  PageBuilder builder(query);
  builder.page.is_ordered = true;
  const ListCursor& next = builder.page.next;
  if (next.part == ListPart::kFirst) list_names(parts, query, builder);
  if (next.part == ListPart::kSecond && next.epoch != kAmongRecords) list_slots(parts, builder);
  if (next.part == ListPart::kSecond && next.epoch == kAmongRecords) list_records(parts, builder);
  return std::move(builder.page);
}

void look_up_in_cluster(ClusterParts& cluster, const ObjectId& id, uint64_t now_ns,
                        const ClusterListing::Done& done) {
  const auto answer = [id, done](const Result<directory::Located>& located) {
    if (located && !located->copies.empty()) return done(page_of_one(listed_object(id, *located)));
    if (located && may_return(located->status)) {
      return done({.error = explain_absence(located->status, located->last_holder)});
    }
    if (located && located->last_holder != directory::kNoNode) {
      return done(page_of_one(
          ListedObject{.id = id, .state = ListedState::kLost, .last_node = located->last_holder}));
    }
    if (located || located.error().code == ErrorCode::kNotFound) return done(page_of_one({}));
    done({.error = "the directory did not answer: " + log::Field("", located.error()).value});
  };
  const auto asked = cluster.directory.lookup(id, now_ns + directory::kQueryTimeoutNs, answer);
  if (!asked) answer(std::unexpected(asked.error()));
}

// libobj subtracts the difference of the versions from the TTL, and that includes the jumps.
void add_skipped_time(ListedObject& object, const VersionAges& ages) {
  if (object.attributes->ttl_ms == 0 || object.version == 0 || object.version > ages.version())
    return;
  const uint64_t skipped_ns = ages.version() - object.version - ages.age_ns(object.version);
  Attributes shown = *object.attributes;
  shown.ttl_ms = std::min(shown.ttl_ms + skipped_ns / 1'000'000, kTtlMsMax);
  object.attributes = AttributesRef(std::move(shown));
}

}  // namespace

void report_listing(NodeParts& parts, const ListQuery& query, uint64_t now_ns,
                    const ClusterListing::Done& done) {
  const auto complete = [&parts, done](ListPage page) {
    page.now = parts.store.clock().now();
    const VersionAges& ages = parts.saved_clock.read(parts.store.clock());
    for (ListedObject& object : page.objects) {
      add_skipped_time(object, ages);
      const ScopeId scope = object.attributes->scope;
      if (scope != kNoScope && object.scope_name.empty())
        object.scope_name = parts.scope_text(scope);
    }
    done(std::move(page));
  };
  parts.store.clock().advance(now_ns);
  if (!query.is_cluster || parts.cluster == nullptr) return complete(page_of_node(parts, query));
  if (query.id && !query.is_stat)
    return look_up_in_cluster(*parts.cluster, *query.id, now_ns, complete);
  if (const auto own = query.id && parts.may_read() ? parts.find_listed(*query.id) : std::nullopt)
    return complete(page_of_one(own));
  parts.cluster->listing.list(query, now_ns, complete);
}

namespace {

// Objects that are in memory too are passed over, and each is a cache miss.
constexpr uint32_t kVisitsMax = 16'384;

template <class T>
void append(std::string& bytes, const T& value) {
  bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
}

session::StoredEntry entry_of(const SpillCopy& copy) {
  session::StoredEntry entry{};
  std::memcpy(entry.id, copy.id.bytes.data(), sizeof entry.id);
  entry.data_bytes = copy.data_bytes;
  entry.metadata_bytes = copy.metadata_bytes;
  return entry;
}

}  // namespace

std::string stored_page(const SpilledObjects* objects, const session::StatusQuery& query) {
  session::StoredFrom from;
  std::memcpy(&from, query.id, sizeof from);
  const uint32_t entries_max = std::min(from.entries_max, session::kStoredEntriesMax);
  std::string page(sizeof(session::StoredPageHead), '\0');
  if (objects == nullptr || entries_max == 0) return page;

  uint32_t entries = 0;
  uint32_t visits = 0;
  const uint64_t next = objects->walk(from.cursor, [&](const SpilledObject& object) {
    if (entries == entries_max || visits == kVisitsMax) return false;
    visits++;
    if (object.in_memory) return true;
    append(page, entry_of(object.copy));
    entries++;
    return true;
  });
  const session::StoredPageHead head{next};
  std::memcpy(page.data(), &head, sizeof head);
  return page;
}

}  // namespace obj
