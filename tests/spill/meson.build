# SPDX-License-Identifier: Apache-2.0
gtest_programs += {
  'folder': 'spill',
  'tests': [
    'answer_watch',
    'cleaner',
    'compression',
    'copies',
    'crash',
    'faults',
    'hung_directory',
    'local_spill',
    'orphaned_records',
    'posix_disk',
    'random',
    'room_watch',
    'segment_format',
    'segment_room',
    'segment_set',
    'shared_directory',
    'spill_directory',
    'tier_chain',
    'uring_disk',
  ],
  'dependencies': spill_dep,
  'options': {'suite': 'unit', 'timeout': 240},
  'options_of': {
    'local_spill': with_threads,
    'orphaned_records': with_threads,
    'room_watch': with_threads,
    'shared_directory': with_threads,
  },
}
subdir('s3')
