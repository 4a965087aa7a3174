// SPDX-License-Identifier: Apache-2.0
// The index of names and its pages, against sets of strings.
#include "base/containers/name_index.hh"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "base/listing.hh"
#include "tests/seed.hh"

namespace obj::name_index_test {
namespace {

using Names = std::vector<std::string>;

AttributesRef named(const std::string& name) { return AttributesRef(Attributes{.name = name}); }

std::string random_text(std::mt19937_64& random, size_t length) {
  std::string text;
  while (text.size() < length) text += "ab/\xff"[random() % 4];
  return text;
}

// Two indexes, of whose names only those in `live` have an object.
struct Lister {
  Names list(ListQuery query) {
    const auto find = [&](const std::string& name) -> std::optional<ListedObject> {
      visits++;
      if (!live.contains(name)) return std::nullopt;
      return ListedObject{.id = {}, .attributes = named(name)};
    };
    Names names;
    while (query.from.part == ListPart::kFirst) {
      std::array walks{NameIndex::Walk(indexes[0]), NameIndex::Walk(indexes[1])};
      PageBuilder builder(query);
      add_named(walks, query, find, builder);
      pages++;
      for (const ListedObject& object : builder.page.objects) {
        names.push_back(object.attributes->name +
                        (object.state == ListedState::kPrefix ? "*" : ""));
      }
      query.from = builder.page.next;
    }
    return names;
  }
  Names expected(const ListQuery& query) const {
    Names names;
    const std::string prefix = query.prefix.value_or("");
    for (const std::string& name : live) {
      if (!name.starts_with(prefix)) continue;
      const size_t at =
          query.delimiter.empty() ? std::string::npos : name.find(query.delimiter, prefix.size());
      const bool is_folded = at != std::string::npos;
      const std::string key = is_folded ? name.substr(0, at + query.delimiter.size()) : name;
      const std::string shown = key + (is_folded ? "*" : "");
      if (key > query.from.after && (names.empty() || names.back() != shown))
        names.push_back(shown);
    }
    return names;
  }

  std::array<NameIndex, 2> indexes;
  std::set<std::string> live;
  uint32_t visits = 0;
  uint32_t pages = 0;
};

TEST(NameIndex, agrees_with_a_multiset_while_it_grows_and_shrinks) {
  std::mt19937_64 random(test_seed());
  NameIndex index;
  std::multiset<std::string> model;
  for (uint32_t step = 0; step < 60'000; step++) {
    const std::string name = random_text(random, 1 + random() % 6);
    const auto found = model.lower_bound(name);
    const std::string first = found == model.end() ? "" : *found;
    ASSERT_EQ(NameIndex::Walk(index).first_from(name), first);
    const bool is_growing = step / 10'000 % 2 == 0;
    if (random() % 10 < (is_growing ? 9U : 1U)) {
      index.insert(named(name));
      model.insert(name);
    } else {
      index.erase(named(first.empty() ? name : first));
      if (!first.empty()) model.erase(found);
    }
    ASSERT_EQ(index.size(), model.size());
  }
}

TEST(NameIndex, a_walk_goes_on_while_the_index_changes) {
  NameIndex index;
  for (int number = 1000; number < 2000; number++) index.insert(named(std::to_string(number)));
  NameIndex::Walk walk(index);
  for (int number = 1000; number < 2000; number++) {
    const std::string name = std::to_string(number);
    ASSERT_EQ(walk.first_from(name), name);
    if (number % 7 != 0) index.erase(named(name));
    if (number % 5 == 0) index.insert(named("0" + name));
  }
  EXPECT_EQ(walk.first_from("2"), "");
}

TEST(NamePages, agree_with_a_model_for_any_prefix_delimiter_and_start) {
  std::mt19937_64 random(test_seed());
  Lister lister;
  for (int count = 0; count < 600; count++) {
    const std::string name = random_text(random, 1 + random() % 6);
    lister.indexes.at(random() % 2).insert(named(name));
    if (random() % 3 != 0) lister.live.insert(name);
  }
  for (int round = 0; round < 500; round++) {
    const ListQuery query{.prefix = random_text(random, random() % 3),
                          .from = {.after = random_text(random, random() % 4)},
                          .count_max = static_cast<uint32_t>(1 + random() % 5),
                          .delimiter = random_text(random, random() % 3)};
    ASSERT_EQ(lister.list(query), lister.expected(query)) << "round " << round;
  }
}

TEST(NamePages, a_common_prefix_costs_one_visit) {
  Lister lister;
  for (int number = 0; number < 9000; number++) {
    const std::string name = std::to_string(number % 3) + "/" + std::to_string(number);
    lister.indexes[0].insert(named(name));
    lister.live.insert(name);
  }
  EXPECT_EQ(lister.list({.count_max = 10, .delimiter = "/"}), (Names{"0/*", "1/*", "2/*"}));
  EXPECT_EQ(lister.visits, 3U);
}

TEST(NamePages, a_prefix_is_found_behind_more_dead_names_than_a_page_visits) {
  Lister lister;
  for (uint32_t number = 0; number < kNameVisitsMax + 10; number++) {
    lister.indexes[0].insert(named("a/" + std::to_string(number)));
  }
  lister.indexes[0].insert(named("a/z"));
  lister.live.insert("a/z");
  EXPECT_EQ(lister.list({.count_max = 10, .delimiter = "/"}), Names{"a/*"});
  EXPECT_EQ(lister.pages, 2U);
}

}  // namespace
}  // namespace obj::name_index_test
