# SPDX-License-Identifier: Apache-2.0
prefix = get_option('prefix')
package_dir = package_python.get_install_dir(pure: false, subdir: 'objd')
# Meson applies Debian's layout for /usr to every prefix, but Python searches it only below /usr.
if not is_wheel and prefix != '/usr' and package_dir == prefix / 'lib/python3/dist-packages/objd'
  packages = prefix == '/usr/local' ? 'dist-packages' : 'site-packages'
  package_dir = prefix / 'lib' / 'python' + package_python.language_version() / packages / 'objd'
endif

library_path = ''
if prefix != '/usr'
  library_path = ':'.join('$ORIGIN/../../../..' / get_option('libdir'), prefix / get_option('libdir'))
endif

# The stable ABI has the buffer protocol from Python 3.11 on. This needs Meson 1.3 and Cython 3.1.
abi = is_portable ? {'limited_api': '3.11'} : {}

python_package = [package_python.extension_module('_core', python_core_source,
  include_directories: obj_headers,
  link_with: libobj,
  dependencies: [python_dep, meson.get_compiler('c').find_library('m')],
  # Generated code does not meet this project's warnings.
  c_args: '-w',
  override_options: ['unity=off'],
  # meson-python packs the file with its build_rpath, or from 0.22 on with its install_rpath.
  build_rpath: is_wheel ? '$ORIGIN' : '',
  install_rpath: is_wheel ? '$ORIGIN' : library_path,
  install_dir: package_dir,
  install_tag: 'python-runtime',
  install: true,
  kwargs: abi)]

foreach name : ['__init__.py', '_batches.py', '_core.pyi', '_daemon.py', '_draft.py', '_encoding.py',
                '_errors.py', '_fork.py', '_listing.py', '_ref.py', '_scope.py', '_losses.py', '_rebuild.py',
                '_async_store.py', '_awaiting.py', '_ranges.py', '_writes.py', '_lookup.py', '_orphans.py',
                '_checkpoint.py', '_checkpoint_reader.py', '_export.py', '_packs.py', '_planners.py', '_saves.py',
                '_shard_reads.py', '_catalog.py', '_dataset.py', '_samples.py', 'torch.py', '_naming.py', '_reports.py',
                '_kv_link.py', '_kv_lmcache.py', '_kv_sglang.py', '_prefix_cache.py', 'kv.py', 'ray.py',
                '_arrow.py', '_buffers.py', '_filling.py', '_registered.py', '_tensors.py', '_updates.py',
                '_value_reads.py', '_streams.py', '_dataset_load.py', '_following.py', '_garbage.py', '_keeper.py',
                '_destination.py', '_kv_calls.py', '_kv_holds.py', '_kv_transfers.py', '_paged.py', '_segment_uses.py',
                '_devices.py', '_device_bytes.py', '_device_pages.py', '_device_puts.py', '_device_reads.py', '_steps.py',
                'vllm.py', '_vllm_connector.py', '_vllm_engine.py', '_vllm_keys.py', '_vllm_scheduler.py',
                '_vllm_steps.py', '_vllm_worker.py',
                '_vllm_loader.py', '_vllm_ranks.py', '_vllm_source.py', '_vllm_weights.py', '_model_folder.py', '_tensor_reads.py',
                '_commits.py', '_safetensors.py', '_threads.py',
                '_files.py', 'fsspec.py', 'zarr.py', '_base_store.py', '_store.py', '_tcp_warning.py', 'py.typed']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir,
    install_tag: 'python-runtime')
endforeach

if is_wheel
  # A wheel has no symbolic links, so libobj goes in under its soname. Its plug-in lies beside it.
  foreach name, library : {'libobj.so.0': libobj, 'libobj-verbs.so': verbs_plugin}
    custom_target(input: library, output: name, command: ['cp', '@INPUT@', '@OUTPUT@'],
      install: true, install_dir: package_dir)
  endforeach
endif
