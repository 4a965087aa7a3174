# SPDX-License-Identifier: Apache-2.0
# objrun only waits, so optimising it would cost build time and gain nothing.
objrun_options = ['optimization=0']
objrun_deps = [obj_dep, tools_dep, store_dep, json, libcrypto, dependency('dl')]
objrun_lib = static_library('objrun',
  'channel.cc',
  'coordinator.cc',
  'daemon.cc',
  'daemon_plan.cc',
  'host_state.cc',
  'job.cc',
  'job_scope.cc',
  'meeting_key.cc',
  'membership.cc',
  'missing_hosts.cc',
  'network.cc',
  'options.cc',
  'process.cc',
  'program.cc',
  'rendezvous.cc',
  'scratch_folder.cc',
  'supervisor.cc',
  'wrapper.cc',
  override_options: objrun_options,
  dependencies: objrun_deps)

objrun = executable('objrun', 'main.cc',
  cpp_args: '-DOBJRUN_VERSION="@0@"'.format(meson.project_version()),
  link_with: objrun_lib,
  override_options: objrun_options,
  dependencies: objrun_deps,
  install_rpath: beside_library,
  install: true)
