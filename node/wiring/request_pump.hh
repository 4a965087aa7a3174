// SPDX-License-Identifier: Apache-2.0
// node/wiring/request_pump.hh -- takes the requests from the sessions' rings to the dispatcher.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/loop/event_source.hh"
#include "node/session/session_set.hh"
#include "node/wiring/dispatcher.hh"

namespace obj {

// Takes requests from all sessions' rings to the service, in turn.
//
// While no client asks or ends it leaves the service alone: to advance that with time is its
// owner's task.
//
// Lifetime: everything passed to the constructor must outlive it.  Threads: the reactor thread.
class RequestPump : public EventSource {
 public:
  // Requests of one call that are taken in a turn, whatever the turn's limit: as many as a client
  // has in flight by default.
  static constexpr uint32_t kCallMax = session::kMoreRequestsMax;

  // `on_gone` is told each session that is about to be removed: who watches its bell must let go.
  RequestPump(ControlHeader& control, SessionSet& sessions, Dispatcher& service,
              std::function<void(SessionId)> on_gone);

  // While it is paused, requests stay in their rings.
  void set_paused(bool is_paused) { is_paused_ = is_paused; }

  int fd() const override { return -1; }  // each session has a bell of its own
  uint32_t progress(uint32_t events_max) override;
  bool arm() override;
  void disarm() override;

 private:
  // Takes up to `events_max` requests of one session, and then those of a call that it is amid, or
  // two such calls could each hold what the other needs. A breach ends the session.
  // If there are requests, it sets `now_ns` to their time.
  uint32_t serve(Session& session, uint32_t events_max, uint64_t& now_ns);
  uint32_t serve_all(uint32_t events_max);
  bool has_requests() const;
  uint32_t bury_ended();  // how many

  ControlHeader& control_;
  SessionSet& sessions_;
  Dispatcher& service_;
  std::function<void(SessionId)> on_gone_;
  bool is_paused_ = false;
  std::vector<Session*> turn_;     // scratch: sessions may end while we go through them
  std::vector<SessionId> buried_;  // scratch
};

}  // namespace obj
