# SPDX-License-Identifier: Apache-2.0
project('objd',
  version: '0.6.0',
  license: 'Apache-2.0',
  meson_version: '>= 1.0.0',
  default_options: ['buildtype=release', 'warning_level=3', 'c_std=c2x', 'b_ndebug=false',
    # Headers take most of the time to compile, so sources are compiled in groups.
    'unity=on', 'unity_size=64']
    # Without dpkg-dev, Meson chooses lib64 on Debian, where neither CMake nor the loader looks. The
    # compiler names the folder that Meson would choose with that package.
    + run_command('/bin/sh', '-c', '''test -e /etc/debian_version &&
        ! command -v dpkg-architecture > /dev/null && echo "libdir=lib/$(cc -print-multiarch)"''',
      check: false).stdout().split())

subdir('ci/prerequisites')  # it adds the languages

# Meson 1.0 has no c++23 value for cpp_std.
add_project_arguments('-std=c++23', '-Wconversion', '-Wsign-conversion', '-Wshadow',
  '-Wold-style-cast', '-Wnon-virtual-dtor', '-Wundef', '-fvisibility-inlines-hidden', language: 'cpp')
cpp = meson.get_compiler('cpp')
if not cpp.compiles('#include <expected>\nstd::expected<int, int> value;', args: '-std=c++2b',
    name: 'std::expected')
  error('objd needs GCC 12 or Clang 19, or a later one, with the C++ library of GCC 12 or later. This is '
    + cpp.get_id() + ' ' + cpp.version() + '. Name another compiler with CXX, such as that of '
    + 'gcc-toolset-13 on RHEL, of g++-12 on Ubuntu 22.04, or of conda-forge\'s gxx.')
endif
# GCC 12's library uses in stable_sort() what it deprecates, which Clang takes for our doing.
if cpp.get_id() == 'clang'
  add_project_arguments('-Wno-deprecated-declarations', language: 'cpp')
  # So it does with an extension in a macro of rdma-core.
  add_project_arguments('-Wno-gnu-statement-expression-from-macro-expansion', language: 'cpp')
endif
# GCC takes a source that a unity build includes for a header, whose types must not be file-local.
if meson.is_unity() and cpp.get_id() == 'gcc'
  add_project_arguments('-Wno-subobject-linkage', language: 'cpp')
endif
# GCC 12 sees overlapping copies in std::string's assignment, depending on what it inlines.
if cpp.get_id() == 'gcc' and cpp.version().version_compare('<13')
  add_project_arguments('-Wno-restrict', language: 'cpp')
endif
# Meson compiles static libraries as position-independent code, in which GCC inlines no function that
# another library could replace. Nobody replaces ours.
add_project_arguments('-fno-semantic-interposition', '-fno-plt', language: 'cpp')
# A unity build includes sources by their absolute paths, which __FILE__ would put into the programs.
# Up to Meson 1.7, those paths lead through the build folder.
if meson.version().version_compare('>=1.8')
  add_project_arguments('-fmacro-prefix-map=' + meson.project_source_root() + '/=../', language: ['c', 'cpp'])
endif
add_project_arguments('-fmacro-prefix-map=' + meson.project_build_root() + '/=', language: ['c', 'cpp'])
add_project_arguments('-D_GNU_SOURCE', language: ['c', 'cpp'])

# A remote get passes through a hundred small functions in six libraries. These get `hot_args`, and
# objd alone is linked with link-time optimisation; other programs use their ordinary object code.
hot_args = []
hot_link_args = []
if cpp.get_id() == 'gcc' and get_option('optimization') in ['2', '3'] and not get_option('b_lto')
  if get_option('daemon_lto') and get_option('b_sanitize') == 'none'
    hot_args = ['-flto', '-ffat-lto-objects', '--param=inline-unit-growth=100']
    hot_link_args = ['-fuse-linker-plugin', '-flto=auto', '-Wno-stringop-overflow']
    add_project_link_arguments('-fno-use-linker-plugin', language: ['c', 'cpp'])
  endif
endif

threads = dependency('threads')
# Headers only. Meson's search for Boost would pass over those of a conda environment for the system's.
boost = cpp.has_header('boost/intrusive/list.hpp') ? [] : dependency('boost')
xxhash = dependency('libxxhash')
json = dependency('nlohmann_json')
cli11 = dependency('CLI11')
libcrypto = dependency('libcrypto')
ucx = dependency('ucx')
ibverbs = dependency('libibverbs')
# The programs open these libraries at run time: see fabric/verbs/device/rdma_core.hh.
rdma_core_headers = [ibverbs.partial_dependency(compile_args: true),
  dependency('librdmacm').partial_dependency(compile_args: true)]
numa = dependency('numa')
# The daemons' malloc. Sanitizers bring their own.
mimalloc = []
if get_option('b_sanitize') == 'none'
  mimalloc = declare_dependency(sources: files('tools/daemon/allocator.cc'),
    dependencies: cpp.has_header('mimalloc-new-delete.h') ? cpp.find_library('mimalloc') : dependency('mimalloc'))
endif

project_root = include_directories('.')
is_wheel = get_option('wheel')
is_portable = get_option('portable')

subdir('base')
subdir('store')
subdir('fabric')
subdir('spill')
subdir('spill/s3')
subdir('directory')
subdir('client')
subdir('node')
subdir('tools')
subdir('python')
if is_wheel
  subdir_done()
endif
subdir('docs/man')
subdir('examples')
subdir('tests')
subdir('bench')
