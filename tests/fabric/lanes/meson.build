# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'fabric/lanes',
  'tests': ['channel'],
  'dependencies': lanes_dep,
  'options': {'suite': 'unit'},
}
