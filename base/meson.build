# SPDX-License-Identifier: Apache-2.0
base_lib = static_library('base',
  'attributes.cc',
  'containers/id_index.cc',
  'containers/name_index.cc',
  'cpu/message_copy.cc',
  'cpu/streaming_copy.cc',
  'listing.cc',
  'loop/adaptive_spin.cc',
  'loop/reactor.cc',
  'loop/timer_queue.cc',
  'memory_limit.cc',
  'object_id.cc',
  'os/default_socket.cc',
  'os/mapping.cc',
  'os/memory_file.cc',
  'os/packet.cc',
  'os/pages.cc',
  'parse.cc',
  include_directories: project_root,
  cpp_args: hot_args,
  dependencies: [threads, xxhash],
  pic: true,
  gnu_symbol_visibility: 'hidden')
base_dep = declare_dependency(link_with: base_lib, include_directories: project_root,
  dependencies: [threads, xxhash])

# Apart from base, so that libobj has neither a log nor threads that outlast a call.
log_lib = static_library('log', 'log.cc', 'loop/worker_pool.cc', cpp_args: hot_args, dependencies: base_dep)
log_dep = declare_dependency(link_with: log_lib, dependencies: base_dep)
