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

foreach name : ['__init__.py', '_async_store.py', '_base_store.py', '_core.pyi', '_daemon.py',
                '_draft.py', '_errors.py', '_files.py', '_fork.py', '_garbage.py',
                '_keeper.py', '_losses.py',
                '_moved.py', '_naming.py', '_rebuild.py', '_ref.py',
                '_replicas.py',
                '_reports.py', '_scope.py', '_store.py', '_streams.py', '_tcp_warning.py',
                '_tensors.py', '_threads.py', 'fsspec.py', 'py.typed', 'ray.py', 'zarr.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir,
    install_tag: 'python-runtime')
endforeach
foreach folder : ['_calls', '_device', '_reads', '_refs', '_values', 'kv', 'torch', 'vllm']
  subdir(folder)
endforeach

if is_wheel
  # A wheel has no symbolic links, so libobj goes in under its soname. Its plug-in lies beside it.
  foreach name, library : {'libobj.so.0': libobj, 'libobj-verbs.so': verbs_plugin}
    custom_target(input: library, output: name, command: ['cp', '@INPUT@', '@OUTPUT@'],
      install: true, install_dir: package_dir)
  endforeach
endif
