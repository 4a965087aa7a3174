// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/directory_figures.hh -- the figures of the directory. What each is:
// figure_registry.cc.
#pragma once

#include "tools/objbench/harness/figure.hh"

namespace objbench {

Outcome<Measurement> measure_directory_updates(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_updates_1_backup(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_updates_2_backups(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_failover(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_lookups(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_round_trip(const Surroundings& surroundings);

}  // namespace objbench
