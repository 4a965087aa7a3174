// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/metric_catalogue.hh -- which fields of the status report are metrics, and
// their names.
//
// A name is the field's path in the report, with seconds and bytes spelled out; a counter's ends in
// _total. Dashboards depend on them: append, never rename.
#pragma once

#include <array>
#include <utility>

namespace objctl {

struct FieldMetric {
  const char* key;
  const char* name;
  const char* help;  // without backslashes and line ends
};

constexpr std::array<FieldMetric, 3> kDaemonMetrics = {{
    {"uptime_s", "objd_uptime_seconds", "Since objd started."},
    {"workers", "objd_workers", "Threads that may move bytes beside the core's."},
    {"gap_count", "objd_gaps", "Folders that may lack files, on a node that is in no cluster."},
}};

constexpr std::array<FieldMetric, 5> kArenaMetrics = {{
    {"capacity_bytes", "objd_arena_capacity_bytes", "Memory for objects, less the reserve."},
    {"free_bytes", "objd_arena_free_bytes", "Memory that no object uses."},
    {"largest_free_bytes", "objd_arena_largest_free_bytes",
     "Size of the largest object that could be created now without evicting."},
    {"small_page_bytes", "objd_arena_small_page_bytes", "Memory that is not on huge pages."},
    {"populate_s", "objd_arena_populate_seconds", "How long filling in the memory took at start."},
}};

constexpr std::array<FieldMetric, 3> kTableMetrics = {{
    {"objects", "objd_table_objects", "Objects in the table, sealed or not."},
    {"objects_max", "objd_table_objects_max", "Objects that the table can hold."},
    {"bytes_per_object", "objd_table_bytes_per_object",
     "Memory of the table for each object that it can hold."},
}};

constexpr std::array<FieldMetric, 4> kMemoryMetrics = {{
    {"limit_bytes", "objd_memory_limit_bytes", "The limit on all memory of objd."},
    {"used_bytes", "objd_memory_used_bytes", "Memory that counts against that limit."},
    {"evicted_objects", "objd_memory_evicted_objects_total",
     "Objects and records evicted for the memory limit of this node or a directory."},
    {"refused_puts", "objd_memory_refused_puts_total", "Puts refused for such a limit."},
}};

// Each object is in one of them.
constexpr std::array<const char*, 6> kLedgerAccounts = {"unsealed", "sealed",  "withdrawn",
                                                        "withheld", "reserve", "fallback"};

constexpr std::array<FieldMetric, 2> kLedgerMetrics = {{
    {"reserve_capacity_bytes", "objd_ledger_reserve_capacity_bytes",
     "Memory that is kept for what comes back from storage."},
    {"fallback_capacity_bytes", "objd_ledger_fallback_capacity_bytes",
     "Size of the fallback file; 0: there is none."},
}};

// Parts of the account "sealed". They overlap, so they are no labels of one metric.
constexpr std::array<std::pair<const char*, std::array<FieldMetric, 2>>, 5> kSealedPartMetrics = {{
    {"owner_pinned",
     {{{"bytes", "objd_ledger_owner_pinned_bytes", "Sealed memory that owners pinned."},
       {"objects", "objd_ledger_owner_pinned_objects", "Sealed objects that owners pinned."}}}},
    {"kept",
     {{{"bytes", "objd_ledger_kept_bytes", "Sealed memory of objects that are never dropped."},
       {"objects", "objd_ledger_kept_objects", "Sealed objects that are never dropped."}}}},
    {"secondary",
     {{{"bytes", "objd_ledger_secondary_bytes", "Sealed memory of copies from other nodes."},
       {"objects", "objd_ledger_secondary_objects", "Sealed copies from other nodes."}}}},
    {"being_spilled",
     {{{"bytes", "objd_ledger_being_spilled_bytes", "Sealed memory on its way to storage."},
       {"objects", "objd_ledger_being_spilled_objects",
        "Sealed objects on their way to storage."}}}},
    {"spilled",
     {{{"bytes", "objd_ledger_spilled_bytes", "Sealed memory that is safe in storage, too."},
       {"objects", "objd_ledger_spilled_objects",
        "Sealed objects that are safe in storage, too."}}}},
}};

constexpr std::array<FieldMetric, 2> kWaitingMetrics = {{
    {"creates", "objd_waiting_creates", "Creates that wait for memory."},
    {"gets", "objd_waiting_gets", "Gets that wait for objects."},
}};

constexpr std::array<FieldMetric, 23> kCounterMetrics = {{
    {"puts", "objd_puts_total", "Small objects put in one message."},
    {"creates", "objd_creates_total", "Objects created to be filled in place."},
    {"seals", "objd_seals_total", "Created objects that were sealed."},
    {"aborts", "objd_aborts_total", "Created objects that were given up."},
    {"slow_gets", "objd_slow_gets_total",
     "Gets that came as a message. objd_gets_total has the others too."},
    {"waits", "objd_waits_total", "Waits for objects."},
    {"deletes", "objd_deletes_total", "Deletes."},
    {"evicted_objects", "objd_evicted_objects_total", "Objects evicted."},
    {"evicted_bytes", "objd_evicted_bytes_total", "Memory of the objects evicted."},
    {"dropped_objects", "objd_dropped_objects_total",
     "Primary copies evicted without a record in storage, so that the object may be gone."},
    {"moved_objects", "objd_moved_objects_total", "Objects moved within the arena to join holes."},
    {"moved_bytes", "objd_moved_bytes_total", "Memory of the objects moved."},
    {"pin_scans", "objd_pin_scans_total", "Batches of victims for which all pins were read."},
    {"sessions_opened", "objd_sessions_opened_total", "Clients that connected."},
    {"sessions_ended", "objd_sessions_ended_total", "Clients that left, or died."},
    {"protocol_errors", "objd_protocol_errors_total",
     "Sessions ended because they broke the protocol."},
    {"out_of_memory", "objd_out_of_memory_total",
     "Creates and puts that failed for want of memory."},
    {"prefetches", "objd_prefetches_total", "Prefetches."},
    {"pushes", "objd_pushes_total", "Pushes to other nodes."},
    {"remote_failures", "objd_remote_failures_total",
     "Gets and waits that ended because an object could not be brought here."},
    {"spills", "objd_spills_total", "Spills that clients asked for."},
    {"restores", "objd_restores_total", "Gets and restores of what was in storage only."},
    {"restore_failures", "objd_restore_failures_total", "Those of them that failed."},
}};

constexpr std::array<FieldMetric, 9> kBufferMetrics = {{
    {"count", "objd_buffers", "Registered buffers of all clients."},
    {"bytes", "objd_buffers_bytes", "Their size."},
    {"bytes_max", "objd_buffers_bytes_max", "Its limit, registered_memory_max."},
    {"small_page_bytes", "objd_buffers_small_page_bytes", "Their part that is not on huge pages."},
    {"refusals", "objd_buffers_refusals_total", "Buffers that were refused because of a limit."},
    {"disk_direct_bytes", "objd_buffers_disk_direct_bytes_total",
     "Bytes of ranges that a disk of this node wrote to their destinations."},
    {"rdma_direct_bytes", "objd_buffers_rdma_direct_bytes_total",
     "Bytes of ranges that RDMA wrote into registered buffers. No CPU copies them."},
    {"rdma_staged_bytes", "objd_buffers_rdma_staged_bytes_total",
     "Bytes of ranges that RDMA wrote into a session's memory. The client copies them once."},
    {"rdma_bypassed_bytes", "objd_buffers_rdma_bypassed_bytes_total",
     "Bytes of ranges that took another transport, because a port lacked their destination."},
}};

constexpr std::array<FieldMetric, 9> kScopeMetrics = {{
    {"live", "objd_scopes_live", "Scopes of the cluster that have not ended."},
    {"records", "objd_scopes_records", "Live scopes, and ended ones still being freed."},
    {"members", "objd_scopes_members", "Memberships of this node's clients."},
    {"objects", "objd_scopes_objects", "Primary copies on this node that belong to a scope."},
    {"bytes", "objd_scopes_bytes", "Their data and metadata."},
    {"freed_objects", "objd_scopes_freed_objects_total", "Copies freed because their scope ended."},
    {"freed_bytes", "objd_scopes_freed_bytes_total", "Their data and metadata."},
    {"expired_objects", "objd_scopes_expired_objects_total", "Copies freed by their TTL."},
    {"expired_bytes", "objd_scopes_expired_bytes_total", "Their data and metadata."},
}};

// Each has the label place.
constexpr std::array<FieldMetric, 3> kReadMetrics = {{
    {"gets", "objd_gets_total",
     "Objects that clients asked for in gets, by where they were found."},
    {"lookups", "objd_lookups_total", "Objects that they looked up, likewise."},
    {"ranges", "objd_ranges_total", "Byte ranges that they asked for, likewise."},
}};

// A histogram with the label phase.
constexpr FieldMetric kGetLatencyMetric = {
    "get_latency", "objd_get_latency_seconds",
    "Time that a get of an object from another node or from storage spent in each phase."};
constexpr std::array<const char*, 4> kGetPhases = {"lookup", "queue", "transfer", "restore"};

// Each has the label transport.
constexpr std::array<FieldMetric, 2> kTrafficMetrics = {{
    {"sent_bytes", "objd_cluster_sent_bytes_total",
     "Object bytes sent to other nodes. A holder does not see reads over shm or verbs: add up "
     "objd_cluster_received_from_bytes_total by holder for those."},
    {"received_bytes", "objd_cluster_received_bytes_total",
     "Object bytes received from other nodes."},
}};
// Has the labels transport and holder.
constexpr FieldMetric kReceivedFromMetric = {"received_from_bytes",
                                             "objd_cluster_received_from_bytes_total",
                                             "Object bytes received from each other node."};

constexpr std::array<FieldMetric, 7> kReplicaMetrics = {{
    {"under_replicated_objects", "objd_cluster_replicas_under_replicated_objects",
     "Objects of the whole cluster with fewer copies than their puts asked for."},
    {"repairs", "objd_cluster_replicas_repairs", "Those of them that are being repaired."},
    {"taken_for_puts", "objd_cluster_replicas_taken_for_puts_total",
     "Copies that this node took for replicated puts."},
    {"taken_for_repairs", "objd_cluster_replicas_taken_for_repairs_total",
     "Copies that it took to replace lost ones."},
    {"taken_for_drains", "objd_cluster_replicas_taken_for_drains_total",
     "Copies that it took from draining nodes."},
    {"refused", "objd_cluster_replicas_refused_total", "Copies that it could not take."},
    {"released", "objd_cluster_replicas_released_total", "Surplus copies that it gave up."},
}};

constexpr std::array<FieldMetric, 10> kPoolMetrics = {{
    {"takes_guests", "objd_cluster_pool_takes_guests",
     "1 if this node takes objects from full nodes, else 0."},
    {"guest_objects", "objd_cluster_pool_guest_objects", "Such objects that are in its memory."},
    {"guest_bytes", "objd_cluster_pool_guest_bytes", "Their memory."},
    {"guest_file_bytes", "objd_cluster_pool_guest_file_bytes",
     "Of that, what has moved to a file to make room for its own clients."},
    {"given_objects", "objd_cluster_pool_given_objects_total",
     "Objects that it handed to other nodes for lack of room, or at its stop."},
    {"given_bytes", "objd_cluster_pool_given_bytes_total", "Their memory."},
    {"taken_objects", "objd_cluster_pool_taken_objects_total", "Objects that it took."},
    {"taken_bytes", "objd_cluster_pool_taken_bytes_total", "Their memory."},
    {"declined_objects", "objd_cluster_pool_declined_objects_total",
     "Objects that it offered, and that no node took."},
    {"stalls", "objd_cluster_pool_stalls_total",
     "Times that it stopped waiting because no node fetched what it offered."},
}};

constexpr std::array<FieldMetric, 16> kClusterMetrics = {{
    {"draining", "objd_cluster_draining", "1 if this node is draining or drained, else 0."},
    {"has_lease", "objd_cluster_has_lease",
     "1 if the lease that this node's reads need runs, else 0."},
    {"stale_reads", "objd_cluster_stale_reads",
     "1 if this node serves reads without a lease, else 0."},
    {"admitted", "objd_cluster_admitted", "1 if the leader has admitted this node, else 0."},
    {"refused_connections", "objd_cluster_refused_connections_total",
     "Connections to UCX's ports that did not prove the secret."},
    {"directory_embedded", "objd_cluster_directory_embedded",
     "1 if the directory is in this objd, else 0."},
    {"directory_connected", "objd_cluster_directory_connected",
     "1 if the directory is connected, else 0."},
    {"reports_refused", "objd_cluster_reports_refused_total",
     "Reports that the directory did not take."},
    {"tombstones", "objd_cluster_tombstones",
     "Deletes that are stored for absent nodes, or for this node's storage."},
    {"withheld_objects", "objd_cluster_withheld_objects",
     "Objects that are not served, because they may have been deleted or their names are taken."},
    {"unconfirmed_dropped", "objd_cluster_unconfirmed_dropped_total",
     "Objects that it dropped because they may have been deleted while it was away."},
    {"pulls", "objd_cluster_pulls", "Objects that are being brought here."},
    {"wanted_objects", "objd_cluster_wanted_objects", "Objects that are wanted here."},
    {"in_flight_bytes", "objd_cluster_in_flight_bytes",
     "What was asked of other nodes and has not come yet."},
    {"reads_in_flight", "objd_cluster_reads_in_flight", "Reads of other nodes that are under way."},
    {"pulled_bytes", "objd_cluster_pulled_bytes_total", "What came from other nodes."},
}};

// But for the first, the leader tells them to every node.
constexpr std::array<FieldMetric, 7> kHealthMetrics = {{
    {"has_leader", "objd_cluster_has_leader", "1 if this node reaches a leader, else 0."},
    {"store_failing", "objd_cluster_store_failing",
     "1 if the leader cannot store its decisions, else 0."},
    {"nodes_absent", "objd_cluster_nodes_absent",
     "Members that are silent. A node that has left or was forgotten is no member."},
    {"missing_objects", "objd_cluster_missing_objects",
     "Kept objects of the whole cluster that have no copy and are not yet lost."},
    {"lost_objects", "objd_cluster_lost_objects",
     "Kept objects of the whole cluster that are lost, and were not put again or deleted."},
    {"gap_count", "objd_cluster_gaps",
     "Folders that may lack files, whose loss no directory has watched."},
    {"losses", "objd_cluster_losses_total", "Kept objects of the whole cluster declared lost."},
}};

// The leader tells these and the next ones to every node.
constexpr std::array<FieldMetric, 5> kLeaderMetrics = {{
    {"objects", "objd_cluster_directory_objects", "Objects that the leading directory knows."},
    {"memory_bytes", "objd_cluster_directory_memory_bytes", "Memory of its process."},
    {"memory_limit_bytes", "objd_cluster_directory_memory_limit_bytes", "The limit on that."},
    {"requests", "objd_cluster_directory_requests_total", "Messages that it has handled."},
    {"busy_s", "objd_cluster_directory_busy_seconds_total", "Time that its thread has worked."},
}};

constexpr std::array<FieldMetric, 5> kEtcdMetrics = {{
    {"members", "objd_cluster_etcd_members", "Members that the leader's setting etcd names."},
    {"members_down", "objd_cluster_etcd_members_down", "Those that are silent or lack a leader."},
    {"size_bytes", "objd_cluster_etcd_size_bytes", "Size of the largest member's database."},
    {"quota_bytes", "objd_cluster_etcd_quota_bytes", "The size at which etcd refuses writes."},
    {"alarms", "objd_cluster_etcd_alarms", "Kinds of alarm that etcd has raised."},
}};

constexpr std::array<FieldMetric, 5> kDowngradeMetrics = {{
    {"everywhere", "objd_cluster_downgrades_everywhere",
     "1 if no node is read over verbs although that was wanted, else 0."},
    {"nodes", "objd_cluster_downgrades_nodes", "Nodes last read over UCX instead of verbs."},
    {"count", "objd_cluster_downgrades_total", "Changes of nodes from verbs to UCX."},
    {"diverted", "objd_cluster_downgrades_diverted_total", "Reads that went over UCX at once."},
    {"asked_again", "objd_cluster_downgrades_asked_again_total",
     "Reads that went over UCX after they had broken over verbs."},
}};

constexpr std::array<FieldMetric, 2> kPayloadMetrics = {{
    {"core_bytes", "objd_cluster_payload_core_bytes_total",
     "What the core's thread has sent, received or copied for reads between nodes."},
    {"worker_bytes", "objd_cluster_payload_worker_bytes_total",
     "What workers have sent, received or copied for reads between nodes."},
}};

constexpr std::array<FieldMetric, 9> kDirectMetrics = {{
    {"reads", "objd_cluster_direct_reads_total",
     "Ranges that clients have read straight from other nodes."},
    {"tcp_bytes", "objd_cluster_direct_tcp_bytes_total", "Their bytes over TCP."},
    {"verbs_bytes", "objd_cluster_direct_verbs_bytes_total", "Their bytes by RDMA."},
    {"granted", "objd_cluster_direct_granted_total", "Direct connections that clients have got."},
    {"granted_verbs", "objd_cluster_direct_granted_verbs_total", "Those for RDMA."},
    {"refused", "objd_cluster_direct_refused_total", "Direct connections that were refused."},
    {"served_connections", "objd_cluster_direct_served_connections",
     "Direct connections that other nodes and their clients have to this one."},
    {"failed_set_ups", "objd_cluster_direct_failed_set_ups_total",
     "Queue pairs that clients could not connect."},
    {"set_ups_failing", "objd_cluster_direct_set_ups_failing",
     "1 if a client has failed at that repeatedly in the last two minutes, else 0."},
}};

constexpr std::array<FieldMetric, 4> kMessageMetrics = {{
    {"lanes", "objd_cluster_messages_lanes", "Queue pairs for messages."},
    {"directory_lanes", "objd_cluster_messages_directory_lanes", "Those that lead to directories."},
    {"in_use", "objd_cluster_messages_in_use", "Connections whose messages leave by RDMA."},
    {"fallen_back", "objd_cluster_messages_fallen_back",
     "Connections that use TCP after trouble in the last two minutes."},
}};
constexpr FieldMetric kSentMessagesMetric = {"sent", "objd_cluster_messages_sent_total",
                                             "Messages to nodes and directories, by transport."};
constexpr FieldMetric kMessageFallbacksMetric = {
    "fallbacks", "objd_cluster_messages_fallbacks_total",
    "Times that messages have left a lane or got none, by reason."};

constexpr std::array<FieldMetric, 5> kHintMetrics = {{
    {"capacity", "objd_cluster_hints_capacity", "Location hints that this node can hold."},
    {"right", "objd_cluster_hints_right_total", "Hints whose node had the object."},
    {"wrong", "objd_cluster_hints_wrong_total", "Hints whose node did not deliver the object."},
    {"read_ahead_blocks", "objd_cluster_hints_read_ahead_blocks_total",
     "Blocks of ids that were read ahead from holders."},
    {"read_ahead_ids", "objd_cluster_hints_read_ahead_ids_total", "The ids in those blocks."},
}};

constexpr std::array<FieldMetric, 3> kSameHostMetrics = {{
    {"neighbours", "objd_cluster_same_host_neighbours",
     "Daemons on this machine whose memory this one reads."},
    {"readers", "objd_cluster_same_host_readers",
     "Daemons on this machine that read this one's memory."},
    {"read_bytes", "objd_cluster_same_host_read_bytes_total",
     "What was read from the memory of daemons on this machine."},
}};

constexpr std::array<FieldMetric, 16> kStorageMetrics = {{
    {"objects", "objd_storage_objects", "Objects that have a record in storage."},
    {"bytes", "objd_storage_bytes", "Size of their records."},
    {"only_in_storage", "objd_storage_only_in_storage", "Those that are not in memory as well."},
    {"spilling", "objd_storage_spilling", "Objects that are being written."},
    {"spilling_bytes", "objd_storage_spilling_bytes",
     "Size of the objects that are being written."},
    {"restoring", "objd_storage_restoring", "Objects that are being read back."},
    {"spilled_objects", "objd_storage_spilled_objects_total", "Objects written."},
    {"spilled_bytes", "objd_storage_spilled_bytes_total", "Size of the objects written."},
    {"failed_spills", "objd_storage_failed_spills_total",
     "Writes of objects that failed, each try of the same object counted."},
    {"restored_objects", "objd_storage_restored_objects_total", "Objects read back."},
    {"restored_bytes", "objd_storage_restored_bytes_total", "Size of the objects read back."},
    {"damaged_records", "objd_storage_damaged_records_total", "Records found damaged or gone."},
    {"failed_restores", "objd_storage_failed_restores_total", "Reads of objects that failed."},
    {"evicted_objects", "objd_storage_evicted_objects_total",
     "Records of cache objects that were removed to make room in storage."},
    {"evicted_bytes", "objd_storage_evicted_bytes_total", "Size of those records."},
    {"withheld_objects", "objd_storage_withheld_objects",
     "Stored objects that are not served, because they may have been deleted."},
}};

// Each has a sample for every spill directory.
constexpr std::array<FieldMetric, 15> kDirectoryMetrics = {{
    {"shared", "objd_storage_directories_shared", "1 if nodes share the directory, else 0."},
    {"working", "objd_storage_directories_working", "0 if the directory is left out, else 1."},
    {"segments", "objd_storage_directories_segments", "Segment files."},
    {"live_records", "objd_storage_directories_live_records", "Records of objects that exist."},
    {"live_bytes", "objd_storage_directories_live_bytes", "Their size."},
    {"dead_bytes", "objd_storage_directories_dead_bytes",
     "Size of what belongs to no object any more."},
    {"room_bytes", "objd_storage_directories_room_bytes", "How much more can be written."},
    {"queued_bytes", "objd_storage_directories_queued_bytes",
     "What is being written, or is not durable yet."},
    {"records_written", "objd_storage_directories_records_written_total", "Records written."},
    {"bytes_written", "objd_storage_directories_bytes_written_total", "Bytes written."},
    {"records_restored", "objd_storage_directories_records_restored_total", "Records read back."},
    {"bytes_restored", "objd_storage_directories_bytes_restored_total", "Bytes read back."},
    {"write_errors", "objd_storage_directories_write_errors_total", "Writes that failed."},
    {"read_errors", "objd_storage_directories_read_errors_total", "Reads that failed."},
    {"damaged_records", "objd_storage_directories_damaged_records_total", "Records found damaged."},
}};

}  // namespace objctl
