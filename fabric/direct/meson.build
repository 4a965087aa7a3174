# SPDX-License-Identifier: Apache-2.0
# By itself, for libobj too.
direct_batch_lib = static_library('direct_batch', 'batch.cc', dependencies: base_dep, pic: true,
  gnu_symbol_visibility: 'hidden')
direct_batch_dep = declare_dependency(link_with: direct_batch_lib, dependencies: base_dep)

direct_deps = [direct_batch_dep, table_view_dep, ucx_dep]
direct_lib = static_library('direct',
  'connector.cc',
  'page_pipe.cc',
  'rate_probe.cc',
  'served_connection.cc',
  'server.cc',
  'serving_reader.cc',
  'transport.cc',
  dependencies: direct_deps)
direct_dep = declare_dependency(link_with: direct_lib, dependencies: direct_deps)
