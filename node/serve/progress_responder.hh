// SPDX-License-Identifier: Apache-2.0
// node/serve/progress_responder.hh -- tells a directory that asks how much of an object is here.
// The directory uses that to repair a broadcast (docs/internals/reads.md).
#pragma once

#include <cstddef>
#include <span>

#include "directory/client/directory_client.hh"
#include "directory/wire/progress_message.hh"
#include "store/object_store.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ProgressResponder : private directory::TopicListener {
 public:
  ProgressResponder(const ObjectStore& store, directory::DirectoryClient& directory)
      : store_(store), directory_(directory) {
    directory_.listen(directory::Topic::kProgress, *this);
  }

 private:
  bool on_topic_message(size_t asker, std::span<const std::byte> message) override {
    auto polls = decode_batch<directory::wire::ProgressMessage>(message);
    if (!polls) return false;
    for (directory::wire::ProgressMessage& poll : *polls) {
      for (auto& [id, ready_bytes] : std::get<directory::wire::ProgressPoll>(poll).entries) {
        const auto sight = store_.look_up(id);
        ready_bytes = sight ? sight->ready_bytes : 0;
      }
      directory_.send(asker, directory::Topic::kProgress, encode_message(poll).bytes());
    }
    return true;
  }

  const ObjectStore& store_;
  directory::DirectoryClient& directory_;
};

}  // namespace obj
