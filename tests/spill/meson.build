# SPDX-License-Identifier: Apache-2.0
formats_env = {
  'FORMAT_1_ARCHIVE': meson.current_source_dir() / 'format_1/written.tar.xz',
  'FORMAT_2_ARCHIVE': meson.current_source_dir() / 'format_2/written.tar.xz',
  'FORMAT_2_LARGE_KEYS_ARCHIVE': meson.current_source_dir() / 'format_2/large_keys.tar.xz',
  'FORMAT_2_LARGE_ARCHIVE': meson.current_source_dir() / 'format_2/large.tar.xz',
}

gtest_programs += {
  'folder': 'spill',
  'tests': [
    'aging',
    'answer_watch',
    'cleaner',
    'compression',
    'copies',
    'crash',
    'faults',
    'formats',
    'hung_directory',
    'local_spill',
    'orphaned_records',
    'posix_disk',
    'random',
    'ranges',
    'removal_sync',
    'segment_format',
    'segment_room',
    'segment_set',
    'shared_directory',
    'space_reclaimer',
    'spill_directory',
    'tier_chain',
    'tier_jobs',
    'uring_disk',
  ],
  'dependencies': spill_dep,
  'optimised': true,
  'options': {'suite': 'unit', 'timeout': 240},
  'options_of': {
    'formats': {'env': formats_env},
    'local_spill': with_threads,
    'orphaned_records': with_threads,
    'tier_jobs': with_threads,
    'shared_directory': with_threads,
  },
}
subdir('s3')
