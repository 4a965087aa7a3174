// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_request.hh"

#include <algorithm>

#include "spill/s3/documents.hh"

namespace obj::s3 {
namespace {

// "FIRST-LAST", as both Range and Content-Range write it.
std::string first_to_last(const ByteRange& range) {
  return std::to_string(range.offset) + '-' + std::to_string(range.offset + range.size_bytes - 1);
}

std::string_view parameter(const S3Request& request, const std::string& name) {
  const auto found = request.query.find(name);
  return found == request.query.end() ? std::string_view() : found->second;
}

uint64_t received_bytes(const S3Request& request, const HttpAnswer& answer) {
  return request.into.empty() ? answer.text.size() : answer.into_bytes;
}

bool has_no_body(const HttpAnswer& answer) {
  return answer.text.find_first_not_of(" \t\r\n") == std::string::npos;
}

// A page that points to itself as the next one would be requested for ever.
bool is_key_listing(const S3Request& request, const HttpAnswer& answer) {
  const auto listing = decode_key_listing(answer.text);
  if (!listing) return false;
  if (!listing->next.empty() && listing->next == parameter(request, "continuation-token")) {
    return false;
  }
  return std::ranges::all_of(listing->keys, [&](const ListedKey& each) {
    return each.key.starts_with(parameter(request, "prefix"));
  });
}

bool is_upload_listing(const S3Request& request, const HttpAnswer& answer) {
  const auto listing = decode_upload_listing(answer.text);
  if (!listing) return false;
  return listing->next_key.empty() || listing->next_key != parameter(request, "key-marker") ||
         listing->next_upload_id != parameter(request, "upload-id-marker");
}

bool is_requested_range(const S3Request& request, const HttpAnswer& answer) {
  if (!request.range || received_bytes(request, answer) != request.range->size_bytes) return false;
  if (!answer.content_range.empty()) {
    const std::string start = "bytes " + first_to_last(*request.range) + '/';
    if (!answer.content_range.starts_with(start)) return false;
    const std::string total = answer.content_range.substr(start.size());
    const uint64_t key_bytes = request.range->key_bytes;
    return key_bytes == 0 || total == "*" || total == std::to_string(key_bytes);
  }
  // A server may answer 200 if the range covers the whole key.
  return answer.status == 200 && request.range->offset == 0 && !answer.etag.empty();
}

}  // namespace

std::string range_header(const ByteRange& range) { return "bytes=" + first_to_last(range); }

bool is_result_of(const S3Request& request, const HttpAnswer& answer) {
  // 202 only promises to do the work later.
  if (answer.status / 100 != 2 || answer.status == 202) return false;
  if (request.method == "DELETE") {
    return has_no_body(answer) ||
           (request.query.contains("uploadId") && is_abort_result(answer.text));
  }
  if (request.method == "PUT") return has_no_body(answer) && !answer.etag.empty();
  if (request.method == "POST" && request.query.contains("uploads")) {
    const auto upload = decode_created_upload(answer.text);
    return upload && request.matches_key(upload->key);
  }
  if (request.method == "POST") {
    const auto key = decode_completed_key(answer.text);
    return key && request.matches_key(*key);
  }
  if (!request.key.empty()) return is_requested_range(request, answer);
  return request.query.contains("uploads") ? is_upload_listing(request, answer)
                                           : is_key_listing(request, answer);
}

bool reports_shorter_key(const S3Request& request, const HttpAnswer& answer) {
  if (!request.range || answer.status != 206) return false;
  const ByteRange got{request.range->offset, received_bytes(request, answer)};
  return got.size_bytes < request.range->size_bytes &&
         answer.content_range ==
             "bytes " + first_to_last(got) + '/' + std::to_string(got.offset + got.size_bytes);
}

}  // namespace obj::s3
