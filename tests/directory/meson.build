# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'directory',
  'tests': [
    'broadcasts',
    'cluster',
    'copies_reported',
    'directory_client',
    'directory_model',
    'directory_server',
    'free',
    'node_life',
    'pending_answers',
    'promotion',
    'reconciler',
    'vacancy',
    'report_queue',
    'scope_record',
    'send_timer',
    'shared_storage',
    'subscription_set',
    'subscriptions',
    'wire',
  ],
  'dependencies': directory_dep,
  'options': {'suite': 'unit', 'timeout': 120},
}

gtest_programs += {
  'folder': 'directory',
  'name': 'decision_stores',
  'tests': ['etcd_election', 'etcd_gateway', 'file_decision_store', 'journal_decision_store', 'packed_log'],
  'dependencies': directory_host_dep,
  'options': {'suite': 'unit', 'timeout': 120},
  'options_of': {
    'file_decision_store': with_threads + {'env': {
      'RELEASE_0_2': meson.current_source_dir() / 'release_0_2',
      'RELEASE_0_4': meson.current_source_dir() / 'release_0_4',
    }},
  },
}
