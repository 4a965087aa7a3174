// SPDX-License-Identifier: Apache-2.0
#include "fabric/shm/same_host_reads.hh"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/packet.hh"
#include "fabric/shm/same_host_wire.hh"

namespace obj {
namespace {

using same_host::Answer;
using same_host::Ask;
using same_host::Claim;
using same_host::Grant;
using same_host::Verdict;

constexpr Error kOtherNode{ErrorCode::kStale, 0, "same host: another node answers there"};
constexpr Error kNoAnswer{ErrorCode::kTimeout, 0, "same host: no answer"};
constexpr Error kNonsense{ErrorCode::kInvalid, 0, "same host: not what was asked"};
constexpr Error kForeignUser{ErrorCode::kInvalid, 0, "same host: a process of another user"};
constexpr Error kElsewhere{ErrorCode::kNotFound, 0, "same host: not on this host, or not offered"};
constexpr Error kHungUp{ErrorCode::kDisconnected, 0, "same host: the owner hung up"};

}  // namespace

SameHostReads::SameHostReads(const Parts& parts, const SameHostOptions& options)
    : parts_(parts),
      options_(options),
      server_(parts.memory, parts.source, parts.reactor, parts.timers),
      jitter_(options.seed),
      timer_(parts.timers, [this](uint64_t now_ns) { on_due(now_ns); }),
      copies_({.memory_of = [this](SourceNode node) { return memory_of(node); },
               .completions = parts.completions,
               .reactor = parts.reactor,
               .timers = parts.timers,
               .workers = parts.workers}) {}

SameHostReads::~SameHostReads() {
  for (auto& [node, neighbour] : neighbours_) close_socket(neighbour);
}

Result<void> SameHostReads::start() {
  if (!options_.is_on) return {};
  OBJ_TRY(host_, HostMark::of_this_process());
  const auto opened = server_.open();
  is_open_ = opened.has_value();
  return opened;
}

// ---- finding out -------------------------------------------------------------------------------

void SameHostReads::connect(SourceNode node, const std::string& address) {
  if (!is_open_) return;
  const auto [found, is_new] = neighbours_.try_emplace(node, *this, node, address);
  Neighbour& neighbour = found->second;
  if (!is_new && neighbour.address_ == address) return;
  neighbour.address_ = address;
  if (neighbour.state_ == Neighbour::State::kIdle) ask(neighbour);
}

void SameHostReads::forget(SourceNode node) {
  const auto found = neighbours_.find(node);
  if (found == neighbours_.end()) return;
  let_go(found->second);
  neighbours_.erase(found);
}

void SameHostReads::ask(Neighbour& neighbour) {
  const auto peer = parts_.messages.dial(neighbour.address_);
  if (!peer) return retry_later(neighbour, peer.error());
  neighbour.state_ = Neighbour::State::kAsking;
  neighbour.peer_ = *peer;
  neighbour.next_ns_ = 0;
  timer_.wake();
}

void SameHostReads::on_peer_up(PeerId peer, bool is_ours) {
  Neighbour* const neighbour = is_ours ? neighbour_of(peer) : nullptr;
  if (neighbour == nullptr) return;
  if (parts_.identity(peer) != neighbour->node_) return retry_later(*neighbour, kOtherNode);
  const auto sent = parts_.messages.send(peer, same_host::encode(Ask{host_}));
  if (!sent) retry_later(*neighbour, sent.error());
}

void SameHostReads::on_message(PeerId peer, std::span<const std::byte> message) {
  Neighbour* const neighbour = neighbour_of(peer);
  neighbour != nullptr ? on_answer(*neighbour, message) : on_ask(peer, message);
}

void SameHostReads::on_ask(PeerId peer, std::span<const std::byte> message) {
  const auto ask = same_host::decode<Ask>(message);
  if (!ask) return parts_.messages.hang_up(peer);
  Answer answer;
  if (!is_open_) {
    answer.verdict = Verdict::kOff;
  } else if (ask->host == host_) {
    answer.verdict = Verdict::kHere;
    answer.key = server_.make_key(peer);
    answer.socket_name = server_.name();
  }
  const auto sent = parts_.messages.send(peer, same_host::encode(answer));
  if (!sent) parts_.messages.hang_up(peer);
}

void SameHostReads::on_answer(Neighbour& neighbour, std::span<const std::byte> message) {
  const auto answer = same_host::decode<Answer>(message);
  if (!answer || neighbour.state_ != Neighbour::State::kAsking) {
    return retry_later(neighbour, kNonsense);
  }
  if (answer->verdict == Verdict::kHere) return claim(neighbour, *answer);
  // Neither changes in the life of that daemon.
  give_up(neighbour, kElsewhere);
}

void SameHostReads::on_peer_down(PeerId peer, const Error& why) {
  server_.void_key(peer);
  Neighbour* const neighbour = neighbour_of(peer);
  if (neighbour == nullptr) return;
  neighbour->peer_ = 0;
  retry_later(*neighbour, why);
}

// ---- the memory itself -------------------------------------------------------------------------

void SameHostReads::claim(Neighbour& neighbour, const Answer& answer) {
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const AbstractAddress address(answer.socket_name);
  if (socket.get() < 0 || ::connect(socket.get(), address.get(), address.size()) != 0) {
    return retry_later(neighbour, Error{ErrorCode::kSystem, errno, "same host: connect"});
  }
  if (!is_of_our_user(socket.get())) return retry_later(neighbour, kForeignUser);
  const auto sent = send_packet(socket.get(), same_host::encode(Claim{answer.key}), {});
  if (!sent) return retry_later(neighbour, sent.error());
  const auto watched = parts_.reactor.watch(socket.get(), neighbour);
  if (!watched) return retry_later(neighbour, watched.error());
  neighbour.socket_ = std::move(socket);
  neighbour.state_ = Neighbour::State::kClaiming;
}

// The grant; later nothing but the end of the owner.
void SameHostReads::on_socket(Neighbour& neighbour) {
  if (neighbour.state_ == Neighbour::State::kMapped) return give_up(neighbour, kHungUp);
  auto memory = receive_grant(neighbour);
  if (!memory) {
    if (memory.error().code != ErrorCode::kTimeout) retry_later(neighbour, memory.error());
    return;
  }
  neighbour.memory_ = std::move(*memory);
  neighbour.state_ = Neighbour::State::kMapped;
  neighbour.backoff_.reset();
  hang_up(neighbour);
  log::info("same_host_memory", {{"node", neighbour.node_.node}});
}

Result<std::shared_ptr<const NeighbourMemory>> SameHostReads::receive_grant(
    const Neighbour& neighbour) {
  OBJ_TRY(const auto grant, same_host::receive<Grant>(neighbour.socket_.get()));
  const std::vector<UniqueFd>& fds = grant.second;
  if (fds.size() != same_host::kGrantFds) return std::unexpected(kNonsense);
  OBJ_TRY(NeighbourMemory memory,
          NeighbourMemory::map(fds[0], fds[1], neighbour.node_.incarnation));
  return std::make_shared<const NeighbourMemory>(std::move(memory));
}

void SameHostReads::give_up(Neighbour& neighbour, const Error& why) {
  log::debug("same_host_given_up", {{"node", neighbour.node_.node}, {"error", why}});
  let_go(neighbour);
  neighbour.state_ = Neighbour::State::kFar;
}

void SameHostReads::retry_later(Neighbour& neighbour, const Error& why) {
  if (neighbour.backoff_.failures() >= kTriesMax) return give_up(neighbour, why);
  let_go(neighbour);
  neighbour.state_ = Neighbour::State::kWaiting;
  neighbour.next_ns_ = 0;
  timer_.wake();
}

void SameHostReads::hang_up(Neighbour& neighbour) {
  const PeerId peer = std::exchange(neighbour.peer_, 0);
  if (peer != 0) parts_.messages.hang_up(peer);
}

// What was posted to it fails at its turn.
void SameHostReads::let_go(Neighbour& neighbour) {
  hang_up(neighbour);
  close_socket(neighbour);
  copies_.unmap(std::move(neighbour.memory_));
}

void SameHostReads::close_socket(Neighbour& neighbour) {
  if (neighbour.socket_.get() >= 0) parts_.reactor.unwatch(neighbour.socket_.get(), neighbour);
  neighbour.socket_ = UniqueFd(-1);
}

SameHostReads::Neighbour* SameHostReads::neighbour_of(PeerId peer) {
  for (auto& [node, neighbour] : neighbours_) {
    if (neighbour.peer_ == peer) return &neighbour;
  }
  return nullptr;
}

size_t SameHostReads::neighbours() const {
  return static_cast<size_t>(std::ranges::count_if(
      neighbours_, [](const auto& entry) { return entry.second.memory_ != nullptr; }));
}

// ---- reading -----------------------------------------------------------------------------------

const std::shared_ptr<const NeighbourMemory>& SameHostReads::memory_of(SourceNode node) const {
  static const std::shared_ptr<const NeighbourMemory> none;
  const auto found = neighbours_.find(node);
  return found != neighbours_.end() ? found->second.memory_ : none;
}

void SameHostReads::post_read(const ReadOrder& order) {
  copies_.post(order);
  if (!order.is_part) return;
  const auto found = neighbours_.find(order.copy.node);
  if (found == neighbours_.end() || found->second.memory_ == nullptr) return;
  Neighbour& neighbour = found->second;
  neighbour.leases_.on_read(order, monotonic_ns());
  for (const LeasedCopy& copy : neighbour.leases_.take()) {
    const same_host::Reading reading{copy.slot, copy.generation};
    // An owner that is stopped takes no more at some time; its objects are read all the same.
    const auto sent = send_packet(neighbour.socket_.get(), same_host::encode(reading), {});
    if (!sent) log::debug("same_host_lease", {{"node", order.copy.node.node}, {"", sent.error()}});
  }
}

// ---- time --------------------------------------------------------------------------------------

void SameHostReads::on_due(uint64_t now_ns) {
  for (auto& [node, neighbour] : neighbours_) {
    const bool is_waiting = neighbour.state_ == Neighbour::State::kWaiting;
    if (!is_waiting && !is_connecting(node)) continue;
    if (neighbour.next_ns_ == 0) {
      neighbour.next_ns_ = now_ns + (is_waiting ? neighbour.backoff_.next(jitter_) : kExchangeNs);
    }
    if (now_ns < neighbour.next_ns_) {
      timer_.fire_by(neighbour.next_ns_);
    } else if (is_waiting) {
      ask(neighbour);
    } else {
      retry_later(neighbour, kNoAnswer);
    }
  }
}

}  // namespace obj
