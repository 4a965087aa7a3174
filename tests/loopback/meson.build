# SPDX-License-Identifier: Apache-2.0
# The whole product: libobj against a node, mostly in processes of their own.
loopback_lib = static_library('loopback_support',
  'support/child.cc',
  'support/client.cc',
  'support/in_process_node.cc',
  'support/objd_process.cc',
  'support/program.cc',
  'support/raw_client.cc',
  dependencies: [test_deps, obj_static_dep, node_dep, json])
loopback_deps = [test_deps, declare_dependency(link_with: loopback_lib,
  dependencies: [obj_static_dep, node_dep, json])]
# Tests that run the real daemon find it here.
objd_env = {'OBJD': objd.full_path()}

gtest_programs += {
  'folder': 'loopback',
  'tests': [
    'async',
    'browse',
    'copy_threads',
    'daemon',
    'daemon_death',
    'daemon_log',
    'delete',
    'directory',
    'disk_faults',
    'exhaustion',
    'fallback',
    'fork',
    'full_arena',
    'limits',
    'multi_get',
    'objects',
    'owner_pins',
    'put_options',
    'read_only',
    'restart',
    's3',
    'status',
    'storage',
    'streams',
    'threads',
    'waiting',
  ],
  'sources': files('support/objdir_process.cc'),
  'dependencies': [loopback_deps, directory_dep, ucx_dep],
  'options': {'suite': 'loopback', 'env': objd_env, 'depends': objd, 'timeout': 300},
  'options_of': {
    'daemon_log': {'env': objd_env + {'OBJDIR': objdir.full_path()}, 'depends': [objd, objdir]},
    'directory': {'env': {'OBJDIR': objdir.full_path()}, 'depends': objdir},
    's3': {'env': objd_env + s3_server_env, 'timeout': 600},
    'status': {'env': objd_env + {'OBJCTL_MANUAL': meson.project_source_root() / 'docs/man/objctl.1.scd'}},
  },
}
