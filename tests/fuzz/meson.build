# SPDX-License-Identifier: Apache-2.0
# One libFuzzer target for each decoder of foreign bytes; seeds are in corpus/NAME/. By hand:
#
#   build-clang/tests/fuzz/fuzz_requests -max_total_time=60 /tmp/corpus tests/fuzz/corpus/fuzz_requests
if not get_option('fuzzers')
  subdir_done()
endif

fuzzers = {
  'canary': base_dep,
  'direct': [direct_dep, store_dep],
  'directory_wire': declare_dependency(dependencies: [directory_dep, dependency('gtest')]),
  'etcd': etcd_dep,
  'extents': store_dep,
  'gate': handshake_dep,
  'journal': node_dep,
  'lanes': lanes_dep,
  'listing': base_dep,
  'manifest': node_dep,
  'objrun': declare_dependency(link_with: objrun_lib, dependencies: objrun_deps),
  'peer_wire': node_dep,
  'requests': declare_dependency(dependencies: [node_dep, dependency('gtest')]),
  'rings': base_dep,
  's3': spill_s3_dep,
  'same_host': base_dep,
  'session': node_dep,
  'settings': declare_dependency(link_with: objd_settings_lib, dependencies: [node_dep, daemon_dep]),
  'socket': node_dep,
  'spill_index': spill_dep,
  'spill_segment': spill_dep,
  'table_view': table_view_dep,
  'tickets': node_dep,
  'ucx_wire': ucx_dep,
  'verbs_wire': verbs_dep,
}
foreach name, dependency : fuzzers
  executable('fuzz_' + name, 'fuzz_' + name + '.cc',
    cpp_args: '-fsanitize=fuzzer',
    link_args: '-fsanitize=fuzzer',
    dependencies: dependency)
endforeach
