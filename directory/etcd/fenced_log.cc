// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/fenced_log.hh"

#include <cstddef>

#include "base/log.hh"
#include "base/parse.hh"
#include "base/result.hh"
#include "directory/etcd/gateway.hh"

namespace obj::etcd {
namespace {

// etcd's default quota is 2 GiB.
constexpr uint64_t kHistoryBytesMax = uint64_t{16} << 20;
constexpr uint64_t kRevisionBytes = 256;  // what etcd stores beside a value

}  // namespace

// The leader never changes a value, and gives each new one a greater key.
Answer<void> LogCopy::catch_up() {
  // One answer then has at most 3 MiB, and gRPC's default limit is 4 MiB.
  constexpr size_t kValuesPerRead = 24;
  if (auto dropped = drop_stale_values(); !dropped) return dropped;
  while (true) {
    const std::string from =
        values_.empty() ? prefix_ + kValuesBegin : values_.rbegin()->first + '\0';
    const Json range{{"key", encoded(from)},
                     {"range_end", encoded(prefix_ + kValuesEnd)},
                     {"limit", kValuesPerRead}};
    OBJ_TRY(const Json found, gateway_.call("kv/range", range));
    for (const Json& each : part_at(found, "/kvs")) {
      values_[bytes_at(each, "/key")] = {number_at(each, "/mod_revision"),
                                         bytes_at(each, "/value")};
    }
    if (part_at(found, "/more") != true) return {};
  }
}

// Keeps the first values of the log, up to one that the copy lacks.
Answer<void> LogCopy::drop_stale_values() {
  const Json identity{{"key", encoded(prefix_ + kIdentityKey)}};
  const Json keys{{"key", encoded(prefix_ + kValuesBegin)},
                  {"range_end", encoded(prefix_ + kValuesEnd)},
                  {"keys_only", true}};
  const Json steps = Json::array({{{"request_range", identity}}, {{"request_range", keys}}});
  OBJ_TRY(const Json answer, gateway_.call("kv/txn", {{"success", steps}}));
  const std::string store = bytes_at(answer, "/responses/0/response_range/kvs/0/value");
  if (std::exchange(identity_, store) != store) values_.clear();
  std::map<std::string, Value> kept;
  const Json& listed = part_at(answer, "/responses/1/response_range/kvs");
  for (const Json& each : listed) {
    const auto known = values_.find(bytes_at(each, "/key"));
    if (known == values_.end() || known->second.revision != number_at(each, "/mod_revision")) break;
    kept.insert(values_.extract(known));
  }
  values_ = std::move(kept);
  return {};
}

std::optional<PackedLog> LogCopy::take() {
  // No leader counts so far, and later writes need numbers above the last one.
  constexpr uint64_t kNumberMax = uint64_t{1} << 63;
  PackedLog log;
  for (auto& [key, value] : std::exchange(values_, {})) {
    const auto number = parse_count(key.substr(key.rfind('/') + 1));
    if (!number || *number > kNumberMax || key != prefix_ + value_key(*number)) return std::nullopt;
    if (!log.read(*number, std::move(value.bytes))) return std::nullopt;
  }
  return log;
}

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
    log::warn("etcd_shared", {{"note", "etcd has other keys, so objd does not compact its history"},
                              {"mend", "run etcd with --auto-compaction-retention"}});
  }
}

std::string FencedLog::key_of(uint64_t number) const {
  return encoded(prefix_ + value_key(number));
}

// The revision alone could match again in an etcd that has lost its data.
Json FencedLog::fence() const {
  const std::string key = encoded(prefix_ + kLeaderKey);
  const std::string term = std::to_string(leadership_.lease.epoch.term);
  return Json::array(
      {{{"key", key}, {"target", "CREATE"}, {"create_revision", term}},
       {{"key", key}, {"target", "LEASE"}, {"lease", std::to_string(leadership_.lease_id)}}});
}

}  // namespace obj::etcd
