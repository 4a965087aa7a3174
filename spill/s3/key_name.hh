// SPDX-License-Identifier: Apache-2.0
// spill/s3/key_name.hh -- what the keys in a bucket are called: docs/internals/spill_format.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "spill/segment_name.hh"
#include "spill/spill_tier.hh"

namespace obj::s3 {

enum class KeyKind : uint8_t {
  kAlone,   // format 1: one record, which the name describes
  kLarge,   // a pack of one large record, which the name describes with version and attributes
  kSummed,  // the same, and the record has block sums
  kPack,    // records with an index
  kGone,    // which records of the pack of that number were removed
};

// The generation of a kGone key which says that the whole key of its number was removed.
inline constexpr uint32_t kWholeKey = UINT32_MAX;
// S3 refuses requests that were signed longer ago.
inline constexpr int64_t kLateRequestSeconds = 15 * 60;

struct KeyName {
  KeyKind kind = KeyKind::kAlone;
  SegmentNumber number = 0;
  SpillCopy copy;           // kAlone, kLarge, kSummed
  uint32_t generation = 0;  // kGone; a pack's marks are the union of all generations

  friend bool operator==(const KeyName&, const KeyName&) = default;
};

// Of the key of one large record: `kind`, or kPack if the attributes make that name too long.
KeyName name_for_large(SegmentNumber number, const SpillCopy& copy,
                       KeyKind kind = KeyKind::kSummed);

std::string to_text(const KeyName& name);
// Only what to_text() makes.
std::optional<KeyName> parse_key_name(std::string_view text);

// "0000002a-": what all keys of a node begin with.
std::string owner_prefix(uint32_t owner);
// "0000002a-00000007": no other key's name begins so, but for that of what is gone.
std::string number_text(SegmentNumber number);

}  // namespace obj::s3
