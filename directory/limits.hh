// SPDX-License-Identifier: Apache-2.0
// directory/limits.hh -- what a client and the directory must agree on.
#pragma once

#include <cstdint>

namespace obj::directory {

// Of one client. One that exceeds it is hung up on, so it holds back what is beyond.
inline constexpr uint32_t kSubscriptionsMax = 1u << 17;

// From this size on, the directory assigns senders to simultaneous readers.
inline constexpr uint64_t kBroadcastBytesMin = uint64_t{4} << 20;

}  // namespace obj::directory
