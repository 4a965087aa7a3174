# SPDX-License-Identifier: Apache-2.0
install_data('objctl', 'objd', 'objdir', 'objbench', 'objrun',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions')
