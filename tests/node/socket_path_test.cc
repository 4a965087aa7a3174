// SPDX-License-Identifier: Apache-2.0
// tests/node/socket_path_test.cc -- one listener a path; stale files are replaced, others are not.
#include "node/session/socket_path.hh"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include "tests/temp_dir.hh"

namespace obj {
namespace {

using Folder = ListeningSocket::Folder;

class SocketPathTest : public ::testing::Test {
 protected:
  const TempDir dir_;
  const std::string& folder_ = dir_.path();
  const std::string path_ = dir_.file("sub/objd.sock");
};

TEST_F(SocketPathTest, makes_the_folder_and_sets_the_mode) {
  const auto socket = ListeningSocket::listen(path_, 0640);
  ASSERT_TRUE(socket.has_value()) << socket.error();
  struct stat found;
  ASSERT_EQ(::stat(path_.c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0640u);
}

TEST_F(SocketPathTest, makes_a_folder_that_others_cannot_write_whatever_the_umask) {
  const mode_t old_mask = ::umask(0);
  const auto socket = ListeningSocket::listen(path_, 0666);
  EXPECT_EQ(::umask(old_mask), 0u) << "it is not given back";
  ASSERT_TRUE(socket.has_value()) << socket.error();
  struct stat found;
  ASSERT_EQ(::stat((folder_ + "/sub").c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0755u);
}

// /proc lets not even root make one.
TEST_F(SocketPathTest, says_which_folder_cannot_be_made) {
  for (const Folder whose : {Folder::kAny, Folder::kOurs}) {
    const auto socket = ListeningSocket::listen("/proc/none/sub/objd.sock", 0600, whose);
    ASSERT_FALSE(socket.has_value());
    EXPECT_TRUE(socket.error().starts_with("mkdir('/proc/none")) << socket.error();
    EXPECT_NE(socket.error().find("another path (socket=)"), std::string::npos) << socket.error();
  }
}

TEST_F(SocketPathTest, refuses_a_second_listener_and_says_why) {
  const auto first = ListeningSocket::listen(path_, 0600);
  ASSERT_TRUE(first.has_value());
  const auto second = ListeningSocket::listen(path_, 0600);
  ASSERT_FALSE(second.has_value());
  EXPECT_NE(second.error().find("another objd"), std::string::npos) << second.error();
}

TEST_F(SocketPathTest, removes_its_file_when_it_ends) {
  {
    const auto socket = ListeningSocket::listen(path_, 0600);
    ASSERT_TRUE(socket.has_value());
    ASSERT_TRUE(std::filesystem::exists(path_));
  }
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(SocketPathTest, replaces_the_file_of_a_listener_that_was_killed) {
  const pid_t child = ::fork();
  if (child == 0) {
    const auto socket = ListeningSocket::listen(path_, 0600);
    ::_exit(socket.has_value() ? 0 : 1);  // no destructor runs, as after SIGKILL
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_EQ(WEXITSTATUS(status), 0);
  ASSERT_TRUE(std::filesystem::exists(path_));
  const auto socket = ListeningSocket::listen(path_, 0600);
  EXPECT_TRUE(socket.has_value()) << socket.error();
}

TEST_F(SocketPathTest, leaves_a_file_that_is_not_a_socket_alone) {
  std::filesystem::create_directories(folder_ + "/sub");
  std::ofstream(path_) << "precious";
  const auto socket = ListeningSocket::listen(path_, 0600);
  ASSERT_FALSE(socket.has_value());
  EXPECT_NE(socket.error().find("not a socket"), std::string::npos) << socket.error();
  EXPECT_EQ(std::filesystem::file_size(path_), 8u);
}

TEST_F(SocketPathTest, makes_a_folder_of_its_own_that_nobody_else_gets_into) {
  const auto socket = ListeningSocket::listen(path_, 0660, Folder::kOurs);
  ASSERT_TRUE(socket.has_value()) << socket.error();
  struct stat found;
  ASSERT_EQ(::stat((folder_ + "/sub").c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0700u);
}

TEST_F(SocketPathTest, finds_its_own_folder_again) {
  {
    ASSERT_TRUE(ListeningSocket::listen(path_, 0660, Folder::kOurs));
  }
  EXPECT_TRUE(ListeningSocket::listen(path_, 0660, Folder::kOurs));
}

TEST_F(SocketPathTest, refuses_a_folder_in_which_others_could_put_a_socket) {
  ASSERT_EQ(::mkdir((folder_ + "/sub").c_str(), 0700), 0);
  for (const mode_t mode : {0770u, 0707u}) {
    ASSERT_EQ(::chmod((folder_ + "/sub").c_str(), mode), 0);
    const auto socket = ListeningSocket::listen(path_, 0660, Folder::kOurs);
    ASSERT_FALSE(socket.has_value());
    EXPECT_NE(socket.error().find("chmod 700"), std::string::npos) << socket.error();
  }
  EXPECT_TRUE(ListeningSocket::listen(path_, 0660))
      << "where the user named it, that is their business";
}

TEST_F(SocketPathTest, refuses_a_link_in_the_place_of_its_own_folder) {
  ASSERT_EQ(::mkdir((folder_ + "/elsewhere").c_str(), 0700), 0);
  ASSERT_EQ(::symlink((folder_ + "/elsewhere").c_str(), (folder_ + "/sub").c_str()), 0);
  EXPECT_FALSE(ListeningSocket::listen(path_, 0660, Folder::kOurs));
}

TEST_F(SocketPathTest, another_users_folder_is_refused_and_its_owner_named) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root, to give a folder away";
  ASSERT_EQ(::mkdir((folder_ + "/sub").c_str(), 0700), 0);
  ASSERT_EQ(::chown((folder_ + "/sub").c_str(), 65534, 65534), 0);
  const auto socket = ListeningSocket::listen(path_, 0660, Folder::kOurs);
  ASSERT_FALSE(socket.has_value());
  EXPECT_NE(socket.error().find("user 65534"), std::string::npos) << socket.error();
}

TEST_F(SocketPathTest, refuses_a_path_that_does_not_fit_an_address) {
  const auto socket = ListeningSocket::listen("/tmp/" + std::string(200, 'x'), 0600);
  ASSERT_FALSE(socket.has_value());
  EXPECT_NE(socket.error().find("shorter"), std::string::npos) << socket.error();
}

}  // namespace
}  // namespace obj
