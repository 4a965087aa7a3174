// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/aws_file_test.cc -- credentials and config files as people and tools write them.
#include "spill/s3/aws_settings.hh"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "tests/temp_dir.hh"

namespace obj::s3::aws_file_test {
namespace {

TEST(AwsFileSyntax, gives_the_same_settings_in_every_form) {
  const AwsFile wanted{{"default", {{"aws_access_key_id", "a:b=c"}}}};
  for (const char* const text :
       {"[default]\naws_access_key_id = a:b=c\n",
        "\xEF\xBB\xBF[default]\r\naws_access_key_id=a:b=c",
        "# c\r[ default ] ; c\r  AWS_ACCESS_KEY_ID\t: a:b=c \r",
        "x = 1\n[profile default]\n;x = 1\n#x = 1\nwords\naws_access_key_id = a:b=c # c",
        "[default]\naws_access_key_id = old\ns3 =\n  aws_access_key_id = a:b=c"}) {
    EXPECT_EQ(parse_aws_file(text).value(), wanted) << text;
  }
}

TEST(AwsFileSyntax, keeps_nested_settings_and_sections_apart) {
  const AwsFile wanted{{"my work", {{"region", "outer"}, {"s3.region", "inner"}}},
                       {"services local", {{"s3.endpoint_url", "http://h:1"}}}};
  EXPECT_EQ(parse_aws_file("[profile \"my work\"]\ns3 =\n  region = inner\nregion = outer\n"
                           "[services  local]\ns3 =\n\tendpoint_url = http://h:1\n")
                .value(),
            wanted);
}

TEST(AwsFileSyntax, leaves_a_secret_as_it_is) {
  EXPECT_EQ(parse_aws_file("[a]\naws_secret_access_key = x #y")->at("a").begin()->second, "x #y");
}

TEST(AwsFileSyntax, refuses_utf16) { EXPECT_FALSE(parse_aws_file("\xFF\xFE[").has_value()); }

TEST(AwsFileSize, is_at_most_one_mebibyte) {
  const TempDir folder;
  std::ofstream(folder.file("full")) << std::string(kSmallFileBytesMax, '#');
  std::ofstream(folder.file("over")) << std::string(kSmallFileBytesMax + 1, '#');
  EXPECT_EQ(read_aws_file(folder.file("full")).value().size(), kSmallFileBytesMax);
  for (const std::string& path : {folder.file("over"), std::string("/dev/zero")}) {
    const auto text = read_aws_file(path);
    ASSERT_FALSE(text.has_value()) << path;
    EXPECT_EQ(text.error().code, ErrorCode::kTooLarge);
  }
}

}  // namespace
}  // namespace obj::s3::aws_file_test
