// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_names.cc -- the functions of obj.h that list and delete objects by name.

#include <algorithm>
#include <bit>
#include <cstring>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/listing.hh"
#include "base/shell_word.hh"
#include "client/api/c_boundary.hh"
#include "client/api/list_cursor.hh"
#include "client/calls/cluster_calls.hh"
#include "client/files/file_reads.hh"
#include "client/files/prefix_removal.hh"

namespace obj::client {
namespace {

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
  item.part_bytes = object.part_bytes;
  item.mode = object.attributes->mode;
  item.reserved = 0;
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

OrStatus<ListPage> fetch_as_asked(Client& client, OrStatus<ListQuery> query, uint32_t flags) {
  if (!query) return std::unexpected(query.error());
  if ((flags & ~OBJ_CLUSTER) != 0) {
    return std::unexpected(fail(OBJ_EINVAL, "unknown flags 0x%x", flags & ~OBJ_CLUSTER));
  }
  query->is_cluster = (flags & OBJ_CLUSTER) != 0;
  return fetch_page(client, *query);
}

// Why a reader must not trust this page of files. Only a loss does not end by waiting.
Status judge_files(const ListPage& page) {
  const uint32_t gaps = page.gaps;
  if ((gaps & kGapUnfinished) != 0) {
    const std::string folder = shell_word(page.unfinished);
    return fail(OBJ_EBUSY,
                "a put or removal of %s has not finished: wait for it, put that folder again with "
                "`objctl put --delete`, or remove it with `objctl rm --prefix %s`",
                folder.c_str(), folder.c_str());
  }
  if ((gaps & (kGapMissing | kGapUnknown | kGapUnflushed)) != 0)
    return fail(OBJ_EBUSY, "%s", obj_gap_text(gaps & ~kGapCrash));
  if ((gaps & kGapChanged) != 0)
    return fail(OBJ_EBUSY,
                "a put or removal of the folder has ended during the listing: try again");
  return gaps != 0 ? fail(OBJ_ELOST, "%s", obj_gap_text(gaps)) : OBJ_OK;
}

Status stat_file(Client& client, const char* name, uint32_t flags, obj_item& item) {
  if ((flags & ~OBJ_LIST_PARTIAL) != 0)
    return fail(OBJ_EINVAL, "obj_file_stat: unknown flags 0x%x", flags);
  const std::string_view path = name;
  if (path.empty() || path.size() > kNameBytesMax)
    return fail(OBJ_EINVAL, "the name has %zu bytes, not 1 to %zu", path.size(), kNameBytesMax);
  const auto page = fetch_page(
      client,
      {.is_cluster = true, .id = object_id_from_name(path), .prefix = name, .is_stat = true});
  if (!page) return page.error();
  const bool is_found = !page->objects.empty();
  const bool is_judged =
      flags == 0 && (!is_found || page->objects.front().state == ListedState::kMissing);
  if (const Status status = is_judged ? judge_files(*page) : OBJ_OK; status != OBJ_OK)
    return status;
  if (!is_found) return fail(OBJ_ENOTFOUND, "there is no such file or folder");
  fill_entry(page->objects.front(), page->now, item);
  return OBJ_OK;
}

// `Entry` is obj_entry or obj_item.
template <class Entry>
Status describe_entry(Client& client, const obj_id& id, uint32_t flags, Entry& entry) {
  const auto page = fetch_as_asked(client, ListQuery{.id = id_of(id)}, flags);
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
  const bool is_of_files = (arguments.flags & OBJ_FILES) != 0;
  if (is_of_files)
    arguments.flags = (arguments.flags & ~OBJ_FILES) | OBJ_CLUSTER | OBJ_LIST_WITH_MISSING;
  if (is_of_files && arguments.prefix == nullptr)
    return fail(OBJ_EINVAL, "OBJ_FILES needs a prefix");
  const bool with_missing = (arguments.flags & OBJ_LIST_WITH_MISSING) != 0;
  const auto selection = take_selection(arguments.flags);
  if (!selection) return selection.error();
  auto query = query_at(cursor, arguments.prefix, entries.size());
  if (!query) return query.error();
  query->selection = *selection;
  query->with_missing = with_missing;
  query->is_of_files = is_of_files;
  const Status status = add_delimiter(arguments.delimiter, *query);
  if (status != OBJ_OK) return status;
  auto page = fetch_as_asked(client, std::move(query), arguments.flags & ~OBJ_LIST_PARTIAL);
  if (!page) return page.error();
  if (page->gaps != 0 && (arguments.flags & OBJ_LIST_PARTIAL) == 0) {
    if (is_of_files) cursor = {};
    if (is_of_files) return judge_files(*page);
    return fail(OBJ_EUNAVAILABLE, "objects may be left out: %s; OBJ_LIST_PARTIAL lists the others",
                obj_gap_text(page->gaps));
  }
  std::erase_if(page->objects, [&](const ListedObject& each) {
    const std::string& name = each.attributes->name;
    return is_of_files && (is_mark(name) || (is_gap_name(name) && each.is_gone()));
  });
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

int obj_file_stat(obj_client* client, const char* name, uint32_t flags, obj_item* item) {
  if (any_null(client, name, item)) return null_argument("obj_file_stat");
  return with(client,
              [&](Client& session) -> int { return stat_file(session, name, flags, *item); });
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
  if (const uint32_t unknown = flags & ~(OBJ_ALL_NAMES | OBJ_LIST_PARTIAL | OBJ_FILES);
      unknown != 0)
    return fail(OBJ_EINVAL, "obj_delete_prefix: unknown flags 0x%x", unknown);
  if (*prefix == '\0' && (flags & OBJ_ALL_NAMES) == 0) {
    return fail(OBJ_EINVAL, "an empty prefix deletes every named object: it needs OBJ_ALL_NAMES");
  }
  if ((flags & OBJ_FILES) != 0 && !std::string_view(prefix).ends_with('/'))
    return fail(OBJ_EINVAL, "with OBJ_FILES, the prefix must end in a slash");
  return with(client, [&](Client& session) -> int {
    if (session.is_read_only()) {
      return fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY");
    }
    if (cursor != nullptr) return delete_page(session, prefix, flags, *cursor, *deleted);
    obj_cursor own = {};
    Status status = OBJ_OK;
    while (status == OBJ_OK && own.done == 0)
      status = delete_page(session, prefix, flags, own, *deleted);
    return status;
  });
}

uint32_t obj_list_gaps(const obj_cursor* cursor) {
  if (cursor == nullptr) return 0;
  return static_cast<uint32_t>(cursor->private_[0] >> kCursorGapsShift) & kCursorGaps;
}

const char* obj_gap_text(uint32_t gaps) {
  if ((gaps & OBJ_GAP_CRASH) != 0) {
    return "the folder may have lost files, as by a crash, a restart or damaged storage: put it "
           "again with `objctl put --delete`, remove it, or accept the loss with `objctl forget "
           "--gaps`";
  }
  if ((gaps & OBJ_GAP_AWAY) != 0) {
    return "a node or spill directory that held files here is away: bring it back, or accept the "
           "loss with `objctl forget --gaps`";
  }
  if ((gaps & OBJ_GAP_MISSING) != 0)
    return "a silent node has objects here: try again when it is back or lost";
  if ((gaps & OBJ_GAP_UNKNOWN) != 0) {
    return "the directory cannot tell what is missing, since it does not lead or a silent node had "
           "too many objects: try again, or ask `objctl doctor`";
  }
  if ((gaps & OBJ_GAP_UNFLUSHED) != 0) return "a slow node may have new puts here: try again";
  if ((gaps & OBJ_GAP_UNFINISHED) != 0) return "a put or removal of the folder has not finished";
  return "nothing is missing";
}

int obj_forget_gaps(obj_client* client) {
  if (client == nullptr) return null_argument("obj_forget_gaps");
  return with(client, [](Client& session) -> int { return forget_node(session, 0); });
}
