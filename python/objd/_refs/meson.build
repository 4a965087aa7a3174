# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_releaser.py', '_scopes.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / '_refs',
    install_tag: 'python-runtime')
endforeach
