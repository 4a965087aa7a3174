// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/client.hh -- one session with a daemon, and the puts and deletes that
// measurements share.
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/outcome.hh"

namespace objbench {

class Client {
 public:
  // `requests_max`: a power of two; 0: the library's default, as for `pins_max`.
  static Outcome<Client> open(const std::string& socket, uint32_t requests_max = 0,
                              uint32_t pins_max = 0);

  Client(Client&& other) noexcept : client_(std::exchange(other.client_, nullptr)) {}
  Client& operator=(Client&&) = delete;
  ~Client() { obj_close(client_); }

  obj_client* get() const { return client_; }

  // The daemon's status report, or one of its other topics: OBJ_STATUS_...
  Outcome<nlohmann::json> status(uint32_t topic = 0) const;
  // Where the copies of an object are.
  Outcome<nlohmann::json> locate(const obj_id& id) const;
  // The daemon's test of its paths to the node at `address`.
  Outcome<nlohmann::json> test_peer(const std::string& address) const;
  // What the arena is made of, e.g. "hugetlb-2M".
  Outcome<std::string> pages() const;

 private:
  explicit Client(obj_client* client) : client_(client) {}

  obj_client* client_;
};

// A success, or "CALL: NAME OF STATUS: SENTENCE". `status` is of this thread's last call.
Outcome<void> succeeded(int status, const char* call);

std::vector<obj_id> random_ids(size_t count);

// One put, one delete at a time.
Outcome<void> put(const Client& client, const obj_id& id, std::span<const std::byte> data);
Outcome<void> put_with(const Client& client, const obj_id& id, std::span<const std::byte> data,
                       const obj_put_options& options, int32_t timeout_ms = 60'000);
Outcome<void> remove(const Client& client, const obj_id& id);

// One batch. Fails unless all of it is put.
Outcome<void> put_many(const Client& client, std::span<const obj_put_entry> entries);

// Runs `measure` on an unsealed object of `size_bytes`, then aborts the object. A baseline measured
// there uses the same kind of pages as the daemon.
Outcome<double> measure_in_arena(const Client& client, size_t size_bytes,
                                 double (*measure)(std::span<std::byte> memory));

// Collects the oldest put when all places are taken.
//
// Lifetime: ids and data of a put stay borrowed until drain(). Requests that are still in flight at
// the end go when the client does.
class PutWindow {
 public:
  PutWindow(const Client& client, size_t in_flight) : client_(client), requests_(in_flight) {}

  Outcome<void> put(const obj_id& id, std::span<const std::byte> data,
                    std::span<const std::byte> metadata = {});
  // Until everything is put.
  Outcome<void> drain();

 private:
  Outcome<void> collect(obj_request*& request);

  const Client& client_;
  std::vector<obj_request*> requests_;  // null: place free
  size_t next_ = 0;                     // the oldest
};

// Puts one object under each id, all with the same bytes.
Outcome<void> fill(const Client& client, std::span<const obj_id> ids,
                   std::span<const std::byte> data, std::span<const std::byte> metadata = {});
// The same with `size_bytes` of some data.
Outcome<void> fill(const Client& client, std::span<const obj_id> ids, size_t size_bytes);

}  // namespace objbench
