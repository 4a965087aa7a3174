// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/queue_states.hh -- takes a queue pair through its states, for objd and for
// the clients' plug-in. Each call may block for milliseconds.
#pragma once

#include <infiniband/verbs.h>

#include <cstdint>

#include "base/result.hh"
#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {

uint32_t random_packet_number();

// `access`: the IBV_ACCESS_ flags that its partner gets. If `pair` is not null after a failure,
// the caller must still destroy it. kLimit: the device has no more.
Result<void> make_queue_pair(ibv_pd& domain, ibv_cq& completions, uint32_t works_max,
                             unsigned access, const PathSettings& path, ibv_qp*& pair,
                             uint32_t receives_max = 1);
// Afterwards it answers the partner's READs.
Result<void> ready_to_receive(ibv_qp& pair, const PathSettings& path, const QueueAddress& partner,
                              const PairTerms& terms);
// Afterwards it carries out READs.
Result<void> connect_for_reading(ibv_qp& pair, const PathSettings& path, const QueueAddress& own,
                                 const QueueAddress& partner);
// Returns 0, or the errno of ibv_destroy_qp().
int destroy_queue_pair(ibv_qp& pair, bool is_reading);

}  // namespace obj::verbs
