# SPDX-License-Identifier: Apache-2.0
foreach folder : ['direct', 'lanes', 'pull', 'ucx', 'verbs']
  subdir(folder)
endforeach
