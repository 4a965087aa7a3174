// SPDX-License-Identifier: Apache-2.0
// tests/client/open_test.cc -- obj_open() against everything that may listen on a socket. Each case
// also checks that no descriptor is left open.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/fake_memory.hh"
#include "tests/client/support/listener.hh"

namespace obj::test {
namespace {

using session::Welcome;
using session::WelcomeStatus;
using testing::HasSubstr;

int open_at(const std::string& path, int32_t timeout_ms = 5000) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.timeout_ms = timeout_ms;
  obj_client* client = nullptr;
  const int status = obj_open(path.c_str(), &options, &client);
  EXPECT_EQ(client != nullptr, status == OBJ_OK);
  obj_close(client);
  return status;
}

class OpenTest : public testing::Test {
 protected:
  FakeSizes sizes_;
  FakeTable table_{sizes_};
  FakeFile arena_{sizes_.arena_bytes};
  FakeSegment segment_{sizes_};
  Listener listener_;

  Welcome welcome() const { return make_welcome(sizes_, table_); }
  std::vector<int> fds() const { return welcome_fds(table_, arena_, segment_); }

  // Opens while `greet` plays the daemon's part with the accepted socket.
  int open_against(const std::function<void(int socket)>& greet) {
    const size_t fds_before = count_open_fds();
    std::thread daemon([&] {
      const UniqueFd socket = listener_.accept();
      session::Hello hello{};
      EXPECT_EQ(::recv(socket.get(), &hello, sizeof hello, 0), ssize_t{sizeof hello});
      greet(socket.get());
      char byte;
      ::recv(socket.get(), &byte, 1, 0);  // until the client leaves
    });
    const int status = open_at(listener_.path());
    daemon.join();
    EXPECT_EQ(count_open_fds(), fds_before);
    return status;
  }
  int open_with(const Welcome& sent, const std::vector<int>& sent_fds) {
    return open_against([&](int socket) { send_packet(socket, &sent, sizeof sent, sent_fds); });
  }
};

TEST_F(OpenTest, opens_and_closes) { EXPECT_EQ(open_with(welcome(), fds()), OBJ_OK); }

TEST_F(OpenTest, says_who_is_missing_when_nothing_listens) {
  EXPECT_EQ(open_at("/nonexistent/objd.sock"), OBJ_EDISCONNECTED);
  EXPECT_THAT(obj_last_error(), HasSubstr("/nonexistent/objd.sock"));
  EXPECT_THAT(obj_last_error(), HasSubstr("objd"));
}

TEST_F(OpenTest, a_stale_socket_file_is_as_good_as_none) {
  ::shutdown(listener_.fd(), SHUT_RDWR);
  EXPECT_EQ(open_at(listener_.path()), OBJ_EDISCONNECTED);
}

TEST_F(OpenTest, refuses_a_path_that_is_too_long_or_empty) {
  EXPECT_EQ(open_at(std::string(200, 'x')), OBJ_EINVAL);
  EXPECT_EQ(open_at(""), OBJ_EINVAL);
}

TEST_F(OpenTest, refuses_a_stream_socket) {
  const Listener stream(SOCK_STREAM);
  EXPECT_EQ(open_at(stream.path()), OBJ_EREFUSED);
}

TEST_F(OpenTest, hands_on_what_the_daemon_says_when_it_refuses) {
  Welcome refusal = welcome();
  refusal.status = WelcomeStatus::kLimit;
  std::strcpy(refusal.text, "1000 clients are connected");
  EXPECT_EQ(open_with(refusal, {}), OBJ_EREFUSED);
  EXPECT_THAT(obj_last_error(), HasSubstr("1000 clients are connected"));
}

TEST_F(OpenTest, refuses_a_refusal_text_without_an_end) {
  Welcome refusal = welcome();
  refusal.status = WelcomeStatus::kSystem;
  std::memset(refusal.text, 'x', sizeof refusal.text);
  EXPECT_EQ(open_with(refusal, {}), OBJ_EREFUSED);
}

TEST_F(OpenTest, names_both_releases_and_the_remedy_when_the_protocols_differ) {
  Welcome other = welcome();
  other.version = 3;
  for (const size_t size : {sizeof other, size_t{16}}) {
    EXPECT_EQ(open_against([&](int socket) { send_packet(socket, &other, size, {}); }),
              OBJ_EREFUSED);
    EXPECT_THAT(obj_last_error(), HasSubstr("release 0.5 or older, and this libobj that of " +
                                            release_of(kProtocol) + "; stop the cluster"));
  }
}

TEST_F(OpenTest, refuses_garbage_of_any_size) {
  const std::string garbage(4000, '\xa5');
  for (const size_t size : {size_t{1}, size_t{6}, sizeof(Welcome), garbage.size()}) {
    EXPECT_EQ(open_against([&](int socket) { send_packet(socket, garbage.data(), size, fds()); }),
              OBJ_EREFUSED);
  }
}

TEST_F(OpenTest, refuses_too_few_and_too_many_descriptors) {
  auto few = fds();
  few.pop_back();
  EXPECT_EQ(open_with(welcome(), few), OBJ_EREFUSED);
  EXPECT_EQ(open_with(welcome(), {}), OBJ_EREFUSED);
  auto many = fds();
  many.insert(many.end(), 60, many[0]);
  EXPECT_EQ(open_with(welcome(), many), OBJ_EREFUSED);
}

TEST_F(OpenTest, names_the_limit_of_open_files_where_there_is_no_room_for_the_descriptors) {
  rlimit files{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
  const std::vector<int> sent = fds();
  const int status = open_against([&](int socket) {
    // Numbers are given from the lowest on, and this socket came last: one is left.
    const rlimit few{static_cast<rlim_t>(socket) + 2, files.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
    const Welcome sound = welcome();
    send_packet(socket, &sound, sizeof sound, sent);
    char byte;
    ::recv(socket, &byte, 1, MSG_PEEK);  // until the client leaves
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &files), 0);
  });
  EXPECT_EQ(status, OBJ_ESYSTEM);
  EXPECT_THAT(obj_last_error(), HasSubstr("ulimit -n"));
}

TEST_F(OpenTest, refuses_files_that_are_shorter_than_the_welcome_says) {
  Welcome wrong = welcome();
  wrong.arena_bytes += 4096;
  EXPECT_EQ(open_with(wrong, fds()), OBJ_EREFUSED);
  EXPECT_THAT(obj_last_error(), HasSubstr("arena"));
  wrong = welcome();
  wrong.control_bytes += 4096;
  EXPECT_EQ(open_with(wrong, fds()), OBJ_EREFUSED);
  wrong = welcome();
  wrong.pins_max *= 100;  // the session segment is too short for them
  EXPECT_EQ(open_with(wrong, fds()), OBJ_EREFUSED);
}

TEST_F(OpenTest, refuses_numbers_out_of_range) {
  const auto refused = [&](auto&& change) {
    Welcome wrong = welcome();
    change(wrong);
    return open_with(wrong, fds()) == OBJ_EREFUSED;
  };
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.requests_max = 0; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.requests_max = 48; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.requests_max = 1u << 31; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.pins_max = 0; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.pins_max = UINT32_MAX; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.page_bytes = 0; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.page_bytes = 4097; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.page_bytes = 1u << 31; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.arena_bytes = 0; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.arena_bytes = UINT64_MAX; }));
  EXPECT_TRUE(refused([](Welcome& wrong) { wrong.control_bytes = 100; }));
}

TEST_F(OpenTest, refuses_a_control_segment_that_is_none) {
  table_.header().magic = 1;
  EXPECT_EQ(open_with(welcome(), fds()), OBJ_EREFUSED);
  table_.header().magic = kControlMagic;
  table_.header().version = 99;
  EXPECT_EQ(open_with(welcome(), fds()), OBJ_EREFUSED);
  EXPECT_THAT(obj_last_error(), HasSubstr("control segment"));
  table_.header().version = kProtocol;
  table_.header().slot_count = UINT32_MAX;
  EXPECT_EQ(open_with(welcome(), fds()), OBJ_EREFUSED);
}

TEST_F(OpenTest, notices_a_daemon_that_hangs_up_instead_of_answering) {
  EXPECT_EQ(open_against([](int socket) { ::shutdown(socket, SHUT_RDWR); }), OBJ_EDISCONNECTED);
}

TEST_F(OpenTest, gives_up_on_a_daemon_that_does_not_answer) {
  const size_t fds_before = count_open_fds();
  EXPECT_EQ(open_at(listener_.path(), 20), OBJ_ETIMEOUT);  // nobody even accepts
  EXPECT_EQ(count_open_fds(), fds_before);
}

// Connections that nobody accepts, as many as the listener lets wait.
std::vector<UniqueFd> fill_backlog(const Listener& listener) {
  std::vector<UniqueFd> waiting;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::strcpy(address.sun_path, listener.path().c_str());
  while (true) {
    UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
      return waiting;
    }
    waiting.push_back(std::move(socket));
  }
}

TEST_F(OpenTest, gives_up_when_the_backlog_is_full) {
  const auto waiting = fill_backlog(listener_);
  EXPECT_EQ(open_at(listener_.path(), 20), OBJ_ETIMEOUT);
}

TEST_F(OpenTest, gives_up_when_the_backlog_is_full_however_often_signals_interrupt_it) {
  const auto waiting = fill_backlog(listener_);
  struct sigaction interrupt{};
  interrupt.sa_handler = [](int) {};
  struct sigaction before{};
  ASSERT_EQ(::sigaction(SIGUSR1, &interrupt, &before), 0);
  for (const int32_t timeout_ms : {100, -2}) {
    std::atomic<bool> is_over = false;
    const pthread_t opener = ::pthread_self();
    std::thread interrupter([&] {
      for (int i = 0; i < 1000 && !is_over; i++) {
        ::pthread_kill(opener, SIGUSR1);
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
      }
      EXPECT_TRUE(is_over) << timeout_ms;
      if (!is_over) const UniqueFd room = listener_.accept();
    });
    EXPECT_EQ(open_at(listener_.path(), timeout_ms), OBJ_ETIMEOUT);
    is_over = true;
    interrupter.join();
  }
  EXPECT_EQ(::sigaction(SIGUSR1, &before, nullptr), 0);
}

TEST_F(OpenTest, refuses_null_arguments) {
  EXPECT_EQ(obj_open(listener_.path().c_str(), nullptr, nullptr), OBJ_EINVAL);
  obj_close(nullptr);
}

TEST_F(OpenTest, maps_the_arena_of_a_read_only_client_read_only) {
  sizes_.pins_max = 32;
  FakeDaemon daemon(sizes_);
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.flags = OBJ_READ_ONLY;
  obj_client* client = nullptr;
  ASSERT_EQ(obj_open(daemon.path().c_str(), &options, &client), OBJ_OK);
  obj_id id{};
  obj_buffer buffer{};
  obj_request* request = nullptr;
  EXPECT_EQ(obj_put(client, &id, "x", 1, nullptr, 0, 0), OBJ_EREADONLY);
  EXPECT_EQ(obj_create(client, &id, 1, 0, 0, &buffer), OBJ_EREADONLY);
  EXPECT_EQ(obj_put_async(client, &id, "x", 1, nullptr, 0, 0, &request), OBJ_EREADONLY);
  EXPECT_EQ(obj_delete(client, &id), OBJ_EREADONLY);
  EXPECT_EQ(obj_pin(client, &id, "me"), OBJ_EREADONLY);
  EXPECT_EQ(daemon.seen(session::RequestOp::kCreate), 0u);

  daemon.add_object(ObjectId{}, "bytes", "");
  obj_view view;
  ASSERT_EQ(obj_get(client, &id, 0, &view), OBJ_OK);
  // The kernel, asked to write there, says whether it may.
  int pipe[2];
  ASSERT_EQ(::pipe(pipe), 0);
  ASSERT_EQ(::write(pipe[1], "X", 1), 1);
  EXPECT_EQ(::read(pipe[0], const_cast<void*>(view.data), 1), -1);
  EXPECT_EQ(errno, EFAULT);
  ::close(pipe[0]);
  ::close(pipe[1]);
  EXPECT_EQ(obj_release(client, &view), OBJ_OK);
  obj_close(client);
}

// Resident bytes of all mappings of memory files of that size.
uint64_t mapped_pages_bytes(uint64_t file_bytes) {
  std::ifstream smaps("/proc/self/smaps");
  uint64_t sum_bytes = 0;
  bool is_meant = false;
  for (std::string line; std::getline(smaps, line);) {
    unsigned long begin = 0;
    unsigned long end = 0;
    unsigned long rss_kib = 0;
    if (std::sscanf(line.c_str(), "%lx-%lx ", &begin, &end) == 2) {
      is_meant = end - begin == file_bytes && line.contains("memfd:fake");
    } else if (is_meant && std::sscanf(line.c_str(), "Rss: %lu", &rss_kib) == 1) {
      sum_bytes += uint64_t{rss_kib} << 10;
    }
  }
  return sum_bytes;
}

TEST_F(OpenTest, prefault_maps_the_whole_arena_for_reads_and_for_writes) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  for (const auto& [flags, mappings] :
       {std::pair{0u, 0u}, {OBJ_PREFAULT, 2u}, {OBJ_PREFAULT | OBJ_READ_ONLY, 1u}}) {
    const FakeDaemon daemon(sizes_);
    options.flags = flags;
    const uint64_t before_bytes = mapped_pages_bytes(sizes_.arena_bytes);
    obj_client* client = nullptr;
    ASSERT_EQ(obj_open(daemon.path().c_str(), &options, &client), OBJ_OK);
    EXPECT_EQ(mapped_pages_bytes(sizes_.arena_bytes) - before_bytes, mappings * sizes_.arena_bytes);
    obj_close(client);
  }
}

}  // namespace
}  // namespace obj::test
