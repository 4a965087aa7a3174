// SPDX-License-Identifier: Apache-2.0
// client/local/registered_buffers.hh -- the registered buffers of one client, by address.
//
// See docs/internals/buffers.md.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "base/os/mapping.hh"
#include "base/os/unique_fd.hh"
#include "client/last_error.hh"
#include "client/session/layout.hh"

namespace obj::client {

// A place in a registered buffer. While it exists, the buffer cannot be freed or unregistered.
struct BufferUse {
  uint32_t number = 0;  // objd's number for the buffer; never 0
  uint64_t offset = 0;  // from the buffer's start
  std::shared_ptr<const void> hold{};
  std::span<std::byte> memory{};  // the whole buffer
};

// Threads: any.
class RegisteredBuffers {
 public:
  struct Buffer {
    uint64_t size_bytes = 0;
    uint32_t number = 0;  // 0 until objd has registered it
    Mapping allocated{};  // empty if the memory is the caller's own
    UniqueFd file{-1};    // for the daemon after a crash
    uint64_t file_offset = 0;
    void* memory = nullptr;
  };

  // Relaxed: a thread that reads into a buffer has synchronised with its registration.
  [[nodiscard]] bool empty() const { return is_empty_.load(std::memory_order_relaxed); }
  // Returns nothing unless all of the bytes lie in one buffer.
  std::optional<BufferUse> use(const void* address, size_t size_bytes) {
    return empty() ? std::nullopt : find(address, size_bytes);
  }

  // Claims the addresses for a registration. OBJ_EINVAL if they overlap another buffer.
  OrStatus<void> reserve(const void* address, uint64_t size_bytes);
  // Each ends a reservation. cancel() also removes a buffer that is in use.
  void confirm(Buffer&& buffer);
  void cancel(const void* address);

  // Whether a buffer starts there.
  bool has(const void* address) {
    const std::lock_guard lock(mutex_);
    return buffers_.contains(reinterpret_cast<uintptr_t>(address));
  }
  // Removes the buffer that starts there. OBJ_EINVAL if there is none of that kind, or it is in
  // use.
  OrStatus<Buffer> take(const void* address, bool is_allocated);
  // Returns the buffers that objd has registered.
  std::vector<std::shared_ptr<Buffer>> all();

 private:
  // A buffer as the threads of one lane use it. Its own cache line has the count of those uses.
  struct alignas(64) Share {
    std::shared_ptr<Buffer> buffer;
  };
  // Each lane lists all buffers, so that threads share neither a lock nor a count.
  struct alignas(64) Lane {
    std::mutex mutex;  // after mutex_ in the lock order
    std::map<uintptr_t, std::shared_ptr<Share>> shares;
  };

  using LaneLocks = std::array<std::unique_lock<std::mutex>, session::kTouchLanes>;

  LaneLocks lock_lanes();
  std::optional<BufferUse> find(const void* address, size_t size_bytes);
  void erase(uintptr_t start);  // REQUIRES: all locks are held

  std::atomic<bool> is_empty_ = true;
  std::mutex mutex_;
  std::map<uintptr_t, std::shared_ptr<Buffer>> buffers_;  // guarded by mutex_
  std::vector<Lane> lanes_ = std::vector<Lane>(session::kTouchLanes);
};

}  // namespace obj::client
