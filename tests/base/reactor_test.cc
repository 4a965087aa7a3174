// SPDX-License-Identifier: Apache-2.0
// The reactor's one recipe, drain, arm, drain, sleep, with a source that behaves like a completion
// queue; and the descriptors it watches. Waits are bounded by the reactor's own time limit: a lost
// wake-up shows as a run_once() that took the whole limit.
#include "base/loop/reactor.hh"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/eventfd.h>

#include <cerrno>
#include <functional>
#include <thread>
#include <utility>

#include "base/clock.hh"

namespace obj {
namespace {

constexpr int kSleepMsMax = 40'000;
constexpr uint64_t kSoonNs = 20'000'000'000;
constexpr uint64_t kHourNs = 3'600'000'000'000;

UniqueFd make_bell() { return UniqueFd(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)); }

void ring(const UniqueFd& bell) {
  const uint64_t one = 1;
  EXPECT_EQ(::write(bell.get(), &one, sizeof one), 8);
}

void silence(const UniqueFd& bell) {
  uint64_t counter;
  while (::read(bell.get(), &counter, sizeof counter) > 0) {
  }
}

// Behaves like a CQ with its channel: an event raises the fd only if the source was armed before.
class OneShotSource : public EventSource {
 public:
  int fd() const override { return bell_.get(); }
  uint32_t progress(uint32_t events_max) override {
    silence(bell_);
    const uint32_t handled = ready_ < events_max ? ready_ : events_max;
    ready_ -= handled;
    return handled;
  }
  bool arm() override {
    if (before_arm) std::exchange(before_arm, nullptr)();
    armed_ = true;
    if (after_arm) std::exchange(after_arm, nullptr)();
    return may_sleep;
  }
  void disarm() override { disarmed_count++; }
  void post(uint32_t count = 1) {
    ready_ += count;
    if (std::exchange(armed_, false)) ring(bell_);
  }

  std::function<void()> before_arm;
  std::function<void()> after_arm;
  bool may_sleep = true;
  int disarmed_count = 0;

 private:
  UniqueFd bell_ = make_bell();
  uint32_t ready_ = 0;
  bool armed_ = false;
};

// Must not be armed while the reactor may poll. On a busy machine another program takes the CPU
// between two looks, and then the reactor is right to sleep.
class PolledSource : public OneShotSource {
 public:
  uint32_t progress(uint32_t events_max) override {
    const uint64_t now_ns = monotonic_ns();
    has_lost_cpu_ |= now_ns - std::exchange(looked_ns_, now_ns) >= AdaptiveSpin::kKeptNs;
    return OneShotSource::progress(events_max);
  }
  bool arm() override {
    EXPECT_TRUE(has_lost_cpu_) << "armed while it should poll";
    return OneShotSource::arm();
  }

 private:
  uint64_t looked_ns_ = monotonic_ns();
  bool has_lost_cpu_ = false;
};

// Counts its calls; what each call does beside is up to the test.
class CountingHandler : public FdHandler {
 public:
  void on_ready() override {
    calls++;
    if (then) then();
  }
  int calls = 0;
  std::function<void()> then;
};

class ReactorTest : public testing::Test {
 protected:
  // Whether run_once() came back with `events` long before its time limit.
  void expect_prompt(uint32_t events) {
    const uint64_t start_ns = monotonic_ns();
    EXPECT_EQ(reactor_.run_once(kSleepMsMax), events);
    EXPECT_LT(monotonic_ns() - start_ns, kSoonNs);
  }

  Reactor reactor_ = Reactor::create().value();
};

TEST_F(ReactorTest, handles_an_event_that_lands_between_drain_and_arm) {
  OneShotSource source;
  ASSERT_TRUE(reactor_.add(source));
  source.before_arm = [&] { source.post(); };
  expect_prompt(1);
}

TEST_F(ReactorTest, handles_an_event_that_lands_right_after_arm) {
  OneShotSource source;
  ASSERT_TRUE(reactor_.add(source));
  source.after_arm = [&] { source.post(); };
  expect_prompt(1);
}

TEST_F(ReactorTest, sleeps_until_its_deadline_and_tells_the_time_after_that) {
  const uint64_t deadline_ns = monotonic_ns() + 2'500'000;
  const uint64_t now_ns = reactor_.run_before(deadline_ns);
  EXPECT_GE(now_ns, deadline_ns);
  EXPECT_LE(now_ns, monotonic_ns());
  EXPECT_LT(now_ns, deadline_ns + kSoonNs);
}

TEST(Reactor, does_not_trouble_its_loop_while_it_polls_in_vain) {
  Reactor reactor = Reactor::create(kHourNs).value();
  PolledSource source;
  ASSERT_TRUE(reactor.add(source));
  source.post();
  const uint64_t deadline_ns = reactor.run_before(kForeverNs) + 2'500'000;
  const uint64_t now_ns = reactor.run_before(deadline_ns);
  EXPECT_GE(now_ns, deadline_ns);
  EXPECT_LT(now_ns, deadline_ns + kSoonNs);
}

TEST_F(ReactorTest, a_busy_loop_arms_nothing_and_still_hears_its_descriptors) {
  OneShotSource source;
  source.before_arm = [] { ADD_FAILURE() << "armed"; };
  ASSERT_TRUE(reactor_.add(source));
  const UniqueFd bell = make_bell();
  CountingHandler handler;
  uint64_t handled_ns = 0;
  handler.then = [&] { handled_ns = monotonic_ns(); };
  ASSERT_TRUE(reactor_.watch(bell.get(), handler));
  uint64_t now_ns = reactor_.run_before(0);
  ring(bell);
  const uint64_t until_ns = now_ns + kSoonNs;
  while (handler.calls == 0 && now_ns < until_ns) now_ns = reactor_.run_before(0);
  EXPECT_EQ(handler.calls, 1);
  EXPECT_GE(now_ns, handled_ns) << "time would run backwards for who steps with it";
}

TEST_F(ReactorTest, does_not_sleep_when_a_source_could_not_be_armed) {
  OneShotSource source;
  source.may_sleep = false;
  ASSERT_TRUE(reactor_.add(source));
  expect_prompt(0);
}

TEST_F(ReactorTest, wakes_for_an_event_of_another_thread) {
  OneShotSource idle;
  CountingHandler handler;
  const UniqueFd bell = make_bell();
  ASSERT_TRUE(reactor_.add(idle));
  ASSERT_TRUE(reactor_.watch(bell.get(), handler));
  std::thread other([&] { ring(bell); });
  expect_prompt(1);
  other.join();
  EXPECT_EQ(handler.calls, 1);
}

TEST_F(ReactorTest, sleeps_and_returns_zero_when_idle) {
  OneShotSource source;
  ASSERT_TRUE(reactor_.add(source));
  EXPECT_EQ(reactor_.run_once(1), 0u);
  EXPECT_EQ(source.disarmed_count, 1);
}

TEST_F(ReactorTest, bounds_the_work_taken_from_one_source) {
  OneShotSource busy;
  OneShotSource quiet;
  ASSERT_TRUE(reactor_.add(busy));
  ASSERT_TRUE(reactor_.add(quiet));
  busy.post(1000);
  quiet.post(1);
  EXPECT_EQ(reactor_.run_once(0), 65u);  // 64 of the busy one, and the quiet one's turn
}

TEST_F(ReactorTest, takes_a_source_without_descriptor) {
  class Rings : public OneShotSource {
    int fd() const override { return -1; }
  };
  Rings rings;
  ASSERT_TRUE(reactor_.add(rings));
  rings.post();
  EXPECT_EQ(reactor_.run_once(0), 1u);
}

TEST_F(ReactorTest, polls_instead_of_arming_until_the_spin_is_over) {
  Reactor polling = Reactor::create(kHourNs).value();
  PolledSource source;
  ASSERT_TRUE(polling.add(source));
  source.post();
  EXPECT_EQ(polling.run_once(kSleepMsMax), 1u);
  for (int i = 0; i < 100; i++) EXPECT_EQ(polling.run_once(1), 0u);
}

TEST(Reactor, sleeps_beside_a_thread_that_computes_on_its_cpu) {
  Reactor polling = Reactor::create(kHourNs).value();
  OneShotSource source;
  ASSERT_TRUE(polling.add(source));
  source.post();
  std::jthread([&] {
    cpu_set_t one{};
    CPU_SET(static_cast<size_t>(::sched_getcpu()), &one);
    ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
    const std::jthread computes([](const std::stop_token& stop) {  // inherits the CPU
      while (!stop.stop_requested()) {
      }
    });
    const uint64_t until_ns = monotonic_ns() + kSoonNs;
    while (source.disarmed_count == 0 && monotonic_ns() < until_ns) polling.run_once(1);
  }).join();
  EXPECT_GT(source.disarmed_count, 0);
}

TEST_F(ReactorTest, looks_at_descriptors_while_sources_are_busy) {
  OneShotSource busy;
  CountingHandler handler;
  const UniqueFd bell = make_bell();
  ASSERT_TRUE(reactor_.add(busy));
  ASSERT_TRUE(reactor_.watch(bell.get(), handler));
  ring(bell);
  const uint64_t deadline_ns = monotonic_ns() + kSoonNs;
  while (handler.calls == 0 && monotonic_ns() < deadline_ns) {
    busy.post();
    reactor_.run_once(kSleepMsMax);
  }
  EXPECT_GE(handler.calls, 1);
}

TEST_F(ReactorTest, calls_a_handler_as_long_as_its_descriptor_is_readable) {
  CountingHandler handler;
  const UniqueFd bell = make_bell();
  ASSERT_TRUE(reactor_.watch(bell.get(), handler));
  ring(bell);
  expect_prompt(1);
  expect_prompt(1);
  silence(bell);
  EXPECT_EQ(reactor_.run_once(1), 0u);
  EXPECT_EQ(handler.calls, 2);
}

TEST_F(ReactorTest, calls_a_handler_once_for_each_edge_though_nobody_reads) {
  CountingHandler handler;
  const UniqueFd bell = make_bell();
  ring(bell);
  ASSERT_TRUE(reactor_.watch_edges(bell.get(), handler));
  expect_prompt(1);
  EXPECT_EQ(reactor_.run_once(1), 0u);
  for (int n = 2; n < 10; n++) {
    ring(bell);
    expect_prompt(1);
    EXPECT_EQ(handler.calls, n);
    EXPECT_EQ(reactor_.run_once(1), 0u);
  }
}

TEST_F(ReactorTest, unwatch_stops_what_was_ready_in_the_same_round) {
  // Both are ready at once; whichever is called first unwatches the other.
  CountingHandler handlers[2];
  const UniqueFd bells[2] = {make_bell(), make_bell()};
  for (int i = 0; i < 2; i++) {
    ASSERT_TRUE(reactor_.watch(bells[i].get(), handlers[i]));
    ring(bells[i]);
    handlers[i].then = [&, other = 1 - i] {
      reactor_.unwatch(bells[other].get(), handlers[other]);
    };
  }
  reactor_.run_once(kSleepMsMax);
  EXPECT_EQ(handlers[0].calls + handlers[1].calls, 1);
}

TEST_F(ReactorTest, handler_may_unwatch_itself) {
  CountingHandler handler;
  const UniqueFd bell = make_bell();
  ASSERT_TRUE(reactor_.watch(bell.get(), handler));
  handler.then = [&] { reactor_.unwatch(bell.get(), handler); };
  ring(bell);
  expect_prompt(1);
  EXPECT_EQ(reactor_.run_once(1), 0u);
  EXPECT_EQ(handler.calls, 1);
}

TEST_F(ReactorTest, notices_a_hang_up) {
  int ends[2];
  ASSERT_EQ(::pipe2(ends, O_CLOEXEC), 0);
  const UniqueFd reader(ends[0]);
  CountingHandler handler;
  ASSERT_TRUE(reactor_.watch(reader.get(), handler));
  ::close(ends[1]);
  expect_prompt(1);
  EXPECT_EQ(handler.calls, 1);
}

// As a UCX worker over shared memory or RDMA: only arming consumes the event of its descriptor.
class ReadyUntilArmedSource : public EventSource {
 public:
  ReadyUntilArmedSource() { ring(bell_); }
  int fd() const override { return bell_.get(); }
  bool rely_on_fd(bool) override { return true; }
  void on_readable() override { readable_count++; }
  uint32_t progress(uint32_t) override { return std::exchange(events_, 0); }
  bool arm() override {
    silence(bell_);
    is_armed = true;
    return false;
  }
  void disarm() override {}

  bool is_armed = false;
  uint64_t readable_count = 0;

 private:
  UniqueFd bell_ = make_bell();
  uint32_t events_ = 1;
};

TEST_F(ReactorTest, a_descriptor_that_stays_ready_does_not_keep_it_polling) {
  constexpr uint64_t kPollNs = 200'000;
  constexpr uint64_t kChecksMax = kPollNs / 10'000 + 2;  // it checks every 10 us at most
  Reactor polling = Reactor::create(kPollNs).value();
  ReadyUntilArmedSource source;
  ASSERT_TRUE(polling.add(source));
  while (!source.is_armed && source.readable_count <= kChecksMax) polling.run_before(kForeverNs);
  EXPECT_TRUE(source.is_armed);
}

TEST_F(ReactorTest, refuses_to_watch_what_is_no_descriptor) {
  CountingHandler handler;
  const auto refused = reactor_.watch(-1, handler);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kSystem);
  EXPECT_EQ(refused.error().system_errno, EBADF);
}

}  // namespace
}  // namespace obj
