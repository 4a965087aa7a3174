# SPDX-License-Identifier: Apache-2.0
# A program of its own, since obj.hh has names that the project's internal headers have too. The tier
# "install" runs installed_test.sh.
header_test = executable('header_test', 'header_test.cc',
  cpp_args: '-O0', dependencies: [obj_dep, dependency('gtest_main')])
test('languages/header', objrun, args: ['--ranks', '1', '--memory', '16M', header_test],
  depends: objd, suite: 'tools')
