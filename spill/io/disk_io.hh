// SPDX-License-Identifier: Apache-2.0
// spill/io/disk_io.hh -- seam: files and their bytes. io_uring, a pool of threads, or a test's
// fake.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/result.hh"

namespace obj {

// A file or directory that was opened through a DiskIo, which knows it by this number.
using DiskFile = uint32_t;

// Who posts orders. Called from DiskIo's progress(), never from inside post() or submit().
class DiskCompletions {
 public:
  virtual ~DiskCompletions() = default;
  // `bytes`: how many of a read or write were done, maybe fewer than asked for. Only then, or after
  // an error, the memory is the poster's again.
  virtual void on_disk_done(uint64_t cookie, const Result<uint64_t>& bytes) = 0;
};

struct DiskOrder {
  enum class Kind : uint8_t {
    kRead,
    kWrite,
    kSync,  // of data: what was written before is durable; a directory's: its names
    // Room for [offset, offset + size_bytes), which the file then has as its size. This and kPunch
    // fail with EOPNOTSUPP on some file systems.
    kAllocate,
    kPunch,  // gives the room back; the bytes read as zero
    // Of files in the directory `file`, by `name`:
    kCreate,  // a new one, to read and write: `opened`
    kOpen,    // to read: `opened`
    kRemove,
    // Fails with ENOENT if the file, or directory, has no name any more: it was removed, and what
    // is written to it is lost. With `name`, the path by which the directory `file` was opened,
    // also if that leads elsewhere now: another file system was mounted there.
    kCheckName,
  };
  Kind kind = Kind::kRead;
  DiskFile file = 0;
  uint64_t offset = 0;
  uint64_t size_bytes = 0;
  std::byte* memory = nullptr;  // size_bytes: read into, or written from
  const char* name = nullptr;   // stays until the completion
  DiskFile* opened = nullptr;   // set before the completion
  uint64_t cookie = 0;          // the poster's

  DiskCompletions* poster = nullptr;  // who hears of it; lives until then
};

struct DiskRoom {
  uint64_t total_bytes = 0;
  uint64_t available_bytes = 0;  // to this user
};

// The process, or the machine, has no descriptor left: nothing is wrong with the file.
inline bool is_out_of_files(const Error& error) {
  return error.system_errno == EMFILE || error.system_errno == ENFILE;
}

// The file, or the directory that it should be in, has no name any more. A server (NFS) then does
// not know what was opened before.
inline bool is_removed(const Error& error) {
  return error.system_errno == ENOENT || error.system_errno == ESTALE;
}

inline bool is_unsupported(const Error& error) { return error.system_errno == EOPNOTSUPP; }

// What the kernel says of a place that the medium cannot write or read. It says the same of a disk
// that is gone.
inline bool is_of_medium(const Error& error) {
  return error.system_errno == EIO || error.system_errno == ENODATA ||
         error.system_errno == EILSEQ || error.system_errno == EREMOTEIO;
}

// Threads: one. Memory, offsets and sizes of reads and writes are multiples of 4096.
// Errors: kSystem with the errno; kLimit if the disk is full (ENOSPC, EDQUOT).
class DiskIo : public EventSource {
 public:
  // For starts, since they block.
  virtual Result<DiskFile> open_directory(const std::string& path) = 0;
  // The text that was first given to that name, on whatever machine: `text`, or an earlier
  // caller's. Never a part of one. REQUIRES: 1 to 255 bytes, none of them 0.
  virtual Result<std::string> settle_text(DiskFile directory, const std::string& name,
                                          const std::string& text) = 0;
  // Held until the process ends or the lock file is closed. kExists: another process has it.
  virtual Result<DiskFile> lock(DiskFile directory, const std::string& name) = 0;
  virtual Result<std::vector<std::string>> list(DiskFile directory) = 0;
  enum class Open : uint8_t { kCreate, kReadWrite, kReadOnly };
  virtual Result<DiskFile> open_file(DiskFile directory, const std::string& name, Open how) = 0;
  virtual Result<uint64_t> file_bytes(DiskFile file) = 0;
  virtual Result<void> remove_file(DiskFile directory, const std::string& name) = 0;
  // Blocks the first time only. Later it tells what was found after the last call, since a server
  // that is gone does not answer.
  virtual Result<DiskRoom> room(DiskFile directory) = 0;
  // REQUIRES: nothing in flight for it.
  virtual void close_file(DiskFile file) = 0;
  // The same for a segment, without blocking: a close may wait for a server, or free the blocks of
  // an unlinked file.
  virtual void close_in_background(DiskFile file) = 0;

  // A disk on the same files, with which another thread makes the calls that block. Null: there is
  // none.
  virtual std::unique_ptr<DiskIo> open_companion() { return nullptr; }
  // Takes over a file that the companion has opened, and returns its number here.
  virtual DiskFile adopt(DiskIo& /*companion*/, DiskFile file) { return file; }

  // For starts: as an order, but waits for it. Returns bytes done.
  virtual Result<uint64_t> run_now(const DiskOrder& order) = 0;

  // Each gets one completion, later. Posted together, they go to the kernel together at submit().
  // REQUIRES: it names its poster.
  virtual void post(const DiskOrder& order) = 0;
  virtual void submit() = 0;
  // Memory from which most of the bytes come: the driver may pin it once instead of for each order.
  // Call once, before the first post(). REQUIRES: the memory outlives this.
  virtual void register_memory(std::span<const std::span<std::byte>> memory) = 0;
  // "io_uring" or "threads".
  virtual const char* name() const = 0;
};

}  // namespace obj
