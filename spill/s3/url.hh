// SPDX-License-Identifier: Apache-2.0
// spill/s3/url.hh -- s3://BUCKET/PREFIX?region=R&endpoint=E, and where requests to it go.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hh"

namespace obj::s3 {

inline constexpr std::string_view kDefaultRegion = "us-east-1";

// A bucket, and the part of it that is ours.
struct Store {
  enum class Addressing : uint8_t {
    kDefault,
    kPath,     // https://HOST/BUCKET/KEY
    kVirtual,  // https://BUCKET.HOST/KEY
  };

  std::string bucket;
  std::string prefix;  // without slashes at its ends; may be empty
  std::string region{kDefaultRegion};
  bool is_region_fixed = false;  // the URL names it, so neither environment nor server changes it
  std::string profile;           // empty: the URL names none
  bool tls = true;
  std::string endpoint;       // host or host:port; empty: AWS's own for the region
  std::string endpoint_path;  // before every path: empty, or with a leading and no trailing slash
  Addressing addressing = Addressing::kDefault;
};

// Parameters, each at most once: `region`; `profile`; `endpoint`, as for with_endpoint() (default:
// AWS's own for the region, over TLS); `addressing`, `path` or `virtual` (default: virtual for AWS,
// path for an endpoint, and for a bucket with a dot, which no certificate of AWS covers). No
// escapes: buckets, prefixes and hosts are of letters that need none.
// kInvalid, with the rule that is broken in Error::where.
Result<Store> parse_store(std::string_view url);

// `endpoint`: http:// or https://, a host name or [IPv6 address], and perhaps a port and a path.
// kInvalid, as above.
Result<Store> with_endpoint(Store store, std::string_view endpoint);

bool is_region(std::string_view text);

// The server's host or host:port, without the bucket.
std::string authority_of(const Store& store);
// The header `host`.
std::string host_of(const Store& store);
// The path of a request, not encoded. key: of an object, without the prefix; empty: the bucket.
std::string path_of(const Store& store, std::string_view key);

}  // namespace obj::s3
