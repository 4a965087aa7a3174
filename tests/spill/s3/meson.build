# SPDX-License-Identifier: Apache-2.0
# Starts a server that is installed as a package.
s3_server_env = {'S3_SERVER': meson.current_source_dir() / 'support/s3_server.py'}

gtest_programs += {
  'folder': 'spill/s3',
  'tests': [
    'aws_file',
    'aws_settings',
    'documents',
    'late_requests',
    'pack_format',
    'real_server',
    's3_client',
    's3_formats',
    's3_inventory',
    's3_ranges',
    's3_remover',
    's3_request',
    's3_spill',
    's3_writer',
    'server_watch',
    'signature',
    'trouble',
    'url',
  ],
  'dependencies': spill_s3_dep,
  'options': {'suite': 'unit'},
  'options_of': {
    'real_server': {'suite': 'loopback', 'env': s3_server_env, 'timeout': 300},
    's3_client': with_threads,
    's3_formats': {'env': formats_env},
  },
}
