// SPDX-License-Identifier: Apache-2.0
// tests/fault/hostile_socket_test.cc -- nonsense on the socket, and misuse of its descriptors.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "base/os/mapping.hh"
#include "base/os/memory_file.hh"
#include "base/os/packet.hh"
#include "tests/fault/honest_witness.hh"

namespace obj {
namespace {

using session::Hello;
using session::Outcome;
using session::StatusQuery;
using session::Welcome;
using session::WelcomeStatus;
using enum session::RequestOp;

template <class T>
std::span<const std::byte> bytes_of(const T& packet) {
  return std::as_bytes(std::span(&packet, 1));
}

class HostileSocket : public HonestWitness {
 protected:
  // What a connection that starts with these bytes gets; nothing if it is just closed.
  std::optional<Welcome> answer_to(std::span<const std::byte> bytes) {
    const UniqueFd socket = connect_to(objd_.socket());
    EXPECT_TRUE(send_with_fds(socket.get(), bytes, {}));
    Welcome welcome{};
    const ssize_t size = ::recv(socket.get(), &welcome, sizeof welcome, 0);
    if (size != sizeof welcome) return std::nullopt;
    char rest = 0;
    EXPECT_EQ(::recv(socket.get(), &rest, 1, 0), 0) << "a refused connection is closed";
    return welcome;
  }

  void expect_refusal(const Hello& hello, WelcomeStatus status) {
    const auto welcome = answer_to(bytes_of(hello));
    ASSERT_TRUE(welcome.has_value());
    EXPECT_EQ(welcome->status, status);
    EXPECT_GT(::strnlen(welcome->text, sizeof welcome->text), 10u);
    EXPECT_LT(::strnlen(welcome->text, sizeof welcome->text), sizeof welcome->text);
  }

  const StatusQuery query_{session::kStatusMagic, session::StatusTopic::kStatus, {}};
};

TEST_F(HostileSocket, hello_that_is_none_is_refused) {
  const std::string garbage = pattern(100'000, 1);
  for (const size_t size : {1u, 8u, 47u, 48u, 49u, 256u, 100'000u}) {
    const auto welcome = answer_to(std::as_bytes(std::span(garbage.data(), size)));
    ASSERT_TRUE(welcome.has_value()) << size;
    EXPECT_EQ(welcome->status, WelcomeStatus::kBadHello) << size;
  }
  EXPECT_EQ(answer_to({}), std::nullopt);
}

// Every release reads these bytes of a refusal, so they never change.
TEST_F(HostileSocket, hello_of_another_protocol_and_any_size_is_told_both_releases) {
  for (const auto& [start, release] : {std::pair{std::string("OBJH\x03\x00", 6), "0.5 or older"},
                                       {std::string("OBJH\x10\x27", 6), "1.0"}}) {
    for (const size_t size : {6U, 48U, 300U}) {
      const std::string hello = start + std::string(size - start.size(), '\0');
      const session::Welcome welcome = answer_to(std::as_bytes(std::span(hello))).value();
      const auto bytes = std::bit_cast<std::array<char, 256>>(welcome);
      EXPECT_EQ(std::string(bytes.data(), 8), start + std::string("\x04\x00", 2));
      EXPECT_EQ(&bytes[56],
                "this libobj has the protocol of release " + std::string(release) +
                    ", and objd that of " + release_of(kProtocol) +
                    "; stop the cluster, and upgrade its daemons, libraries and wheels together");
    }
  }
}

TEST_F(HostileSocket, hello_with_impossible_wishes_is_refused) {
  for (const uint32_t requests_max : {1u, 3u, 8u, 24u, 1u << 17, 1u << 31, UINT32_MAX}) {
    expect_refusal(RawClient::hello({.requests_max = requests_max}), WelcomeStatus::kLimit);
  }
  for (const uint32_t pins_max : {session::kPinsMax + 1, 1u << 31, UINT32_MAX}) {
    expect_refusal(RawClient::hello({.pins_max = pins_max}), WelcomeStatus::kLimit);
  }
}

TEST_F(HostileSocket, name_of_any_bytes_harms_no_report) {
  Hello hello = RawClient::hello({});
  std::memset(hello.name, 0xff, sizeof hello.name);
  std::memcpy(hello.name, "\x1b[2J\n\"\\=\x01", 9);
  const UniqueFd socket = connect_to(objd_.socket());
  ASSERT_TRUE(send_with_fds(socket.get(), bytes_of(hello), {}));
  EXPECT_TRUE(wait_until([&] { return status_of(honest_)["sessions"].size() == 2; }));
  const std::string name = status_of(honest_)["sessions"][1]["name"];
  for (const char c : name) EXPECT_TRUE(c >= ' ' && c <= '~') << name;
}

TEST_F(HostileSocket, a_hundred_that_never_speak_keep_nobody_out_and_are_closed) {
  std::vector<UniqueFd> silent;
  for (int n = 0; n < 100; n++) {
    silent.push_back(connect_to(objd_.socket()));
    ASSERT_GE(silent.back().get(), 0) << n;
  }
  const Client late = objd_.open();
  EXPECT_THAT(put(late, id_of("late"), "bytes"), Gives(OBJ_OK));
  for (const UniqueFd& socket : silent) {
    EXPECT_TRUE(wait_until([&] {
      pollfd interest{socket.get(), POLLRDHUP, 0};
      return ::poll(&interest, 1, 0) > 0;
    }));
  }
}

TEST_F(HostileSocket, packets_of_a_session_that_mean_nothing_end_it) {
  const std::string garbage = pattern(100'000, 2);
  for (const size_t size : {1u, 7u, 8u, 9u, 48u, 100'000u}) {
    SCOPED_TRACE(size);
    const uint64_t before = breaches();
    const RawClient hostile(objd_.socket());
    ASSERT_TRUE(
        send_with_fds(hostile.socket(), std::as_bytes(std::span(garbage.data(), size)), {}));
    expect_ended_for_breach(hostile, before);
  }
}

TEST_F(HostileSocket, half_closed_ends_the_session_without_blame) {
  for (const int how : {SHUT_WR, SHUT_RDWR}) {
    RawClient client(objd_.socket());
    ASSERT_EQ(client.ask(create_request(0, id_, 1000)), Outcome::kOk);
    ASSERT_EQ(::shutdown(client.socket(), how), 0);
    EXPECT_TRUE(wait_until([&] { return status_of(honest_)["sessions"].size() == 1; }));
    EXPECT_TRUE(is_at_rest(honest_, 0));
  }
  EXPECT_EQ(breaches(), 0u);
}

TEST_F(HostileSocket, flood_of_status_queries_without_reading_ends_the_session) {
  const RawClient hostile(objd_.socket());
  EXPECT_TRUE(wait_until([&] {
    send_with_fds(hostile.socket(), bytes_of(query_), {});
    return hostile.is_ended();
  }));
  EXPECT_EQ(breaches(), 1u);
}

// Closing it takes so long if there is unsent data, and 0 drops that.
void set_linger(int socket, int seconds) {
  const linger wait{1, seconds};
  EXPECT_EQ(::setsockopt(socket, SOL_SOCKET, SO_LINGER, &wait, sizeof wait), 0);
}

// Closing `socket` takes `seconds`, for whoever closes the last of its descriptors.
struct SlowToClose {
  UniqueFd socket;
  UniqueFd never_read;  // the other end
};
SlowToClose slow_to_close(int seconds) {
  const UniqueFd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  UniqueFd slow(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  EXPECT_EQ(::bind(listener.get(), generic, size), 0);
  EXPECT_EQ(::listen(listener.get(), 1), 0);
  EXPECT_EQ(::getsockname(listener.get(), generic, &size), 0);
  EXPECT_TRUE(::connect(slow.get(), generic, size) == 0 || errno == EINPROGRESS);
  UniqueFd never_read(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  const std::string unsent(1 << 16, 'x');
  while (::write(slow.get(), unsent.data(), unsent.size()) > 0) continue;
  set_linger(slow.get(), seconds);
  return {std::move(slow), std::move(never_read)};
}

TEST_F(HostileSocket, sockets_that_are_slow_to_close_do_not_stop_the_daemon) {
  const UniqueFd probe(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  if (!refuse_descriptors(probe.get())) GTEST_SKIP() << "needs Linux 6.16";
  constexpr int kSeconds = 15;
  const UniqueFd silent = connect_to(objd_.socket());
  const RawClient client(objd_.socket());
  const Hello hello = RawClient::hello({});
  std::vector<SlowToClose> slow;
  for (const int connection : {silent.get(), client.socket()}) {
    slow.push_back(slow_to_close(kSeconds));
    const int socket = slow.back().socket.get();
    const bool is_sent = send_with_fds(connection, bytes_of(hello), std::array{socket});
    EXPECT_FALSE(is_sent);
    if (!is_sent) set_linger(socket, 0);  // it is left to us
    slow.back().socket = UniqueFd(-1);
  }
  expect_service();
}

// Without the descriptors where the kernel refuses them.
void send_even_refused(int socket, std::span<const std::byte> bytes, std::span<const int> fds) {
  if (send_with_fds(socket, bytes, fds)) return;
  EXPECT_EQ(errno, EPERM);
  EXPECT_TRUE(send_with_fds(socket, bytes, {}));
}

TEST_F(HostileSocket, descriptors_that_are_sent_to_the_daemon_do_not_stay_there) {
  const size_t before = objd_.descriptor_count();
  const int fds[] = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO};
  std::vector<UniqueFd> connections;
  for (int n = 0; n < 10; n++) {
    connections.push_back(connect_to(objd_.socket()));
    const Hello hello = RawClient::hello({});
    send_even_refused(connections.back().get(), bytes_of(hello), fds);
    for (int query = 0; query < 5; query++) {
      send_even_refused(connections.back().get(), bytes_of(query_), fds);
    }
  }
  EXPECT_TRUE(wait_until([&] { return status_of(honest_)["sessions"].size() == 11; }));
  // Each has a socket, a process and three descriptors of bells.
  EXPECT_TRUE(wait_until([&] { return objd_.descriptor_count() <= before + 10 * 5; }))
      << objd_.descriptor_count() - before;
  connections.clear();
}

// Sanitizers open descriptors to look at memory, so they cannot run without any.
#if !OBJ_TEST_IS_SANITIZED
// Whoever may connect can use up the daemon's descriptors. New clients are then told how to mend
// it; those that are there are served, and when some leave all is well.
TEST_F(HostileSocket, crowd_that_takes_all_descriptors_stops_nobody_who_is_there) {
  const size_t before = objd_.descriptor_count();
  const rlimit few{60, 60};
  ASSERT_EQ(::prlimit(objd_.pid(), RLIMIT_NOFILE, &few, nullptr), 0);
  std::vector<Client> crowd;
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.timeout_ms = 200;
  obj_client* client = nullptr;
  int status = OBJ_OK;
  while ((status = obj_open(objd_.socket().c_str(), &options, &client)) == OBJ_OK) {
    crowd.emplace_back(client);
    ASSERT_LT(crowd.size(), 60u);
  }
  EXPECT_THAT(status, Gives(OBJ_EREFUSED));
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("LimitNOFILE"));
  EXPECT_GE(crowd.size(), (60 - before) / 5 - 1);
  expect_service();

  // The last ones, too few for a session, go to who says nothing. Others are sent away at the door.
  std::vector<UniqueFd> silent;
  for (int i = 0; i < 6; i++) silent.push_back(connect_to(objd_.socket()));
  for (int i = 0; i < 20; i++) {
    EXPECT_THAT(obj_open(objd_.socket().c_str(), &options, &client),
                testing::AnyOf(Gives(OBJ_EREFUSED), Gives(OBJ_EDISCONNECTED)));
  }
  silent.clear();
  crowd.resize(crowd.size() / 2);
  EXPECT_TRUE(wait_until([&] {
    if (obj_open(objd_.socket().c_str(), &options, &client) != OBJ_OK) return false;
    crowd.emplace_back(client);
    return true;
  }));
}

#endif

// Writes to a bell, and to a fresh descriptor of it if there is one, until no more goes in.
void fill(int bell) {
  ::signal(SIGPIPE, SIG_IGN);  // it may be a socket on which only the daemon can send
  const uint64_t most = UINT64_MAX - 1;
  [[maybe_unused]] const ssize_t counted = ::write(bell, &most, sizeof most);
  const std::string path = "/proc/self/fd/" + std::to_string(bell);
  const UniqueFd pipe(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NONBLOCK));
  while (::write(pipe.get(), &most, sizeof most) > 0) continue;
}

// Page faults of this process there wait until the descriptor is closed. None: only root may.
UniqueFd catch_faults(const Mapping& memory) {
  UniqueFd faults(static_cast<int>(::syscall(SYS_userfaultfd, O_CLOEXEC)));
  uffdio_api api{UFFD_API, 0, 0};
  uffdio_register range{{reinterpret_cast<uintptr_t>(memory.bytes().data()), memory.bytes().size()},
                        UFFDIO_REGISTER_MODE_MISSING,
                        0};
  if (faults.get() < 0) return faults;
  EXPECT_EQ(::ioctl(faults.get(), UFFDIO_API, &api), 0);
  EXPECT_EQ(::ioctl(faults.get(), UFFDIO_REGISTER, &range), 0);
  return faults;
}

// The kernel is in the middle of a read for as long as the reader likes.
TEST_F(HostileSocket, bells_that_are_never_read_to_the_end_do_not_stop_the_daemon) {
  RawClient hostile(objd_.socket());
  const int bell = hostile.fd(session::kFdBellToClient);
  hostile.header().client_sleeps.store(session::kClientSleepsOnBell);
  EXPECT_EQ(hostile.ask(request_of(kStat, 0, id_)), Outcome::kNotFound);
  pollfd interest{bell, POLLIN, 0};
  ASSERT_EQ(::poll(&interest, 1, 10'000), 1);

  const UniqueFd file = create_memory_file("test", 4096, PageSize::kSystem).value();
  const Mapping memory = Mapping::map(file.get(), 4096, Mapping::Access::kReadWrite, 4096).value();
  std::jthread reader;  // ends when the faults are let go
  const UniqueFd faults = catch_faults(memory);
  if (faults.get() < 0) GTEST_SKIP() << "only root can hold up page faults of the kernel";
  reader = std::jthread([&] { EXPECT_EQ(::read(bell, memory.bytes().data(), 1), 1); });
  uffd_msg fault;
  ASSERT_EQ(::read(faults.get(), &fault, sizeof fault), static_cast<ssize_t>(sizeof fault));
  for (int n = 0; n < 1000; n++) {
    ASSERT_EQ(hostile.ask(request_of(kStat, 0, id_)), Outcome::kNotFound);
  }
  expect_service();
}

// A descriptor's O_NONBLOCK belongs to everybody who shares it, the daemon included.
TEST_F(HostileSocket, bells_made_blocking_do_not_stop_the_daemon) {
  RawClient hostile(objd_.socket());
  for (const auto which : {session::kFdBellToDaemon, session::kFdBellToClient}) {
    const int flags = ::fcntl(hostile.fd(which), F_GETFL);
    ASSERT_EQ(::fcntl(hostile.fd(which), F_SETFL, flags & ~O_NONBLOCK), 0);
  }
  // The bell to the client is full, as a counter or a pipe at once and as a socket after some
  // rings, and the client says that it sleeps: the daemon would ring it.
  hostile.header().client_sleeps.store(session::kClientSleepsOnBell);
  fill(hostile.fd(session::kFdBellToClient));
  for (int n = 0; n < 100; n++) {
    EXPECT_EQ(hostile.ask(request_of(kStat, 0, id_)), Outcome::kNotFound);
  }
  expect_service();
  // The daemon wakes by its bell, and finds that somebody else has emptied it.
  for (int n = 0; n < 10'000; n++) {
    hostile.ring();
    uint64_t rings = 0;
    iovec part{&rings, sizeof rings};
    [[maybe_unused]] const ssize_t size =
        ::preadv2(hostile.fd(session::kFdBellToDaemon), &part, 1, -1, RWF_NOWAIT);
    if (n % 1000 == 0) expect_service();
  }
}

// Whoever can write a memfd can add seals to it, and a seal is for everybody.
TEST_F(HostileSocket, seals_on_shared_memory_do_not_lock_others_out) {
  const RawClient hostile(objd_.socket());
  for (const auto which : {session::kFdArena, session::kFdSegment, session::kFdControl}) {
    for (const int seal : {F_SEAL_FUTURE_WRITE, F_SEAL_WRITE, F_SEAL_SEAL}) {
      ::fcntl(hostile.fd(which), F_ADD_SEALS, seal);
    }
  }
  const Client next = objd_.open();
  EXPECT_THAT(put(next, id_of("next"), pattern(100'000, 1)), Gives(OBJ_OK));
}

}  // namespace
}  // namespace obj
