// SPDX-License-Identifier: Apache-2.0
#include "node/etcd/log_copy.hh"

#include <cstddef>

#include "base/parse.hh"
#include "base/result.hh"
#include "node/etcd/gateway.hh"

namespace obj::etcd {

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

}  // namespace obj::etcd
