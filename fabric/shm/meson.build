# SPDX-License-Identifier: Apache-2.0
shm_lib = static_library('shm',
  'memory_server.cc',
  'neighbour_copies.cc',
  'neighbour_memory.cc',
  'same_host_reads.cc',
  'same_host_wire.cc',
  cpp_args: hot_args,
  dependencies: [base_dep, log_dep, table_view_dep])
shm_dep = declare_dependency(link_with: shm_lib, dependencies: [base_dep, log_dep, table_view_dep])
