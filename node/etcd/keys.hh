// SPDX-License-Identifier: Apache-2.0
// node/etcd/keys.hh -- the names of objd's keys in etcd, which follow the prefix.
// See "In etcd" in docs/internals/decision_stores.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace obj::etcd {

// In their order.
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
