// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put.hh -- what the puts of a file, a folder and a batch share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/io/stored_files.hh"

namespace objctl {

struct PutOptions {
  std::string file;                  // "-": standard input
  std::optional<ObjectName> object;  // nothing: a random id
  std::string metadata;              // text, or @FILE
  bool no_progress = false;
  std::string name{};   // to store with the object; empty: none
  std::string scope{};  // empty: $OBJD_SCOPE, if that is set
  bool cache = false;
  uint32_t replicas = 0;  // 0: one, or what a replace inherits
  bool durable = false;
  double ttl_s = 0;  // 0: none
  bool replace = false;
  std::optional<uint64_t> if_version{};  // 0: there must be no object
  bool inherits = true;                  // a replace takes over what the options do not name
  bool removes_others = false;           // --delete
  // Every put is kept and exclusive, so these two can only contradict other options.
  bool says_keep = false;
  bool says_exclusive = false;
};

// Puts objects that are filled in place. Its end aborts the object of a put that has failed.
class ObjectWriter {
 public:
  using Fill = std::function<Outcome<void>(std::span<std::byte>)>;

  ObjectWriter(Session session, const GlobalOptions& global)
      : session_(std::move(session)), global_(global) {}

  const Session& session() const { return session_; }
  StoredFiles files() const { return {session_, global_}; }

  // Frees the parts of `old`, if options.if_version names it.
  // REQUIRES: the options have an object, and no earlier put has failed.
  Outcome<void> put(const PutOptions& options, uint64_t size_bytes, const std::string& metadata,
                    const Fill& fill, const StoredFile& old);
  // Of the last put, if it has sealed its object; it may have failed later.
  std::optional<uint64_t> version() const { return version_; }
  // A put has failed that may have taken effect.
  bool is_unknown() const { return is_unknown_; }

 private:
  std::optional<uint64_t> version_;
  bool is_unknown_ = false;
  // An interrupted request borrows these three until the session ends.
  uint64_t sealed_ = 0;
  obj_id id_ = {};
  obj_buffer buffer_ = {};
  Session session_;
  const GlobalOptions& global_;
};

Outcome<int> put_folder(const PutOptions& options, const GlobalOptions& global);

// Declares the options that both commands have, and checks them together.
void add_put_options(CLI::App& app, PutOptions& options);
Problem check_put_options(const PutOptions& options);

Outcome<std::string> metadata_of(const PutOptions& options);

// No object can be larger than the arena; if objd does not say how large that is, half of memory.
uint64_t size_bytes_max(const Session& session);

int32_t default_timeout_ms(const PutOptions& options, uint64_t size_bytes);

// The result borrows the text of `options`.
obj_put_options library_options(const PutOptions& options);

}  // namespace objctl
