// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/background_transport.hh"

#include <poll.h>
#include <sys/eventfd.h>

#include <array>
#include <cerrno>
#include <thread>

#include "base/clock.hh"

namespace obj::s3 {

Result<std::unique_ptr<HttpTransport>> BackgroundTransport::create(
    std::unique_ptr<HttpTransport> inner) {
  OBJ_TRY(auto pool, WorkerPool::create(0));
  UniqueFd bell(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (bell.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "eventfd"});
  return std::unique_ptr<HttpTransport>(
      new BackgroundTransport(std::move(inner), std::move(pool), std::move(bell)));
}

BackgroundTransport::BackgroundTransport(std::unique_ptr<HttpTransport> inner,
                                         std::unique_ptr<WorkerPool> pool, UniqueFd bell)
    : bell_(std::move(bell)),
      inner_(std::move(inner)),
      pool_(std::move(pool)),
      jobs_(pool_->open(JobKind::kBlocking, 1)) {
  inner_->set_completions(*this);
}

BackgroundTransport::~BackgroundTransport() {
  is_stopping_ = true;
  ::eventfd_write(bell_.get(), 1);
}

bool BackgroundTransport::arm() {
  pool_->on_readable();
  return pool_->arm();
}

void BackgroundTransport::start(const HttpRequest& request, uint64_t cookie) {
  in_flight_.insert(cookie);
  {
    const std::lock_guard lock(mutex_);
    unstarted_.emplace_back(cookie, request);
  }
  ::eventfd_write(bell_.get(), 1);
  post_jobs();
}

void BackgroundTransport::cancel(uint64_t cookie) {
  if (in_flight_.erase(cookie) == 0) return;
  is_cancelling_ = true;
  const std::lock_guard inner_lock(inner_mutex_);
  is_cancelling_ = false;
  inner_->cancel(cookie);
  const std::lock_guard lock(mutex_);
  const auto is_it = [cookie](const auto& each) { return each.first == cookie; };
  std::erase_if(unstarted_, is_it);
  std::erase_if(ended_, is_it);
}

void BackgroundTransport::post_jobs() {
  for (; jobs_posted_ < 2 && !in_flight_.empty(); jobs_posted_++) {
    jobs_->post([this] { drive(); },
                [this] {
                  jobs_posted_--;
                  tell_ended();
                  post_jobs();
                });
  }
}

// One at a time, because the listener may cancel the others.
void BackgroundTransport::tell_ended() {
  std::unique_lock lock(mutex_);
  while (!ended_.empty()) {
    const auto [cookie, answer] = std::move(ended_.front());
    ended_.pop_front();
    lock.unlock();
    in_flight_.erase(cookie);
    completions_->on_http_done(cookie, answer);
    lock.lock();
  }
}

void BackgroundTransport::drive() {
  // A job ends by itself, since it runs on the owner's thread if the system has no other.
  constexpr int kPollMs = 100;
  const uint64_t until_ns = monotonic_ns() + uint64_t{kPollMs} * 1'000'000;
  while (!is_stopping_ && monotonic_ns() < until_ns) {
    std::array<pollfd, 2> fds{{{bell_.get(), POLLIN, 0}, {inner_->fd(), POLLIN, 0}}};
    if (::poll(fds.data(), fds.size(), kPollMs) <= 0) return;
    eventfd_t rings = 0;
    if (fds[0].revents != 0) ::eventfd_read(bell_.get(), &rings);
    while (is_cancelling_) std::this_thread::yield();
    const std::lock_guard inner_lock(inner_mutex_);
    std::unique_lock lock(mutex_);
    const auto unstarted = std::exchange(unstarted_, {});
    lock.unlock();
    for (const auto& [cookie, request] : unstarted) inner_->start(request, cookie);
    inner_->progress(1);
    bytes_moved_ = inner_->bytes_moved();
    if (std::exchange(has_ended_, false)) return;
  }
}

void BackgroundTransport::on_http_done(uint64_t cookie, const Result<HttpAnswer>& answer) {
  has_ended_ = true;
  const std::lock_guard lock(mutex_);
  ended_.emplace_back(cookie, answer);
}

}  // namespace obj::s3
