// SPDX-License-Identifier: Apache-2.0
#include "base/loop/worker_pool.hh"

#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <list>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "base/os/unique_fd.hh"

namespace obj {
namespace {

// A burst of blocking calls may start hundreds of threads.
constexpr std::chrono::seconds kBlockingThreadLinger{2};

struct QueueState;

struct PostedJob {
  std::shared_ptr<QueueState> queue;
  JobQueue::Call work;
  std::optional<uint64_t> number;  // of its `done`, if it has one
};

struct QueueState {
  const JobKind kind;
  const uint32_t parallel_max;
  // Guarded by the pool's mutex.
  std::deque<PostedJob> waiting{};
  uint32_t released = 0;  // jobs that run, or wait only for a thread
  // The core's thread alone. `done` stays here, so that no other thread destroys what it holds.
  std::deque<JobQueue::Call> dones{};
  uint64_t first_number = 0;
};

// A thread inherits the mask of the one that starts it. Signals are for the core, where they end a
// sleep; in a job they would only interrupt a call. Faults go to the thread that causes them.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked;
    ::sigfillset(&blocked);
    for (const int fault : {SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS}) ::sigdelset(&blocked, fault);
    ::pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;
  ~SignalsBlocked() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_{};
};

}  // namespace

class WorkerPool::Shared : public std::enable_shared_from_this<Shared> {
 public:
  Shared(UniqueFd event, uint32_t workers) : bell(std::move(event)), count(workers) {}

  void post(PostedJob job);
  void close(QueueState& queue);
  uint32_t deliver(uint32_t jobs_max);
  void stop();

  const UniqueFd bell;
  const uint32_t count;
  // Both seq_cst: either arm() sees the news, or announce() sees that the core is armed.
  std::atomic<bool> has_news = false;
  std::atomic<bool> is_armed = false;

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Thread {
    std::thread handle;
    bool is_in_job = false;
  };
  // The threads for bytes, or those for blocking calls.
  struct Crew {
    std::deque<PostedJob> jobs;
    std::list<Thread> threads;
    size_t idle = 0;
    std::condition_variable has_job;
  };

  Crew& crew_of(const QueueState& queue) {
    return queue.kind == JobKind::kBytes ? bytes_ : blocking_;
  }
  void release(PostedJob job);
  void add_thread(Crew& crew);
  void serve(Crew& crew, Thread& self);
  void run_first(Crew& crew, Lock& lock, Thread* self);
  void announce(Lock& lock);

  std::mutex mutex_;
  // Guarded by mutex_.
  Crew bytes_;
  Crew blocking_;
  std::deque<PostedJob> ended_;
  std::condition_variable has_ended_;
  bool is_stopped_ = false;
};

void WorkerPool::Shared::post(PostedJob job) {
  Lock lock(mutex_);
  QueueState& queue = *job.queue;
  if (queue.released >= queue.parallel_max) return queue.waiting.push_back(std::move(job));
  Crew& crew = crew_of(queue);
  release(std::move(job));
  if (crew.jobs.size() > crew.idle && (&crew == &blocking_ || crew.threads.size() < count)) {
    add_thread(crew);
  }
  if (crew.threads.empty()) return announce(lock);
  lock.unlock();
  crew.has_job.notify_one();
}

void WorkerPool::Shared::release(PostedJob job) {
  job.queue->released++;
  crew_of(*job.queue).jobs.push_back(std::move(job));
}

void WorkerPool::Shared::add_thread(Crew& crew) {
  const SignalsBlocked blocked;
  Thread& thread = crew.threads.emplace_back();
  try {
    thread.handle =
        std::thread([shared = shared_from_this(), &crew, &thread] { shared->serve(crew, thread); });
    crew.idle++;
  } catch (const std::system_error&) {
    crew.threads.pop_back();
  }
}

void WorkerPool::Shared::serve(Crew& crew, Thread& self) {
  ::pthread_setname_np(::pthread_self(), &crew == &bytes_ ? "objd-worker" : "objd-blocking");
  Lock lock(mutex_);
  while (true) {
    const auto is_wanted = [&] { return is_stopped_ || !crew.jobs.empty(); };
    if (&crew == &bytes_) {
      crew.has_job.wait(lock, is_wanted);
    } else if (!crew.has_job.wait_for(lock, kBlockingThreadLinger, is_wanted)) {
      crew.idle--;
      self.handle.detach();
      crew.threads.remove_if([&self](const Thread& thread) { return &thread == &self; });
      return;
    }
    if (is_stopped_) return;
    crew.idle--;
    run_first(crew, lock, &self);
    crew.idle++;
    if (ended_.empty()) continue;
    announce(lock);
    lock.lock();
  }
}

void WorkerPool::Shared::run_first(Crew& crew, Lock& lock, Thread* self) {
  PostedJob job = std::move(crew.jobs.front());
  crew.jobs.pop_front();
  if (self != nullptr) self->is_in_job = true;
  lock.unlock();
  std::exchange(job.work, nullptr)();
  lock.lock();
  if (self != nullptr) self->is_in_job = false;
  QueueState& queue = *job.queue;
  queue.released--;
  if (!queue.waiting.empty()) {
    release(std::move(queue.waiting.front()));
    queue.waiting.pop_front();
  }
  if (job.number) ended_.push_back(std::move(job));
  has_ended_.notify_all();
}

// It gives up the lock first, because the core needs that as soon as it wakes.
void WorkerPool::Shared::announce(Lock& lock) {
  has_news = true;
  lock.unlock();
  if (is_armed.exchange(false)) ::eventfd_write(bell.get(), 1);
}

void WorkerPool::Shared::close(QueueState& queue) {
  std::deque<PostedJob> dropped;  // destroyed without the lock
  Lock lock(mutex_);
  dropped.swap(queue.waiting);
  std::deque<PostedJob>& jobs = crew_of(queue).jobs;
  for (PostedJob& job : jobs) {
    if (job.queue.get() != &queue) continue;
    queue.released--;
    dropped.push_back(std::move(job));
  }
  std::erase_if(jobs, [](const PostedJob& job) { return job.queue == nullptr; });
  if (queue.kind != JobKind::kMayHang) has_ended_.wait(lock, [&] { return queue.released == 0; });
  lock.unlock();
  queue.dones.clear();
}

uint32_t WorkerPool::Shared::deliver(uint32_t jobs_max) {
  Lock lock(mutex_);
  bool has_own_work = false;
  for (Crew* const crew : {&bytes_, &blocking_}) {
    if (!crew->threads.empty() || crew->jobs.empty()) continue;
    run_first(*crew, lock, nullptr);
    has_own_work = true;
  }
  uint32_t delivered = 0;
  for (; delivered < jobs_max && !ended_.empty(); delivered++) {
    const PostedJob job = std::move(ended_.front());
    ended_.pop_front();
    QueueState& queue = *job.queue;
    if (queue.dones.empty()) continue;  // it is closed
    JobQueue::Call done = std::exchange(queue.dones[*job.number - queue.first_number], nullptr);
    for (; !queue.dones.empty() && !queue.dones.front(); queue.first_number++) {
      queue.dones.pop_front();
    }
    lock.unlock();
    std::exchange(done, nullptr)();
    lock.lock();
  }
  const auto lacks_thread = [](const Crew& crew) {
    return crew.threads.empty() && !crew.jobs.empty();
  };
  has_news = has_own_work || !ended_.empty() || lacks_thread(bytes_) || lacks_thread(blocking_);
  return delivered;
}

void WorkerPool::Shared::stop() {
  Lock lock(mutex_);
  is_stopped_ = true;
  for (Crew* const crew : {&bytes_, &blocking_}) {
    crew->has_job.notify_all();
    for (Thread& thread : crew->threads) {
      const bool hangs = thread.is_in_job;
      lock.unlock();
      hangs ? thread.handle.detach() : thread.handle.join();
      lock.lock();
    }
  }
}

class WorkerPool::Queue final : public JobQueue {
 public:
  Queue(Shared& shared, JobKind kind, uint32_t parallel_max)
      : shared_(shared), state_(new QueueState{kind, std::max(parallel_max, 1U)}) {}
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;
  ~Queue() override { shared_.close(*state_); }

  void post(Call work, Call done) override {
    if (!done) return shared_.post({state_, std::move(work), std::nullopt});
    const uint64_t number = state_->first_number + state_->dones.size();
    state_->dones.push_back(std::move(done));
    shared_.post({state_, std::move(work), number});
  }

 private:
  Shared& shared_;
  const std::shared_ptr<QueueState> state_;
};

Result<std::unique_ptr<WorkerPool>> WorkerPool::create(uint32_t count) {
  UniqueFd bell(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (bell.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "eventfd"});
  return std::unique_ptr<WorkerPool>(
      new WorkerPool(std::make_shared<Shared>(std::move(bell), count)));
}

WorkerPool::WorkerPool(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}

WorkerPool::~WorkerPool() { shared_->stop(); }

std::unique_ptr<JobQueue> WorkerPool::open(JobKind kind, uint32_t parallel_max) {
  return std::make_unique<Queue>(*shared_, kind, parallel_max);
}

uint32_t WorkerPool::count() const { return shared_->count; }

int WorkerPool::fd() const { return shared_->bell.get(); }

uint32_t WorkerPool::progress(uint32_t events_max) {
  return shared_->has_news ? shared_->deliver(events_max) : 0;
}

bool WorkerPool::arm() {
  shared_->is_armed = true;
  return !shared_->has_news;
}

// A late ring only ends one sleep early, so this needs no order.
void WorkerPool::disarm() { shared_->is_armed.store(false, std::memory_order_relaxed); }

void WorkerPool::on_readable() {
  eventfd_t rings = 0;
  ::eventfd_read(shared_->bell.get(), &rings);
}

}  // namespace obj
