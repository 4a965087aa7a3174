# SPDX-License-Identifier: Apache-2.0
foreach name : ['__init__.py', '_allocations.py', '_listing.py', '_lookup.py', '_ranges.py',
                '_registered.py', '_value_reads.py']
  python_package += import('fs').copyfile(name, install: true, install_dir: package_dir / '_reads',
    install_tag: 'python-runtime')
endforeach
