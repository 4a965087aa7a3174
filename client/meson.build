# SPDX-License-Identifier: Apache-2.0
obj_headers = include_directories('include')

client_deps = [table_view_dep, control_groups_dep, direct_batch_dep, dependency('dl')]
obj_version_arg = '-DOBJ_VERSION="@0@"'.format(meson.project_version())

client_lib = static_library('obj_static',
  'api/c_api.cc',
  'api/c_api_batches.cc',
  'api/c_api_buffers.cc',
  'api/c_api_copy.cc',
  'api/c_api_ids.cc',
  'api/c_api_names.cc',
  'api/c_api_ranges.cc',
  'api/c_api_requests.cc',
  'api/c_api_scopes.cc',
  'api/c_api_tickets.cc',
  'api/c_api_views.cc',
  'api/client.cc',
  'api/open_scopes.cc',
  'api/put_options.cc',
  'api/session_chain.cc',
  'calls/answers.cc',
  'calls/async_calls.cc',
  'calls/batch_results.cc',
  'calls/blocking_run.cc',
  'calls/cluster_calls.cc',
  'calls/direct_call.cc',
  'calls/fallback_calls.cc',
  'calls/get_calls.cc',
  'calls/lookup_calls.cc',
  'calls/multi_get.cc',
  'calls/object_calls.cc',
  'calls/put_batch.cc',
  'calls/put_calls.cc',
  'calls/range_batch.cc',
  'calls/range_call.cc',
  'calls/wait_calls.cc',
  'connect/handshake.cc',
  'connect/open_request.cc',
  'connect/session_link.cc',
  'connect/status_channel.cc',
  'direct/connections.cc',
  'direct/holder_hints.cc',
  'direct/tcp_channel.cc',
  'direct/transfers.cc',
  'files/c_api_files.cc',
  'files/file_reads.cc',
  'files/file_writer.cc',
  'files/prefix_removal.cc',
  'fork_guard.cc',
  'last_error.cc',
  'local/arena_writer.cc',
  'local/copy_threads.cc',
  'local/doorbell.cc',
  'local/fallback_copies.cc',
  'local/pin_pool.cc',
  'local/registered_buffers.cc',
  'local/touch_log.cc',
  'rpc/batch_runner.cc',
  'rpc/completion_queue.cc',
  'rpc/daemon_watch.cc',
  'rpc/exchange.cc',
  'rpc/operation.cc',
  'rpc/progress.cc',
  'rpc/waiter.cc',
  'stream/access.cc',
  'stream/c_api_streams.cc',
  'stream/cursor.cc',
  'stream/pieces.cc',
  'stream/reader.cc',
  'stream/reports.cc',
  'stream/run.cc',
  'stream/writer.cc',
  include_directories: obj_headers,
  dependencies: client_deps,
  cpp_args: obj_version_arg,
  pic: true,
  gnu_symbol_visibility: 'hidden')
# The same code inside the program, for tests that look behind obj.h.
obj_static_dep = declare_dependency(link_with: client_lib, include_directories: obj_headers,
  dependencies: client_deps)

obj_map = files('libobj.map')
# A program may have loaded an older libstdc++ before it loads libobj. The map hides this copy.
own_runtime = is_portable ? ['-static-libstdc++', '-static-libgcc'] : []
libobj = shared_library('obj',
  link_whole: client_lib,
  dependencies: client_deps,
  version: meson.project_version(),
  soversion: '0',
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'libobj.map', own_runtime],
  link_depends: obj_map,
  install: not is_wheel)
obj_dep = declare_dependency(link_with: libobj, include_directories: obj_headers)

# Apart from libobj, which thus needs no libibverbs.
verbs_plugin = shared_module('obj-verbs', verbs_plugin_sources,
  cpp_args: obj_version_arg,
  dependencies: [base_dep, ibverbs, dl],
  link_args: ['-Wl,-soname,libobj-verbs.so', '-Wl,--exclude-libs,ALL', own_runtime],
  gnu_symbol_visibility: 'hidden',
  install: not is_wheel)

if is_wheel
  # pip decides how far a wheel's programs are from its libraries, so the programs contain libobj.
  # They search the plug-in where pip puts the package: with --target, and below a prefix.
  python_folder = 'python' + import('python').find_installation().language_version()
  plugin_search = ['-Wl,-rpath,$ORIGIN/../objd']
  foreach packages : ['lib/@0@/site-packages', 'lib64/@0@/site-packages', 'lib/@0@/dist-packages']
    plugin_search += '-Wl,-rpath,$ORIGIN/..' / packages.format(python_folder) / 'objd'
  endforeach
  obj_dep = declare_dependency(dependencies: obj_static_dep, link_args: plugin_search)
  subdir_done()
endif

# The loader finds a library in /usr/local only once its cache has it. Where others than root install to,
# it would not look anyway.
meson.add_install_script('sh', '-c', 'test "$(id -u)" -ne 0 || /sbin/ldconfig', skip_if_destdir: true)

# A compiled Fortran module fits only one compiler, so users compile its source.
install_headers('include/obj/obj.h', 'include/obj/obj.hh', 'include/obj/obj.F90',
  'include/obj/obj_arrays.inc', subdir: 'obj')

prefix = get_option('prefix')
foreach name : ['obj-config.cmake', 'obj-config-version.cmake']
  configure_file(input: 'cmake' / name + '.in', output: name,
    configuration: {'version': meson.project_version(), 'libdir': prefix / get_option('libdir'),
                    'includedir': prefix / get_option('includedir')},
    install_dir: get_option('libdir') / 'cmake' / 'obj', install_tag: 'devel')
endforeach

# The loader does not search a prefix in a home folder.
library_search = prefix in ['/usr', '/usr/local'] ? [] : ['-Wl,-rpath,${libdir}']
# Nothing but the library itself: what libobj is made of is linked into it.
import('pkgconfig').generate(
  name: 'obj',
  filebase: 'obj',
  description: 'Client library of objd, a shared-memory object store',
  variables: {'fortran_source': '${includedir}/obj/obj.F90'},
  libraries: ['-L${libdir}', library_search, '-lobj'])
