// SPDX-License-Identifier: Apache-2.0
// Strangers keep nobody out, and UCX hears no peer without a proof.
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
  // They get 200 ms, and the kernel counts their wait in its queue in ticks of up to 10 ms.
  EXPECT_GE(monotonic_ns() - connected_ns, 190'000'000u) << "they had no time to speak";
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

// Shakes hands until there is a verdict. `turn` lets the other side answer.
bool passes_gate(const UniqueFd& socket, ucx::GateHandshake::Side side,
                 const std::function<void()>& turn) {
  auto handshake = ucx::GateHandshake::on_socket(socket.get(), side, {});
  while (handshake.advance(socket.get()) == ucx::GateVerdict::kPending) turn();
  return handshake.verdict() == ucx::GateVerdict::kProved;
}

// Takes one dial of a client.
struct PlainServer {
  explicit PlainServer(TestNode& client)
      : peer(client.dial("127.0.0.1:" + std::to_string(port.port))) {
    EXPECT_TRUE(run_until({&client}, [&] {
      socket = UniqueFd(::accept(port.socket.get(), nullptr, nullptr));
      return socket.get() >= 0;
    }));
  }

  // What has come when `is_enough` says so of its size, or the client has given up.
  std::string receive(TestNode& client, const std::function<bool(size_t)>& is_enough) const {
    std::string all;
    EXPECT_TRUE(run_until({&client}, [&] {
      std::array<char, 4096> bytes{};
      const ssize_t size = ::recv(socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
      if (size > 0) all.append(bytes.data(), static_cast<size_t>(size));
      return is_enough(all.size()) || client.handler.down.contains(peer);
    }));
    return all;
  }

  ListeningPort port = listen_within({}, ucx::parse_socket_address("127.0.0.1:0").value()).value();
  PeerId peer;
  UniqueFd socket{-1};
};

// UCX's own first message.
std::string recorded_request() {
  TestNode client({}, false);
  const PlainServer server(client);
  EXPECT_TRUE(
      passes_gate(server.socket, ucx::GateHandshake::Side::kListener, [&] { client.turn(); }));
  return server.receive(client, [](size_t size) { return size > 0; });
}

TEST(Gate, a_silent_server_gets_nothing_but_the_greeting) {
  TestNode client({}, false);
  const PlainServer server(client);
  EXPECT_EQ(server.receive(client, [](size_t) { return false; }), ucx::GateHandshake::kGreeting);
  EXPECT_EQ(client.handler.down[server.peer].code, ErrorCode::kTimeout);
}

TEST(Gate, a_foreign_server_is_named) {
  TestNode client({}, false);
  const PlainServer server(client);
  const std::string zeros(64, '\0');
  ::send(server.socket.get(), zeros.data(), zeros.size(), MSG_NOSIGNAL);
  ASSERT_TRUE(run_until({&client}, [&] { return client.handler.down.contains(server.peer); }));
  EXPECT_TRUE(client.handler.down[server.peer].where.contains("the server is not objd"));
}

TEST(Gate, refuses_a_true_request_of_ucx_without_a_proof) {
  const std::string request = recorded_request();
  TestNode server;
  const auto address = ucx::parse_socket_address(server.fabric->listen_address()).value();
  const uint64_t before = ucx::Gate::refused_connections();
  const UniqueFd stranger = connected_to(htons(address.port()));
  ::send(stranger.get(), request.data(), request.size(), MSG_NOSIGNAL);
  EXPECT_TRUE(run_until({&server}, [&] { return ucx::Gate::refused_connections() > before; }));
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
  const UcxFabricOptions options{
      .secret = "one for all of them", .heartbeat_misses = 1000, .connect_timeout_ms = 60'000};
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
        if (open.front().get() < 0) continue;
        passes_gate(open.front(), ucx::GateHandshake::Side::kDialler, std::this_thread::yield);
        if (open.size() > kOpenMax) open.pop_back();
        if (open.size() > kSilent) {
          ::send(open[kSilent].get(), request.data(), request.size(), MSG_NOSIGNAL);
        }
        std::this_thread::sleep_for(std::chrono::microseconds(50));
      }
    });
    while (dialled < 6) server.turn();
    server.fabric.reset();
    EXPECT_LT(connected_to(port).get(), 0);
  }
}

}  // namespace
}  // namespace obj
