# SPDX-License-Identifier: Apache-2.0
if not get_option('man')
  subdir_done()
endif

scdoc = find_program('scdoc', required: false)
if not scdoc.found()
  warning('scdoc is missing, so the manual pages are not built')
  subdir_done()
endif
foreach page : ['objctl.1', 'objbench.1', 'objrun.1', 'libobj.3', 'objd.conf.5', 'objd.8', 'objdir.8']
  section = page.split('.')[-1]
  source = page + '.scd'
  if page == 'libobj.3'
    source = custom_target('libobj-with-calls',
      input: ['../../ci/manual/c_calls.py', '../../client/include/obj/obj.h', source],
      output: 'libobj-with-calls.scd',
      command: [find_program('python3'), '@INPUT@'],
      capture: true)
  endif
  custom_target(page,
    input: source,
    output: page,
    command: scdoc,
    feed: true,
    capture: true,
    install: true,
    install_dir: get_option('mandir') / 'man' + section)
endforeach
