// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/round_trips.hh -- baselines: a request to another process and its
// answer.
#pragma once

#include <cstdint>

#include "tools/outcome.hh"

namespace objbench {

// p50 in ns of a round trip of 64-byte entries through two base/containers/spsc_ring.hh between two
// spinning processes: what the cheapest possible message to another process costs on this machine.
Outcome<double> ring_round_trip_ns();

// p50 in us of a round trip over two eventfds between two processes that sleep in read(2), with
// `pause_us` of silence between round trips, so that the cores have gone idle as they do between
// the operations that it is compared with.
Outcome<double> eventfd_ping_pong_us(uint32_t round_trips, uint32_t pause_us);

}  // namespace objbench
