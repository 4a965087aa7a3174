# SPDX-License-Identifier: Apache-2.0
# By itself: a unity build links a library whole or not at all, and objctl must not load UCX.
socket_address_lib = static_library('socket_address',
  '../listening_port.cc',
  '../subnet.cc',
  'socket_address.cc',
  dependencies: base_dep)
socket_address_dep = declare_dependency(link_with: socket_address_lib, dependencies: base_dep)

ucx_lib = static_library('ucx',
  'connection.cc',
  'endpoint.cc',
  'handshake.cc',
  'listener.cc',
  'read_answerer.cc',
  'read_asker.cc',
  'read_probe.cc',
  'read_wire.cc',
  'settings.cc',
  'settings_plan.cc',
  'ucx_fabric.cc',
  'ucx_reads.cc',
  'workarounds/own_sockets.cc',
  'workarounds/port_guard.cc',
  'workarounds/silent_diallers.cc',
  'worker.cc',
  cpp_args: hot_args,
  dependencies: [socket_address_dep, log_dep, ucx, libcrypto])
ucx_dep = declare_dependency(link_with: ucx_lib, dependencies: [socket_address_dep, log_dep, ucx, libcrypto])
