// SPDX-License-Identifier: Apache-2.0
// fabric/direct/batch.hh -- the reader's side of one batch: sends the asks, and receives the answer
// straight into their destinations. libobj and objd both use it.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <span>
#include <vector>

#include "base/result.hh"
#include "fabric/direct/wire.hh"

namespace obj::direct {

// The answers on a socket come in the order of the batches. After any error the socket is useless.
// A batch that is used again allocates only if it grows.
//
// Threads: one at a time.
class Batch {
 public:
  // Never waits. `reads` must stay until the batch is complete. `is_alone`: nothing is sent behind
  // it before then, so a single ask can take its head and its bytes in one system call.
  // kDisconnected. REQUIRES: 1 to kAsksMax reads.
  Result<void> send(int socket, std::span<Read> reads, bool is_alone);

  // Makes one recvmsg(2) with these flags, and returns how many bytes came; 0: none yet. It writes
  // only within the destinations, whatever the holder sends.
  // kDisconnected, also for a destination that is not writable. kInvalid: the answer is malformed.
  // REQUIRES: !is_complete().
  Result<size_t> receive(int socket, int flags);

  // Each read has its head, and each hit its bytes.
  [[nodiscard]] bool is_complete() const { return has_heads_ && next_ == parts_.size(); }

 private:
  bool take_heads(size_t early_bytes);
  void advance(size_t bytes);

  std::span<Read> reads_;
  std::vector<Ask> asks_;
  std::vector<Head> heads_;
  std::vector<iovec> parts_;  // where the next bytes go, from next_ on
  size_t next_ = 0;
  size_t missing_head_bytes_ = 0;
  bool has_heads_ = true;
};

}  // namespace obj::direct
