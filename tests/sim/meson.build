# SPDX-License-Identifier: Apache-2.0
# The cluster in one thread: see "Promises under faults" in HACKING.md.
sim_size_dep = declare_dependency(compile_args: is_sanitized ? '-DSIM_SANITIZED' : [])

gtest_programs += {
  'folder': 'sim',
  'name': 'sim_whole',
  'tests': [
    'promises',
    'released_state',
    'shared_storage',
    'whole_admission',
    'whole_attributes',
    'whole_broadcast',
    'whole_cache',
    'whole_clock',
    'whole_cluster',
    'whole_counts',
    'whole_gates',
    'whole_hints',
    'whole_kept',
    'whole_limit',
    'whole_members',
    'whole_moves',
    'whole_names',
    'whole_newer',
    'whole_owners',
    'whole_paths',
    'whole_pool',
    'whole_ranges',
    'whole_recency',
    'whole_record_reads',
    'whole_replicas',
    'whole_replace',
    'whole_replaced_reads',
    'whole_reports',
    'whole_returns',
    'whole_room',
    'whole_scopes',
    'whole_deletes',
    'whole_losses',
    'whole_stop',
    'whole_storage',
    'whole_tickets',
    'whole_window',
    'whole_workload',
  ],
  'sources': files('promises.cc'),
  'dependencies': [sim_size_dep, node_dep, obj_static_dep, objbench_parts_dep],
  'options_of': {
    'released_state': {'env': {'RELEASE_0_3': meson.project_source_root() / 'tests/node/release_0_3'}},
    'whole_scopes': {'env': {'SCOPE_JOURNALS': meson.current_source_dir() / 'scope_journals'}},
  },
  'optimised': true,
  'options': {'suite': 'sim', 'timeout': 300},
}

# The tier `mutants` builds and runs them. This only checks that they still fit the sources.
test('sim/mutants_fit', find_program('python3'), args: [files('mutants/run.py'), '--check'], suite: 'unit')
