// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/batch_list.hh -- the text that lists the entries of a batch, one on each line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/objctl/io/failure.hh"
#include "tools/objctl/io/object_name.hh"

namespace objctl {

// A command holds this much of a batch in its memory at a time, and the entry that exceeds it.
constexpr uint64_t kBatchBytes = uint64_t{64} << 20;

struct ListLine {
  std::string place;  // "LIST, line N", for messages
  ObjectName object;
  std::vector<std::string> fields;  // those after the id
};

// Tabs separate the fields of a line that has one, and blanks those of other lines. Empty lines and
// lines that begin with '#' are skipped. `path`: "-" is standard input.
// OBJ_EINVAL: a line does not begin with an id, or the list is not text.
Outcome<std::vector<ListLine>> read_list(const std::string& path);

// The failure of one entry of the batch that libobj has just returned from. libobj has the full
// cause of only the first failure.
Failure entry_failure(int status, std::string what, bool is_first);

}  // namespace objctl
