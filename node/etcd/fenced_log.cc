// SPDX-License-Identifier: Apache-2.0
#include "node/etcd/fenced_log.hh"

#include <algorithm>
#include <cstddef>

#include "base/log.hh"
#include "base/parse.hh"
#include "base/result.hh"

namespace obj::etcd {
namespace {

constexpr const char* kValuesFolder = "decisions/";
constexpr size_t kValueNumberDigits = 20;
// One answer then has at most 3 MiB, and gRPC's default limit is 4 MiB.
constexpr size_t kValuesPerRead = 24;
// etcd's default quota is 2 GiB.
constexpr uint64_t kHistoryBytesMax = uint64_t{16} << 20;
constexpr uint64_t kRevisionBytes = 256;  // what etcd stores beside a value

}  // namespace

Answer<FencedLog::Progress> FencedLog::read_some() {
  const Json range{
      {"key", key_of(packed_.next_number())}, {"range_end", end_key()}, {"limit", kValuesPerRead}};
  const Json request{{"compare", fence()}, {"success", Json::array({{{"request_range", range}}})}};
  OBJ_TRY(const Json answer, gateway_.call("kv/txn", request));
  if (part_at(answer, "/succeeded") != true) return Progress::kDeposed;
  const Json& found = part_at(answer, "/responses/0/response_range");
  const size_t folder_bytes = (prefix_ + kValuesFolder).size();
  for (const Json& each : part_at(found, "/kvs")) {
    const std::string key = bytes_at(each, "/key");
    const auto number = parse_count(key.substr(std::min(folder_bytes, key.size())));
    if (!number || !packed_.read(*number, bytes_at(each, "/value"))) return Progress::kUnreadable;
  }
  return part_at(found, "/more") == true ? Progress::kMore : Progress::kDone;
}

// A repeated request must not bring back a value that has been erased since. So a write is done
// only while no value has its number or a greater one; the last value is never erased.
Answer<FencedLog::Progress> FencedLog::write_some() {
  const PackedLog::Write* const write = packed_.next_write();
  if (write == nullptr) return Progress::kDone;
  const std::string key = key_of(write->number);
  const Json is_last{
      {"key", key}, {"range_end", end_key()}, {"target", "CREATE"}, {"create_revision", 0}};
  Json steps = Json::array({{{"request_put", {{"key", key}, {"value", encoded(write->value)}}}}});
  if (write->erase_from < write->erase_to) {
    const Json range{{"key", key_of(write->erase_from)}, {"range_end", key_of(write->erase_to)}};
    steps.push_back({{"request_delete_range", range}});
  }
  const Json once{{"compare", Json::array({is_last})}, {"success", std::move(steps)}};
  const Json request{{"compare", fence()}, {"success", Json::array({{{"request_txn", once}}})}};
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
      {any_key(zero, prefix_ + kValuesFolder), any_key(prefix_ + kLeaderKey + zero, zero)});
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
  const std::string digits = std::to_string(number);
  const std::string zeros(kValueNumberDigits - digits.size(), '0');
  return encoded(prefix_ + kValuesFolder + zeros + digits);
}

// The colon follows the digits.
std::string FencedLog::end_key() const { return encoded(prefix_ + kValuesFolder + ':'); }

// The revision alone could match again in an etcd that has lost its data.
Json FencedLog::fence() const {
  const std::string key = encoded(prefix_ + kLeaderKey);
  const std::string term = std::to_string(tenure_.lease.epoch.term);
  return Json::array(
      {{{"key", key}, {"target", "CREATE"}, {"create_revision", term}},
       {{"key", key}, {"target", "LEASE"}, {"lease", std::to_string(tenure_.lease_id)}}});
}

}  // namespace obj::etcd
