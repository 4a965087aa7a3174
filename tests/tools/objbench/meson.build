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

is_timed = get_option('optimization') in ['2', '3'] and not is_sanitized ? 'true' : 'false'
test('tools/objbench/command', find_program('python3'),
  args: [files('command_test.py'), objbench, is_timed],
  env: {'PYTHONPATH': meson.project_source_root() / 'tests'}, depends: objd, suite: 'tools', timeout: 300)

accept_args = ['-B', files('accept_test.py'), meson.project_build_root(), is_timed]
test('verbs/accept', find_program('python3'), args: accept_args + ['OverVerbs'],
  depends: [objbench, objrun, objd, objctl], suite: 'rxe', timeout: 300)
# A sanitizer's library must be the first that is loaded.
if not is_sanitized
  planted_faults = shared_module('planted_faults', 'planted_faults.c',
    dependencies: [obj_dep.partial_dependency(includes: true), dependency('dl')])
  test('tools/objbench/accept', find_program('python3'), args: accept_args + ['OverTcp'],
    depends: [objbench, objrun, objd, objctl, planted_faults], suite: 'tools', timeout: 400)
  test('cards/accept', on_cards, args: ['python3', accept_args, 'OnCards'], env: cards_env,
    depends: [objbench, objrun, objd, objctl, mock_cards, verbs_plugin], suite: 'tools', timeout: 300)
endif
