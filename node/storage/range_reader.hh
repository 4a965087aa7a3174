// SPDX-License-Identifier: Apache-2.0
// node/storage/range_reader.hh -- reads parts of records into memory outside the arena.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/storage/spilled_objects.hh"
#include "spill/spill_tier.hh"

namespace obj {

// A read of a part of a record into the caller's memory, under the rules of RangeOrder.
struct RangeRead {
  SpillCopy copy;
  uint64_t offset = 0;
  std::span<std::byte> destination;
  bool prefers_second = false;
  RangeSums* sums = nullptr;
  // Called once, later; until then `destination` and `sums` belong to storage. kStale: there is no
  // record of that put any more. kInvalid: it is damaged or missing. Others: it cannot be read now.
  std::function<void(const Result<void>&)> done;
  std::optional<SpillPlace> foreign_place{};  // nothing: it is this node's record
  bool is_exposed = false;                    // see RangeOrder
};

// All reads since the last step() go to the tier together, which merges neighbours. A read follows
// a record that the cleaner moves, and is repeated once after an I/O error.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class RangeReader {
 public:
  // `on_outcome`: a record was read to its end, or the tier could not read one that still exists.
  using OnOutcome = std::function<void(const SpillCopy&, const Result<void>&)>;
  RangeReader(SpillTier& tier, const SpilledObjects& spilled, OnOutcome on_outcome)
      : tier_(tier), spilled_(spilled), on_outcome_(std::move(on_outcome)) {}

  void read(RangeRead read);
  void step();
  bool has_work() const { return !unposted_.empty(); }
  size_t in_flight() const { return reads_.size(); }

  // Whether a completion of the tier is for this class.
  static bool owns(SpillCookie cookie) { return cookie >= kFirstCookie; }
  void on_read(SpillCookie cookie, const Result<void>& result);

 private:
  static constexpr SpillCookie kFirstCookie = SpillCookie{1} << 63;
  struct Read {
    RangeRead what;
    SpillPlace place{};  // where it was last looked for
    bool is_repeated = false;
  };

  const SpilledObject* record_of(const Read& read) const;
  void end(SpillCookie cookie, const Result<void>& result);

  SpillTier& tier_;
  const SpilledObjects& spilled_;
  const OnOutcome on_outcome_;
  std::unordered_map<SpillCookie, Read> reads_;
  std::vector<SpillCookie> unposted_;
  SpillCookie next_cookie_ = kFirstCookie;
};

}  // namespace obj
