// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/listing.hh"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "tools/objctl/io/object_name.hh"
#include "tools/objctl/term/printable.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

// 2^64 - 1 has 20 digits.
constexpr const char* kShortRow = "{:<32}  {:>10}  {:<8}";
constexpr const char* kExactRow = "{:<32}  {:>20}  {:<8}";
constexpr const char* kLongRow = "{:<32}  {:>10}  {:>20}  {:>10}  {:<8}";
constexpr const char* kNodeCells = "  {:>5}  {:>4}  {:>8}  {:<10}";
constexpr const char* kCopiesCell = "  {:>6}";
constexpr const char* kLastNodeCell = "  {:>10}";

// The name is last, since it may be long. A row of a plain put ends before the options.
std::string end_row(std::string row, const std::string& options, const std::string& name,
                    ListingColumns columns) {
  const size_t width = std::max({columns.options_width, display_columns(options), size_t{7}});
  const std::string cell = options.empty() && !name.empty() ? "-" : options;
  row += "  " + cell + std::string(width - display_columns(cell), ' ') + "  " + name;
  row.erase(row.find_last_not_of(' ') + 1);
  return row + "\n";
}

int compare_ids(const obj_info& a, const obj_info& b) {
  return std::memcmp(a.id.bytes, b.id.bytes, OBJ_ID_BYTES);
}

bool comes_first(const Listed& a, const Listed& b, ListingOrder::Key key) {
  if (key == ListingOrder::Key::kSize && a.data_bytes != b.data_bytes) {
    return a.data_bytes < b.data_bytes;
  }
  if (key == ListingOrder::Key::kState && a.state != b.state) return a.state < b.state;
  if (key == ListingOrder::Key::kName && a.put.name != b.put.name) {
    return b.put.name.empty() || (!a.put.name.empty() && a.put.name < b.put.name);
  }
  return compare_ids(a, b) < 0;
}

}  // namespace

bool ListingFilter::admits(const obj_info& info) const {
  if (info.data_bytes < size_bytes_min) return false;
  if (!states.empty() && std::ranges::find(states, info.state) == states.end()) return false;
  return id_prefix.empty() || id_text(info.id).starts_with(id_prefix);
}

std::string state_text(uint32_t state) {
  switch (state) {
    case OBJ_STATE_CREATING: return "creating";
    case OBJ_STATE_SEALED: return "sealed";
    case OBJ_STATE_EVICTING: return "evicting";
    case OBJ_STATE_SPILLED: return "spilled";
    case OBJ_STATE_LOST: return "lost";
    case OBJ_STATE_PREFIX: return "prefix";
    default: return std::to_string(state);
  }
}

std::optional<uint32_t> state_from(std::string_view text) {
  for (const uint32_t state : {OBJ_STATE_CREATING, OBJ_STATE_SEALED, OBJ_STATE_EVICTING,
                               OBJ_STATE_SPILLED, OBJ_STATE_LOST}) {
    if (text == state_text(state)) return state;
  }
  return std::nullopt;
}

void sort_listing(std::vector<Listed>& infos, ListingOrder order) {
  if (order.key == ListingOrder::Key::kNone) return;
  std::ranges::sort(infos, [order](const Listed& a, const Listed& b) {
    return order.is_reversed ? comes_first(b, a, order.key) : comes_first(a, b, order.key);
  });
}

void drop_repeated(std::vector<Listed>& infos) {
  std::ranges::reverse(infos);
  std::ranges::stable_sort(
      infos, [](const obj_info& a, const obj_info& b) { return compare_ids(a, b) < 0; });
  const auto repeated = std::ranges::unique(
      infos, [](const obj_info& a, const obj_info& b) { return compare_ids(a, b) == 0; });
  infos.erase(repeated.begin(), repeated.end());
}

std::string listing_header(ListingColumns columns) {
  if (columns.ids_only) return "";
  std::string row = columns.exact_sizes ? fmt::format(kExactRow, "ID", "BYTES", "STATE")
                                        : fmt::format(kShortRow, "ID", "SIZE", "STATE");
  if (columns.is_long) row = fmt::format(kLongRow, "ID", "SIZE", "BYTES", "METADATA", "STATE");
  if (columns.is_lost) {
    row += fmt::format(kLastNodeCell, "LAST NODE");
  } else if (columns.is_cluster) {
    row += fmt::format(kCopiesCell, "COPIES");
  } else if (columns.is_long) {
    row += fmt::format(kNodeCells, "VIEWS", "PINS", "CREATOR", "GENERATION");
  }
  return end_row(row, "OPTIONS", "NAME", columns);
}

std::string listing_row(const Listed& info, ListingColumns columns) {
  const bool is_prefix = info.state == OBJ_STATE_PREFIX;
  const std::string id = is_prefix ? "-" : id_text(info.id);
  if (columns.ids_only) return is_prefix ? "" : id + "\n";
  const std::string size = human_size(info.data_bytes, "");
  const std::string state = state_text(info.state);
  std::string row = columns.exact_sizes ? fmt::format(kExactRow, id, info.data_bytes, state)
                                        : fmt::format(kShortRow, id, size, state);
  if (columns.is_long)
    row = fmt::format(kLongRow, id, size, info.data_bytes, info.metadata_bytes, state);
  if (columns.is_lost) {
    row += fmt::format(kLastNodeCell, info.last_node);
  } else if (columns.is_cluster) {
    row += fmt::format(kCopiesCell, info.copies);
  } else if (columns.is_long) {
    const std::string creator = info.creator_pid == 0 ? "-" : std::to_string(info.creator_pid);
    row += fmt::format(kNodeCells, info.views, info.owner_pins, creator, info.generation);
  }
  return end_row(row, options_text(info.put), quoted_name(info.put.name), columns);
}

Json listing_fields(const Listed& info, ListingColumns columns) {
  Json fields = {{"id", id_text(info.id)},
                 {"state", state_text(info.state)},
                 {"data_bytes", info.data_bytes},
                 {"metadata_bytes", info.metadata_bytes}};
  if (columns.is_cluster) {
    fields["copies"] = info.copies;
  } else {
    fields["generation"] = info.generation;
  }
  if (info.version != 0) fields["version"] = info.version;
  if (info.state == OBJ_STATE_LOST) fields["last_node"] = info.last_node;
  if (columns.is_long && !columns.is_cluster) {
    fields["views"] = info.views;
    fields["owner_pins"] = info.owner_pins;
    fields["creator_pid"] = info.creator_pid;
  }
  add_fields(info.put, fields);
  return fields;
}

}  // namespace objctl
