# SPDX-License-Identifier: Apache-2.0
# Programs that need an RDMA device, and exit with 77 without one. In CI they run in a guest:
#
#   ci/rxe/run meson test -C build-dev --no-rebuild verbs/verbs_reads
verbs_deps = [cluster_deps, file_filter_dep, verbs_dep, ucx_dep, store_dep]
verbs_env = objd_env + patient_env + {
  'OBJCTL': objctl.full_path(), 'UCX_LOG_LEVEL': 'fatal',
  'LD_LIBRARY_PATH': meson.project_build_root() / 'client'}  # for the plug-in
verbs_options = {'suite': 'rxe', 'env': verbs_env, 'depends': [objd, objctl, verbs_plugin], 'timeout': 300}
over_verbs = {'env': verbs_env + {'OBJ_TEST_TRANSPORT': 'verbs'}}

verbs_test = executable('verbs_test',
  'cluster_test.cc',
  'device_main.cc',
  'device_removal_test.cc',
  'reuse_test.cc',
  'verbs_reads_test.cc',
  cluster_direct_reads_test,
  dependencies: verbs_deps)
foreach name, options : {
  'cluster': {},
  'cluster_short': {'suite': 'rxe_cross', 'args': ['--file=verbs/cluster', '--gtest_filter=*keeps_no_copy']},
  'cluster_counts': {'suite': 'rxe_counts', 'args': ['--file=verbs/cluster', '--gtest_filter=*and_doorbells']},
  'cluster_direct_reads_short': over_verbs + {'suite': 'rxe_cross', 'args': ['--file=cluster/direct_reads',
    '--gtest_filter=*neither_core*:*taken_the_memory']},
  'device_removal': {'is_parallel': false},
  'reuse': {'suite': ['rxe', 'rxe_cross']},
  'verbs_reads': {'timeout': 600},
  # What another kernel or a second processor could change, and is short where each instruction is emulated.
  'verbs_reads_short': {'suite': 'rxe_cross', 'args': ['--file=verbs/verbs_reads',
    '--gtest_filter=*as_they_are_now:*lied_about*:*restarted_owner*']},
}
  test('verbs/' + name, verbs_test, kwargs: verbs_options + {'args': '--file=verbs/' + name} + options)
endforeach

# Over a wire between two devices that the tests impair.
wire_test = executable('verbs_wire_test', 'late_bytes_test.cc', 'wire_main.cc', 'wire_test.cc',
  dependencies: verbs_deps)
foreach name : ['late_bytes', 'wire']
  test('verbs/' + name, wire_test, args: '--file=verbs/' + name,
    kwargs: verbs_options + {'suite': 'rxe_wire'})
endforeach
