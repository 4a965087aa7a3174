// SPDX-License-Identifier: Apache-2.0
#include "client/files/prefix_removal.hh"

#include <algorithm>
#include <bit>
#include <memory>
#include <string>
#include <vector>

#include "base/files.hh"
#include "client/api/list_cursor.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/delete_batch.hh"
#include "client/calls/put_calls.hh"
#include "client/files/file_reads.hh"

namespace obj::client {
namespace {

// Deletes that are in flight at once.
constexpr uint32_t kDeletePageObjects = 256;

// In the first private word of a cursor. With OBJ_FILES, the second has the mark's version.
constexpr uint64_t kLeftForeign = uint64_t{1} << kCursorOwnShift;  // another user's object
constexpr uint64_t kHasBegun = kLeftForeign << 1;
constexpr uint64_t kWasOusted = kLeftForeign << 2;  // another put or removal has taken its mark
constexpr uint64_t kMetGuards = kLeftForeign << 3;

// While it exists, no reader takes the folder for whole.
bool guards_folder(const ListedObject& object) {
  const std::string& name = object.attributes->name;
  return is_mark(name) || (is_gap_name(name) && object.is_gone());
}

class PrefixRemoval {
 public:
  PrefixRemoval(Client& client, const char* prefix, uint32_t flags, obj_cursor& cursor,
                uint64_t& deleted)
      : client_(client),
        prefix_(prefix),
        is_folder_((flags & OBJ_FILES) != 0),
        is_partial_((flags & OBJ_LIST_PARTIAL) != 0),
        cursor_(cursor),
        deleted_(deleted) {}

  Status step() {
    if (is_folder_ && !has(kHasBegun)) {
      if (const Status status = begin(); status != OBJ_OK || cursor_.done != 0) return status;
    }
    obj_cursor next = cursor_;
    Status status = delete_next(next, false);
    const bool is_last = status == OBJ_OK && next.done != 0;
    if (is_last && (mark_version() != 0 || has(kMetGuards, next))) status = delete_guards();
    if (status == OBJ_EBUSY)
      cursor_ = {.done = 0, .ordered = 0, .private_ = {kWasOusted, 0}, .after = {}};
    if (status != OBJ_OK) return status;
    cursor_ = next;
    return is_last ? conclude() : OBJ_OK;
  }

 private:
  static bool has(uint64_t bit, const obj_cursor& cursor) {
    return (cursor.private_[0] & bit) != 0;
  }
  [[nodiscard]] bool has(uint64_t bit) const { return has(bit, cursor_); }
  [[nodiscard]] uint64_t mark_version() const { return is_folder_ ? cursor_.private_[1] : 0; }
  [[nodiscard]] std::string mark_name() const { return prefix_ + std::string(kSoleMark); }

  // A removal must also work where it cannot have a mark.
  Status begin() {
    auto query = query_at(cursor_, prefix_, 1);
    if (!query) return query.error();
    query->is_cluster = query->with_missing = query->is_of_files = true;
    const auto first = fetch_stored_page(client_, *query);
    if (!first) return first.error();
    if (first->objects.empty() && first->next.part == ListPart::kEnd && first->gaps == 0) {
      cursor_.done = 1;
      return OBJ_OK;
    }
    const bool is_holder_away = (first->gaps & kGapAway) != 0;
    if (is_holder_away && !is_partial_) {
      const bool may_return = (first->gaps & kGapMissing) != 0;
      return fail(may_return ? OBJ_EBUSY : OBJ_EUNAVAILABLE, "%s", obj_gap_text(kGapAway));
    }
    const Status status =
        is_holder_away || mark_name().size() > kNameBytesMax ? OBJ_OK : put_mark();
    if (status == OBJ_EEXISTS)
      return fail(OBJ_EBUSY, "another put or removal has taken the folder over");
    if (status != OBJ_OK && status != OBJ_ENOMEM && status != OBJ_ENOTOWNER) return status;
    cursor_.private_[0] |= kHasBegun;
    return OBJ_OK;
  }

  Status put_mark() {
    constexpr int32_t kRoomMs = 100;
    const std::string name = mark_name();
    obj_put_options how = OBJ_PUT_OPTIONS_INIT;
    how.flags = OBJ_PUT_FILE | OBJ_PUT_NOT_DURABLE | (has(kWasOusted) ? 0 : OBJ_PUT_REPLACE);
    how.replicas = 1;
    how.name = name.c_str();
    how.scope = "";
    const auto encoded = encode_options(client_, &how, nullptr);
    if (!encoded) return encoded.error();
    const auto order =
        put_order(client_, {encoded->id, 0, 0, nullptr, nullptr, &*encoded}, kRoomMs);
    if (!order) return order.error();
    const auto finished = run(client_, *order);
    if (finished) cursor_.private_[1] = (*finished)->answer().version();
    return finished ? OBJ_OK : finished.error();
  }

  // Deletes the marks and gaps of the cursor's page, or all else, and moves the cursor.
  Status delete_next(obj_cursor& cursor, bool takes_guards) {
    auto query = query_at(cursor, prefix_, kDeletePageObjects);
    if (!query) return query.error();
    query->is_cluster = query->with_missing = true;
    query->from.epoch = 0;
    auto page = fetch_stored_page(client_, *query);
    if (!page) return page.error();
    std::vector<obj_id> ids;
    uint64_t bits = 0;
    for (const ListedObject& object : page->objects) {
      const bool is_guard = guards_folder(object);
      if (is_guard) bits |= kMetGuards;
      // No delete ends a gap that an absent node may yet fill.
      if (is_guard && object.is_gone() && !is_mark(object.attributes->name) &&
          object.last_node != 0) {
        page->gaps |= kGapAway;
      } else if (is_guard == takes_guards &&
                 (mark_version() == 0 || object.attributes->name != mark_name())) {
        ids.push_back(std::bit_cast<obj_id>(object.id));
      }
    }
    uint64_t uncounted = 0;
    const Status status = delete_all(ids, takes_guards ? uncounted : deleted_);
    if (status != OBJ_OK && status != OBJ_ENOTOWNER) return status;
    page->next.epoch = mark_version();
    move_cursor(cursor, *page);
    cursor.private_[0] |= bits | (status != OBJ_OK ? kLeftForeign : 0);
    return OBJ_OK;
  }

  // OBJ_ENOTOWNER only if that is the only failure.
  Status delete_all(std::span<const obj_id> ids, uint64_t& count) const {
    std::vector<int> statuses(ids.size());
    const auto files =
        is_folder_ ? std::optional(FileDeletes{nullptr, mark_version()}) : std::nullopt;
    const Status first = run_batch(client_, std::make_unique<DeleteBatch>(ids, statuses, files));
    count += static_cast<uint64_t>(std::ranges::count(statuses, int{OBJ_OK}));
    std::erase_if(statuses, [](int each) { return each == OBJ_OK || each == OBJ_ENOTFOUND; });
    const auto worst =
        std::ranges::find_if(statuses, [](int each) { return each != OBJ_ENOTOWNER; });
    if (worst == statuses.end()) return statuses.empty() ? OBJ_OK : OBJ_ENOTOWNER;
    if (*worst == first) return first;
    const bool is_unknown = is_outcome_unknown();
    (void)fail(static_cast<Status>(*worst), "an object could not be deleted: %s",
               obj_status_name(*worst));
    set_outcome_unknown(is_unknown);
    return static_cast<Status>(*worst);
  }

  // They go last, so that no reader takes what a failure leaves for a whole folder.
  Status delete_guards() {
    obj_cursor again{};
    while (again.done == 0) {
      if (const Status status = delete_next(again, true); status != OBJ_OK) return status;
    }
    if (mark_version() == 0) return OBJ_OK;
    const auto id = std::bit_cast<obj_id>(object_id_from_name(mark_name()));
    uint64_t count = 0;
    const Status status = delete_all({&id, 1}, count);
    if (status != OBJ_OK || count > 0) return status;
    return fail(OBJ_EBUSY, "another put or removal has taken the folder over");
  }

  [[nodiscard]] Status conclude() const {
    if (has(kLeftForeign)) {
      return fail(OBJ_ENOTOWNER,
                  "objects of other users stay: with access = owner, only their owners or an "
                  "administrator may delete them");
    }
    const uint32_t gaps = obj_list_gaps(&cursor_);
    if (gaps == 0 || is_partial_) return OBJ_OK;
    return fail(OBJ_EUNAVAILABLE, "objects may stay: %s", obj_gap_text(gaps));
  }

  Client& client_;
  const char* const prefix_;
  const bool is_folder_;
  const bool is_partial_;
  obj_cursor& cursor_;
  uint64_t& deleted_;
};

}  // namespace

Status delete_page(Client& client, const char* prefix, uint32_t flags, obj_cursor& cursor,
                   uint64_t& deleted) {
  return PrefixRemoval(client, prefix, flags, cursor, deleted).step();
}

}  // namespace obj::client
