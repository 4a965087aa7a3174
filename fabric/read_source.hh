// SPDX-License-Identifier: Apache-2.0
// fabric/read_source.hh -- seam: what of this node others may read, for data planes in which the
// owner's process answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/source.hh"
#include "fabric/read_transport.hh"
#include "fabric/record_source.hh"

namespace obj {

// Threads: the reactor thread.
class ReadSource {
 public:
  struct Held {
    std::span<const std::byte> ready;  // the valid bytes of the extent, from its start
    SlotSighting sighting;
  };

  virtual ~ReadSource() = default;

  // The copy, sealed or still being filled; its node and offset are ignored. Until the
  // let_go() that answers it, its memory is not given to anything else; holds of one copy add up.
  // kStale: may_read() refuses it.
  virtual Result<Held> hold(const RemoteCopy& copy) = 0;
  virtual void let_go(uint32_t slot, uint64_t generation) = 0;

  // Somebody says that it is reading this copy in several reads, which we do not see: evict others
  // first for a while. Promises nothing. Any slot, any generation, any thread.
  virtual void lease(uint32_t slot, uint64_t generation) = 0;

  // The copy was replaced, and its memory stays for the reads that have begun. A pin that was
  // stored before a call that returns true is valid. Any thread.
  virtual bool is_kept(uint32_t /*slot*/, uint64_t /*generation*/) { return false; }

  // The same look without a hold.
  virtual Result<SlotSighting> look(const RemoteCopy& copy) = 0;

  // Serves the copies that are outside the arena. Null: there are none.
  virtual RecordSource* records() { return nullptr; }

  // A client of another node has read this copy by itself. Any slot, any generation.
  virtual void on_used(uint32_t /*slot*/, uint64_t /*generation*/) {}

  // The transport has taken this many bytes of a held copy to send them. For the metrics.
  virtual void on_sent(uint64_t /*size_bytes*/) {}
};

}  // namespace obj
