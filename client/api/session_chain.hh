// SPDX-License-Identifier: Apache-2.0
// client/api/session_chain.hh -- the sessions of one client: a new one for each daemon that it has
// reconnected to. See "Reconnecting" in docs/internals/restart.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>

#include "base/clock.hh"
#include "client/connect/open_request.hh"
#include "client/connect/timed_mutex.hh"
#include "client/last_error.hh"

namespace obj::client {

class Client;

// When this thread's present call began to reconnect, or 0.
[[gnu::tls_model("initial-exec")]] extern constinit thread_local uint64_t reconnect_began_ns;

// A starting objd can keep a call waiting for its new session, which counts against its timeout.
inline uint64_t deadline_of_call(int32_t timeout_ms) {
  return deadline_after_ms(reconnect_began_ns != 0 ? reconnect_began_ns : monotonic_ns(),
                           timeout_ms);
}
inline uint64_t deadline_of_call(int32_t timeout_ms, uint64_t now_ns) {
  return deadline_after_ms(reconnect_began_ns != 0 ? reconnect_began_ns : now_ns, timeout_ms);
}

// A session that has ended stays for as long as views, buffers or requests name it, or other
// threads are inside it. A later reconnect then retires it, which leaves only its heap memory.
//
// Threads: any, except for construction and destruction. A forked child may call only find() and
// latest().
class SessionChain {
 public:
  SessionChain(Client& first, OpenRequest request);
  ~SessionChain();
  SessionChain(const SessionChain&) = delete;
  SessionChain& operator=(const SessionChain&) = delete;

  // Acquire; pairs with the release in reconnect().
  Client& latest() const { return *newest_.load(std::memory_order_acquire)->session; }
  bool has_reconnected() const { return newest_.load(std::memory_order_relaxed) != &first_; }
  // The newest session that is not retired and for which `is_it` holds, or null.
  template <class Predicate>
  Client* find(Predicate is_it) const {
    const Link* link = newest_.load(std::memory_order_acquire);
    while (link != nullptr && (link->is_retired || !is_it(*link->session))) link = link->older;
    return link != nullptr ? link->session : nullptr;
  }
  // The session with this serial, or else the latest.
  Client& owner_of(uint32_t serial) const;

  // Returns the session to use after a call has found that the latest one is not current.
  // OBJ_EFORKED, OBJ_EDISCONNECTED, OBJ_ENOMEM.
  [[gnu::cold]] OrStatus<Client*> recover();

  // The first session's descriptor, which also becomes readable for the later sessions.
  // OBJ_ESYSTEM.
  OrStatus<int> completion_fd();

  // No thread reconnects while the result lives.
  [[nodiscard]] std::unique_lock<TimedMutex> hold();

 private:
  struct Link {
    Client* session;
    const Link* older;
    mutable std::atomic<bool> is_retired = false;  // stored under mutex_
  };

  OrStatus<Client*> find_daemon();
  OrStatus<Client*> reconnect(Client& ended);
  OrStatus<void> relay_completions(Client& later) const;
  uint64_t lock_deadline_ns() const;

  OpenRequest request_;
  const Link first_;
  std::atomic<const Link*> newest_{&first_};  // those but the first are owned, with their sessions

  TimedMutex mutex_;
  std::atomic<int> completion_fd_ = -1;  // stored under mutex_
};

// Moves the buffers of a session that has ended to a new one. Those that the new daemon refuses
// stay, and reads are copied into them. REQUIRES: no other thread unregisters a buffer meanwhile.
// Defined in c_api_buffers.cc.
void register_again(Client& ended, Client& fresh);

}  // namespace obj::client
