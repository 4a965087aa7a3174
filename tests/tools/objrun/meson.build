# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'tools/objrun',
  'tests': ['coordinator', 'daemon_plan', 'host_state', 'job', 'network', 'options', 'rendezvous'],
  'dependencies': declare_dependency(link_with: objrun_lib, dependencies: objrun_deps),
  'options': {'suite': 'unit'},
}

# MPI is not sanitized, and the guide's programs could not link a libobj that is.
if not is_sanitized
  job_env = has_python_package ? {'OBJ_TEST_PYTHON': package_python.full_path()} : {}
  job_env += {'PYTHONPATH': meson.project_source_root() / 'tests'}
  job_package = has_python_package ? python_package : []
  foreach name : ['alone', 'mpirun', 'hosts', 'launchers', 'restarts', 'guide']
    test('tools/objrun/' + name, find_program('python3'),
      args: ['-B', files(name + '_test.py'), meson.project_build_root()], env: job_env,
      depends: [objrun, objd, objctl, mpi_examples, job_package], suite: 'tools', timeout: 400)
  endforeach
endif
