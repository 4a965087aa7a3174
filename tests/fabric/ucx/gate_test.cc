// SPDX-License-Identifier: Apache-2.0
// Strangers keep nobody out, and UCX hears a peer without a proof only while old peers may come.
#include "fabric/ucx/gate/gate.hh"

#include <arpa/inet.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include <atomic>
#include <csignal>
#include <deque>
#include <thread>

#include "base/os/unique_fd.hh"
#include "fabric/listening_port.hh"
#include "fabric/ucx/gate/imports.hh"
#include "tests/fabric/ucx/test_node.hh"

namespace obj {
namespace {

UniqueFd connected_to(in_port_t port) {
  UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = port;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int done = ::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof(address));
  return done == 0 ? std::move(socket) : UniqueFd(-1);
}

bool has_ended(const UniqueFd& socket) {
  std::byte one{};
  return ::recv(socket.get(), &one, 1, MSG_DONTWAIT) == 0;
}

TEST(SilentDiallers, are_hung_up_on_and_others_are_not) {
  TestNode server({.connect_timeout_ms = 300});
  // UCX listens on one for its data, too.
  std::vector<in_port_t> ports;
  for (const auto& each : server.fabric->gate().ports()) ports.push_back(htons(each.port()));
  ASSERT_GE(ports.size(), 2u);
  TestNode client({}, false);
  client.dial(server);
  ASSERT_TRUE(run_until({&server, &client}, [&] { return !client.handler.up.empty(); }));

  const uint64_t connected_ns = monotonic_ns();
  std::vector<UniqueFd> silent;
  for (const in_port_t port : ports) {
    // Those for data are on one interface each.
    if (UniqueFd socket = connected_to(port); socket.get() >= 0)
      silent.push_back(std::move(socket));
  }
  ASSERT_GE(silent.size(), 2u);
  EXPECT_TRUE(
      run_until({&server, &client}, [&] { return std::ranges::any_of(silent, has_ended); }));
  EXPECT_GE(monotonic_ns() - connected_ns, 200'000'000u) << "they had no time to speak";
  EXPECT_TRUE(
      run_until({&server, &client}, [&] { return std::ranges::all_of(silent, has_ended); }));
  EXPECT_FALSE(run_until({&server, &client}, [&] { return !client.handler.down.empty(); }, 500));
}

constexpr int kDescriptors = 40;

bool has_free_descriptors(int count) {
  std::vector<UniqueFd> some;
  while (count-- > 0) {
    some.emplace_back(::dup(STDERR_FILENO));
    if (some.back().get() < 0) return false;
  }
  return true;
}

// Connects, and says nothing until it is killed.
pid_t start_crowd(in_port_t port, int size, const rlimit& files) {
  const pid_t pid = ::fork();
  if (pid != 0) return pid;
  ::setrlimit(RLIMIT_NOFILE, &files);
  std::vector<UniqueFd> crowd;
  for (int i = 0; i < size; i++) crowd.push_back(connected_to(port));
  for (;;) ::pause();
}

TEST(SilentDiallers, leave_descriptors_for_others) {
  TestNode server({.connect_timeout_ms = 60'000});
  TestNode client({}, false);
  const std::string& address = server.fabric->listen_address();
  const auto port = static_cast<uint16_t>(std::stoul(address.substr(address.rfind(':') + 1)));
  // Measured first: UCX accepts the crowd on a thread of its own.
  const auto lowest = static_cast<rlim_t>(UniqueFd(::dup(STDERR_FILENO)).get());

  rlimit files{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
  const rlimit few{lowest + kDescriptors, files.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
  const pid_t crowd = start_crowd(htons(port), kDescriptors + 20, files);
  ASSERT_GT(crowd, 0);
  EXPECT_FALSE(run_until({&server}, [] { return !has_free_descriptors(kDescriptors / 4); }, 300));
  client.dial(server);
  EXPECT_TRUE(run_until({&server, &client}, [&] { return !client.handler.up.empty(); }));
  ::kill(crowd, SIGKILL);
  ::waitpid(crowd, nullptr, 0);
  ::setrlimit(RLIMIT_NOFILE, &files);
}

// Is silent at a greeting, as the listener of an old release is.
struct MuteServer {
  // Returns UCX's own first message, which comes with the second dial. Empty: none has come.
  std::string await_request(TestNode& client) {
    peer = client.dial("127.0.0.1:" + std::to_string(port.port));
    std::string request(4096, '\0');
    ssize_t size = 0;
    EXPECT_TRUE(run_until({&client}, [&] {
      const int next = ::accept(port.socket.get(), nullptr, nullptr);
      if (next >= 0) socket = UniqueFd(next);
      size = ::recv(socket.get(), request.data(), request.size(), MSG_DONTWAIT);
      return size > 8 || client.handler.down.contains(peer);
    }));
    return size > 8 ? request.substr(0, static_cast<size_t>(size)) : "";
  }

  ListeningPort port = listen_within({}, ucx::parse_socket_address("127.0.0.1:0").value()).value();
  UniqueFd socket{-1};
  PeerId peer = 0;
};

std::string recorded_request() {
  TestNode client({}, false);
  return MuteServer().await_request(client);
}

uint64_t unproved_bytes() { return ucx::Gate::counts().unproved_bytes; }

TEST(Gate, a_foreign_server_does_not_reach_ucx_after_the_second_dial) {
  const uint64_t before = unproved_bytes();
  TestNode client({}, false);
  MuteServer server;
  ASSERT_NE(server.await_request(client), "");
  const std::string zeros(64, '\0');
  ::send(server.socket.get(), zeros.data(), zeros.size(), MSG_NOSIGNAL);
  ASSERT_TRUE(run_until({&client}, [&] { return client.handler.down.contains(server.peer); }));
  EXPECT_TRUE(client.handler.down[server.peer].where.contains("is not objd"));
  EXPECT_EQ(unproved_bytes(), before);
}

TEST(Gate, that_is_closed_never_dials_without_a_greeting) {
  TestNode client({.ports = {.old_peers = OldPeers::kRefuse}}, false);
  MuteServer server;
  EXPECT_EQ(server.await_request(client), "");
  EXPECT_TRUE(client.handler.down[server.peer].where.contains("old_peers"));
}

TEST(Gate, passes_the_request_of_an_old_peer_only_until_it_closes) {
  const std::string request = recorded_request();
  TestNode server;
  const auto address = ucx::parse_socket_address(server.fabric->listen_address()).value();
  for (const size_t passed : {request.size(), size_t{0}}) {
    const ucx::GateCounts before = ucx::Gate::counts();
    const UniqueFd old = connected_to(htons(address.port()));
    ::send(old.get(), request.data(), request.size(), MSG_NOSIGNAL);
    ASSERT_TRUE(run_until({&server}, [&] {
      return unproved_bytes() > before.unproved_bytes ||
             ucx::Gate::counts().refused > before.refused;
    }));
    EXPECT_EQ(unproved_bytes() - before.unproved_bytes, passed);
    server.fabric->gate().close_to_old_peers();
  }
}

// UCX 1.13 would give a missed event of that socket to the next one with its number.
TEST(Gate, keeps_the_number_of_a_closed_socket_until_the_worker_is_polled) {
  TestNode server;
  const auto address = ucx::parse_socket_address(server.fabric->listen_address()).value();
  const UniqueFd stranger = connected_to(htons(address.port()));
  ::send(stranger.get(), "OBJGATE1", 8, MSG_NOSIGNAL);
  int accepted = -1;
  ASSERT_TRUE(run_until({&server}, [&] {
    accepted = (accepted + 1) % 1024;
    sockaddr_in peer{};
    socklen_t size = sizeof peer;
    ::getpeername(accepted, reinterpret_cast<sockaddr*>(&peer), &size);
    return ntohs(peer.sin_port) == ucx::own_end(stranger.get()).port();
  }));
  ::shutdown(stranger.get(), SHUT_WR);
  ASSERT_TRUE(run_until({}, [&] {
    server.fabric->progress(1);  // only a step hands closed sockets over to the next poll
    const auto held = ucx::socket_calls::lock();
    return !server.fabric->gate().has(accepted);
  }));
  const auto is_free = [&] { return ::fcntl(accepted, F_GETFD) < 0; };
  EXPECT_FALSE(run_until({}, is_free, 100));
  EXPECT_TRUE(run_until({&server}, is_free));
}

TEST(Gate, lets_a_thousand_peers_in_that_come_at_once) {
  constexpr size_t kPeers = 1000;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const UcxFabricOptions options{.secret = "one for all of them",
                                 .heartbeat_misses = 1000,
                                 .connect_timeout_ms = 60'000,
                                 .ports = {.old_peers = OldPeers::kRefuse}};
  TestNode server(options);
  TestNode client(options, false);
  size_t dials = 0;
  EXPECT_TRUE(run_until(
      {&server, &client},
      [&] {
        // As a node does, one that was too slow dials again.
        for (; dials < kPeers + client.handler.down.size(); dials++) client.dial(server);
        return client.handler.up.size() == kPeers;
      },
      100'000));
  std::printf("%zu dials\n", dials);
}

TEST(Gate, redirects_nothing_in_a_library_that_lacks_a_call) {
  EXPECT_FALSE(ucx::redirect_imports("libucs", {{"listen", nullptr}, {"no_such_call", nullptr}}));
  EXPECT_TRUE(TestNode().fabric->gate().works());
}

// Some have connected at any moment, and have yet to send their requests.
TEST(SilentDiallers, that_speak_while_the_node_ends_do_not_crash_it) {
  ::mallopt(M_PERTURB, 0x5a);  // so that a freed listener is of no use
  const std::string request = recorded_request();
  for (int round = 0; round < 100; round++) {
    TestNode server;
    const in_port_t port =
        htons(ucx::parse_socket_address(server.fabric->listen_address()).value().port());
    std::atomic<size_t> dialled = 0;
    const std::jthread diallers([&](const std::stop_token& stop) {
      constexpr size_t kSilent = 3;
      constexpr size_t kOpenMax = 50;
      for (std::deque<UniqueFd> open; !stop.stop_requested(); dialled++) {
        open.push_front(connected_to(port));
        if (open.size() > kOpenMax) open.pop_back();
        if (open.size() > kSilent) {
          ::send(open[kSilent].get(), request.data(), request.size(), MSG_NOSIGNAL);
        }
        std::this_thread::sleep_for(std::chrono::microseconds(50));
      }
    });
    while (dialled < 6) std::this_thread::yield();
    server.fabric.reset();
    EXPECT_LT(connected_to(port).get(), 0);
  }
}

}  // namespace
}  // namespace obj
