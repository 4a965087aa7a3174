// SPDX-License-Identifier: Apache-2.0
#include "client/local/registered_buffers.hh"

#include <iterator>
#include <utility>

namespace obj::client {

std::optional<BufferUse> RegisteredBuffers::find(const void* address, size_t size_bytes) {
  const auto first = reinterpret_cast<uintptr_t>(address);
  const std::lock_guard lock(mutex_);
  const auto after = buffers_.upper_bound(first);
  if (after == buffers_.begin()) return std::nullopt;
  const auto& [start, buffer] = *std::prev(after);
  const uint64_t offset = first - start;
  if (buffer->number == 0 || offset >= buffer->size_bytes ||
      size_bytes > buffer->size_bytes - offset) {
    return std::nullopt;
  }
  return BufferUse{buffer->number,
                   offset,
                   buffer,
                   {static_cast<std::byte*>(buffer->memory), buffer->size_bytes}};
}

OrStatus<void> RegisteredBuffers::reserve(const void* address, uint64_t size_bytes) {
  const auto start = reinterpret_cast<uintptr_t>(address);
  const std::lock_guard lock(mutex_);
  const auto after = buffers_.lower_bound(start + size_bytes);
  if (after != buffers_.begin()) {
    const auto& [other_start, other] = *std::prev(after);
    if (other_start + other->size_bytes > start) {
      return std::unexpected(fail(
          OBJ_EINVAL, "the memory at %p overlaps a registered buffer: unregister that", address));
    }
  }
  buffers_.emplace(start, std::make_shared<Buffer>(Buffer{.size_bytes = size_bytes}));
  is_empty_.store(false, std::memory_order_relaxed);
  return {};
}

void RegisteredBuffers::confirm(Buffer&& buffer) {
  const std::lock_guard lock(mutex_);
  Buffer& reserved = *buffers_.at(reinterpret_cast<uintptr_t>(buffer.memory));
  reserved = std::move(buffer);
}

std::vector<std::shared_ptr<RegisteredBuffers::Buffer>> RegisteredBuffers::all() {
  std::vector<std::shared_ptr<Buffer>> found;
  const std::lock_guard lock(mutex_);
  for (const auto& [start, buffer] : buffers_) {
    if (buffer->number != 0) found.push_back(buffer);
  }
  return found;
}

void RegisteredBuffers::cancel(const void* address) {
  const std::lock_guard lock(mutex_);
  erase(reinterpret_cast<uintptr_t>(address));
}

OrStatus<RegisteredBuffers::Buffer> RegisteredBuffers::take(const void* address,
                                                            bool is_allocated) {
  const std::lock_guard lock(mutex_);
  const auto found = buffers_.find(reinterpret_cast<uintptr_t>(address));
  if (found == buffers_.end() || found->second->number == 0 ||
      found->second->allocated.bytes().empty() == is_allocated) {
    return std::unexpected(fail(OBJ_EINVAL, "%p is not the start of a buffer from this client's %s",
                                address, is_allocated ? "obj_alloc()" : "obj_register()"));
  }
  // A new use needs the lock, so the count cannot rise from 1.
  if (found->second.use_count() > 1) {
    return std::unexpected(
        fail(OBJ_EINVAL, "the buffer at %p is in use: wait for its reads to end first", address));
  }
  Buffer buffer = std::move(*found->second);
  erase(found->first);
  return buffer;
}

void RegisteredBuffers::erase(uintptr_t start) {
  buffers_.erase(start);
  is_empty_.store(buffers_.empty(), std::memory_order_relaxed);
}

}  // namespace obj::client
