// SPDX-License-Identifier: Apache-2.0
#include "spill/io/room_watch.hh"

#include <thread>
#include <utility>

namespace obj {

RoomWatch::RoomWatch(Ask ask) : shared_(std::make_shared<Shared>(std::move(ask))) {
  std::thread([shared = shared_] { work(*shared); }).detach();
}

RoomWatch::~RoomWatch() {
  const std::lock_guard lock(shared_->mutex);
  shared_->is_ending = true;
  shared_->has_changed.notify_one();
}

Result<DiskRoom> RoomWatch::last() {
  const std::lock_guard lock(shared_->mutex);
  if (!std::exchange(shared_->is_wanted, true)) shared_->has_changed.notify_one();
  return shared_->last;
}

void RoomWatch::work(Shared& shared) {
  std::unique_lock lock(shared.mutex);
  for (;;) {
    shared.has_changed.wait(lock, [&] { return shared.is_wanted || shared.is_ending; });
    if (shared.is_ending) return;
    shared.is_wanted = false;
    lock.unlock();
    const Result<DiskRoom> answer = shared.ask();
    lock.lock();
    shared.last = answer;
  }
}

}  // namespace obj
