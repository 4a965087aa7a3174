// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/storage_rates.hh"

#include <array>
#include <utility>

namespace objctl {
namespace {

constexpr std::array<std::pair<const char*, const char*>, 2> kRateOfCounter = {{
    {"bytes_written", "write_bytes_per_s"},
    {"bytes_restored", "read_bytes_per_s"},
}};

// Null if there is none.
const Json& directory_at(const Json& path, const Json& storage) {
  static const Json kNull;
  const Json& directories = field(storage, "directories");
  if (!directories.is_array()) return kNull;
  for (const Json& directory : directories) {
    if (field(directory, "path") == path) return directory;
  }
  return kNull;
}

}  // namespace

void add_rates(Json& now, const Json& before, double elapsed_s) {
  const auto directories = now.find("directories");
  if (directories == now.end() || !directories->is_array() || elapsed_s <= 0) return;
  for (Json& directory : *directories) {
    const Json& earlier = directory_at(field(directory, "path"), before);
    for (const auto& [counter, rate] : kRateOfCounter) {
      const auto count = as_count(field(directory, counter));
      const auto count_before = as_count(field(earlier, counter));
      if (!count || !count_before || *count < *count_before) continue;
      directory[rate] = static_cast<double>(*count - *count_before) / elapsed_s;
    }
  }
}

}  // namespace objctl
