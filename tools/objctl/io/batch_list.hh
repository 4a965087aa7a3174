// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/batch_list.hh -- the text that lists the entries of a batch, one on each line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/objctl/io/failure.hh"
#include "tools/objctl/io/object_name.hh"

namespace objctl {

// A command holds this much of a batch in its memory at a time, and the entry that exceeds it.
constexpr uint64_t kBatchBytes = uint64_t{64} << 20;
// It also holds at most this many entries, which take memory however small their data is.
constexpr size_t kBatchEntries = 16'384;

struct ListLine {
  size_t number;
  ObjectName object;
  std::vector<std::string_view> fields;  // those after the id; they lie in the list
};

// Tabs separate the fields of a line that has one, and blanks those of other lines. Empty lines and
// comments are skipped. Only the text is kept, since parsed lines take many times its memory.
class BatchList {
 public:
  // `path`: "-" is standard input. OBJ_EINVAL: the list is not text.
  static Outcome<BatchList> read(const std::string& path);

  // Stops at the first failure: that of `visit`, or OBJ_EINVAL for a malformed line.
  Outcome<void> for_each(const std::function<Outcome<void>(const ListLine&)>& visit) const;

  // OBJ_EINVAL, with the list's name and the line's number.
  std::unexpected<Failure> malformed(size_t number, std::string cause) const;

 private:
  BatchList(std::string label, std::vector<std::byte> bytes)
      : label_(std::move(label)), bytes_(std::move(bytes)) {}
  Outcome<ListLine> parse(std::string_view text, size_t number) const;

  std::string label_;
  std::vector<std::byte> bytes_;
};

// The failure of one entry of the batch that libobj has just returned from. libobj has the full
// cause of only the first failure.
Failure entry_failure(int status, std::string what, bool is_first);

}  // namespace objctl
