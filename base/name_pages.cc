// SPDX-License-Identifier: Apache-2.0
#include "base/name_pages.hh"

#include <string_view>
#include <utility>

namespace obj {
namespace {

// ListCursor::position: `after` is a name that was passed over, so its common prefix is still due.
constexpr uint32_t kWithinPrefix = 1;

// `name` up to its first delimiter behind the query's prefix. Empty: it has none.
std::string common_prefix_of(const std::string& name, const std::string& prefix,
                             const std::string& delimiter) {
  if (delimiter.empty() || !name.starts_with(prefix)) return {};
  const size_t at = name.find(delimiter, prefix.size());
  return at == std::string::npos ? std::string() : name.substr(0, at + delimiter.size());
}

// The least name that may follow the cursor.
std::string first_candidate(const ListCursor& cursor, const std::string& prefix,
                            const std::string& delimiter) {
  if (cursor.after < prefix) return prefix;
  std::string common = common_prefix_of(cursor.after, prefix, delimiter);
  if (common.empty() || cursor.position == kWithinPrefix) return cursor.after + '\0';
  constexpr char kGreatest = '\xff';
  while (common.ends_with(kGreatest)) common.pop_back();
  if (common.empty()) return common.assign(kNameBytesMax + 1, kGreatest);
  common.back() = static_cast<char>(static_cast<unsigned char>(common.back()) + 1);
  return common;
}

std::string first_name_from(std::span<NameIndex::Walk> indexes, std::string_view from) {
  std::string_view least;
  for (NameIndex::Walk& index : indexes) {
    const std::string_view name = index.first_from(from);
    if (!name.empty() && (least.empty() || name < least)) least = name;
  }
  return std::string(least);
}

ListedObject listed_prefix(const std::string& common) {
  return {.id = object_id_from_name(common),
          .state = ListedState::kPrefix,
          .copies = 0,
          .attributes = AttributesRef(Attributes{.name = common})};
}

}  // namespace

void add_named(std::span<NameIndex::Walk> indexes, const ListQuery& query, const FindListed& find,
               PageBuilder& builder) {
  const std::string prefix = query.prefix.value_or("");
  ListCursor& next = builder.page.next;
  for (uint32_t visits = 0;; visits++) {
    std::string name = first_name_from(indexes, first_candidate(next, prefix, query.delimiter));
    if (name.empty() || !name.starts_with(prefix)) break;
    if (builder.room() == 0 || visits == kNameVisitsMax) return;
    std::optional<ListedObject> object = find(name);
    std::string common = object ? common_prefix_of(name, prefix, query.delimiter) : std::string();
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): it misses the reference count
    if (object) builder.add(common.empty() ? std::move(*object) : listed_prefix(common));
    next.position = object || query.delimiter.empty() ? 0 : kWithinPrefix;
    next.after = std::move(common.empty() ? name : common);
  }
  next.part = query.prefix || !query.delimiter.empty() ? ListPart::kEnd : ListPart::kSecond;
  next.position = 0;
}

}  // namespace obj
