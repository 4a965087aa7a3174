// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_names_test.cc -- lists of the cluster's objects, through real nodes and a real
// directory.
//
// Method: the pages are compared with a map of what was put, while nodes and directories die.
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "directory/server/name_service.hh"
#include "node/status/listing_report.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_names_test {
namespace {

using Names = std::vector<std::string>;

class WholeNames : public testing::Test {
 protected:
  explicit WholeNames(bool is_elected = false) : cluster_(1, 1, is_elected) {
    cluster_.step_ns = 1'000'000;
    for (uint32_t number = 1; number <= 3; number++) {
      cluster_.start_node(number, {.arena_bytes = 1 << 20, .slots = 2048});
    }
    EXPECT_TRUE(cluster_.settle());
  }

  // A cache object, so that its end is no loss.
  void put(uint32_t node, const std::string& name) {
    EXPECT_TRUE(cluster_.node(node).put(object_id_from_name(name), {},
                                        {.retention = Retention::kCache, .name = name}));
  }
  ListPage page(const ListQuery& query, uint32_t number = 1) {
    WholeNode& node = cluster_.node(number);
    std::optional<ListPage> answer;
    report_listing(node.parts(), query, cluster_.now_ns(),
                   [&](const ListPage& page) { answer = page; });
    EXPECT_TRUE(cluster_.run_until([&] { return answer.has_value(); }));
    return answer.value();
  }
  Names list(ListQuery query, uint32_t number = 1) {
    Names names;
    while (query.from.part != ListPart::kEnd) {
      const ListPage next = page(query, number);
      EXPECT_EQ(next.error, "");
      if (!next.error.empty()) break;
      EXPECT_LE(next.objects.size(), query.count_max);
      for (const ListedObject& object : next.objects) names.push_back(object.attributes->name);
      query.from = next.next;
    }
    return names;
  }

  WholeCluster cluster_;
};

TEST_F(WholeNames, pages_agree_with_a_model_while_objects_come_and_go) {
  std::mt19937_64 random(test_seed());
  const auto random_text = [&](size_t length) {
    std::string text;
    while (text.size() < length) text += "ab/\xff"[random() % 4];
    return text;
  };
  std::set<std::string> model;
  for (int round = 0; round < 30; round++) {
    for (int change = 0; change < 20; change++) {
      const std::string name = random_text(1 + random() % 4);
      const auto holder = static_cast<uint32_t>(1 + object_id_from_name(name).bytes[0] % 3);
      if (model.erase(name) == 1) {
        WholeNode& node = cluster_.node(holder);
        node.await(node.ask(op::Delete{object_id_from_name(name)}));
      } else {
        model.insert(name);
        put(holder, name);
      }
    }
    const ListQuery query{.is_cluster = true,
                          .prefix = random_text(random() % 3),
                          .from = {.after = random_text(random() % 3)},
                          .count_max = static_cast<uint32_t>(1 + random() % 20)};
    Names expected;
    std::ranges::copy_if(model, std::back_inserter(expected), [&](const std::string& name) {
      return name.starts_with(*query.prefix) && name > query.from.after;
    });
    ASSERT_EQ(list(query), expected) << "round " << round;
  }
}

TEST_F(WholeNames, a_listing_waits_for_no_timer) {
  cluster_.step_ns = 10'000;
  put(2, "new");
  const uint64_t began_ns = cluster_.now_ns();
  EXPECT_EQ(list({.is_cluster = true, .prefix = "", .count_max = 9}), Names{"new"});
  EXPECT_LT(cluster_.now_ns() - began_ns, 5'000'000U);
}

TEST_F(WholeNames, a_listing_has_the_put_of_a_slow_node_and_does_not_wait_for_a_stopped_one) {
  const ListQuery query{.is_cluster = true, .prefix = "", .count_max = 9};
  put(2, "slow");
  cluster_.hold_reports(2, true);
  cluster_.after_step = [this, thaws_ns = cluster_.now_ns() + 100'000'000] {
    if (cluster_.now_ns() == thaws_ns) cluster_.hold_reports(2, false);
  };
  EXPECT_EQ(list(query), Names{"slow"});
  cluster_.node(3).freeze(true);
  const uint64_t began_ns = cluster_.now_ns();
  EXPECT_EQ(list(query), Names{"slow"});
  EXPECT_LT(cluster_.now_ns() - began_ns, 20'000'000U);
}

class WholeElectedNames : public WholeNames {
 protected:
  WholeElectedNames() : WholeNames(true) {}
};

TEST_F(WholeElectedNames, a_listing_does_without_a_flush_if_no_directory_leads) {
  put(2, "new");
  cluster_.decisions().is_away = true;
  cluster_.run_ms(10'000);
  ASSERT_FALSE(cluster_.directory_state().is_leading());
  EXPECT_EQ(list({.is_cluster = true}), Names{"new"});
}

TEST_F(WholeNames, long_names_take_several_messages_and_unnamed_objects_follow) {
  Names expected;
  for (uint32_t number = 100; number < 250; number++) {
    expected.push_back(std::to_string(number) + std::string(kNameBytesMax - 3, 'n'));
    put(2, expected.back());
  }
  for (uint32_t id = 0; id < 1500; id++) {
    expected.emplace_back();
    ASSERT_TRUE(cluster_.node(3).put(whole_id(id), {}, {.retention = Retention::kKeep}));
  }
  ASSERT_TRUE(cluster_.settle());
  EXPECT_TRUE(list({.is_cluster = true, .count_max = UINT32_MAX}) == expected);
}

TEST_F(WholeNames, a_page_does_not_have_to_pass_over_names_that_are_gone) {
  constexpr uint32_t kNames = directory::NameService::kVisitsMax + 10;
  for (uint32_t number = 0; number < kNames; number++) put(2 + number % 2, std::to_string(number));
  ASSERT_TRUE(cluster_.settle());
  cluster_.node(2).store.remove_all();
  cluster_.kill_node(3);
  cluster_.run_ms(3000);
  EXPECT_EQ(page({.is_cluster = true, .prefix = ""}).next.part, ListPart::kEnd);
}

TEST_F(WholeNames, a_name_stays_while_any_node_has_a_copy) {
  put(2, "shared");
  put(2, "alone");
  for (const uint32_t reader : {1u, 3u}) {
    const uint32_t get =
        cluster_.node(reader).ask(op::Get{object_id_from_name("shared"), 10'000, 0});
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(reader).answer(get) != nullptr; }));
  }
  ASSERT_TRUE(cluster_.settle());
  cluster_.node(1).store.remove(object_id_from_name("shared"));
  // The directory drops a name only after the step in which it has heard of a removal.
  for (const uint64_t pause_ms : {0U, 1000U}) {
    cluster_.run_ms(pause_ms);
    const ListPage shared = page({.is_cluster = true, .prefix = "s"});
    ASSERT_EQ(shared.objects.size(), 1u);
    EXPECT_EQ(shared.objects[0].copies, 2u);
  }
  cluster_.kill_node(2);
  cluster_.run_ms(3000);
  EXPECT_EQ(list({.is_cluster = true}), Names{"shared"});
}

TEST_F(WholeNames, a_listing_goes_on_after_the_directory_has_rebuilt) {
  for (const char* name : {"a", "b", "c"}) put(2, name);
  ListQuery query{.is_cluster = true};
  query.from = page(query).next;
  cluster_.kill_directory();
  EXPECT_TRUE(page(query).error.contains("does not answer"));
  cluster_.node(3).freeze(true);
  cluster_.start_directory(0, {.rebuild_grace_ms = 10'000});
  EXPECT_TRUE(page(query).error.contains("rebuilding"));
  cluster_.node(3).freeze(false);
  EXPECT_EQ(list(query), (Names{"b", "c"}));
}

TEST_F(WholeNames, a_position_among_unnamed_objects_is_refused_by_another_directory) {
  for (uint32_t id = 0; id < 3; id++) ASSERT_TRUE(cluster_.node(2).put(whole_id(id), {}));
  ListQuery query{.is_cluster = true};
  query.from = page(query).next;
  cluster_.kill_directory();
  cluster_.start_directory();
  EXPECT_TRUE(page(query).error.contains("list again"));
}

TEST_F(WholeNames, node_and_directory_fold_names_at_a_delimiter) {
  for (const char* name : {"a", "d/1", "d/2", "d/e/3", "f/4"}) put(1, name);
  ASSERT_TRUE(cluster_.node(1).put(whole_id(1), {}));
  for (const bool is_cluster : {false, true}) {
    EXPECT_EQ(list({.is_cluster = is_cluster, .delimiter = "/"}), (Names{"a", "d/", "f/"}));
    EXPECT_EQ(list({.is_cluster = is_cluster, .prefix = "d/", .delimiter = "/"}),
              (Names{"d/1", "d/2", "d/e/"}));
  }
}

TEST_F(WholeNames, a_pulled_copy_enters_the_index_only_when_its_node_lists) {
  WholeNode& reader = cluster_.node(1);
  for (const char* name : {"gone", "pulled"}) {
    put(2, name);
    const uint32_t get = reader.ask(op::Get{object_id_from_name(name), 10'000, 0});
    ASSERT_TRUE(cluster_.run_until([&] { return reader.answer(get) != nullptr; }));
    reader.release(0);
  }
  reader.store.remove(object_id_from_name("gone"));
  EXPECT_EQ(reader.store.names().size(), 0U);
  EXPECT_EQ(list({}), Names{"pulled"});
  EXPECT_EQ(reader.store.names().size(), 1U);
  reader.store.remove(object_id_from_name("pulled"));
  EXPECT_EQ(reader.store.names().size(), 0U);
}

TEST_F(WholeNames, a_node_lists_its_memory_and_its_storage_once) {
  FakeTierDisk disk;
  WholeNode& node = cluster_.start_node(4, {.slots = 16, .disk = &disk});
  ASSERT_TRUE(cluster_.settle());
  Names expected;
  for (int number = 10; number < 50; number++) {
    expected.push_back(std::to_string(number));
    put(4, expected.back());
    cluster_.run_ms(20);
  }
  EXPECT_GT(node.storage->spilled().totals().only_objects, 0u);
  EXPECT_EQ(list({.count_max = 3}, 4), expected);
  EXPECT_EQ(list({.prefix = "2", .from = {.after = "28"}}, 4), Names{"29"});
  cluster_.kill_node(4);
}

}  // namespace
}  // namespace obj::sim::whole_names_test
