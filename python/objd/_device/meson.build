# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_device_bytes.py', '_device_puts.py', '_device_reads.py',
                '_devices.py', '_stream_pool.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / '_device',
    install_tag: 'python-runtime')
endforeach
