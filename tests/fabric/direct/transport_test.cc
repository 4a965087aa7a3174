// SPDX-License-Identifier: Apache-2.0
// Goal: the daemon's reads over direct connections, and who gets such a connection.
// Method: a holder and a reader on one reactor, over TCP on the loopback device.
#include "fabric/direct/transport.hh"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <functional>
#include <map>
#include <random>
#include <set>

#include "base/clock.hh"
#include "base/loop/worker_pool.hh"
#include "fabric/direct/rate_probe.hh"
#include "fabric/direct/server.hh"
#include "tests/fabric/direct/holder.hh"
#include "tests/seed.hh"

namespace obj::direct::transport_test {

constexpr SourceNode kHolder{1, 10};
constexpr uint32_t kMiB = 1 << 20;

// The parameter is the number of workers.
class DirectTransport : public testing::TestWithParam<uint32_t>, ReadCompletions {
 protected:
  DirectTransport() {
    UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
    EXPECT_EQ(::bind(socket.get(), address_.get(), address_.size_bytes), 0);
    EXPECT_EQ(::listen(socket.get(), 16), 0);
    ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address_.storage),
                  &address_.size_bytes);
    const auto on_accepted = [this](UniqueFd accepted, Role role) {
      if (is_silent_) return silent_.push_back(std::move(accepted));
      server_->add(std::move(accepted), role);
    };
    EXPECT_TRUE(listener_.listen(std::move(socket),
                                 {[](Role role) { return role == Role::kDaemon; }, on_accepted}));
    EXPECT_TRUE(reactor_.add(*workers_));
  }

  bool run_until(const std::function<bool()>& is_done) {
    const uint64_t until_ns = monotonic_ns() + 20'000'000'000;
    while (!is_done() && monotonic_ns() < until_ns) {
      timers_.run(reactor_.run_before(std::min(timers_.next_ns(), monotonic_ns() + 10'000'000)));
    }
    return is_done();
  }
  // Only the timers see this time pass.
  void skip_seconds(uint64_t seconds) {
    skipped_ns_ += seconds * 1'000'000'000;
    timers_.run(monotonic_ns() + skipped_ns_);
  }
  // Makes a connection for each worker, or one. The test plays their holder, and they are idle.
  void connect_all() {
    is_silent_ = true;
    connect();
    const size_t count = std::max(GetParam(), 1U);
    std::set<int> used;
    for (ReadCookie cookie = 100; used.size() < count && !HasFailure();) {
      for (size_t i = 0; i < count; i++) read(cookie++, 0, kMiB, true);
      ASSERT_TRUE(run_until([&] {
        for (const UniqueFd& socket : silent_) {
          if (answer_with_miss(socket)) used.insert(socket.get());
        }
        return passed_.size() == buffers_.size();
      }));
    }
    passed_.clear();
    buffers_.clear();
  }
  static bool answer_with_miss(const UniqueFd& socket) {
    std::array<std::byte, sizeof(BatchHeader) + sizeof(Ask)> batch{};
    const Head miss{};
    return ::recv(socket.get(), batch.data(), batch.size(), MSG_DONTWAIT) > 0 &&
           ::send(socket.get(), &miss, sizeof miss, MSG_NOSIGNAL) > 0;
  }
  void connect() {
    transport_.add_holder(kHolder, address_);
    ASSERT_TRUE(run_until([this] { return transport_.reaches(kHolder); }));
  }
  Result<UniqueFd> dial(const Secrets& secrets, SourceNode holder, Role role) {
    Connector connector(reactor_, timers_, {2, 20}, secrets);
    std::optional<Result<UniqueFd>> result;
    connector.dial(holder, address_, role,
                   [&](Result<UniqueFd> made) { result = std::move(made); });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return std::move(*result);
  }
  void read(ReadCookie cookie, uint64_t offset, uint32_t size_bytes, bool is_part = false,
            uint64_t generation = 1) {
    transport_.post_read(
        {.cookie = cookie,
         .copy = {kHolder, numbered_id(1), ref_.slot, generation, 0},
         .object_offset = offset,
         .size_bytes = size_bytes,
         .destination = (buffers_[cookie] = std::vector<std::byte>(size_bytes)).data(),
         .is_part = is_part});
  }
  bool run_until_ended() {
    return run_until([this] { return results_.size() + passed_.size() == buffers_.size(); });
  }

  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    EXPECT_TRUE(results_.emplace(cookie, result).second);
  }
  void on_check_done(ReadCookie /*cookie*/, const Result<SlotSighting>& /*result*/) override {}

  TestHolder holder_{4 * kMiB};
  const ObjectRef ref_ = holder_.put(1, 0, 4 * kMiB);
  std::optional<Server> server_{std::in_place, holder_.memory, ServerOptions{.threads_max = 2}};
  bool is_silent_ = false;
  std::vector<UniqueFd> silent_;
  uint64_t skipped_ns_ = 0;
  bool has_traffic_ = false;
  ucx::SocketAddress address_ = ucx::parse_numeric_address("127.0.0.1:0").value();
  std::map<ReadCookie, std::vector<std::byte>> buffers_;
  std::map<ReadCookie, Result<ReadProof>> results_;
  std::set<ReadCookie> passed_;
  std::unique_ptr<WorkerPool> workers_ = WorkerPool::create(GetParam()).value();
  Reactor reactor_ = Reactor::create().value();
  TimerQueue timers_;
  Connector listener_{reactor_, timers_, kHolder, Secrets("secret", "next")};
  Connector dialler_{reactor_, timers_, {2, 20}, "secret"};
  Transport transport_{{dialler_, reactor_, timers_, *workers_, *this,
                        [this](const ReadOrder& order) { passed_.insert(order.cookie); },
                        [this](SourceNode) { has_traffic_ = true; }}};
};
INSTANTIATE_TEST_SUITE_P(Workers, DirectTransport, testing::Values(0, 3));

TEST_P(DirectTransport, brings_exactly_the_bytes_asked_for) {
  std::mt19937_64 random(test_seed());
  connect();
  std::map<ReadCookie, uint64_t> offsets;
  // More small ones than a connection has in flight, and then large parts.
  for (ReadCookie cookie = 0; cookie < 720; cookie++) {
    const auto size_bytes = static_cast<uint32_t>(cookie < 700 ? 1 + random() % 9000 : kMiB / 2);
    read(cookie, offsets[cookie] = random() % (3 * kMiB), size_bytes, cookie % 2 == 0);
  }
  ASSERT_TRUE(run_until_ended());
  EXPECT_TRUE(passed_.empty());
  for (const auto& [cookie, result] : results_) {
    const bool is_unpinned = cookie >= 700 && cookie % 2 == 0;
    EXPECT_EQ(result.value(), is_unpinned ? ReadProof::kAccepted : ReadProof::kSameGeneration);
    EXPECT_TRUE(TestHolder::is_of(1, offsets[cookie], buffers_[cookie])) << cookie;
  }
  EXPECT_EQ(transport_.payload().worker_bytes > 0, GetParam() > 0);
}

TEST_P(DirectTransport, passes_on_what_misses_or_would_wait_behind_large_reads) {
  connect();
  read(1, 0, 10'000, false, 2);
  read(2, 0, kMiB, true);
  read(3, 0, 10'000);
  ASSERT_TRUE(run_until_ended());
  EXPECT_EQ(passed_, (std::set<ReadCookie>{1, 3}));
}

TEST_P(DirectTransport, passes_on_the_reads_of_a_connection_that_breaks_and_dials_again) {
  is_silent_ = true;
  connect();
  read(1, 0, 2 * kMiB);
  transport_.flush();
  silent_.clear();
  is_silent_ = false;
  ASSERT_TRUE(run_until_ended());
  EXPECT_EQ(passed_.size(), 1U);
  EXPECT_TRUE(run_until([this] { return transport_.reaches(kHolder); }));
}

TEST_P(DirectTransport, passes_on_a_stalled_read_and_drops_the_idle_connections_too) {
  connect_all();
  for (int i = 0; i < 10; i++) skip_seconds(1);
  ASSERT_TRUE(transport_.reaches(kHolder));
  read(1, 0, kMiB);
  transport_.flush();
  skip_seconds(60);  // the reader itself was stopped
  EXPECT_TRUE(passed_.empty());
  for (int i = 0; i < 4; i++) skip_seconds(1);
  EXPECT_EQ(passed_, std::set<ReadCookie>{1});
  EXPECT_FALSE(transport_.reaches(kHolder));
}

TEST_P(DirectTransport, keeps_a_slow_connection_while_others_stall) {
  connect_all();
  for (ReadCookie cookie = 0; cookie < silent_.size(); cookie++) read(cookie, 0, kMiB);
  transport_.flush();
  for (int i = 0; i < 10; i++) {
    has_traffic_ = false;
    ASSERT_EQ(::send(silent_[0].get(), "", 1, MSG_NOSIGNAL), 1);
    ASSERT_TRUE(run_until([this] { return has_traffic_; }));
    skip_seconds(1);
  }
  EXPECT_EQ(passed_.size(), buffers_.size() - 1);
  for (int i = 0; i < 5; i++) skip_seconds(1);
  EXPECT_EQ(passed_.size(), buffers_.size());
}

TEST_P(DirectTransport, ends_a_cancelled_read_of_a_silent_holder_and_saves_the_others) {
  is_silent_ = true;
  connect();
  read(1, 0, 2 * kMiB);
  read(2, 0, 2 * kMiB);
  transport_.flush();
  transport_.hurry(1);
  ASSERT_TRUE(run_until_ended());
  EXPECT_EQ(results_.at(1).error().code, ErrorCode::kCancelled);
  EXPECT_EQ(passed_, std::set<ReadCookie>{2});
}

// Each destination is freed as soon as its read has ended, so a sanitizer sees a later write.
TEST_P(DirectTransport, writes_nothing_after_the_reads_of_a_dead_holder_have_failed) {
  connect();
  for (ReadCookie cookie = 0; cookie < 32; cookie++) read(cookie, 0, 2 * kMiB, true);
  ASSERT_TRUE(run_until([this] { return !results_.empty(); }));
  transport_.remove_holder(kHolder);
  ASSERT_TRUE(run_until([this] {
    for (const auto& [cookie, result] : results_) buffers_[cookie] = std::vector<std::byte>();
    return results_.size() == 32;
  }));
  EXPECT_TRUE(passed_.empty());
  EXPECT_EQ(results_.at(31).error().code, ErrorCode::kDisconnected);
}

TEST_P(DirectTransport, any_bytes_in_place_of_a_handshake_cost_only_their_connection) {
  std::mt19937_64 random(test_seed());
  is_silent_ = true;  // so that silent_ has the connections that were admitted
  for (size_t size_bytes = 0; size_bytes < 120; size_bytes++) {
    const UniqueFd stranger(::socket(AF_INET, SOCK_STREAM, 0));
    ASSERT_EQ(::connect(stranger.get(), address_.get(), address_.size_bytes), 0);
    std::vector<uint32_t> words(32);
    for (uint32_t& word : words) word = static_cast<uint32_t>(random() >> random() % 64);
    if (size_bytes % 2 == 0) words[0] = 0x31444a4f;  // the magic number
    ::send(stranger.get(), words.data(), size_bytes, MSG_NOSIGNAL);
    ::shutdown(stranger.get(), SHUT_WR);
    ASSERT_TRUE(run_until([&] {
      const ssize_t bytes = ::recv(stranger.get(), words.data(), 100, MSG_DONTWAIT);
      return bytes == 0 || (bytes < 0 && errno != EAGAIN);
    }));
  }
  EXPECT_TRUE(silent_.empty());
  EXPECT_TRUE(dial("secret", kHolder, Role::kDaemon));
}

TEST_P(DirectTransport, a_connection_needs_the_secret_the_right_holder_and_an_admitted_role) {
  EXPECT_FALSE(dial("other", kHolder, Role::kDaemon));
  EXPECT_FALSE(dial(Secrets("other", "secret"), kHolder, Role::kDaemon));
  EXPECT_FALSE(dial("next", kHolder, Role::kDaemon));
  EXPECT_TRUE(dial(Secrets("next", "secret"), kHolder, Role::kDaemon));
  EXPECT_FALSE(dial("secret", {kHolder.node, 11}, Role::kDaemon));
  EXPECT_FALSE(dial("secret", kHolder, Role::kClient));
  const Result<UniqueFd> socket = dial("secret", kHolder, Role::kDaemon);
  ASSERT_TRUE(socket);
  EXPECT_GT(measure_rate(*socket).value_or(0), 0U);
}

}  // namespace obj::direct::transport_test
