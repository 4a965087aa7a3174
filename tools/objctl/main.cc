// SPDX-License-Identifier: Apache-2.0
// tools/objctl/main.cc -- the operator's tool.
#include <new>

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/program_start.hh"

OBJ_BEFORE_LIBRARIES(obj::prepare_start);

int main(int argc, char** argv) try {
  using namespace objctl;
  obj::restore_start_signals();
  const auto invocation = parse_command_line({argv + 1, argv + argc});
  if (!invocation) {
    complain(invocation.error().error);
    const auto printed = print(invocation.error().out);
    return printed.has_value() ? invocation.error().exit_code : report(printed.error(), {});
  }
  const int exit_code = carry_out(*invocation);
  Interruption::die_if_noted();
  return exit_code;
} catch (const std::bad_alloc&) {
  return objctl::report({OBJ_ENOMEM, "this process",
                         "out of memory: raise its limit (ulimit -v), or give it less at a time"},
                        {});
}
