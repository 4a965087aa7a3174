// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/newer_calls.hh -- the functions of libibverbs that rdma-core has only from
// version 32 on. They are looked up at run time, so that objd also loads, and uses TCP, on a host
// with an older one.
#pragma once

#include <dlfcn.h>
#include <infiniband/verbs.h>

namespace obj::verbs {

struct NewerCalls {
  decltype(&::_ibv_query_gid_ex) query_gid;
  decltype(&::ibv_reg_mr_iova2) register_region;

  // Without them list_devices() finds none, so nothing calls them.
  [[nodiscard]] bool are_there() const {
    return query_gid != nullptr && register_region != nullptr;
  }
};

// Threads: any.
inline const NewerCalls& newer_calls() {
  static const NewerCalls calls{
      reinterpret_cast<decltype(NewerCalls::query_gid)>(::dlsym(RTLD_DEFAULT, "_ibv_query_gid_ex")),
      reinterpret_cast<decltype(NewerCalls::register_region)>(
          ::dlsym(RTLD_DEFAULT, "ibv_reg_mr_iova2"))};
  return calls;
}

}  // namespace obj::verbs
