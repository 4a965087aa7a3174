// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/aws_settings_test.cc -- which source of keys, region and endpoint wins.
//
// Method: variables and files are maps in memory. Nothing is sent anywhere.
#include "spill/s3/aws_settings.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <string>

namespace obj::s3::aws_settings_test {
namespace {

using testing::Contains;
using testing::HasSubstr;

constexpr const char* kShared = "/home/.aws/credentials";
constexpr const char* kConfig = "/home/.aws/config";

std::string profile(const std::string& name, const std::string& access_key) {
  return '[' + name + "]\naws_access_key_id=" + access_key + "\naws_secret_access_key=s\n";
}

class AwsSearch : public testing::Test {
 protected:
  std::expected<AwsSettings, std::string> search(const std::string& url = "s3://bucket") {
    const auto read = [this](const std::string& path) -> Result<std::string> {
      if (path == "/huge") return std::unexpected(Error{ErrorCode::kTooLarge, 0, "too large"});
      if (path == "/locked") return std::unexpected(Error{ErrorCode::kSystem, EACCES});
      if (!files_.contains(path)) return std::unexpected(Error{ErrorCode::kSystem, ENOENT});
      return files_[path];
    };
    return find_aws_settings(parse_store(url).value(), own_file_,
                             {[this](const std::string& name) { return variables_[name]; }, read});
  }
  std::string key(const std::string& url = "s3://bucket") {
    return search(url).value().credentials.access_key;
  }
  std::string host(const std::string& url = "s3://bucket") {
    return authority_of(search(url).value().store);
  }
  std::string refusal(const std::string& url = "s3://bucket") {
    const auto found = search(url);
    return found ? "not refused" : found.error();
  }
  void set_keys() {
    variables_["AWS_ACCESS_KEY_ID"] = "variable\n";
    variables_["AWS_SECRET_ACCESS_KEY"] = "s";
  }

  std::map<std::string, std::string> variables_{{"HOME", "/home"}};
  std::map<std::string, std::string> files_;
  std::string own_file_;
};

TEST_F(AwsSearch, prefers_its_own_file_then_variables_then_shared_files) {
  EXPECT_THAT(refusal(), HasSubstr("s3_credentials_file"));
  files_[kConfig] = profile("default", "config");
  EXPECT_EQ(key(), "config");
  files_[kShared] = profile("default", "shared");
  EXPECT_EQ(key(), "shared");
  files_["/home/named"] = profile("default", "named");
  variables_["AWS_SHARED_CREDENTIALS_FILE"] = "~/named";
  EXPECT_EQ(key(), "named");
  set_keys();
  EXPECT_EQ(key(), "variable");
  files_[own_file_ = "/own"] = profile("default", "own");
  EXPECT_EQ(key(), "own");
}

TEST_F(AwsSearch, takes_the_profile_from_the_url_or_the_environment) {
  files_[kShared] = profile("default", "d") + profile("work", "w") + profile("url", "u");
  variables_["AWS_PROFILE"] = "absent";
  EXPECT_THAT(refusal(), HasSubstr("AWS_PROFILE"));
  variables_["AWS_PROFILE"] = "work";
  EXPECT_EQ(key(), "w");
  EXPECT_EQ(search()->key_file.profile, "work");
  set_keys();
  EXPECT_EQ(key(), "variable");
  EXPECT_EQ(key("s3://bucket?profile=url"), "u");
}

TEST_F(AwsSearch, keeps_the_default_keys_of_its_own_file_despite_an_inherited_profile) {
  files_[own_file_ = "/own"] = profile("work", "w");
  EXPECT_THAT(refusal(), HasSubstr("[default]"));
  variables_["AWS_PROFILE"] = "work";
  EXPECT_EQ(key(), "w");
  files_["/own"] += profile("default", "d");
  EXPECT_EQ(key(), "d");
  EXPECT_THAT(search()->warnings, Contains(HasSubstr("AWS_PROFILE")));
  EXPECT_EQ(key("s3://bucket?profile=work"), "w");
}

TEST_F(AwsSearch, takes_a_token_under_either_name) {
  files_[kShared] = profile("default", "d") + "aws_security_token = file";
  EXPECT_EQ(search().value().credentials.session_token, "file");
  set_keys();
  variables_["AWS_SECURITY_TOKEN"] = "old";
  EXPECT_EQ(search().value().credentials.session_token, "old");
  variables_["AWS_SESSION_TOKEN"] = "new";
  EXPECT_EQ(search().value().credentials.session_token, "new");
}

TEST_F(AwsSearch, refuses_half_a_pair_of_keys_and_a_line_break_inside_a_header) {
  files_[kShared] = profile("default", "d");
  variables_["AWS_ACCESS_KEY_ID"] = "a";
  EXPECT_THAT(refusal(), HasSubstr("only one"));
  set_keys();
  variables_["AWS_SESSION_TOKEN"] = "a\r\nb";
  EXPECT_THAT(refusal(), HasSubstr("line break"));
}

TEST_F(AwsSearch, prefers_the_region_of_the_url_then_variables_then_the_profile) {
  set_keys();
  EXPECT_EQ(host(), "s3.us-east-1.amazonaws.com");
  files_[kConfig] = "[default]\nregion = r1\n[profile work]\nregion = r2";
  EXPECT_EQ(host(), "s3.r1.amazonaws.com");
  variables_["AWS_PROFILE"] = "work";
  EXPECT_EQ(host(), "s3.r2.amazonaws.com");
  variables_["AWS_DEFAULT_REGION"] = "r3";
  EXPECT_EQ(host(), "s3.r3.amazonaws.com");
  variables_["AWS_REGION"] = "r4";
  EXPECT_EQ(host(), "s3.r4.amazonaws.com");
  EXPECT_EQ(host("s3://bucket?region=r5"), "s3.r5.amazonaws.com");
  variables_["AWS_REGION"] = "US East";
  EXPECT_EQ(host(), "s3.us-east-1.amazonaws.com");
}

TEST_F(AwsSearch, prefers_the_endpoint_of_the_url_then_variables_then_the_profile) {
  set_keys();
  files_[kConfig] = "[default]\nendpoint_url = http://h1\n";
  EXPECT_EQ(host(), "h1");
  files_[kConfig] += "services = a\n[services a]\ns3 =\n  endpoint_url = http://h2";
  EXPECT_EQ(host(), "h2");
  variables_["AWS_ENDPOINT_URL"] = "http://h3";
  EXPECT_EQ(host(), "h3");
  variables_["AWS_ENDPOINT_URL_S3"] = "http://h4";
  EXPECT_EQ(host(), "h4");
  variables_["AWS_ENDPOINT_URL_S3"] = "no-scheme";
  EXPECT_THAT(refusal(), HasSubstr("AWS_ENDPOINT_URL_S3"));
  EXPECT_EQ(host("s3://bucket?endpoint=http://h5"), "h5");
  variables_["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] = "True";
  EXPECT_EQ(host(), "s3.us-east-1.amazonaws.com");
}

TEST_F(AwsSearch, does_not_take_its_own_keys_to_the_server_of_the_default_profile) {
  files_[own_file_ = "/own"] = profile("default", "own");
  files_[kConfig] = "[default]\nendpoint_url = http://h\n";
  EXPECT_EQ(host(), "s3.us-east-1.amazonaws.com");
  EXPECT_THAT(search()->warnings, Contains(HasSubstr("endpoint_url")));
  variables_["AWS_CONFIG_FILE"] = kConfig;
  EXPECT_EQ(host(), "h");
}

TEST_F(AwsSearch, refuses_a_huge_file_and_does_without_an_unreadable_one) {
  variables_["AWS_SHARED_CREDENTIALS_FILE"] = "/huge";
  EXPECT_THAT(refusal(), HasSubstr("too large"));
  set_keys();
  variables_["AWS_CONFIG_FILE"] = "/huge";
  EXPECT_THAT(refusal(), HasSubstr("AWS_CONFIG_FILE"));
  variables_["AWS_CONFIG_FILE"] = "/locked";
  EXPECT_EQ(key(), "variable");
  own_file_ = "/huge";
  EXPECT_THAT(refusal(), HasSubstr("too large"));
}

TEST_F(AwsSearch, names_what_it_does_not_support) {
  EXPECT_THAT(refusal(), HasSubstr("instance or pod roles"));
  variables_["AWS_WEB_IDENTITY_TOKEN_FILE"] = "/token";
  EXPECT_THAT(refusal(), HasSubstr("AWS_WEB_IDENTITY_TOKEN_FILE"));
  for (const std::string name : {"role_arn", "credential_process", "sso_session"}) {
    files_[kConfig] = "[default]\n" + name + " = x";
    EXPECT_THAT(refusal(), HasSubstr(name));
  }
  set_keys();
  EXPECT_THAT(refusal("s3://b--use1-az4--x-s3"), HasSubstr("directory buckets"));
}

}  // namespace
}  // namespace obj::s3::aws_settings_test
