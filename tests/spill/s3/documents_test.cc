// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/documents_test.cc -- what the XML of S3 says, and what is no such document.
//
// The samples have the shape that the S3 API reference shows.
#include "spill/s3/documents.hh"

#include <gtest/gtest.h>

namespace obj::s3 {
namespace {

TEST(KeyListing, has_keys_with_sizes_and_a_token_for_the_rest) {
  const auto listing = decode_key_listing(
      R"(<?xml version="1.0" encoding="UTF-8"?>
      <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
        <Name>bucket</Name><Prefix/><KeyCount>2</KeyCount><IsTruncated>true</IsTruncated>
        <NextContinuationToken>a&amp;b==</NextContinuationToken>
        <Contents><Key>one &#x26; &lt;two&gt;</Key><Size>434234</Size></Contents>
        <Contents><Key>three</Key><Size>0</Size>
        <LastModified>2001-09-09T01:46:40.000Z</LastModified><ETag>&quot;x&quot;</ETag></Contents>
      </ListBucketResult>)");
  ASSERT_TRUE(listing.has_value());
  ASSERT_EQ(listing->keys.size(), 2U);
  EXPECT_EQ(listing->keys[0].key, "one & <two>");
  EXPECT_EQ(listing->keys[0].size_bytes, 434234U);
  EXPECT_EQ(listing->keys[1].size_bytes, 0U);
  EXPECT_EQ(listing->keys[0].modified_s, 0) << "not told";
  EXPECT_EQ(listing->keys[1].modified_s, 1'000'000'000);
  EXPECT_EQ(listing->next, "a&b==");
}

TEST(KeyListing, is_refused_when_part_of_it_would_be_lost) {
  for (const char* const xml :
       {"", "<html/>", "<ListBucketResult>", "<ListBucketResult/>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
        "<ListBucketResult><IsTruncated>false</IsTruncated>"
        "<Contents><Key>a</Key></Contents></ListBucketResult>",
        "<ListBucketResult><IsTruncated>false</IsTruncated>"
        "<Contents><Key>a</Key><Size>-1</Size></Contents></ListBucketResult>"}) {
    EXPECT_FALSE(decode_key_listing(xml).has_value()) << xml;
  }
}

TEST(UploadListing, has_uploads_and_markers) {
  const auto listing = decode_upload_listing(
      "<ListMultipartUploadsResult><IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker>"
      "<NextUploadIdMarker>u</NextUploadIdMarker><Upload><Key>a</Key><UploadId>7</UploadId>"
      "</Upload></ListMultipartUploadsResult>");
  ASSERT_TRUE(listing.has_value());
  ASSERT_EQ(listing->uploads.size(), 1U);
  EXPECT_EQ(listing->uploads[0].upload_id, "7");
  EXPECT_EQ(listing->next_key, "k");
  EXPECT_EQ(listing->next_upload_id, "u");
}

TEST(Parts, are_numbered_from_one_and_escaped) {
  const std::vector<std::string> etags{"\"a\"", "<b&"};
  EXPECT_EQ(encode_parts(etags),
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>\"a\"</ETag></Part>"
            "<Part><PartNumber>2</PartNumber><ETag>&lt;b&amp;</ETag></Part>"
            "</CompleteMultipartUpload>");
}

TEST(Document, may_have_blanks_a_declaration_and_namespace_prefixes) {
  for (const char* const xml : {" \n<?xml version=\"1.0\"?>\n  <Error><Code>A</Code></Error>\n",
                                "\xEF\xBB\xBF<Error><!-- c --><Code><![CDATA[A]]></Code></Error>",
                                "<s3:Error xmlns:s3=\"x\"><s3:Code>A</s3:Code></s3:Error>"}) {
    EXPECT_EQ(decode_error(xml).value_or(ServerError{}).code, "A") << xml;
  }
}

TEST(Document, is_refused_if_it_is_cut_anywhere) {
  const std::string whole =
      "<?xml version=\"1.0\"?> <CompleteMultipartUploadResult xmlns=\"x\"><Key>k</Key>"
      "<ETag>&quot;e&quot;</ETag></CompleteMultipartUploadResult>";
  EXPECT_EQ(decode_completed_key(whole).value_or(""), "k");
  for (size_t size = 0; size < whole.size(); size++) {
    EXPECT_FALSE(decode_completed_key(whole.substr(0, size)).has_value()) << size;
  }
}

TEST(Document, is_refused_if_anything_stands_beside_its_root) {
  const std::string good = "<Error><Code>A</Code></Error>";
  std::string deep;
  for (int i = 0; i < 100'000; i++) deep += "<a>";
  for (const std::string& xml : {good + good, good + "x", good + "<", "x" + good, good + "<a>",
                                 good + '\0' + good, "<!DOCTYPE Error>" + good, deep + good}) {
    EXPECT_FALSE(decode_error(xml).has_value()) << xml.substr(0, 60);
  }
}

}  // namespace
}  // namespace obj::s3
