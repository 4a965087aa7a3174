// SPDX-License-Identifier: Apache-2.0
// node/base/buffer_table.hh -- the registered buffers of all sessions, by number. Pure.
//
// See docs/internals/buffers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "store/object_ref.hh"

namespace obj {

// Memory of a client that reads may write to. This class is plain memory, as the simulator has it;
// the daemon's is a ClientMemory.
//
// Threads: the core's thread, which must also drop the last reference. Any thread may write
// bytes().
class RegisteredBuffer {
 public:
  explicit RegisteredBuffer(std::span<std::byte> bytes) : bytes_(bytes) {}
  RegisteredBuffer(const RegisteredBuffer&) = delete;
  RegisteredBuffer& operator=(const RegisteredBuffer&) = delete;
  virtual ~RegisteredBuffer() = default;

  std::span<std::byte> bytes() const { return bytes_; }
  // Returns false once the client has removed pages, and from then on. The client may then not see
  // what was written. It may cost a system call.
  virtual bool is_intact() const { return true; }

 private:
  const std::span<std::byte> bytes_;
};

// A buffer stays mapped, registered and counted for as long as anybody holds it.
//
// Threads: the core's thread.
class BufferTable {
 public:
  // Returns the buffer's number, which is never 0.
  uint32_t add(SessionId session, std::shared_ptr<RegisteredBuffer> buffer) {
    last_number_++;
    while (last_number_ == 0 || buffers_.contains({session, last_number_})) last_number_++;
    buffers_[{session, last_number_}] = std::move(buffer);
    return last_number_;
  }
  // Adds a buffer under the number that it had before a restart.
  void add(SessionId session, uint32_t number, std::shared_ptr<RegisteredBuffer> buffer) {
    buffers_[{session, number}] = std::move(buffer);
  }
  using Buffers = std::map<std::pair<SessionId, uint32_t>, std::shared_ptr<RegisteredBuffer>>;
  const Buffers& all() const { return buffers_; }  // by session and number
  // Null if the session has no such buffer.
  std::shared_ptr<RegisteredBuffer> find(SessionId session, uint32_t number) const {
    const auto found = buffers_.find({session, number});
    return found == buffers_.end() ? nullptr : found->second;
  }
  void remove(SessionId session, uint32_t number) { buffers_.erase({session, number}); }
  void end_session(SessionId session) {
    buffers_.erase(buffers_.lower_bound({session, 0}), buffers_.upper_bound({session, UINT32_MAX}));
  }

 private:
  Buffers buffers_;
  uint32_t last_number_ = 0;
};

// The sums over all sessions. A buffer counts from the request to register it until it is unmapped.
struct BufferTotals {
  uint64_t buffers = 0;
  uint64_t bytes = 0;
  uint64_t small_page_bytes = 0;  // of them
  // Since the start. See DestinationCounters for the bytes.
  uint64_t refusals = 0;  // because of a limit
  uint64_t direct_bytes = 0;
  uint64_t staged_bytes = 0;
  uint64_t bypassed_bytes = 0;
  uint64_t disk_direct_bytes = 0;  // of ranges that a disk wrote to their destinations
};

}  // namespace obj
