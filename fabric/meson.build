# SPDX-License-Identifier: Apache-2.0
subdir('pull')
subdir('ucx')
subdir('direct')
subdir('verbs')
subdir('lanes')
subdir('shm')

read_router_lib = static_library('read_router', 'read_router.cc', cpp_args: hot_args,
  dependencies: [base_dep, log_dep])
read_router_dep = declare_dependency(link_with: read_router_lib, dependencies: [base_dep, log_dep])

# By itself, for objctl too.
listen_address_lib = static_library('listen_address', 'listen_address.cc', dependencies: socket_address_dep)
listen_address_dep = declare_dependency(link_with: listen_address_lib, dependencies: socket_address_dep)
