# SPDX-License-Identifier: Apache-2.0
# Google Benchmark programs, one folder of the product each; how to add one is in HACKING.md.
# They refuse to report from a debug or sanitizer build.
if not get_option('benchmarks')
  subdir_done()
endif

bench_deps = [dependency('benchmark'), base_dep]

folders = ['base', 'store', 'directory', 'spill', 'node', 'mpi', 'python', 'spread', 'streams']
foreach folder : folders
  subdir(folder)
endforeach
