# SPDX-License-Identifier: Apache-2.0
# Where a user without root installs to, the loader knows nothing of libobj.
beside_library = is_wheel ? '' : '$ORIGIN' / '..' / get_option('libdir')
# Under a sanitizer, optimising CLI11 and JSON code takes far longer than the tests gain from it.
tool_options = get_option('b_sanitize') == 'none' ? [] : ['optimization=0']
# For code that runs once or only waits, where optimising would cost build time and gain nothing. Link
# it after the optimised code: the linker keeps the first copy of an inline function or template.
cold_options = ['optimization=0']
# By themselves, because the daemons need nothing else of tools_lib.
program_start_dep = declare_dependency(link_with: static_library('program_start', 'program_start.cc',
  'secret_file.cc', override_options: cold_options, dependencies: base_dep))
tools_lib = static_library('tools', 'child_process.cc', override_options: cold_options, dependencies: base_dep)
tools_dep = declare_dependency(link_with: tools_lib, dependencies: [base_dep, program_start_dep])
subdir('objctl')
subdir('daemon')
subdir('objd')
subdir('objrun')
if is_wheel
  subdir_done()
endif
subdir('objdir')
subdir('objbench')
subdir('completion')
subdir('monitoring')
subdir('service')
