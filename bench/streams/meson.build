# SPDX-License-Identifier: Apache-2.0
if bench_mpi.found()
  executable('stream_steps', 'steps.c', dependencies: [obj_dep, bench_mpi])
endif
