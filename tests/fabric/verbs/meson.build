# SPDX-License-Identifier: Apache-2.0
# Without a device; those that need one are in tests/verbs/.
gtest_programs += {
  'folder': 'fabric/verbs',
  'tests': [
    'exchange_wire',
    'fallback_reads',
    'gid',
    'lane_state',
    'locked_memory',
    'pair_connector',
    'pair_terms',
    'port_choice',
    'read_window',
    'reopening',
    'verbs_reads',
  ],
  'dependencies': [verbs_dep, store_dep],
  'options': {'suite': 'unit'},
  'options_of': {
    'pair_connector': with_threads,
  },
}
