# SPDX-License-Identifier: Apache-2.0
# Goal: each alert fires for the instance "bad" and for no other, and not before its time.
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
