// SPDX-License-Identifier: Apache-2.0
// spill/s3/documents.hh -- what the XML documents of S3 say: listings, uploads, errors.
//
// "Actions" of the S3 API reference: ListObjectsV2, ListMultipartUploads, CreateMultipartUpload,
// CompleteMultipartUpload, Error responses. Each decoder returns kInvalid unless the text is
// exactly one complete document of its kind.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hh"

namespace obj::s3 {

struct ListedKey {
  std::string key;  // whole, prefix included
  uint64_t size_bytes = 0;
  int64_t modified_s = 0;  // since 1970, by the server's clock; 0: it does not say
};
struct KeyListing {
  std::vector<ListedKey> keys;
  std::string next;  // continuation-token of the next page; empty: this is the last
};
Result<KeyListing> decode_key_listing(std::string_view xml);

struct ListedUpload {
  std::string key;
  std::string upload_id;
};
struct UploadListing {
  std::vector<ListedUpload> uploads;
  std::string next_key;  // markers of the next page; empty: this is the last
  std::string next_upload_id;
};
Result<UploadListing> decode_upload_listing(std::string_view xml);

// The results of CreateMultipartUpload and CompleteMultipartUpload. A key is empty if the server
// does not repeat it.
Result<ListedUpload> decode_created_upload(std::string_view xml);
Result<std::string> decode_completed_key(std::string_view xml);

// AWS answers AbortMultipartUpload without a body; some versions of SeaweedFS send this document.
bool is_abort_result(std::string_view xml);

// The body of CompleteMultipartUpload: the parts' etags, the first part's first.
std::string encode_parts(std::span<const std::string> etags);

// An <Error> document. Every field but the code may be empty.
struct ServerError {
  std::string code;  // such as NoSuchKey
  std::string message;
  std::string key;
  std::string region;  // the one that the request should have been signed for
};
Result<ServerError> decode_error(std::string_view xml);

}  // namespace obj::s3
