// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_views.cc -- the functions of obj.h that extend a view: to writes, and to a
// child.
#include <linux/magic.h>
#include <obj/obj.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "client/api/c_boundary.hh"

using namespace obj::client;

namespace {

size_t offset_in_page(const void* address) {
  return reinterpret_cast<uintptr_t>(address) % static_cast<size_t>(::sysconf(_SC_PAGESIZE));
}

// A free address with the offset of `page` in a huge page, as a hint for mmap(). Only at such an
// address does one fault map a whole huge page of the arena.
void* address_like(const void* page, size_t size_bytes) {
  constexpr size_t kHugePageBytes = size_t{2} << 20;
  if (size_bytes < kHugePageBytes) return nullptr;
  void* const room = ::mmap(nullptr, size_bytes + kHugePageBytes, PROT_NONE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (room == MAP_FAILED) return nullptr;
  ::munmap(room, size_bytes + kHugePageBytes);
  const uintptr_t distance = reinterpret_cast<uintptr_t>(page) - reinterpret_cast<uintptr_t>(room);
  return static_cast<std::byte*>(room) + distance % kHugePageBytes;
}

// A write to a private hugetlb page ends the process with SIGBUS if the pool is empty.
bool has_ordinary_pages(int file) {
  struct statfs found{};
  return ::fstatfs(file, &found) == 0 && found.f_type != HUGETLBFS_MAGIC;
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
    if (!lies_in_arena(session, *view) || !has_ordinary_pages(session.arena_file())) {
      return fail(OBJ_EUNAVAILABLE,
                  "obj_map_private: the view is in hugetlb pages, or not in this client's arena: "
                  "copy it instead");
    }
    const size_t lead = offset_in_page(view->data);
    const auto* const page = static_cast<const std::byte*>(view->data) - lead;
    void* const start = ::mmap(address_like(page, lead + view->data_bytes), lead + view->data_bytes,
                               PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE,
                               session.arena_file(), page - session.arena_start());
    if (start == MAP_FAILED) {
      return fail(OBJ_ENOMEM, "obj_map_private: mmap: %s", std::strerror(errno));
    }
    *data = static_cast<std::byte*>(start) + lead;
    return OBJ_OK;
  });
}

void obj_unmap_private(void* data, uint64_t data_bytes) {
  if (data == nullptr) return;
  const size_t lead = offset_in_page(data);
  ::munmap(static_cast<std::byte*>(data) - lead, lead + data_bytes);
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
