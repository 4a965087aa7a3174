# SPDX-License-Identifier: Apache-2.0
executable('bench_spill_checksum', 'checksum_bench.cc',
  dependencies: [bench_deps, spill_dep],
  build_by_default: true)

executable('bench_spill_segment_set', 'segment_set_bench.cc',
  dependencies: [bench_deps, spill_dep],
  build_by_default: true)
