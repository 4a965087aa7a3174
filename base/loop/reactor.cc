// SPDX-License-Identifier: Apache-2.0
#include "base/loop/reactor.hh"

#include <algorithm>
#include <utility>
#include <cerrno>

#include "base/check.hh"
#include "base/clock.hh"

namespace obj {
namespace {

constexpr uint32_t kReadable = EPOLLIN | EPOLLRDHUP;

Result<void> epoll_add(int epoll, int fd, uint32_t events, void* tag) {
  epoll_event interest{};
  interest.events = events;
  interest.data.ptr = tag;
  if (::epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &interest) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "epoll_ctl"});
  }
  return {};
}

// Rounded up: waking a little late is a little late, waking early would spin.
// REQUIRES: now_ns < deadline_ns.
int sleep_ms_until(uint64_t deadline_ns, uint64_t now_ns) {
  constexpr uint64_t kSleepMsMax = 60'000;
  if (deadline_ns == kForeverNs) return -1;
  return static_cast<int>(std::min((deadline_ns - now_ns + 999'999) / 1'000'000, kSleepMsMax));
}

}  // namespace

Result<Reactor> Reactor::create(uint64_t spin_max_ns) {
  UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (epoll.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "epoll_create1"});
  return Reactor(std::move(epoll), spin_max_ns);
}

Result<void> Reactor::add(EventSource& source) {
  if (source.fd() >= 0) {
    const auto added = watch(source.fd(), source_watches_.emplace_back(source));
    if (!added) return added;
    if (source.rely_on_fd(spin_.budget_ns() > 0)) fd_check_ns_ = kReliedFdCheckNs;
  }
  sources_.push_back(&source);
  return {};
}

Result<void> Reactor::watch(int fd, FdHandler& handler) {
  return epoll_add(epoll_.get(), fd, kReadable, &handler);
}

Result<void> Reactor::watch_edges(int fd, FdHandler& handler) {
  return epoll_add(epoll_.get(), fd, kReadable | EPOLLET, &handler);
}

Result<void> Reactor::watch_dial(int fd, FdHandler& handler) {
  return epoll_add(epoll_.get(), fd, kReadable | EPOLLOUT | EPOLLET, &handler);
}

void Reactor::unwatch(int fd, FdHandler& handler) {
  OBJ_CHECK(::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr) == 0);
  for (uint32_t i = 0; i < ready_count_; i++) {
    if (ready_[i].data.ptr == &handler) ready_[i].data.ptr = nullptr;
  }
}

uint32_t Reactor::run_once(int sleep_ms_max) {
  const uint32_t handled = poll(sleep_ms_max == 0 ? 0 : kForeverNs);
  if (handled > 0) return handled;
  if (sleep_ms_max == 0 || !spin_.should_spin(now_ns_)) return sleep(sleep_ms_max);
  spin_.pause(now_ns_);
  return 0;
}

uint64_t Reactor::run_before(uint64_t deadline_ns) {
  // A loop that sleeps between its events needs no poll first: sleep() drains the sources too.
  if (std::exchange(has_slept_, false) && !spin_.should_spin(now_ns_)) {
    now_ns_ = monotonic_ns();
    if (now_ns_ < deadline_ns) {
      sleep(sleep_ms_until(deadline_ns, now_ns_));
      return now_ns_;
    }
  }
  while (poll(deadline_ns) == 0 && now_ns_ < deadline_ns) {
    if (!spin_.should_spin(now_ns_)) {
      sleep(sleep_ms_until(deadline_ns, now_ns_));
      break;
    }
    spin_.pause(now_ns_);
  }
  return now_ns_;
}

uint32_t Reactor::poll(uint64_t busy_from_ns) {
  uint32_t handled = drain();
  now_ns_ = monotonic_ns();
  // A sleep looks at the descriptors by itself.
  const bool stays_awake = handled > 0 || now_ns_ >= busy_from_ns || spin_.should_spin(now_ns_);
  uint32_t ready = 0;
  if (stays_awake && now_ns_ - fds_checked_ns_ >= fd_check_ns_) {
    ready = check_fds(0);
    if (ready > 0) {
      handled += drain();
      now_ns_ = monotonic_ns();
    }
    fds_checked_ns_ = now_ns_;
  }
  // A ready descriptor does not prolong the polling: it may stay ready until its source is armed.
  if (handled > 0) spin_.on_activity(now_ns_);
  return std::max(handled, ready);
}

uint32_t Reactor::sleep(int sleep_ms_max) {
  // An event may land right here, before the source is armed, and then raise no fd. So arm first
  // and drain once more: what landed before is handled now, what lands later ends the sleep.
  const bool may_sleep = arm();
  uint32_t handled = drain();
  if (handled > 0 || !may_sleep) {
    disarm();
    now_ns_ = monotonic_ns();
    spin_.on_activity(now_ns_);
    return handled;
  }
  const uint32_t woken_by = check_fds(sleep_ms_max);
  disarm();
  handled = drain();
  now_ns_ = monotonic_ns();
  fds_checked_ns_ = now_ns_;
  has_slept_ = true;
  if (woken_by > 0) spin_.on_wake(now_ns_);
  return std::max(woken_by, handled);
}

uint32_t Reactor::drain() {
  uint32_t handled = 0;
  for (EventSource* source : sources_) handled += source->progress(kEventsPerSourceMax);
  return handled;
}

bool Reactor::arm() {
  bool may_sleep = true;
  for (EventSource* source : sources_) may_sleep &= source->arm();
  return may_sleep;
}

void Reactor::disarm() {
  for (EventSource* source : sources_) source->disarm();
}

uint32_t Reactor::check_fds(int timeout_ms) {
  const int count = ::epoll_wait(epoll_.get(), ready_.data(), kFdEventsMax, timeout_ms);
  if (count <= 0) return 0;  // time is up, or a signal: either way there is nothing to handle
  ready_count_ = static_cast<uint32_t>(count);
  for (uint32_t i = 0; i < ready_count_; i++) {
    auto* const handler = static_cast<FdHandler*>(ready_[i].data.ptr);
    if (handler != nullptr) handler->on_ready();
  }
  ready_count_ = 0;
  return static_cast<uint32_t>(count);
}

}  // namespace obj
