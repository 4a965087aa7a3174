# SPDX-License-Identifier: Apache-2.0
bench_mpi = dependency('mpi', language: 'c', required: false, include_type: 'system')
if bench_mpi.found()
  executable('exchange', 'exchange.c', dependencies: [obj_dep, bench_mpi])
endif
