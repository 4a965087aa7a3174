# SPDX-License-Identifier: Apache-2.0
pull_sources = files(
  'chunk_map.cc',
  'copy_read.cc',
  'pull.cc',
  'pull_manager.cc',
  'pull_runner.cc',
  'rate_meter.cc',
  'read_scheduler.cc',
)
pull_lib = static_library('pull', pull_sources, cpp_args: hot_args,
  dependencies: base_dep)
pull_dep = declare_dependency(link_with: pull_lib, dependencies: base_dep)
