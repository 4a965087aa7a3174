// SPDX-License-Identifier: Apache-2.0
// What passes a guarded port, with plain sockets in the place of UCX's.
#include "fabric/ucx/workarounds/port_guard.hh"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <ctime>
#include <deque>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tests/tcp_filter.hh"

namespace obj::ucx {
namespace {

sockaddr_storage loopback(in_port_t port) {
  sockaddr_storage address{};
  auto& inet = reinterpret_cast<sockaddr_in&>(address);
  inet.sin_family = AF_INET;
  inet.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  inet.sin_port = port;
  return address;
}

sockaddr_storage address_of(const UniqueFd& socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  EXPECT_EQ(::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
  return address;
}

UniqueFd bound_to(const sockaddr_storage& address) {
  UniqueFd made(::socket(AF_INET, SOCK_STREAM, 0));
  const int yes = 1;
  EXPECT_EQ(::setsockopt(made.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)), 0);
  EXPECT_EQ(::bind(made.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(sockaddr_in)),
            0);
  return made;
}

UniqueFd listening() {
  UniqueFd socket = bound_to(loopback(0));
  EXPECT_EQ(::listen(socket.get(), 1), 0);
  return socket;
}

struct GuardedPort {
  UniqueFd socket = listening();
  PortGuard guard = PortGuard::create(socket.get(), address_of(socket), {}).value();
};

// A connection to one.
struct Line {
  Line(const GuardedPort& port, const sockaddr_storage& from) : dialler(bound_to(from)) {
    const sockaddr_storage address = address_of(port.socket);
    EXPECT_EQ(
        ::connect(dialler.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(sockaddr_in)),
        0);
    accepted = UniqueFd(::accept(port.socket.get(), nullptr, nullptr));
  }

  // One message of `bytes` with a header that says so. On loopback it is there at once, or dropped.
  bool passes(size_t bytes) {
    std::array<std::byte, 64> message{static_cast<std::byte>(bytes)};
    const auto size = static_cast<ssize_t>(16 + bytes);
    EXPECT_EQ(::send(dialler.get(), message.data(), 16 + bytes, 0), size);
    return ::recv(accepted.get(), message.data(), message.size(), MSG_DONTWAIT) == size;
  }

  UniqueFd dialler;
  UniqueFd accepted{-1};
};

class PortGuardTest : public testing::Test {
 protected:
  void SetUp() override {
    if (!may_filter_tcp()) GTEST_SKIP() << kNoTcpFilter;
  }
};

TEST_F(PortGuardTest, an_empty_message_passes_as_the_last_one_only) {
  GuardedPort port;
  Line line(port, loopback(0));
  EXPECT_TRUE(line.passes(4));
  EXPECT_TRUE(port.guard.admit_last_message(address_of(line.dialler)));
  EXPECT_TRUE(line.passes(0));
  EXPECT_FALSE(Line(port, loopback(0)).passes(0));
}

TEST_F(PortGuardTest, tells_two_listeners_apart_that_were_dialled_from_one_port) {
  for (const size_t admitted : {0u, 1u}) {
    GuardedPort ports[2];
    Line first(ports[0], loopback(0));
    Line second(ports[1], address_of(first.dialler));
    EXPECT_TRUE(ports[admitted].guard.admit_last_message(address_of(first.dialler)));
    EXPECT_EQ(first.passes(0), admitted == 0);
    EXPECT_EQ(second.passes(0), admitted == 1);
  }
}

// As on a node with thousands of clients when all others dial it at once.
TEST_F(PortGuardTest, a_burst_of_diallers_costs_no_look_at_every_descriptor_for_each) {
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  limit.rlim_cur = limit.rlim_max;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
  constexpr size_t kDiallers = 100;
  constexpr size_t kOthers = 5000;
  std::vector<UniqueFd> others;
  while (others.size() < kOthers && others.size() + 3 * kDiallers < limit.rlim_max) {
    others.emplace_back(::eventfd(0, EFD_CLOEXEC));
    ASSERT_GE(others.back().get(), 0);
  }
  GuardedPort port;
  std::deque<Line> lines;
  for (size_t i = 0; i < kDiallers; i++) lines.emplace_back(port, loopback(0));
  const std::clock_t begin = std::clock();
  for (const Line& line : lines) {
    EXPECT_TRUE(port.guard.admit_last_message(address_of(line.dialler)));
  }
  const double ms = 1e3 * static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC;
  EXPECT_LT(ms / kDiallers, 0.5);
}

}  // namespace
}  // namespace obj::ucx
