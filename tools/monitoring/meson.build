# SPDX-License-Identifier: Apache-2.0
install_data('objd-alerts.yml', 'objd-dashboard.json', install_dir: get_option('datadir') / 'objd')
