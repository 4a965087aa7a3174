// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put.hh -- what the puts of a file, a folder and a batch share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/io/input.hh"
#include "tools/objctl/io/session.hh"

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

Outcome<int> put_folder(const PutOptions& options, const GlobalOptions& global);

// Declares the options that both commands have, and checks them together.
void add_put_options(CLI::App& app, PutOptions& options);
Problem check_put_options(const PutOptions& options);

Outcome<std::string> metadata_of(const PutOptions& options);

// No object can be larger than the arena; if objd does not say how large that is, half of memory.
uint64_t size_bytes_max(const Session& session);

int32_t default_timeout_ms(const PutOptions& options, uint64_t size_bytes);

// Stores the input as a file, which may have parts, and returns its version.
Outcome<uint64_t> put_file(const Session& session, obj_put_options how, Input& input,
                           const std::string& metadata, int32_t timeout_ms, Progress& progress,
                           const GlobalOptions& global);

// The result borrows the text of `options`.
obj_put_options library_options(const PutOptions& options);

}  // namespace objctl
