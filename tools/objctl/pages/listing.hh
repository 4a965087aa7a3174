// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/listing.hh -- which objects `ls` shows, in which order and how. Pure.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/pages/put_details.hh"

namespace objctl {

struct Listed : obj_info {
  PutDetails put{};
  uint32_t copies = 1;
  uint32_t last_node = 0;  // of a lost object
  uint64_t version = 0;
};

struct ListingFilter {
  std::string id_prefix;         // lower-case hex digits
  std::vector<uint32_t> states;  // enum obj_state; empty: all
  uint64_t size_bytes_min = 0;

  bool admits(const obj_info& info) const;
};

struct ListingOrder {
  enum class Key { kId, kSize, kState, kName, kNone };
  Key key = Key::kId;
  bool is_reversed = false;
};

struct ListingColumns {
  bool is_long = false;  // all that obj_stat() knows
  bool exact_sizes = false;
  bool ids_only = false;
  bool is_cluster = false;  // with the number of copies, and without what only a node knows
  size_t options_width = 0;
  bool is_lost = false;  // with the node of the last copy in place of that number
};

// "creating", "sealed", "evicting"; the number for states that this version does not know.
std::string state_text(uint32_t state);
std::optional<uint32_t> state_from(std::string_view text);

// Ties are in the order of ids, so that equal stores list equally. Unnamed objects follow named
// ones.
void sort_listing(std::vector<Listed>& infos, ListingOrder order);

// Leaves each id once, in the order of ids: as it was seen last.
void drop_repeated(std::vector<Listed>& infos);

// Columns of fixed width: a listing of millions is written in parts.
std::string listing_header(ListingColumns columns);
std::string listing_row(const Listed& info, ListingColumns columns);
Json listing_fields(const Listed& info, ListingColumns columns);

// What `objctl ls` is asked for.
struct LsOptions {
  ListingFilter filter;
  ListingOrder order;
  ListingColumns columns;
  std::optional<uint64_t> limit;
  std::optional<std::string> name_prefix{};
  std::string after{};  // only greater names
  bool is_under_replicated = false;
  std::optional<std::string> delimiter{};
  bool is_local = false;
  bool is_partial = false;  // a list with gaps is no failure

  // As typed. They are converted into `filter` and `order` after parsing.
  std::vector<std::string> state_texts{};
  std::string sort_text{};
};

}  // namespace objctl
