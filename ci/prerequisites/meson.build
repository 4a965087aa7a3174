# SPDX-License-Identifier: Apache-2.0
# Names all missing system packages at once, with the command that installs them. A user of pip has
# no checkout, and so no ci/setup.
packages_by_module = {
  'CLI11': 'libcli11-dev',
  'fmt': 'libfmt-dev',
  'libcrypto': 'libssl-dev',
  'libcurl': 'libcurl4-openssl-dev',
  'libibverbs': 'libibverbs-dev',
  'liblz4': 'liblz4-dev',
  'librdmacm': 'librdmacm-dev',
  'liburing': 'liburing-dev',
  'libxxhash': 'libxxhash-dev',
  'libzstd': 'libzstd-dev',
  'nlohmann_json': 'nlohmann-json3-dev',
  'numa': 'libnuma-dev',
  'pugixml': 'libpugixml-dev',
  'ucx': 'libucx-dev',
}
packages_by_header = {
  'boost/intrusive/list.hpp': 'libboost-dev',
  'mimalloc-new-delete.h': 'libmimalloc-dev',
  'tsl/robin_map.h': 'robin-map-dev',
}

has_compilers = add_languages('c', 'cpp', native: false, required: false)
missing = []
foreach module, package : packages_by_module
  if not has_compilers or not dependency(module, required: false).found()
    missing += package
  endif
endforeach
if missing != [] and not find_program('pkg-config', 'pkgconf', required: false).found()
  missing += 'pkgconf'
endif
foreach header, package : packages_by_header
  # Boost and mimalloc may have their headers in a folder of their own.
  module = {'libboost-dev': 'boost', 'libmimalloc-dev': 'mimalloc'}.get(package, '')
  if not has_compilers or not (meson.get_compiler('cpp').has_header(header)
      or dependency(module, required: false).found())
    missing += package
  endif
endforeach
if get_option('python').enabled()
  host_python = import('python').find_installation()
  if not import('fs').exists(host_python.get_path('include') / 'Python.h')
    missing += 'python@0@-dev'.format(host_python.language_version())
  endif
endif
if not has_compilers
  missing += 'g++'
endif

if missing != []
  error('objd needs system packages that are missing. On Debian or Ubuntu, run:\n\n'
    + '    sudo apt-get install ' + ' '.join(missing) + '\n\n'
    + 'Without root, or on another distribution, install the portable wheel, or build in a conda '
    + 'environment. See "Install" in docs/guide/python.md.')
endif
