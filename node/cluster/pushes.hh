// SPDX-License-Identifier: Apache-2.0
// node/cluster/pushes.hh -- asks another node to prefetch (obj_push()), and does so when asked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/message_transport.hh"
#include "node/base/done_callback.hh"

namespace obj {

// Connections to other nodes stay once they were dialled. A push that is not answered in time, or
// whose connection ends first, fails; the target may prefetch nevertheless.
//
// Lifetime: `transport` must outlive it and call it as its handler.
// Threads:  the reactor thread.
// Limits:   kInFlightMax pushes at once.
class Pushes : public MessageHandler {
 public:
  static constexpr size_t kInFlightMax = 4096;

  // Another node asks. False: it cannot be done now.
  using OnAsked = std::function<bool(const ObjectId& id)>;

  Pushes(MessageTransport& transport, OnAsked on_asked)
      : transport_(transport), on_asked_(std::move(on_asked)) {}

  // The node's address is known. kLimit.
  Result<void> push(const ObjectId& id, const std::string& address, const DoneCallback& done,
                    uint64_t deadline_ns);

  bool is_idle() const { return pending_.empty() && ended_.empty(); }
  // Tells what has ended.
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

  void on_peer_up(PeerId, bool) override {}
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;

 private:
  struct Pending {
    DoneCallback done;
    PeerId peer;
    uint64_t deadline_ns;
  };
  struct Ended {
    DoneCallback done;
    Result<void> result;
    std::string why;
  };

  std::optional<PeerId> peer_at(const std::string& address);
  void end(uint64_t cookie, const Result<void>& result, std::string why);

  MessageTransport& transport_;
  OnAsked on_asked_;
  uint64_t last_cookie_ = 0;
  std::map<uint64_t, Pending> pending_;  // by cookie, so by age
  std::unordered_map<std::string, PeerId> peers_;
  std::deque<Ended> ended_;
};

}  // namespace obj
