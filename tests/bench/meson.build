# SPDX-License-Identifier: Apache-2.0
foreach name : ['peers', 'publish']
  test('bench/' + name, find_program('python3'), args: files(name + '_test.py'), suite: 'unit', timeout: 120)
endforeach
