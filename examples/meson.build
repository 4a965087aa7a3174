# SPDX-License-Identifier: Apache-2.0
# As a user builds them, but for pkg-config: ci/test does that too.
foreach name : ['put_get', 'mpi_style']
  executable('example_' + name, name + '.c', dependencies: obj_dep)
endforeach
example_batches = executable('example_batches', 'batches.c', dependencies: obj_dep)
executable('example_particles', 'cmake/particles.cc', dependencies: obj_dep,
  override_options: ['optimization=0'], build_by_default: false)  # for the linter
subdir('mpi')
