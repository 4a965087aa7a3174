// SPDX-License-Identifier: Apache-2.0
// base/os/spare_descriptor.hh -- one file descriptor, for when the process has no other left.
#pragma once

#include <fcntl.h>

#include "base/os/unique_fd.hh"

namespace obj {

// Whoever connects then can still be told why not. Without it he stays in the queue of the
// listener, which is ready for ever: the reactor would turn for nothing.
class SpareDescriptor {
 public:
  // `use` can open one. It must be closed on return, or there is no spare one any more.
  template <class Use>
  void lend(Use use) {
    spare_ = UniqueFd(-1);
    use();
    spare_ = open();
  }

 private:
  static UniqueFd open() { return UniqueFd(::open("/dev/null", O_RDONLY | O_CLOEXEC)); }

  UniqueFd spare_ = open();
};

}  // namespace obj
