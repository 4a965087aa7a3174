// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/lifetime_figures.hh -- what replicas, deletes and put options cost. What
// each figure is: figure_registry.cc.
#pragma once

#include "tools/objbench/harness/figure.hh"

namespace objbench {

Outcome<Measurement> measure_replicated_put_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_repair_1g(const Surroundings& surroundings);
Outcome<Measurement> measure_delete_only_copy(const Surroundings& surroundings);
Outcome<Measurement> measure_delete_32_nodes(const Surroundings& surroundings);
Outcome<Measurement> measure_replace_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_replicated_replace_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_node_bytes_plain(const Surroundings& surroundings);
Outcome<Measurement> measure_node_bytes_named(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_bytes_plain(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_bytes_named(const Surroundings& surroundings);

}  // namespace objbench
