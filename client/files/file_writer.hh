// SPDX-License-Identifier: Apache-2.0
// client/files/file_writer.hh -- writes one file: as one object, or as parts and a manifest. See
// "Files in parts" in docs/internals/folders.md.
#pragma once

#include <obj/obj.h>
#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/calls/put_calls.hh"

namespace obj::client {

// A file of known size is filled in the arena. A stream gathers each part in this process, so that
// a call of it that has failed can be repeated.
//
// Lifetime: `client` must outlive it.  Threads: one at a time.
class FileWriter {
 public:
  // REQUIRES: both options are whole and valid, and `put` has a name.
  FileWriter(obj_client* client, const obj_put_options& put, const obj_file_options& options);
  FileWriter(const FileWriter&) = delete;
  FileWriter& operator=(const FileWriter&) = delete;
  // It discards a file that close() has not stored.
  ~FileWriter();

  // These are the functions of obj.h that begin with obj_file_.
  OrStatus<std::span<std::byte>> extend(uint64_t wanted_bytes, int32_t timeout_ms);
  Status write(std::span<const std::byte> data, int32_t timeout_ms);
  Status close(int32_t timeout_ms, uint64_t* version);
  [[nodiscard]] uint64_t size_bytes() const { return size_bytes_; }
  void set_replicas(uint32_t replicas) { put_.replicas = replicas; }

  // In place of writes: the file shares the parts of that one.
  Status link(const obj_item& file, int32_t timeout_ms);

 private:
  [[nodiscard]] bool is_stream() const { return options_.size_bytes == OBJ_SIZE_UNKNOWN; }
  [[nodiscard]] bool may_have_parts() const;
  [[nodiscard]] uint64_t held_bytes() const { return size_bytes_ - (parts_ * part_bytes_); }
  Status choose_layout();
  Status begin_parts();
  Status check_parts(int32_t timeout_ms) const;

  // The next part, or with `is_named` the object of the file's name.
  template <class Call>
  Status with_object(bool is_named, uint64_t data_bytes, Call call);
  Status put(bool is_named, std::span<const iovec> data, int32_t timeout_ms);
  Status create(uint64_t data_bytes, int32_t timeout_ms);
  Status seal();
  Status store_part(std::span<const std::byte> rest, int32_t timeout_ms);

  obj_client* const client_;
  obj_put_options put_;
  const obj_file_options options_;
  // The copies of what the options have borrowed.
  const std::string name_;
  const std::optional<std::string> user_scope_;
  const std::string metadata_;
  Meanwhile is_cancelled_;  // may be empty

  uint64_t part_bytes_ = 0;  // 0: not chosen yet
  uint64_t size_bytes_ = 0;
  uint64_t parts_ = 0;                     // that are stored
  std::string scope_;                      // of the parts; empty: it has none so far
  std::unique_ptr<std::byte[]> gathered_;  // a stream's next part
  obj_buffer buffer_{};
  uint64_t version_ = 0;
  bool may_be_named_ = false;  // a manifest may name the scope
  bool is_spoiled_ = false;    // a seal has failed, and taken its bytes along
};

// obj_rename(). REQUIRES: `options` are whole.
Status rename_file(obj_client* client, const char* source, const char* target, int32_t timeout_ms,
                   obj_put_options options);

}  // namespace obj::client
