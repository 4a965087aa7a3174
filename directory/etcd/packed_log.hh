// SPDX-License-Identifier: Apache-2.0
// directory/etcd/packed_log.hh -- packs changes of decisions into a short sequence of numbered
// values. See "Decisions" in docs/internals/decision_stores.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/server/decision_store.hh"

namespace obj::etcd {

// Pure. It holds a copy of the stored values, and says what to write next.
class PackedLog {
 public:
  // Far below etcd's limit, so that one write delays its other requests by milliseconds only.
  static constexpr size_t kValueBytesMax = size_t{128} << 10;
  // The values take at most twice the bytes of the entries and this much, once writes pause.
  static constexpr size_t kSlackBytes = size_t{256} << 10;

  // To be done atomically: put a value, and erase the older ones in [erase_from, erase_to).
  struct Write {
    uint64_t number = 0;
    std::string value{};
    uint64_t erase_from = 0;
    uint64_t erase_to = 0;
    uint64_t commit = 0;  // the last one that this write completes, or 0
  };

  // Adds a stored value. False: it is malformed or out of order, and the log is of no further use.
  [[nodiscard]] bool read(uint64_t number, std::string value);
  uint64_t next_number() const { return values_.empty() ? 1 : values_.rbegin()->first + 1; }
  std::vector<directory::Decision> entries() const;

  void add(uint64_t commit, std::span<const directory::Decision> changes);
  // Returns the same write until on_written() is called, or null if there is nothing to write.
  const Write* next_write();
  void on_written();
  uint64_t committed() const { return committed_; }

 private:
  using Values = std::map<uint64_t, std::string>;
  // Where the record is that gives an entry its value.
  struct Place {
    uint64_t number = 0;
    uint32_t offset = 0;
    uint32_t size_bytes = 0;
  };
  using Table = FlatMap<ObjectId, Place, SeededIdHash>;

  std::optional<Write> cleaning() const;
  Write rewrite_from(Values::const_iterator first) const;
  std::string still_needed(const Values::value_type& value, bool with_erasures) const;
  const Place* find(uint8_t table, const ObjectId& key) const;

  Values values_;
  std::map<uint8_t, Table> tables_;  // also those that only a later objd knows
  size_t stored_bytes_ = 0;
  size_t live_bytes_ = 0;

  std::deque<Write> waiting_;  // not numbered yet
  std::optional<Write> writing_;
  bool has_just_cleaned_ = false;
  uint64_t committed_ = 0;
};

}  // namespace obj::etcd
