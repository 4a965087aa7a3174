# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_catalog.py', '_checkpoint.py', '_checkpoint_reader.py',
                '_commits.py', '_dataset.py', '_dataset_load.py', '_destination.py', '_export.py',
                '_fingerprints.py', '_following.py', '_packs.py', '_planners.py', '_safetensors.py',
                '_samples.py', '_saves.py', '_shard_reads.py', '_source_check.py',
                '_tensor_reads.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / 'torch',
    install_tag: 'python-runtime')
endforeach
