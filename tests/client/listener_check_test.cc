// SPDX-License-Identifier: Apache-2.0
// tests/client/listener_check_test.cc -- another user cannot pose as objd where a client looks by
// itself.
//
// Method: sockets on which nobody answers. A client that accepts who listens says hello and waits
// in vain; one that does not never gets so far.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <string>

#include "client/connect/handshake.hh"
#include "tests/client/support/listener.hh"

namespace obj::client {
namespace {

constexpr uid_t kNobody = 65534;

class ListenerCheck : public testing::Test {
 protected:
  Status open(bool is_named) {
    OpenRequest request;
    request.socket_path = listener_.path();
    request.is_named = is_named;
    request.machine_socket_path = machine_socket_path_;
    request.timeout_ms = 20;
    const auto greeting = shake_hands(request);
    return greeting ? OBJ_OK : greeting.error();
  }
  // The kernel notes who calls listen(2).
  void listen_as_nobody() {
    ASSERT_EQ(::seteuid(kNobody), 0);
    EXPECT_EQ(::listen(listener_.fd(), 8), 0);
    ASSERT_EQ(::seteuid(0), 0);
  }

  test::Listener listener_;
  std::string machine_socket_path_;
};

TEST_F(ListenerCheck, trusts_the_same_user) { EXPECT_EQ(open(false), OBJ_ETIMEOUT); }

TEST_F(ListenerCheck, another_user_is_refused_before_the_hello) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  listen_as_nobody();
  EXPECT_EQ(open(false), OBJ_EREFUSED);
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("user 65534"));
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("OBJD_SOCKET"));
  const UniqueFd visitor = listener_.accept();
  char byte;
  EXPECT_EQ(::recv(visitor.get(), &byte, 1, 0), 0) << "something was said to the stranger";
}

TEST_F(ListenerCheck, another_user_is_accepted_where_the_user_named_the_socket) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  listen_as_nobody();
  EXPECT_EQ(open(true), OBJ_ETIMEOUT);
}

TEST_F(ListenerCheck, another_user_trusts_root) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::strcpy(address.sun_path, listener_.path().c_str());
  const UniqueFd connection(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::connect(connection.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  OpenRequest request;
  request.is_named = false;
  ASSERT_EQ(::seteuid(kNobody), 0);
  const bool is_trusted = check_listener(connection.get(), request).has_value();
  ASSERT_EQ(::seteuid(0), 0);
  EXPECT_TRUE(is_trusted);
}

TEST_F(ListenerCheck, another_user_is_accepted_where_root_gave_the_machines_folder_to_them) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  listen_as_nobody();
  machine_socket_path_ = listener_.path();
  EXPECT_EQ(open(false), OBJ_EREFUSED);
  const std::string folder = listener_.path().substr(0, listener_.path().rfind('/'));
  ASSERT_EQ(::chown(folder.c_str(), kNobody, kNobody), 0);
  EXPECT_EQ(open(false), OBJ_ETIMEOUT);
}

TEST_F(ListenerCheck, users_without_an_objd_of_their_own_find_the_machines) {
  const test::Listener machine;
  machine_socket_path_ = machine.path();
  const auto visits = [](const test::Listener& listener) {
    pollfd interest{listener.fd(), POLLIN, 0};
    return ::poll(&interest, 1, 0) == 1;
  };
  EXPECT_EQ(open(false), OBJ_ETIMEOUT);
  EXPECT_TRUE(visits(listener_) && !visits(machine)) << "their own comes first";
  ::shutdown(listener_.fd(), SHUT_RDWR);
  EXPECT_EQ(open(false), OBJ_EDISCONNECTED) << "theirs died, which is not the same as none";
  ASSERT_EQ(::unlink(listener_.path().c_str()), 0);
  EXPECT_EQ(open(false), OBJ_ETIMEOUT);
  EXPECT_TRUE(visits(machine));
}

}  // namespace
}  // namespace obj::client
