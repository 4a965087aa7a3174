// SPDX-License-Identifier: Apache-2.0
// The election, with a gateway that gives scripted answers: those that a real etcd gives rarely.
// tests/cluster/etcd_test.py has the real one.
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "directory/etcd/election.hh"

namespace obj::etcd_election_test {

using etcd::Json;

constexpr uint64_t kSecondNs = 1'000'000'000;

class ScriptedElection : public testing::Test, public etcd::Gateway {
 protected:
  etcd::Answer<Json> call(std::string_view path, const Json& /*request*/) override {
    if (script_.empty()) script_.emplace_back("nothing", std::unexpected("unexpected"));
    auto [expected_path, answer] = std::move(script_.front());
    script_.pop_front();
    EXPECT_EQ(path, expected_path);
    return answer;
  }
  void TearDown() override { EXPECT_TRUE(script_.empty()); }

  static Json key_of(int lease, int raft_term = 1) {
    const Json key{{"lease", std::to_string(lease)}, {"create_revision", "40"}};
    return {{"header", {{"raft_term", std::to_string(raft_term)}}}, {"kvs", Json::array({key})}};
  }
  static Json fingerprint(const char* value) {
    return {{"response_range", {{"kvs", Json::array({{{"value", etcd::encoded(value)}}})}}}};
  }
  void will_look(const Json& leader, const Json& found = fingerprint("ours")) {
    script_.emplace_back("kv/txn",
                         Json{{"responses", Json::array({found, {{"response_range", leader}}})}});
  }
  void will_campaign(int lease, int winner) {
    const Json identity{{"kvs", Json::array({{{"value", etcd::encoded("77")}}})}};
    const Json responses = Json::array(
        {nullptr, nullptr, {{"response_range", key_of(winner)}}, {{"response_range", identity}}});
    script_.emplace_back("lease/grant", Json{{"ID", std::to_string(lease)}});
    script_.emplace_back("kv/txn", Json{{"responses", responses}});
  }
  void win(int lease) {
    will_look(Json::object());
    will_campaign(lease, lease);
    ASSERT_TRUE(election_.turn(0));
    ASSERT_TRUE(election_.leadership());
  }
  void renew(uint64_t now_ns, const char* ttl, const Json& seen) {
    const Json result{{"header", {{"raft_term", "1"}}}, {"TTL", ttl}};
    script_.emplace_back("lease/keepalive", Json{{"result", result}});
    script_.emplace_back("kv/range", seen);
    ASSERT_TRUE(election_.turn(now_ns));
  }
  uint64_t until_ns() const { return election_.leadership()->lease.until_ns; }

  std::deque<std::pair<std::string, etcd::Answer<Json>>> script_;
  etcd::Election election_{*this, "/objd/", "ours", "here:1", 1};
};

TEST_F(ScriptedElection, times_the_granted_lease_from_before_the_renewal) {
  win(5);
  EXPECT_EQ(election_.leadership()->lease.epoch, (directory::Epoch{77, 40}));
  EXPECT_EQ(until_ns(), 0U);
  renew(10 * kSecondNs, "3", key_of(5));
  EXPECT_GT(until_ns(), 12 * kSecondNs);
  EXPECT_LT(until_ns(), 13 * kSecondNs);
}

TEST_F(ScriptedElection, ignores_a_renewal_that_a_deposed_member_may_have_confirmed) {
  win(5);
  renew(10 * kSecondNs, "2", key_of(5, 2));
  EXPECT_EQ(until_ns(), 0U);
}

TEST_F(ScriptedElection, ends_the_leadership_when_the_key_is_anothers) {
  win(5);
  renew(10 * kSecondNs, "2", key_of(6));
  EXPECT_FALSE(election_.leadership());
}

TEST_F(ScriptedElection, waits_after_losing_a_race) {
  will_look(Json::object());
  will_campaign(5, 6);
  will_look(key_of(6));
  ASSERT_TRUE(election_.turn(0));
  ASSERT_TRUE(election_.turn(0));
  EXPECT_FALSE(election_.leadership());
}

TEST_F(ScriptedElection, does_not_campaign_after_losing_the_race_for_the_fingerprint) {
  will_look(Json::object(), Json::object());
  script_.emplace_back("kv/txn",
                       Json{{"responses", Json::array({nullptr, fingerprint("theirs")})}});
  const etcd::Answer<void> turned = election_.turn(0);
  ASSERT_FALSE(turned);
  EXPECT_NE(turned.error().find("etcdctl put /objd/fingerprint ours"), std::string::npos);
  EXPECT_FALSE(election_.leadership());
}

TEST_F(ScriptedElection, frees_the_key_of_a_campaign_whose_answer_was_lost) {
  will_look(Json::object());
  will_campaign(5, 5);
  script_.back().second = std::unexpected("lost");
  EXPECT_FALSE(election_.turn(0));
  will_look(key_of(5));
  script_.emplace_back("lease/revoke", Json::object());
  will_campaign(6, 6);
  ASSERT_TRUE(election_.turn(0));
  ASSERT_TRUE(election_.leadership());
  EXPECT_EQ(election_.leadership()->lease_id, 6U);
}

}  // namespace obj::etcd_election_test
