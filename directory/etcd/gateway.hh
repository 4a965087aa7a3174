// SPDX-License-Identifier: Apache-2.0
// directory/etcd/gateway.hh -- requests to etcd's JSON gateway: the seam, how etcd spells values,
// and the implementation over HTTP with failover between etcd's members.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "spill/s3/http.hh"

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

// What an administrator should do about these refusals or alarms.
std::string advice_for(std::string_view causes);

// Keys and values are in base64, and 64-bit numbers are strings.
std::string encoded(std::string_view bytes);
// These take a JSON pointer. etcd leaves out what is zero or empty, and so they return that for a
// part that is missing or malformed.
const Json& part_at(const Json& answer, std::string_view pointer);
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

// A call asks the member that answered last. If that one fails or is slow, the call also asks the
// next one, and takes the first success, or a refusal that all members would give. So a hung member
// costs one short delay, and an etcd that is slow as a whole still gets its time.
//
// Threads: call() on one at a time; set_interrupted() from any.
class HttpGateway : public Gateway, private s3::HttpCompletions {
 public:
  struct Timeouts {
    uint64_t before_next_ns = 0;  // until the next member is asked as well
    uint64_t request_ns = 0;      // for each member
  };

  // REQUIRES: `urls` is not empty.
  HttpGateway(std::vector<std::string> urls, std::unique_ptr<s3::HttpTransport> transport,
              Timeouts timeouts);

  Answer<Json> call(std::string_view path, const Json& request) override;
  // While this is set, calls fail at once, the running one too.
  void set_interrupted(bool is_interrupted) { is_interrupted_ = is_interrupted; }

 private:
  void on_http_done(uint64_t cookie, const Result<s3::HttpAnswer>& answer) override;
  std::string why_all_failed() const;

  const std::vector<std::string> urls_;
  const std::unique_ptr<s3::HttpTransport> transport_;
  const Timeouts timeouts_;
  std::atomic<bool> is_interrupted_ = false;
  size_t preferred_ = 0;

  // Of the running call. A request's cookie is the index of its member.
  std::optional<Json> answer_;
  std::vector<std::string> failures_;
  bool is_settled_ = false;  // no other member could change the result
};

}  // namespace obj::etcd
