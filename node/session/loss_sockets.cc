// SPDX-License-Identifier: Apache-2.0
#include "node/session/loss_sockets.hh"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "base/os/packet.hh"
#include "client/session/hello.hh"

namespace obj {
namespace {

bool send_loss(int socket, const directory::Loss& loss) {
  session::LossPacket packet{};
  static_assert(sizeof packet.name == kNameBytesMax);
  std::memcpy(packet.id, loss.id.bytes.data(), sizeof packet.id);
  packet.node = loss.node;
  const size_t bytes =
      offsetof(session::LossPacket, name) + loss.name.copy(packet.name, sizeof packet.name);
  return send_packet(socket, std::as_bytes(std::span(&packet, 1)).first(bytes), {}).has_value();
}

}  // namespace

LossSockets::~LossSockets() {
  for (Subscription& subscription : subscriptions_) end(subscription);
}

Result<UniqueFd> LossSockets::open(SessionId session, ScopeId scope) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "socketpair"});
  }
  UniqueFd clients_end(ends[1]);
  refuse_descriptors(ends[0]);
  if (const auto added = add(session, scope, UniqueFd(ends[0])); !added) {
    return std::unexpected(added.error());
  }
  return clients_end;
}

Result<void> LossSockets::add(SessionId session, ScopeId scope, UniqueFd socket) {
  const int fd = socket.get();
  Subscription& subscription = subscriptions_.emplace_back(*this, session, std::move(socket));
  subscription.scope = scope;
  if (const auto watched = reactor_.watch(fd, subscription); !watched) {
    subscriptions_.pop_back();
    return watched;
  }
  if (losses_ != nullptr) {
    subscription.number = losses_->subscribe(
        scope, [fd](const directory::Loss& loss) { return send_loss(fd, loss); });
  }
  return {};
}

void LossSockets::release(const std::function<void(SessionId, ScopeId, UniqueFd)>& take) {
  for (Subscription& subscription : subscriptions_) {
    if (subscription.has_ended) continue;
    end(subscription);
    take(subscription.session, subscription.scope, std::move(subscription.socket));
  }
}

void LossSockets::end_session(SessionId session) {
  for (Subscription& subscription : subscriptions_) {
    if (subscription.session == session) end(subscription);
  }
}

void LossSockets::end(Subscription& subscription) {
  if (std::exchange(subscription.has_ended, true)) return;
  has_ended_ones_ = true;
  reactor_.unwatch(subscription.socket.get(), subscription);
  if (losses_ != nullptr) losses_->unsubscribe(subscription.number);
}

void LossSockets::reap() {
  if (!std::exchange(has_ended_ones_, false)) return;
  subscriptions_.remove_if([](const Subscription& each) { return each.has_ended; });
}

}  // namespace obj
