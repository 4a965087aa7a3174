// SPDX-License-Identifier: Apache-2.0
#include "node/session/session_line.hh"

#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include "base/os/memory_file.hh"
#include "base/os/packet.hh"

namespace obj {

namespace {

// `text` in a fresh memfd that a peer can map or read from its start. kSystem or kOutOfMemory.
Result<UniqueFd> text_file(const char* name, const std::string& text) {
  UniqueFd file(::memfd_create(name, MFD_CLOEXEC));
  if (file.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "memfd_create"});
  size_t written = 0;
  while (written < text.size()) {
    const ssize_t size = ::pwrite(file.get(), text.data() + written, text.size() - written,
                                  static_cast<off_t>(written));
    if (size <= 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pwrite"});
    written += static_cast<size_t>(size);
  }
  return file;
}

}  // namespace

using session::StatusQuery;
using session::StatusReply;

SessionLine::SessionLine(SessionId session, UniqueFd socket, UniqueFd process, int bell,
                         Reactor& reactor, LineEvents& events)
    : session_(session),
      socket_(std::move(socket)),
      process_(std::move(process)),
      reactor_(reactor),
      events_(events),
      socket_watch_(*this, socket_.get(), &SessionLine::on_socket),
      process_watch_(*this, process_.get(), &SessionLine::on_process_end),
      bell_watch_(*this, bell, &SessionLine::on_bell) {}

SessionLine::~SessionLine() { unwatch_all(); }

Result<void> SessionLine::start() {
  for (Watch* watch : {&socket_watch_, &process_watch_, &bell_watch_}) {
    if (watch->fd_ < 0) continue;
    // Nobody reads the bell: that would be one more system call for each time that we are woken.
    const bool is_bell = watch == &bell_watch_;
    const auto watched =
        is_bell ? reactor_.watch_edges(watch->fd_, *watch) : reactor_.watch(watch->fd_, *watch);
    if (!watched) return watched;
    watch->is_watched_ = true;
  }
  return {};
}

void SessionLine::unwatch_all() {
  for (Watch* watch : {&socket_watch_, &process_watch_, &bell_watch_}) {
    if (watch->is_watched_) reactor_.unwatch(watch->fd_, *watch);
    watch->is_watched_ = false;
  }
}

void SessionLine::on_socket() {
  std::array<std::byte, sizeof session::kListMagic + kListQueryBytesMax> bytes{};  // the longest
  const ssize_t size = ::recv(socket_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_TRUNC);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size <= 0) return end("closed", false);
  if (std::cmp_greater(size, bytes.size())) return end("bad packet on the socket", true);
  on_query(std::span(bytes).first(static_cast<size_t>(size)));
}

void SessionLine::on_query(std::span<const std::byte> bytes) {
  const size_t size = bytes.size();
  open_query_.resize(size);
  std::memcpy(open_query_.data(), bytes.data(), size);
  session::PeerQuery packet{};
  std::memcpy(&packet, bytes.data(), std::min(size, sizeof packet));
  if (packet.magic == session::kListMagic) return on_list_query(bytes);
  if (size == sizeof packet && packet.magic == session::kPeerMagic) {
    const size_t length = ::strnlen(packet.address, sizeof packet.address);
    return events_.on_line_peer_test(session_, std::string(packet.address, length));
  }
  StatusQuery query;
  std::memcpy(&query, &packet, sizeof query);
  if (size != sizeof query || query.magic != session::kStatusMagic || !is_known(query.topic)) {
    return end("bad packet on the socket", true);
  }
  events_.on_line_status(session_, query);
}

void SessionLine::on_list_query(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  in.u32();  // the magic
  const ListQuery query = read_query(in);
  if (!in.is_complete()) return end("bad list query on the socket", true);
  events_.on_line_list(session_, query);
}

void SessionLine::on_process_end() { end("process ended", false); }

void SessionLine::on_bell() { events_.on_line_bell(session_); }

void SessionLine::answer_status(const std::string& text) {
  answer_with(text_file("objd-status", text), text.size());
}

void SessionLine::answer_with(const Result<UniqueFd>& file, uint64_t text_bytes) {
  if (!file) {
    return reply({session::kStatusMagic, static_cast<uint32_t>(file.error().system_errno), 0}, {});
  }
  const int fd = file->get();
  reply({session::kStatusMagic, 0, text_bytes}, {&fd, 1});
}

void SessionLine::reply(const StatusReply& packet, std::span<const int> fds) {
  open_query_.clear();
  if (!send_packet(socket_.get(), std::as_bytes(std::span(&packet, 1)), fds)) {
    end("does not read its socket", true);
  }
}

void SessionLine::end(const std::string& reason, bool is_breach) {
  unwatch_all();  // a hung-up socket stays readable until it is closed
  events_.on_line_end(session_, reason, is_breach);
}

}  // namespace obj
