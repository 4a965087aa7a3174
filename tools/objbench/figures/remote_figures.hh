// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/remote_figures.hh -- the figures of two nodes. What each is:
// figure_registry.cc.
#pragma once

#include "tools/objbench/harness/figure.hh"

namespace objbench {

inline constexpr uint64_t kMiB = uint64_t{1} << 20;

// large_pull_figures.cc
Outcome<Measurement> measure_tcp_pull_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_pull_1g(const Surroundings& surroundings);
Outcome<Measurement> measure_shm_pull_64m(const Surroundings& surroundings);

// small_pull_figures.cc
Outcome<Measurement> measure_tcp_multi_get_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_get_4k_cached(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_get_4k_cold(const Surroundings& surroundings);

// range_figures.cc
Outcome<Measurement> measure_tcp_ranges_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_ranges_128k(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_registered_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_registered_128k(const Surroundings& surroundings);

// lookup_figure.cc
Outcome<Measurement> measure_lookup_128(const Surroundings& surroundings);

// pool_figure.cc
Outcome<Measurement> measure_pooled_puts_1m(const Surroundings& surroundings);

// verbs_figures.cc
Outcome<Measurement> measure_verbs_pull_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_get_4k_cached(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_get_4k_cold(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_multi_get_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_source_cpu(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_registered_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_registered_128k(const Surroundings& surroundings);

// broadcast_figures.cc
Outcome<Measurement> measure_broadcast_holder_bytes(const Surroundings& surroundings);
Outcome<Measurement> measure_broadcast_64m(const Surroundings& surroundings);

// sharing_figures.cc
Outcome<Measurement> measure_pull_rate_limit_error(const Surroundings& surroundings);
Outcome<Measurement> measure_pull_fairness(const Surroundings& surroundings);
Outcome<Measurement> measure_get_64k_beside_prefetch(const Surroundings& surroundings);

}  // namespace objbench
