# SPDX-License-Identifier: Apache-2.0
# Below the prefix, so that an installation for one user touches nothing else: systemd looks there for
# /usr and /usr/local.
unit_dir = get_option('systemdsystemunitdir')
if unit_dir == ''
  unit_dir = get_option('prefix') / 'lib' / 'systemd' / 'system'
endif
units = []
foreach unit : ['objd.service', 'objdir.service', 'objd-metrics.service']
  units += configure_file(input: unit + '.in', output: unit,
    configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install_dir: unit_dir)
endforeach
install_data('objd.sysusers', rename: 'objd.conf',
  install_dir: get_option('prefix') / 'lib' / 'sysusers.d')
