// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/name_lookup.hh -- the addresses of "HOST:PORT", without waiting for a name server.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/loop/worker_pool.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

// A name server that does not answer costs getaddrinfo() tens of seconds, and nothing can cut that
// short. So names are looked up by jobs that may hang, one at a time for each.
//
// Threads: one caller.  Limits: an entry for each name that was ever asked for.
class NameLookup {
 public:
  // `workers` outlive it. Null: it makes a pool of its own at the first name.
  explicit NameLookup(Workers* workers = nullptr) : workers_(workers) {}

  // Digits are an address at once. Of a name, the address that the last lookup found; and the next
  // one starts, so that a name that moves is followed from the second call on.
  // kTimeout: the first lookup is under way; ask again. kInvalid: see parse_socket_address().
  Result<SocketAddress> find(const std::string& text);

 private:
  struct Name {
    Result<SocketAddress> known;
    bool is_looked_up = false;  // now
  };

  Result<void> open_queue();
  void look_up(const std::string& text, Name& name);

  Workers* workers_;
  std::unique_ptr<WorkerPool> own_pool_;
  std::map<std::string, Name> names_;
  std::unique_ptr<JobQueue> queue_;
};

}  // namespace obj::ucx
