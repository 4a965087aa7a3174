// SPDX-License-Identifier: Apache-2.0
#include "node/etcd/election.hh"

#include <algorithm>

#include "base/jitter.hh"
#include "base/parse.hh"
#include "base/result.hh"
#include "node/etcd/keys.hh"

namespace obj::etcd {
namespace {

// The least that etcd grants by default. It grants more if its own elections take longer.
constexpr uint64_t kLeaseS = 2;
constexpr uint64_t kLeaseSMax = 3600;
// A second of etcd's counts as this much, since its clock may run faster than ours.
constexpr uint64_t kLeaseSecondNs = 980'000'000;

}  // namespace

Answer<void> Election::turn(uint64_t now_ns) { return tenure_ ? renew(now_ns) : campaign(); }

void Election::resign() {
  tenure_.reset();
  if (lease_id_ != 0 && revoke()) lease_id_ = 0;
}

Answer<void> Election::campaign() {
  OBJ_TRY(const Json seen, read_leader());
  if (!part_at(seen, "/kvs/0").is_null()) {
    // The key may be ours from a tenure that has ended, or from a campaign whose answer was lost.
    if (lease_id_ == 0 || number_at(seen, "/kvs/0/lease") != lease_id_) return {};
    if (!revoke()) return {};
  }
  OBJ_TRY(const Json granted, gateway_.call("lease/grant", {{"TTL", kLeaseS}}));
  lease_id_ = number_at(granted, "/ID");
  if (lease_id_ == 0) return std::unexpected("etcd grants no lease; check the setting `etcd`");

  // An etcd that has lost its data counts revisions anew, so it must not get its old identity.
  random_ = Jitter(random_).next();
  const auto create = [this](const char* name, const std::string& value, uint64_t lease_id) {
    const std::string key = encoded(prefix_ + name);
    const Json is_absent{{"key", key}, {"target", "CREATE"}, {"create_revision", 0}};
    const Json put{{"key", key}, {"value", encoded(value)}, {"lease", std::to_string(lease_id)}};
    const Json read{{"request_range", {{"key", key}}}};
    const Json txn{{"compare", Json::array({is_absent})},
                   {"success", Json::array({{{"request_put", put}}})}};
    return std::pair(Json{{"request_txn", txn}}, read);
  };
  const auto [put_leader, get_leader] = create(kLeaderKey, name_, lease_id_);
  const auto [put_identity, get_identity] = create(kIdentityKey, std::to_string(random_ | 1), 0);
  const Json steps = Json::array({put_leader, put_identity, get_leader, get_identity});
  OBJ_TRY(const Json outcome, gateway_.call("kv/txn", {{"success", steps}}));

  // The key says who has won, also if this answer is that of a repeated request.
  const Json& leader = part_at(outcome, "/responses/2/response_range/kvs/0");
  if (number_at(leader, "/lease") != lease_id_) {
    lease_id_ = 0;
    return {};
  }
  const auto store = parse_count(bytes_at(outcome, "/responses/3/response_range/kvs/0/value"));
  if (store.value_or(0) == 0) {
    resign();
    return std::unexpected("etcd's key " + prefix_ + kIdentityKey +
                           " is not objd's; choose another etcd_prefix");
  }
  tenure_ = {lease_id_, {.epoch = {*store, number_at(leader, "/create_revision")}, .until_ns = 0}};
  return {};
}

// A member that was etcd's leader confirms renewals for a while after it was deposed. So a renewal
// counts only if a read, which needs a quorum, then succeeds in the same Raft term.
Answer<void> Election::renew(uint64_t now_ns) {
  OBJ_TRY(const Json renewed,
          gateway_.call("lease/keepalive", {{"ID", std::to_string(lease_id_)}}));
  OBJ_TRY(const Json seen, read_leader());
  if (number_at(seen, "/kvs/0/lease") != lease_id_ ||
      number_at(seen, "/kvs/0/create_revision") != tenure_->lease.epoch.term) {
    tenure_.reset();
  } else if (number_at(renewed, "/result/header/raft_term") ==
             number_at(seen, "/header/raft_term")) {
    const uint64_t granted_s = std::min(number_at(renewed, "/result/TTL"), kLeaseSMax);
    uint64_t& until_ns = tenure_->lease.until_ns;
    until_ns = std::max(until_ns, now_ns + granted_s * kLeaseSecondNs);
  }
  return {};
}

Answer<Json> Election::read_leader() {
  return gateway_.call("kv/range", {{"key", encoded(prefix_ + kLeaderKey)}});
}

Answer<Json> Election::revoke() {
  return gateway_.call("lease/revoke", {{"ID", std::to_string(lease_id_)}});
}

}  // namespace obj::etcd
