# SPDX-License-Identifier: Apache-2.0
executable('bench_node_storage', 'storage_bench.cc',
  dependencies: [bench_deps, node_dep],
  build_by_default: true)

executable('bench_node_verbs_feed', 'verbs_feed_bench.cc', 'direct_feed_bench.cc', 'instant_device.cc',
  verbs_channel_sources,
  dependencies: [bench_deps, node_dep],
  build_by_default: true)
