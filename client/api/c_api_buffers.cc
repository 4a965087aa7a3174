// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_buffers.cc -- the functions of obj.h for registered buffers.
#include <fcntl.h>
#include <obj/obj.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <limits>
#include <locale>
#include <span>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "base/os/kernel.hh"
#include "base/os/mapping.hh"
#include "base/os/memory_file.hh"
#include "base/os/packet.hh"
#include "base/os/pages.hh"
#include "client/api/session_chain.hh"
#include "client/api/c_boundary.hh"
#include "client/session/hello.hh"

namespace obj::client {
namespace {

using session::BufferExtent;
using session::BufferReply;
using session::BufferStatus;
using session::StatusTopic;

// objd has this long for each byte to map and pin it. Hardware needs less than a nanosecond.
constexpr uint64_t kRegisterNsPerByte = 30;

struct CallerFile {
  int fd;
  BufferExtent extent;
  void* memory;                      // where the caller has it mapped
  std::span<std::byte> allocated{};  // the whole mapping, if obj_alloc() has made it
};

OrStatus<uint32_t> number_in(const BufferReply& reply) {
  if (reply.status == BufferStatus::kOk) return reply.number;
  Status status = OBJ_ESYSTEM;
  if (reply.status == BufferStatus::kInvalid) status = OBJ_EINVAL;
  if (reply.status == BufferStatus::kLimit) status = OBJ_ELIMIT;
  return std::unexpected(fail(status, "%.*s", static_cast<int>(sizeof reply.text), reply.text));
}

OrStatus<uint32_t> await_buffer_reply(Client& client, const UniqueFd& socket, uint64_t size_bytes) {
  const uint64_t deadline_ns =
      monotonic_ns() + client.status_channel().patience_ns() + size_bytes * kRegisterNsPerByte;
  BufferReply reply{};
  auto packet = receive_packet(socket.get(), &reply, sizeof reply, deadline_ns);
  if (!packet && packet.error().code == ErrorCode::kTimeout) {
    // From here on objd cannot reply, and so it undoes a registration. A reply may have come first.
    ::shutdown(socket.get(), SHUT_RDWR);
    packet = receive_packet(socket.get(), &reply, sizeof reply, 0);
    if (!packet) {
      return std::unexpected(
          fail(OBJ_ETIMEOUT, "objd does not answer about a buffer: it is stopped or overloaded"));
    }
  }
  if (!packet) return std::unexpected(disconnected());
  if (packet->size_bytes != sizeof reply) {
    return std::unexpected(fail(OBJ_ESYSTEM, "objd's reply about a buffer is malformed"));
  }
  return number_in(reply);
}

// This process allocates the pages, so that its cgroup pays for them.
OrStatus<void> allocate_pages(const CallerFile& file) {
  collapse_pages(file.allocated);
  const uint64_t lead_bytes =
      reinterpret_cast<uintptr_t>(file.memory) % page_bytes(PageSize::kSystem);
  if (::madvise(static_cast<std::byte*>(file.memory) - lead_bytes,
                lead_bytes + file.extent.size_bytes, MADV_POPULATE_WRITE) == 0) {
    return {};
  }
  // Linux 5.14 brought that advice.
  if (errno == EINVAL) {
    ::fallocate(file.fd, FALLOC_FL_KEEP_SIZE, static_cast<off_t>(file.extent.offset),
                static_cast<off_t>(file.extent.size_bytes));
    return {};
  }
  return std::unexpected(
      fail(OBJ_ENOMEM, "no pages for the buffer: memory, /dev/shm or the huge page pool is full"));
}

OrStatus<uint32_t> send_file(Client& client, const CallerFile& file) {
  const auto socket = client.status_channel().subscribe(
      session::query_with(StatusTopic::kRegisterBuffer, file.extent));
  if (!socket) return std::unexpected(socket.error());
  // If objd has already refused because of its limit, the pages need not be allocated.
  BufferReply refusal{};
  if (::recv(socket->get(), &refusal, sizeof refusal, MSG_DONTWAIT) > 0) return number_in(refusal);
  if (const auto paged = allocate_pages(file); !paged) return std::unexpected(paged.error());
  const session::BufferFile packet{file.allocated.empty() ? 0 : session::kSealBuffer};
  const auto sent = send_packet(socket->get(), std::as_bytes(std::span(&packet, 1)), {&file.fd, 1});
  if (sent) return await_buffer_reply(client, *socket, file.extent.size_bytes);
  if (sent.error().system_errno == EPIPE) return std::unexpected(disconnected());
  return std::unexpected(fail(OBJ_ESYSTEM, "the buffer's descriptor cannot be sent to objd: %s",
                              std::strerror(sent.error().system_errno)));
}

// Takes the mapping and the file of `buffer` if it succeeds.
Status register_buffer(Client& client, RegisteredBuffers::Buffer& buffer) {
  const auto reserved = client.buffers().reserve(buffer.memory, buffer.size_bytes);
  if (!reserved) return reserved.error();
  const auto number = send_file(client, {buffer.file.get(),
                                         {buffer.file_offset, buffer.size_bytes},
                                         buffer.memory,
                                         buffer.allocated.bytes()});
  if (!number) {
    client.buffers().cancel(buffer.memory);
    return number.error();
  }
  client.buffers().confirm({buffer.size_bytes, *number, std::move(buffer.allocated),
                            std::move(buffer.file), buffer.file_offset, buffer.memory});
  return OBJ_OK;
}

// `allocated` is the mapping of obj_alloc(), or empty.
Status register_file(Client& client, const CallerFile& file, Mapping allocated) {
  RegisteredBuffers::Buffer buffer{.size_bytes = file.extent.size_bytes,
                                   .allocated = std::move(allocated),
                                   .file = UniqueFd(::fcntl(file.fd, F_DUPFD_CLOEXEC, 0)),
                                   .file_offset = file.extent.offset,
                                   .memory = file.memory};
  if (buffer.file.get() >= 0) return register_buffer(client, buffer);
  return fail(OBJ_ESYSTEM, "a registered buffer needs a file descriptor: %s", std::strerror(errno));
}

// With any other mapping, reads would succeed and the caller would not see their bytes. Without
// /proc, the mapping is not checked.
bool is_mapped_as_stated(const CallerFile& file, uint64_t inode) {
  std::ifstream maps("/proc/self/maps");
  if (!maps) return true;
  const auto first = reinterpret_cast<uintptr_t>(file.memory);
  uint64_t next = first;
  uint64_t start = 0;
  uint64_t end = 0;
  uint64_t offset = 0;
  uint64_t mapped_inode = 0;
  char dash = 0;
  std::string access;
  std::string device;
  maps.imbue(std::locale::classic());
  while (maps >> std::hex >> start >> dash >> end >> access >> offset >> device >> std::dec >>
         mapped_inode) {
    maps.ignore(std::numeric_limits<std::streamsize>::max(), '\n');
    if (end <= next) continue;
    if (start > next || mapped_inode != inode || !access.starts_with("rw") ||
        !access.ends_with('s') || offset + (next - start) != file.extent.offset + (next - first)) {
      return false;
    }
    next = end;
    if (next - first >= file.extent.size_bytes) return true;
  }
  return false;
}

Status register_own(Client& client, const CallerFile& file) {
  struct stat status{};
  if (::fcntl(file.fd, F_GET_SEALS) < 0 || ::fstat(file.fd, &status) != 0) {
    return fail(OBJ_EINVAL,
                "obj_register: descriptor %d is no shared memory: use a memfd, /dev/shm or "
                "hugetlbfs",
                file.fd);
  }
  if (!file.extent.is_valid() ||
      std::cmp_less(status.st_size, file.extent.offset + file.extent.size_bytes)) {
    return fail(OBJ_EINVAL, "obj_register: the buffer is empty, or goes beyond its file's end");
  }
  if (!is_mapped_as_stated(file, status.st_ino)) {
    return fail(OBJ_EINVAL,
                "obj_register: %p is not where that part of the file is mapped with MAP_SHARED, "
                "PROT_READ and PROT_WRITE",
                file.memory);
  }
  return register_file(client, file, Mapping());
}

// The file is made of whole huge pages if it has one: a card would map all of the buffer in small
// pages because of a small one at its end.
Status allocate_on(PageSize pages, Client& client, uint64_t size_bytes, void*& memory) {
  const auto failed = [](const Error& error) {
    return fail(error.code == ErrorCode::kOutOfMemory ? OBJ_ENOMEM : OBJ_ESYSTEM,
                "obj_alloc: %s: %s", error.where, std::strerror(error.system_errno));
  };
  const uint64_t huge_bytes = transparent_page_bytes();
  const uint64_t unit =
      pages == PageSize::kSystem && size_bytes >= huge_bytes ? huge_bytes : page_bytes(pages);
  const uint64_t file_bytes = (size_bytes + unit - 1) / unit * unit;
  const auto file = create_memory_file("objd-buffer", file_bytes, pages);
  if (!file) return failed(file.error());
  auto mapping = Mapping::map(file->get(), file_bytes, Mapping::Access::kReadWrite, unit);
  if (!mapping) return failed(mapping.error());
  void* const start = mapping->bytes().data();
  ::madvise(start, file_bytes, MADV_HUGEPAGE);
  const Status status =
      register_file(client, {file->get(), {0, size_bytes}, start}, std::move(*mapping));
  if (status == OBJ_OK) memory = start;
  return status;
}

Status allocate_buffer(Client& client, uint64_t size_bytes, void*& memory) {
  if (!BufferExtent{0, size_bytes}.is_valid()) {
    return fail(OBJ_EINVAL, "obj_alloc: the size must be 1 byte to 1 PiB");
  }
  // The kernel's pool may be meant for other programs, unless the arena is from it too.
  if (size_bytes >= page_bytes(PageSize::kHuge2M) && client.is_arena_on_hugetlbfs()) {
    const Status status = allocate_on(PageSize::kHuge2M, client, size_bytes, memory);
    if (status != OBJ_ENOMEM && status != OBJ_ESYSTEM) return status;
  }
  return allocate_on(PageSize::kSystem, client, size_bytes, memory);
}

Status unregister_buffer(Client& client, const RegisteredBuffers::Buffer& buffer) {
  const auto socket = client.status_channel().subscribe(
      session::query_with(StatusTopic::kUnregisterBuffer, buffer.number));
  const auto done = socket ? await_buffer_reply(client, *socket, buffer.size_bytes)
                           : std::unexpected(socket.error());
  return done || done.error() == OBJ_EDISCONNECTED ? OBJ_OK : done.error();
}

int unregister_in_any(obj_client* client, const void* memory, bool is_allocated) {
  if (!client->liveness().is_own()) return client->why_unusable();
  auto no_reconnect = client->sessions.hold();
  Client* const found =
      client->sessions.find([&](Client& each) { return each.buffers().has(memory); });
  Client& owner = found != nullptr ? *found : *client;
  const auto buffer = owner.buffers().take(memory, is_allocated);
  no_reconnect.unlock();
  if (!buffer) return buffer.error();
  if (owner.liveness().is_own()) owner.direct().connections.forget_buffer(memory);
  return with_dead_or_alive(
      owner, [&](Client& session) -> int { return unregister_buffer(session, *buffer); });
}

}  // namespace

void register_again(Client& ended, Client& fresh) {
  for (const auto& buffer : ended.buffers().all()) {
    const Status status = register_buffer(fresh, *buffer);
    if (status == OBJ_OK) ended.buffers().cancel(buffer->memory);
    if (status == OBJ_ETIMEOUT || status == OBJ_EDISCONNECTED) return;
  }
}

}  // namespace obj::client

using namespace obj::client;

int obj_alloc(obj_client* client, uint64_t size_bytes, void** memory) {
  if (any_null(client, memory)) return null_argument("obj_alloc");
  return with(client, [&](Client& session) -> int {
    return allocate_buffer(session, size_bytes, *memory);
  });
}

int obj_free(obj_client* client, void* memory) {
  if (any_null(client, memory)) return null_argument("obj_free");
  return unregister_in_any(client, memory, true);
}

int obj_register(obj_client* client, void* memory, uint64_t size_bytes, int fd, uint64_t offset) {
  if (any_null(client, memory)) return null_argument("obj_register");
  return with(client, [&](Client& session) -> int {
    return register_own(session, {fd, {offset, size_bytes}, memory});
  });
}

int obj_unregister(obj_client* client, void* memory) {
  if (any_null(client, memory)) return null_argument("obj_unregister");
  return unregister_in_any(client, memory, false);
}
