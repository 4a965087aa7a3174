// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/figure_registry.hh -- every figure that the project promises.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "tools/objbench/harness/figure.hh"

namespace objbench {

// In the order in which they are reported.
std::span<const Figure> figures();

// Null if there is none of that name.
const Figure* find_figure(std::string_view name);

inline constexpr uint64_t kMiB = uint64_t{1} << 20;
inline constexpr uint64_t kMovedBytes = uint64_t{1} << 30;  // by a figure of storage

// The functions below each measure one figure. figure_registry.cc says what it is.

// hit_figures.cc
Outcome<Measurement> measure_get_hit_10k(const Surroundings& surroundings);
Outcome<Measurement> measure_get_hit_1m(const Surroundings& surroundings);
Outcome<Measurement> measure_get_hit_2_clients(const Surroundings& surroundings);

// put_figures.cc
Outcome<Measurement> measure_put_1k_awake(const Surroundings& surroundings);
Outcome<Measurement> measure_put_1k_asleep(const Surroundings& surroundings);
Outcome<Measurement> measure_put_1k_listening(const Surroundings& surroundings);
Outcome<Measurement> measure_put_1k_64_in_flight(const Surroundings& surroundings);

// first_put.cc
Outcome<Measurement> measure_put_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_put_64m_first(const Surroundings& surroundings);
Outcome<Measurement> measure_put_1g(const Surroundings& surroundings);

// room_figures.cc
Outcome<Measurement> measure_delete(const Surroundings& surroundings);
Outcome<Measurement> measure_evict(const Surroundings& surroundings);

// daemon_figures.cc
Outcome<Measurement> measure_restart_pause(const Surroundings& surroundings);
Outcome<Measurement> measure_restart_pause_1g(const Surroundings& surroundings);
Outcome<Measurement> measure_idle_cpu(const Surroundings& surroundings);
Outcome<Measurement> measure_list_first_page(const Surroundings& surroundings);

// pull_figures.cc
Outcome<Measurement> measure_tcp_pull_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_pull_1g(const Surroundings& surroundings);
Outcome<Measurement> measure_shm_pull_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_multi_get_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_get_4k_cached(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_get_4k_cold(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_read_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_read_1m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_ranges_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_ranges_128k(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_registered_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_tcp_registered_128k(const Surroundings& surroundings);

// cluster_figures.cc
Outcome<Measurement> measure_broadcast_holder_bytes(const Surroundings& surroundings);
Outcome<Measurement> measure_broadcast_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_lookup_128(const Surroundings& surroundings);
Outcome<Measurement> measure_pooled_puts_1m(const Surroundings& surroundings);

// verbs_figures.cc
Outcome<Measurement> measure_verbs_pull_64m(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_get_4k_cached(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_get_4k_cold(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_read_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_read_4k_again(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_multi_get_4k(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_source_cpu(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_registered_8m(const Surroundings& surroundings);
Outcome<Measurement> measure_verbs_registered_128k(const Surroundings& surroundings);

// sharing_figures.cc
Outcome<Measurement> measure_pull_rate_limit_error(const Surroundings& surroundings);
Outcome<Measurement> measure_pull_fairness(const Surroundings& surroundings);
Outcome<Measurement> measure_get_64k_beside_prefetch(const Surroundings& surroundings);

// lifetime_figures.cc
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

// directory_figures.cc
Outcome<Measurement> measure_directory_updates(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_updates_1_backup(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_updates_2_backups(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_failover(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_lookups(const Surroundings& surroundings);
Outcome<Measurement> measure_directory_round_trip(const Surroundings& surroundings);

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
