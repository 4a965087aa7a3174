// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/ls.cc -- `objctl ls`: the objects on this node, or in the cluster.
#include <algorithm>
#include <span>
#include <utility>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

constexpr size_t kWriteBytes = size_t{1} << 18;
constexpr size_t kPageEntries = 1024;
// One long scope must not widen every row.
constexpr size_t kOptionsWidthMax = 48;

// Prints a listing in one or several parts, up to its limit.
class Lister {
 public:
  Lister(const Session& session, const LsOptions& options, bool as_json)
      : session_(session),
        options_(options),
        as_json_(as_json),
        columns_(options.columns),
        left_(options.limit.value_or(UINT64_MAX)) {}

  Outcome<void> run() {
    obj_cursor cursor = {};
    options_.after.copy(cursor.after, OBJ_NAME_BYTES_MAX);
    const ListingOrder order = options_.order;
    const bool is_any_order = order.key == ListingOrder::Key::kNone;
    const bool is_by_name = order.key == ListingOrder::Key::kName && !order.is_reversed;
    do {
      OBJ_DO(fetch(cursor));
      const bool comes_in_order = is_any_order || (is_by_name && cursor.ordered != 0);
      if (!comes_in_order || found_.empty()) continue;
      // A node may repeat an unnamed object.
      if (cursor.ordered != 0 && !found_.back().put.name.empty()) {
        OBJ_DO(show());
      } else if (found_.size() >= left_) {
        drop_repeated(found_);
        if (found_.size() >= left_) break;
      }
    } while (cursor.done == 0 && left_ > 0);
    drop_repeated(found_);
    sort_listing(found_, order);
    return show();
  }

 private:
  uint32_t flags() const {
    return (columns_.is_cluster ? OBJ_CLUSTER : 0) | (columns_.is_lost ? OBJ_LIST_LOST : 0) |
           (options_.is_under_replicated ? OBJ_LIST_UNDER_REPLICATED : 0);
  }

  Outcome<void> fetch(obj_cursor& cursor) {
    size_t count = 0;
    const int status = obj_list_items(
        session_.get(), options_.name_prefix ? options_.name_prefix->c_str() : nullptr,
        options_.delimiter ? options_.delimiter->c_str() : nullptr, flags(), &cursor, page_.data(),
        page_.size(), &count);
    if (status != OBJ_OK) return library_failure(status, "ls");
    for (const obj_item& item : std::span(page_).first(count)) {
      const obj_entry& entry = item.entry;
      if (!options_.filter.admits(entry.info)) continue;
      found_.push_back({entry.info, details_of(item), entry.copies, entry.last_node, item.version});
    }
    return {};
  }

  // Fills in what a listing does not know. False if the object is gone by now.
  Outcome<bool> complete(obj_info& info) const {
    if (!columns_.is_long || columns_.is_cluster || info.state == OBJ_STATE_PREFIX) return true;
    const obj_id id = info.id;
    const int status = obj_stat(session_.get(), &id, &info);
    if (status == OBJ_ENOTFOUND) return false;
    if (status != OBJ_OK) return library_failure(status, "ls");
    return true;
  }

  // The first part decides the widths.
  std::string header() {
    if (std::exchange(has_header_, true) || as_json_) return "";
    for (const Listed& info : found_) {
      const size_t width = std::min(display_columns(options_text(info.put)), kOptionsWidthMax);
      columns_.options_width = std::max(columns_.options_width, width);
    }
    return listing_header(columns_);
  }

  // Prints what was found, and forgets it.
  Outcome<void> show() {
    if (found_.size() > left_) found_.resize(left_);
    left_ -= found_.size();
    std::string text = header();
    for (Listed& info : found_) {
      OBJ_TRY(const bool is_here, complete(info));
      if (!is_here) continue;
      text += as_json_ ? json_line(listing_fields(info, columns_)) : listing_row(info, columns_);
      if (text.size() < kWriteBytes) continue;
      OBJ_DO(print(text));
      text.clear();
    }
    found_.clear();
    return print(text);
  }

  const Session& session_;
  const LsOptions& options_;
  const bool as_json_;
  ListingColumns columns_;
  uint64_t left_;  // of the limit
  bool has_header_ = false;
  std::vector<obj_item> page_ = std::vector<obj_item>(kPageEntries);
  std::vector<Listed> found_;  // not printed yet
};

}  // namespace

Outcome<int> run(const LsOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_DO(Lister(session, options, global.json).run());
  return kExitOk;
}

}  // namespace objctl
