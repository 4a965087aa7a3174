# SPDX-License-Identifier: Apache-2.0
lanes_lib = static_library('lanes', 'channel.cc', 'lane_ports.cc', 'message_lanes.cc', 'stream.cc',
  cpp_args: hot_args,
  dependencies: [ucx_dep, verbs_dep])
lanes_dep = declare_dependency(link_with: lanes_lib, dependencies: [ucx_dep, verbs_dep])
