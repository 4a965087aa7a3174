# SPDX-License-Identifier: Apache-2.0
fmt = dependency('fmt')

completion_script = configure_file(
  input: 'commands/completion_script.cc.in',
  output: 'completion_script.cc',
  configuration: {'SCRIPT': import('fs').read('../completion/objctl')})

objctl_deps = [obj_dep.partial_dependency(compile_args: true, includes: true), tools_dep, json, fmt, threads]
# GCC 12 sees an overflow in fmt 9's parser of fill characters, depending on what it inlines.
objctl_args = cpp.get_id() == 'gcc' ? ['-Wno-stringop-overflow'] : []

# These loop over the bytes of a batch's list, or over millions of listed objects. The rest of objctl
# waits for the daemon, or moves bytes with memcpy(), read() and write().
objctl_bulk_lib = static_library('objctl_bulk',
  'io/batch_list.cc',
  'io/input.cc',
  'io/json_fields.cc',
  'pages/listing.cc',
  'pages/put_details.cc',
  'term/printable.cc',
  cpp_args: objctl_args,
  override_options: tool_options == [] and get_option('optimization') in ['2', '3'] ? ['optimization=1'] : tool_options,
  dependencies: objctl_deps)

# Apart from main(), so that tests can link it with another libobj.
objctl_lib = static_library('objctl',
  'cli/command_line.cc',
  'cli/command_table.cc',
  'commands/cluster.cc',
  'commands/drain.cc',
  'commands/folder_writer.cc',
  'commands/get.cc',
  'commands/get_folder.cc',
  'commands/get_ranges.cc',
  'commands/lookup.cc',
  'commands/ls.cc',
  'commands/objects.cc',
  'commands/put.cc',
  'commands/put_folder.cc',
  'commands/put_many.cc',
  'commands/read_ranges.cc',
  'commands/rm.cc',
  'commands/scopes.cc',
  'commands/spill.cc',
  'commands/status.cc',
  'commands/transfers.cc',
  'doctor/cluster_checks.cc',
  'doctor/doctor.cc',
  'doctor/examination.cc',
  'doctor/gathering.cc',
  'doctor/memory_checks.cc',
  'doctor/network_checks.cc',
  'doctor/peer_address.cc',
  'doctor/peer_checks.cc',
  'doctor/rdma_checks.cc',
  'doctor/rdma_ports.cc',
  'doctor/storage_checks.cc',
  'doctor/tcp_attempt.cc',
  'doctor/usable_memory.cc',
  'exporter/exporter.cc',
  'exporter/http_server.cc',
  'io/descriptor.cc',
  'io/failure.cc',
  'io/folder_reader.cc',
  'io/folder_search.cc',
  'io/interruption.cc',
  'io/local_folder.cc',
  'io/target_folder.cc',
  'io/object_name.cc',
  'io/output_file.cc',
  'io/request_window.cc',
  'io/session.cc',
  'io/stored_files.cc',
  'pages/cluster_pages.cc',
  'pages/exposition.cc',
  'pages/frames.cc',
  'pages/metrics_page.cc',
  'pages/status_page.cc',
  'pages/status_tables.cc',
  'pages/storage_page.cc',
  'pages/top_page.cc',
  'term/columns.cc',
  'term/number_text.cc',
  'term/progress.cc',
  'term/screen.cc',
  completion_script,
  cpp_args: ['-DOBJCTL_VERSION="@0@"'.format(meson.project_version()), objctl_args],
  override_options: cold_options,
  dependencies: [objctl_deps, listen_address_dep, store_dep, verbs_dep, cli11])
objctl_dep = declare_dependency(link_whole: objctl_bulk_lib, link_with: objctl_lib,
  include_directories: project_root, dependencies: [cli11, json, fmt])

objctl = executable('objctl', 'main.cc',
  override_options: cold_options,
  dependencies: [objctl_dep, obj_dep],
  install_rpath: beside_library,
  install: true)
