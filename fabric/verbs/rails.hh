// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/rails.hh -- the ports of this node that reads use, and how busy each is.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "fabric/pull/rate_meter.hh"
#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {

// One port. A lost one keeps its place, so that numbers stay what they are.
struct Rail {
  std::string name{};
  std::string why_closed{};            // empty while the adapter is open
  bool is_spare = false;               // carries reads only to owners that no other rail reaches
  bool is_further = false;             // as in ChosenPort
  std::unique_ptr<Adapter> adapter{};  // null until the port was first opened
  // Of all lanes on it.
  uint64_t bytes = 0;  // posted or waiting to be
  uint64_t operations = 0;
  RateMeter meter{};

  bool is_open() const { return why_closed.empty(); }
  // Why it carries no reads now; empty: it can.
  const std::string& obstacle() const { return is_open() ? adapter->facts().obstacle : why_closed; }
  bool is_usable() const { return obstacle().empty(); }

  void on_post(uint64_t size_bytes, uint64_t now_ns) {
    meter.on_post(operations == 0, now_ns);
    operations++;
    bytes += size_bytes;
  }
  void on_complete(uint64_t size_bytes, bool is_good, uint64_t now_ns) {
    operations--;
    bytes -= size_bytes;
    meter.on_complete(is_good ? size_bytes : 0, operations == 0, now_ns);
  }
};

using Rails = std::vector<Rail>;  // fixed after construction; at most kMemoriesMax

}  // namespace obj::verbs
