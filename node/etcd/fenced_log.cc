// SPDX-License-Identifier: Apache-2.0
#include "node/etcd/fenced_log.hh"

#include "base/log.hh"
#include "base/result.hh"
#include "node/etcd/gateway.hh"

namespace obj::etcd {
namespace {

// etcd's default quota is 2 GiB.
constexpr uint64_t kHistoryBytesMax = uint64_t{16} << 20;
constexpr uint64_t kRevisionBytes = 256;  // what etcd stores beside a value

}  // namespace

// A repeated request must not bring back a value that has been erased since. So a write is done
// only while no value has its number or a greater one; the last value is never erased.
Answer<FencedLog::Progress> FencedLog::write_some() {
  const PackedLog::Write* const write = packed_.next_write();
  if (write == nullptr) return Progress::kDone;
  const std::string key = key_of(write->number);
  const Json is_last{{"key", key},
                     {"range_end", encoded(prefix_ + kValuesEnd)},
                     {"target", "CREATE"},
                     {"create_revision", 0}};
  Json steps = Json::array({{{"request_put", {{"key", key}, {"value", encoded(write->value)}}}}});
  if (write->erase_from < write->erase_to) {
    const Json range{{"key", key_of(write->erase_from)}, {"range_end", key_of(write->erase_to)}};
    steps.push_back({{"request_delete_range", range}});
  }
  const Json once{{"compare", Json::array({is_last})}, {"success", std::move(steps)}};
  Json conditions = fence();
  // An etcd that was restored within one lease has the leader's key, and lacks the last values.
  if (write->number > 1) {
    conditions.push_back({{"key", key_of(write->number - 1)},
                          {"range_end", encoded(prefix_ + kValuesEnd)},
                          {"target", "CREATE"},
                          {"result", "GREATER"},
                          {"create_revision", 0}});
  }
  const Json request{{"compare", std::move(conditions)},
                     {"success", Json::array({{{"request_txn", once}}})}};
  OBJ_TRY(const Json answer, gateway_.call("kv/txn", request));
  if (part_at(answer, "/succeeded") != true) return Progress::kDeposed;
  history_bytes_ += write->value.size() + kRevisionBytes;
  packed_.on_written();
  return Progress::kMore;
}

void FencedLog::compact_if_due() {
  if (history_bytes_ < compact_at_bytes_) return;
  compact_at_bytes_ = history_bytes_ + kHistoryBytesMax;
  const auto any_key = [](const std::string& from, const std::string& to) {
    const Json range{
        {"key", encoded(from)}, {"range_end", encoded(to)}, {"limit", 1}, {"keys_only", true}};
    return Json{{"request_range", range}};
  };
  // A zero byte is the least key, and as the end of a range it means no end.
  const std::string zero(1, '\0');
  const Json others = Json::array(
      {any_key(zero, prefix_ + kValuesBegin), any_key(prefix_ + kLeaderKey + zero, zero)});
  const Answer<Json> seen = gateway_.call("kv/txn", {{"success", others}});
  if (!seen) return;
  if (part_at(*seen, "/responses/0/response_range/kvs").empty() &&
      part_at(*seen, "/responses/1/response_range/kvs").empty()) {
    const std::string revision = std::to_string(number_at(*seen, "/header/revision"));
    // It fails if etcd has compacted by itself, and the next time makes up for any other failure.
    (void)gateway_.call("kv/compaction", {{"revision", revision}});
  } else if (!std::exchange(has_told_of_sharing_, true)) {
    log::info("etcd_shared", {{"note", "etcd has other keys, so objd does not compact its history"},
                              {"mend", "run etcd with --auto-compaction-retention"}});
  }
}

std::string FencedLog::key_of(uint64_t number) const {
  return encoded(prefix_ + value_key(number));
}

// The revision alone could match again in an etcd that has lost its data.
Json FencedLog::fence() const {
  const std::string key = encoded(prefix_ + kLeaderKey);
  const std::string term = std::to_string(tenure_.lease.epoch.term);
  return Json::array(
      {{{"key", key}, {"target", "CREATE"}, {"create_revision", term}},
       {{"key", key}, {"target", "LEASE"}, {"lease", std::to_string(tenure_.lease_id)}}});
}

}  // namespace obj::etcd
