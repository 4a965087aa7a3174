// SPDX-License-Identifier: Apache-2.0
// Streams between an owner and a reader of one process; the connection over UCX that introduces
// them is the test's own word. Faults: strangers, a token that is used twice, an end that goes
// away in the middle, a destination that has shrunk. Workers are real threads.
#include "fabric/tcp/bulk_streams.hh"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <latch>
#include <map>
#include <random>

#include "base/clock.hh"
#include "base/loop/worker_pool.hh"
#include "tests/seed.hh"

namespace obj::ucx {
namespace {

constexpr PeerId kPeer = 7;

// Counts the jobs.
class CountedWorkers final : public Workers {
 public:
  explicit CountedWorkers(uint32_t count) : pool(WorkerPool::create(count).value()) {}
  std::unique_ptr<JobQueue> open(JobKind kind, uint32_t parallel_max) override {
    return std::make_unique<Queue>(pool->open(kind, parallel_max), *this);
  }
  uint32_t count() const override { return pool->count(); }

  std::unique_ptr<WorkerPool> pool;
  uint64_t posted = 0;
  uint64_t ended = 0;

 private:
  struct Queue final : JobQueue {
    Queue(std::unique_ptr<JobQueue> queue, CountedWorkers& of) : real(std::move(queue)), all(of) {}
    void post(Call work, Call done) override {
      all.posted++;
      real->post(std::move(work), [this, then = std::move(done)]() mutable {
        all.ended++;
        then();
      });
    }
    std::unique_ptr<JobQueue> real;
    CountedWorkers& all;
  };
};

class Side : public StreamEvents {
 public:
  explicit Side(uint32_t workers_count)
      : workers(workers_count), streams(BulkStreams::create(*this, timers, &workers).value()) {}

  void expect(uint32_t number, size_t size_bytes) {
    destinations[number].resize(size_bytes);
    streams->expect(kPeer, number, destinations[number]);
  }
  void on_stream_received(PeerId peer, uint32_t number, const Result<void>& result) override {
    EXPECT_EQ(peer, kPeer);
    EXPECT_TRUE(received.emplace(number, result.has_value()).second) << "told twice";
    if (!result) errors.emplace(number, result.error());
  }
  void on_stream_sent(PeerId, uint64_t token) override {
    EXPECT_TRUE(sent.emplace(token, true).second) << "told twice";
  }
  void on_stream_lost(PeerId peer, const Error& why) override { lost.emplace(peer, why); }
  void on_stream_moved(PeerId, bool is_received) override { (is_received ? came : went)++; }
  void turn() {
    workers.pool->progress(64);
    streams->on_ready();
    streams->progress(true);
  }

  std::map<uint32_t, std::vector<std::byte>> destinations;
  std::map<uint32_t, bool> received;
  std::map<uint32_t, Error> errors;
  std::map<uint64_t, bool> sent;
  std::map<PeerId, Error> lost;
  uint32_t came = 0;
  uint32_t went = 0;
  TimerQueue timers;
  CountedWorkers workers;
  std::unique_ptr<BulkStreams> streams;
};

class BulkStreamsTest : public testing::Test {
 protected:
  explicit BulkStreamsTest(uint32_t workers = 0) : owner(workers), reader(workers) {
    EXPECT_TRUE(owner.streams->listen(loopback()));
    for (size_t i = 0; i < content.size(); i++) content[i] = static_cast<std::byte>(i * 7 >> 3);
  }
  static SocketAddress loopback() { return *parse_socket_address("127.0.0.1:0"); }

  bool run_until(const std::function<bool()>& done, uint64_t ms_max = 10'000) {
    const uint64_t until_ns = monotonic_ns() + ms_max * 1'000'000;
    while (!done() && monotonic_ns() < until_ns) {
      owner.turn();
      reader.turn();
    }
    return done();
  }
  void attach() {
    for (const StreamOffer& offer : owner.streams->offer(kPeer)) {
      reader.streams->dial(kPeer, loopback(), offer);
    }
    ASSERT_TRUE(run_until([&] { return reader.streams->is_welcomed(kPeer); }));
  }
  void send(uint32_t number, size_t size_bytes, bool may_lend = false) {
    owner.streams->send(kPeer, number, std::span(content).first(size_bytes), 1000 + number,
                        may_lend);
  }
  // So little that all of it is at the reader's door afterwards.
  void lend_a_little() {
    attach();
    reader.expect(1, 1000);
    send(1, 1000, true);
    owner.turn();
    ASSERT_TRUE(wait_for_news());
  }
  bool wait_for_news() {
    pollfd news{reader.streams->fd(), POLLIN, 0};
    return ::poll(&news, 1, 10'000) == 1;
  }
  // A connection that says `bytes` and nothing more.
  UniqueFd stranger(uint16_t port, std::span<const std::byte> bytes) {
    SocketAddress address = *parse_socket_address("127.0.0.1:" + std::to_string(port));
    UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    EXPECT_EQ(::connect(socket.get(), address.get(), address.size_bytes), 0);
    EXPECT_EQ(::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
    return socket;
  }
  // He was hung up on. `later_ns`: than it is, for the owner.
  bool is_turned_away(const UniqueFd& socket, uint64_t later_ns = 0) {
    return run_until([&] {
      owner.timers.run(monotonic_ns() + later_ns);
      char byte;
      return ::recv(socket.get(), &byte, 1, MSG_DONTWAIT) == 0;
    });
  }

  std::vector<std::byte> content = std::vector<std::byte>(3 << 20);
  Side owner;
  Side reader;
};

// On the core, and on workers.
class AnyThreadTest : public testing::WithParamInterface<uint32_t>, public BulkStreamsTest {
 protected:
  AnyThreadTest() : BulkStreamsTest(GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(BulkStreams, AnyThreadTest, testing::Values(0, 3));

TEST_P(AnyThreadTest, every_byte_arrives_where_it_is_wanted) {
  std::mt19937_64 random(test_seed());
  attach();
  constexpr uint32_t kReads = 300;
  for (uint32_t number = 0; number < kReads; number++) {
    const size_t size = number % 10 == 0 ? 1 + random() % content.size() : 1 + random() % 300'000;
    reader.expect(number, size);
    send(number, size, random() % 2 == 0);
    if (number % 7 == 0) owner.turn();
  }
  ASSERT_TRUE(run_until([&] { return reader.received.size() == kReads; }));
  ASSERT_TRUE(run_until([&] { return owner.sent.size() == kReads; }));
  EXPECT_GT(reader.came, 0u);
  EXPECT_GT(owner.went, 0u);
  for (const auto& [number, got] : reader.destinations) {
    ASSERT_TRUE(reader.received.at(number));
    ASSERT_EQ(std::memcmp(got.data(), content.data(), got.size()), 0) << number;
  }
}

TEST_P(AnyThreadTest, a_destination_that_has_shrunk_fails_its_read_and_no_other) {
  attach();
  const UniqueFd file(::memfd_create("shrinks", MFD_CLOEXEC));
  ASSERT_EQ(::ftruncate(file.get(), static_cast<off_t>(content.size())), 0);
  void* const mapped =
      ::mmap(nullptr, content.size(), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  ASSERT_NE(mapped, MAP_FAILED);
  ASSERT_EQ(::ftruncate(file.get(), 1 << 20), 0);
  for (const uint32_t number : {1U, 3U}) {
    reader.streams->expect(kPeer, number, {static_cast<std::byte*>(mapped), content.size()});
    reader.expect(number + 1, content.size());
    send(number, content.size(), number == 3);
    send(number + 1, content.size());
    ASSERT_TRUE(run_until([&] { return reader.received.size() == number + 1; }));
    EXPECT_EQ(reader.errors.at(number).system_errno, EFAULT);
    EXPECT_TRUE(reader.received.at(number + 1));
    EXPECT_TRUE(reader.destinations.at(number + 1) == content);
  }
  EXPECT_TRUE(reader.lost.empty());
  ::munmap(mapped, content.size());
}

class WorkerStreamsTest : public BulkStreamsTest {
 protected:
  WorkerStreamsTest() : BulkStreamsTest(2) { attach(); }
  void start_large(uint32_t first, uint32_t count) {
    for (uint32_t number = first; number < first + count; number++) {
      reader.expect(number, content.size());
      send(number, content.size(), true);
    }
  }
  // Turns one side alone until it has had no job for a while.
  static bool comes_to_rest(Side& side) {
    const uint64_t until_ns = monotonic_ns() + 20'000'000'000;
    uint64_t quiet_from_ns = monotonic_ns();
    while (monotonic_ns() - quiet_from_ns < 200'000'000 && monotonic_ns() < until_ns) {
      side.turn();
      if (side.workers.posted > side.workers.ended) quiet_from_ns = monotonic_ns();
    }
    return monotonic_ns() < until_ns;
  }
};

TEST_F(WorkerStreamsTest, large_reads_spread_over_streams_and_small_ones_stay_on_the_core) {
  reader.expect(0, 1 << 20);
  send(0, 1 << 20);
  ASSERT_TRUE(run_until([&] { return reader.received.size() == 1; }));
  EXPECT_EQ(owner.workers.posted + reader.workers.posted, 0u);
  EXPECT_EQ(owner.streams->streams_to(kPeer), 1u);
  start_large(1, 1);
  ASSERT_TRUE(run_until([&] { return owner.streams->streams_to(kPeer) == 2; }));
  start_large(2, 8);
  ASSERT_TRUE(run_until([&] { return reader.received.size() == 10 && owner.sent.size() == 10; }));
  for (const Side* side : {&owner, &reader}) {
    EXPECT_EQ(side->streams->payload().core_bytes, 1u << 20);
    EXPECT_EQ(side->streams->payload().worker_bytes, 9 * content.size());
  }
}

TEST_F(WorkerStreamsTest, a_peer_that_stands_still_in_the_middle_keeps_no_worker) {
  start_large(0, 20);
  EXPECT_TRUE(comes_to_rest(owner));
  EXPECT_LT(owner.sent.size(), 20u);
  EXPECT_TRUE(comes_to_rest(reader));
  EXPECT_LT(reader.received.size(), 20u);
  EXPECT_GT(reader.streams->payload().worker_bytes, 0u);
  EXPECT_TRUE(run_until([&] { return reader.received.size() == 20; }));
}

TEST_F(WorkerStreamsTest, memory_and_descriptor_of_a_dropped_peer_stay_with_its_job) {
  start_large(0, 1);
  EXPECT_TRUE(comes_to_rest(owner));
  EXPECT_TRUE(comes_to_rest(reader));
  // With all workers busy, the next job of the owner stays posted.
  std::latch may_end(1);
  const auto others = owner.workers.pool->open(JobKind::kBytes, 2);
  for (int job = 0; job < 2; job++) others->post([&] { may_end.wait(); }, nullptr);
  start_large(1, 1);
  owner.turn();
  owner.streams->drop(kPeer);
  owner.turn();
  EXPECT_FALSE(owner.sent.contains(1001));
  may_end.count_down();
  ASSERT_TRUE(run_until([&] { return owner.sent.size() == 2 && reader.lost.contains(kPeer); }));
  EXPECT_TRUE(reader.streams->withdraw(kPeer, 1, content.size())) << "it was sent after the drop";
}

TEST_F(WorkerStreamsTest, each_destination_comes_back_once_when_a_reader_drops_its_owner) {
  start_large(0, 20);
  ASSERT_TRUE(run_until(
      [&] { return !reader.received.empty() && reader.workers.posted > reader.workers.ended; }));
  size_t withdrawn = 0;
  for (uint32_t number = 0; number < 20; number++) {
    if (reader.streams->withdraw(kPeer, number, content.size())) withdrawn++;
  }
  reader.streams->drop(kPeer);
  EXPECT_TRUE(comes_to_rest(reader));
  EXPECT_EQ(reader.received.size() + withdrawn, 20u);
  for (const auto& [number, is_filled] : reader.received) {
    EXPECT_TRUE(!is_filled || reader.destinations.at(number) == content) << number;
  }
}

TEST_F(BulkStreamsTest, what_is_lent_is_held_until_its_receipt_which_wakes_the_owner) {
  lend_a_little();
  owner.turn();
  EXPECT_TRUE(owner.sent.empty());
  ASSERT_TRUE(owner.streams->arm());
  pollfd receipt{owner.streams->fd(), POLLIN, 0};
  EXPECT_EQ(::poll(&receipt, 1, 0), 0);
  reader.turn();
  EXPECT_TRUE(reader.received.empty());
  EXPECT_EQ(::poll(&receipt, 1, 10'000), 1);
  ASSERT_TRUE(run_until([&] { return reader.received.contains(1); }));
  EXPECT_TRUE(reader.received.at(1));
  EXPECT_EQ(owner.sent.size(), 1u);
}

// The reuse hazard: the reader stands still, is dropped, and then finds other bytes in its socket.
TEST_F(BulkStreamsTest, what_was_lent_to_a_reader_that_is_dropped_never_completes) {
  lend_a_little();
  owner.streams->drop(kPeer);
  EXPECT_EQ(owner.sent.size(), 1u);
  std::ranges::fill(content, std::byte{'x'});
  ASSERT_TRUE(run_until([&] { return reader.lost.contains(kPeer); }));
  reader.streams->drop(kPeer);
  EXPECT_FALSE(reader.received.at(1));
}

TEST_F(BulkStreamsTest, an_owner_without_a_pipe_copies) {
  attach();
  reader.expect(1, content.size());
  send(1, content.size(), true);
  rlimit files{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
  const rlimit none{0, files.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  EXPECT_TRUE(run_until([&] { return reader.received.contains(1); }));
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &files), 0);
  EXPECT_TRUE(reader.destinations.at(1) == content);
}

TEST_F(BulkStreamsTest, an_owner_outlives_a_reader_that_goes_while_it_lends) {
  attach();
  reader.streams->drop(kPeer);
  send(1, content.size(), true);
  ASSERT_TRUE(run_until([&] { return owner.lost.contains(kPeer); }));
  owner.streams->drop(kPeer);
  EXPECT_EQ(owner.sent.size(), 1u);
}

TEST_F(BulkStreamsTest, what_is_awaited_arrives_without_a_call_of_the_reactor) {
  attach();
  reader.expect(1, 1000);
  send(1, 1000);
  owner.turn();
  ASSERT_TRUE(wait_for_news());
  reader.streams->progress(true);
  EXPECT_TRUE(reader.received.contains(1));
}

TEST_F(BulkStreamsTest, a_stream_may_be_dropped_between_its_news_and_its_turn) {
  attach();
  send(1, 1000);
  owner.turn();
  ASSERT_TRUE(wait_for_news());
  reader.streams->on_ready();
  EXPECT_FALSE(reader.streams->arm());
  reader.streams->drop(kPeer);
  EXPECT_TRUE(reader.streams->arm());
  EXPECT_EQ(reader.streams->progress(true), 0u);
}

TEST_F(BulkStreamsTest, strangers_are_turned_away) {
  const StreamOffer offer = owner.streams->offer(kPeer).at(0);
  const std::vector<std::byte> garbage(16, std::byte{'x'});
  EXPECT_TRUE(is_turned_away(stranger(offer.port, garbage)));
  EXPECT_EQ(owner.streams->streams_to(kPeer), 0u);
  const UniqueFd silent = stranger(offer.port, std::span(garbage).first(3));
  EXPECT_TRUE(is_turned_away(silent, 10'000'000'000));
  // The token is good once.
  const UniqueFd first = stranger(offer.port, offer.token);
  ASSERT_TRUE(run_until([&] { return owner.streams->streams_to(kPeer) == 1; }));
  EXPECT_TRUE(is_turned_away(stranger(offer.port, offer.token)));
}

TEST_F(BulkStreamsTest, what_was_not_asked_for_costs_the_connection) {
  attach();
  reader.expect(1, 1000);
  send(1, 1001);
  ASSERT_TRUE(run_until([&] { return reader.lost.contains(kPeer); }));
  EXPECT_EQ(reader.lost.at(kPeer).code, ErrorCode::kInvalid);
  EXPECT_TRUE(reader.received.empty());
}

// The reader stands still, so that most of it is still waiting.
TEST_F(BulkStreamsTest, each_end_hears_what_was_under_way_when_the_other_is_gone) {
  attach();
  for (uint32_t number = 0; number < 40; number++) {
    reader.expect(number, content.size());
    send(number, content.size());
  }
  for (int i = 0; i < 100; i++) owner.turn();
  ASSERT_LT(owner.sent.size(), 40u);
  ASSERT_TRUE(run_until([&] { return reader.received.size() == 1; }));
  reader.turn();
  owner.streams->drop(kPeer);
  EXPECT_EQ(owner.sent.size(), 40u);
  ASSERT_TRUE(run_until([&] { return reader.lost.contains(kPeer); }));
  reader.streams->drop(kPeer);
  const auto filled =
      std::ranges::count(reader.received, true, [](const auto& e) { return e.second; });
  EXPECT_LE(reader.received.size() - static_cast<size_t>(filled), 1u);
  EXPECT_LT(filled, 40);
}

// Neither is one that is hung up on before it is welcomed, as by an owner without descriptors.
TEST_F(BulkStreamsTest, a_port_that_is_closed_costs_nothing) {
  StreamOffer offer = owner.streams->offer(kPeer).at(0);
  offer.token = {};
  reader.streams->dial(kPeer, loopback(), offer);
  ASSERT_TRUE(run_until([&] { return reader.streams->streams_from(kPeer) == 0; }));
  owner.streams.reset();
  reader.streams->dial(kPeer, loopback(), offer);
  const uint64_t until_ns = monotonic_ns() + 10'000'000'000;
  while (reader.streams->streams_from(kPeer) > 0 && monotonic_ns() < until_ns) reader.turn();
  EXPECT_EQ(reader.streams->streams_from(kPeer), 0u);
  EXPECT_TRUE(reader.lost.empty());
}

TEST_F(BulkStreamsTest, nobody_turns_for_nothing_while_the_other_does_nothing) {
  attach();
  reader.expect(0, content.size());
  send(0, content.size());
  owner.turn();
  ASSERT_TRUE(run_until([&] { return reader.received.size() == 1; }));
  reader.turn();
  EXPECT_TRUE(reader.streams->arm()) << "though more may be asked for";
  EXPECT_TRUE(owner.streams->arm());
  for (uint32_t number = 1; number < 40; number++) send(number, content.size());
  EXPECT_FALSE(owner.streams->arm()) << "there is something to send";
  while (owner.streams->progress(false) > 0) {
  }
  EXPECT_TRUE(owner.streams->arm());
}

}  // namespace
}  // namespace obj::ucx
