// SPDX-License-Identifier: Apache-2.0
// Goal: what a holder serves over a direct connection, and that neither side trusts the other.
// Method: both ends on a pair of sockets, turn by turn in one thread; and the threads of a Server.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "fabric/direct/batch.hh"
#include "fabric/direct/served_connection.hh"
#include "fabric/direct/server.hh"
#include "tests/fabric/direct/holder.hh"

namespace obj::direct::serving_test {

using Needs = ServedConnection::Needs;
constexpr uint64_t kMiB = 1 << 20;

struct Ends {
  Ends() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    reader = UniqueFd(ends[0]);
    holder = UniqueFd(ends[1]);
  }
  UniqueFd reader{-1};
  UniqueFd holder{-1};
};

class Serving : public testing::Test {
 protected:
  void connect(Role role) {
    ends_ = Ends();
    connection_.emplace(std::move(ends_.holder), role);
  }
  void SetUp() override { connect(Role::kClient); }

  void send(const std::vector<Ask>& asks) {
    reads_.clear();
    buffers_.clear();
    for (const Ask& ask : asks) {
      reads_.push_back({ask, buffers_.emplace_back(ask.size_bytes).data()});
    }
    ASSERT_TRUE(batch_.send(ends_.reader.get(), reads_, true));
  }
  // False: the holder has ended the connection.
  bool finish() {
    while (!batch_.is_complete()) {
      if (connection_->serve(reader_).needs == Needs::kEnd) return false;
      EXPECT_TRUE(pins().empty());
      if (!batch_.receive(ends_.reader.get(), MSG_DONTWAIT)) return false;
    }
    return true;
  }
  Head ask(const Ask& one) {
    send({one});
    EXPECT_TRUE(finish());
    return reads_[0].head;
  }
  std::vector<uint64_t> pins() {
    std::vector<uint64_t> words;
    reader_.collect_pins(words);
    return words;
  }

  TestHolder holder_{8 * kMiB};
  ServingReader reader_{holder_.memory};
  Ends ends_;
  std::optional<ServedConnection> connection_;
  Batch batch_;
  std::vector<Read> reads_;
  std::vector<std::vector<std::byte>> buffers_;
};

TEST_F(Serving, a_batch_gets_its_hits_cut_to_their_objects) {
  holder_.put(1, 0, 1000);
  holder_.put(2, 4096, 3 * kMiB);
  send({{numbered_id(1), 10, 20},
        {numbered_id(9), 0, 50},
        {numbered_id(2), 5, 3 * kMiB},
        {numbered_id(1), static_cast<uint64_t>(-30), 100},
        {numbered_id(1), 2000, 5}});
  ASSERT_TRUE(finish());
  std::vector<uint64_t> sizes;
  for (const Read& read : reads_) sizes.push_back(read.head.size_bytes);
  EXPECT_EQ(sizes, (std::vector<uint64_t>{20, 0, 3 * kMiB - 5, 30, 0}));
  EXPECT_FALSE(reads_[1].head.is_hit());
  EXPECT_EQ(reads_[4].head.data_bytes, 1000U);
  EXPECT_EQ(reads_[0].head.version, TestHolder::kVersion);
  EXPECT_TRUE(TestHolder::is_of(1, 10, buffers_[0]));
  EXPECT_TRUE(TestHolder::is_of(2, 5, std::span(buffers_[2]).first(sizes[2])));
  EXPECT_TRUE(TestHolder::is_of(1, 970, std::span(buffers_[3]).first(30)));
  std::vector<uint32_t> touches;
  reader_.collect_touches(touches);
  EXPECT_EQ(touches.size(), 4U);
}

TEST_F(Serving, an_answer_that_does_not_wait_leases_only_a_large_object) {
  holder_.put(1, 0, 1000);
  holder_.put(2, 4096, 3 * kMiB);
  send({{numbered_id(1), 0, 20}, {numbered_id(2), 0, 20}, {numbered_id(1), 20, 20}});
  ASSERT_TRUE(finish());
  EXPECT_EQ(holder_.leases, 1U);
}

TEST_F(Serving, a_put_that_is_not_shown_needs_a_ticket) {
  holder_.put(1, 0, 100, kMarkUnknown);
  holder_.put(2, 4096, 100, kMarkHidden);
  for (const uint64_t number : {1U, 2U}) {
    EXPECT_FALSE(ask({numbered_id(number), 0, 100}).is_hit());
    const Head head = ask({.id = numbered_id(number), .size_bytes = 100, .flags = kByTicket});
    EXPECT_EQ(head.size_bytes, 100U);
    EXPECT_EQ(head.version, 0U);
  }
}

TEST_F(Serving, only_a_daemon_that_checks_reads_a_copy_that_is_unsealed_or_unlinked) {
  const ObjectRef staged = holder_.create(1, 0, 100);
  holder_.table.show_ready(staged.slot, 60);
  holder_.table.unlink(staged.slot);
  Ask wanted{numbered_id(1), 0, 60, staged.generation, staged.slot, kByTicket | kIsChecked};
  EXPECT_FALSE(ask(wanted).is_hit());
  connect(Role::kDaemon);
  EXPECT_FALSE(ask(wanted).is_hit());
  wanted.flags |= kHasBegun;
  EXPECT_EQ(ask(wanted).size_bytes, 60U);
  for (Ask wrong : {Ask{numbered_id(1), 0, 61, staged.generation, staged.slot, kIsChecked},
                    Ask{numbered_id(1), 0, 60, staged.generation + 1, staged.slot, kIsChecked},
                    Ask{numbered_id(2), 0, 60, staged.generation, staged.slot, kIsChecked},
                    Ask{numbered_id(1), UINT64_MAX, 2, staged.generation, staged.slot, kIsChecked},
                    Ask{numbered_id(1), 0, 60, staged.generation, 1 << 30, kIsChecked},
                    Ask{numbered_id(1), 0, 60, staged.generation, staged.slot, 0}}) {
    wrong.flags |= kHasBegun;
    EXPECT_FALSE(ask(wrong).is_hit());
  }
}

TEST_F(Serving, a_reader_that_stops_pins_nothing_and_loses_its_connection_with_the_object) {
  const ObjectRef ref = holder_.put(1, 0, 4 * kMiB);
  send({{numbered_id(1), 0, 4 * kMiB}});
  EXPECT_EQ(connection_->serve(reader_).needs, Needs::kRoom);
  EXPECT_TRUE(pins().empty());
  holder_.remove(ref);
  holder_.put(2, 0, 4 * kMiB);
  EXPECT_FALSE(finish());
}

// This is why a reader that sets kIsChecked must check.
TEST_F(Serving, bytes_that_are_sent_without_a_pin_can_be_those_of_the_next_object) {
  const ObjectRef ref = holder_.put(1, 0, kMiB);
  send({{.id = numbered_id(1), .size_bytes = kMiB, .flags = kIsChecked}});
  EXPECT_EQ(connection_->serve(reader_).needs, Needs::kRoom);
  holder_.remove(ref);
  holder_.put(2, 0, kMiB);
  ASSERT_TRUE(finish());
  EXPECT_FALSE(TestHolder::is_of(1, 0, buffers_[0]));
  EXPECT_FALSE(ask({.id = numbered_id(1)}).is_hit());
}

TEST_F(Serving, what_is_no_batch_ends_the_connection) {
  for (const BatchHeader header :
       {BatchHeader{0, 1}, BatchHeader{kBatchMagic, 0}, BatchHeader{kBatchMagic, kAsksMax + 1}}) {
    connect(Role::kClient);
    ASSERT_EQ(::send(ends_.reader.get(), &header, sizeof header, 0), 8);
    EXPECT_EQ(connection_->serve(reader_).needs, Needs::kEnd);
  }
}

TEST_F(Serving, a_reader_refuses_more_than_it_has_asked_for) {
  struct Answer {
    Head head;
    std::array<std::byte, 8> bytes{};
  };
  for (const Head head : {Head{.size_bytes = 11, .generation = 1}, Head{.size_bytes = 8},
                          Head{.size_bytes = 7, .generation = 1}}) {
    connect(Role::kClient);
    send({{numbered_id(1), 0, 10}});
    const Answer answer{head};
    ASSERT_EQ(::send(connection_->fd(), &answer, sizeof answer, 0), 48);
    EXPECT_EQ(batch_.receive(ends_.reader.get(), MSG_DONTWAIT).error().code, ErrorCode::kInvalid);
  }
}

// Nothing: the connection has ended.
std::optional<Head> read_one(const UniqueFd& socket, uint64_t number, std::span<std::byte> into) {
  Read read{{numbered_id(number), 0, into.size()}, into.data()};
  Batch batch;
  if (!batch.send(socket.get(), {&read, 1}, true)) return std::nullopt;
  while (!batch.is_complete()) {
    pollfd readable{socket.get(), POLLIN, 0};
    if (::poll(&readable, 1, 20'000) != 1 || !batch.receive(socket.get(), 0)) return std::nullopt;
  }
  return read.head;
}

TEST(DirectServer, beyond_its_limit_displaces_only_an_idle_connection) {
  TestHolder holder(4096);
  for (const uint64_t idle_ns : {kForeverNs, uint64_t{0}}) {
    Server server(holder.memory, {.connections_max = 1, .idle_ns = idle_ns});
    Ends first, second;
    server.add(std::move(first.holder), Role::kClient);
    ASSERT_TRUE(read_one(first.reader, 1, {}));
    server.add(std::move(second.holder), Role::kClient);
    EXPECT_EQ(read_one(second.reader, 1, {}).has_value(), idle_ns == 0);
    EXPECT_EQ(read_one(first.reader, 1, {}).has_value(), idle_ns != 0);
  }
}

// The core reuses one extent as fast as it can, while a reader reads whatever is there. Returns
// how many reads had wrong bytes.
uint64_t wrong_reads_under_reuse(bool scans_pins, uint64_t duration_ns) {
  constexpr size_t kBytes = 96 << 10;
  TestHolder holder(kBytes);
  Server server(holder.memory, {});
  std::atomic<uint64_t> number = 1;
  std::atomic<uint64_t> wrong = 0;
  std::atomic<uint64_t> hits = 0;
  std::atomic<bool> is_over = false;
  ObjectRef ref = holder.put(1, 0, kBytes);
  std::ranges::fill(holder.arena, std::byte{1});
  Ends ends;
  server.add(std::move(ends.holder), Role::kClient);
  std::jthread reader([&] {
    std::vector<std::byte> bytes(kBytes);
    while (!is_over) {
      const uint64_t asked = number;
      const std::optional<Head> head = read_one(ends.reader, asked, bytes);
      if (!head) return;
      if (!head->is_hit()) continue;
      hits++;
      if (bytes.front() != static_cast<std::byte>(asked) || bytes.back() != bytes.front()) wrong++;
    }
  });
  const uint64_t began_ns = monotonic_ns();
  while (wrong == 0 && monotonic_ns() < began_ns + (hits == 0 ? 20'000'000'000 : duration_ns)) {
    const uint64_t pause_until_ns = monotonic_ns() + number % 64 * 2000;
    while (monotonic_ns() < pause_until_ns) std::this_thread::yield();
    holder.table.begin_eviction(ref.slot);
    std::vector<uint64_t> pins;
    if (scans_pins) server.collect_pins(pins);
    if (std::ranges::count(pins, make_pin(ref.slot, ref.generation)) > 0) {
      holder.table.cancel_eviction(ref.slot);
      continue;
    }
    holder.table.unlink(ref.slot);
    holder.table.release(ref.slot);
    ref = holder.table.add({numbered_id(number + 1), 0, kBytes, 0});
    std::memset(holder.arena.data(), static_cast<int>(number + 1), kBytes);
    holder.table.seal(ref.slot);
    holder.table.marks()[ref.slot].store(TestHolder::kVersion);
    number++;
  }
  is_over = true;
  EXPECT_GT(hits, 0U);
  return wrong;
}

TEST(DirectServer, gives_no_wrong_byte_while_its_memory_is_reused) {
  EXPECT_EQ(wrong_reads_under_reuse(true, 1'000'000'000), 0U);
}

#if !defined(__SANITIZE_THREAD__)
TEST(DirectServer, gives_wrong_bytes_if_the_core_ignores_its_pins) {
  EXPECT_GT(wrong_reads_under_reuse(false, 60'000'000'000), 0U);
}
#endif

}  // namespace obj::direct::serving_test
