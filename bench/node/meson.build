# SPDX-License-Identifier: Apache-2.0
foreach name : ['storage', 'verbs_feed']
  executable('bench_node_' + name, name + '_bench.cc',
    dependencies: [bench_deps, node_dep],
    build_by_default: true)
endforeach
