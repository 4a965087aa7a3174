// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/completion_queue.hh"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

namespace obj::client {
namespace {

bool add_to_epoll(int epoll, int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.fd = fd;
  return ::epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

}  // namespace

OrStatus<std::unique_ptr<CompletionQueue>> CompletionQueue::open(const DaemonLine& line) {
  std::unique_ptr<CompletionQueue> queue(new CompletionQueue(line));
  if (queue->create_descriptors()) return queue;
  return std::unexpected(fail(OBJ_ESYSTEM,
                              "the completion descriptor cannot be made: %s; it needs three "
                              "descriptors (ulimit -n)",
                              std::strerror(errno)));
}

// The doorbell is edge-triggered, because only the leading thread may empty it while there is one.
bool CompletionQueue::create_descriptors() {
  epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
  if (epoll_.get() < 0) return false;
  signal_ = UniqueFd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (signal_.get() < 0) return false;
  timer_ = UniqueFd(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  return timer_.get() >= 0 && add_to_epoll(fd(), signal_.get(), EPOLLIN) &&
         add_to_epoll(fd(), timer_.get(), EPOLLIN | EPOLLET) &&
         add_to_epoll(fd(), line_.bell(), EPOLLIN | EPOLLET) &&
         add_to_epoll(fd(), line_.socket(), EPOLLRDHUP | EPOLLET);
}

void CompletionQueue::close_descriptors() {
  for (UniqueFd* const each : {&epoll_, &signal_, &timer_}) *each = UniqueFd(-1);
}

void CompletionQueue::stop_listening() {
  for (const int each : {timer_.get(), line_.bell(), line_.socket()}) {
    ::epoll_ctl(fd(), EPOLL_CTL_DEL, each, nullptr);
  }
}

void CompletionQueue::add(Operation& operation, void* context) {
  pending_.push_back(&operation);
  operation.is_watched = true;
  operation.watch = {context, pending_.size() - 1, nullptr};
  if (operation.state() != Operation::State::kPosted) on_change(operation);
  if (operation.state() == Operation::State::kDone) return;
  if (operation.order().kind == Order::Kind::kBatch) return;
  overdue_ns_ = std::min(overdue_ns_, operation.gives_up_ns);
}

void CompletionQueue::on_change(Operation& operation) {
  if (operation.state() != Operation::State::kDone) return note_grant();
  remove(operation);
  (first_done_ == nullptr ? first_done_ : last_done_->watch.next_done) = &operation;
  last_done_ = &operation;
}

void CompletionQueue::remove(Operation& operation) {
  pending_.back()->watch.place = operation.watch.place;
  pending_[operation.watch.place] = pending_.back();
  pending_.pop_back();
  if (pending_.empty()) overdue_ns_ = kForeverNs;
}

Operation* CompletionQueue::take_done() {
  Operation* const operation = first_done_;
  if (operation != nullptr) first_done_ = operation->watch.next_done;
  return operation;
}

Operation* CompletionQueue::find_overdue(uint64_t now_ns) {
  if (now_ns < overdue_ns_) return nullptr;
  constexpr uint64_t kLookAgainNs = 1'000'000'000;
  uint64_t next_ns = kForeverNs;
  for (Operation* const operation : pending_) {
    if (operation->order().kind == Order::Kind::kBatch) continue;
    const bool is_late = operation->gives_up_ns <= now_ns;
    if (is_late && operation->state() == Operation::State::kPosted) return operation;
    // A late put whose bytes are being copied gets more time with its seal.
    next_ns = std::min(next_ns, is_late ? now_ns + kLookAgainNs : operation->gives_up_ns);
  }
  overdue_ns_ = next_ns;
  return nullptr;
}

bool CompletionQueue::take_grants() { return std::exchange(has_grants_, false); }

bool CompletionQueue::begin_collect() {
  collectors_++;
  std::array<epoll_event, 4> events{};
  const int count = ::epoll_wait(fd(), events.data(), static_cast<int>(events.size()), 0);
  bool has_hung_up = false;
  for (const epoll_event& event :
       std::span(events).first(static_cast<size_t>(std::max(count, 0)))) {
    if (event.data.fd == timer_.get()) timer_ns_ = kForeverNs;
    if (event.data.fd == line_.bell()) has_bell_rung_ = true;
    if (event.data.fd == line_.socket()) has_hung_up = true;
  }
  return has_hung_up;
}

// A full doorbell would take no further ring, and so give no further edge.
void CompletionQueue::silence_bell() {
  if (std::exchange(has_bell_rung_, false)) line_.silence_bell();
}

void CompletionQueue::update(bool is_dead, uint64_t due_ns) {
  if (collectors_ > 0) return;
  set_signal(is_dead || has_grants_ || first_done_ != nullptr);
  due_ns = std::min(due_ns, overdue_ns_);
  // A timer that is set too early costs one idle wake-up, which is cheaper than moving it each
  // time.
  if (pending_.empty() || due_ns >= timer_ns_) return;
  timer_ns_ = due_ns;
  const itimerspec once{{}, timespec_of(due_ns)};
  ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &once, nullptr);
}

void CompletionQueue::set_signal(bool is_on) {
  if (std::exchange(is_signalled_, is_on) == is_on) return;
  eventfd_t count = 0;
  is_on ? ::eventfd_write(signal_.get(), 1) : ::eventfd_read(signal_.get(), &count);
}

}  // namespace obj::client
