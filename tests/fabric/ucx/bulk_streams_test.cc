// SPDX-License-Identifier: Apache-2.0
// Streams between an owner and a reader of one process; the connection over UCX that introduces
// them is the test's own word. Faults: strangers, a token that is used twice, an end that goes
// away in the middle.
#include "fabric/tcp/bulk_streams.hh"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <map>
#include <random>

#include "base/clock.hh"
#include "tests/seed.hh"

namespace obj::ucx {
namespace {

constexpr PeerId kPeer = 7;

class Side : public BulkHandler, public StreamEvents {
 public:
  Side() {
    auto created = BulkStreams::create(*this, *this);
    EXPECT_TRUE(created);
    streams = std::move(*created);
  }

  std::span<std::byte> on_bulk_offered(PeerId peer, uint32_t number, size_t size_bytes) override {
    EXPECT_EQ(peer, kPeer);
    const auto wanted = destinations.find(number);
    if (wanted == destinations.end() || wanted->second.size() != size_bytes) return {};
    return wanted->second;
  }
  void on_bulk_received(PeerId, uint32_t number, bool is_filled) override {
    EXPECT_TRUE(received.emplace(number, is_filled).second) << "told twice";
  }
  void on_bulk_sent(PeerId, uint64_t token) override {
    EXPECT_TRUE(sent.emplace(token, true).second) << "told twice";
  }
  void on_stream_lost(PeerId peer, const Error& why) override { lost.emplace(peer, why); }
  void on_stream_moved(PeerId, bool is_received) override { (is_received ? came : went)++; }
  void turn() {
    streams->on_ready();
    streams->progress(true);
  }

  std::map<uint32_t, std::vector<std::byte>> destinations;
  std::map<uint32_t, bool> received;
  std::map<uint64_t, bool> sent;
  std::map<PeerId, Error> lost;
  uint32_t came = 0;
  uint32_t went = 0;
  std::unique_ptr<BulkStreams> streams;
};

class BulkStreamsTest : public testing::Test {
 protected:
  BulkStreamsTest() {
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
    reader.streams->dial(kPeer, loopback(), *owner.streams->offer(kPeer));
    ASSERT_TRUE(run_until([&] { return owner.streams->is_attached(kPeer); }));
    reader.turn();  // it is welcomed
  }
  void send(uint32_t number, size_t size_bytes, bool may_lend = false) {
    owner.streams->send(kPeer, number, std::span(content).first(size_bytes), 1000 + number,
                        may_lend);
  }
  // So little that all of it is at the reader's door afterwards.
  void lend_a_little() {
    attach();
    reader.destinations[1].resize(1000);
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
      owner.streams->step(monotonic_ns() + later_ns);
      char byte;
      return ::recv(socket.get(), &byte, 1, MSG_DONTWAIT) == 0;
    });
  }

  std::vector<std::byte> content = std::vector<std::byte>(3 << 20);
  Side owner;
  Side reader;
};

TEST_F(BulkStreamsTest, every_byte_arrives_where_it_is_wanted) {
  std::mt19937_64 random(test_seed());
  attach();
  constexpr uint32_t kReads = 300;
  for (uint32_t number = 0; number < kReads; number++) {
    const size_t size = number % 10 == 0 ? 1 + random() % content.size() : 1 + random() % 300'000;
    reader.destinations[number].resize(size);
    send(number, size, random() % 2 == 0);
    if (number % 7 == 0) owner.turn();
  }
  ASSERT_TRUE(run_until([&] { return reader.received.size() == kReads; }));
  EXPECT_EQ(owner.sent.size(), kReads);
  EXPECT_GT(reader.came, 0u);
  EXPECT_GT(owner.went, 0u);
  for (const auto& [number, got] : reader.destinations) {
    ASSERT_TRUE(reader.received.at(number));
    ASSERT_TRUE(std::ranges::equal(got, std::span(content).first(got.size()))) << number;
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
  reader.destinations[1].resize(content.size());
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
  reader.destinations[1].resize(1000);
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
  const StreamOffer offer = *owner.streams->offer(kPeer);
  const std::vector<std::byte> garbage(16, std::byte{'x'});
  EXPECT_TRUE(is_turned_away(stranger(offer.port, garbage)));
  EXPECT_FALSE(owner.streams->is_attached(kPeer));
  const UniqueFd silent = stranger(offer.port, std::span(garbage).first(3));
  EXPECT_TRUE(is_turned_away(silent, 10'000'000'000));
  // The token is good once.
  const UniqueFd first = stranger(offer.port, offer.token);
  ASSERT_TRUE(run_until([&] { return owner.streams->is_attached(kPeer); }));
  EXPECT_TRUE(is_turned_away(stranger(offer.port, offer.token)));
}

TEST_F(BulkStreamsTest, what_was_not_asked_for_costs_the_connection) {
  attach();
  reader.destinations[1].resize(1000);
  send(1, 1001);
  ASSERT_TRUE(run_until([&] { return reader.lost.contains(kPeer); }));
  EXPECT_EQ(reader.lost.at(kPeer).code, ErrorCode::kInvalid);
  EXPECT_TRUE(reader.received.empty());
}

// The reader stands still, so that most of it is still waiting.
TEST_F(BulkStreamsTest, each_end_hears_what_was_under_way_when_the_other_is_gone) {
  attach();
  for (uint32_t number = 0; number < 40; number++) {
    reader.destinations[number].resize(content.size());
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
  StreamOffer offer = *owner.streams->offer(kPeer);
  offer.token = {};
  reader.streams->dial(kPeer, loopback(), offer);
  ASSERT_TRUE(run_until([&] { return reader.streams->owners() == 0; }));
  owner.streams.reset();
  reader.streams->dial(kPeer, loopback(), offer);
  const uint64_t until_ns = monotonic_ns() + 10'000'000'000;
  while (reader.streams->owners() > 0 && monotonic_ns() < until_ns) reader.turn();
  EXPECT_EQ(reader.streams->owners(), 0u);
  EXPECT_TRUE(reader.lost.empty());
}

TEST_F(BulkStreamsTest, nobody_turns_for_nothing_while_the_other_does_nothing) {
  attach();
  reader.destinations[0].resize(content.size());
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
