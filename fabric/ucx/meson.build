# SPDX-License-Identifier: Apache-2.0
# By itself: a unity build links a library whole or not at all, and objctl must not load UCX.
socket_address_lib = static_library('socket_address',
  '../listening_port.cc',
  '../own_routes.cc',
  '../subnet.cc',
  'socket_address.cc',
  dependencies: base_dep)
socket_address_dep = declare_dependency(link_with: socket_address_lib, dependencies: base_dep)

# By itself, for objrun too.
handshake_deps = [socket_address_dep, log_dep, libcrypto]
handshake_lib = static_library('handshake', 'gate/gate_handshake.cc', dependencies: handshake_deps)
handshake_dep = declare_dependency(link_with: handshake_lib, dependencies: handshake_deps)

ucx_lib = static_library('ucx',
  'connection.cc',
  'endpoint.cc',
  'gate/gate.cc',
  'gate/gated_socket.cc',
  'gate/imports.cc',
  'gate/socket_calls.cc',
  'handshake.cc',
  'listener.cc',
  'liveness.cc',
  'read_answerer.cc',
  'read_asker.cc',
  'read_probe.cc',
  'read_wire.cc',
  'settings.cc',
  'settings_plan.cc',
  'ucx_fabric.cc',
  'ucx_reads.cc',
  'worker.cc',
  cpp_args: hot_args,
  dependencies: [handshake_dep, log_dep, ucx])
ucx_dep = declare_dependency(link_with: ucx_lib, dependencies: [handshake_dep, log_dep, ucx])
