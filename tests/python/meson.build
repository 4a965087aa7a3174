# SPDX-License-Identifier: Apache-2.0
if not has_python_package
  subdir_done()
endif

other_kernel = shared_module('other_kernel', 'other_kernel.c')
early_library = shared_module('early_library', 'early_library.c', dependencies: threads)
stepped_clock = shared_module('stepped_clock', 'stepped_clock.c')
step_library = shared_module('step_library', '../cluster/step_library.c',
  include_directories: obj_headers, dependencies: dependency('dl'))
python_test_env = environment({'STEP_LIBRARY': step_library.full_path(),
                               'EARLY_LIBRARY': early_library.full_path(),
                               'OTHER_KERNEL': other_kernel.full_path(),
                               'STEPPED_CLOCK': stepped_clock.full_path(),
                               'PYTHONPATH': ':'.join(meson.project_build_root() / 'python',
                                                      meson.project_source_root() / 'tests'),
                               'PYTEST_DISABLE_PLUGIN_AUTOLOAD': '1'})
foreach name, value : cards_env
  python_test_env.set(name, value)
endforeach
foreach program : ['objd', 'objctl', 'objdir', 'objrun']
  python_test_env.prepend('PATH', meson.project_build_root() / 'tools' / program)
endforeach

foreach name : ['early_library', 'copy_threads', 'clock', 'idle', 'limits', 'listing', 'update',
                'names', 'spread', 'newer', 'streams', 'values', 'pins', 'drafts',
                'waiting', 'processes', 'daemon', 'cluster', 'scopes', 'manual', 'recency',
                'hit_rates', 'options', 'batches', 'awaiting', 'ranges', 'tickets', 'kv',
                'kv_engines', 'folders', 'garbage', 'kv_paged', 'losses', 'replace', 'durable',
                'habits', 'sharing', 'filling', 'registered', 'restart', 'pointers', 'round_trips',
                'kv_dtypes', 'kv_model_files', 'parts', 'refs']
  arguments = ['-m', 'pytest', '-q', '-p', 'no:cacheprovider', '-W', 'error::pytest.PytestWarning',
               files(name + '_test.py')]
  options = {'env': python_test_env, 'timeout': name == 'spread' ? 480 : 240,
             'depends': [python_package, objd, objctl, objdir, objrun, early_library, stepped_clock]}
  test('python/' + name, package_python, args: arguments, suite: 'python', kwargs: options)
  if name in ['kv', 'kv_engines', 'kv_paged', 'names', 'spread']
    counted_tests += {'name': 'python' / name, 'command': [package_python.full_path(), arguments], 'options': options}
  endif
endforeach

test('python/kernels', package_python,
  args: ['-m', 'pytest', '-q', '-p', 'no:cacheprovider', files('kernels_test.py')],
  env: python_test_env, depends: [python_package, objd, objctl, objrun, other_kernel],
  suite: 'python', timeout: 400)

# The clients of these tests of the cluster use the package.
foreach name : ['leases', 'ports', 'puts', 'secrets', 'stops', 'writes']
  test('cluster/' + name, package_python,
    args: ['-m', 'pytest', '-q', '-p', 'no:cacheprovider', '-W', 'error::pytest.PytestWarning',
           files('../cluster' / name + '_test.py')],
    env: python_test_env, depends: [python_package, objd, objdir, objctl, objrun], suite: 'cluster', timeout: 240)
endforeach
# The tier `chaos` runs this one for longer, and with other set-ups.
test('cluster/chaos', package_python, args: [files('../cluster/chaos_test.py'), '--storage'],
  env: python_test_env, depends: [python_package, objd, objdir, objctl], suite: 'cluster', timeout: 400)
test('cluster/chaos_folders', package_python, args: files('../cluster/chaos_folders_test.py'),
  env: python_test_env, depends: [python_package, objd, objdir, objctl, step_library], suite: 'cluster', timeout: 400)
chaos_streams = files('../cluster/chaos_streams_test.py')
options = {'env': python_test_env, 'depends': [python_package, objd, objdir, objctl], 'timeout': 400}
test('cluster/chaos_streams', package_python, args: chaos_streams, suite: 'cluster', kwargs: options)
counted_tests += {'name': 'cluster/chaos_streams', 'command': [package_python.full_path(), chaos_streams],
                  'options': options}

# These need RDMA devices, and run both on mock cards and in guests.
over_rdma = {'env': python_test_env, 'timeout': 900,
             'depends': [python_package, objd, objdir, objctl, verbs_plugin, mock_cards]}
each_transfer = files('../verbs/each_transfer_test.py')
rdma_chaos = files('../cluster/rdma_chaos_test.py')
test('cards/each_transfer', on_cards, args: [package_python.full_path(), each_transfer],
  suite: 'cluster', kwargs: over_rdma)
test('cards/chaos', on_cards, args: ['--cards', '400,400', package_python.full_path(), rdma_chaos],
  suite: 'cluster', kwargs: over_rdma)
test('cluster/tunnel', on_cards, args: [package_python.full_path(), files('../cluster/tunnel_test.py')],
  suite: 'cluster', kwargs: over_rdma)
test('verbs/each_transfer', package_python, args: each_transfer, suite: ['rxe', 'rxe_cross'], kwargs: over_rdma)
test('cards/messages', on_cards,
  args: ['--cards', '400,400', package_python.full_path(), files('../verbs/messages_test.py')],
  suite: 'cluster', kwargs: over_rdma)
test('verbs/messages', package_python, args: files('../verbs/messages_test.py'), suite: ['rxe', 'rxe_wire'],
  kwargs: over_rdma)
test('verbs/chaos', package_python, args: rdma_chaos, suite: 'rxe_wire', kwargs: over_rdma)

test('cards/eight_cards', on_cards,
  args: ['--cards', '400,400,400,400,400,400,400,400,25', package_python.full_path(),
         '-m', 'pytest', '-q', '-p', 'no:cacheprovider', files('eight_cards_test.py')],
  suite: 'python', kwargs: over_rdma)
test('cards/sites', on_cards,
  args: ['--cards', '400,400', package_python.full_path(),
         '-m', 'pytest', '-q', '-p', 'no:cacheprovider', files('../cards/sites_test.py')],
  suite: 'python', kwargs: over_rdma)
test('cards/tcp_warning', on_cards,
  args: [package_python.full_path(), '-m', 'pytest', '-q', '-p', 'no:cacheprovider', files('tcp_warning_test.py')],
  env: python_test_env, depends: [python_package, objd, objctl, objrun, mock_cards], suite: 'python', timeout: 400)
