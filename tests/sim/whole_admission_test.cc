// SPDX-License-Identifier: Apache-2.0
// Goal: if each call fits into the arena by itself, and clients release what they got, every call
// finishes. Method: whole nodes in one thread, with clients that act as libobj does.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_admission_test {
namespace {

using session::Outcome;
using Ids = std::vector<uint32_t>;

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kPage = 4 * kKiB;
constexpr uint64_t kRoom = 40 * kPage;  // the arena without the reserve
constexpr uint64_t kReserve = 4 * kPage;
constexpr uint64_t kMs = 1'000'000;

// One multi-get, in either form of the session protocol.
class MultiGet {
 public:
  MultiGet(WholeNode& node, Ids ids, uint32_t first_cell, int32_t timeout_ms, bool is_long)
      : node_(node),
        ids_(std::move(ids)),
        first_cell_(first_cell),
        call_(is_long ? first_cell : 0) {
    if (!is_long) {
      ask(timeout_ms);
      return;
    }
    for (const uint32_t id : ids_) node_.ask(op::CallAdd{call_, whole_id(id), UINT32_MAX});
    wait_tag_ = node_.ask(op::CallWait{call_, timeout_ms});
  }

  bool has_ended() {
    if (tags_.empty() && node_.answer(wait_tag_) != nullptr) {
      ask(0);
      node_.ask(op::CallEnd{call_});
    }
    return !tags_.empty() && std::ranges::all_of(tags_, [this](uint32_t tag) {
      return node_.answer(tag) != nullptr;
    });
  }
  // REQUIRES: has_ended().
  const FakeClients::Answer& answer(size_t index) const { return *node_.answer(tags_[index]); }
  Outcome outcome(size_t index) const { return answer(index).completion.outcome; }
  void expect_contents(const std::map<uint32_t, uint64_t>& sizes) const {
    for (size_t i = 0; i < ids_.size(); i++) {
      ASSERT_EQ(outcome(i), Outcome::kOk) << ids_[i] << ": " << answer(i).detail;
      EXPECT_TRUE(
          std::ranges::equal(node_.bytes(answer(i)), whole_content(ids_[i], sizes.at(ids_[i]))))
          << ids_[i];
    }
  }
  void release() {
    for (uint32_t i = 0; i < ids_.size(); i++) node_.release(first_cell_ + i);
  }

 private:
  void ask(int32_t timeout_ms) {
    for (uint32_t i = 0; i < ids_.size(); i++) {
      const bool more = call_ == 0 && i + 1 < ids_.size();
      tags_.push_back(
          node_.ask(op::Get{whole_id(ids_[i]), timeout_ms, first_cell_ + i, more, call_, i}));
    }
  }

  WholeNode& node_;
  Ids ids_;
  uint32_t first_cell_;
  uint32_t call_;
  uint32_t wait_tag_ = 0;
  std::vector<uint32_t> tags_;
};

// Nodes, and the puts and gets of their clients.
class Site {
 public:
  explicit Site(uint64_t seed = 1) : cluster(seed) {}

  void start(uint32_t nodes, WholeNodeOptions options = {}) {
    options.arena_bytes = kRoom + kReserve;
    options.reserve_bytes = kReserve;
    for (uint32_t number = 1; number <= nodes; number++) {
      options.disk = &disks[number];
      cluster.start_node(number, options);
    }
    cluster.after_step = [this] { seal_created(); };
    ASSERT_TRUE(cluster.settle());
  }
  WholeNode& node(uint32_t number = 1) { return cluster.node(number); }

  void begin_put(uint32_t at, uint32_t id, uint64_t bytes) {
    sizes[id] = bytes;
    puts_.push_back({at, id, node(at).ask(op::Create{whole_id(id), bytes, 0, -1})});
  }
  void put(uint32_t at, uint32_t id, uint64_t bytes) {
    begin_put(at, id, bytes);
    ASSERT_TRUE(cluster.run_until([this] { return puts_.empty(); }, 2'000)) << id;
  }
  // Puts a whole arena of other objects, and deletes them.
  void push_all_out(uint32_t at = 1) {
    for (uint32_t id = 9'000; id < 9'010; id++) put(at, id, kRoom / 10);
    put(at, 9'010, kRoom);
    for (uint32_t id = 9'000; id <= 9'010; id++) ask(at, op::Delete{whole_id(id)});
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    const uint32_t tag = node(at).ask(operation);
    const bool has_answer = cluster.run_until([&] { return node(at).answer(tag) != nullptr; });
    return has_answer ? node(at).answer(tag)->completion.outcome : Outcome::kNoRoom;
  }

  MultiGet get(const Ids& ids, int32_t timeout_ms = -1, uint32_t at = 1, bool is_long = false) {
    const uint32_t first_cell = next_cell_;
    next_cell_ += static_cast<uint32_t>(ids.size());
    return {node(at), ids, first_cell, timeout_ms, is_long};
  }
  bool ends(MultiGet& call, uint64_t limit_ms) {
    return cluster.run_until([&] { return call.has_ended(); }, limit_ms);
  }
  // Each is checked and released as soon as it has ended.
  void expect_all_to_finish(std::list<MultiGet> calls, uint64_t limit_ms) {
    const auto take = [this](MultiGet& call) {
      if (!call.has_ended()) return false;
      call.expect_contents(sizes);
      call.release();
      return true;
    };
    const auto have_ended = [&] {
      calls.remove_if(take);
      return calls.empty();
    };
    EXPECT_TRUE(cluster.run_until(have_ended, limit_ms)) << calls.size() << " calls are left";
  }

  std::map<uint32_t, FakeTierDisk> disks;
  WholeCluster cluster;
  std::map<uint32_t, uint64_t> sizes;

 private:
  struct Put {
    uint32_t at;
    uint32_t id;
    uint32_t tag;
  };

  void seal_created() {
    std::erase_if(puts_, [this](const Put& put) {
      const FakeClients::Answer* const answer = node(put.at).answer(put.tag);
      if (answer == nullptr) return false;
      const session::Completion& created = answer->completion;
      EXPECT_EQ(created.outcome, Outcome::kOk) << put.id << ": " << answer->detail;
      node(put.at).fill(created.offset, whole_content(put.id, sizes[put.id]));
      node(put.at).ask(op::Seal{{created.slot, created.generation}});
      return true;
    });
  }

  std::vector<Put> puts_;
  uint32_t next_cell_ = 1;
};

// ---- the property -------------------------------------------------------------------------------

struct ShuffleOptions {
  uint32_t nodes;
  bool has_mixed_sizes;
  bool has_producer_node;  // one more node makes the remote objects, and gets nothing
};

// Reducers on each node get random sets of objects, which are in any node's memory or storage, or
// are put later. Each set fits into the arena, and most of them need more than half of it.
class RandomShuffle {
 public:
  RandomShuffle(uint64_t seed, const ShuffleOptions& options)
      : options_(options), random_(seed), site_(seed) {}

  void run() {
    site_.start(options_.nodes + (options_.has_producer_node ? 1 : 0));
    put_objects();
    for (uint32_t i = 0; i < options_.nodes * kReducers; i++) {
      reducers_.push_back({.at = 1 + i % options_.nodes});
    }
    const auto step = [this] {
      if (!future_.empty() && below(20) == 0) put_future_object();
      reducers_.remove_if([this](Reducer& reducer) { return !go_on(reducer); });
      return reducers_.empty();
    };
    ASSERT_TRUE(site_.cluster.run_until(step, 5'000)) << reducers_.size() << " reducers wait";
    for (uint32_t at = 1; at <= options_.nodes; at++) expect_at_rest(site_.node(at));
  }

  bool has_paused = false;

 private:
  static constexpr uint32_t kReducers = 5;  // on each node
  static constexpr uint32_t kCalls = 4;     // of each reducer

  struct Reducer {
    uint32_t at;
    uint32_t calls_left = kCalls;
    std::optional<MultiGet> call{};
    uint64_t releases_at_ns = 0;
  };

  uint32_t below(uint64_t bound) { return static_cast<uint32_t>(random_() % bound); }

  uint64_t random_size() {
    if (!options_.has_mixed_sizes) return 2 * kPage;
    const uint32_t kind = below(10);
    return 1 + below(kind < 3 ? kKiB : kind < 8 ? kRoom / 10 : kRoom * 6 / 10);
  }
  uint32_t random_node() {
    return 1 + below(options_.nodes + (options_.has_producer_node ? 1 : 0));
  }

  void put_objects() {
    for (uint64_t bytes = 0; bytes < 3 * kRoom * options_.nodes;) {
      const auto id = static_cast<uint32_t>(site_.sizes.size() + 1);
      bytes += site_.sizes[id] = random_size();
      if (below(8) == 0) {
        future_.push_back(id);
      } else {
        site_.put(random_node(), id, site_.sizes[id]);
      }
    }
  }
  void put_future_object() {
    site_.begin_put(random_node(), future_.back(), site_.sizes[future_.back()]);
    future_.pop_back();
  }

  Ids random_ids() {
    const uint64_t limit = kRoom * (30 + below(71)) / 100;
    Ids ids;
    uint64_t bytes = 0;
    for (int tries = 0; tries < 40 || ids.empty(); tries++) {
      const uint32_t id = 1 + below(site_.sizes.size());
      const bool is_duplicate = std::ranges::find(ids, id) != ids.end();
      const uint64_t pages = is_duplicate ? 0 : (site_.sizes[id] + kPage - 1) / kPage;
      if (bytes + pages * kPage > limit) continue;
      bytes += pages * kPage;
      ids.push_back(id);
    }
    return ids;
  }

  // False: it has made all its calls.
  bool go_on(Reducer& reducer) {
    const uint64_t now_ns = site_.cluster.now_ns();
    if (!reducer.call) {
      if (reducer.calls_left-- == 0) return false;
      const bool is_long = below(3) == 0;
      reducer.call.emplace(site_.get(random_ids(), -1, reducer.at, is_long));
      reducer.releases_at_ns = 0;
    } else if (reducer.releases_at_ns == 0) {
      if (reducer.call->has_ended()) reducer.releases_at_ns = now_ns + below(3 * kMs);
    } else if (now_ns >= reducer.releases_at_ns) {
      reducer.call->expect_contents(site_.sizes);
      reducer.call->release();
      reducer.call.reset();
    }
    return true;
  }

  void expect_at_rest(WholeNode& node) {
    has_paused = has_paused || node.service.gets().admission().pauses() > 0;
    EXPECT_EQ(node.service.gets().calls().requests(), 0u);
    EXPECT_EQ(node.store.held(), Holding{});
    EXPECT_EQ(node.store.ledger(), node.store.inventory().recount());
    node.store.check_invariants();
  }

  const ShuffleOptions options_;
  std::mt19937_64 random_;
  Site site_;
  Ids future_;
  std::list<Reducer> reducers_;
};

void run_shuffles(uint64_t count, const ShuffleOptions& options) {
  const uint64_t first_seed = test_seed();
  int paused_runs = 0;
  for (uint64_t i = 0; i < count && !testing::Test::HasFailure(); i++) {
    SCOPED_TRACE("run " + std::to_string(i));
    RandomShuffle shuffle(first_seed + i, options);
    shuffle.run();
    paused_runs += shuffle.has_paused ? 1 : 0;
  }
  // Pausing calls also resolves a deadlock, but slowly. With storage that works and views that are
  // soon released, the budget alone must prevent them, but for the rare one that gaps cause.
  EXPECT_LE(paused_runs, options.has_mixed_sizes ? 1 : 0) << "admitted calls blocked each other";
}

TEST(Shuffle, every_call_finishes_on_one_node) {
  run_shuffles(6, {.nodes = 1, .has_mixed_sizes = false, .has_producer_node = true});
}

TEST(Shuffle, every_call_finishes_with_mixed_sizes) {
  run_shuffles(10, {.nodes = 1, .has_mixed_sizes = true, .has_producer_node = true});
}

TEST(Shuffle, every_call_finishes_when_all_nodes_read_from_each_other) {
  run_shuffles(6, {.nodes = 3, .has_mixed_sizes = true, .has_producer_node = false});
}

// ---- single cases -------------------------------------------------------------------------------

class Calls : public testing::Test, protected Site {};

TEST_F(Calls, reducers_that_wait_for_future_objects_take_turns) {
  start(2);
  for (const uint32_t id : {1u, 2u}) put(1, id, 15 * kPage);
  std::list<MultiGet> calls{get({1, 11}), get({2, 12})};
  cluster.run_ms(50);
  EXPECT_TRUE(node().clients.pins.empty());
  for (const uint32_t id : {11u, 12u}) put(2, id, 15 * kPage);
  expect_all_to_finish(calls, 80);
}

TEST_F(Calls, one_that_waits_for_a_future_object_gives_way_to_puts_and_gets) {
  start(1);
  put(1, 3, kRoom);
  put(1, 1, 30 * kPage);
  MultiGet waiting = get({1, 2});
  ASSERT_TRUE(cluster.run_until([&] { return node().store.held().objects == 1; }, 50));
  expect_all_to_finish({get({3})}, 20);
  ASSERT_TRUE(cluster.run_until([&] { return node().store.held().objects == 1; }, 50));
  const uint64_t began_ns = cluster.now_ns();
  put(1, 4, 30 * kPage);
  EXPECT_LT(cluster.now_ns() - began_ns, 50 * kMs);
  put(1, 2, kPage);
  expect_all_to_finish({waiting}, 50);
}

// The call's objects have just over 15 pages of bytes and take 30, at most 4 of them in the
// reserve. A get, a put and another incomplete call each need 15 pages, which fit only beside the
// bytes.
TEST_F(Calls, one_that_waits_for_a_future_object_gives_up_its_padding_too) {
  start(1);
  put(1, 50, 15 * kPage);
  Ids ids{99};
  for (uint32_t id = 1; id <= 15; id++) put(1, ids.emplace_back(id), kPage + 1);
  push_all_out();
  MultiGet waiting = get(ids);
  const auto holds_all = [&] {
    return node().store.held().objects + node().store.ledger().reserve.objects == 15;
  };

  ASSERT_TRUE(cluster.run_until(holds_all, 50));
  expect_all_to_finish({get({50})}, 50);

  ASSERT_TRUE(cluster.run_until(holds_all, 50));
  const uint64_t began_ns = cluster.now_ns();
  put(1, 51, 15 * kPage);
  EXPECT_LT(cluster.now_ns() - began_ns, 50 * kMs);

  ASSERT_TRUE(cluster.run_until(holds_all, 50));
  MultiGet also_waiting = get({50, 99});
  cluster.run_ms(150);
  put(1, 99, 64);
  expect_all_to_finish({waiting, also_waiting}, 50);
  EXPECT_EQ(node().service.gets().admission().pauses(), 0u);
}

TEST_F(Calls, at_its_deadline_a_call_returns_what_exists_wherever_it_was) {
  start(2);
  for (uint32_t id = 1; id <= 6; id++) put(1 + id % 2, id, 4 * kPage);
  push_all_out();
  for (uint32_t id = 100; id < 110; id++) put(1, id, 4 * kPage);
  for (const bool is_long : {false, true}) {
    MultiGet call = get({1, 2, 3, 4, 5, 6, 77}, 200, 1, is_long);
    ASSERT_TRUE(ends(call, 201));
    for (size_t i = 0; i < 6; i++) EXPECT_EQ(call.outcome(i), Outcome::kOk) << i;
    EXPECT_EQ(call.outcome(6), Outcome::kNotFound);
    call.release();
  }
}

TEST_F(Calls, a_client_with_views_gets_more_behind_a_call_that_needs_those_views) {
  start(2);
  put(1, 2, 30 * kPage);
  put(1, 3, 10 * kPage);
  put(1, 5, kPage);
  push_all_out();
  put(2, 4, 10 * kPage);
  put(1, 1, 15 * kPage);
  MultiGet viewed = get({1});
  MultiGet large = get({2});
  MultiGet larger = get({2, 5});
  cluster.run_ms(1'500);
  expect_all_to_finish({get({3})}, 20);
  expect_all_to_finish({get({4})}, 20);
  EXPECT_FALSE(large.has_ended());
  viewed.release();
  expect_all_to_finish({large, larger}, 300);
}

TEST_F(Calls, a_stream_of_small_calls_does_not_starve_a_large_one) {
  start(2);
  for (uint32_t id = 1; id <= 20; id++) put(2, id, 2 * kPage);
  for (uint32_t id = 21; id <= 80; id++) put(1, id, 2 * kPage);
  push_all_out();
  Ids all(20);
  std::ranges::generate(all, [id = 1u]() mutable { return id++; });
  std::deque<MultiGet> small{get({21})};
  ASSERT_TRUE(ends(small.front(), 50));
  MultiGet large = get(all);
  // Clients ask every 2 ms and release after 6 ms, so some view is always there.
  for (uint32_t round = 0; round < 1'000 && !large.has_ended(); round++) {
    small.push_back(get({21 + round % 60}));
    cluster.run_ms(2);
    if (small.size() < 3 || !small.front().has_ended()) continue;
    small.front().release();
    small.pop_front();
  }
  EXPECT_TRUE(large.has_ended());
}

TEST_F(Calls, one_that_does_not_fit_beside_the_holders_names_them_and_holds_nothing) {
  start(2);
  for (const uint32_t id : {1u, 2u}) put(1, id, 10 * kPage);
  for (const uint32_t id : {3u, 4u}) put(2, id, 12 * kPage);
  ASSERT_EQ(ask(1, op::Pin{whole_id(1), "trainer", 1'000}), Outcome::kOk);
  MultiGet viewed = get({2});
  MultiGet call = get({3, 4}, 100);
  ASSERT_TRUE(ends(call, 101));
  EXPECT_EQ(call.outcome(0), Outcome::kTimeout);
  EXPECT_NE(call.answer(0).detail.find("pinned by owner trainer"), std::string::npos);
  EXPECT_NE(call.answer(0).detail.find("viewed by 1"), std::string::npos);
  EXPECT_EQ(node().objects.pulled_bytes(), 0u);
  expect_all_to_finish({get({1, 2, 3})}, 50);  // what is fixed anyway needs no room
}

TEST_F(Calls, an_object_that_loses_its_source_keeps_no_memory_from_others) {
  start(3);
  put(1, 3, 30 * kPage);
  put(1, 1, 30 * kPage);
  put(2, 2, kPage);
  ASSERT_TRUE(cluster.settle());
  node(1).objects.driver.manager().set_pull_bandwidth(1, 0);
  put(2, 5, kPage);
  MultiGet admitted = get({1, 2, 5});
  MultiGet behind = get({3});
  cluster.run_ms(20);
  for (const uint32_t id : {2u, 5u}) ASSERT_EQ(ask(2, op::Delete{whole_id(id)}), Outcome::kOk);
  expect_all_to_finish({behind}, 50);
  EXPECT_FALSE(admitted.has_ended());
}

TEST_F(Calls, a_waiting_call_forgets_the_size_of_an_evicted_copy) {
  start(2);
  put(2, 1, 20 * kPage);
  put(2, 2, 10 * kPage);
  expect_all_to_finish({get({1})}, 50);
  put(1, 3, 15 * kPage);
  const MultiGet viewed = get({3});
  MultiGet call = get({1, 2});
  ASSERT_FALSE(ends(call, 50));
  put(1, 4, 20 * kPage);
  ASSERT_FALSE(node().store.look_up(whole_id(1)));
  ASSERT_EQ(ask(1, op::Delete{whole_id(4)}), Outcome::kOk);
  ASSERT_FALSE(ends(call, 500));

  ASSERT_EQ(ask(2, op::Delete{whole_id(1)}), Outcome::kOk);
  put(2, 1, kPage);
  expect_all_to_finish({call}, 1000);
}

TEST_F(Calls, the_slots_of_the_table_are_admitted_like_bytes) {
  start(2, {.slots = 64});
  std::vector<Ids> sets(3);
  for (uint32_t id = 0; id < 120; id++) {
    put(1, id, 64);
    sets[id % 3].push_back(id);
  }
  expect_all_to_finish({get(sets[0]), get(sets[1]), get(sets[2])}, 500);
  EXPECT_EQ(node().service.gets().admission().pauses(), 0u);
  sets[0].insert(sets[0].end(), sets[1].begin(), sets[1].end());
  MultiGet too_many = get(sets[0]);
  ASSERT_TRUE(ends(too_many, 1));
  size_t refused = 0;
  while (refused < 80 && too_many.outcome(refused) != Outcome::kTooLarge) refused++;
  ASSERT_LT(refused, 80u);
  EXPECT_NE(too_many.answer(refused).detail.find("objects_max"), std::string::npos);
}

TEST_F(Calls, objects_that_fit_by_their_bytes_but_not_by_their_pages_are_refused_at_once) {
  start(1);
  Ids ids;
  for (uint32_t id = 1; id <= 21; id++) put(1, ids.emplace_back(id), kPage + 1);
  push_all_out();
  MultiGet call = get(ids);
  ASSERT_TRUE(ends(call, 1));
  EXPECT_EQ(call.outcome(0), Outcome::kTooLarge);
}

// The budget admits all of them, since it counts on spilling.
TEST_F(Calls, while_the_disk_is_full_calls_take_turns_in_the_reserve) {
  start(1);
  for (uint32_t id = 1; id <= 9; id++) put(1, id, kPage);
  push_all_out();
  disks[1].capacity_bytes = disks[1].used_bytes();
  put(1, 100, kRoom);
  // Each call finds one object in the reserve, where three of one call do not fit beside them.
  for (const uint32_t id : {1u, 4u, 7u}) expect_all_to_finish({get({id})}, 3'000);
  expect_all_to_finish({get({1, 2, 3}), get({4, 5, 6}), get({7, 8, 9})}, 5'000);
}

// ---- a put beside a pull of its id --------------------------------------------------------------

TEST_F(Calls, no_pull_makes_a_put_fail_after_a_delete_has_returned) {
  start(3, {.pull = {.object_chunk_size = kKiB, .max_bytes_in_flight = 2 * kKiB}});
  cluster.step_ns = 10'000;
  for (uint32_t id = 0; id < 60; id++) {
    put(2, id, 10 * kPage);
    ASSERT_TRUE(cluster.settle());
    MultiGet waiting = get({id});
    for (uint32_t step = 0; step < id / 3; step++) cluster.step();
    ASSERT_EQ(ask(1 + id % 3, op::Delete{whole_id(id)}), Outcome::kOk);
    put(1, id, kKiB);
    expect_all_to_finish({waiting}, 10);
    ASSERT_EQ(ask(1, op::Delete{whole_id(id)}), Outcome::kOk);
  }
}

}  // namespace
}  // namespace obj::sim::whole_admission_test
