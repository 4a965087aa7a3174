// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/lane_choice.hh -- which lane of a link carries a read. See "Reads" in
// docs/internals/verbs.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "fabric/verbs/link.hh"
#include "fabric/verbs/operations.hh"
#include "fabric/verbs/rails.hh"

namespace obj::verbs {

// What is known of a lane when a read is to be posted.
struct LaneLoad {
  bool is_up = false;
  uint64_t lane_bytes = 0;        // under way on this lane
  uint64_t rail_bytes = 0;        // under way on all lanes of its rail, to all peers
  uint64_t rail_bytes_per_s = 0;  // as measured; 0: not known
  uint32_t far_ends =
      0;  // how many of source and destination lie on another NUMA node than their port
};

// The lane whose rail would finish first; on one rail the lane with the least to do. A rail of
// unknown speed is taken for as fast as the fastest known one, so that it gets its share and
// becomes known. Each far end counts the rail's time once more, so a far rail helps out only when
// the near ones have twice its backlog. Nothing: no lane is up.
std::optional<size_t> choose_lane(std::span<const LaneLoad> lanes, uint32_t size_bytes);

// The owner's memory from which the operation takes its bytes.
inline const MemoryLayout& data_of(const Lane& lane, const Operation& operation) {
  return operation.kind == Operation::Kind::kLoan ? lane.memory->window : lane.memory->arena;
}

// Lifetime: the rails must outlive it. Both calls REQUIRE that a lane of the link is up.
class LaneChoice {
 public:
  explicit LaneChoice(const Rails& rails) : rails_(rails) {}

  // The lane for small reads, unless it is down or full; then the one with the least to do.
  [[nodiscard]] Lane& for_small(const Link& link) const;
  // The lane for small reads counts only if no regular lane is up, and a spare if neither is.
  [[nodiscard]] Lane& for_large(const Link& link, const Operation& operation,
                                uint64_t now_ns) const;

 private:
  [[nodiscard]] uint32_t far_ends(const Lane& lane, const Operation& operation) const;

  const Rails& rails_;
};

}  // namespace obj::verbs
