# SPDX-License-Identifier: Apache-2.0
subdir('pull')
subdir('ucx')
subdir('verbs')
subdir('shm')

# By itself, for objctl too.
listen_address_lib = static_library('listen_address', 'listen_address.cc', dependencies: socket_address_dep)
listen_address_dep = declare_dependency(link_with: listen_address_lib, dependencies: socket_address_dep)
