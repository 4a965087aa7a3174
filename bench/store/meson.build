# SPDX-License-Identifier: Apache-2.0
foreach name : ['extent_allocator', 'object_table', 'object_store', 'eviction', 'longest_step']
  executable('bench_store_' + name, name + '_bench.cc',
    dependencies: [bench_deps, store_dep, log_dep],
    build_by_default: true)
endforeach
