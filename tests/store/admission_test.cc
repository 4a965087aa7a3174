// SPDX-License-Identifier: Apache-2.0
// Goal: creates that lack memory are answered exactly once each, in order, by their deadline.
#include "store/room/admission.hh"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <set>

#include "tests/seed.hh"
#include "tests/store/test_store.hh"

namespace obj::admission_test {
namespace {

constexpr uint64_t kKiB = 1024;

// An arena of 4 KiB; creates of 1 KiB, all of one session, whose tag is also the id.
struct TestAdmission : CacheStore {
  TestAdmission() : CacheStore(16, 4 * kKiB) {}

  std::optional<CreateOutcome> submit(uint32_t tag, uint64_t bytes, uint64_t now_ns,
                                      uint64_t deadline_ns, SessionId session = 1) {
    const CreateTicket ticket{nullptr, uint64_t{session - 1} << 32 | tag};
    return admission.submit({numbered_id(tag), bytes, 0, session}, ticket, now_ns, deadline_ns);
  }
  // The tags answered, in order; negative if refused.
  std::vector<int> retry(uint64_t now_ns) {
    std::vector<CreateOutcome> outcomes;
    admission.retry(now_ns, outcomes);
    std::vector<int> tags;
    for (const CreateOutcome& outcome : outcomes) {
      const int tag = static_cast<int>(outcome.ticket.tag);
      tags.push_back(outcome.result ? tag : -tag);
      last_code = outcome.result ? ErrorCode::kSystem : outcome.result.error().code;
    }
    return tags;
  }
  // Fills the arena with four unsealed objects, tags 1 to 4.
  void fill() {
    for (uint32_t tag = 1; tag <= 4; tag++) {
      ASSERT_TRUE(submit(tag, kKiB, 0, kForeverNs)->result.has_value());
    }
  }
  void abort(uint64_t number) {
    const ObjectRef ref = store.describe(numbered_id(number))->placement.ref;
    ASSERT_TRUE(store.abort(ref, 1).has_value());
  }

  Admission admission{store};
  ErrorCode last_code = ErrorCode::kSystem;
};

using Tags = std::vector<int>;

TEST(Admission, answers_at_once_when_there_is_room) {
  TestAdmission test;
  const auto outcome = test.submit(1, kKiB, 0, kForeverNs);
  ASSERT_TRUE(outcome.has_value());
  EXPECT_EQ(outcome->ticket, (CreateTicket{nullptr, 1}));
  EXPECT_TRUE(outcome->result.has_value());
  EXPECT_EQ(test.admission.waiting(), 0u);
  EXPECT_EQ(test.admission.next_deadline_ns(), kForeverNs);
}

// Each search reads the pins of all clients.
TEST(Admission, creates_without_time_search_a_full_arena_once_a_turn) {
  TestAdmission test;
  for (uint64_t number = 1; number <= 4; number++) test.readers.pin(1, test.put(number, kKiB));
  const auto scans_of = [&](uint32_t first_tag, uint64_t now_ns) {
    const int before = test.readers.scans;
    for (uint32_t tag = first_tag; tag < first_tag + 64; tag++) {
      EXPECT_FALSE(test.submit(tag, kKiB, now_ns, 0)->result.has_value());
    }
    return test.readers.scans - before;
  };
  EXPECT_FALSE(test.submit(99, kKiB, 5, 0)->result.has_value());  // it learns that all are viewed
  const int scans = scans_of(100, 10);
  EXPECT_GT(scans, 0);
  EXPECT_LE(scans, 4);
  EXPECT_GT(scans_of(200, 20), 0) << "they may have let go meanwhile";
  // What comes back in the same turn is found.
  test.store.remove(numbered_id(1));
  test.readers.pins.clear();
  test.store.reaper().reap();
  EXPECT_TRUE(test.submit(300, kKiB, 20, 0)->result.has_value());
}

TEST(Admission, waits_in_order_of_arrival) {
  TestAdmission test;
  test.fill();
  EXPECT_FALSE(test.submit(5, kKiB, 0, kForeverNs).has_value());
  EXPECT_FALSE(test.submit(6, kKiB, 0, kForeverNs).has_value());
  EXPECT_EQ(test.admission.waiting(), 2u);
  EXPECT_EQ(test.retry(0), Tags{});
  test.abort(1);
  EXPECT_EQ(test.retry(0), (Tags{5}));
  test.abort(2);
  EXPECT_EQ(test.retry(0), (Tags{6}));
  EXPECT_EQ(test.admission.waiting(), 0u);
}

TEST(Admission, lets_a_small_one_wait_behind_a_large_one) {
  TestAdmission test;
  test.fill();
  EXPECT_FALSE(test.submit(5, 3 * kKiB, 0, kForeverNs).has_value());
  test.abort(1);
  EXPECT_FALSE(test.submit(6, 64, 0, kForeverNs).has_value());
  EXPECT_EQ(test.retry(0), Tags{});
  test.abort(2);
  test.abort(3);
  EXPECT_EQ(test.retry(0), (Tags{5}));  // 6 fits no more
  test.abort(4);
  EXPECT_EQ(test.retry(0), (Tags{6}));
}

constexpr uint64_t kMs = 1'000'000;

TEST(Admission, lets_others_pass_one_that_waits_for_what_is_held) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, 3 * kKiB, 0, kForeverNs).has_value());
  test.abort(1);
  ASSERT_FALSE(test.submit(6, 64, 0, kForeverNs).has_value());
  EXPECT_EQ(test.retry(50 * kMs), Tags{});
  EXPECT_EQ(test.retry(150 * kMs), (Tags{6}));
  EXPECT_TRUE(test.submit(7, 64, 200 * kMs, 0).has_value()) << "nor need they wait";
  EXPECT_EQ(test.admission.waiting(), 1u);
}

TEST(Admission, finds_the_one_that_fits_behind_many_that_do_not) {
  TestAdmission test;
  test.fill();
  constexpr uint32_t kLarge = 100;
  for (uint32_t tag = 5; tag < 5 + kLarge; tag++) {
    ASSERT_FALSE(test.submit(tag, 3 * kKiB, 0, kForeverNs).has_value());
  }
  test.abort(1);
  ASSERT_FALSE(test.submit(1000, 64, 50 * kMs, kForeverNs).has_value());
  EXPECT_EQ(test.retry(150 * kMs), (Tags{1000}));
}

// Each is gone before the next comes, and yet there is always one.
TEST(Admission, does_not_let_those_who_pass_starve_the_first) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, 4 * kKiB, 0, kForeverNs).has_value());
  for (uint32_t tag = 1; tag <= 3; tag++) test.abort(tag);
  uint32_t held = 4;
  uint64_t now_ns = 100 * kMs;
  for (; test.retry(now_ns) != Tags{5}; now_ns += 10 * kMs) {
    ASSERT_LT(now_ns, 1100 * kMs) << "it waits for ever";
    const uint32_t next = held == 4 ? 6 : 4;
    const bool has_passed = test.submit(next, kKiB, now_ns, 0)->result.has_value();
    test.abort(held);
    if (has_passed) held = next;
  }
  EXPECT_GT(now_ns, 1000 * kMs);
}

// The next one is there before the last one goes, as in a training step.
TEST(Admission, waits_longer_for_the_first_where_others_hold_for_longer) {
  constexpr uint64_t kHeldNs = 500 * kMs;
  constexpr uint64_t kStepNs = 10 * kMs;
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, 4 * kKiB, 0, kForeverNs).has_value());
  for (uint32_t tag = 1; tag <= 3; tag++) test.abort(tag);
  std::map<uint64_t, uint32_t> held{{kHeldNs, 4}};  // by when they go
  uint32_t next = 6;
  for (uint64_t now_ns = 100 * kMs; test.retry(now_ns) != Tags{5}; now_ns += kStepNs) {
    ASSERT_LT(now_ns, 10'000 * kMs) << "it waits for ever";
    if (held.empty() || held.rbegin()->first > now_ns + kStepNs) continue;
    if (test.submit(next, kKiB, now_ns, 0)->result) held.emplace(now_ns + kHeldNs, next++);
    for (; !held.empty() && held.begin()->first <= now_ns + kStepNs; held.erase(held.begin())) {
      test.abort(held.begin()->second);
    }
  }
}

TEST(Admission, answers_at_once_what_no_memory_will_mend) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, kForeverNs).has_value());
  EXPECT_EQ(test.submit(1, kKiB, 0, kForeverNs, 2)->result.error().code, ErrorCode::kExists);
  EXPECT_EQ(test.submit(6, 5 * kKiB, 0, kForeverNs)->result.error().code, ErrorCode::kTooLarge);
  EXPECT_EQ(test.admission.waiting(), 1u);
}

TEST(Admission, answers_the_second_of_two_that_waited_for_one_id) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, kForeverNs, 1).has_value());
  ASSERT_FALSE(test.submit(5, kKiB, 0, kForeverNs, 2).has_value());
  test.abort(1);
  EXPECT_EQ(test.retry(0), (Tags{5, -5}));
  EXPECT_EQ(test.last_code, ErrorCode::kExists);
}

TEST(Admission, does_not_wait_without_time) {
  TestAdmission test;
  test.fill();
  for (const uint64_t deadline_ns : {0u, 99u, 100u}) {
    const auto outcome = test.submit(5, kKiB, 100, deadline_ns);
    ASSERT_TRUE(outcome.has_value());
    EXPECT_EQ(outcome->result.error().code, ErrorCode::kOutOfMemory);
  }
  EXPECT_FALSE(test.submit(5, kKiB, 100, 101).has_value());
  // Nor does it pass those that wait, though it would fit.
  test.abort(1);
  EXPECT_EQ(test.submit(6, 64, 100, 100)->result.error().code, ErrorCode::kOutOfMemory);
}

TEST(Admission, fails_those_past_their_deadline) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, 300).has_value());
  ASSERT_FALSE(test.submit(6, kKiB, 0, 100).has_value());
  ASSERT_FALSE(test.submit(7, kKiB, 0, 200).has_value());
  EXPECT_EQ(test.admission.next_deadline_ns(), 100u);
  EXPECT_EQ(test.retry(99), Tags{});
  EXPECT_EQ(test.retry(100), (Tags{-6}));
  EXPECT_EQ(test.last_code, ErrorCode::kOutOfMemory);
  EXPECT_EQ(test.admission.next_deadline_ns(), 200u);
  EXPECT_EQ(test.retry(1000), (Tags{-7, -5}));
  EXPECT_EQ(test.retry(1000), Tags{});
  EXPECT_EQ(test.admission.next_deadline_ns(), kForeverNs);
}

TEST(Admission, says_nothing_more_about_a_cancelled_one) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, 100).has_value());
  ASSERT_FALSE(test.submit(6, kKiB, 0, 200).has_value());
  EXPECT_TRUE(test.admission.cancel({nullptr, 5}));
  EXPECT_FALSE(test.admission.cancel({nullptr, 5}));
  struct : AdmissionListener {
    void on_admission(const CreateOutcome&, uint64_t) override {}
  } other;
  EXPECT_FALSE(test.admission.cancel({&other, 6}));
  EXPECT_EQ(test.admission.next_deadline_ns(), 200u);
  EXPECT_EQ(test.retry(150), Tags{});
  test.abort(1);
  EXPECT_EQ(test.retry(150), (Tags{6}));
}

TEST(Admission, forgets_all_of_a_session) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, 100, 1).has_value());
  ASSERT_FALSE(test.submit(6, kKiB, 0, 200, 2).has_value());
  ASSERT_FALSE(test.submit(7, kKiB, 0, 300, 1).has_value());
  test.admission.cancel_session(1);
  test.admission.cancel_session(9);
  EXPECT_EQ(test.admission.waiting(), 1u);
  EXPECT_EQ(test.admission.next_deadline_ns(), 200u);
  EXPECT_EQ(test.retry(1000), (Tags{-6}));
}

TEST(Admission, evicts_for_those_that_wait_once_readers_let_go) {
  TestAdmission test;
  for (uint64_t number = 101; number <= 104; number++) test.readers.pin(9, test.put(number, kKiB));
  EXPECT_FALSE(test.submit(5, kKiB, 0, kForeverNs).has_value());
  test.readers.release_all(9);
  EXPECT_EQ(test.retry(0), (Tags{5}));
}

// A store of more small objects than one call evicts, and an admission.
struct CrowdedAdmission : CacheStore {
  static constexpr uint32_t kCount = 4 * Admission::kEvictionsMax;
  CrowdedAdmission() : CacheStore(2 * kCount, kCount * kKiB) {
    for (uint64_t number = 0; number < kCount; number++) put(number, kKiB);
  }
  std::optional<CreateOutcome> submit(uint32_t tag, uint64_t kib, uint64_t deadline_ns) {
    return admission.submit({numbered_id(kCount + tag), kib * kKiB, 0, 1}, {nullptr, tag}, 0,
                            deadline_ns);
  }
  // One turn; the tags answered, negative if refused.
  Tags turn(uint64_t now_ns) {
    std::vector<CreateOutcome> outcomes;
    const uint64_t before = store.counters().evicted.objects;
    admission.retry(now_ns, outcomes);
    EXPECT_LE(store.counters().evicted.objects - before, 2 * Admission::kEvictionsMax);
    Tags tags;
    for (const CreateOutcome& outcome : outcomes) {
      const int tag = static_cast<int>(outcome.ticket.tag);
      tags.push_back(outcome.result ? tag : -tag);
    }
    return tags;
  }

  Admission admission{store};
};

TEST(Admission, makes_room_for_a_huge_create_in_several_turns) {
  CrowdedAdmission test;
  EXPECT_FALSE(test.submit(1, CrowdedAdmission::kCount, kForeverNs).has_value());
  EXPECT_LE(test.store.counters().evicted.objects, Admission::kEvictionsMax);
  EXPECT_FALSE(test.submit(2, 1, kForeverNs).has_value());  // behind it
  int turns = 0;
  for (Tags tags; tags.empty(); turns++) {
    ASSERT_TRUE(test.admission.needs_turn());
    tags = test.turn(0);
    if (!tags.empty()) {
      EXPECT_EQ(tags, (Tags{1}));
    }
  }
  EXPECT_EQ(turns, 7);  // three more of the search for the range, and four of evictions
  EXPECT_FALSE(test.admission.needs_turn());  // the second waits for memory, not for us
  EXPECT_EQ(test.admission.waiting(), 1u);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Admission, a_create_without_time_has_as_many_turns_as_it_needs) {
  CrowdedAdmission test;
  EXPECT_FALSE(test.submit(1, CrowdedAdmission::kCount, 0).has_value());
  EXPECT_FALSE(test.submit(2, 1, 10).has_value());
  EXPECT_FALSE(test.submit(3, 1, 0).has_value());  // it waits while room is being made
  EXPECT_EQ(test.turn(1), Tags{});
  EXPECT_EQ(test.turn(20), (Tags{-2}));
  Tags tags;
  for (int turns = 0; tags.empty() && turns < 10; turns++) tags = test.turn(20);
  EXPECT_EQ(tags, (Tags{1, -3}));
}

TEST(Admission, a_create_whose_room_was_taken_meanwhile_fails_at_its_deadline) {
  CrowdedAdmission test;
  EXPECT_FALSE(test.submit(1, CrowdedAdmission::kCount, 10).has_value());
  const uint64_t last = CrowdedAdmission::kCount - 1;
  test.readers.pin(1, test.store.describe(numbered_id(last))->placement.ref);
  Tags tags;
  for (int turns = 0; tags.empty() && turns < 10; turns++) tags = test.turn(20);
  EXPECT_EQ(tags, (Tags{-1}));
  EXPECT_FALSE(test.admission.needs_turn());
  EXPECT_TRUE(test.has(last));
}

TEST(Admission, a_cancelled_huge_create_asks_for_no_more_turns) {
  CrowdedAdmission test;
  EXPECT_FALSE(test.submit(1, CrowdedAdmission::kCount, kForeverNs).has_value());
  while (test.store.counters().evicted.objects == 0) ASSERT_EQ(test.turn(0), Tags{});
  EXPECT_TRUE(test.admission.cancel({nullptr, 1}));
  EXPECT_FALSE(test.admission.needs_turn());
  const uint64_t evicted = test.store.counters().evicted.objects;
  EXPECT_TRUE(test.submit(2, 1, 0)->result.has_value());
  EXPECT_EQ(test.store.counters().evicted.objects, evicted);
}

// Memory that others hold for long must not stop those who need none of it.
TEST(Admission, lets_creates_pass_a_restore_for_which_no_room_can_be_made) {
  TestAdmission test;
  test.fill();
  test.abort(1);
  EXPECT_FALSE(test.submit(5, 2 * kKiB, 0, kForeverNs, kSpillSession));
  EXPECT_FALSE(test.submit(6, kKiB / 2, 0, kForeverNs));
  EXPECT_EQ(test.retry(1), Tags{6});
  EXPECT_TRUE(test.submit(7, kKiB / 2, 2, kForeverNs).has_value()) << "it waits for nobody";
  test.abort(2);
  test.abort(3);
  EXPECT_FALSE(test.submit(8, kKiB, 3, kForeverNs));
  EXPECT_EQ(test.retry(4), Tags{5}) << "it is the first again";
}

class NothingTaken : public TakenIds {
 public:
  bool is_taken(const ObjectId&) const override { return false; }
};

TEST(Admission, lets_no_create_pass_a_restore_that_waits_for_objects_to_be_spilled) {
  TestAdmission test;
  const NothingTaken none;
  test.store.keep_only_copies(none);
  for (uint64_t number = 1; number <= 3; number++) test.put(number, kKiB);
  EXPECT_FALSE(test.submit(5, 2 * kKiB, 0, kForeverNs, kSpillSession));
  EXPECT_FALSE(test.submit(6, kKiB, 0, kForeverNs));
  EXPECT_EQ(test.retry(1), Tags{});
  ASSERT_NE(test.admission.front(), nullptr);
  EXPECT_EQ(test.admission.front()->id, numbered_id(5)) << "for it room is made";
}

TEST(AdmissionDeathTest, refuses_a_ticket_that_waits_already) {
  TestAdmission test;
  test.fill();
  ASSERT_FALSE(test.submit(5, kKiB, 0, kForeverNs).has_value());
  EXPECT_DEATH(test.submit(5, kKiB, 0, kForeverNs), "CHECK failed");
}

TEST(Admission, answers_each_ticket_exactly_once_in_random_walks) {
  std::mt19937_64 random(test_seed());
  for (int walk = 0; walk < 50; walk++) {
    TestAdmission test;
    std::map<uint32_t, uint64_t> waiting;  // tag -> deadline
    std::vector<uint64_t> unsealed;
    uint32_t next_tag = 1;
    for (uint64_t now_ns = 1; now_ns < 500; now_ns++) {
      const uint64_t action = random() % 8;
      if (action < 3) {
        const uint32_t tag = next_tag++;
        const uint64_t deadline_ns = random() % 3 == 0 ? kForeverNs : now_ns + random() % 40;
        const auto outcome = test.submit(tag, 64 * (random() % 40), now_ns, deadline_ns);
        if (!outcome) waiting[tag] = deadline_ns;
        if (outcome && outcome->result) unsealed.push_back(tag);
      } else if (action < 5 && !unsealed.empty()) {
        std::swap(unsealed[random() % unsealed.size()], unsealed.back());
        test.abort(unsealed.back());
        unsealed.pop_back();
      } else if (action == 5 && !waiting.empty()) {
        const uint32_t tag = waiting.begin()->first;
        ASSERT_TRUE(test.admission.cancel({nullptr, tag}));
        waiting.erase(tag);
      } else {
        for (const int answer : test.retry(now_ns)) {
          const auto tag = static_cast<uint32_t>(std::abs(answer));
          ASSERT_TRUE(waiting.contains(tag));
          ASSERT_TRUE(answer > 0 || waiting[tag] <= now_ns);
          if (answer > 0) unsealed.push_back(tag);
          waiting.erase(tag);
        }
        for (const auto& [tag, deadline_ns] : waiting) ASSERT_GT(deadline_ns, now_ns);
      }
      ASSERT_EQ(test.admission.waiting(), waiting.size());
    }
  }
}

}  // namespace
}  // namespace obj::admission_test
