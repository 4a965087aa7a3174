// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/s3_request_test.cc -- each call accepts its own result and no other answer.
#include "spill/s3/s3_request.hh"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace obj::s3::s3_request_test {
namespace {

HttpAnswer answer(uint32_t status, const std::string& text, const std::string& etag = "",
                  const std::string& content_range = "") {
  HttpAnswer answer;
  answer.status = status;
  answer.text = text;
  answer.etag = etag;
  answer.content_range = content_range;
  return answer;
}

HttpAnswer document(const std::string& root, const std::string& inside) {
  return answer(200, '<' + root + '>' + inside + "</" + root + '>');
}

struct Call {
  S3Request request;
  HttpAnswer result;
};

// No call's result is the result of another one, except that a DELETE accepts any empty answer.
std::vector<Call> calls() {
  return {
      {{.method = "PUT", .key = "k"}, answer(200, "", "e")},
      {{.method = "GET", .key = "k", .range = ByteRange{4, 3}},
       answer(206, "abc", "e", "bytes 4-6/9")},
      {{.method = "GET", .query = {{"list-type", "2"}}},
       document("ListBucketResult", "<IsTruncated>false</IsTruncated>")},
      {{.method = "GET", .query = {{"uploads", ""}}}, document("ListMultipartUploadsResult", "")},
      {{.method = "POST", .key = "k", .query = {{"uploads", ""}}},
       document("InitiateMultipartUploadResult", "<Key>p/k</Key><UploadId>u</UploadId>")},
      {{.method = "POST", .key = "k", .query = {{"uploadId", "u"}}},
       document("CompleteMultipartUploadResult", "<Key>p/k</Key><ETag>e</ETag>")}};
}

TEST(ResultOfACall, is_not_the_result_of_another_call) {
  const std::vector<Call> all = calls();
  for (size_t asked = 0; asked < all.size(); asked++) {
    for (size_t got = 0; got < all.size(); got++) {
      EXPECT_EQ(is_result_of(all[asked].request, all[got].result), asked == got)
          << asked << ' ' << got;
    }
  }
}

TEST(ResultOfACall, is_never_a_page_or_an_empty_answer) {
  for (const Call& call : calls()) {
    for (const HttpAnswer& other :
         {answer(200, ""), answer(204, ""), answer(200, "  \n"), answer(202, "", "e"),
          answer(200, "<html>Sign in</html>", "e"), answer(200, "<Error><Code>InternalErr")}) {
      EXPECT_FALSE(is_result_of(call.request, other)) << call.request.method << other.text;
    }
  }
}

TEST(ResultOfACall, to_delete_has_no_body) {
  const S3Request request{.method = "DELETE", .key = "k"};
  EXPECT_TRUE(is_result_of(request, answer(204, "")));
  EXPECT_TRUE(is_result_of(request, answer(200, "")));
  EXPECT_FALSE(is_result_of(request, answer(200, "<html>Sign in</html>")));
  EXPECT_FALSE(is_result_of(request, answer(404, "")));
}

TEST(ResultOfACall, to_complete_an_upload_has_the_key_or_an_etag) {
  const S3Request request{.method = "POST", .key = "k", .query = {{"uploadId", "u"}}};
  const char* const root = "CompleteMultipartUploadResult";
  EXPECT_TRUE(is_result_of(request, document(root, "<Key>p/k</Key><ETag></ETag>")));
  EXPECT_TRUE(is_result_of(request, document(root, "<ETag>e</ETag>")));
  EXPECT_FALSE(is_result_of(request, document(root, "<Key></Key><ETag></ETag>")));
}

TEST(ResultOfACall, to_abort_an_upload_may_be_a_document) {
  const HttpAnswer aborted = document("AbortMultipartUploadOutput", "");
  const S3Request request{.method = "DELETE", .key = "k", .query = {{"uploadId", "u"}}};
  EXPECT_TRUE(is_result_of(request, aborted));
  EXPECT_FALSE(is_result_of(request, document("html", "")));
  EXPECT_FALSE(is_result_of({.method = "DELETE", .key = "k"}, aborted));
}

TEST(ResultOfACall, does_not_name_another_key) {
  for (Call& call : calls()) {
    if (call.request.method != "POST") continue;
    call.request.key = "other";
    EXPECT_FALSE(is_result_of(call.request, call.result));
  }
}

TEST(ResultOfACall, to_read_has_exactly_the_requested_range) {
  S3Request request{.method = "GET", .key = "k", .range = ByteRange{4, 3}};
  for (const HttpAnswer& wrong :
       {answer(206, "ab", "e", "bytes 4-6/9"), answer(206, "abcd", "e", "bytes 4-6/9"),
        answer(206, "abc", "e", "bytes 0-2/9"), answer(206, "abc", "e"), answer(200, "abc", "e")}) {
    EXPECT_FALSE(is_result_of(request, wrong)) << wrong.text << ' ' << wrong.content_range;
    EXPECT_FALSE(reports_shorter_key(request, wrong));
  }
  EXPECT_TRUE(reports_shorter_key(request, answer(206, "ab", "e", "bytes 4-5/6")));
  request.range = ByteRange{4, 3, 9};
  EXPECT_TRUE(is_result_of(request, answer(206, "abc", "e", "bytes 4-6/9")));
  EXPECT_FALSE(is_result_of(request, answer(206, "abc", "e", "bytes 4-6/90"))) << "another file";
  request.range = ByteRange{0, 3};
  EXPECT_TRUE(is_result_of(request, answer(200, "abc", "e"))) << "the whole key";
  EXPECT_FALSE(is_result_of(request, answer(200, "abc")));
}

TEST(ResultOfACall, to_list_stays_in_the_prefix_and_advances) {
  const HttpAnswer page =
      document("ListBucketResult",
               "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"
               "<Contents><Key>a/k</Key><Size>1</Size></Contents>");
  EXPECT_TRUE(is_result_of({.method = "GET", .query = {{"prefix", "a/"}}}, page));
  EXPECT_FALSE(is_result_of({.method = "GET", .query = {{"prefix", "b/"}}}, page));
  EXPECT_FALSE(is_result_of({.method = "GET", .query = {{"continuation-token", "t"}}}, page));
  EXPECT_FALSE(
      is_result_of({.method = "GET", .query = {{"uploads", ""}, {"key-marker", "k"}}},
                   document("ListMultipartUploadsResult",
                            "<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker>")));
}

}  // namespace
}  // namespace obj::s3::s3_request_test
