# SPDX-License-Identifier: Apache-2.0
python_core_source = custom_target('python_core',
  input: '_core.pyx',
  output: '_core.c',
  depend_files: ['arguments.pxi', 'calls.pxi', 'ranges.pxi', 'tickets.pxi', 'exports.pxi', 'forks.pxi',
                 'client.pxi', 'copies.pxi', 'libobj.pxd', 'memory.pxi', 'pieces.pxi', 'pin.pxi',
                 'registered.pxi', 'remains.pxi', 'reports.pxi', 'newer.pxi', 'streams.pxi',
                 'listing.pxi', 'put_options.pxi', 'reservation.pxi', 'scopes.pxi', 'session.pxi',
                 'sharing.pxi', 'files.pxi'],
  command: [cython, '--module-name', 'objd._core', '@INPUT@', '-o', '@OUTPUT@'])
