# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'fabric/lanes',
  'tests': ['channel'],
  'dependencies': lanes_dep,
  'options': {'suite': 'unit', 'timeout': 180},
}

test('fabric/lanes/message_lanes', on_cards, env: cards_env + {'UCX_MODULES': '^ib,rdmacm'}, suite: 'loopback',
  timeout: 120, args: executable('message_lanes_test', 'message_lanes_test.cc',
    dependencies: [test_deps, test_main_dep, mock_cards_dep, lanes_dep]))
