# SPDX-License-Identifier: Apache-2.0
# The tier "debs" runs install_test.sh, and its part "systemd" systemd_test.sh.
test('debian/control', python, args: [files('control_test.py'), meson.project_version()], suite: 'unit')
