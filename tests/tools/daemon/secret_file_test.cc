// SPDX-License-Identifier: Apache-2.0
// Goal: whoever has no secret yet, or one that everybody reads, is told the line that mends it.
// Method: the lines are run as they stand, by the daemon's user and, where the test may, by root
// for a daemon of another.
#include "tools/secret_file.hh"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <expected>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>
#include <string>
#include <vector>

#include "tests/temp_dir.hh"

namespace obj {
namespace {

class SecretFile : public testing::Test {
 protected:
  SecretFile() { std::filesystem::permissions(dir_.path(), std::filesystem::perms{0755}); }

  // What a daemon of that user is told. Only root can be another.
  std::expected<std::string, std::string> read_as(uid_t user) const {
    const uid_t self = ::geteuid();
    EXPECT_EQ(::seteuid(user), 0);
    auto secret = read_secret_file(path_);
    EXPECT_EQ(::seteuid(self), 0);
    return secret;
  }
  static uid_t service_user() { return ::geteuid() == 0 ? kNobody : ::geteuid(); }
  static constexpr uid_t kNobody = 65534;

  // Runs what the refusal says behind `before`.
  void mend(const std::string& before) {
    const auto secret = read_secret_file(path_);
    ASSERT_FALSE(secret.has_value());
    const size_t at = secret.error().find(before);
    ASSERT_NE(at, std::string::npos) << secret.error();
    ASSERT_EQ(std::system(secret.error().substr(at + before.size()).c_str()), 0);
  }

  const TempDir dir_;
  const std::string path_ = dir_.file("etc/secret");
};

TEST_F(SecretFile, is_not_cut_short_at_a_line_end) {
  mend("others: ");
  std::ofstream(path_) << std::string(kSecretBytesMax, 'a') << "\r\n";
  EXPECT_EQ(read_secret_file(path_), std::string(kSecretBytesMax, 'a'));
  std::ofstream(path_, std::ios::app) << "more";
  EXPECT_FALSE(read_secret_file(path_).has_value());
  std::filesystem::resize_file(path_, 1 << 30);
  EXPECT_TRUE(read_secret_file(path_).error().contains("1 MiB"));
}

TEST_F(SecretFile, that_is_missing_or_empty_is_made_by_the_line_in_the_refusal) {
  mend("others: ");
  const auto first = read_secret_file(path_);
  ASSERT_TRUE(first.has_value()) << first.error();
  EXPECT_EQ(first->size(), 44u) << "32 bytes in base64, without the line end";

  std::ofstream(path_, std::ios::trunc) << "\n";
  mend("others: ");
  const auto second = read_secret_file(path_);
  ASSERT_TRUE(second.has_value()) << second.error();
  EXPECT_NE(*second, *first);
}

TEST_F(SecretFile, that_everybody_reads_is_closed_by_the_line_in_the_refusal) {
  std::filesystem::create_directory(dir_.file("etc"));
  std::ofstream(path_) << "sixteen bytes ..\r\n";
  ASSERT_EQ(::chmod(path_.c_str(), 0644), 0);
  mend("; ");
  EXPECT_EQ(read_secret_file(path_).value_or(""), "sixteen bytes ..");
}

TEST_F(SecretFile, is_the_daemons_to_read_whoever_follows_the_refusal) {
  const auto mend_as_told = [this](const std::string& before) {
    const auto refused = read_as(service_user());
    ASSERT_FALSE(refused.has_value());
    const size_t at = refused.error().find(before);
    ASSERT_NE(at, std::string::npos) << refused.error();
    ASSERT_EQ(std::system(refused.error().substr(at + before.size()).c_str()), 0);
    const auto secret = read_as(service_user());
    EXPECT_TRUE(secret.has_value()) << secret.error();
  };
  mend_as_told("others: ");
  ASSERT_EQ(::chown(path_.c_str(), ::geteuid(), ::getegid()), 0);
  ASSERT_EQ(::chmod(path_.c_str(), 0644), 0);
  mend_as_told("; ");
  if (service_user() == ::geteuid()) return;  // who may read all that is his own
  ASSERT_EQ(::chown(path_.c_str(), ::geteuid(), ::getegid()), 0);
  mend_as_told("; ");
}

TEST_F(SecretFile, that_many_make_at_once_is_one) {
  std::vector<std::future<std::expected<std::string, std::string>>> makers;
  for (int count = 0; count < 16; count++) {
    makers.push_back(std::async(std::launch::async, read_or_make_secret, path_));
  }
  std::set<std::string> secrets;
  for (auto& maker : makers) secrets.insert(maker.get().value_or("refused"));
  EXPECT_EQ(secrets, std::set{read_secret_file(path_).value_or("")});
}

TEST_F(SecretFile, has_a_limit) {
  std::filesystem::create_directory(dir_.file("etc"));
  std::ofstream(path_) << std::string(kSecretBytesMax + 1, 's');
  ASSERT_EQ(::chmod(path_.c_str(), 0600), 0);
  EXPECT_FALSE(read_secret_file(path_).has_value());
}

}  // namespace
}  // namespace obj
