// SPDX-License-Identifier: Apache-2.0
// spill/journal/journal_file.hh -- the bytes of a journal, and the blocking calls that read, append
// to and rewrite its file. See docs/internals/decision_stores.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "spill/why_away.hh"

namespace obj {

// The table's number and the key. Tables that this objd does not know are kept.
using JournalKey = std::pair<uint8_t, ObjectId>;
using JournalState = std::map<JournalKey, std::vector<std::byte>>;

struct JournalChange {
  JournalKey key;
  std::optional<std::vector<std::byte>> value;  // nothing: erase
};

struct JournalContents {
  JournalState state;
  uint64_t damaged_bytes = 0;  // skipped between intact frames
  uint64_t torn_bytes = 0;     // after the last intact frame
};

void apply_change(JournalChange change, JournalState& state);

// A whole file.
std::vector<std::byte> encode_journal(const JournalState& state);
// One frame, valid only at `offset` of the file.
std::vector<std::byte> encode_journal_frame(std::span<const JournalChange> changes,
                                            uint64_t offset);
// An empty file is an empty journal. kInvalid: it is no journal, or one of another version.
Result<JournalContents> decode_journal(std::span<const std::byte> file);

// Keeps the whole state in memory, so the write after a failure can rewrite the file with all
// changes. It holds an flock on the file, and never replaces a file that it could not read.
//
// Threads: one at a time.
class JournalFile {
 public:
  explicit JournalFile(std::string path, WhyAway why_away = never_away)
      : path_(std::move(path)), why_away_(std::move(why_away)) {}

  // Reads the file if there is one. After an error, write() tries again.
  Result<void> load();
  const JournalState& state() const { return state_; }
  const std::string& path() const { return path_; }

  // Makes these changes and all earlier ones durable. Creates the file.
  Result<void> write(std::vector<JournalChange> changes);
  // A write found another file at the path, and took over entries from it.
  bool has_found_entries() const { return has_found_entries_; }

  // Names the file, the cause and the fix.
  std::string describe(const Error& error) const;

 private:
  Result<void> open(int create_flag);
  Result<void> take_contents(int file);
  Result<void> append(const std::vector<std::byte>& frame);
  Result<void> rewrite();
  bool is_at_path(int file) const;
  std::string folder() const;

  const std::string path_;
  const WhyAway why_away_;
  std::string away_;  // what it said at the last open()
  JournalState state_;
  UniqueFd file_{-1};
  bool has_found_entries_ = false;
  uint64_t file_bytes_ = 0;
  uint64_t rewrite_at_bytes_ = 0;  // 0: the file lacks changes, or may end in a torn frame
};

}  // namespace obj
