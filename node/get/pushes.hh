// SPDX-License-Identifier: Apache-2.0
// node/get/pushes.hh -- asks another node to prefetch (obj_push()), and does so when asked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/done_callback.hh"
#include "base/loop/open_requests.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "node/base/peer_wire.hh"
#include "node/lookup/holder_links.hh"

namespace obj {

// A push that is not answered in time, or whose connection ends first, fails. The target may
// prefetch nevertheless.
//
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
// Limits:   kInFlightMax pushes at once.
class Pushes {
 public:
  static constexpr size_t kInFlightMax = 4096;

  // Another node asks. False: it cannot be done now.
  using OnAsked = std::function<bool(const ObjectId& id)>;

  Pushes(HolderLinks& links, directory::DirectoryClient& directory, TimerQueue& timers,
         const uint64_t& now_ns, OnAsked on_asked)
      : links_(links),
        directory_(directory),
        now_ns_(now_ns),
        on_asked_(std::move(on_asked)),
        pending_(timers, [this](uint64_t tag, bool /*is_late*/) { tell(tag); }) {}

  // Asks `node` to prefetch the object. On kLimit, `done` is not called.
  Result<void> push(const ObjectId& id, uint32_t node, uint64_t now_ns, DoneCallback done);

  void take(PeerId peer, const peer_wire::Push& push);
  void take(PeerId peer, const peer_wire::Pushed& answer);
  void on_lost(const HolderLinks::Nodes& nodes);

 private:
  struct Pending {
    DoneCallback done;
    uint32_t node;  // that may answer; 0: the push has ended
    Result<void> result = std::unexpected(Error{ErrorCode::kTimeout, 0, "push"});
    std::string why = "the node did not answer in time";
  };

  void end(uint64_t tag, const Result<void>& result, std::string why);
  void tell(uint64_t tag);

  HolderLinks& links_;
  directory::DirectoryClient& directory_;
  const uint64_t& now_ns_;
  OnAsked on_asked_;
  OpenRequests<Pending> pending_;
};

}  // namespace obj
