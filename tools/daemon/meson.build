# SPDX-License-Identifier: Apache-2.0
daemon_lib = static_library('daemon',
  'command_line.cc',
  'config_file.cc',
  'etcd_settings.cc',
  'secret_settings.cc',
  'service_status.cc',
  'setting.cc',
  'start_wait.cc',
  'state_directory.cc',
  override_options: cold_options,
  dependencies: [base_dep, log_dep, cli11])
daemon_dep = declare_dependency(link_with: daemon_lib, dependencies: [base_dep, log_dep, program_start_dep])
