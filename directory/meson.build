# SPDX-License-Identifier: Apache-2.0
directory_lib = static_library('directory',
  'client/directory_client.cc',
  'client/directory_link.cc',
  'client/replica.cc',
  'client/report_queue.cc',
  'client/subscription_set.cc',
  'scope_record.cc',
  'server/broadcast_tree.cc',
  'server/broadcasts.cc',
  'server/directory_server.cc',
  'server/loss_service.cc',
  'server/member_service.cc',
  'server/missing_objects.cc',
  'server/name_service.cc',
  'server/replicas/disagreements.cc',
  'server/replicas/reconciler.cc',
  'server/replicas/replica_placement.cc',
  'server/replicas/replication_service.cc',
  'server/scope_coordinator.cc',
  'server/scope_service.cc',
  'server/table/copies.cc',
  'server/table/directory_state.cc',
  'server/table/holdings.cc',
  'server/table/node_registry.cc',
  'server/table/subscriptions.cc',
  'server/writes/claim_service.cc',
  'server/writes/commit_log.cc',
  'server/writes/commit_service.cc',
  'server/writes/delete_coordinator.cc',
  'server/writes/removals.cc',
  'server/writes/rival_puts.cc',
  'wire/decode.cc',
  'wire/message_writer.cc',
  'wire/records.cc',
  cpp_args: [hot_args, '-DOBJD_VERSION="' + meson.project_version() + '"'],
  dependencies: [base_dep, log_dep])
directory_dep = declare_dependency(link_with: directory_lib, dependencies: [base_dep, log_dep])

etcd_parts = [base_dep, log_dep, curl_transport_dep, libcrypto, json, threads]
etcd_lib = static_library('etcd',
  'etcd/election.cc',
  'etcd/etcd_decision_store.cc',
  'etcd/fenced_log.cc',
  'etcd/gateway.cc',
  'etcd/health_watch.cc',
  'etcd/packed_log.cc',
  dependencies: etcd_parts)
etcd_dep = declare_dependency(link_with: etcd_lib, dependencies: etcd_parts)

host_parts = [directory_dep, listen_address_dep, ucx_dep, journal_dep, etcd_dep]
directory_host_lib = static_library('directory_host',
  'host/directory_host.cc',
  'host/file_decision_store.cc',
  'host/journal_decision_store.cc',
  dependencies: host_parts)
directory_host_dep = declare_dependency(link_with: directory_host_lib, dependencies: host_parts)
