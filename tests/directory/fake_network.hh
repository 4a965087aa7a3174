// SPDX-License-Identifier: Apache-2.0
// tests/directory/fake_network.hh -- message transports in memory, with faults.
//
// Fault model: messages of one connection arrive in order, once, after any number of steps; other
// connections overtake. A connection may be cut between any two messages, and then what was under
// way is lost, perhaps on one side only; each side hears so at a time of its own. An endpoint may
// be frozen: nothing reaches it, and nothing tells the others. It may vanish, as when it is killed.
// A queue that is full refuses (kLimit). A partition cuts all connections from one address to
// another. A link between two hosts may also drop all packets of one direction, silently: as with
// TCP, messages and hang-ups then wait for the link, or for the heartbeat timeout.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

class FakeNetwork;

// One process's transport. Lifetime: the network must outlive it.
class FakeEndpoint : public MessageTransport {
 public:
  FakeEndpoint(FakeNetwork& network, std::string address);
  ~FakeEndpoint() override;

  // REQUIRES: before the network's next step; it outlives the endpoint.
  void set_handler(MessageHandler& handler) { handler_ = &handler; }
  MessageHandler& handler() {
    has_event = true;
    return *handler_;
  }
  const std::string& address() const { return address_; }
  uint64_t messages_sent = 0;
  bool has_event = false;  // its handler was called; the owner resets it
  bool frozen = false;
  bool is_cut_off = false;  // it runs, but none of its connections lasts

  Result<PeerId> dial(const std::string& address) override;
  Result<void> send(PeerId peer, std::span<const std::byte> message) override;
  void hang_up(PeerId peer) override;

 private:
  FakeNetwork& network_;
  std::string address_;
  MessageHandler* handler_ = nullptr;
};

class FakeNetwork {
 public:
  explicit FakeNetwork(uint64_t seed) : random_(seed) {}

  static constexpr size_t kQueueMax = 1000;

  // Of 1000 steps of a connection, in how many it is cut.
  uint32_t cuts_per_1000 = 0;
  // Messages that arrive on a connection in one step: 0 up to this.
  uint32_t burst_max = 4;
  // Each message arrives in the step after its sending, so steps count the hops of an exchange.
  bool is_lockstep = false;
  // The heartbeat timeout: a side gives up a peer that is frozen or behind a dropping link for so
  // many of its own steps, and a dial after three times as many. 0: never.
  uint32_t silent_steps_max = 0;
  // A connection to a "node:" that has been idle for so many steps gives way. 0: never.
  uint32_t idle_steps_max = 0;
  uint64_t given_way = 0;
  // As DNS does: where names lead that are not, or not any more, those of their endpoints.
  std::map<std::string, std::string> moved_names;

  void set_partition(const std::string& from, const std::string& to, bool is_cut) {
    if (is_cut) {
      partitions_.emplace(from, to);
    } else {
      partitions_.erase({from, to});
    }
  }

  // A host is an address up to its first slash.
  void set_dropping(const std::string& from_host, const std::string& to_host, bool is_dropping) {
    if (is_dropping) {
      dropping_.emplace(from_host, to_host);
    } else {
      dropping_.erase({from_host, to_host});
    }
    for (const auto& connection : connections_) note_drops(*connection);
  }
  // Whether a connection that `from` dialled is up, and neither side has given it up.
  bool is_connected(const std::string& from, const std::string& to) const {
    return std::ranges::any_of(connections_, [&](const auto& each) {
      return !each->cut && each->sides[0].up_told && each->route.first == from &&
             each->route.second == to;
    });
  }

  // The same, and the dialler has got all that was sent to it.
  bool has_heard_all(const std::string& from, const std::string& to) const {
    return std::ranges::any_of(connections_, [&](const auto& each) {
      return !each->cut && each->sides[0].up_told && each->sides[0].inbox.empty() &&
             each->route.first == from && each->route.second == to;
    });
  }

  // Called for each message that the network accepts, with the sender's address.
  std::function<void(const std::string&, std::span<const std::byte>)> on_send;

  void step() {
    // Handlers may dial meanwhile: those connections take part from the next step on.
    const size_t count = connections_.size();
    for (size_t i = 0; is_lockstep && i < count; i++) {
      for (Side& side : connections_[i]->sides) side.due = side.inbox.size();
    }
    for (size_t i = 0; i < count; i++) {
      Connection& connection = *connections_[i];
      if (random_() % 1000 < cuts_per_1000) cut(connection);
      if (partitions_.contains(connection.route)) cut(connection);
      for (const Side& side : connection.sides) {
        if (side.owner != nullptr && side.owner->is_cut_off) cut(connection);
      }
      if (idle_steps_max > 0) give_way_if_idle(connection);
      const size_t first = random_() % 2;
      progress(connection, first);
      progress(connection, 1 - first);
    }
    std::erase_if(connections_, [this](const auto& connection) {
      for (const Side& side : connection->sides) {
        if (!side.down_told && side.owner != nullptr) return false;
      }
      for (const Side& side : connection->sides) by_peer_.erase(side.id);
      return true;
    });
  }

 private:
  friend class FakeEndpoint;

  struct Side {
    FakeEndpoint* owner = nullptr;  // null: there is none, or it vanished
    PeerId id = 0;
    bool up_told = false;
    bool down_told = false;
    bool is_deaf = false;  // the link drops what the other side sends
    uint32_t silent_steps = 0;
    size_t due = 0;  // with is_lockstep: the messages that arrive in this step
    ErrorCode why = ErrorCode::kDisconnected;
    std::deque<std::vector<std::byte>> inbox;
  };
  struct Connection {
    Side sides[2];  // who dialled, and whom
    bool cut = false;
    uint32_t idle_steps = 0;
    std::pair<std::string, std::string> route;
  };

  void attach(const std::string& address, FakeEndpoint* endpoint) {
    OBJ_CHECK(endpoints_.try_emplace(address, endpoint).second);
  }
  void detach(const std::string& address, FakeEndpoint* endpoint) {
    endpoints_.erase(address);
    for (auto& connection : connections_) {
      for (Side& side : connection->sides) {
        if (side.owner != endpoint) continue;
        side.owner = nullptr;
        cut(*connection);
      }
    }
  }

  PeerId connect(FakeEndpoint* from, const std::string& address) {
    auto connection = std::make_unique<Connection>();
    connection->sides[0].owner = from;
    connection->route = {from->address(), address};
    connection->sides[0].id = next_peer_++;
    const auto moved = moved_names.find(address);
    const auto target = endpoints_.find(moved == moved_names.end() ? address : moved->second);
    if (target == endpoints_.end())
      connection->cut = true;
    else
      connection->sides[1].owner = target->second;
    connection->sides[1].id = next_peer_++;
    const PeerId peer = connection->sides[0].id;
    note_drops(*connection);
    for (const Side& side : connection->sides) by_peer_[side.id] = connection.get();
    connections_.push_back(std::move(connection));
    return peer;
  }

  // {connection, which side}, or null.
  std::pair<Connection*, size_t> find(const FakeEndpoint* owner, PeerId peer) {
    const auto found = by_peer_.find(peer);
    if (found == by_peer_.end()) return {nullptr, 0};
    const size_t at = found->second->sides[0].id == peer ? 0 : 1;
    if (found->second->sides[at].owner != owner) return {nullptr, 0};
    return {found->second, at};
  }

  void note_drops(Connection& connection) const {
    const auto host = [](const std::string& address) {
      return address.substr(0, address.find('/'));
    };
    const std::string dialler = host(connection.route.first);
    const std::string dialled = host(connection.route.second);
    connection.sides[0].is_deaf = dropping_.contains({dialled, dialler});
    connection.sides[1].is_deaf = dropping_.contains({dialler, dialled});
  }

  // True: this side hears nothing in this step, and may have given up.
  bool waits_in_silence(Connection& connection, size_t at) {
    Side& side = connection.sides[at];
    const Side& other = connection.sides[1 - at];
    if (side.why == ErrorCode::kCancelled) return false;
    const bool is_blocked = side.is_deaf || (!side.up_told && other.is_deaf);
    const bool is_silent = is_blocked || (other.owner != nullptr && other.owner->frozen);
    side.silent_steps = is_silent ? side.silent_steps + 1 : 0;
    const uint32_t steps_max = side.up_told ? silent_steps_max : 3 * silent_steps_max;
    if (steps_max == 0 || side.silent_steps <= steps_max) return is_blocked;
    cut(connection);
    side.down_told = true;
    side.inbox.clear();
    side.owner->handler().on_peer_down(side.id, {ErrorCode::kTimeout, 0, "fake network"});
    return true;
  }

  void give_way_if_idle(Connection& connection) {
    const bool is_idle =
        !connection.cut && std::ranges::all_of(connection.sides, [](const Side& s) {
          return s.up_told && s.inbox.empty() && !s.owner->frozen;
        });
    connection.idle_steps = is_idle ? connection.idle_steps + 1 : 0;
    if (connection.idle_steps < idle_steps_max || !connection.route.second.starts_with("node:"))
      return;
    given_way++;
    cut(connection);
    Side& dialler = connection.sides[0];
    dialler.down_told = true;
    dialler.owner->handler().on_peer_down(dialler.id, kGaveWay);
  }

  // Some of what is under way still arrives, or none.
  void cut(Connection& connection) {
    if (connection.cut) return;
    connection.cut = true;
    for (Side& side : connection.sides) side.inbox.resize(random_() % (side.inbox.size() + 1));
  }

  void progress(Connection& connection, size_t at) {
    Side& side = connection.sides[at];
    if (side.owner == nullptr || side.owner->frozen || side.down_told) return;
    if (waits_in_silence(connection, at)) return;
    MessageHandler& handler = side.owner->handler();
    // Connecting takes both; a connection that was up goes on being up for each on its own.
    if (!side.up_told && !connection.cut) {
      if (connection.sides[1 - at].owner->frozen && !connection.sides[1 - at].up_told) return;
      side.up_told = true;
      handler.on_peer_up(side.id, at == 0);
      return;
    }
    for (uint64_t burst = is_lockstep ? side.due : random_() % (burst_max + 1);
         burst > 0 && side.up_told; burst--) {
      if (side.inbox.empty() || side.is_deaf || side.down_told || side.owner == nullptr) break;
      const std::vector<std::byte> message = std::move(side.inbox.front());
      side.inbox.pop_front();
      handler.on_message(side.id, message);
    }
    const bool rest_is_lost = side.why == ErrorCode::kCancelled || !side.up_told;
    if (!connection.cut || !(side.inbox.empty() || rest_is_lost) || random_() % 2 == 0) return;
    side.down_told = true;
    side.inbox.clear();
    handler.on_peer_down(side.id, {side.why, 0, "fake network"});
  }

  std::mt19937_64 random_;
  std::map<std::string, FakeEndpoint*> endpoints_;
  std::set<std::pair<std::string, std::string>> partitions_;
  std::set<std::pair<std::string, std::string>> dropping_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::unordered_map<PeerId, Connection*> by_peer_;
  PeerId next_peer_ = 1;
};

inline FakeEndpoint::FakeEndpoint(FakeNetwork& network, std::string address)
    : network_(network), address_(std::move(address)) {
  network_.attach(address_, this);
}

inline FakeEndpoint::~FakeEndpoint() { network_.detach(address_, this); }

inline Result<PeerId> FakeEndpoint::dial(const std::string& address) {
  return network_.connect(this, address);
}

inline Result<void> FakeEndpoint::send(PeerId peer, std::span<const std::byte> message) {
  messages_sent++;
  const auto [connection, at] = network_.find(this, peer);
  if (connection == nullptr || connection->sides[at].down_told) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "fake network"});
  }
  if (message.size() > kMessageBytesMax) {
    return std::unexpected(Error{ErrorCode::kTooLarge, 0, "fake network"});
  }
  auto& inbox = connection->sides[1 - at].inbox;
  if (connection->cut) return {};  // lost
  if (inbox.size() >= FakeNetwork::kQueueMax) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "fake network"});
  }
  if (network_.on_send) network_.on_send(address_, message);
  inbox.emplace_back(message.begin(), message.end());
  return {};
}

inline void FakeEndpoint::hang_up(PeerId peer) {
  const auto [connection, at] = network_.find(this, peer);
  if (connection == nullptr || connection->sides[at].down_told) return;
  connection->sides[at].why = ErrorCode::kCancelled;
  connection->cut = true;
}

}  // namespace obj::directory
