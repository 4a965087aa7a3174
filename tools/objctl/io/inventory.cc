// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/inventory.hh"

#include <span>

namespace objctl {
namespace {

constexpr size_t kBatch = 4096;

}  // namespace

Outcome<void> collect(List& list, const Session& session, const ListingFilter& filter,
                      uint64_t enough, const std::string& what, std::vector<obj_info>& found) {
  std::vector<obj_info> batch(kBatch);
  uint64_t cursor = 0;
  do {
    size_t count = 0;
    const int status = list(session.get(), &cursor, batch.data(), batch.size(), &count);
    if (status != OBJ_OK) return library_failure(status, what);
    for (const obj_info& info : std::span(batch).first(count)) {
      if (found.size() < enough && filter.admits(info)) found.push_back(info);
    }
  } while (cursor != 0 && found.size() < enough);
  return {};
}

}  // namespace objctl
