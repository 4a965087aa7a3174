// SPDX-License-Identifier: Apache-2.0
// node/session/client_memory.hh -- a client's shared-memory file, mapped so that the client cannot
// kill objd by shrinking it. See docs/internals/buffers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/os/mapping.hh"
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
// Threads: map(), populate() and the destructor block, and may run on any thread.
class ClientMemory final : public RegisteredBuffer {
 public:
  // The limit for one process. Each buffer is a mapping, and vm.max_map_count is 65,530 by default.
  static constexpr size_t kCountMax = 16'384;

  // `seals`: the file is libobj's own, and nobody can shrink it afterwards. Without `populates` the
  // pages are mapped as they are touched. REQUIRES: extent.is_valid().
  static std::expected<std::unique_ptr<ClientMemory>, BufferRefusal> map(
      UniqueFd file, const session::BufferExtent& extent, bool seals, bool populates = true);
  ~ClientMemory() override;

  // Maps all pages, and finds out their size. Returns 0 or an errno.
  int populate();
  // How much of it lies on the system's small pages. It is empty until populate() has succeeded.
  std::optional<uint64_t> small_page_bytes() const { return small_page_bytes_; }

  bool is_intact() const override;
  const UniqueFd& file() const { return file_; }
  session::BufferExtent extent() const { return {end_offset_ - bytes().size(), bytes().size()}; }
  bool is_sealed() const { return is_sealed_; }

  struct Guard;

 private:
  ClientMemory(std::span<std::byte> bytes, Mapping mapping, uint64_t file_page_bytes, Guard& guard)
      : RegisteredBuffer(bytes),
        mapping_(std::move(mapping)),
        file_page_bytes_(file_page_bytes),
        guard_(guard) {}

  const Mapping mapping_;
  const uint64_t file_page_bytes_;
  std::optional<uint64_t> small_page_bytes_;
  Guard& guard_;
  UniqueFd file_{-1};
  bool is_sealed_ = false;
  // What the file must still have. A sealed one is not asked.
  uint64_t end_offset_ = 0;
  int64_t blocks_ = 0;
};

}  // namespace obj
