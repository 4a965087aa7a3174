# SPDX-License-Identifier: Apache-2.0
# Clients that break every rule, against the real daemon.
gtest_programs += {
  'folder': 'fault',
  'tests': [
    'hostile_client',
    'hostile_file',
    'hostile_segment',
    'hostile_socket',
  ],
  'dependencies': loopback_deps,
  'options': {'suite': 'fault', 'env': objd_env, 'depends': objd, 'timeout': 300},
}
