# SPDX-License-Identifier: Apache-2.0
# Every program of a test loads this library, shells and conda's Python too. It therefore needs
# neither the C++ library nor that of a sanitizer.
mock_cards = shared_library('mock_cards',
  'completions.c', 'controls.c', 'devices.c', 'network.c', 'pairs.c', 'reads.c', 'regions.c', 'sends.c',
  include_directories: project_root,
  c_args: ['-O2', '-fno-sanitize=all'], link_args: '-fno-sanitize=all',
  override_options: ['b_sanitize=none'],
  dependencies: [threads, ibverbs.partial_dependency(compile_args: true)])
mock_cards_dep = declare_dependency(link_with: mock_cards)
on_cards = find_program('on-cards')
# On a busy machine, a healthy path can take longer to come up than reads wait for it by default.
patient_env = {'OBJD_RDMA_WAIT_MS': '0'}
cards_env = patient_env + {'OBJ_CARDS_LIBRARY': mock_cards.full_path(), 'PYTHONDONTWRITEBYTECODE': '1'}

test('cards/mock_cards', on_cards, env: cards_env, suite: 'unit',
  args: executable('mock_cards_test', 'mock_cards_test.cc', dependencies: [test_deps, test_main_dep, mock_cards_dep]))

gtest_programs += {
  'folder': 'cards',
  'tests': ['read_contract'],
  'sources': verbs_channel_sources,
  'dependencies': [mock_cards_dep, node_dep, ibverbs],
  'options': {'suite': ['loopback', 'threads'], 'env': {'UCX_MODULES': '^ib,rdmacm'}, 'timeout': 120},
}
