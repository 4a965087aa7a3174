# SPDX-License-Identifier: Apache-2.0
ucx_test_peer = executable('ucx_test_peer', 'test_peer_main.cc',
  dependencies: [dependency('gtest'), base_dep, ucx_dep])
# UCX writes what it thinks of garbage to standard output.
ucx_test_env = environment({'UCX_LOG_LEVEL': 'fatal', 'OBJ_TEST_PEER': ucx_test_peer.full_path()})
with_ucx_peer = {'suite': 'loopback', 'env': ucx_test_env, 'depends': ucx_test_peer, 'timeout': 120}

# Replaces getaddrinfo() in the program that has it.
name_server = files('name_server.cc')

gtest_programs += {
  'folder': 'fabric/ucx',
  'tests': [
    'gate',
    'gate_handshake',
    'handshake',
    'hostile_reads',
    'idle_peers',
    'liveness',
    'many_peers',
    'name_lookup',
    'order_queue',
    'peer_death',
    'read_wire',
    'record_reads',
    'settings_plan',
    'ucx_fabric',
    'ucx_log',
    'ucx_reads',
  ],
  'sources': name_server,
  'dependencies': ucx_dep,
  'options': {'suite': 'unit'},
  'options_of': {
    'gate': with_ucx_peer,
    'hostile_reads': with_ucx_peer,
    'idle_peers': with_ucx_peer,
    'many_peers': with_ucx_peer,
    'name_lookup': {'suite': 'loopback'},
    'peer_death': with_ucx_peer,
    'ucx_fabric': with_ucx_peer,
    'ucx_log': {'suite': 'loopback'},
    'ucx_reads': with_ucx_peer,
  },
}
