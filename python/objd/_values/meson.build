# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_arrays.py', '_arrow.py', '_arrow_rows.py', '_buffers.py',
                '_encoding.py', '_filling.py', '_pointers.py', '_segment_uses.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / '_values',
    install_tag: 'python-runtime')
endforeach
