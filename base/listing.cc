// SPDX-License-Identifier: Apache-2.0
#include "base/listing.hh"

#include <algorithm>
#include <string_view>
#include <utility>

namespace obj {
namespace {

// With the largest batch and the page's head, this stays below the 63 KiB of a topic's message.
constexpr size_t kFullPageBytes = size_t{48} * 1024;
constexpr uint32_t kPageBatchMax = 64;
constexpr size_t kListedFixedBytes = 55;

void write_cursor(const ListCursor& cursor, ByteWriter& out) {
  out.choice(cursor.part).u32(cursor.position).u64(cursor.epoch).text(cursor.after);
}

ListCursor read_cursor(ByteReader& in) {
  return {.part = in.choice(ListPart::kEnd),
          .position = in.u32(),
          .epoch = in.u64(),
          .after = in.text(kNameBytesMax)};
}

void write_listed(const ListedObject& object, ByteWriter& out) {
  out.id(object.id).choice(object.state).u64(object.data_bytes).u32(object.metadata_bytes);
  out.u32(object.copies).u64(object.generation).u64(object.version);
  write_attributes(object.attributes, out);
  out.text(object.scope_name);
  if (object.is_gone()) out.u32(object.last_node);
}

ListedObject read_listed(ByteReader& in) {
  ListedObject object{.id = in.id(),
                      .state = in.choice(ListedState::kLast),
                      .data_bytes = in.u64(),
                      .metadata_bytes = in.u32(),
                      .copies = in.u32(),
                      .generation = in.u64(),
                      .version = in.u64(),
                      .attributes = read_attributes(in),
                      .scope_name = in.text()};
  if (object.is_gone()) object.last_node = in.u32();
  return object;
}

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

}  // namespace

ListedObject listed_prefix(std::string_view common) {
  return {.id = object_id_from_name(common),
          .state = ListedState::kPrefix,
          .copies = 0,
          .attributes =
              AttributesRef(Attributes{.name = std::string(common.substr(0, kNameBytesMax))})};
}

bool ListQuery::admits(const std::string& name) const {
  if (name.empty()) return !prefix;
  return name > from.after && (!prefix || name.starts_with(*prefix));
}

uint32_t PageBuilder::room() const {
  if (bytes_ >= kFullPageBytes || page.objects.size() >= count_max_) return 0;
  return std::min(count_max_ - static_cast<uint32_t>(page.objects.size()), kPageBatchMax);
}

void PageBuilder::add(ListedObject object) {
  bytes_ += kListedFixedBytes + encoded_bytes(object.attributes) + object.scope_name.size();
  page.objects.push_back(std::move(object));
}

void write_query(const ListQuery& query, ByteWriter& out) {
  out.flag(query.is_cluster).flag(query.id.has_value());
  if (query.id) out.id(*query.id);
  out.flag(query.prefix.has_value());
  if (query.prefix) out.text(*query.prefix);
  write_cursor(query.from, out);
  out.u32(query.count_max).choice(query.selection).text(query.delimiter).flag(query.with_missing);
  out.flag(query.is_of_files).flag(query.is_stat);
}

ListQuery read_query(ByteReader& in) {
  ListQuery query;
  query.is_cluster = in.flag();
  if (in.flag()) query.id = in.id();
  if (in.flag()) query.prefix = in.text(kNameBytesMax);
  query.from = read_cursor(in);
  query.count_max = in.u32();
  if (query.count_max == 0) in.fail();
  query.selection = in.choice(ListSelection::kLast);
  query.delimiter = in.text(kNameBytesMax);
  query.with_missing = in.flag();
  query.is_of_files = in.flag();
  query.is_stat = in.flag();
  return query;
}

void write_page(const ListPage& page, ByteWriter& out) {
  out.text(page.error);
  write_cursor(page.next, out);
  out.flag(page.is_ordered).u64(page.now).u32(static_cast<uint32_t>(page.objects.size()));
  for (const ListedObject& object : page.objects) write_listed(object, out);
  out.u32(page.gaps).text(page.unfinished);
}

ListPage read_page(ByteReader& in) {
  ListPage page{
      .error = in.text(), .next = read_cursor(in), .is_ordered = in.flag(), .now = in.u64()};
  for (uint32_t left = in.u32(); left > 0 && !in.has_failed(); left--) {
    page.objects.push_back(read_listed(in));
  }
  page.gaps = in.u32();
  page.unfinished = in.text(kNameBytesMax);
  return page;
}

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
