# SPDX-License-Identifier: Apache-2.0
executable('bench_directory_directory_state', 'directory_state_bench.cc',
  dependencies: [bench_deps, directory_dep])
executable('bench_directory_scale', 'scale_bench.cc', dependencies: [bench_deps, directory_dep])
