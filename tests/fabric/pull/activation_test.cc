// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/activation_test.cc -- which bundles run under a given budget, and which next.
// Bundles are made by hand; nothing is pulled. After each plan the budget must agree with a
// recount.
#include "fabric/pull/activation.hh"

#include <gtest/gtest.h>

#include <ctime>
#include <deque>
#include <map>
#include <random>
#include <set>

#include "fabric/pull/wanted_objects.hh"
#include "tests/seed.hh"

namespace obj::activation_test {
namespace {

constexpr uint64_t kMs = 1'000'000;

class Queue {
 public:
  explicit Queue(uint64_t limit_bytes) { budget.set(limit_bytes, 1'000'000); }

  // A bundle of one object that nobody else wants.
  Bundle& add(PullClass pull_class, uint64_t bytes) {
    return add(pull_class, {{next_object_++, bytes}});
  }
  // A bundle of objects with given numbers and sizes.
  Bundle& add(PullClass pull_class, std::vector<std::pair<uint32_t, uint64_t>> objects) {
    Bundle& bundle = bundles.emplace_back();
    bundle.id = bundles.size();
    bundle.pull_class = pull_class;
    std::vector<ObjectId> ids;
    for (const auto& [n, bytes] : objects) ids.push_back(id_of(n));
    std::vector<WantedObject*> fresh;
    wanted.link(bundle, ids, fresh);
    for (const auto& [n, bytes] : objects) wanted.find(id_of(n))->extent_bytes = bytes;
    activation.enqueue(bundle, now_ns);
    return bundle;
  }
  void plan() {
    std::vector<Bundle*> changed;
    activation.plan(now_ns, changed);
    uint64_t held_bytes = 0;
    wanted.for_each([&](const WantedObject& object) { held_bytes += object.charged_bytes; });
    ASSERT_EQ(held_bytes, budget.held_bytes());
    for (const Bundle& bundle : bundles) {
      const uint64_t need = budget.need(bundle);
      const uint64_t beside_urgent = budget.need_beside_urgent(bundle);
      bundle.needs.reset();
      ASSERT_EQ(need, budget.need(bundle)) << "bundle " << bundle.id;
      ASSERT_EQ(beside_urgent, budget.need_beside_urgent(bundle)) << "bundle " << bundle.id;
    }
  }
  static bool runs(const Bundle& bundle) { return bundle.state == Bundle::State::kActive; }

  PullOptions options;
  PullBudget budget;
  Activation activation{options, budget};
  WantedObjects wanted{1};
  std::deque<Bundle> bundles;
  uint64_t now_ns = 1'000'000'000;

 private:
  static ObjectId id_of(uint32_t n) {
    ObjectId id;
    for (size_t i = 0; i < 4; i++) id.bytes[i] = static_cast<uint8_t>(n >> (8 * i));
    return id;
  }
  uint32_t next_object_ = 1'000'000;
};

TEST(Activation, starts_what_fits_in_the_order_of_the_queue) {
  Queue queue(100);
  const Bundle& first = queue.add(PullClass::kGet, 60);
  const Bundle& second = queue.add(PullClass::kGet, 40);
  const Bundle& third = queue.add(PullClass::kGet, 10);
  queue.plan();
  EXPECT_TRUE(Queue::runs(first) && Queue::runs(second));
  EXPECT_FALSE(Queue::runs(third));
}

TEST(Activation, one_that_does_not_fit_is_passed_by_those_that_do) {
  Queue queue(100);
  queue.add(PullClass::kGet, 60);
  const Bundle& large = queue.add(PullClass::kGet, 50);
  const Bundle& small = queue.add(PullClass::kGet, 40);
  queue.plan();
  EXPECT_FALSE(Queue::runs(large));
  EXPECT_TRUE(Queue::runs(small));
}

TEST(Activation, one_that_has_been_passed_for_long_is_passed_no_more) {
  Queue queue(100);
  Bundle& running = queue.add(PullClass::kGet, 60);
  const Bundle& large = queue.add(PullClass::kGet, 90);
  queue.plan();
  queue.now_ns += queue.options.ageing_ms * kMs;
  const Bundle& small = queue.add(PullClass::kGet, 10);
  const Bundle& prefetch = queue.add(PullClass::kPrefetch, 10);
  queue.plan();
  EXPECT_FALSE(Queue::runs(small));
  EXPECT_FALSE(Queue::runs(prefetch));
  queue.activation.suspend(running);
  queue.plan();
  EXPECT_TRUE(Queue::runs(large));
  EXPECT_TRUE(Queue::runs(small));
}

TEST(Activation, one_runs_even_if_it_does_not_fit) {
  Queue queue(100);
  const Bundle& large = queue.add(PullClass::kPrefetch, 500);
  const Bundle& other = queue.add(PullClass::kPrefetch, 10);
  queue.plan();
  EXPECT_TRUE(Queue::runs(large));
  EXPECT_FALSE(Queue::runs(other));
}

TEST(Activation, the_last_one_stays_when_memory_shrinks_below_its_need) {
  Queue queue(100);
  const Bundle& get = queue.add(PullClass::kGet, 30);
  const Bundle& wait = queue.add(PullClass::kWait, 30);
  const Bundle& prefetch = queue.add(PullClass::kPrefetch, 30);
  queue.plan();
  EXPECT_TRUE(Queue::runs(get) && Queue::runs(wait) && Queue::runs(prefetch));
  queue.budget.set(70, 1'000'000);
  queue.plan();
  EXPECT_TRUE(Queue::runs(get) && Queue::runs(wait));
  EXPECT_FALSE(Queue::runs(prefetch));
  queue.budget.set(0, 1'000'000);
  queue.plan();
  EXPECT_TRUE(Queue::runs(get));
  EXPECT_FALSE(Queue::runs(wait));
}

// Others put and release all the time, and each changes the limit.
TEST(Activation, a_queue_of_many_objects_costs_nothing_while_the_limit_changes) {
  constexpr uint32_t kCount = 100'000;
  Queue queue(kCount * 3 / 2);
  for (const uint32_t first : {0u, kCount}) {
    std::vector<std::pair<uint32_t, uint64_t>> objects;
    for (uint32_t n = first; n < first + kCount; n++) objects.emplace_back(n, 1);
    queue.add(PullClass::kPrefetch, objects);
  }
  std::vector<Bundle*> changed;
  queue.activation.plan(queue.now_ns, changed);
  ASSERT_EQ(queue.activation.queued_bundles(), 1u);
  const std::clock_t begin = std::clock();
  for (uint64_t turn = 0; turn < 1000; turn++) {
    queue.budget.set(kCount * 3 / 2 - turn, 1'000'000);
    queue.activation.plan(queue.now_ns, changed);
  }
  EXPECT_LT(std::clock() - begin, CLOCKS_PER_SEC / 2) << "took eight seconds once";
}

TEST(Activation, a_get_displaces_the_newest_prefetch_first_then_the_newest_wait) {
  Queue queue(100);
  const Bundle& old_wait = queue.add(PullClass::kWait, 25);
  const Bundle& new_wait = queue.add(PullClass::kWait, 25);
  const Bundle& old_prefetch = queue.add(PullClass::kPrefetch, 25);
  const Bundle& new_prefetch = queue.add(PullClass::kPrefetch, 25);
  queue.plan();
  const Bundle& get = queue.add(PullClass::kGet, 20);
  queue.plan();
  EXPECT_TRUE(Queue::runs(get) && Queue::runs(old_prefetch));
  EXPECT_FALSE(Queue::runs(new_prefetch));
  const Bundle& larger = queue.add(PullClass::kGet, 50);
  queue.plan();
  EXPECT_TRUE(Queue::runs(larger) && Queue::runs(old_wait));
  EXPECT_FALSE(Queue::runs(old_prefetch));
  EXPECT_FALSE(Queue::runs(new_wait));
}

// Each start costs work for each of its objects: gets in a loop must not make it start each time.
TEST(Activation, a_large_prefetch_that_gets_displace_rests_longer_each_time) {
  Queue queue(100);
  std::vector<std::pair<uint32_t, uint64_t>> objects;
  for (uint32_t n = 0; n < 500; n++) objects.emplace_back(n, 1);
  const Bundle& prefetch = queue.add(PullClass::kPrefetch, objects);
  uint32_t starts = 0;
  for (int ms = 0; ms < 1000; ms++) {
    const bool ran = Queue::runs(prefetch);
    queue.plan();
    if (!ran && Queue::runs(prefetch)) starts++;
    Bundle& get = queue.add(PullClass::kGet, 1);
    queue.plan();
    ASSERT_TRUE(Queue::runs(get));
    queue.activation.suspend(get);
    queue.now_ns += kMs;
  }
  EXPECT_GE(starts, 2u);
  EXPECT_LE(starts, 20u);
  // Left alone it goes on, without anybody's doing.
  queue.plan();
  while (!Queue::runs(prefetch)) {
    ASSERT_LT(queue.activation.next_deadline_ns(), queue.now_ns + 1000 * kMs);
    queue.now_ns = queue.activation.next_deadline_ns();
    queue.plan();
  }
}

TEST(Activation, nobody_is_displaced_in_vain) {
  Queue queue(100);
  const Bundle& running = queue.add(PullClass::kGet, 60);
  const Bundle& prefetch = queue.add(PullClass::kPrefetch, 30);
  queue.plan();
  const Bundle& large = queue.add(PullClass::kGet, 50);
  queue.plan();
  EXPECT_TRUE(Queue::runs(running) && Queue::runs(prefetch));
  EXPECT_FALSE(Queue::runs(large));
}

TEST(Activation, a_bundle_does_not_displace_its_own_class) {
  Queue queue(100);
  const Bundle& first = queue.add(PullClass::kPrefetch, 90);
  queue.plan();
  const Bundle& second = queue.add(PullClass::kPrefetch, 20);
  const Bundle& get = queue.add(PullClass::kGet, 5);
  queue.plan();
  EXPECT_TRUE(Queue::runs(first) && Queue::runs(get));
  EXPECT_FALSE(Queue::runs(second));
}

TEST(Activation, room_that_is_being_drained_for_a_bundle_is_not_given_to_another) {
  Queue queue(100);
  Bundle& prefetch = queue.add(PullClass::kPrefetch, 80);
  queue.plan();
  // Its reads are not over when it is displaced.
  WantedObject& reading = *prefetch.wants[0].object;
  reading.pull = 5;
  const Bundle& get = queue.add(PullClass::kGet, 70);
  queue.plan();
  EXPECT_FALSE(Queue::runs(prefetch) || Queue::runs(get));
  EXPECT_EQ(queue.budget.draining_bytes(), 80u);
  const Bundle& small = queue.add(PullClass::kPrefetch, 20);
  queue.plan();
  EXPECT_FALSE(Queue::runs(small));
  reading.pull = kNoPull;
  queue.budget.update(reading);
  queue.plan();
  EXPECT_TRUE(Queue::runs(get));
}

TEST(Activation, an_object_that_runs_already_costs_a_second_bundle_nothing) {
  Queue queue(500);
  const Bundle& first = queue.add(PullClass::kPrefetch, {{1, 500}});
  queue.plan();
  const Bundle& second = queue.add(PullClass::kGet, {{1, 500}});
  const Bundle& third = queue.add(PullClass::kGet, {{1, 500}});
  queue.plan();
  EXPECT_TRUE(Queue::runs(first) && Queue::runs(second) && Queue::runs(third));
  EXPECT_EQ(queue.budget.held_bytes(), 500u);
}

TEST(Activation, over_the_limit_the_most_urgent_runs_alone) {
  Queue queue(100);
  const Bundle& prefetch = queue.add(PullClass::kPrefetch, {{1, 500}});
  queue.plan();
  const Bundle& get = queue.add(PullClass::kGet, {{1, 500}, {2, 50}});
  const Bundle& other = queue.add(PullClass::kWait, {{1, 500}});
  for (int i = 0; i < 3; i++) {
    queue.budget.set(100 + static_cast<uint64_t>(i), 1'000'000);  // so that it is planned anew
    queue.plan();
    EXPECT_TRUE(Queue::runs(get));
    EXPECT_FALSE(Queue::runs(prefetch) || Queue::runs(other));
  }
}

// Whatever comes and goes: no more than the limit is active, or one bundle alone, and something
// runs while anything is queued.
TEST(Activation, keeps_to_the_limit_under_random_coming_and_going) {
  std::mt19937_64 random(test_seed());
  for (int walk = 0; walk < 200; walk++) {
    Queue queue(100);
    uint64_t limit = 100;
    for (int step = 0; step < 150; step++) {
      queue.now_ns += random() % (300 * kMs);
      const auto pull_class = kAllPullClasses[random() % kPullClasses];
      if (random() % 3 == 0 && !queue.bundles.empty()) {
        queue.activation.suspend(queue.bundles[random() % queue.bundles.size()]);
      } else if (random() % 4 == 0) {
        limit = random() % 150;
        queue.budget.set(limit, 1'000'000);
      } else {
        const auto object = static_cast<uint32_t>(random() % 30);
        const uint32_t other = (object * 7 + 1) % 30;
        queue.add(pull_class, {{object, 1 + object * 3}, {other, 1 + other * 3}});
      }
      ASSERT_NO_FATAL_FAILURE(queue.plan());
      size_t active = 0;
      for (const Bundle& bundle : queue.bundles) {
        active += Queue::runs(bundle) ? 1u : 0u;
      }
      ASSERT_EQ(active, queue.activation.active_bundles());
      ASSERT_TRUE(active > 0 || queue.activation.queued_bundles() == 0);
      ASSERT_TRUE(queue.budget.active_bytes() <= limit || active == 1);
    }
  }
}

TEST(Activation, a_prefetch_does_not_push_out_what_another_brought_and_nobody_has_read) {
  Queue queue(100);
  queue.budget.set_unread(55, UINT64_MAX);
  const Bundle& small = queue.add(PullClass::kPrefetch, 20);
  const Bundle& next = queue.add(PullClass::kPrefetch, 20);
  queue.plan();
  EXPECT_TRUE(queue.runs(small));
  EXPECT_FALSE(queue.runs(next));
  const Bundle& get = queue.add(PullClass::kGet, 80);
  queue.plan();
  EXPECT_TRUE(queue.runs(get)) << "somebody waits for it";
  queue.budget.set_unread(0, UINT64_MAX);
  queue.budget.set(120, 1'000'000);
  queue.plan();
  EXPECT_TRUE(queue.runs(next));
}

}  // namespace
}  // namespace obj::activation_test
