// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/gate.hh"

#include <linux/tcp.h>
#include <poll.h>
#include <ucs/async/async_fwd.h>

#include <algorithm>
#include <cerrno>
#include <tuple>
#include <utility>

#include "base/log.hh"
#include "base/os/descriptor_limit.hh"
#include "base/os/unique_fd.hh"
#include "fabric/listening_port.hh"
#include "fabric/ucx/gate/refusals.hh"

namespace obj::ucx {
namespace {

// When all places are taken, a handshake has only so long.
constexpr uint64_t kCrowdedMs = 500;

constinit uint64_t all_refused = 0;

// A port that takes no connection at once, as behind a firewall, shows nothing.
bool answers_greeting(const SocketAddress& port, const std::function<void()>& turn) {
  constexpr int kTriesMax = 5000;
  constexpr std::string_view kSent = GateHandshake::kGreeting;
  const UniqueFd own(
      ::socket(port.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  std::ignore = ::connect(own.get(), port.get(), port.size_bytes);
  if (::send(own.get(), kSent.data(), kSent.size(), MSG_NOSIGNAL) < 0) return true;
  pollfd answered{own.get(), POLLIN, 0};
  for (int tries = 0; tries < kTriesMax && ::poll(&answered, 1, tries % 2) <= 0; tries++) turn();
  std::array<char, GateHandshake::kAnswerBytes> answer{};
  return ::recv(own.get(), answer.data(), answer.size(), 0) == std::ssize(answer);
}

}  // namespace

Gate::Gate(Terms terms) : terms_(std::move(terms)) {
  const auto held = socket_calls::lock();
  works_ = socket_calls::add(*this);
  select();
}

Gate::~Gate() {
  const auto held = socket_calls::lock();
  std::ranges::for_each(watched_, socket_calls::unwatch);
  socket_calls::remove(*this);
}

void Gate::check(const std::function<void()>& turn) {
  const auto is_listener = [](const auto& each) { return !each.second.is_data; };
  works_ = works_ && std::ranges::any_of(ports_, is_listener) &&
           std::ranges::all_of(ports(), [&](const SocketAddress& port) {
             return !terms_.rules.allows(*port.get()) || answers_greeting(port, turn);
           });
}

// ---- sockets come and go ------------------------------------------------------------------------

void Gate::on_listen(int fd) {
  skip_time_wait(terms_.rules, fd);
  ports_[fd] = {own_end(fd), !has_data_ports_};
}

// At any other error than EAGAIN, UCX would close its data port for good.
int Gate::on_accept(int port, sockaddr* peer, socklen_t* size) {
  const bool has_room = !is_shut_ && make_room();
  const int fd = has_room ? ::accept4(port, peer, size, SOCK_CLOEXEC) : -1;
  if (fd < 0) {
    if (!has_room || (errno != EAGAIN && errno != ECONNABORTED)) pause(port);
    return -EAGAIN;
  }
  GateVerdict objection = GateVerdict::kPending;
  if (!terms_.rules.allows(*peer)) {
    objection = GateVerdict::kOtherNetwork;
  } else if (const SocketAddress own = own_end(fd); !own.is_loopback() && !has_data_port_at(own)) {
    objection = GateVerdict::kNoDataPort;
  }
  add(fd, {fd, SocketAddress::of(*peer), ports_.at(port).is_data, terms_.secrets, objection});
  unproved_.insert(fd);
  return fd;
}

void Gate::on_connect(int fd, const SocketAddress& peer) {
  routes().bind_source(fd, peer, std::bind_front(&Gate::has_data_port_at, this));
  last_dials_.erase(to_string(peer.storage));
  add(fd, {fd, peer});
}

void Gate::add(int fd, GatedSocket socket) {
  sockets_.insert_or_assign(fd, std::move(socket));
  if (watched_.insert(fd).second) socket_calls::watch(fd);
}

bool Gate::on_close(int fd) {
  if (ports_.contains(fd)) {
    ports_.erase(fd);
    paused_.erase(fd);
    return true;
  }
  const bool is_data = sockets_.extract(fd).mapped().is_data();
  if (watched_.erase(fd) > 0) socket_calls::unwatch(fd);
  forget_unproved(fd);
  if (is_data) return true;  // UCX's own thread has no events of it
  ::shutdown(fd, SHUT_RDWR);
  retired_.emplace_back(fd);
  return false;
}

std::vector<UniqueFd> Gate::take_retired() {
  const auto held = socket_calls::lock();
  return std::exchange(retired_, {});
}

// ---- handshakes ---------------------------------------------------------------------------------

ssize_t Gate::on_receive(int fd, void* bytes, size_t size, int flags) {
  GatedSocket& socket = sockets_.at(fd);
  if (const Stage before = socket.stage(); !socket.is_open()) {
    socket.advance();
    if (socket.stage() != before) on_settled(fd, socket);
  }
  if (!socket.is_open()) return socket.stage() == Stage::kEnded ? 0 : -EAGAIN;
  const ssize_t received = ::recv(fd, bytes, size, flags | MSG_DONTWAIT);
  return received < 0 ? -errno : received;
}

std::optional<ssize_t> Gate::on_send(int fd, std::string_view bytes) {
  GatedSocket& socket = sockets_.at(fd);
  return socket.is_open() ? std::nullopt : std::optional(socket.hold(bytes, terms_.secrets));
}

// It has opened or ended.
void Gate::on_settled(int fd, const GatedSocket& socket) {
  if (socket.is_open()) {
    forget_unproved(fd);
    watched_.erase(fd);
    return socket_calls::unwatch(fd);
  }
  if (socket.is_dialled() && !socket.is_data()) {
    last_dials_[to_string(socket.peer().storage)] = socket.why();
  }
  if (socket.why() == GateVerdict::kHungUp) return;
  if (socket.is_dialled()) return log_refused_dial(socket.why(), own_end(fd), socket.peer());
  all_refused++;
  log_refusal(socket.why(), socket.peer(), terms_.secrets);
}

void Gate::end(int fd, GateVerdict why) {
  GatedSocket& socket = sockets_.at(fd);
  if (socket.stage() == Stage::kEnded) return;
  socket.end(why);
  on_settled(fd, socket);
}

bool Gate::step() {
  const auto held = socket_calls::lock();
  for (const int fd : unproved_) {
    const GatedSocket& socket = sockets_.at(fd);
    // With input, it is this process that is late.
    if (socket.age_ms() >= terms_.patience_ms && !socket.has_input()) end(fd, GateVerdict::kSilent);
  }
  resume();
  return !unproved_.empty();
}

// ---- crowds -------------------------------------------------------------------------------------

// False: newcomers wait in the kernel's queue. Those that cannot pass give way at once, the silent
// ones before those that have spoken, and none before it had a fair time.
bool Gate::make_room() {
  if (unproved_.size() + retired_.size() < std::min<uint64_t>(kUnprovedMax, descriptors_max() / 8))
    return true;
  std::vector<int> slow;
  bool has_ended_any = false;
  for (const int fd : unproved_) {
    const GatedSocket& socket = sockets_.at(fd);
    const bool is_slow = socket.age_ms() >= kCrowdedMs && !socket.has_input();
    if (socket.why() != GateVerdict::kPending || (is_slow && socket.is_silent())) {
      end(fd, GateVerdict::kSilent);
      has_ended_any = true;
    } else if (is_slow) {
      slow.push_back(fd);
    }
  }
  if (has_ended_any) return false;
  for (const int fd : slow) end(fd, GateVerdict::kSilent);
  return false;
}

void Gate::forget_unproved(int fd) {
  if (unproved_.erase(fd) > 0) resume();
}

// UCX's thread would spin on a port that stays readable.
void Gate::pause(int port) {
  paused_.insert(port);
  ::ucs_async_modify_handler(port, 0);
}

void Gate::resume() {
  if (is_shut_) return;
  for (const int port : std::exchange(paused_, {})) {
    ::ucs_async_modify_handler(port, UCS_EVENT_SET_EVREAD | UCS_EVENT_SET_EVERR);
  }
}

// ---- closing ------------------------------------------------------------------------------------

bool Gate::shut() {
  const auto held = socket_calls::lock();
  is_shut_ = true;
  bool is_empty = true;
  for (const auto& [fd, socket] : sockets_) {
    if (socket.is_dialled() || (socket.is_data() && socket.is_open())) continue;
    end(fd, GateVerdict::kHungUp);
    is_empty = false;
  }
  return is_empty;
}

// ---- questions ----------------------------------------------------------------------------------

uint64_t Gate::refused_connections() {
  const auto held = socket_calls::lock();
  return all_refused;
}

std::vector<SocketAddress> Gate::ports() const {
  std::vector<SocketAddress> all;
  all.reserve(ports_.size());
  for (const auto& [fd, port] : ports_) all.push_back(port.address);
  return all;
}

bool Gate::has_data_port_at(const SocketAddress& host) const {
  return std::ranges::any_of(ports_, [&](const auto& each) {
    return each.second.is_data && each.second.address.host() == host.host();
  });
}

bool Gate::admits(const SocketAddress& peer) const {
  if (terms_.rules.allows(*peer.get())) return true;
  log_refusal(GateVerdict::kOtherNetwork, peer, terms_.secrets);
  return false;
}

void Gate::bind_source(int fd, const SocketAddress& peer) const {
  routes().bind_source(fd, peer, [](const SocketAddress& /*own*/) { return true; });
}

std::optional<Error> Gate::why_dial_failed(const SocketAddress& listener) const {
  const auto held = socket_calls::lock();
  const auto last = last_dials_.find(to_string(listener.storage));
  return last != last_dials_.end() ? error_of_dial(last->second, terms_.secrets) : std::nullopt;
}

bool Gate::has_heard_from(const SocketAddress& listener) const {
  const auto held = socket_calls::lock();
  return std::ranges::any_of(sockets_, [&](const auto& each) {
    return each.second.is_open() &&
           to_string(each.second.peer().storage) == to_string(listener.storage);
  });
}

uint64_t Gate::ms_since_opening(const std::string& host) const {
  const auto held = socket_calls::lock();
  uint64_t least_ms = UINT64_MAX;
  for (const auto& [fd, socket] : sockets_) {
    if (socket.is_open() && socket.peer().host() == host)
      least_ms = std::min(least_ms, socket.age_ms());
  }
  return least_ms;
}

std::map<std::string, uint64_t> Gate::bytes_by_host() const {
  const auto held = socket_calls::lock();
  std::map<std::string, uint64_t> bytes;
  for (const auto& [fd, socket] : sockets_) {
    if (!socket.is_data() || has_data_port_at(socket.peer())) continue;
    tcp_info info{};
    socklen_t size = sizeof info;
    ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
    bytes[socket.peer().host()] += info.tcpi_bytes_received + info.tcpi_bytes_acked;
  }
  return bytes;
}

}  // namespace obj::ucx
