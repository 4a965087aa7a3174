# SPDX-License-Identifier: Apache-2.0
# As a user builds them, but for pkg-config: ci/test does that too.
foreach name : ['put_get', 'mpi_style']
  executable('example_' + name, name + '.c', dependencies: obj_dep)
endforeach
example_batches = executable('example_batches', 'batches.c', dependencies: obj_dep)
subdir('mpi')
