// SPDX-License-Identifier: Apache-2.0
#include "client/api/session_chain.hh"

#include <sys/epoll.h>

#include <cerrno>
#include <cstring>
#include <mutex>
#include <new>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "client/api/client.hh"

namespace obj::client {
namespace {

// With the cause that the last failure has left.
std::unexpected<Status> still_gone() {
  const std::string cause = last_error();
  return std::unexpected(fail(
      OBJ_EDISCONNECTED, "objd is gone, and this client cannot reconnect yet: %s", cause.c_str()));
}

}  // namespace

constinit thread_local uint64_t reconnect_began_ns = 0;

// It returns to the same socket, also if the search would find another daemon meanwhile.
SessionChain::SessionChain(Client& first, OpenRequest request)
    : request_(std::move(request)), first_{&first, nullptr} {
  request_.socket_path = first.open_scopes()->socket_path();
  request_.machine_socket_path.clear();
}

SessionChain::~SessionChain() {
  for (const Link* link = newest_.load(); link != &first_;) {
    const std::unique_ptr<const Link> owned(std::exchange(link, link->older));
    delete owned->session;
  }
}

Client& SessionChain::owner_of(uint32_t serial) const {
  Client* const owner = find([serial](Client& each) {
    // The views that a forked child has inherited carry the serial of its parent.
    return each.serial() == serial || each.reader().client_serial() == serial;
  });
  return owner != nullptr ? *owner : latest();
}

uint64_t SessionChain::lock_deadline_ns() const { return monotonic_ns() + request_.grace_ns; }

std::unique_lock<TimedMutex> SessionChain::hold() {
  while (!mutex_.try_lock_until(lock_deadline_ns())) {
  }
  return {mutex_, std::adopt_lock};
}

OrStatus<Client*> SessionChain::recover() {
  const uint64_t began_ns = monotonic_ns();
  const OrStatus<Client*> session = find_daemon();
  reconnect_began_ns = session ? began_ns : 0;
  return session;
}

OrStatus<Client*> SessionChain::find_daemon() {
  if (!latest().liveness().is_own()) return std::unexpected(latest().why_unusable());
  if (!mutex_.try_lock_until(lock_deadline_ns())) {
    return std::unexpected(
        fail(OBJ_ETIMEOUT, "objd does not answer: it is still starting, or stopped or overloaded"));
  }
  const std::lock_guard lock(mutex_, std::adopt_lock);
  Client& last = latest();
  if (last.is_current() || last.follow_handover()) return &last;
  if (last.table().is_served()) {
    return std::unexpected(fail(OBJ_EDISCONNECTED,
                                "objd is gone for this client, whose session has ended on an "
                                "error: see objd's log, and open a new client"));
  }
  try {
    return reconnect(last);
  } catch (const std::bad_alloc&) {
    return std::unexpected(fail(OBJ_ENOMEM, "this process has no memory left to reconnect"));
  }
}

OrStatus<Client*> SessionChain::reconnect(Client& ended) {
  ended.progress().end();
  ended.let_go();
  // Before there is a new session, so that no call with its requests can meet one that is closing.
  for (const Link* each = newest_.load()->older; each != nullptr; each = each->older) {
    each->is_retired = each->session->retire();
  }
  auto link = Client::connect(request_);
  if (!link) return still_gone();
  auto fresh = std::make_unique<Client>(ended.liveness().epoch(), std::move(*link), request_,
                                        ended.open_scopes());
  const auto query = session::query_with(session::StatusTopic::kResume, first_.session->name());
  if (!fresh->status_channel().subscribe(query)) return still_gone();
  if (completion_fd_ >= 0 && !relay_completions(*fresh)) return still_gone();
  auto newest = std::unique_ptr<Link>(new Link{fresh.get(), newest_.load()});
  ended.progress().supersede();
  newest_.store(newest.release(), std::memory_order_release);
  // The buffers move only now, so that none ends with a session that was never used.
  Client* const current = fresh.release();
  find([current](Client& each) {
    if (&each != current) register_again(each, *current);
    return false;
  });
  return current;
}

OrStatus<void> SessionChain::relay_completions(Client& later) const {
  OBJ_TRY(const int outer, first_.session->progress().completion_fd());
  OBJ_TRY(const int inner, later.progress().completion_fd());
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = inner;
  if (::epoll_ctl(outer, EPOLL_CTL_ADD, inner, &event) == 0 || errno == EEXIST) return {};
  return std::unexpected(
      fail(OBJ_ESYSTEM, "the completion descriptor cannot be made: %s", std::strerror(errno)));
}

OrStatus<int> SessionChain::completion_fd() {
  if (const int known = completion_fd_; known >= 0) return known;
  const auto lock = hold();
  OBJ_TRY(const int fd, first_.session->progress().completion_fd());
  const auto fails = [&](Client& each) {
    return &each != first_.session && !relay_completions(each);
  };
  if (find(fails) != nullptr) return std::unexpected(OBJ_ESYSTEM);
  completion_fd_ = fd;
  return fd;
}

}  // namespace obj::client
