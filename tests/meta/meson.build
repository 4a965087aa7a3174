# SPDX-License-Identifier: Apache-2.0
# Tests of the checks themselves: a check that finds nothing when something is there is worse than none.
# The tier lint runs lint_test.py, which needs the linters.
python = find_program('python3')
foreach name : ['check_layers', 'check_text', 'debian_kernel', 'expected_skips', 'guest_boot', 'outcomes', 'splats',
                'python_layers', 'tiers', 'transports']
  test('meta/' + name, python, args: files(name + '_test.py'), suite: 'unit', timeout: 120)
endforeach
test('meta/layers', python, args: [files('../../ci/check_layers.py'), meson.project_source_root()],
  suite: 'unit')
test('meta/dropped_result', files('dropped_result_test.sh'),
  args: [meson.project_source_root(), meson.get_compiler('cpp').cmd_array()], suite: 'unit')
test('meta/support', python, args: files('support_test.py'), suite: 'tools', timeout: 120, kwargs: with_support)
