// SPDX-License-Identifier: Apache-2.0
// spill/s3/trouble.hh -- what a failed request means, whether another try can help, and when.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.hh"
#include "spill/s3/http.hh"
#include "spill/s3/s3_request.hh"

namespace obj::s3 {

struct Trouble {
  Error error;  // `where` is a sentence for operators: cause and mend
  bool may_pass = false;
  bool is_about_keys = false;       // other credentials would help
  bool leaves_doubt = false;        // the server may have done it all the same, or do it yet
  bool is_about_region = false;     // the request was signed for the wrong region
  bool needs_md5 = false;           // the bucket takes no body without a checksum
  uint32_t tries_max = UINT32_MAX;  // fewer than usual where a repeated answer is to be believed
  std::string region = {};          // the bucket's, if the server named it
  // The server's status, code and message as one printable line. Empty: no answer came.
  std::string answer = {};
};

// Returns nothing only if the answer is_result_of() the request. An answer that is neither that nor
// an S3 error comes from a gateway or was cut off, and is worth another try.
//
//   kNotFound  NoSuchKey or NoSuchUpload       kDisconnected, kTimeout  as the transport says
//   kInvalid   bytes were damaged on the way   kLimit                   a quota is used up
//   kSystem    everything else: credentials, bucket, region, clock, the server's own failures
std::optional<Trouble> trouble_of(const S3Request& request, const Result<HttpAnswer>& answer);

// Between tries: doubled each time, and spread, so that nodes that failed together do not come back
// together.
struct RetryOptions {
  uint32_t tries_max = 7;
  uint64_t first_ns = 100'000'000;
  uint64_t most_ns = 10'000'000'000;
};
// After `tries` of them failed, 1 or more. random: any number.
uint64_t retry_delay_ns(const RetryOptions& options, uint32_t tries, uint64_t random);

}  // namespace obj::s3
