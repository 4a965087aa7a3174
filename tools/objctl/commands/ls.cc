// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/ls.cc -- `objctl ls`: the objects of the cluster, or of this node.
#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/parse.hh"
#include "tools/argument_values.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/listing.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

constexpr size_t kWriteBytes = size_t{1} << 18;
constexpr size_t kPageEntries = 1024;
// One long scope must not widen every row.
constexpr size_t kOptionsWidthMax = 48;

std::string gap_sentence(uint32_t gaps) {
  return std::string("the list may be incomplete: ") + obj_gap_text(gaps);
}

// Prints a listing in one or several parts, up to its limit.
class Lister {
 public:
  Lister(const Session& session, const LsOptions& options, const GlobalOptions& global)
      : session_(session),
        options_(options),
        global_(global),
        as_json_(global.json),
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
    OBJ_DO(show());
    const uint32_t gaps = obj_list_gaps(&cursor);
    if (gaps != 0) warn("ls", gap_sentence(gaps), global_);
    return {};
  }

 private:
  uint32_t flags() const {
    return OBJ_LIST_PARTIAL | (columns_.is_cluster ? OBJ_CLUSTER : 0) |
           (columns_.is_lost ? OBJ_LIST_LOST : 0) |
           (options_.is_under_replicated ? OBJ_LIST_UNDER_REPLICATED : 0);
  }

  Outcome<void> fetch(obj_cursor& cursor) {
    size_t count = 0;
    const int status = obj_list_items(
        session_.get(), options_.name_prefix ? options_.name_prefix->c_str() : nullptr,
        options_.delimiter ? options_.delimiter->c_str() : nullptr, flags(), &cursor, page_.data(),
        page_.size(), &count);
    if (status != OBJ_OK) return library_failure(status, "ls");
    if (const uint32_t gaps = obj_list_gaps(&cursor); gaps != 0 && !options_.is_partial) {
      return std::unexpected(
          Failure{OBJ_EUNAVAILABLE, "ls", gap_sentence(gaps) + "; --partial lists what is known"});
    }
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
  const GlobalOptions& global_;
  const bool as_json_;
  ListingColumns columns_;
  uint64_t left_;  // of the limit
  bool has_header_ = false;
  std::vector<obj_item> page_ = std::vector<obj_item>(kPageEntries);
  std::vector<Listed> found_;  // not printed yet
};

Outcome<int> run_ls(const LsOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_DO(Lister(session, options, global).run());
  return kExitOk;
}

Problem finish_ls(LsOptions& options) {
  using Key = ListingOrder::Key;
  const std::map<std::string, Key> keys = {{"id", Key::kId},
                                           {"name", Key::kName},
                                           {"size", Key::kSize},
                                           {"state", Key::kState},
                                           {"none", Key::kNone}};
  if (!options.after.empty() || options.delimiter)
    options.name_prefix = options.name_prefix.value_or("");
  options.columns.is_cluster = !options.is_local;
  const bool is_about_names = options.name_prefix || options.columns.is_cluster;
  const Key usual = is_about_names ? Key::kName : Key::kId;
  options.order.key = options.sort_text.empty() ? usual : keys.at(options.sort_text);
  options.filter.id_prefix = obj::lower_case(options.filter.id_prefix);
  for (const std::string& state : options.state_texts) {
    options.filter.states.push_back(state_from(state).value_or(0));
  }
  return {};
}

}  // namespace

void add_ls_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"ls", "List the objects of the cluster, or of this node",
                 "  objctl ls --sort size --reverse --limit 20\n"
                 "  objctl ls --prefix run-7/ --limit 100\n"
                 "  objctl ls --prefix run-7/ --delimiter /\n"
                 "  objctl ls --lost\n"
                 "  objctl ls --local --long\n"
                 "  objctl ls --quiet --state sealed --min-size 1G | xargs -r objctl rm\n"},
                run_ls, finish_ls);
  app.add_option("PREFIX", options.filter.id_prefix,
                 "Only ids that begin with these hex digits; for names, see --prefix")
      ->check(is_hex())
      ->type_name("");
  ListingColumns& columns = options.columns;
  app.add_flag("--local", options.is_local, "Only the objects and copies on this node");
  app.add_flag("--cluster")
      ->description("The objects of all nodes, which is the default")
      ->excludes("--local");
  app.add_flag("--partial", options.is_partial,
               "Warn instead of failing if objects may be left out");
  app.add_flag("--lost", columns.is_lost, "The kept objects that have no copy left")
      ->excludes("--local");
  app.add_flag("--under-replicated", options.is_under_replicated,
               "Only objects with fewer replicas than their puts asked for")
      ->excludes("--local")
      ->excludes("--lost");
  add_text(app, "--prefix", options.name_prefix, "Only names that begin with this text")
      ->check(fits_name())
      ->type_name("TEXT");
  app.add_option("--after", options.after, "Only names that sort after this one")
      ->check(fits_name())
      ->type_name("NAME");
  app.add_option("--delimiter", options.delimiter,
                 "One row for all names that agree up to this text, as for a folder")
      ->check(fits_name())
      ->excludes("--lost")
      ->type_name("TEXT");
  app.add_flag("-l,--long", columns.is_long,
               "All that is known; with --local, also pins and views");
  app.add_flag("-b,--bytes", columns.exact_sizes, "Exact sizes");
  app.add_flag("-q,--quiet", columns.ids_only, "Only the ids");
  app.add_option("--state", options.state_texts,
                 "Only creating, sealed, evicting, spilled or lost ones; a list with commas")
      ->transform(obj::choice_argument({"creating", "sealed", "evicting", "spilled", "lost"}))
      ->delimiter(',')
      ->allow_extra_args(false)  // what follows is the prefix
      ->type_name("STATE");
  app.add_option("--min-size", options.filter.size_bytes_min,
                 "Only objects with at least this much data, e.g. 64M")
      ->transform(obj::size_argument())
      ->type_name("SIZE");
  app.add_option("--sort", options.sort_text, "By id, name, size, state or none, which is quickest")
      ->transform(obj::choice_argument({"id", "name", "size", "state", "none"}))
      ->type_name("KEY");
  app.add_flag("-r,--reverse", options.order.is_reversed, "The other way round");
  app.add_option("--limit", options.limit, "At most so many")
      ->check(is_count())
      ->type_name("COUNT");
}

}  // namespace objctl
