// SPDX-License-Identifier: Apache-2.0
// spill/io/room_watch.hh -- how much room a file system has, without waiting for its answer.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "base/result.hh"
#include "spill/io/disk_io.hh"

namespace obj {

// A server that is gone keeps who asks it waiting, for minutes or for ever: so a thread asks.
//
// Threads: one, and its own.
class RoomWatch {
 public:
  using Ask = std::function<Result<DiskRoom>()>;

  // Waits for the first answer.
  explicit RoomWatch(Ask ask);
  // Does not wait: `ask` may be under way for as long as the server is gone.
  ~RoomWatch();
  RoomWatch(const RoomWatch&) = delete;
  RoomWatch& operator=(const RoomWatch&) = delete;

  // The last answer. It is asked for again, for the next call.
  Result<DiskRoom> last();

 private:
  struct Shared {
    explicit Shared(Ask given) : ask(std::move(given)), last(ask()) {}

    const Ask ask;
    // The rest is under the mutex, which is not held while it asks.
    std::mutex mutex;
    std::condition_variable has_changed;
    Result<DiskRoom> last;
    bool is_wanted = false;
    bool is_ending = false;
  };
  static void work(Shared& shared);

  std::shared_ptr<Shared> shared_;  // with the thread, which may outlive this
};

}  // namespace obj
