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
  custom_target(page,
    input: page + '.scd',
    output: page,
    command: scdoc,
    feed: true,
    capture: true,
    install: true,
    install_dir: get_option('mandir') / 'man' + section)
endforeach
