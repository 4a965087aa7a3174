# SPDX-License-Identifier: Apache-2.0
# What a wheel gets from pyproject.toml. fsspec finds the protocol objd:// through it.
foreach name : ['METADATA', 'entry_points.txt']
  configure_file(input: name + '.in', output: name,
    configuration: {'version': meson.project_version()},
    install_dir: import('fs').parent(package_dir) / 'objd-@0@.dist-info'.format(meson.project_version()),
    install_tag: 'python-runtime')
endforeach
