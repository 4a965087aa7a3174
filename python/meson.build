# SPDX-License-Identifier: Apache-2.0
# The package objd. The build folder python/ holds all of it, ready for PYTHONPATH.
has_python_package = false
wanted = get_option('python').require(get_option('b_sanitize') == 'none',
  error_message: 'a Python without a sanitizer cannot load a module with one')
# The Python that runs Meson, unless a native file names another.
package_python = import('python').find_installation(required: wanted)
# The environment's own comes first: Debian's cython3 is too old for a later Python.
cython = find_program('cython', 'cython3', required: wanted)
if not package_python.found() or not cython.found()
  subdir_done()
endif
# The C code of too old a Cython would fail only at the end of the build.
python_version = package_python.language_version()
if is_portable or python_version.version_compare('>= 3.12')
  cython_min = is_portable or python_version.version_compare('>= 3.14') ? '3.1' : '3.0'
  if not wanted.require(cython.version().version_compare('>= ' + cython_min),
      error_message: 'install Cython @0@ or later for Python @1@; @2@ is @3@'.format(cython_min,
        python_version, cython.full_path(), cython.version())).allowed()
    subdir_done()
  endif
endif
python_dep = package_python.dependency(required: wanted, version: '>= 3.10')
if not python_dep.found() or not meson.get_compiler('c').has_header('Python.h',
    dependencies: python_dep, required: wanted)
  subdir_done()
endif
has_python_package = true

subdir('core')
subdir('objd')
if not is_wheel
  subdir('objd.dist-info')
endif
