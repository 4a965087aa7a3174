# SPDX-License-Identifier: Apache-2.0
# Several objd processes on this machine, over UCX on the loopback device.
cluster_lib = static_library('cluster_support', 'cluster.cc', dependencies: loopback_deps)
cluster_deps = loopback_deps + [declare_dependency(link_with: cluster_lib)]
# tests/verbs/ runs some of its cases in QEMU.
cluster_direct_reads_test = files('direct_reads_test.cc')

gtest_programs += {
  'folder': 'cluster',
  'tests': [
    'broadcast',
    'buffer_fences',
    'buffers',
    'direct_reads',
    'faults',
    'pool',
    'remote_get',
    'replicas',
    's3',
    'same_host',
    'storage',
    'tickets',
    'workers',
  ],
  'sources': files('../loopback/support/objdir_process.cc'),
  'dependencies': cluster_deps,
  'options': {'suite': 'cluster', 'env': objd_env, 'depends': objd, 'timeout': 300},
  'options_of': {
    'replicas': {'env': objd_env + {'OBJDIR': objdir.full_path()}, 'depends': [objd, objdir]},
    's3': {'env': objd_env + s3_server_env},
  },
}

foreach name, options : {
  'cluster/etcd_admin_guide': ['Guide', 'cluster'],
  'cluster/admin_guide': ['OneDirectory', 'cluster'],
  'verbs/wireguard': ['Encryption', 'rxe_cross'],
}
  test(name, find_program('python3'), args: [files('admin_guide_test.py'), objd, objctl, options[0]],
    suite: options[1], timeout: 400, kwargs: with_support)
endforeach
foreach name : ['defaults', 'returns', 'site_network', 'state']
  test('cluster/' + name, find_program('python3'), args: files(name + '_test.py'), suite: 'cluster', timeout: 300,
    kwargs: with_support)
endforeach
test('cluster/soak_verdict', find_program('python3'), args: ['-B', files('soak_verdict_test.py')], suite: 'unit')

etcd_probe = executable('etcd_probe', 'etcd_probe.cc', dependencies: etcd_dep)
foreach name : ['Store', 'Daemons']
  test_name = 'cluster/etcd_' + name.to_lower()
  arguments = [files('etcd_test.py'), etcd_probe, name]
  options = with_support + {'timeout': 300}
  test(test_name, python, args: arguments, suite: ['cluster', 'threads'], kwargs: options)
  counted_tests += {'name': test_name, 'command': [python.full_path(), arguments], 'options': options}
endforeach

arguments = ['--cards', '400,400@999,25',
             executable('client_cards_test', 'client_cards_test.cc', export_dynamic: true,
               dependencies: [test_deps, test_main_dep, cluster_deps, mock_cards_dep, ibverbs])]
options = {'env': objd_env + cards_env + {'LD_LIBRARY_PATH': meson.project_build_root() / 'client'},
           'depends': [objd, verbs_plugin], 'timeout': 600}
test('cluster/client_cards', on_cards, args: arguments, suite: 'cluster', kwargs: options)
counted_tests += {'name': 'cluster/client_cards', 'command': [on_cards.full_path(), arguments], 'options': options}
