// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "tools/objctl/pages/storage_page.hh"

namespace objctl::storage_rates_test {
namespace {

Json report(const char* directories) {
  return Json::parse(R"({"directories":)" + std::string(directories) + "}");
}

TEST(StorageRates, are_what_counters_grew_by_in_a_second) {
  const Json before = report(R"([{"path":"/b","bytes_written":7,"bytes_restored":0},
                                 {"path":"/a","bytes_written":1048576,"bytes_restored":5}])");
  Json now = report(R"([{"path":"/a","bytes_written":5242880,"bytes_restored":5}])");
  add_rates(now, before, 2);
  EXPECT_EQ(now["directories"][0]["write_bytes_per_s"], 2097152);
  EXPECT_EQ(now["directories"][0]["read_bytes_per_s"], 0);
  const std::string page = storage_page(now);
  EXPECT_NE(page.find("2 MiB/s"), std::string::npos) << page;
  EXPECT_NE(page.find("0 B/s"), std::string::npos) << page;
}

TEST(StorageRates, are_absent_where_nothing_is_known_to_compare_with) {
  const Json before = report(R"([{"path":"/anew","bytes_written":9},{"path":"/odd"}])");
  Json now = report(R"([{"path":"/anew","bytes_written":1},{"path":"/odd","bytes_written":1},
                        {"path":"/new","bytes_written":1}, 7])");
  const Json as_it_was = now;
  add_rates(now, before, 1);
  EXPECT_EQ(now, as_it_was);
  add_rates(now, now, 0);
  EXPECT_EQ(now, as_it_was);
  Json other = 7;
  add_rates(other, other, 1);
  EXPECT_EQ(other, 7);
}

}  // namespace
}  // namespace objctl::storage_rates_test
