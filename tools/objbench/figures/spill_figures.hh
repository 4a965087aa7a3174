// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/spill_figures.hh -- the figures of storage. What each is:
// figure_registry.cc.
#pragma once

#include "tools/objbench/harness/figure.hh"

namespace objbench {

inline constexpr uint64_t k1M = 1 << 20;
inline constexpr uint64_t kMovedBytes = uint64_t{1} << 30;

// spill_figures.cc
Outcome<Measurement> measure_spill_write_1m(const Surroundings& surroundings);
Outcome<Measurement> measure_spill_read_1m(const Surroundings& surroundings);
Outcome<Measurement> measure_spill_write_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_durable_put_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_restore_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_restore_4k_single(const Surroundings& surroundings);

// spill_cost_figures.cc
Outcome<Measurement> measure_spill_cpu(const Surroundings& surroundings);
Outcome<Measurement> measure_spill_rss_growth(const Surroundings& surroundings);
Outcome<Measurement> measure_working_set_3x(const Surroundings& surroundings);
Outcome<Measurement> measure_get_beside_restores(const Surroundings& surroundings);

}  // namespace objbench
