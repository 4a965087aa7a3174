# SPDX-License-Identifier: Apache-2.0
executable('spread_work', 'work.cc', dependencies: [base_dep, obj_dep])
if bench_mpi.found()
  # bench_mpi lacks the library of MPI's C++ bindings.
  executable('spread_hand_off', 'hand_off.cc', dependencies: [base_dep, obj_dep, bench_mpi],
    cpp_args: ['-DOMPI_SKIP_MPICXX', '-DMPICH_SKIP_MPICXX'])
endif
