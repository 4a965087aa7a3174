// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/figures/figure_registry.hh"

#include <algorithm>

namespace objbench {
namespace {

constexpr Better kLower = Better::kLower;
constexpr Better kHigher = Better::kHigher;

constexpr Target at_most(double limit) {
  return {Target::Of::kValue, Target::Bound::kAtMost, limit};
}
constexpr Target below(double limit) { return {Target::Of::kValue, Target::Bound::kBelow, limit}; }
constexpr Target at_least(double limit) {
  return {Target::Of::kValue, Target::Bound::kAtLeast, limit};
}
constexpr Target ratio_at_most(double limit) {
  return {Target::Of::kRatio, Target::Bound::kAtMost, limit};
}
constexpr Target ratio_at_least(double limit) {
  return {Target::Of::kRatio, Target::Bound::kAtLeast, limit};
}

constexpr const char* kRing = "shared-ring round trip";
constexpr const char* kCopy = "best of memcpy and a non-temporal copy";
constexpr const char* kRawTcp = "raw TCP stream of the same size";
constexpr const char* kMessage = "active-message round trip";

// name, what, unit, better, yardstick, target, how
constexpr Figure kFigures[] = {
    {"local_get_hit_10k", "get+release of a 1 KiB object out of 10 thousand", "ns", kLower, kRing,
     at_most(100), measure_get_hit_10k},
    {"local_get_hit_1m", "get+release of a 1 KiB object out of 1 million", "ns", kLower,
     "two dependent cache misses", ratio_at_most(1.5), measure_get_hit_1m},
    {"local_get_hit_2_clients", "get+release of one hot object by two processes at once", "ns",
     kLower, "local_get_hit_10k", ratio_at_most(1.2), measure_get_hit_2_clients},
    {"local_put_1k_awake", "put of 1 KiB while the daemon polls", "us", kLower, kRing, at_most(3),
     measure_put_1k_awake},
    {"local_put_1k_asleep", "put of 1 KiB while the daemon sleeps", "us", kLower,
     "eventfd ping-pong", ratio_at_most(1.5), measure_put_1k_asleep},
    {"local_put_1k_listening", "put of 1 KiB on a node with listen", "us", kLower, kMessage,
     ratio_at_most(1.5), measure_put_1k_listening},
    {"local_put_1k_64_in_flight", "puts of 1 KiB, 64 in flight, one client", "/s", kHigher, "",
     at_least(500'000), measure_put_1k_64_in_flight},
    {"local_put_64m", "put of 64 MiB, also the first of a process", "GB/s", kHigher, kCopy,
     ratio_at_least(0.9), measure_put_64m},
    {"local_put_64m_first", "the first put of 64 MiB of a process", "GB/s", kHigher,
     "its later ones", ratio_at_least(0.8), measure_put_64m_first},
    {"local_put_1g", "put of 1 GiB, also the first of a process", "GB/s", kHigher, kCopy,
     ratio_at_least(0.9), measure_put_1g},
    {"local_delete", "delete of a 1 KiB object", "us", kLower, "", at_most(3), measure_delete},
    {"local_evict", "evicting one object, when 100,000 make room", "us", kLower, "", at_most(1),
     measure_evict},
    {"list_first_page", "first page of a list among a million names", "us", kLower,
     "among 1,000 names", ratio_at_most(2), measure_list_first_page},
    {"idle_cpu", "the daemon's CPU when nothing happens, of a core", "%", kLower, "", below(1),
     measure_idle_cpu},
    {"restart_pause", "longest call in a restart with a million objects in 8 GiB", "s", kLower, "",
     at_most(0.5), measure_restart_pause},
    {"restart_pause_1g", "the same in 1 GiB", "s", kLower, "", at_most(0.5),
     measure_restart_pause_1g},

    {"ucx_tcp_pull_64m", "pull of 64 MiB over UCX, TCP", "GB/s", kHigher, kRawTcp,
     ratio_at_least(1), measure_tcp_pull_64m},
    {"ucx_tcp_pull_1g", "pull of 1 GiB over UCX, TCP", "GB/s", kHigher, kRawTcp, ratio_at_least(1),
     measure_tcp_pull_1g},
    {"ucx_shm_pull_64m", "pull of 64 MiB over UCX, shared memory", "GB/s", kHigher,
     "ucx_perftest -t ucp_get over shared memory", ratio_at_least(0.9), measure_shm_pull_64m},
    {"ucx_tcp_multi_get_4k", "10,000 remote objects of 4 KiB in one call", "/s", kHigher, "",
     at_least(100'000), measure_tcp_multi_get_4k},
    {"ucx_tcp_get_4k_cached", "remote get of 4 KiB by ticket", "us", kLower,
     "three processes passing 4 KiB on", ratio_at_most(1.3), measure_tcp_get_4k_cached},
    {"ucx_tcp_get_4k_cold", "remote get of 4 KiB, location unknown", "us", kLower,
     "4 KiB through three processes + round trip", ratio_at_most(1.6), measure_tcp_get_4k_cold},
    {"tcp_read_4k", "direct read of 4 KiB over TCP", "us", kLower, "a bare request and answer",
     ratio_at_most(1.15), measure_tcp_read_4k},
    {"tcp_read_1m", "direct read of 1 MiB over TCP", "us", kLower, "a bare request and answer",
     ratio_at_most(1.15), measure_tcp_read_1m},
    {"ucx_tcp_registered_8m", "32 x 8 MiB into a registered buffer", "GB/s", kHigher,
     "a multi-get of them", ratio_at_least(1), measure_tcp_registered_8m},
    {"ucx_tcp_registered_128k", "128 x 128 KiB into a registered buffer", "GB/s", kHigher,
     "a multi-get of them", ratio_at_least(1), measure_tcp_registered_128k},
    {"ucx_tcp_ranges_8m", "32 x 8 MiB into an ordinary buffer", "GB/s", kHigher,
     "a multi-get of them", ratio_at_least(0.8), measure_tcp_ranges_8m},
    {"ucx_tcp_ranges_128k", "128 x 128 KiB into an ordinary buffer", "GB/s", kHigher,
     "a multi-get of them", ratio_at_least(0.8), measure_tcp_ranges_128k},
    {"pull_rate_limit_error", "how far pulls are off their rate limit over 5 s", "%", kLower, "",
     at_most(5), measure_pull_rate_limit_error},
    {"pull_fairness", "the slower of two equal pulls over the faster", "", kHigher, "",
     at_least(0.9), measure_pull_fairness},
    {"get_64k_beside_prefetch", "remote get of 64 KiB beside a prefetch of 1 GiB", "us", kLower,
     "the same on an idle link", ratio_at_most(3), measure_get_64k_beside_prefetch},
    {"broadcast_holder_bytes", "what the holder sends when 8 nodes get 64 MiB at once", "sizes",
     kLower, "", at_most(2), measure_broadcast_holder_bytes},
    {"broadcast_64m", "until 8 nodes have 64 MiB that they get at once", "ms", kLower,
     "the get of one node", ratio_at_most(8), measure_broadcast_64m},

    {"pooled_puts_1m", "cache puts of 1 MiB on a full node beside an empty one", "GB/s", kHigher,
     "pull of such objects", ratio_at_least(0.7), measure_pooled_puts_1m},
    {"replicated_put_64m", "put of 64 MiB with two replicas", "ms", kLower, "a put plus a pull",
     ratio_at_most(1.3), measure_replicated_put_64m},
    {"repair_1g", "restoring the replicas of 1 GiB", "s", kLower, kRawTcp, ratio_at_most(2),
     measure_repair_1g},
    {"delete_only_copy", "delete of an object that only this node holds", "us", kLower, "a put",
     ratio_at_most(1.2), measure_delete_only_copy},
    {"delete_32_nodes", "the same delete among 32 nodes", "us", kLower, "among 3 nodes",
     ratio_at_most(2), measure_delete_32_nodes},
    {"replace_4k", "replace of 4 KiB, with a copy on one other node", "us", kLower, "a put",
     ratio_at_most(2), measure_replace_4k},
    {"replicated_replace_64m", "replace of 64 MiB with two replicas", "ms", kLower,
     "a plain put with two", ratio_at_most(1.3), measure_replicated_replace_64m},
    {"node_bytes_plain", "a node's memory for each plain object", "bytes", kLower, "", at_most(200),
     measure_node_bytes_plain},
    {"node_bytes_named", "the same with options and a name", "bytes", kLower, "", at_most(500),
     measure_node_bytes_named},
    {"directory_bytes_plain", "the directory's memory for each plain object", "bytes", kLower, "",
     at_most(128), measure_directory_bytes_plain},
    {"directory_bytes_named", "the same with options and a name", "bytes", kLower, "", at_most(400),
     measure_directory_bytes_named},

    {"directory_updates", "location updates, one core, TCP, batched", "/s", kHigher, "",
     at_least(1'000'000), measure_directory_updates},
    {"directory_lookups", "location lookups, one core, TCP, batched", "/s", kHigher, "",
     at_least(1'000'000), measure_directory_lookups},
    {"directory_round_trip", "one lookup", "us", kLower, kMessage, ratio_at_most(1.3),
     measure_directory_round_trip},
    {"lookup_128", "a client's lookup of 128 objects of another node", "us", kLower,
     "directory_round_trip", ratio_at_most(3), measure_lookup_128},
    {"directory_updates_1_backup", "location updates with one backup, all on 2 cores", "/s",
     kHigher, "directory_updates", ratio_at_least(0.4), measure_directory_updates_1_backup},
    {"directory_updates_2_backups", "location updates with two backups, all on 2 cores", "/s",
     kHigher, "directory_updates", ratio_at_least(0.2), measure_directory_updates_2_backups},
    {"directory_failover", "from the death of a primary to its successor's first answer", "s",
     kLower, "", at_most(3), measure_directory_failover},

    {"verbs_pull_64m", "pull of 64 MiB by RDMA reads", "MB/s", kHigher,
     "ib_read_bw, same chunk and depth", ratio_at_least(0.95), measure_verbs_pull_64m},
    {"verbs_get_4k_cached", "remote get of 4 KiB by RDMA and ticket (target for cards only)", "us",
     kLower, "ib_read_lat at 4 KiB", ratio_at_most(3), measure_verbs_get_4k_cached},
    {"verbs_get_4k_cold", "remote get of 4 KiB by RDMA, location unknown (target for cards only)",
     "us", kLower, "ib_read_lat at 4 KiB", ratio_at_most(15), measure_verbs_get_4k_cold},
    {"verbs_read_4k", "direct read of 4 KiB by RDMA, node known", "us", kLower,
     "ib_read_lat at 4 KiB", ratio_at_most(4), measure_verbs_read_4k},
    {"verbs_read_4k_again", "direct read of 4 KiB by RDMA, location known", "us", kLower,
     "ib_read_lat at 4 KiB", ratio_at_most(2), measure_verbs_read_4k_again},
    {"verbs_multi_get_4k", "1,000 remote objects of 4 KiB in one call", "/s", kHigher,
     "ib_read_bw message rate at 4 KiB", ratio_at_least(0.5), measure_verbs_multi_get_4k},
    {"verbs_registered_8m", "32 x 8 MiB into a registered buffer by RDMA", "MB/s", kHigher,
     "ib_read_bw at 1 MiB", ratio_at_least(0.95), measure_verbs_registered_8m},
    {"verbs_registered_128k", "128 x 128 KiB into a registered buffer by RDMA", "MB/s", kHigher,
     "ib_read_bw at 128 KiB", ratio_at_least(0.95), measure_verbs_registered_128k},
    {"verbs_source_cpu", "the source's CPU during a pull of 256 MiB", "% of wall", kLower,
     "the UCX data plane's", ratio_at_most(0.1), measure_verbs_source_cpu},

    {"spill_write_1m", "spilling objects of 1 MiB", "GB/s", kHigher,
     "fio io_uring O_DIRECT 1 MiB depth 16", ratio_at_least(0.9), measure_spill_write_1m},
    {"spill_read_1m", "restoring objects of 1 MiB", "GB/s", kHigher,
     "fio io_uring O_DIRECT 1 MiB depth 16", ratio_at_least(0.9), measure_spill_read_1m},
    {"spill_write_4k", "spilling objects of 4 KiB", "GB/s", kHigher, "fio 1 MiB writes",
     ratio_at_least(0.7), measure_spill_write_4k},
    {"durable_put_64m", "durable put of 64 MiB", "ms", kLower, "a put plus a synced fio write",
     ratio_at_most(1.2), measure_durable_put_64m},
    {"restore_4k", "restoring 100,000 objects of 4 KiB in one multi-get", "/s", kHigher,
     "fio random 4 KiB reads, depth 32", ratio_at_least(0.7), measure_restore_4k},
    {"restore_4k_single", "the same by single gets, 256 in flight", "/s", kHigher,
     "fio random 4 KiB reads, depth 32", ratio_at_least(0.7), measure_restore_4k_single},
    {"spill_cpu", "CPU seconds for a GiB, each way", "s", kLower, "checksumming the same bytes",
     ratio_at_most(2.5), measure_spill_cpu},
    {"spill_rss_growth", "memory over the arena while 10 times the arena is spilled", "MiB", kLower,
     "", at_most(64), measure_spill_rss_growth},
    {"working_set_3x", "round robin over 3 times the arena", "GB/s", kHigher, "spill_read_1m",
     ratio_at_least(0.8), measure_working_set_3x},
    {"get_beside_restores", "99th percentile of local gets meanwhile", "us", kLower, "", at_most(5),
     measure_get_beside_restores},
};

}  // namespace

std::span<const Figure> figures() { return kFigures; }

const Figure* find_figure(std::string_view name) {
  const auto* const found = std::ranges::find(kFigures, name, &Figure::name);
  return found == std::end(kFigures) ? nullptr : found;
}

}  // namespace objbench
