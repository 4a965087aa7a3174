// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/commands.hh"

#include "tools/objctl/io/descriptor.hh"

namespace objctl {

int carry_out(const Invocation& invocation) {
  const Outcome<int> outcome = std::visit(
      [&](const auto& options) { return run(options, invocation.global); }, invocation.command);
  if (!outcome.has_value()) return report(outcome.error(), invocation.global);
  const Outcome<void> printed = finish_printing();
  return printed.has_value() ? outcome.value() : report(printed.error(), invocation.global);
}

int report(const Failure& failure, const GlobalOptions& global) {
  complain(failure_line(failure, global.json));
  return exit_code(failure);
}

}  // namespace objctl
