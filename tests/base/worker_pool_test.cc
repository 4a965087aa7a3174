// SPDX-License-Identifier: Apache-2.0
// Real threads under a real reactor: where jobs run, in which order, and how a queue ends.
#include "base/loop/worker_pool.hh"

#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <csignal>
#include <future>
#include <latch>
#include <memory>
#include <numeric>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "base/loop/reactor.hh"

namespace obj::worker_pool_test {

struct Loop {
  explicit Loop(uint32_t workers) : pool(WorkerPool::create(workers).value()) {
    reactor.add(*pool).value();
  }
  // The reactor sleeps, so a lost wake-up runs into the deadline.
  bool run_until(const std::function<bool()>& is_done) {
    const uint64_t deadline_ns = monotonic_ns() + 20'000'000'000;
    while (!is_done() && monotonic_ns() < deadline_ns) reactor.run_before(deadline_ns);
    return monotonic_ns() < deadline_ns;
  }
  std::unique_ptr<WorkerPool> pool;
  Reactor reactor = Reactor::create().value();
};

TEST(WorkerPool, a_serial_queue_works_elsewhere_and_reports_here_in_order) {
  for (const uint32_t workers : {0U, 3U}) {
    Loop loop(workers);
    const auto queue = loop.pool->open(JobKind::kBytes, 1);
    const std::thread::id core = std::this_thread::get_id();
    std::vector<int> expected(2000);
    std::iota(expected.begin(), expected.end(), 0);
    std::vector<int> worked;
    std::vector<int> reported;
    for (const int job : expected) {
      queue->post(
          [&, job] {
            if ((std::this_thread::get_id() == core) == (workers == 0)) worked.push_back(job);
          },
          [&, job] {
            if (std::this_thread::get_id() == core) reported.push_back(job);
          });
    }
    EXPECT_TRUE(reported.empty());
    ASSERT_TRUE(loop.run_until([&] { return reported.size() == expected.size(); }));
    EXPECT_EQ(worked, expected);
    EXPECT_EQ(reported, expected);
  }
}

TEST(WorkerPool, blocking_calls_leave_the_workers_free) {
  Loop loop(2);
  std::latch all_run(5);
  int ended = 0;
  const auto blocking = loop.pool->open(JobKind::kBlocking, 3);
  const auto bytes = loop.pool->open(JobKind::kBytes, 2);
  for (int job = 0; job < 5; job++) {
    (job < 3 ? blocking : bytes)->post([&] { all_run.arrive_and_wait(); }, [&] { ended++; });
  }
  EXPECT_TRUE(loop.run_until([&] { return ended == 5; }));
}

TEST(WorkerPool, closing_a_queue_waits_for_its_running_job_and_drops_the_rest) {
  Loop loop(1);
  std::latch has_begun(1);
  std::atomic<int> worked = 0;
  int reported = 0;
  auto queue = loop.pool->open(JobKind::kBytes, 2);
  auto other = loop.pool->open(JobKind::kBytes, 1);
  queue->post(
      [&] {
        has_begun.count_down();
        std::this_thread::sleep_for(std::chrono::milliseconds(200));
        worked++;
      },
      [&] { reported++; });
  bool is_other_done = false;
  other->post([] {}, [&] { is_other_done = true; });
  for (int job = 0; job < 3; job++) queue->post([&] { worked++; }, [&] { reported++; });
  has_begun.wait();
  queue.reset();
  const int worked_at_close = worked;
  EXPECT_GE(worked_at_close, 1);
  ASSERT_TRUE(loop.run_until([&] { return is_other_done; }));
  EXPECT_EQ(worked, worked_at_close);
  EXPECT_EQ(reported, 0);
}

TEST(WorkerPool, its_threads_take_no_signals_but_their_own_faults) {
  Loop loop(1);
  sigset_t blocked{};
  bool is_done = false;
  const auto queue = loop.pool->open(JobKind::kBytes, 1);
  queue->post([&] { ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked); }, [&] { is_done = true; });
  ASSERT_TRUE(loop.run_until([&] { return is_done; }));
  EXPECT_EQ(::sigismember(&blocked, SIGTERM), 1);
  EXPECT_EQ(::sigismember(&blocked, SIGBUS), 0);
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  EXPECT_EQ(::sigismember(&blocked, SIGTERM), 0);
}

TEST(WorkerPool, runs_a_job_on_the_core_if_no_thread_can_be_started) {
  Loop loop(1);
  // No thread can have a stack that is larger than the address space.
  pthread_attr_t usual;
  pthread_attr_t huge;
  ::pthread_getattr_default_np(&usual);
  ::pthread_attr_init(&huge);
  ::pthread_attr_setstacksize(&huge, size_t{1} << 60);
  ASSERT_EQ(::pthread_setattr_default_np(&huge), 0);
  std::thread::id ran_on;
  bool is_done = false;
  const auto queue = loop.pool->open(JobKind::kBlocking, 1);
  queue->post([&] { ran_on = std::this_thread::get_id(); }, [&] { is_done = true; });
  EXPECT_EQ(::pthread_setattr_default_np(&usual), 0);
  ::pthread_attr_destroy(&huge);
  ::pthread_attr_destroy(&usual);
  ASSERT_TRUE(loop.run_until([&] { return is_done; }));
  EXPECT_EQ(ran_on, std::this_thread::get_id());
}

// Not set_value_at_thread_exit(): it drops a reference in libstdc++, unseen by ThreadSanitizer.
void fulfil_at_thread_exit(std::promise<void> promise) {
  struct Fulfiller {
    ~Fulfiller() { kept.set_value(); }
    std::promise<void> kept;
  };
  thread_local Fulfiller fulfiller;
  fulfiller.kept = std::move(promise);
}

TEST(WorkerPool, a_job_without_done_may_post_another_and_its_idle_thread_ends) {
  Loop loop(0);
  std::promise<void> thread_end;
  const std::future<void> has_ended = thread_end.get_future();
  const auto queue = loop.pool->open(JobKind::kBlocking, 1);
  queue->post([&] { queue->post([&] { fulfil_at_thread_exit(std::move(thread_end)); }, nullptr); },
              nullptr);
  EXPECT_EQ(has_ended.wait_for(std::chrono::seconds(20)), std::future_status::ready);
}

TEST(WorkerPool, ends_while_a_job_hangs) {
  std::promise<void> device;
  std::promise<void> begun;
  std::promise<void> ended;
  std::future<void> has_begun = begun.get_future();
  std::future<void> has_ended = ended.get_future();
  {
    Loop loop(1);
    const auto queue = loop.pool->open(JobKind::kMayHang, 1);
    queue->post(
        [answer = device.get_future(), begun = std::move(begun),
         ended = std::move(ended)]() mutable {
          begun.set_value();
          answer.wait();
          fulfil_at_thread_exit(std::move(ended));
        },
        [] { ADD_FAILURE() << "a closed queue reported a job"; });
    has_begun.wait();
  }
  device.set_value();
  EXPECT_EQ(has_ended.wait_for(std::chrono::seconds(20)), std::future_status::ready);
}

}  // namespace obj::worker_pool_test
