// SPDX-License-Identifier: Apache-2.0
// The calls of libibverbs that a client's plug-in makes, for one device that completes at once.
// They replace the library's in this program. Like InstantAdapter, the device copies the lines of
// the table and not the objects.
#include <infiniband/verbs.h>

#include <cstring>
#include <utility>

#include "fabric/verbs/memory_layout.hh"

namespace obj {
namespace {

// Its own cache line, since each thread has one.
struct alignas(64) InstantCompletions : ibv_cq {
  int count = 0;
};

int post_at_once(ibv_qp* pair, ibv_send_wr* work, ibv_send_wr**) {
  for (; work != nullptr; work = work->next) {
    const ibv_sge& piece = *work->sg_list;
    if (piece.length > verbs::kSlotBytes) continue;
    // NOLINTBEGIN(performance-no-int-to-ptr): verbs passes addresses as numbers
    std::memcpy(reinterpret_cast<void*>(piece.addr),
                reinterpret_cast<const void*>(work->wr.rdma.remote_addr), piece.length);
    // NOLINTEND(performance-no-int-to-ptr)
  }
  static_cast<InstantCompletions*>(pair->send_cq)->count = 1;
  return 0;
}

int poll_at_once(ibv_cq* queue, int, ibv_wc* completion) {
  completion->status = IBV_WC_SUCCESS;
  return std::exchange(static_cast<InstantCompletions*>(queue)->count, 0);
}

template <class Object>
int destroyed(Object* object) {
  delete object;
  return 0;
}

}  // namespace
}  // namespace obj

ibv_fork_status ibv_is_fork_initialized() { return IBV_FORK_UNNEEDED; }

ibv_device** ibv_get_device_list(int* count) {
  static ibv_device device{};
  static ibv_device* list = &device;
  *count = 1;
  return &list;
}
void ibv_free_device_list(ibv_device**) {}
const char* ibv_get_device_name(ibv_device*) { return "instant0"; }

ibv_context* ibv_open_device(ibv_device*) {
  auto* const context = new ibv_context{};
  context->ops.post_send = obj::post_at_once;
  context->ops.poll_cq = obj::poll_at_once;
  return context;
}
int ibv_close_device(ibv_context* context) { return obj::destroyed(context); }

ibv_pd* ibv_alloc_pd(ibv_context* context) { return new ibv_pd{context, 0}; }
int ibv_dealloc_pd(ibv_pd* domain) { return obj::destroyed(domain); }

#undef ibv_reg_mr
ibv_mr* ibv_reg_mr(ibv_pd*, void*, size_t, int) { return new ibv_mr{}; }
int ibv_dereg_mr(ibv_mr* region) { return obj::destroyed(region); }

ibv_comp_channel* ibv_create_comp_channel(ibv_context* context) {
  return new ibv_comp_channel{context, -1, 0};
}
int ibv_destroy_comp_channel(ibv_comp_channel* channel) { return obj::destroyed(channel); }

ibv_cq* ibv_create_cq(ibv_context* context, int, void*, ibv_comp_channel*, int) {
  auto* const queue = new obj::InstantCompletions{};
  queue->context = context;
  return queue;
}
int ibv_destroy_cq(ibv_cq* queue) {
  return obj::destroyed(static_cast<obj::InstantCompletions*>(queue));
}

ibv_qp* ibv_create_qp(ibv_pd* domain, ibv_qp_init_attr* attributes) {
  auto* const pair = new ibv_qp{};
  pair->context = domain->context;
  pair->send_cq = attributes->send_cq;
  return pair;
}
int ibv_modify_qp(ibv_qp*, ibv_qp_attr*, int) { return 0; }
int ibv_destroy_qp(ibv_qp* pair) { return obj::destroyed(pair); }
