// SPDX-License-Identifier: Apache-2.0
// Goal: a reader waits once for a holder that it cannot reach, and uses that holder again when it
// can. Method: whole nodes in one thread; two of them hold each object, and a link drops packets.
#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <memory>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_paths_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint32_t kReader = 3;
constexpr uint32_t kObjects = 40;
constexpr uint32_t kLinkTimeoutMs = 3'000;
constexpr uint64_t kPromptMs = 100;

enum class Call : uint8_t { kSmallGet, kChunkedGet, kRange };

class Paths : public ::testing::TestWithParam<Call> {
 protected:
  Paths() : cluster_(test_seed()) {
    cluster_.step_ns = kMs;
    cluster_.fabric.silent_steps_max = kLinkTimeoutMs;
    for (uint32_t number = 1; number <= kReader; number++) {
      WholeNodeOptions options{.arena_bytes = 1 << 20, .slots = 1024};
      options.pull.object_chunk_size = 1024;
      cluster_.start_node(number, options);
    }
    reader().objects.direct_rules.allow_clients(false);  // a guess stays with one holder
    reader().range_lanes = std::make_shared<session::RangeLane[]>(1);
    EXPECT_TRUE(cluster_.settle());
    for (uint32_t id = 1; id <= kObjects; id++) {
      EXPECT_TRUE(cluster_.node(1).put(whole_id(id), whole_content(id, bytes_)));
      await(cluster_.node(2), cluster_.node(2).ask(op::Get{whole_id(id), 5'000, 0}));
    }
    EXPECT_TRUE(cluster_.settle());
  }

  WholeNode& reader() { return cluster_.node(kReader); }
  const FakeClients::Answer& await(WholeNode& node, uint32_t tag) {
    OBJ_CHECK(cluster_.run_until([&] { return node.answer(tag) != nullptr; }));
    return *node.answer(tag);
  }
  // Whether the next object arrives with the right bytes.
  bool read_next(int32_t timeout_ms) {
    const uint32_t id = ++last_id_;
    const std::vector<std::byte> expected = whole_content(id, bytes_);
    if (GetParam() != Call::kRange) {
      const auto& answer = await(reader(), reader().ask(op::Get{whole_id(id), timeout_ms, 0}));
      return answer.completion.outcome == session::Outcome::kOk &&
             std::ranges::equal(reader().bytes(answer), expected);
    }
    session::RangeLane& lane = reader().range_lanes[0];
    lane.results[0] = {};
    lane.requests[0] = {{}, 0, bytes_, 0, {}, 0};
    std::memcpy(lane.requests[0].id, whole_id(id).bytes.data(), sizeof lane.requests[0].id);
    await(reader(), reader().ask(op::ReadRanges{0, 1, timeout_ms}));
    return lane.results[0].verdict == session::RangeVerdict::kOk &&
           std::memcmp(lane.data, expected.data(), bytes_) == 0;
  }
  // How many of so many reads fail or are slow. They are a second apart.
  uint32_t count_slow_reads(uint32_t count, int32_t timeout_ms) {
    uint32_t slow = 0;
    for (uint32_t i = 0; i < count; i++) {
      const uint64_t begin_ns = cluster_.now_ns();
      if (!read_next(timeout_ms) || cluster_.now_ns() - begin_ns > kPromptMs * kMs) slow++;
      cluster_.run_ms(1'000);
    }
    return slow;
  }
  void cut(uint32_t holder) { cluster_.fabric.dropping = {{kReader, holder}}; }
  uint64_t received(uint32_t from) {
    const auto& holders = reader().objects.received_bytes().by_holder(ReadVia::kVerbs);
    return holders.contains(from) ? holders.at(from) : 0;
  }
  // The holder that a range tries first, and one of those that gets use.
  uint32_t preferred_holder() {
    EXPECT_TRUE(read_next(5'000));
    return received(1) > 0 ? 1 : 2;
  }

  WholeCluster cluster_;
  const uint32_t bytes_ = GetParam() == Call::kChunkedGet ? 8192 : 512;
  uint32_t last_id_ = 0;
};

TEST_P(Paths, only_one_read_waits_for_an_unreachable_holder) {
  cut(preferred_holder());
  EXPECT_EQ(count_slow_reads(30, 20'000), 1U);
}

TEST_P(Paths, reads_with_a_short_timeout_learn_of_it_too) {
  cut(preferred_holder());
  EXPECT_LE(count_slow_reads(30, 500), kLinkTimeoutMs / 1'000);
}

TEST_P(Paths, a_holder_is_used_again_when_it_answers) {
  const uint32_t holder = preferred_holder();
  cut(holder);
  ASSERT_EQ(count_slow_reads(12, 20'000), 1U);
  cluster_.fabric.dropping.clear();
  cluster_.run_ms(FailedPaths::kLongestProbeNs / kMs);
  const uint64_t before = received(holder);
  EXPECT_EQ(count_slow_reads(20, 20'000), 0U);
  EXPECT_GT(received(holder), before);
}

TEST_P(Paths, an_avoided_holder_is_read_when_the_other_fails) {
  const uint32_t holder = preferred_holder();
  cut(holder);
  ASSERT_EQ(count_slow_reads(12, 20'000), 1U);
  cut(3 - holder);
  EXPECT_TRUE(read_next(20'000));
}

TEST_P(Paths, nothing_is_remembered_of_a_dead_node) {
  const uint32_t holder = preferred_holder();
  cut(holder);
  ASSERT_EQ(count_slow_reads(12, 20'000), 1U);
  ASSERT_FALSE(reader().objects.driver.peers().failed_paths().empty());
  cluster_.kill_node(holder);
  cluster_.run_ms(FailedPaths::kLongestProbeNs / kMs);
  EXPECT_EQ(count_slow_reads(2, 20'000), 0U);
  EXPECT_TRUE(reader().objects.driver.peers().failed_paths().empty());
}

TEST_P(Paths, a_read_that_finds_no_room_for_a_connection_waits_until_its_deadline) {
  cluster_.fabric.refusals_per_1000 = 1000;
  const bool is_range = GetParam() == Call::kRange;
  const uint64_t until_ns = cluster_.now_ns() + 40'000 * kMs;
  session::RangeLane& lane = reader().range_lanes[0];
  if (is_range) {
    // As libobj does, which passes the last verdict back.
    EXPECT_FALSE(read_next(100));
    for (; cluster_.now_ns() < until_ns; cluster_.run_ms(1'000)) {
      await(reader(), reader().ask(op::ReadRanges{0, 1, 100}));
      const auto failure = std::bit_cast<session::RangeFailure>(lane.results[0]);
      ASSERT_EQ(failure.verdict, session::RangeVerdict::kBusy);
      ASSERT_EQ(failure.flags & session::kRangeIsFinal, 0U);
    }
  } else {
    const uint32_t tag = reader().ask(op::Get{whole_id(kObjects), 40'000, 0});
    cluster_.run_ms(39'900);
    ASSERT_EQ(reader().answer(tag), nullptr);
    const auto& answer = await(reader(), tag);
    EXPECT_EQ(answer.completion.outcome, session::Outcome::kTimeout);
    EXPECT_TRUE(answer.detail.contains(to_string(ErrorCode::kLimit))) << answer.detail;
  }
  EXPECT_TRUE(reader().objects.driver.peers().failed_paths().empty());
  cluster_.fabric.refusals_per_1000 = 0;
  EXPECT_TRUE(read_next(1'000));
}

INSTANTIATE_TEST_SUITE_P(Calls, Paths,
                         ::testing::Values(Call::kSmallGet, Call::kChunkedGet, Call::kRange));

}  // namespace
}  // namespace obj::sim::whole_paths_test
