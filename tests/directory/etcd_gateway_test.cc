// SPDX-License-Identifier: Apache-2.0
// How long a call waits for a member of etcd that hangs, when another member refuses the request.
#include <gtest/gtest.h>

#include <cstdint>
#include <expected>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "directory/etcd/gateway.hh"

namespace obj::etcd_gateway_test {

// Member 1 refuses each request. The request to member 0 times out once no other one is in flight.
class HungAndRefusing : public s3::HttpTransport {
 public:
  explicit HungAndRefusing(std::string refusal) : refusal_(std::move(refusal)) {}

  void start(const s3::HttpRequest& /*request*/, uint64_t member) override {
    asked.push_back(member);
    in_flight_.insert(member);
  }
  void cancel(uint64_t member) override { in_flight_.erase(member); }
  [[nodiscard]] uint64_t bytes_moved() const override { return 0; }
  void set_completions(s3::HttpCompletions& completions) override { completions_ = &completions; }
  [[nodiscard]] int fd() const override { return -1; }
  [[nodiscard]] bool arm() override { return false; }
  uint32_t progress(uint32_t /*events_max*/) override {
    if (in_flight_.erase(1) != 0) {
      s3::HttpAnswer answer;
      answer.status = 400;
      answer.text = etcd::Json{{"error", refusal_}}.dump();
      completions_->on_http_done(1, answer);
    } else if (asked.size() > 1 && in_flight_.erase(0) != 0) {
      timeouts++;
      completions_->on_http_done(0, std::unexpected(Error{ErrorCode::kTimeout, 0, "timeout"}));
    }
    return 1;
  }

  std::vector<uint64_t> asked;
  int timeouts = 0;

 private:
  const std::string refusal_;
  std::set<uint64_t> in_flight_;
  s3::HttpCompletions* completions_ = nullptr;
};

struct TwoMembers {
  explicit TwoMembers(const std::string& refusal)
      : TwoMembers(std::make_unique<HungAndRefusing>(refusal)) {}
  explicit TwoMembers(std::unique_ptr<HungAndRefusing> transport)
      : members(*transport), gateway({"hung", "refusing"}, std::move(transport), {}) {}

  std::string failure() {
    const auto answer = gateway.call("any", etcd::Json::object());
    return answer ? "" : answer.error();
  }

  HungAndRefusing& members;
  etcd::HttpGateway gateway;
};

TEST(HttpGateway, stops_waiting_when_etcd_has_carried_out_the_request_already) {
  for (const char* const refusal : {"etcdserver: mvcc: required revision has been compacted",
                                    "etcdserver: requested lease not found"}) {
    TwoMembers cluster(refusal);
    EXPECT_NE(cluster.failure().find(refusal), std::string::npos);
    EXPECT_NE(cluster.failure().find(refusal), std::string::npos);
    EXPECT_EQ(cluster.members.timeouts, 0) << refusal;
    EXPECT_EQ(cluster.members.asked, (std::vector<uint64_t>{0, 1, 1})) << refusal;
  }
}

TEST(HttpGateway, waits_for_the_other_members_when_one_has_trouble_of_its_own) {
  TwoMembers cluster("etcdserver: no leader");
  EXPECT_NE(cluster.failure().find("hung: timeout"), std::string::npos);
}

}  // namespace obj::etcd_gateway_test
