# SPDX-License-Identifier: Apache-2.0
base_lib = static_library('base',
  'adaptive_spin.cc',
  'attributes.cc',
  'default_socket.cc',
  'error.cc',
  'futex.cc',
  'id_index.cc',
  'line_copy.cc',
  'listing.cc',
  'mapping.cc',
  'memory_file.cc',
  'memory_limit.cc',
  'message_copy.cc',
  'name_index.cc',
  'name_pages.cc',
  'object_id.cc',
  'packet.cc',
  'parse.cc',
  'reactor.cc',
  'size_text.cc',
  'streaming_copy.cc',
  'timer_queue.cc',
  include_directories: project_root,
  cpp_args: hot_args,
  dependencies: [threads, xxhash],
  pic: true,
  gnu_symbol_visibility: 'hidden')
base_dep = declare_dependency(link_with: base_lib, include_directories: project_root,
  dependencies: [threads, xxhash])

# Apart from base, so that libobj does not depend on spdlog, and starts no threads.
log_lib = static_library('log', 'log.cc', 'worker_pool.cc', cpp_args: hot_args, dependencies: [base_dep, spdlog])
log_dep = declare_dependency(link_with: log_lib, dependencies: [base_dep, spdlog])
