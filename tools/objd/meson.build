# SPDX-License-Identifier: Apache-2.0
objd_settings_lib = static_library('objd_settings',
  'settings.cc',
  'state_setting.cc',
  cpp_args: '-DOBJD_VERSION="' + meson.project_version() + '"',
  override_options: cold_options,
  dependencies: [node_parts, daemon_dep])
objd = executable('objd',
  'main.cc',
  'own_files.cc',
  'reload.cc',
  'takeover.cc',
  dependencies: [mimalloc, node_dep, declare_dependency(link_with: objd_settings_lib), daemon_dep],
  cpp_args: hot_args,
  link_args: hot_link_args,
  install: true)
