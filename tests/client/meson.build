# SPDX-License-Identifier: Apache-2.0
client_support_lib = static_library('client_test_support',
  'support/fake_daemon.cc',
  'support/fake_memory.cc',
  'support/listener.cc',
  dependencies: [test_deps, obj_static_dep])
client_test_dep = declare_dependency(link_with: client_support_lib, dependencies: obj_static_dep)

gtest_programs += {
  'folder': 'client',
  'tests': [
    'arena_writer',
    'async',
    'batches',
    'cluster_calls',
    'completion_fd',
    'copy_threads',
    'detail_text',
    'exchange',
    'extent_bounds',
    'fallback_copies',
    'faults',
    'fork',
    'fork_guard',
    'get_batch',
    'holder_hints',
    'ids',
    'last_error',
    'listener_check',
    'looking',
    'objects',
    'open',
    'open_request',
    'operation',
    'outcomes',
    'pin_pool',
    'threads',
    'waiting',
  ],
  'dependencies': client_test_dep,
  'options': {'suite': ['unit', 'threads'], 'timeout': 120},
}
# These have a holder's code beside the client's.
gtest_programs += {
  'folder': 'client',
  'name': 'client_direct',
  'tests': ['tcp_channel', 'use_outbox'],
  'dependencies': [obj_static_dep, direct_dep, store_dep],
  'options': {'suite': 'unit', 'timeout': 120},
}
# This test replaces operator new, so it has a program of its own.
gtest_programs += {
  'folder': 'client',
  'name': 'client_answers',
  'tests': ['answers'],
  'dependencies': client_test_dep,
  'options': {'suite': ['unit', 'threads'], 'timeout': 120},
}

# A user's own warnings, whatever the project's are.
test('client/obj_h_c11',
  executable('client_obj_h_c11_test', 'obj_h_c11_test.c', dependencies: obj_dep,
    c_args: ['-std=c11', '-Wall', '-Wextra', '-Wpedantic', '-Wconversion']),
  suite: 'unit')
test('client/obj_h_cxx',
  executable('client_obj_h_cxx_test', 'obj_h_cxx_test.cc', dependencies: obj_dep,
    cpp_args: ['-Wall', '-Wextra', '-Wpedantic', '-Wconversion', '-Wold-style-cast']),
  suite: 'unit')
# A sanitizer's runtime is one more library, and exports symbols of its own.
if not is_sanitized
  test('client/exported_symbols', find_program('exported_symbols.py'),
    args: [libobj, obj_map, files('../../client/include/obj/obj.h')],
    suite: 'unit')
endif
