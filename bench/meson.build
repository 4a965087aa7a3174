# SPDX-License-Identifier: Apache-2.0
# Google Benchmark programs, one folder of the product each; how to add one is in HACKING.md.
# They refuse to report from a debug or sanitizer build.
if not get_option('benchmarks')
  subdir_done()
endif

bench_deps = [dependency('benchmark'), base_dep]
bench_mpi = dependency('mpi', language: 'c', required: false, include_type: 'system')

folders = ['base', 'store', 'directory', 'spill', 'node', 'python', 'spread', 'streams']
foreach folder : folders
  subdir(folder)
endforeach
