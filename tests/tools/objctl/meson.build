# SPDX-License-Identifier: Apache-2.0
# The pure parts, with the libobj that the tool uses.
gtest_programs += {
  'folder': 'tools/objctl',
  'tests': [
    'bar',
    'cluster_pages',
    'columns',
    'command_line',
    'examination',
    'exposition',
    'failure',
    'gathering',
    'input',
    'interruption',
    'listing',
    'metrics_page',
    'object_name',
    'output_file',
    'peer_checks',
    'printable',
    'progress',
    'screen',
    'size_text',
    'status_page',
    'storage_rates',
    'terminal',
    'time_text',
    'top_page',
  ],
  'sources': name_server,
  'dependencies': [objctl_dep, obj_dep],
  'options': {'suite': 'unit'},
}

# Whole commands, and what talks to objd, with a libobj of the tests' own.
gtest_programs += {
  'folder': 'tools/objctl',
  'name': 'tools_objctl_commands',
  'tests': ['commands', 'request_window'],
  'sources': files('fake_libobj.cc'),
  'dependencies': [objctl_dep, obj_dep.partial_dependency(compile_args: true, includes: true)],
  'options': {'suite': 'unit'},
}
