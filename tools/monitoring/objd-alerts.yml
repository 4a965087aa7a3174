# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for objd. Name this file under rule_files in prometheus.yml.
# ObjdExporterDown expects the scrape job to be called "objd".
groups:
  - name: objd
    rules:
      - alert: ObjdExporterDown
        expr: up{job="objd"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}. Check the host and objd-metrics.service."

      - alert: ObjdDown
        expr: objd_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "objd on {{ $labels.instance }} does not answer. See journalctl -u objd."

      - alert: ObjdRestarting
        expr: resets(objd_uptime_seconds[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "objd on {{ $labels.instance }} keeps restarting. See journalctl -u objd."

      - alert: ObjdDirectoryUnreachable
        expr: objd_cluster_directory_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no directory and cannot locate objects. Run objctl doctor there."

      - alert: ObjdDirectoryReplicaUnreachable
        expr: objd_cluster_directories_connected == 0 and ignoring (directory) objd_cluster_directory_connected == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the directory at {{ $labels.directory }} and relies on the others."

      - alert: ObjdNoLeader
        expr: objd_cluster_has_leader == 0 and objd_cluster_directory_connected == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no leader, so deletes fail there. objctl doctor says why."

      # Every node exports the numbers of the whole cluster, so the rules with "by (job)" alert once for each job.
      - alert: ObjdLeaderCannotStore
        expr: max by (job) (objd_cluster_store_failing) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The leader cannot store its decisions. objctl doctor says why."

      - alert: ObjdNodesAbsent
        expr: max by (job) (objd_cluster_nodes_absent) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Absent nodes: {{ $value }}. objctl doctor names them. Start them, or run objctl forget."

      - alert: ObjdObjectsLost
        expr: max by (job) (objd_cluster_lost_objects) > 0 or max by (job) (increase(objd_cluster_losses_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "The cluster has lost kept objects. objctl ls --lost lists those that are still lost."

      - alert: ObjdReplicasMissing
        expr: max by (job) (objd_cluster_replicas_under_replicated_objects) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Objects that lack a replica: {{ $value }}. objctl ls --under-replicated lists them."

      - alert: ObjdDirectoryNearlyFull
        expr: max by (job) (objd_cluster_directory_memory_bytes / (objd_cluster_directory_memory_limit_bytes > 0)) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The leading directory uses over 90% of its memory. At the limit all nodes evict objects. Raise its memory_limit."

      - alert: ObjdDirectoryBusy
        expr: max by (job) (rate(objd_cluster_directory_busy_seconds_total[5m])) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The leading directory's thread is over 80% busy, so lookups wait. Give it a faster CPU of its own."

      - alert: ObjdEtcdMemberDown
        expr: max by (job) (objd_cluster_etcd_members_down) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A member of etcd is down. objctl doctor names it."

      - alert: ObjdEtcdNearlyFull
        expr: max by (job) (objd_cluster_etcd_size_bytes / objd_cluster_etcd_quota_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "etcd uses over 80% of its quota. Compact and defragment it, and turn on its automatic compaction."

      - alert: ObjdEtcdAlarm
        expr: max by (job) (objd_cluster_etcd_alarms) > 0
        labels: {severity: critical}
        annotations:
          summary: "etcd has raised an alarm and can elect no new leader. objctl doctor says what to do."

      - alert: ObjdHitRateFell
        expr: >
          sum by (job) (rate(objd_lookups_total{place=~".*_(memory|storage)"}[15m]))
            / sum by (job) (rate(objd_lookups_total[15m]))
          < 0.5 * sum by (job) (rate(objd_lookups_total{place=~".*_(memory|storage)"}[15m] offset 1h))
            / sum by (job) (rate(objd_lookups_total[15m] offset 1h))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Lookups find less than half the share of objects that they found an hour ago. Look for lost nodes and for evictions."

      - alert: ObjdObjectsWithheld
        expr: objd_cluster_withheld_objects > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} withholds objects that may have been deleted, or whose names are taken. Run objctl doctor there."

      - alert: ObjdOutOfMemory
        expr: increase(objd_out_of_memory_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Puts on {{ $labels.instance }} failed for lack of memory. objctl status shows who holds it."

      - alert: ObjdPutsWaiting
        expr: objd_waiting_creates > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Puts on {{ $labels.instance }} are waiting for memory. objctl status shows who holds it."

      - alert: ObjdObjectTableNearlyFull
        expr: objd_table_objects / objd_table_objects_max > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The object table on {{ $labels.instance }} is over 90% full. Raise objects_max."

      - alert: ObjdRemoteGetsFailing
        expr: increase(objd_remote_failures_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not fetch objects from other nodes. Look for pull_failed in its log."

      # Lookup is left out: it includes waiting for an object that has not been put yet.
      - alert: ObjdSlowGets
        expr: histogram_quantile(0.9, rate(objd_get_latency_seconds_bucket{phase!="lookup"}[5m])) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A tenth of the slow gets on {{ $labels.instance }} spend over 5 s in the phase {{ $labels.phase }}."

      - alert: ObjdRdmaFallback
        expr: objd_cluster_downgrades_everywhere == 1 or objd_cluster_downgrades_nodes > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has RDMA but reads over TCP. objctl nodes shows why."

      - alert: ObjdStorageUnwritable
        expr: objd_storage_trouble == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot spill. objctl spill-status shows why."

      - alert: ObjdSpillDirectoryFailed
        expr: objd_storage_directories_working == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has stopped using {{ $labels.directory }}. objctl spill-status shows why."

      - alert: ObjdDamagedRecords
        expr: increase(objd_storage_damaged_records_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found spilled objects damaged or missing. Check its disks."
