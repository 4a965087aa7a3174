# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'tools/daemon',
  'tests': [
    'command_line',
    'config_file',
    'open_files',
    'secret_file',
  ],
  'dependencies': daemon_dep,
  'options': {'suite': 'unit'},
}
