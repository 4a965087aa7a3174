# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'tools/objbench',
  'tests': [
    'access_order',
    'cache_trace',
    'cpu_place',
    'figure',
    'figure_output',
    'ib_perftest_output',
    'latency_histogram',
    'percentiles',
    'perftest_output',
    'rdma_device',
    'retried',
    'shuffle_plan',
    'supervisor',
  ],
  'dependencies': objbench_parts_dep,
  'options': {'suite': 'unit'},
  'options_of': {
    'supervisor': {'suite': 'tools'},  # forks and kills processes of its own
  },
}

test('tools/objbench/command', find_program('python3'),
  args: [files('command_test.py'), objbench,
    get_option('optimization') in ['2', '3'] and get_option('b_sanitize') == 'none' ? 'true' : 'false'],
  depends: objd, suite: 'tools', timeout: 300)
