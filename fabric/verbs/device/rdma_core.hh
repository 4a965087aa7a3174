// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/rdma_core.hh -- the functions of libibverbs and librdmacm, looked up at run
// time. Only the site's rdma-core has the drivers of its cards, so no package of objd brings one.
// On a host with none, or with one before version 32, the programs still load, and use TCP.
#pragma once

#include <dlfcn.h>
#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include <cstdint>

namespace obj::verbs {

// A library from wherever the loader finds it. It is never closed.
class LateLibrary {
 public:
  // In a client, the plug-in has loaded it, and its symbols stay out of the program's scope.
  explicit LateLibrary(const char* name) : handle_(::dlopen(name, RTLD_NOW | RTLD_NOLOAD)) {
    if (handle_ == nullptr) handle_ = ::dlopen(name, RTLD_NOW | RTLD_GLOBAL);
  }

  // False: some functions are null, so call none.
  [[nodiscard]] bool is_whole() const { return is_whole_; }

 protected:
  // As with a linked library, the program's own and preloaded functions go first.
  void* find(const char* name) {
    void* function = ::dlsym(RTLD_DEFAULT, name);
    if (function == nullptr && handle_ != nullptr) function = ::dlsym(handle_, name);
    is_whole_ &= function != nullptr;
    return function;
  }

 private:
  void* handle_;
  bool is_whole_ = true;
};

#define OBJ_LATE_FUNCTION(prefix, name) \
  decltype(&::prefix##name) name = reinterpret_cast<decltype(name)>(find(#prefix #name))

// Posting and polling are inline functions, which go straight to the driver.
struct LibIbverbs : LateLibrary {
  LibIbverbs() : LateLibrary("libibverbs.so.1") {}

  OBJ_LATE_FUNCTION(ibv_, ack_async_event);
  OBJ_LATE_FUNCTION(ibv_, ack_cq_events);
  OBJ_LATE_FUNCTION(ibv_, alloc_pd);
  OBJ_LATE_FUNCTION(ibv_, close_device);
  OBJ_LATE_FUNCTION(ibv_, create_comp_channel);
  OBJ_LATE_FUNCTION(ibv_, create_cq);
  OBJ_LATE_FUNCTION(ibv_, create_qp);
  OBJ_LATE_FUNCTION(ibv_, dealloc_pd);
  OBJ_LATE_FUNCTION(ibv_, dereg_mr);
  OBJ_LATE_FUNCTION(ibv_, destroy_comp_channel);
  OBJ_LATE_FUNCTION(ibv_, destroy_cq);
  OBJ_LATE_FUNCTION(ibv_, destroy_qp);
  OBJ_LATE_FUNCTION(ibv_, event_type_str);
  OBJ_LATE_FUNCTION(ibv_, free_device_list);
  OBJ_LATE_FUNCTION(ibv_, get_async_event);
  OBJ_LATE_FUNCTION(ibv_, get_cq_event);
  OBJ_LATE_FUNCTION(ibv_, get_device_list);
  OBJ_LATE_FUNCTION(ibv_, get_device_name);
  OBJ_LATE_FUNCTION(ibv_, modify_qp);
  OBJ_LATE_FUNCTION(ibv_, open_device);
  OBJ_LATE_FUNCTION(ibv_, port_state_str);
  OBJ_LATE_FUNCTION(ibv_, query_device);
  OBJ_LATE_FUNCTION(ibv_, query_pkey);
  OBJ_LATE_FUNCTION(ibv_, query_port);
  OBJ_LATE_FUNCTION(ibv_, reg_mr_iova2);
  OBJ_LATE_FUNCTION(ibv_, wc_status_str);
  OBJ_LATE_FUNCTION(_ibv_, query_gid_ex);
};

struct LibRdmacm : LateLibrary {
  LibRdmacm() : LateLibrary("librdmacm.so.1") {}

  OBJ_LATE_FUNCTION(rdma_, bind_addr);
  OBJ_LATE_FUNCTION(rdma_, create_event_channel);
  OBJ_LATE_FUNCTION(rdma_, create_id);
  OBJ_LATE_FUNCTION(rdma_, destroy_event_channel);
  OBJ_LATE_FUNCTION(rdma_, destroy_id);
};

#undef OBJ_LATE_FUNCTION

// Threads: any. A device is listed only if the library is whole, so its user need not ask.
inline const LibIbverbs& ibv() {
  static const LibIbverbs library;
  return library;
}

inline const LibRdmacm& rdmacm() {
  static const LibRdmacm library;
  return library;
}

// Replaces the macro ibv_query_port(), which names a symbol of the library. That symbol is the old
// form of the call, and omits the newer attributes. Returns 0 or an errno.
inline int query_port(ibv_context& context, uint8_t port, ibv_port_attr& attributes) {
  attributes = {};
  if (const verbs_context* const driver = verbs_get_ctx_op(&context, query_port)) {
    return driver->query_port(&context, port, &attributes, sizeof attributes);
  }
  return ibv().query_port(&context, port, reinterpret_cast<_compat_ibv_port_attr*>(&attributes));
}

}  // namespace obj::verbs
