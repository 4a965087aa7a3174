// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/copy_read_test.cc -- the rules that pulls and byte ranges share: the order of
// sources, when bytes count, and what a failure means.
#include "fabric/pull/copy_read.hh"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <vector>

#include "fabric/pull/source_order.hh"

namespace obj::copy_read_test {
namespace {

constexpr uint64_t kBytes = 2 << 20;

ObjectShape sized(uint64_t bytes) { return {.data_bytes = bytes, .transfer_bytes = bytes}; }

Source in_memory(uint32_t node, uint64_t ready_bytes = kBytes) {
  return {.node = {node, 1}, .slot = 3, .generation = 7, .offset = 64, .ready_bytes = ready_bytes};
}

Source in_storage(uint32_t node) {
  return {.node = {node, 1}, .slot = kRecordSlot, .generation = 7, .ready_bytes = kBytes};
}

SlotSighting sighting(uint64_t offset) {
  return {.id = {}, .generation = 7, .offset = offset, .data_bytes = kBytes, .ready_bytes = kBytes};
}

// The holders that any turn chooses.
std::set<uint32_t> chosen(const std::vector<Source>& sources, const FailedPaths& paths) {
  std::set<uint32_t> nodes;
  for (uint64_t turn = 0; turn < sources.size(); turn++) {
    if (const Source* const best = best_source(sources, kBytes, turn, paths))
      nodes.insert(best->node.node);
  }
  return nodes;
}

TEST(CopyRead, a_check_verifies_only_the_copy_that_the_location_promised) {
  EXPECT_TRUE(check_copy(in_memory(1), sighting(64), {}, sized(kBytes)));
  std::vector<SlotSighting> others(6, sighting(64));
  others[0].generation++;
  others[1].id.bytes[0] = 1;
  others[2].offset++;
  others[3].data_bytes++;
  others[4].metadata_bytes++;
  others[5].ready_bytes--;
  for (const SlotSighting& seen : others)
    EXPECT_FALSE(check_copy(in_memory(1), seen, {}, sized(kBytes)));
}

TEST(CopyRead, only_a_record_can_be_damaged) {
  EXPECT_EQ(fault_of({ErrorCode::kInvalid}, true), ReadFault::kDamaged);
  EXPECT_EQ(fault_of({ErrorCode::kInvalid}, false), ReadFault::kMoved);
  EXPECT_EQ(fault_of({ErrorCode::kStale}, true), ReadFault::kMoved);
  EXPECT_EQ(fault_of({ErrorCode::kDisconnected}, true), ReadFault::kUnreachable);
  EXPECT_EQ(fault_of({ErrorCode::kCancelled}, false), ReadFault::kNoAnswer);
}

TEST(SourceOrder, memory_takes_turns_then_comes_one_record_and_then_the_avoided_holders) {
  const std::vector sources{in_storage(1), in_storage(2), in_memory(3), in_memory(4),
                            in_memory(5, 0)};
  FailedPaths paths(1);
  EXPECT_EQ(chosen(sources, paths), (std::set{3U, 4U}));
  paths.on_failed({3, 1}, 0);
  EXPECT_EQ(chosen(sources, paths), std::set{4U});
  paths.on_failed({4, 1}, 0);
  EXPECT_EQ(chosen(sources, paths), std::set{1U});
  paths.on_failed({1, 1}, 0);
  paths.on_failed({2, 1}, 0);
  EXPECT_EQ(chosen(sources, paths), std::set{3U});
  EXPECT_TRUE(chosen({in_memory(5, 0)}, paths).empty());
}

}  // namespace
}  // namespace obj::copy_read_test
