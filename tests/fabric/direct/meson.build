# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'fabric/direct',
  'tests': ['serving', 'transport'],
  'dependencies': [direct_dep, store_dep],
  'options': {'suite': ['loopback', 'threads'], 'timeout': 120},
}
