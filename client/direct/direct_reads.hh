// SPDX-License-Identifier: Apache-2.0
// client/direct/direct_reads.hh -- what one session keeps for reading straight from other nodes.
// See docs/internals/direct.md.
#pragma once

#include <cstdint>
#include <mutex>

#include "client/direct/connections.hh"
#include "client/direct/holder_hints.hh"
#include "client/session/layout.hh"

namespace obj::client {

// Threads: any.
struct DirectReads {
  // Calls `use` with the hints, as their only writer.
  template <class Use>
  auto with_hints(Use use) {
    const std::lock_guard lock(mutex);
    return use(hints);
  }

  DirectConnections connections;
  session::SegmentHeader& segment;  // has the counts
  std::mutex mutex{};
  HolderHints hints{};
};

}  // namespace obj::client
