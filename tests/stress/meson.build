# SPDX-License-Identifier: Apache-2.0
# At full speed, with the machine to themselves.
gtest_programs += {
  'folder': 'stress',
  'tests': [
    'kill_clients',
    'pin_stress',
  ],
  'sources': files('busy_client.cc', 'pin_stress/blind_node.cc', 'pin_stress/reader.cc',
    'pin_stress/shifter.cc',
    'pin_stress/writer.cc'),
  'dependencies': loopback_deps,
  'optimised': true,
  'options': {'suite': 'stress', 'env': objd_env, 'depends': objd, 'timeout': 400, 'is_parallel': false},
}
