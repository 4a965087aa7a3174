# SPDX-License-Identifier: Apache-2.0
# Where a user without root installs to, the loader knows nothing of libobj.
beside_library = is_wheel ? '' : '$ORIGIN' / '..' / get_option('libdir')
# Under a sanitizer, optimising CLI11 and JSON code takes far longer than the tests gain from it.
tool_options = get_option('b_sanitize') == 'none' ? [] : ['optimization=0']
# objctl waits for the daemon or copies memory, so more than -O1 would only cost build time.
objctl_options = tool_options == [] and get_option('optimization') in ['2', '3'] ? ['optimization=1'] : tool_options
tools_lib = static_library('tools', 'child_process.cc', override_options: ['optimization=0'], dependencies: base_dep)
tools_dep = declare_dependency(link_with: tools_lib, dependencies: base_dep)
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
