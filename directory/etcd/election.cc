// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/election.hh"

#include <openssl/evp.h>

#include <algorithm>
#include <string_view>

#include "base/check.hh"
#include "base/log.hh"
#include "base/loop/jitter.hh"
#include "base/object_id.hh"
#include "base/parse.hh"
#include "base/result.hh"
#include "directory/etcd/gateway.hh"

namespace obj::etcd {
namespace {

// etcd renews no lease during an election of its own, which takes up to 2 s by default. The lease
// must outlast that, or all nodes would have to join a new epoch.
constexpr uint64_t kLeaseS = 3;
constexpr uint64_t kLeaseSMax = 3600;
// A second of etcd's counts as this much, since its clock may run faster than ours.
constexpr uint64_t kLeaseSecondNs = 980'000'000;

Json read_step(const std::string& key) { return {{"request_range", {{"key", encoded(key)}}}}; }

Json put_step(const std::string& key, const std::string& value, uint64_t lease_id = 0) {
  return {
      {"request_put",
       {{"key", encoded(key)}, {"value", encoded(value)}, {"lease", std::to_string(lease_id)}}}};
}

// Puts the key unless it exists.
Json create_step(const std::string& key, const std::string& value, uint64_t lease_id = 0) {
  const Json is_absent{{"key", encoded(key)}, {"target", "CREATE"}, {"create_revision", 0}};
  const Json txn{{"compare", Json::array({is_absent})},
                 {"success", Json::array({put_step(key, value, lease_id)})}};
  return {{"request_txn", txn}};
}

// Whoever reads etcd can test guesses of the secret against it, so each guess costs some time.
std::string fingerprint_of(std::string_view secret) {
  constexpr std::string_view kSalt = "objd cluster fingerprint";
  constexpr int kRounds = 10'000;
  ObjectId digest;
  OBJ_CHECK(::PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()),
                                reinterpret_cast<const unsigned char*>(kSalt.data()),
                                static_cast<int>(kSalt.size()), kRounds, ::EVP_sha256(),
                                static_cast<int>(digest.bytes.size()),
                                reinterpret_cast<unsigned char*>(digest.bytes.data())) == 1);
  return to_hex(digest);
}

}  // namespace

Secrets fingerprints_of(const Secrets& secrets) {
  Secrets fingerprints(fingerprint_of(secrets.own));
  if (secrets.accepted) fingerprints.accepted = fingerprint_of(*secrets.accepted);
  return fingerprints;
}

Answer<void> Election::turn(uint64_t now_ns) { return leadership_ ? renew(now_ns) : campaign(); }

void Election::resign() {
  leadership_.reset();
  if (lease_id_ != 0 && revoke()) lease_id_ = 0;
}

// If this fails, the next leader finds the store behind again.
void Election::drop_identity() {
  if (!leadership_) return;
  const Json leads{{"key", encoded(prefix_ + kLeaderKey)},
                   {"target", "LEASE"},
                   {"lease", std::to_string(lease_id_)}};
  const Json erase{{"request_delete_range", {{"key", encoded(prefix_ + kIdentityKey)}}}};
  (void)gateway_.call("kv/txn",
                      {{"compare", Json::array({leads})}, {"success", Json::array({erase})}});
}

// Reads the leader's key, if the keys are this cluster's. Keys without a fingerprint become that.
Answer<Json> Election::look() {
  const std::string key = prefix_ + kFingerprintKey;
  const Json reads = Json::array({read_step(key), read_step(prefix_ + kLeaderKey)});
  OBJ_TRY(const Json seen, gateway_.call("kv/txn", {{"success", reads}}));
  Json found = part_at(seen, "/responses/0/response_range/kvs/0");
  if (found.is_null()) {
    const Json steps = Json::array({create_step(key, fingerprints_.own), read_step(key)});
    OBJ_TRY(const Json created, gateway_.call("kv/txn", {{"success", steps}}));
    found = part_at(created, "/responses/1/response_range/kvs/0");
  }
  seen_fingerprint_ = bytes_at(found, "/value");
  const bool was_foreign =
      std::exchange(is_foreign_, seen_fingerprint_ != fingerprints_.own &&
                                     seen_fingerprint_ != fingerprints_.accepted);
  if (!is_foreign_) return part_at(seen, "/responses/1/response_range");
  const std::string why = "etcd's keys under " + prefix_ +
                          " belong to a cluster with another secret; give this cluster its own "
                          "etcd_prefix, or if its secret has changed, run `etcdctl put " +
                          key + " " + fingerprints_.own + "`";
  if (!was_foreign) log::error("etcd_prefix_taken", {{"cause", why}});
  return std::unexpected(why);
}

Answer<void> Election::campaign() {
  OBJ_TRY(const Json seen, look());
  if (!part_at(seen, "/kvs/0").is_null()) {
    // The key may be ours from a term that has ended, or from a campaign whose answer was lost.
    if (lease_id_ == 0 || number_at(seen, "/kvs/0/lease") != lease_id_) return {};
    if (!revoke()) return {};
  }
  OBJ_TRY(const Json granted, gateway_.call("lease/grant", {{"TTL", kLeaseS}}));
  lease_id_ = number_at(granted, "/ID");
  if (lease_id_ == 0) return std::unexpected("etcd grants no lease; check the setting `etcd`");

  // An etcd that has lost its data counts revisions anew, so it must not get its old identity.
  random_ = Jitter(random_).next();
  const Json is_ours{{"key", encoded(prefix_ + kFingerprintKey)},
                     {"target", "VALUE"},
                     {"value", encoded(seen_fingerprint_)}};
  Json win = create_step(prefix_ + kLeaderKey, name_, lease_id_);
  win["request_txn"]["success"].push_back(put_step(prefix_ + kFingerprintKey, fingerprints_.own));
  const Json who_leads = read_step(prefix_ + kLeaderKey);
  const Json identity = read_step(prefix_ + kIdentityKey);
  const Json steps = Json::array(
      {win, create_step(prefix_ + kIdentityKey, std::to_string(random_ | 1)), who_leads, identity});
  // A repeated request finds the fingerprint that the first has written. Its answer needs the same
  // reads in the same places.
  const Json reads = Json::array({who_leads, identity, who_leads, identity});
  OBJ_TRY(const Json outcome, gateway_.call("kv/txn", {{"compare", Json::array({is_ours})},
                                                       {"success", steps},
                                                       {"failure", reads}}));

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
  leadership_ = {lease_id_,
                 {.epoch = {*store, number_at(leader, "/create_revision")}, .until_ns = 0}};
  return {};
}

// A member that was etcd's leader confirms renewals for a while after it was deposed. So a renewal
// counts only if a read, which needs a quorum, then succeeds in the same Raft term.
Answer<void> Election::renew(uint64_t now_ns) {
  OBJ_TRY(const Json renewed,
          gateway_.call("lease/keepalive", {{"ID", std::to_string(lease_id_)}}));
  OBJ_TRY(const Json seen, read_leader());
  if (number_at(seen, "/kvs/0/lease") != lease_id_ ||
      number_at(seen, "/kvs/0/create_revision") != leadership_->lease.epoch.term) {
    leadership_.reset();
  } else if (number_at(renewed, "/result/header/raft_term") ==
             number_at(seen, "/header/raft_term")) {
    const uint64_t granted_s = std::min(number_at(renewed, "/result/TTL"), kLeaseSMax);
    uint64_t& until_ns = leadership_->lease.until_ns;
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
