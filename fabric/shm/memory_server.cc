// SPDX-License-Identifier: Apache-2.0
#include "fabric/shm/memory_server.hh"

#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/packet.hh"
#include "fabric/shm/same_host_wire.hh"

namespace obj {
namespace {

using same_host::Key;
using same_host::SocketName;

constexpr int kBacklog = 16;

void fill_randomly(void* bytes, size_t size_bytes) {
  OBJ_CHECK(::getrandom(bytes, size_bytes, 0) == static_cast<ssize_t>(size_bytes));
}

// A name that nobody can guess, and that people recognise in ss(8).
SocketName random_name() {
  constexpr std::string_view kPrefix = "objd-";
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<uint8_t, sizeof(SocketName) - kPrefix.size()> random;
  fill_randomly(random.data(), random.size());
  SocketName name;
  std::ranges::copy(kPrefix, name.begin());
  std::ranges::transform(random, name.begin() + kPrefix.size(),
                         [&](uint8_t byte) { return kDigits[byte % kDigits.size()]; });
  return name;
}

// In a time that does not tell how much of it agrees.
bool same(const Key& one, const Key& other) {
  uint32_t differences = 0;
  for (size_t i = 0; i < one.size(); i++) differences |= uint32_t{one[i]} ^ other[i];
  return differences == 0;
}

std::unexpected<Error> system_error(const char* where) {
  return std::unexpected(Error{ErrorCode::kSystem, errno, where});
}

}  // namespace

bool is_of_our_user(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return false;
  return peer.uid == ::geteuid() || peer.uid == 0;
}

Result<void> MemoryServer::open() {
  name_ = random_name();
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return system_error("socket");
  const AbstractAddress address(name_);
  if (::bind(socket.get(), address.get(), address.size()) != 0) return system_error("bind");
  refuse_descriptors(socket.get());
  if (::listen(socket.get(), kBacklog) != 0) return system_error("listen");
  const auto watched = reactor_.watch(socket.get(), listener_);
  if (watched) socket_ = std::move(socket);
  return watched;
}

MemoryServer::~MemoryServer() {
  for (Connection& connection : connections_) drop(connection);
  if (socket_.get() >= 0) reactor_.unwatch(socket_.get(), listener_);
}

const Key& MemoryServer::make_key(PeerId peer) {
  Key& key = keys_[peer];
  fill_randomly(key.data(), key.size());
  return key;
}

bool MemoryServer::take_key(const Key& key) {
  const auto found =
      std::ranges::find_if(keys_, [&](const auto& entry) { return same(entry.second, key); });
  if (found == keys_.end()) return false;
  keys_.erase(found);
  return true;
}

void MemoryServer::on_connect() {
  while (true) {
    UniqueFd socket(::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (socket.get() < 0 && errno == EMFILE) {
      // It reads by UCX then.
      spare_.lend([this] { UniqueFd(::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC)); });
    }
    if (socket.get() < 0) return;
    if (connections_.size() >= kConnectionsMax || !is_of_our_user(socket.get())) continue;
    Connection& connection = connections_.emplace_back(*this, std::move(socket));
    if (!reactor_.watch(connection.socket_.get(), connection)) connections_.pop_back();
    timer_.wake();
  }
}

void MemoryServer::on_connection(Connection& connection) {
  if (connection.is_gone_) return;
  if (connection.is_reader_) return on_reader(connection);
  const auto claim = same_host::receive<same_host::Claim>(connection.socket_.get());
  if (!claim && claim.error().code == ErrorCode::kTimeout) return;
  if (!claim || !take_key(claim->first.key) || !grant(connection)) return drop(connection);
  connection.is_reader_ = true;
}

// It says what it is in the middle of; anything else is its end.
void MemoryServer::on_reader(Connection& connection) {
  const auto reading = same_host::receive<same_host::Reading>(connection.socket_.get());
  if (reading) {
    source_.lease(reading->first.slot, reading->first.generation);
  } else if (reading.error().code != ErrorCode::kTimeout) {
    drop(connection);
  }
}

bool MemoryServer::grant(const Connection& connection) {
  const same_host::Grant grant{memory_.incarnation};
  const std::array<int, same_host::kGrantFds> files{memory_.control_file, memory_.arena_file};
  const auto sent = send_packet(connection.socket_.get(), same_host::encode(grant), files);
  if (!sent) log::warn("same_host_grant", {{"error", sent.error()}});
  return sent.has_value();
}

// It may be in the middle of its own callback, so it is freed later.
void MemoryServer::drop(Connection& connection) {
  if (connection.is_gone_) return;
  reactor_.unwatch(connection.socket_.get(), connection);
  connection.socket_ = UniqueFd(-1);
  connection.is_gone_ = true;
  timer_.wake();
}

void MemoryServer::on_due(uint64_t now_ns) {
  for (Connection& connection : connections_) {
    if (connection.is_reader_ || connection.is_gone_) continue;
    if (connection.until_ns_ == 0) connection.until_ns_ = now_ns + kClaimNs;
    now_ns >= connection.until_ns_ ? drop(connection) : timer_.fire_by(connection.until_ns_);
  }
  std::erase_if(connections_, [](const Connection& connection) { return connection.is_gone_; });
}

size_t MemoryServer::readers() const {
  return static_cast<size_t>(std::ranges::count_if(connections_, [](const Connection& connection) {
    return connection.is_reader_ && !connection.is_gone_;
  }));
}

}  // namespace obj
