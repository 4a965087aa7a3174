// SPDX-License-Identifier: Apache-2.0
#include "node/status/stored_page.hh"

#include <algorithm>
#include <cstring>

namespace obj {
namespace {

// Objects that are in memory too are passed over, and each is a cache miss.
constexpr uint32_t kVisitsMax = 16'384;

template <class T>
void append(std::string& bytes, const T& value) {
  bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
}

session::StoredEntry entry_of(const SpillCopy& copy) {
  session::StoredEntry entry{};
  std::memcpy(entry.id, copy.id.bytes.data(), sizeof entry.id);
  entry.data_bytes = copy.data_bytes;
  entry.metadata_bytes = copy.metadata_bytes;
  return entry;
}

}  // namespace

std::string stored_page(const SpilledObjects* objects, const session::StatusQuery& query) {
  session::StoredFrom from;
  std::memcpy(&from, query.id, sizeof from);
  const uint32_t entries_max = std::min(from.entries_max, session::kStoredEntriesMax);
  std::string page(sizeof(session::StoredPageHead), '\0');
  if (objects == nullptr || entries_max == 0) return page;

  uint32_t entries = 0;
  uint32_t visits = 0;
  const uint64_t next = objects->walk(from.cursor, [&](const SpilledObject& object) {
    if (entries == entries_max || visits == kVisitsMax) return false;
    visits++;
    if (object.in_memory) return true;
    append(page, entry_of(object.copy));
    entries++;
    return true;
  });
  const session::StoredPageHead head{next};
  std::memcpy(page.data(), &head, sizeof head);
  return page;
}

}  // namespace obj
