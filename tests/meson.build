# SPDX-License-Identifier: Apache-2.0
# Each folder lists its own tests; HACKING.md, "Tests", says how to add one.
if not get_option('tests')
  subdir_done()
endif

is_sanitized = get_option('b_sanitize') != 'none'

# GoogleTest's macros are most of what there is to compile, so tests are not optimised.
test_deps = [dependency('gtest'), dependency('gmock'), base_dep, declare_dependency(compile_args: '-O0')]
file_filter_dep = declare_dependency(
  link_with: static_library('file_filter', 'file_filter.cc', dependencies: test_deps))
test_main_dep = declare_dependency(
  link_with: static_library('test_main', 'test_main.cc', dependencies: [test_deps, file_filter_dep]))

# The tests of a folder share one program, since compiling and linking a program for each file takes
# several times as long. Each file is still a test, and a process, of its own. A folder adds:
#
#   folder        below tests/
#   tests         NAME for each NAME_test.cc; the test is called FOLDER/NAME
#   dependencies  the libraries under test
#   options       keyword arguments of test() for all of them
#   options_of    optional: by NAME, keyword arguments that replace those
#   optimised     optional: true for tests that compute for longer than optimising them takes
#   sources       optional: further files
#   name          optional: the program is NAME_test; by default the folder's name, with _ for /
gtest_programs = []
with_threads = {'suite': ['unit', 'threads']}

# A test that uses counts.hh or support/counts.py runs a second time as counts/FOLDER/NAME, in the
# suite counts. A test of gtest_programs is named here. Any other adds its name, its command and
# its keyword arguments of test() to counted_tests.
counted_gtests = [
  'client/completion_fd',
  'client/looking',
  'client/waiting',
  'cluster/broadcast',
  'cluster/faults',
  'cluster/same_host',
  'fabric/ucx/name_lookup',
  'fabric/ucx/peer_death',
  'fabric/ucx/ucx_fabric',
  'fabric/ucx/ucx_reads',
  'fault/hostile_client',
  'loopback/directory',
  'loopback/full_arena',
  'loopback/waiting',
  'store/only_copies',
]
counted_tests = []

# Keyword arguments of test() for a Python script that uses support/.
support_env = environment({'PYTHONPATH': meson.current_source_dir()})
foreach program : ['objd', 'objctl', 'objdir']
  support_env.prepend('PATH', meson.project_build_root() / 'tools' / program)
endforeach
with_support = {'env': support_env, 'depends': [objd, objdir, objctl]}

# For a test that takes no home of its own from support/home.py, test_main.cc or private_objd.sh.
add_test_setup('own_home', is_default: true, exclude_suites: 'counts',
  env: {'XDG_CONFIG_HOME': meson.current_build_dir() / 'home', 'XDG_STATE_HOME': meson.current_build_dir() / 'home'})

folders = ['base', 'meta', 'cards', 'store', 'client', 'fabric', 'directory', 'spill', 'node', 'sim', 'loopback',
           'cluster', 'verbs', 'tools', 'languages', 'fault', 'stress', 'rxe', 'fuzz', 'python', 'debian', 'bench']
foreach folder : folders
  subdir(folder)
endforeach

foreach entry : gtest_programs
  sources = []
  test_names = []
  foreach name : entry['tests']
    test_names += entry['folder'] / name
    sources += entry['folder'] / name + '_test.cc'
  endforeach
  program = executable(entry.get('name', entry['folder'].underscorify()) + '_test',
    sources, entry.get('sources', []),
    cpp_args: entry.get('optimised', false) and not is_sanitized ? '-O1' : [],
    dependencies: [test_deps, test_main_dep, entry['dependencies']])
  foreach name : entry['tests']
    test_name = entry['folder'] / name
    options = entry['options'] + entry.get('options_of', {}).get(name, {}) + {'protocol': 'gtest'}
    test(test_name, program, args: '--file=' + test_name, kwargs: options)
    if test_name in counted_gtests
      counted_tests += {'name': test_name, 'command': [program, '--file=' + test_name], 'options': options}
    endif
  endforeach
  if entry['folder'] == 'base'
    test('meta/file_filter', python, args: [files('meta/file_filter_test.py'), program, test_names],
      suite: 'unit')
  endif
endforeach

env_program = find_program('env')
foreach entry : counted_tests
  test('counts' / entry['name'], env_program, args: ['OBJ_TEST_COUNTS=1', entry['command']],
    kwargs: entry['options'] + {'suite': 'counts', 'is_parallel': false})
endforeach
test('meta/counts', python, args: [files('meta/counts_test.py'), meson.project_build_root()], suite: 'unit')
