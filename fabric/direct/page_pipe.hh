// SPDX-License-Identifier: Apache-2.0
// fabric/direct/page_pipe.hh -- sends memory to a socket without a copy: vmsplice(2), then
// splice(2).
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <span>

#include "base/os/unique_fd.hh"

namespace obj::direct {

// The kernel reads the memory at any time until the peer has received it. Where it gives no pipe or
// refuses the calls, the bytes are copied.
//
// REQUIRES: the process ignores SIGPIPE.  Threads: one.
class PagePipe {
 public:
  PagePipe();

  // As send(2), to a socket that does not block.
  // REQUIRES: `data` is not empty; if the last call left some of its own, it is that rest.
  ssize_t send(int socket, std::span<const std::byte> data);

 private:
  ssize_t splice(int socket, std::span<const std::byte> data);

  UniqueFd outlet_{-1};
  UniqueFd inlet_{-1};
  bool works_ = false;
  size_t filled_bytes_ = 0;  // the first of that rest are in the pipe
};

}  // namespace obj::direct
