// SPDX-License-Identifier: Apache-2.0
// fabric/source_use.hh -- what the directory wants one reader to do with a copy.
#pragma once

#include <cstdint>

namespace obj {

// The numbers are part of the directory's wire format. See docs/internals/reads.md.
enum class SourceUse : uint8_t {
  kAny = 0,      // the object is not being broadcast
  kSender = 1,   // read this copy
  kStandby = 2,  // read it only if the senders fail
};

}  // namespace obj
