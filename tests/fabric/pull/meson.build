# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'fabric/pull',
  'tests': [
    'chunk_map',
    'copy_read',
    'deficit_ring',
    'pull',
    'pull_failure',
    'pull_manager',
    'rate_meter',
    'read_scheduler',
    'running_pulls',
    'single_read',
    'token_bucket',
  ],
  'dependencies': pull_dep,
  'options': {'suite': 'unit'},
  'options_of': {'pull_manager': {'timeout': 120}},
}
