// SPDX-License-Identifier: Apache-2.0
// tests/sim/folder_site.hh -- three nodes and a directory for the tests of files and folders. Node
// 1 asks and lists.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "node/status/listing_report.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::folders {

using Names = std::vector<std::string>;

inline constexpr uint64_t kLossMs = 3000;

class FolderSite : public testing::Test {
 protected:
  explicit FolderSite(bool is_elected = false) : cluster_(1, 1, is_elected) {
    cluster_.step_ns = 1'000'000;
    restart_directory();
    for (const uint32_t number : {1U, 2U, 3U}) start(number);
    cluster_.run_ms(kLossMs + 500);
  }

  void start(uint32_t number) {
    cluster_.start_node(number, {.arena_bytes = 1 << 20, .journal_disk = &journals_.at(number)});
  }
  void restart_directory() {
    cluster_.start_directory(0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
  }
  // No directory sees it.
  void crash_with_directory(uint32_t number) {
    cluster_.kill_directory();
    cluster_.kill_node(number);
    restart_directory();
    start(number);
    ASSERT_TRUE(cluster_.settle());
  }
  void put(uint32_t node, const std::string& name, Attributes attributes = {}) {
    attributes.name = name;
    ASSERT_TRUE(cluster_.node(node).put(object_id_from_name(name), {}, attributes));
    ASSERT_TRUE(cluster_.settle());
    cluster_.run_ms(100);
  }
  void ask(const Operation& request) {
    const uint32_t tag = cluster_.node(1).ask(request);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(1).answer(tag) != nullptr; }));
    EXPECT_EQ(cluster_.node(1).answer(tag)->completion.outcome, session::Outcome::kOk);
  }
  ListPage page(ListQuery query) {
    query.is_cluster = true;
    std::optional<ListPage> answer;
    report_listing(cluster_.node(1).parts(), query, cluster_.now_ns(),
                   [&](const ListPage& found) { answer = found; });
    EXPECT_TRUE(cluster_.run_until([&] { return answer.has_value(); }));
    ListPage found = answer.value_or(ListPage());
    EXPECT_EQ(found.error, "");
    return found;
  }
  uint32_t gaps(const std::string& prefix) {
    return page({.prefix = prefix, .count_max = 99, .is_of_files = true}).gaps;
  }
  ListPage stat(const std::string& name) {
    return page({.id = object_id_from_name(name), .prefix = name, .is_stat = true});
  }
  // The counts are stored afterwards.
  void stay_quiet() { cluster_.run_ms(1500); }
  Names with_missing(const std::string& prefix, const std::string& delimiter = "") {
    Names names;
    for (const ListedObject& each :
         page({.prefix = prefix, .count_max = 99, .delimiter = delimiter, .with_missing = true})
             .objects) {
      const char* const state = each.state == ListedState::kLost      ? " lost"
                                : each.state == ListedState::kMissing ? " missing"
                                                                      : "";
      names.push_back(each.attributes->name + state);
    }
    return names;
  }
  const directory::Health& health() {
    cluster_.run_ms(700);
    return cluster_.node(1).objects.losses.health().last();
  }
  size_t records() { return cluster_.decisions().entries(directory::DecisionTable::kFolderCounts); }

  std::array<FakeJournalDisk, 4> journals_;
  WholeCluster cluster_;
};

}  // namespace obj::sim::folders
