// SPDX-License-Identifier: Apache-2.0
// node/put/directory_room.hh -- hears that a directory is short of memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "base/fields.hh"
#include "directory/client/directory_client.hh"
#include "directory/client/topic_listener.hh"
#include "directory/room_notice.hh"

namespace obj {

// Lifetime: `directory` must outlive it.  Threads: the reactor thread.
class DirectoryRoom : private directory::TopicListener {
 public:
  using Listener = std::function<void(size_t directory, Pressure pressure)>;

  explicit DirectoryRoom(directory::DirectoryClient& directory) : directory_(directory) {
    directory_.listen(directory::Topic::kRoom, *this);
  }
  void set_listener(Listener listener) { listener_ = std::move(listener); }

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override {
    const auto notice = decode_record<directory::RoomNotice>(message);
    if (!notice) return false;
    if (listener_) listener_(directory, notice->pressure);
    // Otherwise nobody would find the objects that it had no room for.
    const uint64_t refused = directory_.reports_refused();
    if (notice->pressure != Pressure::kFull && std::exchange(refused_, refused) != refused) {
      directory_.report_all_again();
    }
    return true;
  }

  directory::DirectoryClient& directory_;
  Listener listener_;
  uint64_t refused_ = 0;  // reports, when all were last sent again
};

}  // namespace obj
