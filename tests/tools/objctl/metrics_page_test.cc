// SPDX-License-Identifier: Apache-2.0
// Goal: what has no metric of its own is summed up rightly, and no report can break the page.
// Method: reports against the samples they must give. That every number of a real report is there
// is shown by tests/tools/metrics_test.sh.
#include "tools/objctl/pages/metrics_page.hh"

#include <gtest/gtest.h>

namespace objctl {
namespace {

bool has_line(const std::string& page, const std::string& line) {
  return ("\n" + page).find("\n" + line + "\n") != std::string::npos;
}

TEST(MetricsPage, sums_up_who_holds_memory_and_who_is_connected) {
  const std::string page = metrics_page(Json::parse(R"({
    "blockers": [{"why": "viewed", "pid": 1, "objects": 1, "bytes": 10},
                 {"why": "viewed", "pid": 2, "objects": 2, "bytes": 20},
                 {"why": "unsealed", "pid": 2, "objects": 1, "bytes": 5}],
    "sessions": [{"views": 3, "in_flight": 1}, {"views": 4, "in_flight": 0}]})"));
  EXPECT_TRUE(has_line(page, "objd_blockers_bytes{why=\"unsealed\"} 5")) << page;
  EXPECT_TRUE(has_line(page, "objd_blockers_bytes{why=\"viewed\"} 30")) << page;
  EXPECT_TRUE(has_line(page, "objd_blockers_objects{why=\"viewed\"} 3")) << page;
  EXPECT_TRUE(has_line(page, "objd_sessions 2")) << page;
  EXPECT_TRUE(has_line(page, "objd_sessions_views 7")) << page;
}

TEST(MetricsPage, counts_nodes_also_where_there_are_none) {
  const std::string page =
      metrics_page(Json::parse(R"({"cluster": {"leader_figures": {"nodes_alive": 2}}})"));
  EXPECT_TRUE(has_line(page, "objd_cluster_nodes{status=\"alive\"} 2")) << page;
  EXPECT_TRUE(has_line(page, "objd_cluster_nodes{status=\"dead\"} 0")) << page;
}

TEST(MetricsPage, says_of_storage_whether_it_can_be_written) {
  Json status = Json::parse(R"({"storage": {"trouble": ""}})");
  EXPECT_TRUE(has_line(metrics_page(status), "objd_storage_trouble 0"));
  status["storage"]["trouble"] = "every directory is full";
  EXPECT_TRUE(has_line(metrics_page(status), "objd_storage_trouble 1"));
}

TEST(MetricsPage, tells_directories_apart_whose_paths_are_equal_in_json) {
  const Json status = Json::parse(R"({"storage": {"directories": [
    {"path": "/a", "segments": 1}, {"path": "/a", "segments": 2}]}})");
  const std::string page = metrics_page(status);
  EXPECT_TRUE(page.contains("{directory=\"/a\"} 1\n")) << page;
  EXPECT_TRUE(page.contains("{directory=\"/a #2\"} 2\n")) << page;
}

TEST(MetricsPage, has_the_hints_of_a_daemon_that_reports_them) {
  const Json status = Json::parse(R"({"cluster": {"hints": {"right": 9, "wrong": 2}}})");
  const std::string page = metrics_page(status);
  EXPECT_TRUE(has_line(page, "objd_cluster_hints_right_total 9")) << page;
  EXPECT_TRUE(has_line(page, "objd_cluster_hints_wrong_total 2")) << page;
  EXPECT_FALSE(metrics_page(Json::parse(R"({"cluster": {}})")).contains("_hints_"));
}

TEST(MetricsPage, takes_any_report) {
  for (const char* part : {"arena", "ledger", "blockers", "sessions", "cluster", "storage"}) {
    for (const Json& odd : {Json(), Json(1), Json("text"), Json::array({1}), Json::object()}) {
      const std::string page = metrics_page(Json{{part, odd}});
      EXPECT_TRUE(has_line(page, "objd_up 1")) << part << odd;
    }
  }
}

TEST(MetricsPage, of_silence_says_only_that) {
  EXPECT_EQ(metrics_page_of_silence(),
            "# HELP objd_up 1 if objd answered, else 0.\n# TYPE objd_up gauge\nobjd_up 0\n");
}

}  // namespace
}  // namespace objctl
