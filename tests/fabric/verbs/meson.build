# SPDX-License-Identifier: Apache-2.0
# Without a device; those that need one are in tests/verbs/.
gtest_programs += {
  'folder': 'fabric/verbs',
  'tests': [
    'cards',
    'destinations',
    'exchange_wire',
    'gid',
    'lane_state',
    'locked_memory',
    'pair_terms',
    'port_choice',
    'proven_reads',
    'read_window',
    'record_loans',
    'reopening',
    'site_settings',
    'verbs_reads',
  ],
  'sources': files('fake_libibverbs.cc'),
  # dlsym() must find the fake's functions.
  'dependencies': [verbs_dep, store_dep, declare_dependency(link_args: '-rdynamic')],
  'options': {'suite': 'unit'},
  'options_of': {
    'cards': with_threads + {'timeout': 300},
    'reopening': with_threads,
  },
}
