// SPDX-License-Identifier: Apache-2.0
#include "client/connect/status_channel.hh"

#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <utility>

#include "base/clock.hh"
#include "base/os/packet.hh"
#include "client/session/stored_page.hh"

namespace obj::client {

using session::StatusQuery;
using session::StatusReply;

namespace {

std::unexpected<Status> silent() {
  return std::unexpected(
      fail(OBJ_ETIMEOUT, "objd does not answer a status query: it is stopped or overloaded"));
}

std::unexpected<Status> gone() {
  return std::unexpected(fail(OBJ_EDISCONNECTED, "objd closed the connection"));
}

// pread(2) rather than a mapping: a file shorter than promised is an error then, not SIGBUS.
OrStatus<void> read_text(const UniqueFd& file, char* text, size_t size_bytes) {
  size_t done = 0;
  while (done < size_bytes) {
    const ssize_t got =
        ::pread(file.get(), text + done, size_bytes - done, static_cast<off_t>(done));
    if (got > 0) {
      done += static_cast<size_t>(got);
    } else if (got == 0 || errno != EINTR) {
      return std::unexpected(fail(OBJ_ESYSTEM, "objd's status text cannot be read: %s",
                                  got == 0 ? "it is shorter than promised" : std::strerror(errno)));
    }
  }
  return {};
}

obj_info info_of(const session::StoredEntry& entry) {
  obj_info info{};
  std::memcpy(info.id.bytes, entry.id, sizeof entry.id);
  info.state = OBJ_STATE_SPILLED;
  info.data_bytes = entry.data_bytes;
  info.metadata_bytes = entry.metadata_bytes;
  return info;
}

}  // namespace

Status StatusChannel::query(const StatusQuery& query, char* text, size_t capacity,
                            size_t& needed_bytes) {
  return copy_text(ask(query), text, capacity, needed_bytes);
}

Status StatusChannel::query(const session::PeerQuery& query, char* text, size_t capacity,
                            size_t& needed_bytes) {
  return copy_text(ask(query, session::kPeerTestNsMax), text, capacity, needed_bytes);
}

OrStatus<UniqueFd> StatusChannel::subscribe(const StatusQuery& query, uint64_t wait_ns) {
  auto document = ask_packet(std::as_bytes(std::span(&query, 1)), wait_ns);
  if (!document) return std::unexpected(document.error());
  return std::move(document->file);
}

Status StatusChannel::copy_text(const OrStatus<Document>& document, char* text, size_t capacity,
                                size_t& needed_bytes) {
  if (!document) return document.error();
  if (capacity > 0) {
    const size_t copied = std::min<size_t>(document->text_bytes, capacity - 1);
    const auto read = read_text(document->file, text, copied);
    if (!read) return read.error();
    text[copied] = '\0';
  }
  needed_bytes = document->text_bytes + 1;
  return OBJ_OK;
}

OrStatus<size_t> StatusChannel::list_stored(uint64_t& cursor, std::span<obj_info> infos) {
  const auto entries_max =
      static_cast<uint32_t>(std::min<size_t>(infos.size(), session::kStoredEntriesMax));
  const auto document = ask(session::query_stored({cursor, entries_max, 0}));
  if (!document) return std::unexpected(document.error());
  const uint64_t entries_bytes = document->text_bytes - sizeof(session::StoredPageHead);
  const size_t count = entries_bytes / sizeof(session::StoredEntry);
  if (document->text_bytes < sizeof(session::StoredPageHead) || count > entries_max) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd's list of stored objects is not one"));
  }
  std::vector<char> page(document->text_bytes);
  const auto read = read_text(document->file, page.data(), page.size());
  if (!read) return std::unexpected(read.error());
  session::StoredPageHead head;
  std::memcpy(&head, page.data(), sizeof head);
  for (size_t i = 0; i < count; i++) {
    session::StoredEntry entry;
    std::memcpy(&entry, page.data() + sizeof head + i * sizeof entry, sizeof entry);
    infos[i] = info_of(entry);
  }
  cursor = head.next;
  return count;
}

OrStatus<ListPage> StatusChannel::list(const ListQuery& query) {
  ByteWriter packet;
  packet.u32(session::kListMagic);
  write_query(query, packet);
  const auto document = ask_packet(packet.bytes(), patience_ns_);
  if (!document) return std::unexpected(document.error());
  std::vector<char> bytes(document->text_bytes);
  const auto read = read_text(document->file, bytes.data(), bytes.size());
  if (!read) return std::unexpected(read.error());
  ByteReader in(std::as_bytes(std::span(bytes)));
  ListPage page = read_page(in);
  if (!in.is_complete() || page.objects.size() > query.count_max) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd's list of objects is malformed"));
  }
  if (!page.error.empty()) return std::unexpected(fail(OBJ_EUNAVAILABLE, "%s", page.error.c_str()));
  return page;
}

template <class Query>
OrStatus<StatusChannel::Document> StatusChannel::ask(const Query& query, uint64_t duration_ns) {
  return ask_packet(std::as_bytes(std::span(&query, 1)), patience_ns_ + duration_ns);
}

OrStatus<StatusChannel::Document> StatusChannel::ask_packet(std::span<const std::byte> packet,
                                                            uint64_t wait_ns) {
  const uint64_t deadline_ns = monotonic_ns() + wait_ns;
  // One query at a time.
  if (!mutex_.try_lock_until(deadline_ns)) return silent();
  const std::lock_guard lock(mutex_, std::adopt_lock);
  // First the reply that an earlier caller did not wait for.
  while (is_reply_owed_) {
    if (const auto stale = receive(deadline_ns); !stale) return std::unexpected(stale.error());
  }
  if (::send(socket_, packet.data(), packet.size(), MSG_NOSIGNAL | MSG_DONTWAIT) !=
      std::ssize(packet)) {
    return errno == EAGAIN ? silent() : gone();
  }
  is_reply_owed_ = true;
  auto reply = receive(deadline_ns);
  if (!reply) return std::unexpected(reply.error());
  return document_of(std::move(*reply));
}

OrStatus<StatusChannel::Reply> StatusChannel::receive(uint64_t deadline_ns) {
  Reply reply{};
  auto packet = receive_packet(socket_, &reply.head, sizeof reply.head, deadline_ns);
  if (!packet) return packet.error().code == ErrorCode::kTimeout ? silent() : gone();
  is_reply_owed_ = false;
  if (packet->size_bytes != sizeof reply.head || reply.head.magic != session::kStatusMagic) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd's status reply is not one"));
  }
  reply.files = std::move(packet->fds);
  return reply;
}

OrStatus<StatusChannel::Document> StatusChannel::document_of(Reply reply) {
  if (reply.head.error == EMFILE) {
    return std::unexpected(
        fail(OBJ_ELIMIT, "objd has no descriptor left: raise its limit of open files"));
  }
  if (reply.head.error != 0) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd could not make its status text: %s",
                                std::strerror(static_cast<int>(reply.head.error))));
  }
  struct stat status{};
  if (reply.files.size() != 1 || ::fstat(reply.files.front().get(), &status) != 0 ||
      reply.head.text_bytes > static_cast<uint64_t>(status.st_size)) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd's status reply came without its text"));
  }
  return Document{std::move(reply.files.front()), reply.head.text_bytes};
}

}  // namespace obj::client
