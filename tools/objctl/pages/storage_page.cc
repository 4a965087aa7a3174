// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/storage_page.hh"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/pages/status_page.hh"
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

using Side = Columns::Side;

std::string summary(const Json& storage) {
  std::string text = fmt::format(
      "STORAGE   {} objects, {}; {} of them in storage only\n"
      "          {} being written ({}), {} being read back\n",
      count_cell(field(storage, "objects")), size_cell(field(storage, "bytes")),
      count_cell(field(storage, "only_in_storage")), count_cell(field(storage, "spilling")),
      size_cell(field(storage, "spilling_bytes")), count_cell(field(storage, "restoring")));
  if (as_count(field(storage, "evicted_objects")).value_or(0) > 0) {
    text += fmt::format("          {} cache objects evicted from storage ({})\n",
                        count_cell(field(storage, "evicted_objects")),
                        size_cell(field(storage, "evicted_bytes")));
  }
  const Json& trouble = field(storage, "trouble");
  if (trouble.is_string() && !trouble.get_ref<const std::string&>().empty()) {
    text += "          TROUBLE: " + as_text(trouble) + "\n";
  }
  return text;
}

uint64_t errors_of(const Json& directory) {
  uint64_t errors = 0;
  for (const char* const kind : {"write_errors", "read_errors", "damaged_records"}) {
    errors += as_count(field(directory, kind)).value_or(0);
  }
  return errors;
}

std::string rate_cell(const Json& rate) {
  const auto bytes_per_s = as_number(rate);
  return bytes_per_s ? human_rate(*bytes_per_s) : "-";
}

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

std::string storage_lines(const Json& status) {
  const Json& storage = field(status, "storage");
  return storage.is_object() ? summary(storage) : "";
}

std::string storage_page(const Json& storage) {
  std::string page = summary(storage) + withheld_lines(storage);
  page += fmt::format(
      "          since the start: {} objects written ({}), {} read back ({}), {} damaged\n",
      count_cell(field(storage, "spilled_objects")), size_cell(field(storage, "spilled_bytes")),
      count_cell(field(storage, "restored_objects")), size_cell(field(storage, "restored_bytes")),
      count_cell(field(storage, "damaged_records")));
  Columns columns({{"DIRECTORY", Side::kLeft},
                   {"WRITING", Side::kRight},
                   {"READING", Side::kRight},
                   {"QUEUED", Side::kRight},
                   {"LIVE", Side::kRight},
                   {"DEAD", Side::kRight},
                   {"ROOM", Side::kRight},
                   {"WRITTEN", Side::kRight},
                   {"READ", Side::kRight},
                   {"ERRORS", Side::kRight},
                   {"STATE", Side::kLeft}});
  const Json& directories = field(storage, "directories");
  if (!directories.is_array()) return page;
  for (const Json& directory : directories) {
    const Json& failure = field(directory, "failure");
    const bool has_failure = failure.is_string() && !as_text(failure).empty();
    const bool works = as_flag(field(directory, "working")).value_or(true) && !has_failure;
    const bool is_shared = as_flag(field(directory, "shared")).value_or(false);
    columns.add(
        {as_text(field(directory, "path")), rate_cell(field(directory, "write_bytes_per_s")),
         rate_cell(field(directory, "read_bytes_per_s")),
         size_cell(field(directory, "queued_bytes")), size_cell(field(directory, "live_bytes")),
         size_cell(field(directory, "dead_bytes")), size_cell(field(directory, "room_bytes")),
         size_cell(field(directory, "bytes_written")),
         size_cell(field(directory, "bytes_restored")), grouped(errors_of(directory)),
         works ? is_shared ? "works, shared" : "works" : as_text(failure)});
  }
  return columns.empty() ? page : page + "\n" + columns.text();
}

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
