# SPDX-License-Identifier: Apache-2.0
mpi = dependency('mpi', language: 'c', required: false, include_type: 'system')
mpi_examples = []
if mpi.found()
  foreach name : ['broadcast', 'neighbours', 'shuffle', 'simulation']
    mpi_examples += executable(name, name + '.c', dependencies: [obj_dep, mpi])
  endforeach
endif
