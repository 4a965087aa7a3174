// SPDX-License-Identifier: Apache-2.0
// node/etcd/gateway.hh -- seam: requests to etcd's JSON gateway, and how it spells their values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

namespace obj::etcd {

using Json = nlohmann::json;
// An error is a sentence that names etcd, the cause and the fix.
template <class Value>
using Answer = std::expected<Value, std::string>;

// Threads: one at a time.
class Gateway {
 public:
  virtual ~Gateway() = default;

  // Blocks. `path` follows /v3/. etcd may carry out a request several times, also after a failure
  // or long after the call, so each request must be harmless when it is repeated.
  virtual Answer<Json> call(std::string_view path, const Json& request) = 0;
};

// Keys and values are in base64, and 64-bit numbers are strings.
std::string encoded(std::string_view bytes);
// These take a JSON pointer. etcd leaves out what is zero or empty, and so they return that for a
// part that is missing or malformed.
const Json& part_at(const Json& answer, const std::string& pointer);
std::string bytes_at(const Json& answer, const std::string& pointer);
uint64_t number_at(const Json& answer, const std::string& pointer);

// The keys that the directories use in etcd, in their order.
inline constexpr const char* kValuesBegin = "decisions/";
inline constexpr const char* kValuesEnd = "decisions/:";  // the colon follows the digits
inline constexpr const char* kFingerprintKey = "fingerprint";
inline constexpr const char* kIdentityKey = "identity";
inline constexpr const char* kLeaderKey = "leader";

inline std::string value_key(uint64_t number) {
  constexpr size_t kDigits = 20;
  const std::string digits = std::to_string(number);
  return kValuesBegin + std::string(kDigits - digits.size(), '0') + digits;
}

}  // namespace obj::etcd
