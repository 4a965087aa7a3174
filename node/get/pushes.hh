// SPDX-License-Identifier: Apache-2.0
// node/get/pushes.hh -- asks another node to prefetch (obj_push()), and does so when asked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/done_callback.hh"
#include "base/loop/open_requests.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "node/base/peer_wire.hh"

namespace obj {

// Connections to other nodes stay once they were dialled. A push that is not answered in time, or
// whose connection ends first, fails; the target may prefetch nevertheless.
//
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
// Limits:   kInFlightMax pushes at once.
class Pushes {
 public:
  static constexpr size_t kInFlightMax = 4096;

  // Another node asks. False: it cannot be done now.
  using OnAsked = std::function<bool(const ObjectId& id)>;

  Pushes(MessageTransport& transport, directory::DirectoryClient& directory, TimerQueue& timers,
         const uint64_t& now_ns, OnAsked on_asked)
      : transport_(transport),
        directory_(directory),
        now_ns_(now_ns),
        on_asked_(std::move(on_asked)),
        pending_(timers, [this](uint64_t tag, bool /*is_late*/) { tell(tag); }) {}

  // Asks `node` to prefetch the object. On kLimit, `done` is not called.
  Result<void> push(const ObjectId& id, uint32_t node, uint64_t now_ns, DoneCallback done);

  void take(PeerId peer, const peer_wire::Push& push);
  void take(PeerId peer, const peer_wire::Pushed& answer);
  void on_peer_down(PeerId peer, const Error& why);

 private:
  struct Pending {
    DoneCallback done;
    std::optional<PeerId> peer;  // that may answer; nothing: the push has ended
    Result<void> result = std::unexpected(Error{ErrorCode::kTimeout, 0, "push"});
    std::string why = "the node did not answer in time";
  };

  // The node's address is known. kLimit.
  Result<void> push_to(const ObjectId& id, const std::string& address, const DoneCallback& done,
                       uint64_t deadline_ns);
  std::optional<PeerId> peer_at(const std::string& address);
  void end(uint64_t tag, const Result<void>& result, std::string why);
  void tell(uint64_t tag);

  MessageTransport& transport_;
  directory::DirectoryClient& directory_;
  const uint64_t& now_ns_;
  OnAsked on_asked_;
  OpenRequests<Pending> pending_;
  std::unordered_map<std::string, PeerId> peers_;
};

}  // namespace obj
