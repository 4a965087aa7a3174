// SPDX-License-Identifier: Apache-2.0
// node/journal/journal_format.hh -- the bytes of a journal: docs/internals/decision_stores.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "base/result.hh"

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

}  // namespace obj
