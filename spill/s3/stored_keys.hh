// SPDX-License-Identifier: Apache-2.0
// spill/s3/stored_keys.hh -- which of this node's keys hold what is still wanted.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "spill/s3/key_name.hh"
#include "spill/segment_set.hh"
#include "spill/spill_tier.hh"

namespace obj::s3 {

// Pure: what follows from a removal is done by the remover.
class StoredKeys {
 public:
  enum class After : uint8_t {
    kNothing,    // there was no such record
    kDeleteKey,  // it was the last one
    kMarkGone,   // others are left in its pack
  };

  void add_alone(const KeyName& name, const SpillPlace& place);
  // places: in the order of the pack's index.
  void add_pack(SegmentNumber number, std::span<const SpillPlace> places);

  After remove(SegmentNumber number, uint64_t offset);

  // REQUIRES: a key that is here.
  KeyName name_of(SegmentNumber number) const;
  bool contains(SegmentNumber number) const { return keys_.contains(number); }
  // REQUIRES: a pack that is here.
  const std::vector<bool>& gone_of(SegmentNumber number) const { return keys_.at(number).is_gone; }

  size_t size() const { return keys_.size(); }
  const SpillLedger& ledger() const { return ledger_; }

 private:
  struct Key {
    KeyKind kind = KeyKind::kPack;
    SpillCopy copy;  // of a record that is alone
    std::vector<SpillPlace> places;
    std::vector<bool> is_gone;
    uint64_t live_bytes = 0;
    uint64_t dead_bytes = 0;
    uint32_t live_records = 0;
  };

  std::unordered_map<SegmentNumber, Key> keys_;
  SpillLedger ledger_;
};

}  // namespace obj::s3
