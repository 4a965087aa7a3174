# SPDX-License-Identifier: Apache-2.0
subdir('daemon')
subdir('objbench')
subdir('objctl')
subdir('objrun')

python = find_program('python3')
man_pages = meson.project_source_root() / 'docs' / 'man'
completions = meson.project_source_root() / 'tools' / 'completion'

test('tools/completion', files('completion_test.sh'), args: completions / 'objctl', suite: 'tools')
# UCX's constructors would slow each command down, and take over its signals.
test('tools/objctl_without_ucx', find_program('sh'),
  args: ['-c', 'needed=$(ldd "$0") && ! echo "$needed" | grep -E "libuc[ps]"', objctl], suite: 'tools')
# Otherwise the wheel's programs would not load on a host without rdma-core, or with an old one.
test('tools/old_rdma_core', find_program('sh'), suite: 'tools', args: ['-c',
  'needed=$(objdump -p "$@") && ! echo "$needed" | grep -E "libibverbs|librdmacm"', 'sh', objd, objdir, objctl, objbench])
test('tools/man_pages', python,
  args: [files('man_pages_test.py', '../../client/include/obj/obj.h'), man_pages / 'libobj.3.scd',
         meson.get_compiler('c').cmd_array()],
  suite: 'tools')

# It shows nothing more under a sanitizer, and takes minutes there.
if not is_sanitized
  test('tools/large_file', files('large_file_test.sh'), args: [objd, objctl],
    suite: 'stress', timeout: 600, is_parallel: false)
endif

foreach name, limit_s : {'drain': 120, 'interrupted_put': 60, 'ipv6': 60, 'metrics': 60, 'nodes': 180, 'reload': 180, 'storage': 180}
  test('tools/' + name, files(name + '_test.sh'), args: [objd, objctl], suite: 'tools', timeout: limit_s)
endforeach
foreach name : ['exporter', 'follow', 'get_metrics', 'late_start', 'losses', 'owners', 'prometheus', 'put_options',
                'stop', 'surroundings']
  test('tools/' + name, python, args: files(name + '_test.py'), suite: 'tools', timeout: 300, kwargs: with_support)
endforeach
# name: [its file, its class]
classes = {'doctor_peer': ['doctor_peer', 'Loopback'], 'doctor_firewall': ['doctor_peer', 'Firewall'],
           'batches': ['batches', 'Batches']}
if not is_sanitized
  classes += {'batches_memory': ['batches', 'Memory']}
endif
foreach name, class : classes
  test('tools/' + name, python, args: [files(class[0] + '_test.py'), class[1]], suite: 'tools', timeout: 180,
    kwargs: with_support)
endforeach
test('tools/typed_values', python, args: [files('typed_values_test.py'), objd, objdir, objctl], suite: 'tools')
test('tools/readme_tour', files('readme_tour_test.sh'),
  args: [meson.project_source_root(), objd, objctl, example_batches], suite: 'tools', timeout: 120)
test('tools/service', files('service_test.sh'),
  args: [meson.project_build_root(), units[0]], depends: [objd, objctl],
  suite: 'tools', timeout: 180)
test('tools/units', files('units_test.sh'),
  args: [units[0], objd.full_path(), units[1], objdir.full_path(), units[2], objctl.full_path()],
  depends: [objd, objdir, objctl],
  suite: 'tools')

# program: [its pages]
foreach program, pages : {'objctl': [objctl, ['objctl.1']],
                          'objd': [objd, ['objd.8', 'objd.conf.5']],
                          'objdir': [objdir, ['objdir.8']],
                          'objrun': [objrun, ['objrun.1']],
                          'objbench': [objbench, ['objbench.1']]}
  page_files = []
  foreach page : pages[1]
    page_files += man_pages / page + '.scd'
  endforeach
  test('tools/reference_' + program, python,
    args: [files('reference_test.py'), pages[0], completions / program, page_files],
    timeout: 120,  # starts the program for each of its commands
    suite: 'tools')
endforeach

foreach program, pages : {'objd': [objd, man_pages / 'objd.8.scd', man_pages / 'objd.conf.5.scd'],
                          'objdir': [objdir, man_pages / 'objdir.8.scd']}
  test('tools/config_examples_' + program, python,
    args: [files('config_examples_test.py'), pages],
    suite: 'tools')
endforeach
