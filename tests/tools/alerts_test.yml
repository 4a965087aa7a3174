# SPDX-License-Identifier: Apache-2.0
# Goal: each alert fires for the instance or job "bad", not for "good", and not before its time.
# Run: promtool test rules tests/tools/alerts_test.yml
rule_files: [../../tools/monitoring/objd-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{instance="bad", job="objd"}', values: 0x30}
      - {series: 'up{instance="good", job="objd"}', values: 1x30}
      - {series: 'up{instance="other", job="other"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdExporterDown}
      - eval_time: 3m
        alertname: ObjdExporterDown
        exp_alerts:
          - exp_labels: {instance: bad, job: objd, severity: warning}
            exp_annotations:
              summary: Prometheus cannot scrape bad. Check the host and objd-metrics.service.

  - interval: 1m
    input_series:
      - {series: 'objd_up{instance="bad"}', values: 1 0x30}
      - {series: 'objd_up{instance="good"}', values: 1 0 1x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdDown}
      - eval_time: 2m
        alertname: ObjdDown
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: objd on bad does not answer. See journalctl -u objd.

  - interval: 1m
    input_series:
      - {series: 'objd_uptime_seconds{instance="bad"}', values: 50 40 30 20+60x9}
      - {series: 'objd_uptime_seconds{instance="good"}', values: 50 40+60x9}
    alert_rule_test:
      - {eval_time: 2m, alertname: ObjdRestarting}
      - eval_time: 3m
        alertname: ObjdRestarting
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: objd on bad keeps restarting. See journalctl -u objd.

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_directory_connected{instance="bad"}', values: 1 0x30}
      - {series: 'objd_cluster_directory_connected{instance="good"}', values: 1 0 1x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdDirectoryUnreachable}
      - eval_time: 2m
        alertname: ObjdDirectoryUnreachable
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: bad reaches no directory and cannot locate objects. Run objctl doctor there.

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_directories_connected{instance="bad", directory="d"}', values: 0x30}
      - {series: 'objd_cluster_directories_connected{instance="good", directory="d"}', values: 1x30}
      - {series: 'objd_cluster_directory_connected{instance="bad"}', values: 1x30}
      - {series: 'objd_cluster_directory_connected{instance="good"}', values: 1x30}
      - {series: 'objd_cluster_directories_connected{instance="cut-off", directory="d"}', values: 0x30}
      - {series: 'objd_cluster_directory_connected{instance="cut-off"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdDirectoryReplicaUnreachable}
      - eval_time: 5m
        alertname: ObjdDirectoryReplicaUnreachable
        exp_alerts:
          - exp_labels: {instance: bad, directory: d, severity: warning}
            exp_annotations:
              summary: bad cannot reach the directory at d and relies on the others.

  - interval: 1m
    input_series:
      - {series: 'objd_out_of_memory_total{instance="bad"}', values: 3 3 4x9}
      - {series: 'objd_out_of_memory_total{instance="good"}', values: 3 0x9}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdOutOfMemory}
      - eval_time: 2m
        alertname: ObjdOutOfMemory
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Puts on bad failed for lack of memory. objctl status shows who holds it.

  - interval: 1m
    input_series:
      - {series: 'objd_waiting_creates{instance="bad"}', values: 2x30}
      - {series: 'objd_waiting_creates{instance="good"}', values: 2 2 0 2x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdPutsWaiting}
      - eval_time: 5m
        alertname: ObjdPutsWaiting
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: Puts on bad are waiting for memory. objctl status shows who holds it.

  - interval: 1m
    input_series:
      - {series: 'objd_table_objects{instance="bad"}', values: 91x30}
      - {series: 'objd_table_objects{instance="good"}', values: 89x30}
      - {series: 'objd_table_objects_max{instance="bad"}', values: 100x30}
      - {series: 'objd_table_objects_max{instance="good"}', values: 100x30}
    alert_rule_test:
      - {eval_time: 14m, alertname: ObjdObjectTableNearlyFull}
      - eval_time: 15m
        alertname: ObjdObjectTableNearlyFull
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: The object table on bad is over 90% full. Raise objects_max.

  - interval: 1m
    input_series:
      - {series: 'objd_remote_failures_total{instance="bad"}', values: 3 3 4x9}
      - {series: 'objd_remote_failures_total{instance="good"}', values: 3x9}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdRemoteGetsFailing}
      - eval_time: 2m
        alertname: ObjdRemoteGetsFailing
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: bad could not fetch objects from other nodes. Look for pull_failed in its log.

  - interval: 1m
    input_series:
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="queue", le="5"}', values: 0+80x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="queue", le="10"}', values: 0+100x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="queue", le="+Inf"}', values: 0+100x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="lookup", le="5"}', values: 0+0x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="lookup", le="10"}', values: 0+100x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="bad", phase="lookup", le="+Inf"}', values: 0+100x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="good", phase="queue", le="5"}', values: 0+95x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="good", phase="queue", le="10"}', values: 0+100x30}
      - {series: 'objd_get_latency_seconds_bucket{instance="good", phase="queue", le="+Inf"}', values: 0+100x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: ObjdSlowGets}
      - eval_time: 12m
        alertname: ObjdSlowGets
        exp_alerts:
          - exp_labels: {instance: bad, phase: queue, severity: warning}
            exp_annotations:
              summary: A tenth of the slow gets on bad spend over 5 s in the phase queue.

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_downgrades_everywhere{instance="bad"}', values: 1x30}
      - {series: 'objd_cluster_downgrades_everywhere{instance="good"}', values: 0x30}
      - {series: 'objd_cluster_downgrades_nodes{instance="bad"}', values: 0x30}
      - {series: 'objd_cluster_downgrades_nodes{instance="good"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: ObjdRdmaFallback}
      - eval_time: 10m
        alertname: ObjdRdmaFallback
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: bad has RDMA but reads over TCP. objctl nodes shows why.

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_downgrades_everywhere{instance="bad"}', values: 0x30}
      - {series: 'objd_cluster_downgrades_everywhere{instance="good"}', values: 0x30}
      - {series: 'objd_cluster_downgrades_nodes{instance="bad"}', values: 2x30}
      - {series: 'objd_cluster_downgrades_nodes{instance="good"}', values: 2 0x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: ObjdRdmaFallback}
      - eval_time: 10m
        alertname: ObjdRdmaFallback
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: bad has RDMA but reads over TCP. objctl nodes shows why.

  - interval: 1m
    input_series:
      - {series: 'objd_storage_trouble{instance="bad"}', values: 1x30}
      - {series: 'objd_storage_trouble{instance="good"}', values: 1 1 0x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdStorageUnwritable}
      - eval_time: 5m
        alertname: ObjdStorageUnwritable
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: bad cannot spill. objctl spill-status shows why.

  - interval: 1m
    input_series:
      - {series: 'objd_storage_directories_working{instance="bad", directory="d"}', values: 0x30}
      - {series: 'objd_storage_directories_working{instance="good", directory="d"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdSpillDirectoryFailed}
      - eval_time: 5m
        alertname: ObjdSpillDirectoryFailed
        exp_alerts:
          - exp_labels: {instance: bad, directory: d, severity: warning}
            exp_annotations:
              summary: bad has stopped using d. objctl spill-status shows why.

  - interval: 1m
    input_series:
      - {series: 'objd_storage_damaged_records_total{instance="bad"}', values: 0 0 1x9}
      - {series: 'objd_storage_damaged_records_total{instance="good"}', values: 1x9}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdDamagedRecords}
      - eval_time: 2m
        alertname: ObjdDamagedRecords
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: bad found spilled objects damaged or missing. Check its disks.

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_has_leader{instance="bad"}', values: 1 0x30}
      - {series: 'objd_cluster_has_leader{instance="good"}', values: 1 0 1x30}
      - {series: 'objd_cluster_has_leader{instance="cut-off"}', values: 0x30}
      - {series: 'objd_cluster_directory_connected{instance="bad"}', values: 1x30}
      - {series: 'objd_cluster_directory_connected{instance="good"}', values: 1x30}
      - {series: 'objd_cluster_directory_connected{instance="cut-off"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdNoLeader}
      - eval_time: 2m
        alertname: ObjdNoLeader
        exp_alerts:
          - exp_labels: {instance: bad, severity: critical}
            exp_annotations:
              summary: "bad reaches no leader, so deletes fail there. objctl doctor says why."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_store_failing{instance="a", job="bad"}', values: 0 1x30}
      - {series: 'objd_cluster_store_failing{instance="b", job="bad"}', values: 0 1x30}
      - {series: 'objd_cluster_store_failing{instance="c", job="good"}', values: 0 1 0x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdLeaderCannotStore}
      - eval_time: 2m
        alertname: ObjdLeaderCannotStore
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations:
              summary: "The leader cannot store its decisions. objctl doctor says why."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_nodes_absent{instance="a", job="bad"}', values: 0 2x30}
      - {series: 'objd_cluster_nodes_absent{instance="b", job="bad"}', values: 0 2x30}
      - {series: 'objd_cluster_nodes_absent{instance="c", job="good"}', values: 0 1 1 0x30}
    alert_rule_test:
      - {eval_time: 2m, alertname: ObjdNodesAbsent}
      - eval_time: 3m
        alertname: ObjdNodesAbsent
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "Absent nodes: 2. objctl doctor names them. Start them, or run objctl forget."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_lost_objects{instance="a", job="bad"}', values: 0 0 4x30}
      - {series: 'objd_cluster_lost_objects{instance="b", job="bad"}', values: 0 0 4x30}
      - {series: 'objd_cluster_lost_objects{instance="c", job="good"}', values: 0x30}
      - {series: 'objd_cluster_losses_total{instance="c", job="good"}', values: 3x30}
      - {series: 'objd_cluster_losses_total{instance="d", job="briefly"}', values: 0 0 1x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdObjectsLost}
      - eval_time: 2m
        alertname: ObjdObjectsLost
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations:
              summary: "The cluster has lost kept objects. objctl ls --lost lists those that are still lost."
          - exp_labels: {job: briefly, severity: critical}
            exp_annotations:
              summary: "The cluster has lost kept objects. objctl ls --lost lists those that are still lost."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_replicas_under_replicated_objects{instance="a", job="bad"}', values: 7x30}
      - {series: 'objd_cluster_replicas_under_replicated_objects{instance="b", job="bad"}', values: 7x30}
      - {series: 'objd_cluster_replicas_under_replicated_objects{instance="c", job="good"}', values: 7 7 7 0x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdReplicasMissing}
      - eval_time: 5m
        alertname: ObjdReplicasMissing
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "Objects that lack a replica: 7. objctl ls --under-replicated lists them."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_withheld_objects{instance="bad"}', values: 5x30}
      - {series: 'objd_cluster_withheld_objects{instance="good"}', values: 5 5 0x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdObjectsWithheld}
      - eval_time: 5m
        alertname: ObjdObjectsWithheld
        exp_alerts:
          - exp_labels: {instance: bad, severity: warning}
            exp_annotations:
              summary: "bad withholds objects that may have been deleted, or whose names are taken. Run objctl doctor there."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_directory_memory_bytes{instance="a", job="bad"}', values: 95x30}
      - {series: 'objd_cluster_directory_memory_bytes{instance="b", job="good"}', values: 50x30}
      - {series: 'objd_cluster_directory_memory_limit_bytes{instance="a", job="bad"}', values: 100x30}
      - {series: 'objd_cluster_directory_memory_limit_bytes{instance="b", job="good"}', values: 100x30}
    alert_rule_test:
      - {eval_time: 14m, alertname: ObjdDirectoryNearlyFull}
      - eval_time: 15m
        alertname: ObjdDirectoryNearlyFull
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "The leading directory uses over 90% of its memory. At the limit all nodes evict objects. Raise its memory_limit."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_directory_busy_seconds_total{instance="a", job="bad"}', values: 0+57x30}
      - {series: 'objd_cluster_directory_busy_seconds_total{instance="b", job="good"}', values: 0+30x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: ObjdDirectoryBusy}
      - eval_time: 16m
        alertname: ObjdDirectoryBusy
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "The leading directory's thread is over 80% busy, so lookups wait. Give it a faster CPU of its own."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_etcd_members_down{instance="a", job="bad"}', values: 1x30}
      - {series: 'objd_cluster_etcd_members_down{instance="b", job="good"}', values: 1 0x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: ObjdEtcdMemberDown}
      - eval_time: 2m
        alertname: ObjdEtcdMemberDown
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "A member of etcd is down. objctl doctor names it."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_etcd_size_bytes{instance="a", job="bad"}', values: 85x30}
      - {series: 'objd_cluster_etcd_size_bytes{instance="b", job="good"}', values: 75x30}
      - {series: 'objd_cluster_etcd_quota_bytes{instance="a", job="bad"}', values: 100x30}
      - {series: 'objd_cluster_etcd_quota_bytes{instance="b", job="good"}', values: 100x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ObjdEtcdNearlyFull}
      - eval_time: 5m
        alertname: ObjdEtcdNearlyFull
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "etcd uses over 80% of its quota. Compact and defragment it, and turn on its automatic compaction."

  - interval: 1m
    input_series:
      - {series: 'objd_cluster_etcd_alarms{instance="a", job="bad"}', values: 0 1x30}
      - {series: 'objd_cluster_etcd_alarms{instance="b", job="good"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 0m, alertname: ObjdEtcdAlarm}
      - eval_time: 1m
        alertname: ObjdEtcdAlarm
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations:
              summary: "etcd has raised an alarm and can elect no new leader. objctl doctor says what to do."

  - interval: 1m
    input_series:
      - {series: 'objd_lookups_total{job="bad", place="remote_memory"}', values: 0+90x60 5400+10x60}
      - {series: 'objd_lookups_total{job="bad", place="nowhere"}', values: 0+10x60 600+90x60}
      - {series: 'objd_lookups_total{job="good", place="remote_memory"}', values: 0+10x120}
      - {series: 'objd_lookups_total{job="good", place="nowhere"}', values: 0+90x120}
    alert_rule_test:
      - {eval_time: 70m, alertname: ObjdHitRateFell}
      - eval_time: 100m
        alertname: ObjdHitRateFell
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations:
              summary: "Lookups find less than half the share of objects that they found an hour ago. Look for lost nodes and for evictions."
