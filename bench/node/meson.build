# SPDX-License-Identifier: Apache-2.0
executable('bench_node_storage', 'storage_bench.cc',
  dependencies: [bench_deps, node_dep],
  build_by_default: true)

# The clients' part runs on the tests' mock cards.
executable('bench_node_verbs_feed', 'verbs_feed_bench.cc',
  get_option('tests') ? ['direct_feed_bench.cc', verbs_channel_sources] : [],
  dependencies: [get_variable('mock_cards_dep', []), bench_deps, node_dep, ibverbs],
  build_by_default: true)
