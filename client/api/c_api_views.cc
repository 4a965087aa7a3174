// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_views.cc -- the functions of obj.h that extend a view: to writes, and to a
// child.
#include <obj/obj.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "client/api/c_boundary.hh"

using namespace obj::client;

namespace {

// One fault maps a whole huge page of the arena, if the mapping covers it and is aligned like it.
size_t unit_of_mapping(uint64_t data_bytes) {
  constexpr uint64_t kWholePagesFromBytes = 256 << 10;
  constexpr size_t kHugePageBytes = size_t{2} << 20;
  static const auto page_bytes = static_cast<size_t>(::sysconf(_SC_PAGESIZE));
  return data_bytes < kWholePagesFromBytes ? page_bytes : kHugePageBytes;
}

size_t whole_units(size_t size_bytes, size_t unit_bytes) {
  return (size_bytes + unit_bytes - 1) / unit_bytes * unit_bytes;
}

// At a multiple of `unit_bytes`, or MAP_FAILED.
void* map_aligned(int file, size_t offset, size_t size_bytes, size_t unit_bytes) {
  constexpr int kFlags = MAP_PRIVATE | MAP_NORESERVE;
  const auto map = [&](void* at, int flags) {
    return ::mmap(at, size_bytes, PROT_READ | PROT_WRITE, flags, file, static_cast<off_t>(offset));
  };
  if (unit_bytes == unit_of_mapping(0)) return map(nullptr, kFlags);
  const size_t room_bytes = size_bytes + unit_bytes;
  void* const room = ::mmap(nullptr, room_bytes, PROT_NONE, kFlags | MAP_ANONYMOUS, -1, 0);
  if (room == MAP_FAILED) return room;
  const auto address = reinterpret_cast<uintptr_t>(room);
  const size_t lead = whole_units(address, unit_bytes) - address;
  std::byte* const start = static_cast<std::byte*>(room) + lead;
  if (map(start, kFlags | MAP_FIXED) == MAP_FAILED) {
    ::munmap(room, room_bytes);
    return MAP_FAILED;
  }
  if (lead > 0) ::munmap(room, lead);
  ::munmap(start + size_bytes, unit_bytes - lead);
  return start;
}

bool is_same_file(int first, int second) {
  struct stat one{};
  struct stat other{};
  return ::fstat(first, &one) == 0 && ::fstat(second, &other) == 0 && one.st_dev == other.st_dev &&
         one.st_ino == other.st_ino;
}

bool lies_in_arena(const Client& client, const obj_view& view) {
  const uintptr_t offset =
      reinterpret_cast<uintptr_t>(view.data) - reinterpret_cast<uintptr_t>(client.arena_start());
  return offset < client.arena_bytes() && view.data_bytes <= client.arena_bytes() - offset;
}

}  // namespace

int obj_map_private(obj_client* client, const obj_view* view, void** data) {
  if (any_null(client, view, data)) return null_argument("obj_map_private");
  Client& owner = session_of(client, *view);
  return with_dead_or_alive(owner, [&](Client& session) -> int {
    if (view->data_bytes == 0) return fail(OBJ_EINVAL, "obj_map_private: the view has no data");
    // A write to a private hugetlb page ends the process with SIGBUS if the pool is empty.
    if (!lies_in_arena(session, *view) || session.is_arena_on_hugetlbfs()) {
      return fail(OBJ_EUNAVAILABLE,
                  "obj_map_private: the view is in hugetlb pages, or not in this client's arena: "
                  "copy it instead");
    }
    const auto offset =
        static_cast<size_t>(static_cast<const std::byte*>(view->data) - session.arena_start());
    const size_t unit = unit_of_mapping(view->data_bytes);
    const size_t lead = offset % unit;
    void* const start = map_aligned(session.arena_file(), offset - lead,
                                    whole_units(lead + view->data_bytes, unit), unit);
    if (start == MAP_FAILED) {
      return fail(OBJ_ENOMEM, "obj_map_private: mmap: %s", std::strerror(errno));
    }
    *data = static_cast<std::byte*>(start) + lead;
    return OBJ_OK;
  });
}

void obj_unmap_private(void* data, uint64_t data_bytes) {
  if (data == nullptr) return;
  const size_t unit = unit_of_mapping(data_bytes);
  const size_t lead = reinterpret_cast<uintptr_t>(data) % unit;
  ::munmap(static_cast<std::byte*>(data) - lead, whole_units(lead + data_bytes, unit));
}

int obj_inherit(obj_client* client, const obj_client* inherited, obj_view* views, size_t count) {
  if (any_null(client, inherited) || lacks_bytes(views, count)) {
    return null_argument("obj_inherit");
  }
  return with(client, [&](Client& session) -> int {
    const Client& parent = inherited->sessions.latest();
    if (!is_same_file(session.arena_file(), parent.arena_file())) {
      return fail(OBJ_EDISCONNECTED, "obj_inherit: the two clients are not of the same objd");
    }
    if (!session.reader().inherit(parent.reader(), std::span(views, count))) {
      return fail(OBJ_ELIMIT, "obj_inherit: open a new client, with the pins_max of the parent's");
    }
    // See "Forks" in docs/internals/pin_protocol.md. No object has this id, so objd is asked.
    obj_id nobody{};
    obj_id_random(&nobody);
    int is_present = 0;
    return obj_contains(client, &nobody, &is_present);
  });
}
