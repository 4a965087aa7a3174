// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/queue_states.hh"

#include <sys/random.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/check.hh"
#include "fabric/verbs/device/status.hh"
#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {
namespace {

constexpr uint8_t kHopsMax = 64;
constexpr uint8_t kReceiverNotReadyTimer = 12;  // 0.64 ms; nothing waits for it

ibv_mtu mtu_code(uint32_t bytes) {
  switch (bytes) {
    case 256: return IBV_MTU_256;
    case 512: return IBV_MTU_512;
    case 1024: return IBV_MTU_1024;
    case 2048: return IBV_MTU_2048;
    default: return IBV_MTU_4096;
  }
}

Result<void> modify(ibv_qp* handle, ibv_qp_attr& attributes, int mask, const char* where) {
  if (const int error = ibv().modify_qp(handle, &attributes, IBV_QP_STATE | mask); error != 0) {
    return std::unexpected(verbs_error(error, where));
  }
  return {};
}

Result<void> ready_to_send(ibv_qp& pair, const PathSettings& path, uint32_t packet_number,
                           uint8_t reads_max) {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTS;
  attributes.timeout = path.timeout_exponent;
  attributes.retry_cnt = path.retries;
  attributes.rnr_retry = 0;  // credits ensure that each SEND finds a receive
  attributes.sq_psn = packet_number;
  attributes.max_rd_atomic = reads_max;
  return modify(&pair, attributes,
                IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY | IBV_QP_SQ_PSN |
                    IBV_QP_MAX_QP_RD_ATOMIC,
                "ibv_modify_qp(RTS)");
}

}  // namespace

uint32_t random_packet_number() {
  uint32_t number = 0;
  OBJ_CHECK(::getrandom(&number, sizeof number, 0) == sizeof number);
  return number & 0xffffff;
}

Result<void> make_queue_pair(ibv_pd& domain, ibv_cq& completions, uint32_t works_max,
                             unsigned access, const PathSettings& path, ibv_qp*& pair,
                             uint32_t receives_max) {
  ibv_qp_init_attr init{};
  init.send_cq = init.recv_cq = &completions;
  init.qp_type = IBV_QPT_RC;
  init.cap = {.max_send_wr = std::max(works_max, 1u),
              .max_recv_wr = receives_max,
              .max_send_sge = 1,
              .max_recv_sge = 1,
              .max_inline_data = 0};
  pair = ibv().create_qp(&domain, &init);
  if (pair == nullptr) {
    const ErrorCode code = errno == ENOMEM ? ErrorCode::kLimit : ErrorCode::kSystem;
    const char* const where = errno == ENOMEM ? "ibv_create_qp: the device has no more queue "
                                                "pairs, or locked memory (ulimit -l) is used up"
                                              : "ibv_create_qp";
    return std::unexpected(Error{code, errno, where});
  }
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_INIT;
  attributes.pkey_index = path.pkey_index;
  attributes.port_num = path.port;
  attributes.qp_access_flags = access;
  return modify(pair, attributes, IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS,
                "ibv_modify_qp(INIT)");
}

Result<void> ready_to_receive(ibv_qp& pair, const PathSettings& path, const QueueAddress& partner,
                              const PairTerms& terms) {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTR;
  attributes.path_mtu = mtu_code(terms.mtu_bytes);
  attributes.dest_qp_num = partner.queue_number;
  attributes.rq_psn = partner.packet_number;
  attributes.max_dest_rd_atomic = terms.reads_max;
  attributes.min_rnr_timer = kReceiverNotReadyTimer;
  ibv_ah_attr& route = attributes.ah_attr;
  route.port_num = path.port;
  route.dlid = partner.lid;
  route.sl = path.service_level;
  // A global route header also on InfiniBand: some fabrics require it (IBV_QPF_GRH_REQUIRED), and
  // it is one hundredth of a packet.
  route.is_global = 1;
  std::memcpy(route.grh.dgid.raw, partner.gid.data(), partner.gid.size());
  route.grh.sgid_index = path.gid_index;
  route.grh.hop_limit = kHopsMax;
  route.grh.traffic_class = path.traffic_class;
  return modify(&pair, attributes,
                IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN |
                    IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER,
                "ibv_modify_qp(RTR)");
}

Result<void> connect_for_reading(ibv_qp& pair, const PathSettings& path, const QueueAddress& own,
                                 const QueueAddress& partner) {
  const PairTerms terms = agree(own, partner);
  // Nobody reads from this end, but devices want room for one READ.
  const auto receiving = ready_to_receive(pair, path, partner, {terms.mtu_bytes, 1});
  return receiving ? ready_to_send(pair, path, own.packet_number, terms.reads_max) : receiving;
}

int destroy_queue_pair(ibv_qp& pair, bool is_reading) {
  // The error state stops the card's work on the pair, whatever becomes of the destruction.
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_ERR;
  if (is_reading) ibv().modify_qp(&pair, &attributes, IBV_QP_STATE);
  return ibv().destroy_qp(&pair);
}

}  // namespace obj::verbs
