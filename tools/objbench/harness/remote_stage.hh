// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/remote_stage.hh -- two nodes to measure on, and objects whose bytes can be
// checked.
#pragma once

#include <obj/obj.h>
#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/figure.hh"
#include "tools/outcome.hh"

namespace objbench {

// Two nodes with CPUs of their own, and a client of each. They know each other and have exchanged
// an object.
struct RemoteStage {
  Client& source;
  Client& reader;
  pid_t source_pid;
};

struct RemoteStageOptions {
  uint64_t memory_bytes = uint64_t{256} << 20;  // of each node's arena
  std::string transports = "tcp";               // UCX_TLS
  std::string address = "127.0.0.1";            // that both listen on
  std::vector<std::string> arguments = {};      // of both objd
  bool reader_has_directory = false;            // else the source runs it
};

// Starts both, measures, and stops them. Where that fails because one died, the sentence says how.
Outcome<Measurement> on_remote_stage(
    const Surroundings& surroundings, const RemoteStageOptions& options,
    const std::function<Outcome<Measurement>(const RemoteStage&)>& measure);

// Gets an object that is not here: us until its bytes can be read. Checks them, untimed.
// With a ticket, the get uses it.
Outcome<double> timed_get_us(const Client& reader, const obj_id& id, size_t size_bytes,
                             const obj_ticket* ticket = nullptr);

// Puts an object under each id. First and last bytes tell the objects apart; see is_whole().
Outcome<void> store_marked(const Client& client, std::span<const obj_id> ids, size_t size_bytes);

// Until the directory knows so many copies of the object.
Outcome<void> wait_for_copies(const Client& client, const obj_id& id, size_t copies);

// Whether a view has the bytes that store_marked() put.
Outcome<void> is_whole(const obj_view& view, const obj_id& id, size_t size_bytes);

// Frees objects on all nodes.
Outcome<void> remove_all(const Client& client, std::span<const obj_id> ids);

}  // namespace objbench
