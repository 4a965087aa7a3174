// SPDX-License-Identifier: Apache-2.0
// node/session/loss_sockets.hh -- the sockets through which clients receive loss events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <utility>

#include "base/attributes.hh"
#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/os/unique_fd.hh"
#include "node/get/loss_watch.hh"
#include "store/object_ref.hh"

namespace obj {

// Each subscription is a pair of sockets with one packet for each event (session::LossPacket). It
// ends when the client closes its end or writes to it, or when its session ends.
//
// Lifetime: `reactor` and `losses` must outlive it.  Threads: the reactor thread.
class LossSockets {
 public:
  // `losses` is null on a node alone, which has no events.
  LossSockets(Reactor& reactor, LossWatch* losses) : reactor_(reactor), losses_(losses) {}
  ~LossSockets();
  LossSockets(const LossSockets&) = delete;
  LossSockets& operator=(const LossSockets&) = delete;

  // Returns the client's end of a new pair of sockets. It fails with kSystem.
  Result<UniqueFd> open(SessionId session, ScopeId scope);
  // The same with the daemon's end of a pair that exists.
  Result<void> add(SessionId session, ScopeId scope, UniqueFd socket);
  // Ends all subscriptions, and gives their sockets away.
  void release(const std::function<void(SessionId, ScopeId, UniqueFd)>& take);
  void end_session(SessionId session);
  // Frees what has ended. Call it outside the reactor's callbacks.
  void reap();
  size_t size() const { return subscriptions_.size(); }

 private:
  struct Subscription : FdHandler {
    Subscription(LossSockets& of, SessionId from, UniqueFd end)
        : owner(of), session(from), socket(std::move(end)) {}
    void on_ready() override { owner.end(*this); }

    LossSockets& owner;
    SessionId session;
    UniqueFd socket;
    ScopeId scope = kNoScope;
    uint32_t number = 0;  // LossWatch's
    bool has_ended = false;
  };

  void end(Subscription& subscription);

  Reactor& reactor_;
  LossWatch* const losses_;
  std::list<Subscription> subscriptions_;
  bool has_ended_ones_ = false;
};

}  // namespace obj
