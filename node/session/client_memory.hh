// SPDX-License-Identifier: Apache-2.0
// node/session/client_memory.hh -- a client's shared-memory file, mapped so that the client cannot
// kill objd by shrinking it. See docs/internals/buffers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>

#include "base/os/unique_fd.hh"
#include "client/session/hello.hh"
#include "node/base/buffer_table.hh"

namespace obj {

struct BufferRefusal {
  session::BufferStatus status;
  std::string text;  // cause and fix
};

// The first one installs a handler of SIGBUS for the process. A fault in the mapping puts private
// memory in its place, and the access goes on there. All other faults go to the handler before it.
//
// Threads: map() and the destructor block, and may run on any thread.
class ClientMemory final : public RegisteredBuffer {
 public:
  // The limit for one process. Each buffer is a mapping, and vm.max_map_count is 65,530 by default.
  static constexpr size_t kCountMax = 16'384;

  // `seals`: the file is libobj's own, and nobody can shrink it afterwards. Without `populates` the
  // pages are mapped as they are touched. REQUIRES: extent.is_valid().
  static std::expected<std::unique_ptr<ClientMemory>, BufferRefusal> map(
      UniqueFd file, const session::BufferExtent& extent, bool seals, bool populates = true);
  ~ClientMemory() override;

  bool is_intact() const override;
  const UniqueFd& file() const { return file_; }
  session::BufferExtent extent() const { return {end_offset_ - bytes().size(), bytes().size()}; }
  bool is_sealed() const { return is_sealed_; }

  struct Guard;

 private:
  ClientMemory(std::span<std::byte> bytes, std::span<std::byte> pages, Guard& guard)
      : RegisteredBuffer(bytes), pages_(pages), guard_(guard) {}

  const std::span<std::byte> pages_;  // the whole mapping
  Guard& guard_;
  UniqueFd file_{-1};
  bool is_sealed_ = false;
  // What the file must still have. A sealed one is not asked.
  uint64_t end_offset_ = 0;
  int64_t blocks_ = 0;
};

}  // namespace obj
