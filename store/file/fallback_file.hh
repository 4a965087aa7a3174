// SPDX-License-Identifier: Apache-2.0
// store/file/fallback_file.hh -- the preallocated file for objects that memory has no room for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "store/file/file_room.hh"

namespace obj {

// Has no name, so it ends with the last process that has it open; and all of its blocks, so that a
// disk that fills up does not matter to it. What is where in it: FileRoom.
//
// Never mapped, since any client that may write to it can cut it short: whoever reads what is not
// there any more must get an error and not SIGBUS.
//
// Threads: any; zero(), read() and write() block for as long as the file system does.
class FallbackFile {
 public:
  // Whether files can be made there; else the sentence that create() would have for it.
  static std::expected<void, std::string> look_for(const std::string& directory);
  // On failure: a sentence with cause and mend. REQUIRES: size_bytes is a multiple of
  // FileRoom::kGranuleBytes, and not 0.
  static std::expected<FallbackFile, std::string> create(const std::string& directory,
                                                         uint64_t size_bytes);

  // An empty file in the first of the directories that is on a local disk. It has only the blocks
  // that are in use, so a write may find the disk full, and no client may write to it.
  static std::optional<FallbackFile> create_sparse(std::span<const std::string> directories,
                                                   uint64_t size_bytes);

  // Of a file that one of these two has made, perhaps in a predecessor.
  FallbackFile(UniqueFd read_write, UniqueFd read_only, uint64_t size_bytes, bool is_sparse = false)
      : read_write_file_(std::move(read_write)),
        read_only_file_(std::move(read_only)),
        size_bytes_(size_bytes),
        is_sparse_(is_sparse) {}

  // From now on the range holds zeros; only a sparse file frees its blocks. kSystem: it is as it
  // was, or in part.
  Result<void> zero(const FileRange& range) const;
  // Fills `target` from `offset` on. kSystem; kNotFound: a client has cut it off.
  Result<void> read(uint64_t offset, std::span<std::byte> target) const;
  // kSystem: some of it may be there.
  Result<void> write(uint64_t offset, std::span<const std::byte> bytes) const;

  bool is_sparse() const { return is_sparse_; }
  // A sparse file leaves the last part of its disk to others.
  bool can_grow(uint64_t bytes) const;
  // For messages.
  std::string directory() const;

  uint64_t size_bytes() const { return size_bytes_; }
  // How much of it is there: less than that once a client has cut it short.
  uint64_t whole_bytes() const;
  // Makes it whole again: what was cut off is zeros. kSystem.
  Result<void> make_whole();
  // How often that was done.
  uint64_t mends() const { return mends_; }

  const UniqueFd& read_write_file() const { return read_write_file_; }
  const UniqueFd& read_only_file() const { return read_only_file_; }

 private:
  UniqueFd read_write_file_;
  UniqueFd read_only_file_;
  uint64_t size_bytes_;
  bool is_sparse_;
  uint64_t mends_ = 0;
};

}  // namespace obj
