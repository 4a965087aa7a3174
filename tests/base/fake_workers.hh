// SPDX-License-Identifier: Apache-2.0
// tests/base/fake_workers.hh -- Workers on the test's own thread.
//
// Faults: a job works, and is reported, after delays that the seed chooses, so jobs that may run in
// parallel end in any order. While `is_stalled`, no job moves.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "base/loop/workers.hh"

namespace obj {

class FakeWorkers final : public Workers {
 public:
  explicit FakeWorkers(uint64_t seed = 1, uint32_t count = 2) : random_(seed), count_(count) {}

  std::unique_ptr<JobQueue> open(JobKind, uint32_t parallel_max) override {
    return std::make_unique<Queue>(*this, parallel_max);
  }
  uint32_t count() const override { return count_; }

  // Each job that may run does its work, and then is reported, with a chance of 3 in 4 each.
  void step() {
    if (is_stalled) return;
    std::vector<uint64_t> running;
    for (Job& job : jobs_) job.queue->running = 0;
    for (Job& job : jobs_) {
      if (job.queue->running++ < job.queue->parallel_max) running.push_back(job.number);
    }
    for (const uint64_t number : running) advance(number);
  }
  // Until no job is left.
  void finish() {
    while (!is_idle() && !is_stalled) step();
  }
  bool is_idle() const { return jobs_.empty(); }
  uint64_t posted() const { return posted_; }

  bool is_stalled = false;

 private:
  struct Queue final : JobQueue {
    Queue(FakeWorkers& of, uint32_t most) : workers(of), parallel_max(std::max(most, 1U)) {}
    ~Queue() override {
      workers.jobs_.remove_if([this](const Job& job) { return job.queue == this; });
    }
    void post(Call work, Call done) override {
      workers.jobs_.push_back({this, workers.posted_++, std::move(work), std::move(done)});
    }
    FakeWorkers& workers;
    const uint32_t parallel_max;
    uint32_t running = 0;
  };
  struct Job {
    Queue* queue;
    uint64_t number;
    JobQueue::Call work;
    JobQueue::Call done;
  };

  bool is_delayed() { return random_() % 4 == 0; }
  void advance(uint64_t number) {
    const auto job = std::ranges::find(jobs_, number, &Job::number);
    if (job == jobs_.end()) return;  // an earlier `done` has closed its queue
    if (job->work) {
      if (is_delayed()) return;
      std::exchange(job->work, nullptr)();
    }
    if (is_delayed()) return;
    JobQueue::Call done = std::move(job->done);
    jobs_.erase(job);
    if (done) done();
  }

  std::mt19937_64 random_;
  const uint32_t count_;
  std::list<Job> jobs_;
  uint64_t posted_ = 0;
};

}  // namespace obj
