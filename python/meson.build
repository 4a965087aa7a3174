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
