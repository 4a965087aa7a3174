# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_calls.py', '_device_pages.py', '_dtypes.py', '_holds.py',
                '_link.py', '_lmcache.py', '_lmcache_adapter.py', '_lmcache_weights.py',
                '_model_files.py', '_paged.py', '_prefix_cache.py', '_sglang.py',
                '_sglang_loads.py', '_sglang_names.py', '_sglang_pools.py', '_sglang_prefixes.py',
                '_sglang_release.py', '_sglang_weights.py', '_touches.py', '_transfers.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / 'kv',
    install_tag: 'python-runtime')
endforeach
