// SPDX-License-Identifier: Apache-2.0
// spill/s3/s3_request.hh -- one call to S3, and the test of whether an answer is its result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "spill/s3/http.hh"

namespace obj::s3 {

struct ByteRange {
  uint64_t offset = 0;
  uint64_t size_bytes = 0;  // 1 or more
  uint64_t key_bytes = 0;   // the size of the whole key; 0: not known
};
// The value of the header `range`, such as "bytes=0-95".
std::string range_header(const ByteRange& range);

struct S3Request {
  std::string method = {};
  std::string key = {};  // without the store's prefix; empty: the bucket itself
  std::map<std::string, std::string> query = {};
  // Every GET of a key needs one: the known length is what tells the key from a gateway's page.
  std::optional<ByteRange> range = {};
  std::vector<std::span<const std::byte>> body = {};  // stays until the end, as `into` does
  std::string text = {};                              // the body, where that is a small document
  std::vector<std::span<std::byte>> into = {};
  bool is_slow = false;      // the server may work for minutes before it answers
  bool is_question = false;  // whether the server answers: one try, and also while suspended
  ByteCounter sent_bytes = nullptr;  // of the body, in the first try

  // False if a document names `whole_key` and that is another key. Servers may leave it empty.
  bool matches_key(std::string_view whole_key) const {
    return whole_key.empty() || whole_key.ends_with(key);
  }
};

// True if `answer` is the complete result that S3 defines for `request`. A 2xx status alone proves
// nothing: gateways send their own pages with it, and S3 sends the status of
// CompleteMultipartUpload before it knows the outcome. docs/internals/spill_format.md has a table.
bool is_result_of(const S3Request& request, const HttpAnswer& answer);

// True if `answer` consistently says that the key ends before the requested range does.
bool reports_shorter_key(const S3Request& request, const HttpAnswer& answer);

}  // namespace obj::s3
