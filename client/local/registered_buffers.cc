// SPDX-License-Identifier: Apache-2.0
#include "client/local/registered_buffers.hh"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/local/touch_log.hh"

namespace obj::client {

std::optional<BufferUse> RegisteredBuffers::find(const void* address, size_t size_bytes) {
  const auto first = reinterpret_cast<uintptr_t>(address);
  Lane& lane = lanes_[(thread_lane_plus_1 != 0 ? thread_lane_plus_1 : give_thread_lane()) - 1];
  const std::lock_guard lock(lane.mutex);
  const auto after = lane.shares.upper_bound(first);
  if (after == lane.shares.begin()) return std::nullopt;
  const auto& [start, share] = *std::prev(after);
  const Buffer* const buffer = share->buffer.get();
  const uint64_t offset = first - start;
  if (buffer->number == 0 || offset >= buffer->size_bytes ||
      size_bytes > buffer->size_bytes - offset) {
    return std::nullopt;
  }
  return BufferUse{
      buffer->number, offset, share, {static_cast<std::byte*>(buffer->memory), buffer->size_bytes}};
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
  const auto buffer = std::make_shared<Buffer>(Buffer{.size_bytes = size_bytes});
  const auto locks = lock_lanes();
  for (Lane& lane : lanes_) lane.shares[start] = std::make_shared<Share>(Share{buffer});
  buffers_.emplace(start, buffer);
  is_empty_.store(false, std::memory_order_relaxed);
  return {};
}

void RegisteredBuffers::confirm(Buffer&& buffer) {
  const std::lock_guard lock(mutex_);
  const auto locks = lock_lanes();
  Buffer& reserved = *buffers_.at(reinterpret_cast<uintptr_t>(buffer.memory));
  reserved = std::move(buffer);
}

RegisteredBuffers::LaneLocks RegisteredBuffers::lock_lanes() {
  LaneLocks locks;
  for (size_t i = 0; i < locks.size(); i++) locks[i] = std::unique_lock(lanes_[i].mutex);
  return locks;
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
  const auto locks = lock_lanes();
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
  // A new use needs its lane's lock, so no count can rise meanwhile.
  const auto locks = lock_lanes();
  const auto is_using = [&](const Lane& lane) {
    return lane.shares.at(found->first).use_count() > 1;
  };
  if (found->second.use_count() > 1 + std::ssize(lanes_) || std::ranges::any_of(lanes_, is_using)) {
    return std::unexpected(
        fail(OBJ_EINVAL, "the buffer at %p is in use: wait for its reads to end first", address));
  }
  Buffer buffer = std::move(*found->second);
  erase(found->first);
  return buffer;
}

void RegisteredBuffers::erase(uintptr_t start) {
  for (Lane& lane : lanes_) lane.shares.erase(start);
  buffers_.erase(start);
  is_empty_.store(buffers_.empty(), std::memory_order_relaxed);
}

}  // namespace obj::client
