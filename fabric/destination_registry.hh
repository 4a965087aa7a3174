// SPDX-License-Identifier: Apache-2.0
// fabric/destination_registry.hh -- seam: tells the RDMA cards of memory outside the arena that
// reads go to. See docs/internals/buffers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

namespace obj {

// Bytes of reads to such memory that were meant for RDMA.
struct DestinationCounters {
  uint64_t direct_bytes = 0;    // into registered buffers: no CPU copies them
  uint64_t staged_bytes = 0;    // into range lanes, from where the client copies them
  uint64_t bypassed_bytes = 0;  // given to another transport
};

// A read into memory that a card has refused, or that was never added, takes another transport.
//
// Threads: the core's thread. A `done` is never called from inside these calls, nor after the
//          registry's destruction.
class DestinationRegistry {
 public:
  using Done = std::move_only_function<void()>;

  virtual ~DestinationRegistry() = default;

  // Registers the memory, and calls `done` when each card has taken or refused it. Without a
  // `done` it is staging memory, which the first read into it registers.
  // REQUIRES: it is not empty, overlaps no other, and stays mapped until remove() is done.
  virtual void add(std::span<std::byte> memory, Done done) = 0;
  // Calls `done` when the reads into the memory have ended and no card can reach it.
  // REQUIRES: it was added, and any `done` of that has been called.
  virtual void remove(std::span<std::byte> memory, Done done) = 0;

  virtual const DestinationCounters& counters() const = 0;
};

}  // namespace obj
