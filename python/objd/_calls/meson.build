# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_awaiting.py', '_batches.py', '_deadline.py', '_parts.py',
                '_steps.py', '_updates.py', '_writes.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / '_calls',
    install_tag: 'python-runtime')
endforeach
