# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_checks.py', '_connector.py', '_engine.py', '_keys.py',
                '_loader.py', '_model_folder.py', '_offloading.py', '_ranks.py', '_salts.py',
                '_scheduler.py', '_source.py', '_steps.py', '_tier.py', '_weights.py', '_worker.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / 'vllm',
    install_tag: 'python-runtime')
endforeach
