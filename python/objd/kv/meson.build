# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_calls.py', '_device_pages.py', '_holds.py', '_link.py',
                '_lmcache.py', '_paged.py', '_prefix_cache.py', '_sglang.py', '_transfers.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / 'kv',
    install_tag: 'python-runtime')
endforeach
