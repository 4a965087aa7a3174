// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/client_queues.hh"

#include <algorithm>

#include "base/clock.hh"

namespace obj::verbs {

ClientQueues::Client::~Client() {
  if (is_watched) owner.reactor_.unwatch(socket.get(), *this);
  if (stage == Stage::kConnecting) owner.connecting_--;
}

void ClientQueues::add(UniqueFd socket, size_t count_max) {
  constexpr uint64_t kIdleNs = 1'000'000'000;
  const uint64_t now_ns = monotonic_ns();
  if (clients_.size() >= count_max) {
    const auto oldest = std::ranges::min_element(clients_, {}, &Client::heard_ns);
    if (oldest == clients_.end() || now_ns < oldest->heard_ns + kIdleNs) return;
    clients_.erase(oldest);
  }
  Client& client = clients_.emplace_back(*this, std::move(socket));
  client.heard_ns = now_ns;
  client.is_watched = reactor_.watch(client.socket.get(), client).has_value();
  if (!client.is_watched) clients_.pop_back();
}

// A client sends nothing while it waits for the answer.
void ClientQueues::on_readable(Client& client) {
  client.heard_ns = monotonic_ns();
  const bool stays = client.stage == Client::Stage::kOffering
                         ? take_offer(client)
                         : client.stage == Client::Stage::kServed && take_uses(client);
  if (!stays) clients_.remove_if([&client](const Client& each) { return &each == &client; });
}

bool ClientQueues::take_offer(Client& client) {
  const auto offer = receive_record<ClientOffer>(client.socket.get(), client.inbox);
  if (!offer || !*offer) return offer.has_value();
  client.inbox = {};
  for (const Rail& rail : rails_) {
    if (!rail.is_usable()) continue;
    for (const GidEntry& gid : rail.adapter->facts().gids) {
      if (gid.gid != (*offer)->holder_gid || gid.kind != (*offer)->reader.kind) continue;
      auto queue = rail.adapter->make_serving(gid, (*offer)->reader);
      if (!queue) return false;
      client.queue = std::move(*queue);
      client.rail = static_cast<uint8_t>(&rail - rails_.data());
      client.stage = Client::Stage::kConnecting;
      connecting_++;
      return true;
    }
  }
  return false;
}

uint32_t ClientQueues::answer_connected() {
  const size_t before = connecting_;
  clients_.remove_if([this](Client& client) {
    return client.stage == Client::Stage::kConnecting && !answer(client);
  });
  return static_cast<uint32_t>(before - connecting_);
}

bool ClientQueues::answer(Client& client) {
  const std::optional<Result<void>> connected = client.queue->connected();
  if (!connected) return true;
  client.stage = Client::Stage::kServed;
  connecting_--;
  if (!*connected) return false;
  const Adapter& adapter = *rails_[client.rail].adapter;
  ClientAnswer answer{client.queue->address(), adapter.memory(), adapter.marks()};
  std::memcpy(answer.header.data(), table_.table().data(), answer.header.size());
  return send_record(client.socket.get(), answer);
}

bool ClientQueues::take_uses(Client& client) {
  return receive_uses(client.socket.get(), client.inbox, [this](const UsedCopy& used) {
    if ((used.flags & kWantsLease) != 0) source_.lease(used.slot, used.generation);
    source_.on_used(used.slot, used.generation);
  });
}

void ClientQueues::on_rail_lost(uint8_t rail) {
  clients_.remove_if(
      [rail](const Client& client) { return client.queue != nullptr && client.rail == rail; });
}

}  // namespace obj::verbs
