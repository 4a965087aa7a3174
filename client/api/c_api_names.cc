// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_names.cc -- the functions of obj.h that list and delete objects by name.

#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/listing.hh"
#include "client/api/c_boundary.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/cluster_calls.hh"
#include "client/calls/delete_batch.hh"

namespace obj::client {
namespace {

// Deletes that are in flight at once.
constexpr uint32_t kDeletePageObjects = 256;

template <size_t Size>
void copy_terminated(const std::string& text, char (&to)[Size]) {
  to[text.copy(to, Size - 1)] = '\0';
}

uint32_t public_state(ListedState state) {
  if (state == ListedState::kCreating) return OBJ_STATE_CREATING;
  if (state == ListedState::kLost) return OBJ_STATE_LOST;
  if (state == ListedState::kMissing) return OBJ_STATE_MISSING;
  if (state == ListedState::kPrefix) return OBJ_STATE_PREFIX;
  return state == ListedState::kSealed ? OBJ_STATE_SEALED : OBJ_STATE_SPILLED;
}

// The TTL of an unsealed object has not begun.
uint64_t ttl_left_ms(const ListedObject& object, Version now) {
  const uint64_t ttl_ms = object.attributes->ttl_ms;
  if (ttl_ms == 0 || object.version == 0) return ttl_ms;
  const uint64_t age_ms = (now - std::min(object.version, now)) / 1'000'000;
  return ttl_ms - std::min(age_ms, ttl_ms - 1);
}

void fill_entry(const ListedObject& object, Version now, obj_entry& entry) {
  const AttributesRef& attributes = object.attributes;
  entry.info = {};
  entry.info.id = std::bit_cast<obj_id>(object.id);
  entry.info.state = public_state(object.state);
  entry.info.data_bytes = object.data_bytes;
  entry.info.metadata_bytes = object.metadata_bytes;
  entry.info.generation = object.generation;
  entry.flags = (attributes.is_cache() ? OBJ_PUT_CACHE : OBJ_PUT_KEEP) |
                (attributes.is_durable() ? OBJ_PUT_DURABLE : 0);
  if (object.state == ListedState::kPrefix) entry.flags = 0;
  entry.replicas = attributes->replicas;
  entry.copies = object.copies;
  entry.last_node = object.last_node;
  entry.ttl_ms = ttl_left_ms(object, now);
  copy_terminated(object.scope_name, entry.scope);
  copy_terminated(attributes->name, entry.name);
}

void fill_entry(const ListedObject& object, Version now, obj_item& item) {
  fill_entry(object, now, item.entry);
  item.version = object.version;
  item.has_owner = object.attributes->owner != kNoUser ? 1 : 0;
  item.owner = item.has_owner != 0 ? object.attributes->owner : 0;
  std::ranges::fill(item.reserved, 0);
}

// A delete by prefix has left another user's object on an earlier page.
constexpr uint64_t kCursorLeftForeign = uint64_t{1} << 63;

constexpr int kCursorGapsShift = 48;
constexpr uint64_t kCursorGaps = uint64_t{0x7fff} << kCursorGapsShift;
static_assert(OBJ_GAP_MISSING == kGapMissing && OBJ_GAP_UNKNOWN == kGapUnknown &&
              OBJ_GAP_UNFLUSHED == kGapUnflushed && OBJ_GAP_AWAY == kGapAway &&
              OBJ_GAP_CRASH == kGapCrash);

// A cursor's private words: {kCursorLeftForeign, gaps, part, position}, and the epoch.
OrStatus<ListQuery> query_at(const obj_cursor& cursor, const char* prefix, size_t capacity) {
  const uint64_t part = (cursor.private_[0] & ~(kCursorLeftForeign | kCursorGaps)) >> 32;
  const size_t after_bytes = ::strnlen(cursor.after, sizeof cursor.after);
  if (part > static_cast<uint64_t>(ListPart::kEnd) || after_bytes == sizeof cursor.after) {
    return std::unexpected(fail(OBJ_EINVAL, "the cursor is damaged: start from all zeros"));
  }
  ListQuery query{.from = {.part = static_cast<ListPart>(part),
                           .position = static_cast<uint32_t>(cursor.private_[0]),
                           .epoch = cursor.private_[1],
                           .after = {cursor.after, after_bytes}},
                  .count_max = static_cast<uint32_t>(std::min<size_t>(capacity, UINT32_MAX))};
  if (prefix != nullptr) query.prefix = prefix;
  if (query.prefix && query.prefix->size() > kNameBytesMax) {
    return std::unexpected(fail(OBJ_EINVAL, "the prefix has %zu bytes, and no name more than %zu",
                                query.prefix->size(), kNameBytesMax));
  }
  return query;
}

void move_cursor(obj_cursor& cursor, const ListPage& page) {
  cursor.done = page.next.part == ListPart::kEnd ? 1 : 0;
  cursor.ordered = page.is_ordered ? 1 : 0;
  const uint64_t gaps =
      (cursor.private_[0] | uint64_t{page.gaps} << kCursorGapsShift) & kCursorGaps;
  cursor.private_[0] =
      gaps | uint64_t{static_cast<uint8_t>(page.next.part)} << 32 | page.next.position;
  cursor.private_[1] = page.next.epoch;
  copy_terminated(page.next.after, cursor.after);
}

// Takes the flags that select objects out of `flags`.
OrStatus<ListSelection> take_selection(uint32_t& flags) {
  const uint32_t chosen =
      flags & (OBJ_LIST_LOST | OBJ_LIST_UNDER_REPLICATED | OBJ_LIST_WITH_MISSING);
  flags &= ~chosen;
  if (chosen == 0) return ListSelection::kAll;
  if (!std::has_single_bit(chosen) || (flags & OBJ_CLUSTER) == 0) {
    return std::unexpected(fail(OBJ_EINVAL,
                                "pass one of OBJ_LIST_LOST, OBJ_LIST_UNDER_REPLICATED and "
                                "OBJ_LIST_WITH_MISSING, with OBJ_CLUSTER"));
  }
  if (chosen == OBJ_LIST_WITH_MISSING) return ListSelection::kAll;
  return chosen == OBJ_LIST_LOST ? ListSelection::kLost : ListSelection::kUnderReplicated;
}

OrStatus<ListPage> fetch_page(Client& client, OrStatus<ListQuery> query, uint32_t flags) {
  if (!query) return std::unexpected(query.error());
  if ((flags & ~OBJ_CLUSTER) != 0) {
    return std::unexpected(fail(OBJ_EINVAL, "unknown flags 0x%x", flags & ~OBJ_CLUSTER));
  }
  query->is_cluster = (flags & OBJ_CLUSTER) != 0;
  auto page = client.status_channel().list(*query);
  if (!page && page.error() == OBJ_EDISCONNECTED) client.progress().end();
  return page;
}

// After a failure the cursor is where it was, so that the call can be repeated. Objects of other
// users and gaps are passed over, and fail the last page. What a crash has taken needs no delete.
Status delete_page(Client& client, const char* prefix, bool is_partial, obj_cursor& cursor,
                   uint64_t& deleted) {
  auto query = query_at(cursor, prefix, kDeletePageObjects);
  if (query) query->with_missing = true;
  const auto page = fetch_page(client, std::move(query), OBJ_CLUSTER);
  if (!page) return page.error();
  std::vector<obj_id> ids;
  for (const ListedObject& object : page->objects) ids.push_back(std::bit_cast<obj_id>(object.id));
  std::vector<int> statuses(ids.size());
  const Status status = run_batch(client, std::make_unique<DeleteBatch>(ids, statuses));
  deleted += static_cast<uint64_t>(std::ranges::count(statuses, int{OBJ_OK}));
  const auto is_final = [](int each) { return each == OBJ_OK || each == OBJ_ENOTOWNER; };
  if (status != OBJ_OK && (status != OBJ_ENOTOWNER || !std::ranges::all_of(statuses, is_final)))
    return status;
  const bool has_left = status != OBJ_OK || (cursor.private_[0] & kCursorLeftForeign) != 0;
  move_cursor(cursor, *page);
  if (has_left) cursor.private_[0] |= kCursorLeftForeign;
  if (cursor.done == 0) return OBJ_OK;
  if (has_left) {
    return fail(OBJ_ENOTOWNER,
                "objects of other users stay: with access = owner, only their owners or an "
                "administrator may delete them");
  }
  const uint32_t gaps = obj_list_gaps(&cursor) & ~OBJ_GAP_CRASH;
  if (gaps == 0 || is_partial) return OBJ_OK;
  return fail(OBJ_EUNAVAILABLE, "objects may stay: %s", obj_gap_text(gaps));
}

// `Entry` is obj_entry or obj_item.
template <class Entry>
Status describe_entry(Client& client, const obj_id& id, uint32_t flags, Entry& entry) {
  const auto page = fetch_page(client, ListQuery{.id = id_of(id)}, flags);
  if (!page) return page.error();
  if (page->objects.empty()) {
    return fail(OBJ_ENOTFOUND, "object %s is %s", hex_text(id_of(id)).data(),
                flags == OBJ_CLUSTER ? "on no node" : "not on this node");
  }
  const ListedObject& object = page->objects.front();
  if (object.state == ListedState::kLost) {
    return fail(OBJ_ELOST, "object %s was lost with node %u: put it again, or delete it",
                hex_text(id_of(id)).data(), object.last_node);
  }
  fill_entry(object, page->now, entry);
  return OBJ_OK;
}

Status add_delimiter(const char* delimiter, ListQuery& query) {
  if (delimiter == nullptr) return OBJ_OK;
  query.delimiter = delimiter;
  if (query.delimiter.empty() || query.delimiter.size() > kNameBytesMax) {
    return fail(OBJ_EINVAL, "the delimiter has %zu bytes, and must have 1 to %zu",
                query.delimiter.size(), kNameBytesMax);
  }
  if (query.selection == ListSelection::kLost) {
    return fail(OBJ_EINVAL, "lost objects are listed in no order, and so without a delimiter");
  }
  return OBJ_OK;
}

// What the caller of a listing passes with each page.
struct ListArguments {
  const char* prefix;
  const char* delimiter;
  uint32_t flags;
};

template <class Entry>
Status list_page(Client& client, ListArguments arguments, obj_cursor& cursor,
                 std::span<Entry> entries, size_t& count) {
  const bool with_missing = (arguments.flags & OBJ_LIST_WITH_MISSING) != 0;
  const auto selection = take_selection(arguments.flags);
  if (!selection) return selection.error();
  auto query = query_at(cursor, arguments.prefix, entries.size());
  if (!query) return query.error();
  query->selection = *selection;
  query->with_missing = with_missing;
  const Status status = add_delimiter(arguments.delimiter, *query);
  if (status != OBJ_OK) return status;
  const auto page = fetch_page(client, std::move(query), arguments.flags & ~OBJ_LIST_PARTIAL);
  if (!page) return page.error();
  if (page->gaps != 0 && (arguments.flags & OBJ_LIST_PARTIAL) == 0) {
    return fail(OBJ_EUNAVAILABLE, "objects may be left out: %s; OBJ_LIST_PARTIAL lists the others",
                obj_gap_text(page->gaps));
  }
  count = page->objects.size();
  for (size_t i = 0; i < count; i++) fill_entry(page->objects[i], page->now, entries[i]);
  move_cursor(cursor, *page);
  return OBJ_OK;
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_describe(obj_client* client, const obj_id* id, uint32_t flags, obj_entry* entry) {
  if (any_null(client, id, entry)) return null_argument("obj_describe");
  return with(client,
              [&](Client& session) -> int { return describe_entry(session, *id, flags, *entry); });
}

int obj_describe_item(obj_client* client, const obj_id* id, uint32_t flags, obj_item* item) {
  if (any_null(client, id, item)) return null_argument("obj_describe_item");
  return with(client,
              [&](Client& session) -> int { return describe_entry(session, *id, flags, *item); });
}

int obj_list_entries(obj_client* client, const char* prefix, uint32_t flags, obj_cursor* cursor,
                     obj_entry* entries, size_t capacity, size_t* count) {
  if (any_null(client, cursor, entries, count)) return null_argument("obj_list_entries");
  if (capacity == 0) return fail(OBJ_EINVAL, "obj_list_entries: the capacity is 0");
  return with(client, [&](Client& session) -> int {
    return list_page(session, {prefix, nullptr, flags}, *cursor, std::span(entries, capacity),
                     *count);
  });
}

int obj_list_items(obj_client* client, const char* prefix, const char* delimiter, uint32_t flags,
                   obj_cursor* cursor, obj_item* items, size_t capacity, size_t* count) {
  if (any_null(client, cursor, items, count)) return null_argument("obj_list_items");
  if (capacity == 0) return fail(OBJ_EINVAL, "obj_list_items: the capacity is 0");
  return with(client, [&](Client& session) -> int {
    return list_page(session, {prefix, delimiter, flags}, *cursor, std::span(items, capacity),
                     *count);
  });
}

int obj_delete_prefix(obj_client* client, const char* prefix, uint32_t flags, obj_cursor* cursor,
                      uint64_t* deleted) {
  if (any_null(client, prefix, deleted)) return null_argument("obj_delete_prefix");
  *deleted = 0;
  if (const uint32_t unknown = flags & ~(OBJ_ALL_NAMES | OBJ_LIST_PARTIAL); unknown != 0)
    return fail(OBJ_EINVAL, "obj_delete_prefix: unknown flags 0x%x", unknown);
  if (*prefix == '\0' && (flags & OBJ_ALL_NAMES) == 0) {
    return fail(OBJ_EINVAL, "an empty prefix deletes every named object: it needs OBJ_ALL_NAMES");
  }
  return with(client, [&](Client& session) -> int {
    if (session.is_read_only()) {
      return fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY");
    }
    const bool is_partial = (flags & OBJ_LIST_PARTIAL) != 0;
    if (cursor != nullptr) return delete_page(session, prefix, is_partial, *cursor, *deleted);
    obj_cursor own = {};
    Status status = OBJ_OK;
    while (status == OBJ_OK && own.done == 0)
      status = delete_page(session, prefix, is_partial, own, *deleted);
    return status;
  });
}

uint32_t obj_list_gaps(const obj_cursor* cursor) {
  if (cursor == nullptr) return 0;
  return static_cast<uint32_t>((cursor->private_[0] & kCursorGaps) >> kCursorGapsShift);
}

const char* obj_gap_text(uint32_t gaps) {
  if ((gaps & OBJ_GAP_CRASH) != 0) {
    return "a node that held objects here has crashed while no directory watched it: put them "
           "again, or accept the loss with `objctl forget --gaps`";
  }
  if ((gaps & OBJ_GAP_AWAY) != 0) {
    return "a node that held objects here has not joined this directory: start it, or accept the "
           "loss with `objctl forget --gaps`";
  }
  if ((gaps & OBJ_GAP_MISSING) != 0)
    return "a silent node has objects here: try again when it is back or lost";
  if ((gaps & OBJ_GAP_UNKNOWN) != 0) {
    return "the directory cannot tell what is missing, since it does not lead or a silent node had "
           "too many objects: try again, or ask `objctl doctor`";
  }
  if ((gaps & OBJ_GAP_UNFLUSHED) != 0) return "a slow node may have new puts here: try again";
  return "nothing is missing";
}

int obj_forget_gaps(obj_client* client) {
  if (client == nullptr) return null_argument("obj_forget_gaps");
  return with(client, [](Client& session) -> int { return forget_node(session, 0); });
}
