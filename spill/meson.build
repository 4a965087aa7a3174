# SPDX-License-Identifier: Apache-2.0
liburing = dependency('liburing')
lz4 = dependency('liblz4')
zstd = dependency('libzstd')

# The hash once more, for processors with AVX2; called only where there is one.
spill_avx2 = []
if host_machine.cpu_family() == 'x86_64'
  spill_avx2 = static_library('spill_avx2', 'checksum_avx2.cc',
    cpp_args: ['-mavx2', '-O3'], include_directories: project_root, dependencies: xxhash)
endif

spill_lib = static_library('spill',
  'checksum.cc',
  'compression.cc',
  'disk/ballast.cc',
  'disk/cleaner.cc',
  'disk/committer.cc',
  'disk/directory_recovery.cc',
  'disk/disk_health.cc',
  'disk/local_spill.cc',
  'disk/orphaned_records.cc',
  'disk/room_forecast.cc',
  'disk/segment_allocator.cc',
  'disk/segment_files.cc',
  'disk/segment_recovery.cc',
  'disk/segment_room.cc',
  'disk/space_reclaimer.cc',
  'disk/spill_directory.cc',
  'disk/spill_reader.cc',
  'disk/spill_writer.cc',
  'disk/staging.cc',
  'io/disk_work.cc',
  'io/open_disk.cc',
  'io/posix_disk.cc',
  'io/uring_disk.cc',
  'segment.cc',
  'segment_format.cc',
  'segment_name.cc',
  'segment_set.cc',
  'tier_chain.cc',
  link_with: spill_avx2,
  dependencies: [base_dep, log_dep, liburing, lz4, zstd])
spill_dep = declare_dependency(link_with: spill_lib, dependencies: [base_dep, log_dep, liburing])

journal_lib = static_library('journal',
  'journal/durable_journal.cc',
  'journal/journal_file.cc',
  cpp_args: hot_args,
  dependencies: [spill_dep, threads])
journal_dep = declare_dependency(link_with: journal_lib, dependencies: [spill_dep, threads])
