// SPDX-License-Identifier: Apache-2.0
// base/name_pages.hh -- the named part of a list, page by page, for a node and for a directory.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "base/containers/name_index.hh"
#include "base/listing.hh"

namespace obj {

// For one page, so that its maker is not away from its other work for long.
inline constexpr uint32_t kNameVisitsMax = 2048;

// Nothing: the list has no object of this name.
using FindListed = std::function<std::optional<ListedObject>(const std::string& name)>;

// Adds the names of `indexes` that follow the cursor of `builder`, each once, and moves the cursor.
// A common prefix costs one search, however many names it has.
// REQUIRES: the cursor is in ListPart::kFirst.
void add_named(std::span<NameIndex::Walk> indexes, const ListQuery& query, const FindListed& find,
               PageBuilder& builder);

}  // namespace obj
