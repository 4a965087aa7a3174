# SPDX-License-Identifier: Apache-2.0
dl = dependency('dl')
verbs_lib = static_library('verbs',
  'cells.cc',
  'client_queues.cc',
  'client_routes.cc',
  'destinations.cc',
  'device/completion_queues.cc',
  'device/device_list.cc',
  'device/gid.cc',
  'device/ibv_adapter.cc',
  'device/local_regions.cc',
  'device/locked_memory.cc',
  'device/own_addresses.cc',
  'device/port_choice.cc',
  'device/queue_pairs.cc',
  'device/queue_states.cc',
  'device/registration.cc',
  'device/site_settings.cc',
  'device/status.cc',
  'exchange_wire.cc',
  'lane_choice.cc',
  'links.cc',
  'ports.cc',
  'rail_tester.cc',
  'read_owner.cc',
  'read_window.cc',
  'reader.cc',
  'record_lender.cc',
  'verbs_reads.cc',
  dependencies: [base_dep, log_dep, pull_dep, rdma_core_headers, dl])
verbs_dep = declare_dependency(link_with: verbs_lib,
  dependencies: [base_dep, log_dep, pull_dep, rdma_core_headers, dl])

# What libobj loads for direct reads over verbs; client/meson.build puts it beside that.
verbs_channel_sources = files('plugin/card.cc', 'plugin/client_queue.cc', 'plugin/object_reads.cc',
  'plugin/read_targets.cc', 'plugin/verbs_channel.cc')
verbs_plugin_sources = verbs_channel_sources + files(
  'device/gid.cc',
  'device/own_addresses.cc',
  'device/queue_states.cc',
  'device/status.cc',
  'plugin/plugin.cc')
