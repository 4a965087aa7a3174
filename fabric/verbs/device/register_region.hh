// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/register_region.hh -- one registration, for objd and the clients' plug-in.
#pragma once

#include <infiniband/verbs.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <span>

#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {

// ibv_reg_mr_iova2() drops optional flags on kernels that lack them; some drivers refuse them.
// Other cards have no strict ordering, and refuse a registration without the flag.
// Null: see errno.
inline ibv_mr* register_region(ibv_pd& domain, std::span<std::byte> memory, int access) {
  const auto attempt = [&](int flags) {
    return ibv().reg_mr_iova2(&domain, memory.data(), memory.size(),
                              reinterpret_cast<uintptr_t>(memory.data()),
                              static_cast<unsigned>(flags));
  };
  ibv_mr* const region = attempt(access);
  const bool is_relaxed = (access & IBV_ACCESS_RELAXED_ORDERING) != 0;
  if (region != nullptr || (is_relaxed ? errno == ENOMEM : errno != EOPNOTSUPP)) return region;
  return attempt(access ^ IBV_ACCESS_RELAXED_ORDERING);
}

}  // namespace obj::verbs
