// SPDX-License-Identifier: Apache-2.0
// client/direct/direct_reads.hh -- what one session keeps for reading straight from other nodes.
// See docs/internals/direct.md.
#pragma once

#include "client/direct/connections.hh"
#include "client/direct/holder_hints.hh"
#include "client/session/layout.hh"

namespace obj::client {

// Threads: any.
struct DirectReads {
  DirectConnections connections;
  session::SegmentHeader& segment;  // has the counts
  HolderHints hints{};
};

}  // namespace obj::client
