# SPDX-License-Identifier: Apache-2.0
objdir = executable('objdir',
  'main.cc',
  'settings.cc',
  cpp_args: '-DOBJD_VERSION="' + meson.project_version() + '"',
  dependencies: [mimalloc, late_parts_dep, process_memory_dep, daemon_dep],
  install: true)
