// SPDX-License-Identifier: Apache-2.0
// Goal: --peer finds the node that was meant, and judges what loopback daemons cannot show: rails.
// Method: made-up reports. tests/tools/doctor_peer_test.py runs the real thing over TCP.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "tools/objctl/doctor/peer_checks.hh"

namespace objctl::peer_checks_test {
namespace {

using testing::HasSubstr;

Json listed_nodes() {
  return Json::parse(R"({"self": 1, "nodes": [
    {"node": 1, "incarnation": "a", "status": "alive", "address": "10.0.0.1:7461"},
    {"node": 2, "incarnation": "b", "status": "alive", "address": "10.0.0.2:8000"},
    {"node": 3, "incarnation": "c", "status": "dead", "address": "10.0.0.2:8002"},
    {"node": 4, "incarnation": "d", "status": "alive", "address": "10.0.0.20:8000"},
    {"node": 5, "incarnation": "e", "status": "alive", "address": "10.0.0.20:8002"}]})");
}

// The address, or the problem's text.
std::string meaning_of(const std::string& typed, const Json& nodes = listed_nodes()) {
  const auto resolve = [](const std::string& host) -> std::optional<std::string> {
    if (host == "nowhere") return {};
    return host == "two" ? "10.0.0.2" : host.contains(':') ? "[" + host + "]" : host;
  };
  const auto address = peer_address(typed, "10.0.0.1:7461", nodes, resolve);
  return address ? *address : address.error().says;
}

TEST(PeerAddress, takes_an_id_a_host_or_an_address) {
  EXPECT_EQ(meaning_of(" 3 "), "10.0.0.2:8002");
  EXPECT_EQ(meaning_of("two"), "10.0.0.2:8000");
  EXPECT_EQ(meaning_of("two:9"), "10.0.0.2:9");
  EXPECT_EQ(meaning_of("10.0.0.9"), "10.0.0.9:7461");
  EXPECT_EQ(meaning_of("two", Json()), "10.0.0.2:7461");
  EXPECT_EQ(meaning_of("[2001:db8::7]:9"), "[2001:db8::7]:9");
  EXPECT_EQ(meaning_of("2001:db8::7"), "[2001:db8::7]:7461");
}

TEST(PeerAddress, says_why_there_is_none) {
  EXPECT_THAT(meaning_of("9"), HasSubstr("knows no node 9"));
  EXPECT_THAT(meaning_of("2", Json()), HasSubstr("directory does not answer"));
  EXPECT_THAT(meaning_of("nowhere:7461"), HasSubstr("nowhere has no address"));
  EXPECT_THAT(meaning_of("10.0.0.20"), HasSubstr("10.0.0.20:8000, 10.0.0.20:8002"));
  for (const char* const typed : {"two:0", "two:70000", "two:", " "}) {
    EXPECT_THAT(meaning_of(typed), HasSubstr("is no node id")) << typed;
  }
}

class PeerChecks : public testing::Test {
 protected:
  void add_rail(const char* port, bool is_up) {
    report_["rails"].push_back({{"port", port},
                                {"peer_port", "mlx5_9:1"},
                                {"up", is_up},
                                {"failure", is_up ? Json() : Json("no answer; set rdma_pkey")},
                                {"latency_ns", is_up ? Json(2500u) : Json()},
                                {"bytes_per_s", is_up ? Json(12'500'000'000u) : Json()}});
  }
  std::vector<Finding> findings(const std::string& check) const {
    std::vector<Finding> all = check_peer(report_, status_, listed_nodes());
    std::erase_if(all, [&](const Finding& finding) { return finding.check != check; });
    return all;
  }

  Json status_ = Json::parse(R"({"incarnation": "a", "cluster": {"node": 1}})");
  Json report_ = Json::parse(R"({"address": "10.0.0.2:8000", "node": 2, "incarnation": "b",
    "latency_ns": 20000, "stream_port": 40000, "stream_up": true, "bytes_per_s": 1000, "rails": []})");
};

TEST_F(PeerChecks, shows_each_rail_and_fails_for_one_that_is_down) {
  add_rail("mlx5_0:1", true);
  add_rail("mlx5_1:1", false);
  const auto rails = findings("rail");
  ASSERT_EQ(rails.size(), 2u);
  EXPECT_EQ(rails[0].verdict, Verdict::kOk);
  EXPECT_THAT(rails[0].says, HasSubstr("100.00 Gbit/s), latency 2.5 us"));
  EXPECT_THAT(examination_json({rails[0]}),
              HasSubstr(R"("transport":"verbs","port":"mlx5_0:1","latency_ns":2500)"));
  EXPECT_EQ(rails[1].verdict, Verdict::kProblem);
  EXPECT_THAT(rails[1].says, HasSubstr("rdma_pkey"));
  EXPECT_THAT(findings("transport").at(0).says, HasSubstr("1 of 2 rails"));
}

TEST_F(PeerChecks, only_warns_of_a_spare_or_uncabled_rail_beside_one_that_works) {
  add_rail("mlx5_1:1", false);
  report_["rails"][0]["optional"] = true;
  EXPECT_EQ(findings("rail").at(0).verdict, Verdict::kProblem);
  add_rail("mlx5_0:1", true);
  EXPECT_EQ(findings("rail").at(0).verdict, Verdict::kWarning);
}

TEST_F(PeerChecks, says_what_becomes_of_gets_when_no_rail_works) {
  add_rail("mlx5_0:1", false);
  EXPECT_THAT(findings("transport").at(0).says, HasSubstr("fall back"));
  status_["config"]["transport"]["value"] = "verbs";
  EXPECT_EQ(findings("transport").at(0).verdict, Verdict::kProblem);
}

TEST_F(PeerChecks, warns_when_this_node_cannot_use_its_card) {
  EXPECT_EQ(findings("transport").at(0).verdict, Verdict::kOk);
  status_["cluster"]["downgrades"]["everywhere"] = true;
  status_["cluster"]["transport"] = "ucx (auto: locked memory)";
  EXPECT_EQ(findings("transport").at(0).verdict, Verdict::kWarning);
  EXPECT_THAT(findings("transport").at(0).says, HasSubstr("locked memory"));
}

}  // namespace
}  // namespace objctl::peer_checks_test
