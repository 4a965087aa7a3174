# SPDX-License-Identifier: Apache-2.0
foreach name : [
  'adaptive_spin',
  'backoff',
  'check',
  'clock',
  'default_socket',
  'flat_map',
  'id_index',
  'mapping',
  'memory_file',
  'object_id',
  'reactor',
  'result',
  'size_text',
  'slab',
  'spsc_ring',
  'streaming_copy',
  'unique_fd',
]
  test('base/' + name,
    executable('base_' + name + '_test', name + '_test.cc', dependencies: test_deps),
    suite: name in ['reactor', 'spsc_ring'] ? ['unit', 'threads'] : 'unit')
endforeach
test('base/log',
  executable('base_log_test', 'log_test.cc', dependencies: [test_deps, log_dep]),
  suite: ['unit', 'threads'])
