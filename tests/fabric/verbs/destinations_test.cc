// SPDX-License-Identifier: Apache-2.0
// Reads into memory outside the arena, on a fake device that checks each READ's registration.
#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <span>
#include <vector>

#include "tests/fabric/verbs/fake_node.hh"
#include "tests/seed.hh"

namespace obj::verbs::destinations_test {
namespace {

using fake_node::FakeNode;
using fake_node::kMs;
using fake_node::kOwner;
using fake_node::kReader;

constexpr uint32_t kObjectBytes = (2 << 20) + 5000;  // three stripes

class VerbsDestinations : public testing::Test {
 protected:
  VerbsDestinations() {
    wire.random.seed(test_seed());
    reader.reads->reader().set_bypass(
        [this](const ReadOrder& order) { bypassed.push_back(order); });
    reader.messages.know("owner:1", owner.messages);
    reader.transport().connect(kOwner, "owner:1");
    EXPECT_TRUE(has_all_lanes());
  }

  bool run_until(const std::function<bool()>& done, int turns = 200'000) {
    for (int i = 0; i < turns && !done(); i++) {
      now_ns += turn_ns;
      reader.turn(now_ns);
      owner.turn(now_ns);
    }
    return done();
  }
  void run(int turns) {
    run_until([] { return false; }, turns);
  }
  bool has_all_lanes() {
    return run_until([&] { return reader.reads->reader().paths().front().lanes_up == 3; });
  }
  void add_buffer() {
    bool is_added = false;
    reader.destinations().add(buffer, [&] { is_added = true; });
    EXPECT_TRUE(run_until([&] { return is_added; }));
  }
  // Bytes of the object, to the same offset in the buffer.
  ReadCookie post(uint32_t offset, uint32_t size_bytes) {
    reader.transport().post_read({.cookie = ++last_cookie,
                                  .copy = {kOwner, {}, object.slot, object.generation},
                                  .object_offset = offset,
                                  .size_bytes = size_bytes,
                                  .destination = &buffer[offset]});
    return last_cookie;
  }
  Result<ReadProof> result_of(ReadCookie cookie) {
    EXPECT_TRUE(run_until([&] { return reader.completions.reads.contains(cookie); }));
    return reader.completions.reads.at(cookie);
  }
  bool has_object() const {
    return std::memcmp(buffer.data(), owner.table.arena().data(), kObjectBytes) == 0;
  }
  const DestinationCounters& counters() const { return reader.destinations().counters(); }

  FakeWire wire{.works_max = 128};
  uint64_t now_ns = 0;
  uint64_t turn_ns = kMs / 10;
  std::vector<std::byte> buffer = std::vector<std::byte>(kObjectBytes);
  std::vector<ReadOrder> bypassed;
  FakeNode owner{wire, kOwner, {}, 1024, 3 << 20};
  FakeNode reader{wire, kReader};
  ObjectRef object = owner.table.add({}, 0, kObjectBytes);
  ReadCookie last_cookie = 0;
};

TEST_F(VerbsDestinations, get_every_byte_from_the_card_and_none_by_a_copy) {
  add_buffer();
  std::vector<std::vector<ReadWork>> doorbells;
  wire.doorbells = &doorbells;
  const ReadCookie small = post(0, 7);
  EXPECT_EQ(result_of(post(7, kObjectBytes - 7)), ReadProof::kSameGeneration);
  EXPECT_EQ(result_of(small), ReadProof::kSameGeneration);
  EXPECT_TRUE(has_object());
  uint64_t written_bytes = 0;
  for (const std::vector<ReadWork>& works : doorbells) {
    for (const ReadWork& work : works)
      written_bytes += work.region != nullptr ? work.size_bytes : 0;
  }
  EXPECT_EQ(written_bytes, kObjectBytes);
  EXPECT_EQ(counters().direct_bytes, kObjectBytes);
  EXPECT_EQ(counters().staged_bytes + counters().bypassed_bytes, 0U);
}

TEST_F(VerbsDestinations, for_staging_are_registered_by_their_first_read) {
  reader.destinations().add(buffer, {});
  run(100);
  EXPECT_TRUE(wire.regions.empty());
  reader.workers.is_stalled = true;
  const ReadCookie kept = post(0, 100);
  const ReadCookie cancelled = post(100, 100);
  reader.transport().hurry(cancelled);
  EXPECT_EQ(result_of(cancelled).error().code, ErrorCode::kCancelled);
  run(100);
  EXPECT_FALSE(reader.completions.reads.contains(kept));
  reader.workers.is_stalled = false;
  EXPECT_EQ(result_of(kept), ReadProof::kSameGeneration);
  EXPECT_EQ(buffer[99], arena_byte(99));
  EXPECT_EQ(counters().staged_bytes, 100U);
}

TEST_F(VerbsDestinations, that_are_unknown_or_refused_are_left_to_another_transport) {
  post(0, 10);
  wire.refuses_memory = true;
  add_buffer();
  post(10, 20);
  run(100);
  ASSERT_EQ(bypassed.size(), 2U);
  EXPECT_EQ(bypassed[1].destination, &buffer[10]);
  EXPECT_EQ(counters().bypassed_bytes, 30U);
  EXPECT_EQ(reader.completions.done(), 0U);
}

TEST_F(VerbsDestinations, are_removed_only_after_their_reads) {
  add_buffer();
  const ReadCookie cookie = post(0, kObjectBytes);
  bool is_removed = false;
  reader.destinations().remove(buffer, [&] { is_removed = true; });
  reader.workers.finish();
  EXPECT_FALSE(is_removed);
  EXPECT_TRUE(result_of(cookie).has_value());
  EXPECT_TRUE(run_until([&] { return is_removed; }));
  EXPECT_TRUE(wire.regions.empty());
}

TEST_F(VerbsDestinations, show_a_striped_read_as_stale_if_the_last_stripe_meets_reuse) {
  add_buffer();
  bool is_reused = false;
  wire.after_work = [&] {
    if (is_reused || !has_object()) return;
    owner.table.remove(object);
    is_reused = true;
  };
  const Result<ReadProof> result = result_of(post(0, kObjectBytes));
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::kStale);
}

TEST_F(VerbsDestinations, are_not_written_after_a_striped_read_has_failed_or_was_cancelled) {
  add_buffer();
  wire.delay_releases = 0.9;
  uint32_t failures = 0;
  for (int round = 0; round < 60; round++) {
    wire.fail_works = 0;
    turn_ns = kMs;
    ASSERT_TRUE(has_all_lanes());
    // Long turns let a cancel run out of time, so that it breaks the lanes.
    turn_ns = round % 4 == 3 ? 100 * kMs : kMs / 10;
    wire.fail_works = round % 2 == 0 ? 0.002 : 0;
    const ReadCookie cookie = post(0, kObjectBytes);
    run(round % 8 == 1 ? 0 : static_cast<int>(wire.random() % 40));
    if (round % 2 == 1) reader.transport().hurry(cookie);
    const bool is_good = result_of(cookie).has_value();
    EXPECT_TRUE(!is_good || has_object()) << round;
    failures += is_good ? 0 : 1;
    const std::vector<std::byte> zeros(kObjectBytes);
    std::memset(buffer.data(), 0, kObjectBytes);
    run(200);
    ASSERT_EQ(std::memcmp(buffer.data(), zeros.data(), kObjectBytes), 0) << round;
  }
  EXPECT_GT(failures, 30U);
  bool is_removed = false;
  reader.destinations().remove(buffer, [&] { is_removed = true; });
  EXPECT_TRUE(run_until([&] { return is_removed; }));
}

}  // namespace
}  // namespace obj::verbs::destinations_test
